// Offers that wait: for their acknowledgement, and then for the end of their task.
#include "node/kit/public_values.hpp"
#include "node/services/tasks/task_service.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr Duration replicas_awaited_for = std::chrono::seconds{5};

Failed offer_cut_off() {
    return task_failure(ErrorCode::no_quorum, "no_quorum",
                        "this node reaches no other node that could store the task",
                        "check starling members, or offer it with --no-quorum to run it here");
}

// A refusal carries no reason, so only a node that is a replica itself knows it.
Failed refused_by_replicas(const std::string& skill, bool is_for_dead_letters) {
    const std::string letters = "too many dead letters of the skill " + skill;
    if (is_for_dead_letters) {
        return task_failure(
            ErrorCode::overloaded, "overloaded", "the task replicas hold " + letters,
            "requeue or drop them (starling dead ls), or raise storage.dead_letters in the policy");
    }
    return task_failure(ErrorCode::overloaded, "overloaded",
                        "the task replicas are full, are short of disk space, or hold " + letters,
                        "run starling doctor at a voter to see which, then retry");
}

}  // namespace

bool TaskService::hears_no_replica() const {
    if (!gossip_.is_alone() && !gossip_.is_isolated()) return false;
    std::vector<NodeId> others = auctions_.members().custodians({}, limits::custodians);
    std::erase(others, gossip_.id());
    return !others.empty() &&
           std::ranges::none_of(others, [&](const NodeId& node) { return gossip_.hears(node); });
}

// I6. Returns whether the offer waits or has been refused.
bool TaskService::awaits_replicas(CallId call, const TaskOfferAsk& ask, const Turn& turn) {
    if (!ask.task.key.empty() || !ask.task.quorum || ask.transient || !hears_no_replica())
        return false;
    if (cut_off_.size() >= limits::list_entries) {
        turn.out.answer(call, offer_cut_off());
        return true;
    }
    cut_off_[call] = {ask, turn.context == nullptr ? CallContext() : *turn.context,
                      turn.now.boot_time + replicas_awaited_for};
    return true;
}

void TaskService::retry_cut_off(const Turn& turn) {
    if (cut_off_.empty()) return;
    if (hears_no_replica()) {
        std::erase_if(cut_off_, [&](const auto& each) {
            const bool is_over = turn.now.boot_time >= each.second.until;
            if (is_over) turn.out.answer(each.first, offer_cut_off());
            return is_over;
        });
        return;
    }
    for (const auto& [call, offer] : std::exchange(cut_off_, {})) {
        on(call, offer.ask, {turn.links, turn.neighbours, turn.now, turn.out, &offer.context});
    }
}

// The task is looked up if it is a dead letter, or if the response must say that it has ended. An
// offer that waits learns that anyway, but a parent may be suspended before then.
void TaskService::on_acknowledged(auction::Acknowledged acknowledged, const Turn& turn) {
    using auction::AckVerdict;
    const auto found = offers_.find(acknowledged.call);
    if (found == offers_.end()) return;
    Offer& offer = found->second;
    const bool is_dead = acknowledged.verdict == AckVerdict::dead_letter;
    if (is_dead) acknowledged.verdict = AckVerdict::recorded;
    if (is_dead || acknowledged.verdict != AckVerdict::recorded) offer.may_be_displaced = false;
    if (!is_dead && !offer.may_be_displaced) offer.terms.reset();
    const bool needs_state = acknowledged.verdict == AckVerdict::recorded &&
                             (is_dead || acknowledged.may_have_ended) &&
                             (!offer.waits || auction::parent_in(offer.key));
    if (offer.terms || needs_state) {
        const CallId lookup = calls_.next_id();
        const auto verdict = tasks_.show(lookup, acknowledged.task, turn.now, turn.out);
        if (verdict == auction::AskVerdict::asked) {
            offer_lookups_[lookup] = acknowledged.call;
            return;
        }
        // An offer that waits is told of a dead letter anyway.
        if (!offer.may_be_displaced || !offer.waits) acknowledged.verdict = AckVerdict::overloaded;
    }
    tell_acknowledged(acknowledged, info_of(acknowledged.task, TaskState::open), turn);
}

void TaskService::on_offer_shown(CallId call, const auction::Shown& shown, const Turn& turn) {
    const auto offer = offers_.find(call);
    if (offer == offers_.end()) return;
    TaskInfo info = info_of(shown.task, TaskState::open);
    if (std::exchange(offer->second.may_be_displaced, false)) {
        if (!shown.by_majority && !offer->second.waits)
            return tell_acknowledged({call, shown.task, auction::AckVerdict::unknown}, info, turn);
        // If this node has ended the task, it was still alive when the offer joined it.
        const bool was_dead = shown.view && shown.view->state == TaskState::dead &&
                              shown.view->epoch.granter != gossip_.id();
        if (!was_dead) offer->second.terms.reset();
    }
    if (const auto terms = std::exchange(offer->second.terms, nullptr)) {
        const bool is_missing = terms->parent_life && !shown.view && shown.by_majority;
        if (!is_missing &&
            (!shown.view || !shown.record || (shown.partial && !shown.by_majority))) {
            return tell_acknowledged({call, shown.task, auction::AckVerdict::unknown}, info, turn);
        }
        if (!is_missing && action_for(*terms, shown) != OfferAction::follow)
            return apply_terms(call, *terms, shown, turn);
        if (terms->parent_life) {
            end_wait(call);
            auction::Shown found = shown;
            found.call = call;
            return tell_peeked(found, turn);
        }
    }
    if (shown.view && auction::is_final(shown.view->state) && !offer->second.waits) {
        info = finished_info(shown.task, auction::outcome_of(*shown.view));
    }
    info.resumable = shown.view && shown.view->is_shelved;
    tell_acknowledged({call, shown.task, auction::AckVerdict::recorded}, std::move(info), turn);
}

