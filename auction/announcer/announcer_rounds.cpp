// The runner looks for a winner: whom it calls, which bid it takes, when it calls again.
#include "auction/announcer/announcer.hpp"
#include "auction/task/retry.hpp"
#include "base/assert.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

// How many nodes are asked at first: the power of two choices (Mitzenmacher, 2001).  Each further
// one costs three messages and holds a worker that another task may wait for.  Four times as many
// are asked after every round that nobody won.
constexpr std::size_t invited_first = 2;
constexpr std::size_t runners_up_kept = 3;
constexpr std::size_t widened_at_once = 2;

// Where this many nodes have a skill, an idle coordinator calls only itself, because no bid can be
// lower than its own. A smaller mesh gains nothing under load, so equal nodes share the work there.
constexpr std::size_t able_for_own_round = 5;

bool may_call_only_itself(const Work& work, const Digests& digests) {
    return work.intent != Intent::resume && work.empty_rounds == 0 && !work.excluded &&
           digests.able_count(work.record.spec.skill) >= able_for_own_round;
}

std::size_t invited_after(std::size_t empty_rounds) {
    std::size_t count = invited_first;
    for (std::size_t i = 0; i < empty_rounds && count < limits::bids_per_auction; ++i) count *= 4;
    return std::min(count, limits::bids_per_auction);
}

// Of two nodes that still run the task, the earlier one may already have been told to stop.
void prefer_latest_run(std::vector<Bid>& bids, const Attempts& attempts) {
    if (bids.front().standing != Standing::running) return;
    const auto last_award = [&](const Bid& bid) {
        Epoch last;
        for (const Attempt& each : attempts) {
            if (each.node == bid.node && bid.standing == Standing::running)
                last = std::max(last, each.epoch);
        }
        return last;
    };
    std::iter_swap(bids.begin(), std::ranges::max_element(bids, {}, last_award));
}

// Among bidders, the delay after an outage holds back only one agent name, and the market keeps it.
bool may_skip_rest(const Work& work, const Digests& digests) {
    return !work.attempts.empty() && work.attempts.back().end == AttemptEnd::postponed &&
           work.attempts.back().retry.is_outage && digests.asks_for_quotes(work.record.spec.skill);
}

}  // namespace

void Announcer::open(Work& work, Moment now, Effects& out) {
    enter(work, Stage::open, now.boot_time);
    if (work.rest_until && now.boot_time < *work.rest_until &&
        !may_skip_rest(work, shared_.digests)) {
        leave_line(work);
        work.reason = WaitReason::backoff;
        work.act_at = *work.rest_until;
        arm(work);
        return;
    }
    work.rest_until.reset();
    const auto accepted = accepted_.find(work.record.spec.skill);
    work.is_accepted = accepted != accepted_.end() && accepted->second.contains(work.record.id);
    if (!join_line(work, now.boot_time)) return;
    // An adopted task may be running already, which needs no new permit.
    const bool may_look = work.intent == Intent::resume || work.permit == Permit::waived;
    if (!may_look && lacks_permit(work)) return await_permit(work, now.boot_time);
    if (needs_quotes(work, now)) return enter_market(work, now, out);
    queues_[work.record.spec.skill].emplace(work.rank, work.record.id);
    if (work.intent == Intent::resume) {
        // After an adoption those who run the task count, not who is free.
        try_round(work, Busy::included, now, out);
    } else {
        look(work.record.spec.skill, now, out);
        if (work.stage == Stage::open) {
            const bool anybody = shared_.digests.anybody(work.record.spec.skill);
            wait_for_worker(work, anybody ? WaitReason::no_worker : WaitReason::no_agent,
                            now.boot_time, out);
        }
    }
}

// Starts as many rounds as there are workers free, in order of the queue.
void Announcer::look(const std::string& skill, Moment now, Effects& out) {
    const auto queue = queues_.find(skill);
    if (queue == queues_.end()) return;
    if (shared_.digests.asks_for_quotes(skill)) {
        const auto waiting = queues_.extract(queue);
        for (const auto& [rank, task] : waiting.mapped()) enter_market(works_.at(task), now, out);
        return;
    }
    const std::uint64_t free = shared_.digests.free_workers(skill);
    std::vector<TaskId> first;
    for (const auto& [rank, task] : queue->second) {
        if (first.size() + collecting_[skill] >= free) break;
        first.push_back(task);
    }
    for (const TaskId& task : first) try_round(works_.at(task), Busy::left_out, now, out);
}

