#include "auction/participant/participant.hpp"

#include "auction/task/suspects.hpp"
#include "base/assert.hpp"
#include "base/limits.hpp"
#include "base/probes.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

// A task whose estimate is unknown is taken for one this long.
constexpr Duration estimate_unknown = std::chrono::milliseconds{1};

// Epochs remembered after their end, so that an award that comes twice is not run twice.
constexpr std::size_t ended_kept = 4096;

}  // namespace

Participant::Participant(const Shared& shared, LongResults& long_results, LogReads& log_reads,
                         std::uint64_t seed)
    : members_(shared.members),
      timing_(shared.timing),
      counters_(shared.counters),
      digests_(shared.digests),
      long_results_(long_results),
      log_reads_(log_reads),
      rng_(seed, 3),
      quoter_(shared.members, roster_, seed) {}

// ---------------------------------------------------------------------------------------- workers

WorkerVerdict Participant::worker_waiting(const std::string& skill, WorkerId worker, BootTime now,
                                          const SlotOwner& owner) {
    if (skill.empty() || skill.size() > limits::name_bytes) return WorkerVerdict::bad_skill;
    const auto known = workers_.find(worker);
    if (known == workers_.end() && workers_.size() >= limits::workers) {
        return WorkerVerdict::too_many;
    }
    if (known != workers_.end() && known->second.state == WorkerState::running) {
        return WorkerVerdict::busy;
    }
    if (!digests_.has_room(skill)) return WorkerVerdict::too_many;
    roster_.add(skill, owner.id, owner.profile);
    workers_[worker].owner = owner.id;
    workers_[worker].process = owner.process != 0 ? owner.process : owner.id.value;
    workers_[worker].grace = owner.grace;
    workers_[worker].skills.insert(skill);
    workers_[worker].winding_down.reset();
    closing_.seal(worker);
    set_state(worker, WorkerState::waiting, now);
    return WorkerVerdict::waiting;
}

void Participant::worker_gone(WorkerId worker, Moment now, Effects& out) {
    const auto known = workers_.find(worker);
    if (known == workers_.end()) return;
    if (known->second.held_for) release(*known->second.held_for, now.boot_time);
    const std::set<std::string> skills = known->second.skills;
    const AgentId owner = known->second.owner;
    workers_.erase(known);
    closing_.seal(worker);
    FailureReason reason = FailureReason::released;
    for (const std::string& skill : skills) {
        const RosterEntry& entry = *roster_.find(skill, owner);
        if (entry.is_draining) reason = FailureReason::stopped;
        if (entry.slots.total > 1) continue;
        roster_.remove(skill, owner);
        quoter_.on_worker_gone(skill, owner, out);
    }
    show_workers(skills, now.boot_time);
    if (!suspects_.empty()) isolate_at_ = now.boot_time;
    for (auto& [task, job] : jobs_) {
        if (job.report || job.worker != worker) continue;
        if (job.unstarted) tell_worker(job, StopReason::lost, now.boot_time);
        if (job.unstarted && suspects_.contains(task)) reason = FailureReason::stopped;
        report(task, {.result = {}, .reason = reason, .fault = {"worker gone"}}, now, out);
        break;  // I1
    }
}

void Participant::set_state(WorkerId worker, WorkerState state, BootTime now) {
    const auto known = workers_.find(worker);
    if (known == workers_.end()) return;
    if (known->second.state != state) known->second.waits_since = now;
    known->second.state = state;
    known->second.lends = false;
    if (!suspects_.empty()) isolate_at_ = now;
    show_workers(known->second.skills, now);
}

// ------------------------------------------------------------------------------------------- bids

