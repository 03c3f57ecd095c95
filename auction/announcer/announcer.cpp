#include "auction/announcer/announcer.hpp"

#include "auction/announcer/kept_runs.hpp"
#include "auction/task/retry.hpp"
#include "base/assert.hpp"
#include "base/hash.hpp"
#include "base/limits.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

bool has_callers_to_expire(const Work& work) {
    return talks_to_ledger(work.stage) && (!work.offers.empty() || !work.cancels.empty());
}

// Its end is decided, or it is somebody else's: no deadline of its own any more.
bool is_settled(const Work& work) {
    return work.stage == Stage::storing || work.stage == Stage::joining ||
           work.intent == Intent::bury || work.intent == Intent::cancel;
}

// While a worker has it, moving it would cost that worker's result.
bool may_move(const Work& work) {
    return (talks_to_ledger(work.stage) && work.stage != Stage::joining) ||
           work.stage == Stage::open;
}

TaskState state_of(const Work& work) {
    switch (work.stage) {
        case Stage::recording:
        case Stage::joining:
        case Stage::granting:
        case Stage::writing:
        case Stage::open:
            return TaskState::waiting;
        case Stage::collecting:
            return TaskState::open;
        case Stage::awarded:
            return awaits_kept_winner(work) && work.winner->continues ? TaskState::running
                                                                      : TaskState::awarded;
        case Stage::running:
        case Stage::storing:
            return TaskState::running;
    }
    return TaskState::open;
}

WaitReason reason_of(const Work& work) {
    if (work.lacks_majority) return WaitReason::no_majority;
    if (work.stage == Stage::recording || work.stage == Stage::joining) {
        return WaitReason::recording;
    }
    // The asker of a transient task reports why it was waiting when its time ran out.
    if (work.record.spec.transient && work.intent == Intent::bury) return work.reason;
    if (work.stage == Stage::granting || work.stage == Stage::writing) return WaitReason::settling;
    return work.stage == Stage::open ? work.reason : WaitReason::none;
}

// Offered here just now, maybe again: its custodians did not have the time to say how it stands.
bool may_be_over(const Work& work) {
    const bool recording = work.stage == Stage::recording && !work.acknowledged;
    return work.stage == Stage::joining || (recording && work.repetitions <= 1);
}

TaskView show(const Work& work) {
    TaskView view = view_of(work.record, work.epoch(), work.attempts);
    view.source = Source::runner;
    view.state = state_of(work);
    view.reason = reason_of(work);
    if (work.winner) view.winner = work.winner->node;
    const Attempt* attempt = work.winner ? find_attempt(work.attempts, work.epoch()) : nullptr;
    if (attempt != nullptr) view.worker = attempt->worker.agent;
    view.permille = work.permille;
    view.text = work.note;
    // A listing by owners gets an unfinished task only from its runner.
    if (work.is_bound() && !talks_to_ledger(work.stage)) view.log = work.head->tip();
    if (work.stage != Stage::running) return view;
    view.is_stuck = work.is_stuck;
    view.waits = work.handler_waits;
    return view;
}

// A requeue orders the tasks of one key by their times, so a burst must not share a millisecond.
std::uint64_t next_offer_ms(std::map<std::string, std::uint64_t>& last, const std::string& key,
                            std::uint64_t now_ms) {
    constexpr std::uint64_t burst_ms = 2000;  // beyond it, the clock was set back
    std::erase_if(last, [&](const auto& each) {
        return each.second < now_ms || each.second > now_ms + burst_ms;
    });
    std::uint64_t& own = last[key];
    return own = std::max(now_ms, own + 1);
}

}  // namespace

Announcer::Announcer(Shared shared, std::uint64_t seed)
    : shared_(shared), rng_(seed, 2), market_(shared, seed), checks_(seed, shared.members.boot()) {}

// ------------------------------------------------------------------------------------ local calls