void Announcer::try_round(Work& work, Busy busy, Moment now, Effects& out) {
    const std::vector<NodeId> invited = choose(work, busy);
    work.excluded.reset();
    if (invited.empty()) {
        const bool anybody = shared_.digests.anybody(work.record.spec.skill);
        wait_for_worker(work, anybody ? WaitReason::no_worker : WaitReason::no_agent, now.boot_time,
                        out);
        return;
    }
    const TaskId task = work.record.id;
    const TaskSpec& spec = work.record.spec;
    const Duration within = shared_.timing.reply_within;
    enter(work, Stage::collecting, now.boot_time);
    const Haste haste = busy == Busy::included ? Haste::none : Haste::after_a_bid;
    work.round.emplace(task, work.epoch(), invited,
                       Opening{now.boot_time, now.boot_time + within, haste});
    ++collecting_[spec.skill];
    const Duration left = left_until(work.deadline, now.boot_time);
    Cfp call{task, work.epoch(), spec.skill, spec.estimate, within, left};
    call.priority = work.rank.priority();
    out.send_all(invited, call);
    out.trace(Event::task_called, task.prefix(), work.epoch().round, invited.size());
    work.act_at = work.round->deadline();
    arm(work);
}

std::vector<NodeId> Announcer::choose(const Work& work, Busy busy) {
    // This node only looks idle while the call of an open round is on the way to it.
    const bool has_open_round =
        std::ranges::any_of(collecting_, [](const auto& each) { return each.second > 0; });
    if (!has_open_round && may_call_only_itself(work, shared_.digests)) {
        auto own = shared_.digests.candidates(work.record.spec.skill, 1, Busy::left_out, rng_);
        if (!own.empty()) return own;
    }
    const std::size_t count =
        busy == Busy::included ? limits::bids_per_auction : invited_after(work.empty_rounds);
    auto nodes = shared_.digests.candidates(work.record.spec.skill, count, busy, rng_);
    // Whoever lost the task sits out a round, unless nobody else can do it.
    if (work.excluded && nodes.size() > 1) std::erase(nodes, *work.excluded);
    return nodes;
}

void Announcer::wait_for_worker(Work& work, WaitReason reason, BootTime now, Effects& out) {
    if (work.reason != reason) {
        out.trace(Event::task_waiting, work.record.id.prefix(), static_cast<unsigned>(reason));
    }
    work.reason = reason;
    // The queue looks again without news too: a count may have been lost on its way.
    if (!look_at_) look_at_ = now + shared_.timing.idle_look;
    work.act_at = rounded_down(now + 60 * shared_.timing.idle_look, shared_.timing.duty_step());
    arm(work);
}

void Announcer::leave_queue(const Work& work) {
    if (work.stage != Stage::open) return;
    market_.withdraw(work.record.id);
    const auto queue = queues_.find(work.record.spec.skill);
    if (queue == queues_.end()) return;
    queue->second.erase({work.rank, work.record.id});
    if (queue->second.empty()) queues_.erase(queue);
}

// Ends a round without an award.
void Announcer::leave_round(Work& work, Effects& out) {
    if (!work.round) return;
    for (const Bid& bid : work.round->ranking()) {
        out.send(bid.node, RejectProposal{work.record.id, work.epoch()});
    }
    close_round(work);
}

Verdict Announcer::on_propose(const NodeId& from, const Propose& message, Moment now,
                              Effects& out) {
    if (shared_.digests.on_answered(from)) look_everywhere_ = true;
    Work* work = find(message.task);
    const bool open = work != nullptr && work->round && message.epoch == work->epoch();
    if (work != nullptr && shared_.digests.on_told(from, work->record.spec.skill, message.free)) {
        look_everywhere_ = true;
    }
    const BidVerdict verdict =
        open ? bid_in_round(*work, from, message, now.boot_time) : BidVerdict::too_late;
    if (verdict == BidVerdict::too_late || verdict == BidVerdict::not_invited) {
        return on_stray_bid(from, message, now, out);
    }
    if (verdict != BidVerdict::taken) return Verdict::repeated;
    if (work->round->is_closed(now.boot_time)) {
        decide(*work, now, out);
    } else {
        work->act_at = work->round->deadline();
        arm(*work);
    }
    return Verdict::done;
}

BidVerdict Announcer::bid_in_round(Work& work, const NodeId& from, const Propose& message,
                                   BootTime now) const {
    const BidVerdict verdict = work.round->on_propose(from, message, now);
    const bool able = shared_.digests.is_able(from, work.record.spec.skill);
    if (verdict != BidVerdict::not_invited || !able) return verdict;
    STARLING_PROBE(bid_of_an_earlier_round);
    return work.round->on_unasked(from, message, now);
}

