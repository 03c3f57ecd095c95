#include "node/services/tasks/worker_slots.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {

bool WorkerSlots::add_server(CallId call, const WorkerOptions& options, auction::Profile profile,
                             const Turn& turn) {
    constexpr Duration default_grace = std::chrono::seconds{30};
    const Duration grace = options.grace > Duration{0} ? options.grace : default_grace;
    const auto slots = std::clamp<std::uint32_t>(options.slots, 1, limits::list_entries);
    const std::uint64_t process =
        options.session.empty() ? 0 : Hasher("session").add(options.session).finish64();
    servers_[call] = {options.skills,
                      options.session,
                      {auction::AgentId{call.value}, std::move(profile), grace, process},
                      slots,
                      retries_in(options.retries)};
    for (std::uint32_t slot = 0; slot < slots; ++slot) {
        if (add_slot(call, turn)) continue;
        remove_server(call);
        return false;
    }
    return true;
}

std::optional<WorkerSlots::Slot> WorkerSlots::add_slot(CallId server, const Turn& turn) {
    const Slot slot{++last_slot_};
    const Server& serving = servers_.at(server);
    for (const std::string& skill : serving.skills) {
        const auto verdict =
            workers_.worker_waiting(skill, slot, turn.now, turn.out, serving.owner);
        if (verdict == auction::WorkerVerdict::waiting) continue;
        gone_.push_back(slot);
        return std::nullopt;
    }
    slots_[slot] = server;
    return slot;
}

void WorkerSlots::remove_server(CallId call) {
    if (servers_.erase(call) == 0) return;
    for (const auto& [slot, server] : slots_) {
        if (server != call) continue;
        gone_.push_back(slot);
        busy_.erase(slot);
        reporting_.clear(slot);
        returning_.erase(slot);
    }
    std::erase_if(slots_, [&](const auto& entry) { return entry.second == call; });
}

void WorkerSlots::report_removed(const Turn& turn) {
    for (const Slot slot : std::exchange(gone_, {})) {
        workers_.worker_gone(slot, turn.now, turn.out);
    }
    for (const Slot slot : std::exchange(resumed_, {})) {
        const auto busy = busy_.find(slot);
        if (busy != busy_.end()) workers_.set_lent(slot, busy->second.lends(), turn.now.boot_time);
    }
}

std::optional<CallId> WorkerSlots::server_of(Slot slot) const {
    const auto found = slots_.find(slot);
    return found == slots_.end() ? std::nullopt : std::optional(found->second);
}

std::optional<CallId> WorkerSlots::server_of(const auction::Award& award) const {
    const auto busy = slot_of(award);
    return busy == busy_.end() ? std::nullopt : server_of(busy->first);
}

std::optional<CallId> WorkerSlots::server_of(const TaskId& task) const {
    const auto busy = std::ranges::find_if(
        busy_, [&](const auto& each) { return each.second.award.task == task; });
    return busy == busy_.end() ? std::nullopt : server_of(busy->first);
}

bool WorkerSlots::drain_session(const WorkersDrainAsk& ask, Moment now) {
    bool found = false;
    for (const auto& [call, server] : servers_) {
        if (ask.session.empty() || server.session != ask.session) continue;
        if (!ask.skill.empty() && std::ranges::count(server.skills, ask.skill) == 0) continue;
        workers_.drain_agent(server.owner.id, now.boot_time);
        found = true;
    }
    return found;
}

void WorkerSlots::drain_worker_of(const auction::Award& award, Moment now) {
    const auto busy = slot_of(award);
    if (busy == busy_.end()) return;
    workers_.drain_agent(servers_.at(slots_.at(busy->first)).owner.id, now.boot_time);
}

const AttemptStep& WorkerSlots::occupy(Slot slot, const auction::Award& award,
                                       const std::string& skill, std::optional<BootTime> deadline,
                                       const Cause& own) {
    Busy& busy = busy_[slot];
    busy = {award, skill, deadline, {own, servers_.at(slots_.at(slot)).owner.profile.agent}};
    return busy.attempt;
}

bool WorkerSlots::runs(Slot slot, const auction::Award& award) const {
    const auto busy = busy_.find(slot);
    return busy != busy_.end() && busy->second.award == award;
}

const AttemptStep* WorkerSlots::attempt_of(const auction::Award& award) const {
    const auto busy = slot_of(award);
    return busy == busy_.end() ? nullptr : &busy->second.attempt;
}

std::optional<BootTime> WorkerSlots::deadline_of(const TaskId& task) const {
    const auto busy = std::ranges::find_if(
        busy_, [&](const auto& each) { return each.second.award.task == task; });
    return busy == busy_.end() ? std::nullopt : busy->second.deadline;
}

const std::string* WorkerSlots::skill_of(const auction::Award& award) const {
    const auto busy = slot_of(award);
    return busy == busy_.end() ? nullptr : &busy->second.skill;
}