Offered Announcer::offer(const TaskSpec& spec, CallId call, Moment now, Effects& out,
                         std::uint32_t life_max) {
    const SpecFault fault = fault_of(spec);
    if (fault != SpecFault::none) return {OfferVerdict::invalid, fault, {}};
    const NodeId& self = shared_.members.self();
    const Boot boot = shared_.members.boot();
    const TaskId task = !spec.is_named() ? numbered_id(self, boot, offered_)
                        : spec.local_key ? local_id(self, *spec.local_key)
                                         : keyed_id(spec.key);
    if (Work* known = find(task)) {
        if (is_other_work(known->record.spec, spec)) return {OfferVerdict::other_work, {}, task};
        // Offers that join a live task were not made to retry it.
        known->life_max = known->acknowledged ? std::min(known->life_max, life_max)
                                              : std::max(known->life_max, life_max);
        if (add_sources(known->record.spec, spec.sources)) {
            for (const NodeId& node : known->record.custodians) {
                if (shared_.members.is_alive(node))
                    requests_.send_record(*known, node, now.boot_time, out);
            }
        }
        join_calls(*known, call, now.boot_time);
        return {OfferVerdict::taken, SpecFault::none, task, known->acknowledged.has_value()};
    }
    if (concluded_.life_after(task) > life_max) {
        replies_.acknowledged.push_back({call, task, AckVerdict::dead_letter});
        return {OfferVerdict::taken, SpecFault::none, task};
    }
    if (!has_room_for(spec) && !stored().contains(task)) return {OfferVerdict::overloaded, {}, {}};
    ++offered_;
    const HomeTag home{1, self, boot, terms_ + 1, concluded_.life_after(task)};
    Record record{task, spec, self, wall_ms(now.wall), home, {}, {}, home.life};
    if (!spec.order_key.empty())
        record.offered_ms = next_offer_ms(last_ordered_ms_, spec.order_key, record.offered_ms);
    if (spec.key.empty())
        record.custodians = spec.local_key ? std::vector{self} : custodians_for(task);
    Work& work = begin(record, now);
    // Offers of one turn keep their order.
    work.rank.offered = last_offered_ = std::max(now.boot_time, last_offered_ + Duration{1});
    work.proposer.adopt(record.first_epoch());
    work.life_max = life_max;
    work.offers.push_back(call);
    if (spec.deadline > Duration{0}) work.deadline = now.boot_time + spec.deadline;
    out.trace(Event::task_offered, task.prefix(), Hasher("skill").add(spec.skill).finish64());
    enter(work, Stage::recording, now.boot_time);
    send_ledger(work, now, out);
    return {OfferVerdict::taken, SpecFault::none, task};
}

Work& Announcer::begin(const Record& record, Moment now) {
    const auto [place, is_new] = works_.try_emplace(record.id);
    Work& work = place->second;
    if (is_new) work.ticket = open_.add(record.spec.skill);
    take_record(work, record, now.boot_time);
    work.term = ++terms_;
    const std::uint64_t now_ms = wall_ms(now.wall);
    const auto age_ms = std::min(now_ms - std::min(now_ms, record.offered_ms),
                                 static_cast<std::uint64_t>(count_ms(limits::task_duration_max)));
    work.rank = {Rank::place_of(record.spec.priority), 0,
                 now.boot_time - std::chrono::milliseconds{age_ms}};
    return work;
}

// Begins a task under a later epoch than the backlog may have it.
Work& Announcer::claim(const Record& record, Moment now) {
    Work& work = begin(record, now);
    for (const CallId call : backlog_.drop(record.id)) work.waits.push_back(call);
    return work;
}

void Announcer::join_calls(Work& work, CallId call, BootTime now) {
    if (work.acknowledged && work.is_held) {
        replies_.acknowledged.push_back(
            {call, work.record.id, AckVerdict::recorded, work.has_seen_outcome});
    } else {
        work.offers.push_back(call);
        work.since = now;  // the newest call waits as long as the first did
        arm(work);
    }
}

bool Announcer::wait(const TaskId& task, CallId call) {
    Work* work = find(task);
    if (work == nullptr) return backlog_.wait(task, call);
    work->waits.push_back(call);
    return true;
}

