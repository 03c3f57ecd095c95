#include "node/services/gates/held_tasks.hpp"

#include "node/policy/standing_rules.hpp"

#include <algorithm>
#include <vector>

namespace starling::node {
namespace {

constexpr Duration first_reservation_check = std::chrono::milliseconds{20};

bool is_unwanted(const auction::TaskView& task) {
    using auction::WaitReason;
    return task.reason == WaitReason::no_agent || task.reason == WaitReason::no_match ||
           task.reason == WaitReason::all_declined || task.reason == WaitReason::no_bid ||
           task.reason == WaitReason::backoff || task.reason == WaitReason::diverged;
}

}  // namespace

void HeldTasks::on_skill_changed(const std::string& skill, const Turn& turn) {
    std::vector<TaskId> tasks;
    for (const auto& [task, ticket] : tickets_) {
        if (ticket.skill == skill) tasks.push_back(task);
    }
    for (const TaskId& task : tasks) release(task);
    const bool is_gated = permits_.is_paused(skill) || rules_.policy().limits_of(skill) != nullptr;
    auctions_.set_gated(skill, is_gated, turn.now, turn.out);
}

void HeldTasks::on_tick(const Turn& turn) {
    for (const auto& news : permits_.take_reservation_news()) on_verdict(news, turn);
    while (const auto task = checks_.take_due(turn.now.boot_time)) check(*task, turn);
    for (auto tasks = auctions_.take_gate_news(); !tasks.empty();
         tasks = auctions_.take_gate_news()) {
        for (const TaskId& task : tasks) on_held(task, turn);
    }
}

void HeldTasks::on_held(const TaskId& task, const Turn& turn) {
    using auction::WaitReason;
    release(task);
    const auction::Work* work = auctions_.announcer().work_of(task);
    if (work == nullptr || !work->awaits_permit()) return;
    const std::string& skill = work->record.spec.skill;
    if (permits_.is_paused(skill)) {
        return auctions_.set_held_reason(task, WaitReason::paused, turn.out);  // I2
    }
    const SkillLimits* rules = rules_.policy().limits_of(skill);
    if (rules == nullptr) return;  // on_skill_changed() follows
    if (!auctions_.digests().anybody(skill)) {
        return auctions_.set_permit(task, auction::Permit::waived, turn.now, turn.out);  // I1
    }
    const std::uint64_t lane = rules->lane_of(work->record.spec.payload);
    tickets_[task] = {
        permits_.reserve({skill, task, lane, work->rank.as_time().time_since_epoch().count()}),
        skill};
    const WaitReason likely = rules->max_running > 0 ? WaitReason::max_running : WaitReason::rate;
    auctions_.set_held_reason(task, likely, turn.out);
}

void HeldTasks::on_verdict(const Permits::ReservationNews& news, const Turn& turn) {
    const auto ticket = tickets_.find(news.task);
    if (ticket == tickets_.end() || ticket->second.permit != news.id) return;
    switch (news.verdict) {
        case PermitVerdict::granted:
            ticket->second.check_after = first_reservation_check;
            checks_.set(news.task, turn.now.boot_time + first_reservation_check);
            return auctions_.set_permit(news.task, auction::Permit::granted, turn.now, turn.out);
        case PermitVerdict::max_running:
            return auctions_.set_held_reason(news.task, auction::WaitReason::max_running, turn.out);
        case PermitVerdict::rate:
            return auctions_.set_held_reason(news.task, auction::WaitReason::rate, turn.out);
        case PermitVerdict::unknown:  // its handler has the permit, or the gatekeeper is a new one
            release(news.task);
            return auctions_.set_permit(news.task, auction::Permit::awaited, turn.now, turn.out);
    }
}

void HeldTasks::check(const TaskId& task, const Turn& turn) {
    const auto view = auctions_.announcer().view(task, turn.now.boot_time);
    // A distant worker's bid arrives after its round, and must still find the reservation.
    const bool expects_bid = view && view->reason == auction::WaitReason::no_bid &&
                             tickets_.at(task).check_after < permit_renewal;
    if (!view || (is_unwanted(*view) && !expects_bid)) {
        release(task);
        return auctions_.set_permit(task, auction::Permit::waived, turn.now, turn.out);  // I1
    }
    const BootTime now = turn.now.boot_time;
    Ticket& ticket = tickets_.at(task);
    if (view->state == TaskState::running && !ticket.running_since) ticket.running_since = now;
    // The worker's node has used the reservation by now, or never will.
    if (ticket.running_since && now >= *ticket.running_since + permit_start_within) {
        return release(task);
    }
    ticket.check_after = doubled(ticket.check_after, 1, permit_renewal);
    checks_.set(task, now + ticket.check_after);
}

void HeldTasks::release(const TaskId& task) {
    const auto ticket = tickets_.find(task);
    if (ticket == tickets_.end()) return;
    permits_.release(ticket->second.permit);
    checks_.clear(task);
    tickets_.erase(ticket);
}

}  // namespace starling::node