void WorkerSlots::start_timing(const auction::Award& award, BootTime now) {
    busy_.at(slot_of(award)->first).started = now;
}

std::optional<BootTime> WorkerSlots::end_timing(const auction::Award& award) {
    const auto busy = slot_of(award);
    if (busy == busy_.end()) return std::nullopt;
    return std::exchange(busy_.at(busy->first).started, std::nullopt);
}

bool WorkerSlots::lend(CallId wait, const TaskId& task, const Turn& turn) {
    const auto parent = std::ranges::find_if(
        busy_, [&](const auto& each) { return each.second.award.task == task; });
    if (parent == busy_.end()) return false;
    parent->second.waits.insert(wait);
    lenders_[wait] = parent->first;
    begin_loan(parent->first, turn);
    return true;
}

void WorkerSlots::begin_loan(Slot lender, const Turn& turn) {
    Busy& busy = busy_.at(lender);
    workers_.set_lent(lender, true, turn.now.boot_time);
    // The slot of its previous wait may still be busy, and then it serves this wait too.
    if (busy.lent && slots_.contains(*busy.lent)) {
        returning_.erase(*busy.lent);
    } else {
        busy.lent = add_slot(slots_.at(lender), turn);
    }
}

void WorkerSlots::end_loan(CallId wait) {
    const auto lender = lenders_.extract(wait);
    const auto parent = lender ? busy_.find(lender.mapped()) : busy_.end();
    if (parent == busy_.end()) return;
    Busy& busy = parent->second;
    resumed_.insert(parent->first);
    if (busy.waits.erase(wait) > 0 && !busy.lends() && busy.lent) take_back(*busy.lent);
}

void WorkerSlots::yield(const auction::Award& award, const Turn& turn) {
    const Slot slot = slot_of(award)->first;
    busy_.at(slot).yield = Yield::lent;
    begin_loan(slot, turn);
}

bool WorkerSlots::reclaim(const auction::Award& award) {
    const Slot slot = slot_of(award)->first;
    Busy& busy = busy_.at(slot);
    if (busy.yield == Yield::none) return true;
    const bool was_lent = std::exchange(busy.yield, Yield::reclaiming) == Yield::lent;
    resumed_.insert(slot);
    if (was_lent && !busy.lends() && busy.lent) take_back(*busy.lent);
    const CallId server = slots_.at(slot);
    const auto working = std::ranges::count_if(busy_, [&](const auto& each) {
        return slots_.at(each.first) == server && each.second.waits.empty() &&
               each.second.yield == Yield::none;
    });
    if (std::cmp_greater_equal(working, servers_.at(server).slots)) return false;
    busy.yield = Yield::none;
    return true;
}

void WorkerSlots::await_report(const auction::Award& award, BootTime now) {
    const auto busy = slot_of(award);
    if (busy != busy_.end()) reporting_.bring_forward(busy->first, now + std::chrono::seconds{1});
}

void WorkerSlots::yield_reporting(const Turn& turn) {
    while (const auto slot = reporting_.take_due(turn.now.boot_time)) {
        yield(busy_.at(*slot).award, turn);
    }
}

void WorkerSlots::take_back(Slot lent) {
    if (busy_.contains(lent)) {
        returning_.insert(lent);
    } else if (slots_.erase(lent) > 0) {
        gone_.push_back(lent);
    }
}

// I4. The freed slot goes instead of a returning one, which takes over its role. Otherwise a task
// that was suspended for lack of a slot would come back to the same full worker.
bool WorkerSlots::replaces_returning(Slot freed) {
    const auto found = std::ranges::find_if(
        returning_, [&](Slot each) { return server_of(each) == server_of(freed); });
    if (found == returning_.end()) return false;
    const Slot staying = returning_.extract(found).value();
    for (auto& [slot, busy] : busy_) {
        if (busy.lent == staying) busy.lent.reset();
        if (busy.lent == freed) busy.lent = staying;
    }
    return true;
}

std::map<WorkerSlots::Slot, WorkerSlots::Busy>::const_iterator WorkerSlots::slot_of(
    const auction::Award& award) const {
    return std::ranges::find_if(busy_,
                                [&](const auto& each) { return each.second.award == award; });
}

auction::Afterwards WorkerSlots::release(const auction::Award& award) {
    const auto busy = slot_of(award);
    if (busy == busy_.end()) return auction::Afterwards::waits;
    const Slot slot = busy->first;
    if (busy->second.lent) take_back(*busy->second.lent);
    busy_.erase(busy);
    reporting_.clear(slot);
    if (returning_.erase(slot) == 0 && !replaces_returning(slot)) return auction::Afterwards::waits;
    take_back(slot);
    return auction::Afterwards::rests;
}

}  // namespace starling::node
