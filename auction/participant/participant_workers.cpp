// The participant's workers: which slot an award gets, suspects, quotes and clean stops.
#include "auction/participant/participant.hpp"
#include "base/assert.hpp"
#include "base/hash.hpp"
#include "base/limits.hpp"

namespace starling::auction {

void Participant::show_workers(const std::set<std::string>& skills, BootTime now) {
    for (const std::string& skill : skills) show_skill(skill, now);
}

void Participant::show_skill(const std::string& skill, BootTime now) {
    std::map<AgentId, SlotCount> counts;
    auto count = counts.end();
    for (const auto& [id, worker] : workers_) {
        if (!worker.skills.contains(skill)) continue;
        if (count == counts.end() || count->first != worker.owner) {
            count = counts.try_emplace(worker.owner).first;
        }
        ++count->second.total;
        if (worker.state != WorkerState::waiting) ++count->second.running;
        if (isolating_.contains(worker.process)) continue;
        if (worker.state == WorkerState::waiting && !worker.held_for) ++count->second.free;
    }
    std::uint32_t free = 0;
    std::uint32_t total = 0;
    for (auto& [owner, slots] : counts) {
        RosterEntry& entry = *roster_.find(skill, owner);
        if (entry.is_draining) slots.free = 0;
        const bool has_more = slots.free > entry.slots.free;
        if (has_more && !entry.askers.empty()) quoter_.on_slot_freed(skill, owner, now);
        entry.slots = slots;
        free += slots.free;
        total += slots.total;
    }
    freed_ = freed_ || free > 0;
    digests_.set_own(skill, free, total, now, roster_.marks_of(skill));
}

void Participant::drain_agent(AgentId id, BootTime now) {
    show_workers(roster_.drain(id), now);
}

void Participant::set_acceptances(Acceptances acceptances, BootTime now) {
    const std::string skill = acceptances.skill;
    roster_.set_acceptances(std::move(acceptances));
    if (roster_.has(skill)) show_skill(skill, now);
}

bool Participant::has_handlers(const TaskId& task, BootTime now) const {
    if (closing_.is_writing_under(task)) return true;
    return std::ranges::any_of(workers_, [&](const auto& each) {
        const Worker& worker = each.second;
        const bool is_busy = worker.state == WorkerState::running || worker.winding_down;
        const bool is_overdue = worker.told_at && now - *worker.told_at >= worker.grace;
        return is_busy && !is_overdue && std::ranges::count(worker.lineage, task) > 0;
    });
}

std::vector<TaskId> Participant::ancestors_under(const TaskId& parent) const {
    const auto job = jobs_.find(parent);
    if (job == jobs_.end()) return {};
    std::vector<TaskId> ancestors = lineage_of(job->second.record.spec);
    if (ancestors.size() > ancestors_max) ancestors.erase(ancestors.begin() + 1);
    return ancestors;
}

// The worker must still be there and free, must still meet `require`, and may take the task.
std::optional<WorkerId> Participant::chosen_slot(const AcceptProposal& message,
                                                 BootTime now) const {
    const TaskSpec& spec = message.record.spec;
    const Chosen& chosen = *message.chosen;
    const RosterEntry* entry = roster_.find(spec.skill, chosen.worker);
    if (entry == nullptr || entry->is_draining) return std::nullopt;
    const bool is_barred = entry->record.admission(now) == Breaker::open;
    if (is_barred && !chosen.despite_breaker) return std::nullopt;
    if (Requirement(spec.require, members_.self()).unmet(entry->profile, chosen.price)) {
        return std::nullopt;
    }
    const BoundTask bound = BoundTask::of(message.record, message.head);
    if (roster_.verdict_on(entry->profile, spec.skill, bound).objection) return std::nullopt;
    for (const auto& [id, worker] : workers_) {
        const bool is_free = worker.state == WorkerState::waiting && !worker.held_for &&
                             !isolating_.contains(worker.process);
        if (is_free && worker.owner == chosen.worker && worker.skills.contains(spec.skill))
            return id;
    }
    return std::nullopt;
}

bool Participant::takes_plain_award(const Worker& worker, const std::string& skill) const {
    return worker.skills.contains(skill) && !isolating_.contains(worker.process) &&
           roster_.find(skill, worker.owner)->takes_plain_awards();
}

void Participant::set_lent(WorkerId worker, bool lent, BootTime now) {
    const auto known = workers_.find(worker);
    if (known == workers_.end()) return;
    known->second.lends = lent;
    if (!suspects_.empty()) isolate_at_ = now;
}

// Null once the job's attempt is over, even if its handler has not stopped.
const Participant::Worker* Participant::working_slot(const Job& job) const {
    const auto worker = workers_.find(job.worker);
    const bool works = !job.report && !job.told && worker != workers_.end() &&
                       worker->second.state == WorkerState::running;
    return works ? &worker->second : nullptr;
}

bool Participant::may_start(const TaskId& suspect, std::uint64_t process, BootTime now) const {
    if (now >= suspects_.at(suspect).until) return true;
    return std::ranges::none_of(jobs_, [&](const auto& each) {
        const Worker* slot = working_slot(each.second);
        const auto other = suspects_.find(each.first);
        const bool is_held = other != suspects_.end() && other->second.is_held;
        return slot != nullptr && slot->process == process && !slot->lends && !is_held;
    });
}

// Starts the suspects that may start, and withholds the slots of their processes.
void Participant::isolate_suspects(BootTime now) {
    std::erase_if(suspects_, [&](const auto& each) {
        const auto job = jobs_.find(each.first);
        return job == jobs_.end() || working_slot(job->second) == nullptr ||
               (!each.second.is_held && now >= each.second.until);
    });
    isolate_at_.reset();
    std::set<std::uint64_t> isolating;
    for (auto& [task, suspect] : suspects_) {
        Job& job = jobs_.at(task);
        const Worker& slot = *working_slot(job);
        if (suspect.is_held && job.read == 0 && may_start(task, slot.process, now)) {
            STARLING_ASSERT(job.unstarted != nullptr);
            suspect.is_held = false;
            suspect.until = now + suspect.alone_for;
            begin_run_limit(job, now);
            assignments_.push_back(std::move(*std::exchange(job.unstarted, nullptr)));
        }
        if (!slot.lends) isolating.insert(slot.process);
        if (suspect.until > now) isolate_at_ = earlier(isolate_at_, suspect.until);
    }
    if (isolating == isolating_) return;
    isolating_ = std::move(isolating);
    std::set<std::string> skills;
    for (const auto& [id, worker] : workers_) {
        skills.insert(worker.skills.begin(), worker.skills.end());
    }
    show_workers(skills, now);
}

void Participant::on_tasks_waiting(const NodeId& from, const TasksWaiting& message, BootTime now) {
    claims_.on_waiting(from, message, now);
    if (reoffer_at_) reoffer_at_ = now;
}

// A slot that has just become free waits for a more urgent task that it can run.
bool Participant::withholds(const Worker& worker, Urgency task, BootTime now) {
    const BootTime until = worker.waits_since + timing_.agree_within;
    if (now >= until || !claims_.may_prefer_other(task)) return false;
    if (!claims_.prefers_other(task, {worker.owner, worker.skills, worker.was_quoted}, now))
        return false;
    withheld_.insert(worker.skills.begin(), worker.skills.end());
    reoffer_at_ = earlier(reoffer_at_, until);
    return true;
}

void Participant::offer_withheld(BootTime now) {
    if (!reoffer_at_ || now < *reoffer_at_) return;
    reoffer_at_.reset();
    for (const std::string& skill : std::exchange(withheld_, {})) {
        show_skill(skill, now);
        const Roster::Workers* workers = roster_.workers_of(skill);
        if (workers == nullptr) continue;
        for (const auto& [id, worker] : *workers) {
            if (!worker.askers.empty()) quoter_.on_slot_freed(skill, id, now);
        }
    }
}

bool Participant::awaits_task(AgentId worker) const {
    return std::ranges::any_of(jobs_, [&](const auto& each) {
        const Job& job = each.second;
        return job.name.id == worker && !job.report && job.stuck_after == Duration{0};
    });
}

// The skills of one serve call share its slots, so the task may change the bids for all of them.
void Participant::count_delivery(const Job& job) {
    const Worker& slot = workers_.at(job.worker);
    for (const std::string& skill : slot.skills) ++roster_.find(skill, slot.owner)->workload;
    stale_.on_delivered();
}

void Participant::drop_stale_award(const TaskId& task, const Epoch& before, BootTime now) {
    const auto epoch = stale_.epoch_of(task);
    if (!epoch || *epoch >= before) return;
    stale_.remove(task);
    remember_end(task, *epoch);
    release(task, now);
}

void Participant::decide_stale_awards(Moment now, Effects& out) {
    while (const auto decided = stale_.take_decided(now.boot_time)) {
        const AcceptProposal& award = decided->award;
        release(award.record.id, now.boot_time);
        if (!decided->refusal.empty()) {
            decline(award.epoch.granter, award, out, decided->refusal);
        } else if (take_award(award, true, now, out) == Verdict::done) {
            continue;
        }
        remember_end(award.record.id, award.epoch);  // a repetition may have crossed the refusal
    }
}

Verdict Participant::on_quote_wanted(const NodeId& from, const QuoteWanted& message, Moment now,
                                     Effects& out) {
    make_way(message.task, message.epoch, out);
    drop_stale_award(message.task, message.epoch, now.boot_time);
    const auto known = jobs_.find(message.task);
    const bool winds_down = known != jobs_.end() && known->second.told && !known->second.report;
    const bool has_task = known != jobs_.end() && !winds_down &&
                          message.epoch > known->second.epoch &&
                          (!known->second.report || known->second.report->result);
    if (!has_task) {
        QuoteRoom room{!refuses_new_ && !winds_down && running_count() < limits::assignments};
        const TaskSpec& spec = message.spec;
        if (!message.task.is_zero() && claims_.may_prefer_other({spec.priority, true})) {
            for (const auto& [id, worker] : workers_) {
                const bool is_free = worker.state == WorkerState::waiting && !worker.held_for &&
                                     worker.skills.contains(spec.skill);
                if (is_free && withholds(worker, {spec.priority, true}, now.boot_time))
                    ++room.withheld[worker.owner];
            }
        }
        quoter_.on_wanted(from, message, room, now.boot_time, out);
        return Verdict::done;
    }
    const Job& job = known->second;
    Quote quote{.worker = job.name, .price = job.price.value_or(Price{})};
    if (const RosterEntry* entry = roster_.find(job.record.spec.skill, job.name.id)) {
        quote.reliability = entry->record.reliability(now.boot_time);
    }
    out.send(from, Quotes{message.request,
                          message.spec.skill,
                          members_.boot(),
                          job.report ? Standing::finished : Standing::running,
                          {quote}});
    return Verdict::done;
}

bool Participant::on_bid(const BidTicket& ticket, BidOutcome outcome, const Price& price,
                         BootTime now, Effects& out) {
    if (stale_.on_bid(ticket, outcome, price)) return true;
    const bool in_time = quoter_.on_bid(ticket, outcome, price, out);
    show_workers(quoter_.take_changed(), now);
    return in_time;
}

void Participant::end_trial(const Job& job) {
    RosterEntry* entry = roster_.find(job.record.spec.skill, job.name.id);
    if (entry != nullptr) entry->record.on_ended(job.record.id);
}

void Participant::record_end(const Job& job, bool accepted, BootTime now, Effects& out) {
    const std::string& skill = job.record.spec.skill;
    RosterEntry* entry = roster_.find(skill, job.name.id);
    if (entry == nullptr) return;
    TrackRecord& record = entry->record;
    if (!(accepted ? record.on_accepted(now) : record.on_failed(job.record.id, now))) return;
    if (!accepted) {
        out.trace(Event::breaker_opened, Hasher("skill").add(skill).finish64(),
                  Hasher("agent").add(job.name.agent).finish64(),
                  static_cast<std::uint64_t>(count_ms(record.pause())));
    }
    roster_.mark_changed(skill);
    show_skill(skill, now);
}

}  // namespace starling::auction
