// Offers that wait for the end of their task: how long, and what for.
#include "node/kit/public_values.hpp"
#include "node/services/tasks/task_service.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>

namespace starling::node {

void TaskService::begin_wait(CallId call, const TaskOfferAsk& ask, const TaskId& task,
                             const Turn& turn) {
    Offer& offer = offers_[call];
    offer.task = task;
    if (!ask.wait) return;
    if (ask.wait_for > Duration{0}) {
        offer.until = turn.now.boot_time + ask.wait_for;
        patience_.emplace(*offer.until, call);
    }
    // The step service knows whether the parent of a subtask waits for it.
    if (ask.task.within.empty() || auction::parent_in(ask.task.key)) return;
    offer.loan = calls_.ask(SlotLendAsk{ask.task.within});
    const auto parent = TaskId::from_hex(ask.task.within);
    if (!parent) return;
    offer.waiter = *parent;
    const auction::Wait wait{.name = ask.task.skill,
                             .kind = TaskStepKind::offer,
                             .task = task,
                             .since_ms = wall_ms(turn.now.wall)};
    auctions_.set_waits(*parent, call, {wait}, turn.now.boot_time);
    // An ask must end within its budget, so it could not wait to get the permit back.
    if (ask.transient) return;
    permits_.lend(call, *parent);
    deadlocks_.add(call, *parent, wait, turn.now.boot_time);
}

void TaskService::end_deadlocks(const Turn& turn) {
    for (const DeadlockSearch::Victim& victim : deadlocks_.on_tick(turn)) {
        if (!offers_.contains(victim.call)) continue;
        Error error{ErrorCode::conflict, "deadlock",
                    "task " + victim.cycle.front().hex() + " is one of " +
                        std::to_string(victim.cycle.size()) + " tasks that wait for each other",
                    "end this task without that result, or offer the other task without waiting",
                    Changed::yes};
        for (const TaskId& task : victim.cycle) error.cycle.push_back(task.hex());
        turn.out.answer(victim.call, Failed{std::move(error)});
        on_call_ended(victim.call);
    }
}

bool TaskService::may_end_wait(CallId call, BootTime now) {
    const std::optional<BootTime>& until = offers_.at(call).until;
    return (until && now >= *until) || permits_.reclaim(call);
}

void TaskService::end_wait(CallId call) {
    const auto offer = offers_.extract(call);
    if (!offer) return;
    if (offer.mapped().until) patience_.erase({*offer.mapped().until, call});
    if (offer.mapped().loan) calls_.end(*offer.mapped().loan);
    permits_.end_loan(call);
    deadlocks_.remove(call);
    if (!offer.mapped().waiter.is_zero())
        auctions_.set_waits(offer.mapped().waiter, call, {}, ticked_);
}

void TaskService::expire_offers(const Turn& turn) {
    while (!patience_.empty() && patience_.begin()->first <= turn.now.boot_time) {
        const CallId call = patience_.begin()->second;
        patience_.erase(patience_.begin());
        const TaskId task = offers_.at(call).task;
        offers_.at(call).until.reset();
        // The reason why it has not ended is with whoever runs it.
        shows_[call] = Wanted::reason;
        if (auctions_.show(call, task, turn.now, turn.out) == auction::AskVerdict::overloaded) {
            shows_.erase(call);
            turn.out.answer(call, too_many_calls());
            end_wait(call);
        }
    }
}

void TaskService::tell_reason(const auction::Shown& shown, const Turn& turn) {
    if (!offers_.contains(shown.call)) return;  // it ended meanwhile
    auction::TaskView view = shown.view.value_or(auction::TaskView{});
    view.id = shown.task;
    if (!shown.view) {
        view.skill = offers_.at(shown.call).skill;
        view.reason = auction::WaitReason::recording;
    }
    turn.out.answer(shown.call, not_ended(view, auctions_.skills()));
    end_wait(shown.call);
    auctions_.forget(shown.call);
}

}  // namespace starling::node