Verdict Participant::on_cfp(const NodeId& from, const Cfp& message, Moment now, Effects& out) {
    if (from != message.epoch.granter) return Verdict::malformed;
    make_way(message.task, message.epoch, out);
    drop_stale_award(message.task, message.epoch, now.boot_time);
    const auto job = jobs_.find(message.task);
    if (job != jobs_.end() && message.epoch > job->second.epoch) {
        const auto& report = job->second.report;
        if (report ? report->result.has_value() : !job->second.told) {  // I6
            propose(from, message, report ? Standing::finished : Standing::running, out);
            return Verdict::done;
        }
    }
    if (const auto reason = objection(message, now.boot_time)) {
        const bool none_free = reason == RefuseReason::busy || reason == RefuseReason::held;
        if (none_free) turned_away_.note(from, message);
        const bool is_withheld = reason == RefuseReason::held && withheld_.contains(message.skill);
        const FreeWorkers free = is_withheld ? digests_.tell_none(from, message.skill)
                                             : digests_.tell_own(from, message.skill);
        out.send(from, Refuse{message.task, message.epoch, *reason, free});
        return Verdict::refused;
    }
    propose(from, message, Standing::able, out);  // with the count before the hold
    hold(message, *pick(message.skill, message.task, message.priority, now.boot_time),
         now.boot_time);
    return Verdict::done;
}

// Whoever was turned away longest first. This node's own coordinator never asks while it sees no
// free worker, so it takes its turns by its claims, and finds the worker itself.
void Participant::serve_turned_away(BootTime now, Effects& out) {
    if (!std::exchange(freed_, false) || refuses_new_ || turned_away_.empty()) return;
    for (const auto& [skill, priority] : claims_.own(now)) {
        turned_away_.note(members_.self(),
                          {.task = {}, .epoch = {}, .skill = skill, .priority = priority});
    }
    const auto can_be_met = [&](const Asked& asked) {
        return !objection(asked.call, now) && !holds_.contains(asked.call.task);
    };
    while (const auto asked = turned_away_.take(can_be_met)) {
        if (asked->call.task.is_zero()) return;
        STARLING_PROBE(bid_unasked);
        const Cfp& call = asked->call;
        propose(asked->by, call, Standing::able, out);
        hold(call, *pick(call.skill, call.task, call.priority, now), now);
    }
}

std::optional<RefuseReason> Participant::objection(const Cfp& message, BootTime now) {
    if (jobs_.contains(message.task) || ended(message.task, message.epoch)) {
        return RefuseReason::known;
    }
    if (refuses_new_) return RefuseReason::draining;
    const Duration left = message.deadline_left;
    if (left > Duration{0} && left < message.estimate) return RefuseReason::deadline;
    bool capable = false;
    bool waiting = false;
    for (const auto& [id, worker] : workers_) {
        const bool able = worker.skills.contains(message.skill);
        capable = capable || able;
        waiting = able && worker.state == WorkerState::waiting;
        if (waiting) break;
    }
    if (!capable) return RefuseReason::incapable;
    if (!waiting) return RefuseReason::busy;
    const bool room = holds_.size() < limits::holds || holds_.contains(message.task);
    if (!room || !pick(message.skill, message.task, message.priority, now))
        return RefuseReason::held;
    return std::nullopt;
}

// A waiting worker that nobody was promised: the one held for this task first, then the lowest id.
std::optional<WorkerId> Participant::pick(const std::string& skill, const TaskId& task,
                                          std::optional<std::uint8_t> priority, BootTime now) {
    std::optional<WorkerId> picked;
    for (const auto& [id, worker] : workers_) {
        const bool is_better = worker.held_for ? worker.held_for == task : !picked;
        if (worker.state != WorkerState::waiting || !is_better) continue;
        if (!takes_plain_award(worker, skill)) continue;
        if (worker.held_for) return id;
        if (priority && withholds(worker, {*priority}, now)) continue;
        picked = id;
    }
    return picked;
}

std::uint64_t Participant::cost_of(const Cfp& message) const {
    const Duration run = std::max(message.estimate, estimate_unknown);
    const auto micro = static_cast<std::uint64_t>(run.count()) / 1000;
    return micro + micro * running_count() / std::max<std::size_t>(1, workers_.size());
}

void Participant::propose(const NodeId& to, const Cfp& message, Standing standing, Effects& out) {
    out.send(to, Propose{message.task, message.epoch, members_.boot(), cost_of(message), standing,
                         digests_.tell_own(to, message.skill)});
}

void Participant::hold(const Cfp& message, WorkerId worker, BootTime now) {
    release(message.task, now);
    Worker& held = workers_.at(worker);
    held.held_for = message.task;
    holds_[message.task] = {message.epoch, worker};
    hold_timers_.set(message.task, now + message.reply_within + timing_.hold_beyond);
    show_workers(held.skills, now);
}