bool Announcer::cancel(const TaskId& task, const Cancellation& asked, Moment now, Effects& out) {
    Work* work = find(task);
    if (work == nullptr) return false;
    work->cancels.push_back(asked.call);
    // What is being stored may be accepted already: then it is too late.
    if (work->stage != Stage::storing) {
        work->shelves = asked.shelves && (work->shelves || work->intent != Intent::cancel);
        work->reason_given = asked.reason;
        ask(*work, Intent::cancel, now, out);
    }
    return true;
}

void Announcer::forget(CallId call) {
    backlog_.forget(call);
    for (auto& [task, work] : works_) {
        std::erase(work.offers, call);
        std::erase(work.waits, call);
        std::erase(work.cancels, call);
    }
}

void Announcer::forget(CallId call, const TaskId& task) {
    backlog_.forget(call, task);
    Work* work = find(task);
    if (work == nullptr) return;
    std::erase(work->offers, call);
    std::erase(work->waits, call);
}

Work& Announcer::take_over(const Custody& custody, Moment now) {
    Work& work = claim(custody.record, now);
    work.proposer.adopt(custody.highest);
    work.attempts = custody.attempts;
    work.deadline = custody.deadline;
    work.rest_until = rest_left(attempts_since(custody.attempts, custody.record.home.life), now);
    work.acknowledged = now.boot_time;
    work.awarded_before = true;
    return work;
}

void Announcer::adopt(const Custody& custody, Moment now, Effects& out) {
    if (find(custody.record.id) != nullptr) return;
    const TaskSpec& spec = custody.record.spec;
    // The custodian asks again later.
    if (!open_.count(spec.skill).leaves_room(limits::auctions_open, spec)) return;
    Work& work = take_over(custody, now);
    ++shared_.counters.adopted;
    out.trace(Event::task_adopted, work.record.id.prefix(), work.epoch().round,
              work.epoch().granter.prefix());
    ask(work, Intent::resume, now, out);
}

void Announcer::adopt_to_cancel(const Record& record, const Cancellation& asked, Moment now,
                                Effects& out) {
    if (cancel(record.id, asked, now, out)) return;
    Work& work = claim(record, now);
    work.acknowledged = now.boot_time;
    work.cancels.push_back(asked.call);
    work.shelves = asked.shelves;
    work.reason_given = asked.reason;
    // This node's first epoch may exceed the founder's, and then no custodian names that runner.
    if (record.home.founder != shared_.members.self()) work.previous = record.first_epoch();
    ask(work, Intent::cancel, now, out);
}

// ------------------------------------------------------------------------------------------ stages

Work* Announcer::find(const TaskId& task) {
    const auto found = works_.find(task);
    return found == works_.end() ? nullptr : &found->second;
}

void Announcer::enter(Work& work, Stage stage, BootTime now) {
    leave_queue(work);
    if (work.stage == Stage::open) work.queued += now - work.since;
    const bool is_unsold = stage == Stage::open || stage == Stage::collecting;
    const bool keeps_place = work.is_coming && talks_to_ledger(stage) && stage != Stage::storing;
    if (!is_unsold && !keeps_place) leave_line(work);
    if (stage == Stage::awarded) work.rank.place = Rank::place_of(work.record.spec.priority);
    if (!is_unsold) work.confirm_at.reset();
    if (!is_unsold) checks_.revoke(work.is_vouched);
    has_queue_news_ = true;
    if (is_unsold && !work.confirm_at)
        work.confirm_at = rounded_down(now + shared_.timing.duty, shared_.timing.duty_step());
    work.stage = stage;
    work.since = now;
    work.repetitions = 0;
    work.proposer.forget_answers();
}

// The earliest of the stage's own time, the task's deadline, and the end of the patience with
// missing custodians.
void Announcer::arm(const Work& work) {
    std::optional<BootTime> at = earlier(work.act_at, work.confirm_at);
    if (!is_settled(work)) at = earlier(at, work.deadline);
    if (work.deadline) last_deadline_ = std::max(last_deadline_, *work.deadline);
    if (work.homeless_since && may_move(work)) {
        at = earlier(at, *work.homeless_since + shared_.timing.rehome_after);
    }
    if (has_callers_to_expire(work)) at = earlier(at, work.since + shared_.timing.offer_within);
    timers_.set(work.record.id, *at);
}

