#include "sim/checks/quote_check.hpp"

#include "base/hash.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

constexpr const char* plain_tasks_skip_quotes = "plain_tasks_skip_quotes";
constexpr const char* running_tasks_stay = "running_tasks_stay";
constexpr const char* quotes_are_counted_down = "quotes_are_counted_down";
constexpr const char* best_bid_wins = "best_bid_wins";
constexpr const char* joint_total_is_lowest = "joint_total_is_lowest";

constexpr Duration excuses_come_within = std::chrono::milliseconds{1};
constexpr Duration shortest_silence = std::chrono::milliseconds{100};

}  // namespace

QuoteCheck::QuoteCheck(std::string skill, bool is_joint, Findings& findings)
    : bidding_skill_(std::move(skill)), is_joint_(is_joint), findings_(findings) {}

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
    if (frame.kind == Kind::cfp || frame.kind == Kind::quote_wanted)
        unanswered_.try_emplace({frame.host, frame.peer}, frame.now);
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
                                           message->reason == auction::FailureReason::unwanted ||
                                           message->reason == auction::FailureReason::unable);
        if (by_worker) failed_tasks_.insert(message->task.prefix());
    } else if (frame.kind == Kind::propose || frame.kind == Kind::refuse) {
        on_answered(frame);
    } else if (frame.kind == Kind::quotes) {
        const auto message = decoded<auction::Quotes>(decoder_, frame.body);
        if (!message || message->request == 0) return;
        const Silence silence = on_answered(frame);
        for (auto& [task, round] : rounds_[frame.host]) {
            if (round.request != message->request) continue;
            round.answers.emplace(frame.peer, *message);
            const bool was_silent = silence.until == frame.now && silence.from < round.began;
            if (was_silent) round.unawaited.emplace(frame.peer, frame.now);
        }
    }
}

// One turn can bring a silent node's answers to several rounds, which had all ended before them.
QuoteCheck::Silence QuoteCheck::on_answered(const Told& frame) {
    Silence& last = silences_[{frame.host, frame.peer}];
    const auto asked = unanswered_.extract({frame.host, frame.peer});
    if (asked && asked.mapped() + shortest_silence <= frame.now) last = {asked.mapped(), frame.now};
    return last;
}

void QuoteCheck::on_wanted(const Told& frame, const auction::QuoteWanted& message) {
    Round& round = rounds_[frame.host][message.task];
    if (round.request == message.request) return;  // the same frame, to another node
    const auction::TaskSpec& spec = message.spec;
    round = {message.request, message.epoch, spec.prefer.value_or(auction::cheapest), frame.made};
    findings_.looked(plain_tasks_skip_quotes);
    const bool has_reason =
        spec.has_terms() || spec.skill == bidding_skill_ ||
        !auction::Binding{message.ownership, message.stopped_by}.is_open_to_all() ||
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
    Sale sale{{frame.now, frame.host, "task " + task.hex()}, round.began, winner};
    sale.has_failed = failed_tasks_.contains(task.prefix());
    bool had_slot = false;
    for (const auto& [node, answer] : round.answers) {
        const auto late = round.unawaited.find(node);
        if (late != round.unawaited.end() && late->second >= frame.made && node != winner.node)
            continue;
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
                sale.winning = score;
            }
            const bool is_healthy = quote.breaker == auction::Breaker::closed;
            if (is_healthy && score) sale.scores[key] = *score;
        }
    }
    findings_.looked(quotes_are_counted_down);
    if (!had_slot) return suspect(quotes_are_counted_down, "its winner had no quoted slot left");
    sales_.push_back(std::move(sale));
}

void QuoteCheck::judge_price(const Sale& sale) {
    const auto suspect = [&](const char* invariant, const char* what) {
        suspicions_.push_back({invariant, sale.place, sale.began});
        suspicions_.back().violation.what += what;
    };
    if (sale.has_failed) return;
    findings_.looked(best_bid_wins);
    for (const auto& bid : sale.scores) {
        if (sale.winning && bid.second >= *sale.winning) continue;
        const auto rival = std::ranges::find_if(sales_, [&](const Sale& other) {
            return other.place.host == sale.place.host && other.place.at == sale.place.at &&
                   other.winner == bid.first;
        });
        if (!is_joint_ || rival == sales_.end())
            return suspect(best_bid_wins, ": a better bid lost");
        findings_.looked(joint_total_is_lowest);
        const auto swapped = rival->scores.find(sale.winner);
        if (rival->has_failed || swapped == rival->scores.end()) continue;
        if (sale.winning && rival->winning &&
            bid.second + swapped->second < *sale.winning + *rival->winning) {
            return suspect(joint_total_is_lowest, ": a swap of two winners would cost less");
        }
    }
}

std::optional<Duration> QuoteCheck::next_time() const {
    std::optional<Duration> last;
    if (!suspicions_.empty()) last = suspicions_.back().violation.at;
    if (!sales_.empty()) last = std::max(last.value_or(Duration{0}), sales_.back().place.at);
    return last ? std::optional(*last + excuses_come_within) : std::nullopt;
}

void QuoteCheck::on_time(Duration /*now*/) {
    for (const Sale& sale : sales_) judge_price(sale);
    sales_.clear();
    for (Suspicion& each : std::exchange(suspicions_, {})) {
        const auto disturbed = disturbed_.find(each.violation.host);
        if (disturbed != disturbed_.end() && disturbed->second >= each.since) continue;
        findings_.violated(each.invariant, std::move(each.violation));
    }
}

}  // namespace starling::sim
