// The market's rounds: what follows from their answers.
#include "auction/bidding/market.hpp"
#include "auction/task/retry.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

constexpr Duration first_refusal_pause = std::chrono::seconds{5};
constexpr Duration longest_refusal_pause = std::chrono::minutes{1};
constexpr std::size_t busy_workers_awaited = 16;  // by a parked task; its pause covers the others
constexpr std::size_t stale_rounds_max = 4;       // then the winner's node decides again

Duration pause_after(std::size_t refusals) {
    return doubled(first_refusal_pause, refusals - 1, longest_refusal_pause);
}

std::uint32_t usable_slots(const Quote& quote) {
    return quote.is_candidate && quote.outcome != BidOutcome::breaker_open ? quote.free : 0;
}

// The winner has got another task since it bid, and this task has lost an award before, perhaps for
// the same reason. Another round costs less than another refusal.
bool expects_refusal(const Work& work, const OpenRound& open, const Ranking& ranking) {
    return ranking.winner && ranking.winner->chosen.basis &&
           open.round.has_awarded(ranking.table.rows.front().key()) && !work.attempts.empty() &&
           work.attempts.back().end == AttemptEnd::declined;
}

WaitReason reason_for(const std::vector<Quote>& rows) {
    if (rows.empty()) return WaitReason::no_agent;
    const auto any = [&](auto test) { return std::ranges::any_of(rows, test, &Quote::outcome); };
    if (any([](BidOutcome each) { return each <= BidOutcome::busy; })) return WaitReason::no_worker;
    if (any([](BidOutcome each) { return each >= BidOutcome::late; })) return WaitReason::no_bid;
    if (std::ranges::any_of(rows, &Quote::is_resting)) return WaitReason::backoff;
    const auto has = [&](Obstacle::Kind kind) {
        return std::ranges::any_of(rows,
                                   [&](const Quote& row) { return obstacle_of(row).kind == kind; });
    };
    if (has(Obstacle::declined_records)) return WaitReason::diverged;
    const bool refused = any([](BidOutcome each) { return each == BidOutcome::declined; });
    if (refused) return WaitReason::all_declined;
    const bool needs_acceptance = has(Obstacle::other_build) || has(Obstacle::over_limit);
    return needs_acceptance ? WaitReason::diverged : WaitReason::no_match;
}

PastAttempts past_of(const Work& work, Moment now) {
    return PastAttempts::of(work.record, work.attempts, now, work.takers().binding.ownership);
}

std::map<WorkerKey, std::uint32_t> room_after(const OpenRound& open, const Ranking& ranking,
                                              const std::set<WorkerKey>& winners) {
    std::map<WorkerKey, std::uint32_t> room;
    for (const Quote& quote : ranking.table.rows) {
        if (!quote.is_candidate) continue;
        const auto freed = open.freed.find(quote.key());
        std::uint32_t left = usable_slots(quote);
        if (left > 0 && winners.contains(quote.key())) --left;
        room[quote.key()] = std::max(left, freed == open.freed.end() ? 0 : freed->second);
    }
    return room;
}

}  // namespace

bool Market::ask_for(Entry& entry, RoundUse use, Moment now, Effects& out) {
    const Record& record = entry.work->record;
    Lane& lane = lanes_.at(entry.lane);
    QuoteWanted wanted{.task = record.id, .epoch = entry.work->epoch(), .spec = record.spec};
    wanted.stopped_by = lane.takers.binding.stopped_by;
    wanted.ownership = lane.takers.binding.ownership;
    if (entry.work->is_accepted) wanted.offered_ms = record.offered_ms;
    wanted.spec.priority = entry.work->rank.priority();
    const auto request =
        rounds_.ask(std::move(wanted), record.spec.has_terms(), now.boot_time, out);
    if (!request) {
        const bool anybody = shared_.digests.anybody(lane.skill);
        const WaitReason reason = anybody ? WaitReason::no_worker : WaitReason::no_agent;
        if (std::exchange(lane.reason, reason) != reason) {
            out.trace(Event::task_waiting, record.id.prefix(), static_cast<unsigned>(reason));
        }
        lane.table.clear();
        entry.reason = WaitReason::none;
        return false;
    }
    entry.request = *request;
    rounds_.at(*request).use = use;
    lane.queue.erase(entry.place());
    ++lane.asking;
    return true;
}