// A bid that no round wants: late, or unasked, of a node that had turned this one away.
Verdict Announcer::on_stray_bid(const NodeId& from, const Propose& message, Moment now,
                                Effects& out) {
    const Work* work = find(message.task);
    // The award may have gone to this very bid, which is on the wire twice.
    if (work != nullptr && is_winner(*work, from, message.epoch)) return Verdict::repeated;
    const Bid bid{from, message.boot, message.cost, message.standing, message.task};
    if (message.standing == Standing::able && use_bid(bid, now, out)) {
        return Verdict::done;
    }
    STARLING_PROBE(bid_too_late);
    out.send(from, RejectProposal{message.task, message.epoch});
    return Verdict::too_late;
}

// A worker that was bid for one task can do any other of its skill.
bool Announcer::use_bid(const Bid& bid, Moment now, Effects& out) {
    const std::string* skill = skill_of(bid.task);
    if (skill == nullptr || !shared_.digests.is_able(bid.node, *skill)) return false;
    Work* work = find(bid.task);
    if (work != nullptr && rests_unsold(*work, bid) && !needs_quotes(*work, now)) {
        STARLING_PROBE(bid_late_but_welcome);
    } else {
        work = first_waiting(*skill, bid.node, now.boot_time);
        if (work == nullptr) return false;
        STARLING_PROBE(bid_used_otherwise);
    }
    if (lacks_permit(*work)) {
        await_permit(*work, now.boot_time);
        return false;
    }
    work->empty_rounds = 0;
    work->excluded.reset();
    work->runners_up.clear();
    award(*work, bid, now, out);
    return true;
}

// Its round closed before this bid came, and nobody else has it.
bool Announcer::rests_unsold(const Work& work, const Bid& bid) {
    const bool is_unsold =
        work.reason == WaitReason::all_declined || work.reason == WaitReason::no_bid;
    return work.stage == Stage::open && is_unsold && work.excluded != bid.node;
}

const std::string* Announcer::skill_of(const TaskId& task) const {
    const auto work = works_.find(task);
    if (work != works_.end()) return &work->second.record.spec.skill;
    const auto* ended = concluded_.find(task);
    return ended == nullptr ? nullptr : &ended->view.skill;
}

// In order of the queue; one that this bidder has just lost, or cannot end in time, is passed over.
Work* Announcer::first_waiting(const std::string& skill, const NodeId& bidder, BootTime now) {
    const auto queue = queues_.find(skill);
    if (queue == queues_.end()) return nullptr;
    for (const auto& [rank, task] : queue->second) {
        Work& work = works_.at(task);
        const Duration estimate = work.record.spec.estimate;
        const bool in_time = !work.deadline || *work.deadline - now >= estimate;
        const bool may = work.excluded != bidder && work.intent != Intent::resume;
        if (may && in_time) return &work;
    }
    return nullptr;
}

Verdict Announcer::on_refuse(const NodeId& from, const Refuse& message, Moment now, Effects& out) {
    if (shared_.digests.on_answered(from)) look_everywhere_ = true;
    Work* work = find(message.task);
    if (work == nullptr) return Verdict::unknown_task;
    if (shared_.digests.on_told(from, work->record.spec.skill, message.free)) {
        look_everywhere_ = true;
    }
    if (!work->round || message.epoch != work->epoch()) return Verdict::too_late;
    if (work->round->on_refuse(from, message, now.boot_time) != BidVerdict::taken) {
        return Verdict::not_invited;
    }
    if (!work->round->is_closed(now.boot_time)) return Verdict::done;
    // An idle coordinator may refuse work, as when its disk is low. That must not delay its tasks.
    const bool calls_others =
        from == shared_.members.self() && work->round->ranking().empty() &&
        !work->round->found_only_busy() && may_call_only_itself(*work, shared_.digests) &&
        shared_.digests.free_workers(work->record.spec.skill) > message.free.count;
    if (calls_others) {
        close_round(*work);
        work->excluded = from;
        open(*work, now, out);
    } else {
        decide(*work, now, out);
    }
    return Verdict::done;
}