void Announcer::act(Work& work, Moment now, Effects& out) {
    const BootTime time = now.boot_time;
    if (work.deadline && time >= *work.deadline && !is_settled(work)) {
        bury(work, reason_for(TaskCause::deadline, "no result in time"), now, out);
        return;
    }
    const bool homeless =
        work.homeless_since && time >= *work.homeless_since + shared_.timing.rehome_after;
    if (homeless && may_move(work)) return rehome(work, now, out);
    if (has_callers_to_expire(work) && time >= work.since + shared_.timing.offer_within)
        replies_.expire_calls(work);
    if (work.confirm_at && time >= *work.confirm_at) confirm_epoch(work, time, out);
    if (time < work.act_at) {
        arm(work);
        return;
    }
    switch (work.stage) {
        case Stage::recording:
        case Stage::joining:
        case Stage::granting:
        case Stage::writing:
        case Stage::storing:
            send_ledger(work, now, out);
            if (work.proposer.has_rivals()) judge_rivals(work, now, out);
            break;
        case Stage::open:
            open(work, now, out);
            break;
        case Stage::collecting:
            decide(work, now, out);
            break;
        case Stage::awarded:
            next_award(work, now, out);
            break;
        case Stage::running:
            lose(work, time >= work.run_until ? AttemptEnd::run_limit : AttemptEnd::lease_lost, now,
                 out);
            break;
    }
}

TaskView Announcer::last_view(Work& work, const Outcome& outcome, Moment now) {
    if (outcome.ending == Ending::done) {
        note_run(work.attempts, outcome.origin, outcome.executor);
        Attempt& attempt = attempt_of(work.attempts, outcome.origin, outcome.executor);
        attempt.end = AttemptEnd::done;
        attempt.ended_ms = wall_ms(now.wall);
    }
    TaskView view = show(work);
    show_outcome(view, outcome);
    view.result = Bytes();
    view.finished_ms = wall_ms(now.wall);
    return view;
}

// -------------------------------------------------------------------------------- members and time

void Announcer::judge_majority(Work& work, BootTime now) const {
    work.lacks_majority = shared_.members.lacks_majority(work.record, now);
    // The custodians of a key are who they are: elsewhere it could be done again.
    if (!work.lacks_majority || !work.record.spec.key.empty() || work.record.spec.local_key) {
        work.homeless_since.reset();
    } else if (!work.homeless_since) {
        work.homeless_since = now;
    }
}

void Announcer::on_member_gone(const NodeId& node, AttemptEnd end, Moment now, Effects& out) {
    std::vector<TaskId> tasks;
    for (const auto& [task, work] : works_) tasks.push_back(task);
    for (const TaskId& task : tasks) {
        Work& work = works_.at(task);
        judge_majority(work, now.boot_time);
        if (work.record.rank_of(node)) widen(work, now, out);
        arm(work);
        std::erase_if(work.runners_up, [&](const Bid& bid) { return bid.node == node; });
        if (work.round) {
            work.round->on_gone(node);
            if (work.round->is_closed(now.boot_time)) decide(work, now, out);
        } else if (work.winner && work.winner->node == node) {
            const bool is_kept =
                end == AttemptEnd::lease_lost && work.record.spec.keep_worker > Duration{0};
            if (work.stage == Stage::running && !is_kept) lose(work, end, now, out);
            if (work.stage == Stage::awarded) next_award(work, now, out);
        }
    }
    market_.on_member_gone(node, now, out);
    award_sales(now, out);
    look_everywhere_ = true;
}