bool Market::collect(CallId call, const TaskSpec& spec, Moment now, Effects& out) {
    if (!rounds_.has_room()) return false;
    const QuoteWanted wanted{.task = {}, .epoch = {}, .spec = spec};
    if (const auto request = rounds_.ask(wanted, true, now.boot_time, out)) {
        rounds_.at(*request).call = call;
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
    OpenRound* open = rounds_.find(message.request);
    if (open == nullptr) return Verdict::too_late;
    if (!open->round.on_quotes(from, message)) return Verdict::not_invited;
    // Nobody can beat a worker that has the task already, so slow bids need not hold it up.
    const bool is_decided = message.standing != Standing::able;
    if (is_complete(*open) || is_decided) close(message.request, now, out);
    return Verdict::done;
}

void Market::on_member_gone(const NodeId& node, Moment now, Effects& out) {
    rounds_.on_gone(node);
    std::vector<Request> complete;
    for (const auto& [request, open] : rounds_.all()) {
        if (is_complete(open)) complete.push_back(request);
    }
    for (const Request request : complete) close(request, now, out);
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

void Market::close(Request request, Moment now, Effects& out) {
    const OpenRound& ending = rounds_.at(request);
    if (ending.task.is_zero()) {
        OpenRound open = rounds_.take(request);
        collected_.push_back({open.call, open.round.rank({}).table});
        return merge_notes(collected_.back().table);
    }
    Entry& entry = tasks_.at(ending.task);
    Lane& lane = lanes_.at(entry.lane);
    if (ending.use == RoundUse::joint && !ending.round.has_holder()) {
        rounds_.end(request);
        return joint_reviews_.set(lane.skill, BootTime{});
    }
    OpenRound open = leave_round(entry);
    const Work& work = *entry.work;
    Ranking ranking = open.round.rank(past_of(work, now));
    if (ranking.winner && ranking.winner->standing != Standing::able) {
        return sell(open, ranking);  // its answers may be incomplete, so the room stays
    }
    if (open.use == RoundUse::scout) ranking.withhold();
    if (entry.stale_rounds < stale_rounds_max && expects_refusal(work, open, ranking)) {
        ranking.withhold();
        ++entry.stale_rounds;
        lane.rounds_max = std::max<std::size_t>(1, lane.rounds_max / 2);
    }
    std::set<WorkerKey> winners;
    if (ranking.winner) rounds_.on_awarded(*winners.insert(ranking.table.rows.front().key()).first);
    conclude(open, ranking, winners, now, out);
}

OpenRound Market::leave_round(Entry& entry) {
    Lane& lane = lanes_.at(entry.lane);
    --lane.asking;
    startable_.insert(entry.lane);
    if (skills_.at(lane.skill).joint.erase(entry.request) > 0)
        joint_reviews_.set(lane.skill, BootTime{});
    return rounds_.take(std::exchange(entry.request, 0));
}

// `winners` have got a task each since the round was ranked.
void Market::conclude(const OpenRound& open, Ranking& ranking, const std::set<WorkerKey>& winners,
                      Moment now, Effects& out) {
    Entry& entry = tasks_.at(open.task);
    Lane& lane = lanes_.at(entry.lane);
    lane.room = room_after(open, ranking, winners);
    if (!lane.room->empty()) lane.unmatched_rounds = 0;
    // The workers changed during the round, or some were not heard: the room may be too small.
    const bool is_outdated = open.version != shared_.digests.marks(lane.skill).version;
    lane.may_probe = lane.may_probe || is_outdated || (ranking.winner && !open.asks_everybody);
    if (ranking.winner) {
        lane.reason = WaitReason::no_worker;
        lane.table.clear();
        lane.rounds_max = std::min(lane.rounds_max + 1, rounds_per_lane);
        wake_parked(lane);
        return sell(open, ranking);
    }
    merge_notes(ranking.table);
    if (ranking.refusal && !is_outdated) {
        sales_.push_back({open.task, {}, {}, false, ranking.refusal});
        wake_parked(lane);
        return withdraw(open.task);
    }
    if (ranking.choices > 0) {
        entry.reason = WaitReason::no_worker;
        entry.table = stored_table(ranking.table, shared_.members.has_level_17());
        lane.queue.insert(entry.place());
    } else {
        keep_waiting(entry, open, ranking, now, out);
    }
    if (is_outdated) unpark(entry);
    wake_parked(lane);
}

void Market::sell(const OpenRound& open, Ranking& ranking) {
    merge_notes(ranking.table);
    const bool is_joint = open.use == RoundUse::joint && !open.round.has_holder();
    sales_.push_back({open.task, *ranking.winner,
                      stored_table(ranking.table, shared_.members.has_level_17()), is_joint});
    withdraw(open.task);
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
        lane.table = stored_table(ranking.table, shared_.members.has_level_17());
        lane.queue.insert(entry.place());
        entry.reason = WaitReason::none;
        // A joint round counts once, however many of the lane's tasks it has.
        const bool counts = open.use != RoundUse::joint || *lane.queue.begin() == entry.place() ||
                            lane.unmatched_rounds == 0;
        if (lane.room->empty() && counts)
            probes_.set(entry.lane, now.boot_time + pause(++lane.unmatched_rounds));
        return;
    }
    entry.reason = reason;
    entry.table = stored_table(ranking.table, shared_.members.has_level_17());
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
