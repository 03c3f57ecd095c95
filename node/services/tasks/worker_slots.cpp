// The slots of serve calls, and the slot that a waiting task lends.
#include "node/services/tasks/task_values.hpp"
#include "node/services/tasks/worker_service.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {

void WorkerService::on(CallId call, const TaskServeAsk& ask, const Turn& turn) {
    auto profile = profile_of(ask.options);
    if (!profile) return turn.out.answer(call, Failed{profile.error()});
    servers_[call] = {ask.options.skills,
                      ask.options.session,
                      {auction::AgentId{call.value}, std::move(*profile)}};
    const auto slots = std::clamp<std::uint32_t>(ask.options.slots, 1, limits::list_entries);
    for (std::uint32_t slot = 0; slot < slots; ++slot) {
        if (add_slot(call, turn)) continue;
        turn.out.answer(call, task_failure(ErrorCode::invalid, "worker_refused",
                                           "the node rejected the worker's skills or slots",
                                           "use skill names of 1 to 256 bytes; a node serves at "
                                           "most 64 skills with 4,096 slots"));
        return remove_server(call);
    }
}

std::optional<WorkerService::Slot> WorkerService::add_slot(CallId server, const Turn& turn) {
    const Slot slot{++last_slot_};
    const Server& serving = servers_.at(server);
    for (const std::string& skill : serving.skills) {
        const auto verdict =
            auctions_.worker_waiting(skill, slot, turn.now, turn.out, serving.owner);
        if (verdict == auction::WorkerVerdict::waiting) continue;
        gone_.push_back(slot);
        return std::nullopt;
    }
    slots_[slot] = server;
    return slot;
}

void WorkerService::remove_server(CallId call) {
    if (servers_.erase(call) == 0) return;
    for (const auto& [slot, server] : slots_) {
        if (server != call) continue;
        gone_.push_back(slot);
        busy_.erase(slot);
        returning_.erase(slot);
    }
    std::erase_if(slots_, [&](const auto& entry) { return entry.second == call; });
}

void WorkerService::on(CallId call, const WorkersDrainAsk& ask, const Turn& turn) {
    bool found = false;
    for (const auto& [serve_call, server] : servers_) {
        if (ask.session.empty() || server.session != ask.session) continue;
        auctions_.drain_agent(server.owner.id, turn.now);
        found = true;
    }
    turn.out.answer(call, Ok{TaskReport{found}});
}

// I3. Without the extra slot, tasks of one skill could wait for each other for ever.
void WorkerService::on(CallId call, const SlotLendAsk& ask, const Turn& turn) {
    const auto task = TaskId::from_hex(ask.task);
    const auto parent = std::ranges::find_if(
        busy_, [&](const auto& each) { return each.second.award.task == task; });
    if (parent == busy_.end()) return turn.out.answer(call, Ok{Done{}});
    Busy& busy = parent->second;
    busy.waits.insert(call);
    lenders_[call] = parent->first;
    // The slot of its previous wait may still be busy, and then it serves this wait too.
    if (busy.lent && slots_.contains(*busy.lent)) {
        returning_.erase(*busy.lent);
    } else {
        busy.lent = add_slot(slots_.at(parent->first), turn);
    }
}

void WorkerService::end_loan(CallId wait) {
    const auto lender = lenders_.extract(wait);
    const auto parent = lender ? busy_.find(lender.mapped()) : busy_.end();
    if (parent == busy_.end()) return;
    Busy& busy = parent->second;
    if (busy.waits.erase(wait) > 0 && busy.waits.empty() && busy.lent) take_back(*busy.lent);
}

void WorkerService::take_back(Slot lent) {
    if (busy_.contains(lent)) {
        returning_.insert(lent);
    } else if (slots_.erase(lent) > 0) {
        gone_.push_back(lent);
    }
}

std::map<WorkerService::Slot, WorkerService::Busy>::iterator WorkerService::slot_of(
    const auction::Award& award) {
    return std::ranges::find_if(busy_,
                                [&](const auto& each) { return each.second.award == award; });
}

// The handler has reported the end of this award.
auction::Afterwards WorkerService::free_slot(const auction::Award& award) {
    const auto busy = slot_of(award);
    if (busy == busy_.end()) return auction::Afterwards::waits;
    const Slot slot = busy->first;
    if (busy->second.lent) take_back(*busy->second.lent);
    busy_.erase(busy);
    if (returning_.erase(slot) == 0) return auction::Afterwards::waits;
    take_back(slot);
    return auction::Afterwards::rests;
}

}  // namespace starling::node
