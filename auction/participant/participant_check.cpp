// Participant: compares its slots, holds, jobs and timers with each other (base/invariants.hpp).
#include "auction/participant/participant.hpp"

namespace starling::auction {

void Participant::check(Invariants& invariants) const {
    check_slots(invariants);
    stale_.check(invariants);
    std::set<WorkerId> working;
    std::size_t writing = 0;
    for (const auto& [task, job] : jobs_) {
        invariants.require(job.record.id == task && job.given <= job.epoch,
                           "Participant: a job has its task's id, and its epoch never falls");
        invariants.require(job_timers_.has(task),
                           "Participant: a timer renews a job or repeats its report (I3, I4)");
        invariants.require(!stale_.epoch_of(task), "Participant: no job's award waits for a bid");
        if (job.is_writing()) ++writing;
        invariants.require(job.is_writing() == write_timers_.has(task),
                           "Participant: a timer runs exactly while steps are unconfirmed (I7)");
        invariants.require(!job.is_suspending || job.report,
                           "Participant: a run that suspends its task has ended");
        if (job.report) continue;
        const auto worker = workers_.find(job.worker);
        const bool runs = worker != workers_.end() && worker->second.state == WorkerState::running;
        invariants.require(runs && working.insert(job.worker).second,
                           "Participant: a running job has a running slot to itself (I1)");
        const auto suspect = suspects_.find(task);
        const bool is_held = suspect != suspects_.end() && suspect->second.is_held;
        invariants.require((job.unstarted != nullptr) == (job.read != 0 || is_held),
                           "Participant: a job starts once its log is read and it may run (I7)");
    }
    for (const auto& [id, worker] : workers_) {
        invariants.require(worker.state != WorkerState::running || working.contains(id),
                           "Participant: a running slot has a job");
    }
    invariants.require(job_timers_.size() == jobs_.size() && write_timers_.size() == writing,
                       "Participant: no timer outlasts its job");
    invariants.require(ended_.size() == ended_order_.size(),
                       "Participant: each ended task is forgotten in its turn");
}

void Participant::check_slots(Invariants& invariants) const {
    std::size_t held = 0;
    std::map<std::pair<std::string, AgentId>, SlotCount> counts;
    for (const auto& [id, worker] : workers_) {
        const bool is_waiting = worker.state == WorkerState::waiting;
        if (worker.held_for) {
            ++held;
            const auto hold = holds_.find(*worker.held_for);
            invariants.require(is_waiting && hold != holds_.end() && hold->second.worker == id,
                               "Participant: a held slot waits, and its hold names it");
            invariants.require(hold_timers_.has(*worker.held_for),
                               "Participant: a hold ends by itself (I2)");
        }
        invariants.require(!worker.winding_down || worker.state == WorkerState::resting,
                           "Participant: a slot that was told to stop gets no task");
        const bool is_free = is_waiting && !worker.held_for && !isolating_.contains(worker.process);
        for (const std::string& skill : worker.skills) {
            const RosterEntry* entry = roster_.find(skill, worker.owner);
            if (!invariants.require(entry != nullptr, "Participant: the roster has each worker"))
                continue;
            SlotCount& count = counts[{skill, worker.owner}];
            ++count.total;
            if (!is_waiting) ++count.running;
            if (is_free && !entry->is_draining) ++count.free;
        }
    }
    invariants.require(holds_.size() == held && hold_timers_.size() == held,
                       "Participant: each hold has a slot and a timer");
    for (const auto& [worker, count] : counts) {
        invariants.require(roster_.find(worker.first, worker.second)->slots == count,
                           "Participant: the roster counts each slot");
    }
}

}  // namespace starling::auction