void Participant::release(TaskId task, BootTime now) {
    const auto hold = holds_.find(task);
    if (hold == holds_.end()) return;
    const auto worker = workers_.find(hold->second.worker);
    if (worker != workers_.end() && worker->second.held_for == task) {
        worker->second.held_for.reset();
        show_workers(worker->second.skills, now);
    }
    holds_.erase(hold);
    hold_timers_.clear(task);
}

Verdict Participant::on_reject(const NodeId& from, const RejectProposal& message, BootTime now) {
    const auto hold = holds_.find(message.task);
    if (hold == holds_.end()) return Verdict::unknown_task;
    if (from != message.epoch.granter || hold->second.epoch != message.epoch) return Verdict::stale;
    release(message.task, now);
    return Verdict::done;
}

// ----------------------------------------------------------------------------------------- awards

Verdict Participant::on_accept(const NodeId& from, const AcceptProposal& message, Moment now,
                               Effects& out) {
    const TaskId task = message.record.id;
    if (from != message.epoch.granter) return Verdict::malformed;
    make_way(task, message.epoch, out);
    const auto job = jobs_.find(task);
    if (job != jobs_.end()) return accept_again(job->second, from, message, now, out);
    drop_stale_award(task, message.epoch, now.boot_time);
    if (ended(task, message.epoch) || stale_.epoch_of(task)) return Verdict::repeated;  // I1
    return take_award(message, false, now, out);
}

// `has_waited`: the award was stale, and now has a fresh bid.
Verdict Participant::take_award(const AcceptProposal& message, bool has_waited, Moment now,
                                Effects& out) {
    const auto worker = worker_for(message, now.boot_time);
    const bool full = running_count() >= limits::assignments;
    if (!worker || message.boot != members_.boot() || refuses_new_ || full) {
        STARLING_PROBE(award_refused);
        decline(message.epoch.granter, message, out);
        return Verdict::refused;
    }
    if (!has_waited && stale_.is_stale(message)) {
        const TaskSpec& spec = message.record.spec;
        hold({message.record.id, message.epoch, spec.skill, {}, bid_time(spec)}, *worker,
             now.boot_time);
        stale_.add(message, now.boot_time);
        return Verdict::done;
    }
    Job& job = assign(message, *worker, now, out);
    job.has_bid_again = has_waited;
    agree(job, out);
    return Verdict::done;
}

// The worker of the bid that was accepted, whose hold ends (I2).
std::optional<WorkerId> Participant::worker_for(const AcceptProposal& message, BootTime now) {
    if (message.chosen) return chosen_slot(message, now);
    // Such an award is for a run here, which has ended meanwhile.
    const bool is_owned = message.head != nullptr && !message.head->ownership.owner.build.empty();
    if (message.record.spec.has_terms() || is_owned) return std::nullopt;
    const std::string& skill = message.record.spec.skill;
    const auto hold = holds_.find(message.bid);
    const bool is_his = hold != holds_.end() && hold->second.epoch.granter == message.epoch.granter;
    if (!is_his) return pick(skill, message.record.id, {}, now);
    const WorkerId worker = hold->second.worker;
    release(message.bid, now);
    return takes_plain_award(workers_.at(worker), skill) ? worker
                                                         : pick(skill, message.record.id, {}, now);
}

void Participant::decline(const NodeId& to, const AcceptProposal& message, Effects& out,
                          const std::string& why) {
    out.send(to, Failure{message.record.id, message.epoch, FailureReason::declined, true, why,
                         digests_.tell_own(to, message.record.spec.skill)});
}

// An award of what runs here already: it goes on under the new epoch.
Verdict Participant::accept_again(Job& job, const NodeId& from, const AcceptProposal& message,
                                  Moment now, Effects& out) {
    if (message.epoch < job.epoch) return Verdict::stale;
    const bool later = message.epoch > job.epoch;
    const bool has_ended = job.report ? !job.report->result : job.told;
    if (later && has_ended) {
        decline(from, message, out);
        return Verdict::refused;
    }
    if (later && !continues_log(job, message, now.boot_time)) {
        if (job.report) {
            settle(message.record.id, false, out);
        } else {
            stop_worker(job, StopReason::lost, now.boot_time);
            forget_job(message.record.id, out);
        }
        decline(from, message, out);
        return Verdict::refused;
    }
    if (later) {
        STARLING_PROBE(award_again);
        job.epoch = message.epoch;
        job.runner = from;
        job.record = message.record;
        job.record.spec.payload = Bytes();
        job.fenced = false;
        job.renewed = now.boot_time;
        if (job.report && !job.is_writing()) keep(job, out);  // I3
    }
    agree(job, out);
    if (job.report && !job.is_writing()) send_report(job, from, out);  // I7
    return later ? Verdict::done : Verdict::repeated;
}