void Announcer::decide(Work& work, Moment now, Effects& out) {
    STARLING_ASSERT(work.round.has_value());
    std::vector<Bid> bids = work.round->ranking();
    if (bids.empty()) {
        STARLING_PROBE(round_without_bid);
        decline(work, now, out);
        return;
    }
    if (bids.front().standing == Standing::able && lacks_permit(work)) {
        leave_round(work, out);
        return await_permit(work, now.boot_time);
    }
    prefer_latest_run(bids, work.attempts);
    close_round(work);
    work.empty_rounds = 0;
    for (std::size_t i = 1; i < bids.size(); ++i) {
        out.send(bids[i].node, RejectProposal{work.record.id, work.epoch()});
    }
    const auto kept = std::min(bids.size(), runners_up_kept + 1);
    work.runners_up.assign(bids.begin() + 1, bids.begin() + static_cast<std::ptrdiff_t>(kept));
    award(work, bids.front(), now, out);
}

// A round without a bid.  Where others were faster the task keeps its place in the queue; where
// some may be too far away more are called at once, twice; where it was declined for another reason
// it rests, so that it does not ask for ever.
void Announcer::decline(Work& work, Moment now, Effects& out) {
    const bool only_busy = work.round->found_only_busy();
    const bool too_short = work.round->was_too_short();
    for (const NodeId& node : work.round->silent()) shared_.digests.on_missed(node, now.boot_time);
    close_round(work);
    if (work.intent == Intent::resume) work.intent = Intent::award;
    if (only_busy) work.queued += now.boot_time - work.since;  // no worker was free meanwhile
    enter(work, Stage::open, now.boot_time);
    if (only_busy) {
        queues_[work.record.spec.skill].emplace(work.rank, work.record.id);
        wait_for_worker(work, WaitReason::no_worker, now.boot_time, out);
        return;
    }
    work.reason = too_short ? WaitReason::no_bid : WaitReason::all_declined;
    const Duration rest = rest_after_round(rng_, shared_.timing, ++work.empty_rounds);
    const bool at_once = too_short && work.empty_rounds <= widened_at_once;
    work.act_at = at_once ? now.boot_time : now.boot_time + rest;
    arm(work);
}

void Announcer::close_round(Work& work) {
    work.round.reset();
    --collecting_[work.record.spec.skill];
    look_everywhere_ = true;
}

// Any other task takes the shorter way of cfp and propose, in which a node picks the worker.
bool Announcer::needs_quotes(const Work& work, Moment now) const {
    const TaskSpec& spec = work.record.spec;
    if (STARLING_MUTANT(270, spec.has_terms(), true)) return true;
    return shared_.digests.asks_for_quotes(spec.skill) || work.is_bound() ||
           !PastAttempts::of(work.record, work.attempts, now).empty();
}

void Announcer::enter_market(Work& work, Moment now, Effects& out) {
    leave_queue(work);
    work.reason = WaitReason::no_worker;
    work.act_at = now.boot_time + limits::task_duration_max;  // the market has its own timers
    arm(work);
    market_.add(work, now, out);
}

void Announcer::award_sales(Moment now, Effects& out) {
    for (Sale& sale : market_.take_sales()) {
        Work& work = works_.at(sale.task);
        if (sale.refusal) {
            bury(work, reason_for(TaskCause::failed, *sale.refusal), now, out);
            continue;
        }
        const QuoteWinner& winner = sale.winner;
        const bool starts = winner.standing == Standing::able;
        if (starts && work.deadline && *work.deadline - now.boot_time < work.record.spec.estimate) {
            work.reason = WaitReason::all_declined;  // it cannot end in time
            continue;
        }
        if (starts && lacks_permit(work)) {
            await_permit(work, now.boot_time);
            continue;
        }
        Bid bid{winner.node, winner.boot, 0, winner.standing, sale.task};
        if (starts) bid.chosen = winner.chosen;
        work.excluded.reset();
        work.runners_up.clear();
        award(work, bid, now, out);
        attempt_of(work.attempts, work.epoch(), winner.node).worker = winner.worker;
        // A round that only looked for a healthy worker has no bids to show.
        const TaskSpec& spec = work.record.spec;
        if (spec.has_terms() || shared_.digests.asks_for_quotes(spec.skill)) {
            ranked_.push_back({work.record.id, work.epoch().round, spec.skill, spec.trace,
                               spec.prefer, winner.worker.agent, sale.table, sale.is_joint});
            set_table(work.attempts, work.epoch(), std::move(sale.table));
        }
    }
}

Verdict Announcer::on_quotes(const NodeId& from, const Quotes& message, Moment now, Effects& out) {
    const Verdict verdict = market_.on_quotes(from, message, now, out);
    award_sales(now, out);
    return verdict;
}

}  // namespace starling::auction