// The second offer may restart only the life that was shown, because a later one may have steps.
void TaskService::apply_terms(CallId call, const OfferTerms& terms, const auction::Shown& shown,
                              const Turn& turn) {
    const OfferAction action = action_for(terms, shown);
    if (action == OfferAction::refuse)
        return on_acknowledged({call, shown.task, auction::AckVerdict::other_work}, turn);
    const auction::DeadLetter letter = letter_for(terms, shown);
    ordered_.expect(call, letter.record.spec.order_key, action == OfferAction::requeue);
    if (action == OfferAction::requeue) {
        tasks_.retry(letter, call, turn.now, turn.out);
    } else {
        const auction::TaskSpec spec = spec_for(terms, shown);
        if (action == OfferAction::restart && !shown.view->dropped)
            offers_.at(call).discarded_steps = shown.view->log.steps;
        const auto offered = action == OfferAction::restart
                                 ? tasks_.restart(letter, spec, call, turn.now, turn.out)
                                 : tasks_.offer(spec, call, turn.now, turn.out, 0);
        if (offered.verdict != auction::OfferVerdict::taken) {
            on_acknowledged({call, shown.task, auction::AckVerdict::overloaded}, turn);
        }
    }
    for (const auto& each : tasks_.take_acknowledged()) on_acknowledged(each, turn);
}

void TaskService::tell_acknowledged(const auction::Acknowledged& acknowledged, TaskInfo info,
                                    const Turn& turn) {
    if (ordered_.hold(acknowledged, info, turn)) return;
    const auto found = offers_.find(acknowledged.call);
    const bool waits = found->second.waits;
    info.skill = found->second.skill;
    info.key = found->second.key;
    info.discarded_steps = found->second.discarded_steps;
    if (acknowledged.verdict == auction::AckVerdict::recorded && waits) {
        turn.out.stream(acknowledged.call, Ok{std::move(info)});
        found->second.acknowledged = true;
        const auto verdict = tasks_.wait(acknowledged.call, acknowledged.task, turn.now, turn.out);
        if (verdict == auction::AskVerdict::asked) return;
        Failed refusal = too_many_calls();
        refusal.error.changed = Changed::yes;
        turn.out.answer(acknowledged.call, refusal);
    } else if (acknowledged.verdict == auction::AckVerdict::recorded) {
        turn.out.answer(acknowledged.call, Ok{std::move(info)});
    } else if (acknowledged.verdict == auction::AckVerdict::unknown) {
        turn.out.answer(
            acknowledged.call,
            task_failure(ErrorCode::unknown, "offer_unknown",
                         "no quorum: too few task replicas responded, so task " +
                             acknowledged.task.hex() + " may or may not be stored",
                         "check starling members, then offer it again with the same key",
                         Changed::unknown));
    } else if (acknowledged.verdict == auction::AckVerdict::other_work) {
        turn.out.answer(acknowledged.call, key_differs(info.key, acknowledged.task));
    } else {
        const bool is_known = auctions_.custodian().refuses_for_dead_letters(info.skill);
        turn.out.answer(acknowledged.call, refused_by_replicas(info.skill, is_known));
    }
    end_wait(acknowledged.call);
}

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
    workers_.set_waits(*parent, call, {wait}, turn.now.boot_time);
    // An ask must end within its budget, so it could not wait to get the permit back.
    if (ask.transient) return;
    permits_.lend(call, *parent);
    deadlocks_.add(call, *parent, wait, turn.now.boot_time);
}

void TaskService::end_deadlocks(const Turn& turn) {
    for (const DeadlockSearch::Victim& victim : deadlocks_.on_tick(turn)) {
        const bool is_offer = offers_.contains(victim.call);
        if (!is_offer && !watches_.contains(victim.call)) continue;
        Error error{ErrorCode::conflict, "deadlock",
                    "task " + victim.cycle.front().hex() + " is one of " +
                        std::to_string(victim.cycle.size()) + " tasks that wait for each other",
                    "end this task without that result, or offer the other task without waiting",
                    is_offer ? Changed::yes : Changed::no};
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
    ordered_.forget(call);
    if (offer.mapped().until) patience_.erase({*offer.mapped().until, call});
    if (offer.mapped().loan) calls_.end(*offer.mapped().loan);
    permits_.end_loan(call);
    deadlocks_.remove(call);
    if (!offer.mapped().waiter.is_zero())
        workers_.set_waits(offer.mapped().waiter, call, {}, ticked_);
}

void TaskService::expire_offers(const Turn& turn) {
    while (!patience_.empty() && patience_.begin()->first <= turn.now.boot_time) {
        const CallId call = patience_.begin()->second;
        patience_.erase(patience_.begin());
        const TaskId task = offers_.at(call).task;
        offers_.at(call).until.reset();
        // The reason why it has not ended is with whoever runs it.
        shows_[call] = Wanted::reason;
        if (tasks_.show(call, task, turn.now, turn.out) == auction::AskVerdict::overloaded) {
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
    turn.out.answer(shown.call, not_ended(view, auctions_.digests().skills()));
    end_wait(shown.call);
    tasks_.forget(shown.call);
}

}  // namespace starling::node