Participant::Job& Participant::assign(const AcceptProposal& message, WorkerId worker, Moment now,
                                      Effects& out) {
    STARLING_ASSERT(workers_.at(worker).state == WorkerState::waiting);  // I1
    const auto held_for = workers_.at(worker).held_for;  // by another granter, for this task
    if (held_for) release(*held_for, now.boot_time);
    const TaskId task = message.record.id;
    const std::uint32_t attempt = message.run > 0 ? message.run : message.epoch.round;
    closing_.forget(task);
    Worker& slot = workers_.at(worker);
    slot.lineage = lineage_of(message.record.spec);
    slot.lineage.push_back(task);
    slot.told_at.reset();
    const AgentId owner = slot.owner;
    slot.was_quoted = message.chosen.has_value();
    claims_.on_start(message.record.spec.priority, {owner, slot.skills}, now.boot_time);
    if (reoffer_at_) reoffer_at_ = now.boot_time;
    RosterEntry& entry = *roster_.find(message.record.spec.skill, owner);
    entry.record.on_started(task, now.boot_time);
    Job job;
    job.name = {owner, entry.profile.agent};
    if (message.chosen) job.price = message.chosen->price;
    job.started_ms = wall_ms(now.wall);
    job.renewal_sent = now.boot_time;
    job.record = message.record;
    job.record.spec.payload = Bytes();
    job.epoch = message.epoch;
    job.given = message.epoch;
    job.runner = message.epoch.granter;
    job.worker = worker;
    job.began_plain = true;
    job.renewed = now.boot_time;
    job.renew_at = now.boot_time + timing_.renew_every();
    job.awarded = now.boot_time;
    job.run_until = now.boot_time + message.record.spec.run_limit;
    suspects_.erase(task);
    if (message.alone_for > Duration{0}) {
        suspects_[task] = {message.alone_for, now.boot_time + suspect_patience};
        job.run_until += suspect_patience;
    }
    Job& kept = jobs_[task] = std::move(job);
    start_run(kept,
              {worker, message.record, message.epoch, attempt, message.deadline_left, kept.price},
              message.head);
    set_state(worker, WorkerState::running, now.boot_time);
    if (!suspects_.empty()) isolate_suspects(now.boot_time);
    ++counters_.executed;
    out.trace(Event::task_started, task.prefix(), message.epoch.round);
    arm(kept);
    return kept;
}

void Participant::agree(const Job& job, Effects& out) {
    out.send(job.runner,
             Agree{job.record.id, job.epoch, digests_.tell_own(job.runner, job.record.spec.skill),
                   job.name, job.has_bid_again ? job.price : std::nullopt});
}

bool Participant::ended(const TaskId& task, const Epoch& epoch) const {
    const auto known = ended_.find(task);
    return known != ended_.end() && epoch <= known->second;
}

void Participant::remember_end(const TaskId& task, const Epoch& epoch) {
    if (ended_.insert_or_assign(task, epoch).second) ended_order_.push_back(task);
    if (ended_order_.size() > ended_kept) {
        ended_.erase(ended_order_.front());
        ended_order_.pop_front();
    }
}

void Participant::forget_job(const TaskId& task, Effects& out) {
    const auto job = jobs_.find(task);
    end_trial(job->second);
    close_log(job->second);
    if (job->second.report && job->second.report->result) {
        out.erase(Table::results, task.view());
        long_results_.release(task, Need::report, out);
    }
    remember_end(task, job->second.epoch);
    jobs_.erase(job);
    job_timers_.clear(task);
}

std::size_t Participant::running_count() const {
    return static_cast<std::size_t>(std::count_if(
        jobs_.begin(), jobs_.end(), [](const auto& job) { return !job.second.report; }));
}

}  // namespace starling::auction