void Announcer::on_member_alive(const NodeId& node, Boot boot, Moment now, Effects& out) {
    std::vector<TaskId> tasks;
    for (const auto& [task, work] : works_) tasks.push_back(task);
    for (const TaskId& task : tasks) {
        Work& work = works_.at(task);
        const bool was_cut_off = work.lacks_majority && !work.record.spec.key.empty();
        judge_majority(work, now.boot_time);
        if (was_cut_off && (work.stage == Stage::open || work.stage == Stage::collecting)) {
            ask(work, work.intent, now, out);  // the others may have finished it meanwhile
        } else if (talks_to_ledger(work.stage) && work.record.rank_of(node) &&
                   !work.proposer.has_acked(node)) {
            requests_.send_one(work, node, now.boot_time, out);
        } else if (work.stage == Stage::running && work.record.rank_of(node) && !work.confirm_at) {
            // The others may have adopted it meanwhile. More of them are likely to return soon.
            work.confirm_at = now.boot_time + shared_.timing.resend_base;
        }
        arm(work);
        // A run was awaited without knowing its boot. If that has ended, the node declines.
        if (work.winner && work.winner->node == node && work.winner->continues &&
            (work.stage == Stage::awarded || work.winner->boot == Boot{})) {
            work.winner->boot = boot;
        }
        // It restarted faster than anybody noticed: what it ran is lost.
        const bool lost = work.winner && work.winner->node == node && work.winner->boot < boot;
        if (lost && work.stage == Stage::running) lose(work, AttemptEnd::crashed, now, out);
        if (work.returned && work.returned->node == node)
            on_return(work, node, *work.returned->continues, now, out);
    }
    look_everywhere_ = true;
}

void Announcer::on_tick(Moment now, Effects& out) {
    while (const auto task = timers_.take_due(now.boot_time)) act(works_.at(*task), now, out);
    tend_lines(now, out);
    checks_.flush(out);
    if (look_at_ && now.boot_time >= *look_at_) look_everywhere_ = true;
    if (std::exchange(look_everywhere_, false)) {
        look_at_.reset();
        std::vector<std::string> skills;
        for (const auto& [skill, queue] : queues_) skills.push_back(skill);
        for (const std::string& skill : skills) look(skill, now, out);
        // A slot of this node can become free without news, as when its hold for a bid ends.
        if (!queues_.empty()) look_at_ = now.boot_time + shared_.timing.idle_look;
    }
    market_.on_tick(now, out);
    award_sales(now, out);
    market_.start_rounds(now, out);
    send_demand(now.boot_time, out);
    concluded_.on_tick(now.boot_time, out);
}

std::optional<BootTime> Announcer::next_deadline() const {
    if (!surplus_.empty() || !promoted_.empty() || lines_.needs_refill()) return BootTime{};
    auto next = earlier(timers_.next(), market_.next_deadline());
    next = earlier(next, earlier(backlog_.next_deadline(), demand_.next_deadline()));
    return earlier(next, earlier(look_at_, concluded_.next_deadline()));
}

std::size_t Announcer::waiting_count() const {
    std::size_t count = market_.size() + stored().rows().size();
    for (const auto& [skill, queue] : queues_) count += queue.size();
    return count;
}

std::optional<TaskView> Announcer::view(const TaskId& task, BootTime now) const {
    if (stored().contains(task)) return stored_view(task, now);
    const auto found = works_.find(task);
    const auto* ended = concluded_.find(task);
    // A repeated offer of a task that has just ended does not open it again.
    if (found != works_.end() && found->second.stage != Stage::joining &&
        (ended == nullptr || found->second.epoch().life() > ended->view.epoch.life())) {
        TaskView view = show(found->second);
        market_.describe(view);
        view.deadline_left = left_until(found->second.deadline, now);
        return view;
    }
    if (ended == nullptr) return std::nullopt;
    return ended->with_result();
}

std::vector<TaskView> Announcer::views_after(const TaskId& after, ListFilter filter,
                                             std::size_t limit) const {
    std::vector<TaskView> views;
    for (auto each = concluded_.all().upper_bound(after); each != concluded_.all().end(); ++each) {
        if (views.size() >= limit) break;
        const TaskView& view = each->second.view;
        if (passes(view, filter)) views.push_back(view);
    }
    if (filter == ListFilter::dead) return views;
    const std::size_t most = views.size() + limit;
    for (auto each = works_.upper_bound(after); each != works_.end(); ++each) {
        if (views.size() >= most) break;
        if (!may_be_over(each->second)) market_.describe(views.emplace_back(show(each->second)));
    }
    return views;
}

}  // namespace starling::auction
