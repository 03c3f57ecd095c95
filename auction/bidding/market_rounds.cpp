// The market's rounds: whom it asks, and what follows from the answers.
#include "auction/bidding/market.hpp"
#include "auction/task/retry.hpp"
#include "base/limits.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

constexpr Duration first_refusal_pause = std::chrono::seconds{5};
constexpr Duration longest_refusal_pause = std::chrono::minutes{1};
constexpr std::size_t busy_workers_awaited = 16;  // by a parked task; its pause covers the others

Duration pause_after(std::size_t refusals) {
    return doubled(first_refusal_pause, refusals - 1, longest_refusal_pause);
}

std::uint32_t usable_slots(const Quote& quote) {
    return quote.is_candidate && quote.outcome != BidOutcome::breaker_open ? quote.free : 0;
}

WaitReason reason_for(const std::vector<Quote>& rows) {
    if (rows.empty()) return WaitReason::no_agent;
    const auto any = [&](auto test) { return std::ranges::any_of(rows, test, &Quote::outcome); };
    if (any([](BidOutcome each) { return each <= BidOutcome::busy; })) return WaitReason::no_worker;
    if (any([](BidOutcome each) { return each >= BidOutcome::late; })) return WaitReason::no_bid;
    const bool refused = any([](BidOutcome each) { return each == BidOutcome::declined; });
    return refused ? WaitReason::all_declined : WaitReason::no_match;
}

}  // namespace

// Nodes with a free slot come first.
std::vector<NodeId> Market::nodes_for(const std::string& skill) {
    constexpr std::size_t most = limits::bids_per_auction;
    std::vector<NodeId> any = shared_.digests.candidates(skill, most, Busy::included, rng_);
    if (any.size() < most) return any;
    std::vector<NodeId> nodes = shared_.digests.candidates(skill, most, Busy::left_out, rng_);
    for (const NodeId& node : any) {
        if (nodes.size() < most && std::ranges::find(nodes, node) == nodes.end()) {
            nodes.push_back(node);
        }
    }
    return nodes;
}

// Returns null if no node can be asked. Without bids the round only looks for a healthy worker, so
// it sends no payload and does not wait long.
Market::OpenRound* Market::ask(QuoteWanted wanted, bool needs_bids, Moment now, Effects& out) {
    TaskSpec& spec = wanted.spec;
    const std::vector<NodeId> nodes = nodes_for(spec.skill);
    if (nodes.empty()) return nullptr;
    const WorkerMarks marks = shared_.digests.marks(spec.skill);
    if (needs_bids || marks.has_bids) {
        wanted.within =
            spec.bid_within > Duration{0} ? spec.bid_within : limits::bid_within_default;
    } else {
        spec.payload = Bytes();
    }
    spec.position = Bytes();
    wanted.request = ++last_request_;
    out.send_all(nodes, wanted);
    out.trace(Event::task_quoted, wanted.task.prefix(), wanted.epoch.round, nodes.size());
    round_ends_.set(wanted.request,
                    now.boot_time + wanted.within + shared_.timing.agree_within / 2);
    OpenRound open{QuoteRound(nodes, spec.prefer.value_or(cheapest), rng_.next()), wanted.task};
    open.version = marks.version;
    open.asks_everybody = nodes.size() < limits::bids_per_auction ||
                          shared_.digests.able_count(spec.skill) == nodes.size();
    return &rounds_.emplace(wanted.request, std::move(open)).first->second;
}

bool Market::ask_for(Entry& entry, Moment now, Effects& out) {
    const Record& record = entry.work->record;
    Lane& lane = lanes_.at(entry.lane);
    QuoteWanted wanted{.task = record.id, .epoch = entry.work->epoch(), .spec = record.spec};
    wanted.stopped_by = lane.stopped_by;
    wanted.spec.priority = entry.work->rank.priority();
    if (ask(std::move(wanted), record.spec.has_terms(), now, out) == nullptr) {
        const bool anybody = shared_.digests.anybody(lane.skill);
        const WaitReason reason = anybody ? WaitReason::no_worker : WaitReason::no_agent;
        if (std::exchange(lane.reason, reason) != reason) {
            out.trace(Event::task_waiting, record.id.prefix(), static_cast<unsigned>(reason));
        }
        lane.table.clear();
        entry.reason = WaitReason::none;
        return false;
    }
    entry.request = last_request_;
    lane.queue.erase(entry.place());
    ++lane.asking;
    return true;
}

bool Market::collect(CallId call, const TaskSpec& spec, Moment now, Effects& out) {
    if (rounds_.size() >= limits::quote_rounds) return false;
    if (OpenRound* open = ask({.task = {}, .epoch = {}, .spec = spec}, true, now, out)) {
        open->call = call;
    } else {
        collected_.push_back({call, {}});
    }
    return true;
}

Verdict Market::on_quotes(const NodeId& from, const Quotes& message, Moment now, Effects& out) {
    if (message.request == 0) {
        on_notice(from, message);
        return Verdict::done;
    }
    shared_.digests.on_answered(from);
    const auto open = rounds_.find(message.request);
    if (open == rounds_.end()) return Verdict::too_late;
    QuoteRound& round = open->second.round;
    if (!round.on_quotes(from, message)) return Verdict::not_invited;
    // Nobody can beat a worker that has the task already, so slow bids need not hold it up.
    const bool is_decided = message.standing != Standing::able;
    if (is_complete(open->second) || is_decided) close(message.request, now, out);
    return Verdict::done;
}

