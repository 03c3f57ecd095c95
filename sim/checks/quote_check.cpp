#include "sim/checks/quote_check.hpp"

#include "base/hash.hpp"

namespace starling::sim {
namespace {

constexpr const char* plain_tasks_skip_quotes = "plain_tasks_skip_quotes";
constexpr const char* running_tasks_stay = "running_tasks_stay";
constexpr const char* quotes_are_counted_down = "quotes_are_counted_down";
constexpr const char* best_bid_wins = "best_bid_wins";

constexpr Duration excuses_come_within = std::chrono::milliseconds{1};

}  // namespace

QuoteCheck::QuoteCheck(std::string bidding_skill, Findings& findings)
    : bidding_skill_(std::move(bidding_skill)), findings_(findings) {}

void QuoteCheck::on_traced(std::uint32_t host, const TraceRecord& record, Duration now) {
    const Event event = record.event;
    if (event == Event::breaker_opened) broken_skills_.insert(record.fields[0]);
    const bool ran_too_long =
        event == Event::task_reassigned &&
        record.fields[2] == static_cast<std::uint64_t>(auction::AttemptEnd::run_limit);
    if (ran_too_long) failed_tasks_.insert(record.fields[0]);
    if (event == Event::frame_refused || event == Event::member_dead ||
        event == Event::member_left || event == Event::member_forgotten) {
        disturbed_[host] = now;
    }
}

void QuoteCheck::on_started(std::uint32_t host, Boot /*boot*/, Duration /*now*/) {
    rounds_.erase(host);
}

void QuoteCheck::on_said(const Told& frame) {
    if (frame.kind == Kind::cfp) {
        findings_.looked(plain_tasks_skip_quotes);
    } else if (frame.kind == Kind::quote_wanted) {
        const auto message = decoded<auction::QuoteWanted>(decoder_, frame.body);
        if (message && !message->task.is_zero()) on_wanted(frame, *message);
    } else if (frame.kind == Kind::accept_proposal) {
        const auto message = decoded<auction::AcceptProposal>(decoder_, frame.body);
        if (message) on_award(frame, *message);
    }
}

void QuoteCheck::on_heard(const Told& frame) {
    if (frame.kind == Kind::failure) {
        const auto message = decoded<auction::Failure>(decoder_, frame.body);
        const bool by_worker = message && (message->reason == auction::FailureReason::failed ||
                                           message->reason == auction::FailureReason::run_limit ||
                                           message->reason == auction::FailureReason::unwanted);
        if (by_worker) failed_tasks_.insert(message->task.prefix());
    } else if (frame.kind == Kind::quotes) {
        const auto message = decoded<auction::Quotes>(decoder_, frame.body);
        if (!message) return;
        for (auto& [task, round] : rounds_[frame.host]) {
            if (round.request == message->request) round.answers.emplace(frame.peer, *message);
        }
    }
}

void QuoteCheck::on_wanted(const Told& frame, const auction::QuoteWanted& message) {
    Round& round = rounds_[frame.host][message.task];
    if (round.request == message.request) return;  // the same frame, to another node
    const auction::TaskSpec& spec = message.spec;
    round = {message.request, message.epoch, spec.prefer.value_or(auction::cheapest), frame.made};
    findings_.looked(plain_tasks_skip_quotes);
    const bool has_reason = spec.has_terms() || spec.skill == bidding_skill_ ||
                            failed_tasks_.contains(message.task.prefix()) ||
                            broken_skills_.contains(Hasher("skill").add(spec.skill).finish64());
    if (has_reason) return;
    findings_.violated(plain_tasks_skip_quotes,
                       {frame.now, frame.host, "quotes were asked for task " + message.task.hex()});
}

void QuoteCheck::on_award(const Told& frame, const auction::AcceptProposal& message) {
    auto& rounds = rounds_[frame.host];
    const auto known = rounds.find(message.record.id);
    // An award that is sent again finds no round of its epoch.
    if (known == rounds.end() || known->second.epoch != message.epoch) return;
    const auto ended = rounds.extract(known);
    if (!message.chosen) return findings_.looked(running_tasks_stay);
    const auction::WorkerKey winner{frame.peer, message.chosen->worker};
    judge(frame, message.record.id, ended.mapped(), winner);
    for (auto& [task, round] : rounds) ++round.awarded[winner];
}

void QuoteCheck::judge(const Told& frame, const TaskId& task, const Round& round,
                       const auction::WorkerKey& winner) {
    const auto suspect = [&](const char* invariant, const std::string& what) {
        suspicions_.push_back(
            {invariant, {frame.now, frame.host, "task " + task.hex() + ": " + what}, round.began});
    };
    std::optional<std::int64_t> winning;
    std::optional<std::int64_t> best;
    bool had_slot = false;
    for (const auto& [node, answer] : round.answers) {
        if (answer.standing != auction::Standing::able) {
            return suspect(running_tasks_stay, "it was awarded although a node had it already");
        }
        for (const auction::Quote& quote : answer.quotes) {
            const auction::WorkerKey key{node, quote.worker.id};
            const auto awarded = round.awarded.find(key);
            const std::uint32_t taken = awarded == round.awarded.end() ? 0 : awarded->second;
            if (quote.outcome != auction::BidOutcome::lost || quote.free <= taken) continue;
            const auto score = score_of(quote.price, quote.reliability, round.preference);
            if (key == winner) {
                had_slot = true;
                winning = score;
            }
            const bool is_healthy = quote.breaker == auction::Breaker::closed;
            if (is_healthy && score && (!best || *score < *best)) best = score;
        }
    }
    findings_.looked(quotes_are_counted_down);
    if (!had_slot) return suspect(quotes_are_counted_down, "its winner had no quoted slot left");
    if (failed_tasks_.contains(task.prefix())) return;
    findings_.looked(best_bid_wins);
    if (best && (!winning || *best < *winning)) suspect(best_bid_wins, "a better bid lost");
}

std::optional<Duration> QuoteCheck::next_time() const {
    if (suspicions_.empty()) return std::nullopt;
    return suspicions_.back().violation.at + excuses_come_within;
}

void QuoteCheck::on_time(Duration /*now*/) {
    for (Suspicion& each : std::exchange(suspicions_, {})) {
        const auto disturbed = disturbed_.find(each.violation.host);
        if (disturbed != disturbed_.end() && disturbed->second >= each.since) continue;
        findings_.violated(each.invariant, std::move(each.violation));
    }
}

}  // namespace starling::sim