void Market::on_member_gone(const NodeId& node, Moment now, Effects& out) {
    std::vector<std::uint64_t> complete;
    for (auto& [request, open] : rounds_) {
        open.round.on_gone(node);
        if (is_complete(open)) complete.push_back(request);
    }
    for (const std::uint64_t request : complete) close(request, now, out);
}

// After an adoption a silent node may be running the task, so it gets the whole round.
bool Market::is_complete(const OpenRound& open) const {
    if (open.round.has_all_answers()) return true;
    const auto is_silent = [this](const NodeId& node) { return shared_.digests.is_silent(node); };
    if (!std::ranges::all_of(open.round.silent(), is_silent)) return false;
    const bool resumes =
        !open.task.is_zero() && tasks_.at(open.task).work->intent == Intent::resume;
    return !resumes && open.round.has_taker();
}

void Market::close(std::uint64_t request, Moment now, Effects& out) {
    auto closed = rounds_.extract(request);
    OpenRound& open = closed.mapped();
    round_ends_.clear(request);
    if (open.task.is_zero()) {
        collected_.push_back({open.call, open.round.rank({}).table});
        return;
    }
    Entry& entry = tasks_.at(open.task);
    Lane& lane = lanes_.at(entry.lane);
    entry.request = 0;
    --lane.asking;
    startable_.insert(entry.lane);
    const auto past = PastAttempts::of(entry.work->record, entry.work->attempts, now);
    const Ranking ranking = open.round.rank(past);
    if (ranking.winner && ranking.winner->standing != Standing::able) {
        return sell(open.task, ranking);  // its answers may be incomplete, so the room stays
    }
    lane.room.emplace();
    for (const Quote& quote : ranking.table.rows) {
        if (!quote.is_candidate) continue;
        const auto freed = open.freed.find(quote.key());
        const std::uint32_t left = usable_slots(quote) - (quote.outcome == BidOutcome::won ? 1 : 0);
        (*lane.room)[quote.key()] = std::max(left, freed == open.freed.end() ? 0 : freed->second);
    }
    if (!lane.room->empty()) lane.unmatched_rounds = 0;
    // The workers changed during the round, or some were not heard: the room may be too small.
    const bool is_outdated = open.version != shared_.digests.marks(lane.skill).version;
    lane.may_probe = lane.may_probe || is_outdated || (ranking.winner && !open.asks_everybody);
    if (ranking.winner) {
        lane.reason = WaitReason::no_worker;
        lane.table.clear();
        wake_parked(lane);
        return sell(open.task, ranking);
    }
    keep_waiting(entry, open, ranking, now, out);
    if (is_outdated) unpark(entry);
    wake_parked(lane);
}

void Market::sell(const TaskId& task, const Ranking& ranking) {
    const QuoteWinner& winner = *ranking.winner;
    if (winner.standing == Standing::able) {
        const WorkerKey worker{winner.node, winner.worker.id};
        for (auto& [request, open] : rounds_) {
            open.round.on_awarded(worker);
            const auto freed = open.freed.find(worker);
            if (freed != open.freed.end() && freed->second > 0) --freed->second;
        }
    }
    sales_.push_back({task, winner, stored_table(ranking.table)});
    withdraw(task);
}

void Market::keep_waiting(Entry& entry, const OpenRound& open, const Ranking& ranking, Moment now,
                          Effects& out) {
    Lane& lane = lanes_.at(entry.lane);
    const std::vector<Quote>& rows = ranking.table.rows;
    const WaitReason reason = reason_for(rows);
    if (reason != (entry.reason == WaitReason::none ? lane.reason : entry.reason)) {
        out.trace(Event::task_waiting, open.task.prefix(), static_cast<unsigned>(reason));
    }
    const bool heard_everybody = open.asks_everybody && open.round.has_all_answers();
    const auto pause = [&](std::size_t count) {
        return heard_everybody ? pause_after(count) : rest_after_round(rng_, shared_.timing, count);
    };
    if (std::ranges::none_of(rows, [](const Quote& quote) { return usable_slots(quote) > 0; })) {
        // No worker could look at the payload, so the result holds for the whole lane.
        lane.reason = reason;
        lane.table = stored_table(ranking.table);
        lane.queue.insert(entry.place());
        entry.reason = WaitReason::none;
        if (lane.room->empty()) {
            probes_.set(entry.lane, now.boot_time + pause(++lane.unmatched_rounds));
        }
        return;
    }
    entry.reason = reason;
    entry.table = stored_table(ranking.table);
    std::vector<WorkerKey> busy;
    for (const Quote& quote : rows) {
        const bool is_awaited =
            quote.outcome == BidOutcome::busy && busy.size() < busy_workers_awaited;
        if (is_awaited) busy.push_back(quote.key());
    }
    const Duration rest = pause(++entry.refusals);
    park(entry, std::move(busy), now.boot_time + std::min(rest, ranking.waits.value_or(rest)));
}

}  // namespace starling::auction
