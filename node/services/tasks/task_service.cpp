#include "node/services/tasks/task_service.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"
#include "base/value_codec.hpp"
#include "features/schedules/calls.hpp"
#include "node/kit/departures.hpp"
#include "node/kit/latency.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/service_type.hpp"
#include "node/services/tasks/task_steps.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

auction::ListFilter filter_of(std::optional<TaskState> state) {
    if (!state) return auction::ListFilter::all;
    if (*state == TaskState::dead) return auction::ListFilter::dead;
    const bool ended = *state == TaskState::done || *state == TaskState::cancelled;
    return ended ? auction::ListFilter::all : auction::ListFilter::unfinished;
}

// Other tasks have no steps, or are resumed by their parents alone.
bool obeys_if_dead(const auction::TaskSpec& spec) {
    return !spec.key.empty() && !auction::parent_in(spec.key);
}

// A minority of the replicas may have missed the end of the task.
Failed not_dead_as_shown(const auction::Shown& shown) {
    if (shown.by_majority || auction::is_final(shown.view->state))
        return not_given_up(shown.task, shown.view->state);
    return task_failure(ErrorCode::no_quorum, "no_quorum",
                        "too few replicas of task " + shown.task.hex() + " responded",
                        "check starling members, then retry");
}

}  // namespace

bool TaskService::refuses_offer(CallId call, const std::string& skill, const Value& payload,
                                const Turn& turn) {
    auto fault = rules_.undecodable_policy();
    if (!fault) fault = rules_.fault_in(Governed::tasks, skill, payload);
    if (fault) turn.out.answer(call, Failed{*fault});
    return fault.has_value();
}

// The offer keeps the policy's `prefer` and `keep_worker`, so that all nodes apply the same rule.
std::optional<auction::TaskSpec> TaskService::checked_spec(CallId call, const TaskOffer& offer,
                                                           const Turn& turn) {
    auto spec = spec_of(offer);
    if (!spec) turn.out.answer(call, Failed{spec.error()});
    if (!spec || refuses_offer(call, offer.skill, offer.payload, turn)) return std::nullopt;
    if (!spec->prefer) spec->prefer = rules_.policy().preference_of(offer.skill);
    spec->keep_worker = rules_.policy().keep_worker(offer.skill);
    return std::move(*spec);
}

void TaskService::on(CallId call, const BidsAsk& ask, const Turn& turn) {
    const auto spec = checked_spec(call, ask.task, turn);
    if (!spec) return;
    if (const auto fault = fault_of(*spec); fault != auction::SpecFault::none) {
        return turn.out.answer(call, invalid_offer(fault));
    }
    if (!tasks_.collect_bids(call, *spec, turn.now, turn.out))
        turn.out.answer(call, too_many_calls());
}

void TaskService::tell_bids(const Turn& turn) {
    for (const auction::BidsCollected& collected : tasks_.take_bids_collected()) {
        turn.out.answer(collected.call, Ok{public_table(collected.table)});
    }
}

std::optional<Error> TaskService::refusal_without_quorum() const {
    const NodeId& self = gossip_.id();
    if (!gossip_.member(self)->is_ephemeral() && !goes_for_ever(gossip_, self)) return std::nullopt;
    return Error{ErrorCode::invalid, "invalid",
                 "this node is ephemeral or leaves for ever, so a task that only it stores would "
                 "be lost",
                 "offer the task with a quorum, or at another node", Changed::no};
}

void TaskService::on(CallId call, const TaskOfferAsk& ask, const Turn& turn) {
    auto spec = checked_spec(call, ask.task, turn);
    if (!spec || awaits_replicas(call, ask, turn)) return;
    if (auto refusal = spec->local_key ? refusal_without_quorum() : std::nullopt)
        return turn.out.answer(call, Failed{std::move(*refusal)});
    spec->position = here_.here(turn);
    spec->transient = ask.transient;
    const IfDead if_dead = ask.task.if_dead;
    if (const auto parent = auction::parent_in(spec->key))
        spec->ancestors = workers_.ancestors_under(parent->task);
    if (!ask.task.source.empty()) {
        spec->sources = {{Hasher("starling/v1/offer-source").add(ask.task.source).finish64(),
                          wall_ms(turn.now.wall)}};
    }
    if (auto refusal = ordered_.refusal(*spec, ask.wait, turn))
        return turn.out.answer(call, Failed{std::move(*refusal)});
    if (!spec->key.empty()) spec->key_scope = {.mesh = mesh_number_};
    const bool has_terms = ask.spares_steps || !spec->sources.empty() ||
                           (if_dead != IfDead::restart && obeys_if_dead(*spec));
    const auto offered =
        tasks_.offer(*spec, call, turn.now, turn.out, has_terms ? 0 : auction::Epoch::last_life);
    switch (offered.verdict) {
        case auction::OfferVerdict::taken:
            record_offer(causes_, offered.task, *spec, turn);
            offers_[call] = {ask.task.skill, ask.task.key, ask.wait, false};
            ordered_.expect(call, spec->order_key);
            offers_[call].may_be_displaced =
                offered.has_joined && if_dead != IfDead::keep && obeys_if_dead(*spec);
            if (has_terms || offers_[call].may_be_displaced) {
                offers_[call].terms = std::make_shared<const OfferTerms>(
                    OfferTerms{std::move(*spec), if_dead, ask.spares_steps});
            }
            return begin_wait(call, ask, offered.task, turn);
        case auction::OfferVerdict::invalid:
            turn.out.answer(call, invalid_offer(offered.fault));
            return;
        case auction::OfferVerdict::other_work:
            turn.out.answer(call, key_differs(ask.task.key, offered.task));
            return;
        case auction::OfferVerdict::overloaded:
            turn.out.answer(
                call,
                task_failure(ErrorCode::overloaded, "overloaded",
                             "this node has no room for another unfinished task of the skill " +
                                 ask.task.skill,
                             "wait, or offer on another node; starling doctor shows the queues"));
            return;
    }
}

void TaskService::on(CallId call, const SubtaskResumeAsk& ask, const Turn& turn) {
    OfferTerms terms{.spec = {}, .parent_life = ask.parent_life};
    if (ask.offer) {
        auto spec = spec_of(*ask.offer);
        if (!spec) return turn.out.answer(call, Failed{spec.error()});
        terms.spec = std::move(*spec);
    }
    offers_[call].task = ask.task;
    offers_[call].terms = std::make_shared<const OfferTerms>(std::move(terms));
    on_acknowledged({call, ask.task, auction::AckVerdict::dead_letter}, turn);
}

void TaskService::on(CallId call, const TaskListAsk& ask, const Turn& turn) {
    list(call, ask.query, filter_of(ask.query.state), turn);
}

void TaskService::on(CallId call, const DeadLetterListAsk& ask, const Turn& turn) {
    list(call, {ask.after, ask.max, TaskState::dead}, auction::ListFilter::dead, turn);
}

void TaskService::list(CallId call, const TaskQuery& query, auction::ListFilter filter,
                       const Turn& turn) {
    const auto after = query.after.empty() ? TaskId{} : detail::task_of(query.after);
    if (!after) return turn.out.answer(call, Failed{after.error()});
    const auction::ListRequest request{filter, *after,
                                       std::min<std::uint32_t>(query.max, limits::list_entries)};
    if (tasks_.list(call, request, turn.now, turn.out) == auction::AskVerdict::overloaded) {
        turn.out.answer(call, too_many_calls());
        return;
    }
    lists_[call] = {query.state};
}

void TaskService::on(CallId call, const TaskShowAsk& ask, const Turn& turn) {
    show(call, ask.task, Wanted::task, turn);
}

void TaskService::on(CallId call, const DeadLetterShowAsk& ask, const Turn& turn) {
    show(call, ask.task, Wanted::dead_letter, turn);
}

void TaskService::on(CallId call, const DeadLetterRequeueAsk& ask, const Turn& turn) {
    if (show(call, ask.task, Wanted::requeue, turn)) named_steps_[call] = ask.from_step;
}

void TaskService::on(CallId call, const TaskStepAsk& ask, const Turn& turn) {
    if (show(call, ask.task, Wanted::step, turn)) named_steps_[call] = ask.step;
}

void TaskService::on(CallId call, const DeadLetterDropAsk& ask, const Turn& turn) {
    show(call, ask.task, Wanted::drop, turn);
}

void TaskService::requeue(CallId call, const auction::DeadLetter& letter, const Turn& turn) {
    const auction::TaskSpec& spec = letter.record.spec;
    if (spec.payload.empty()) {
        turn.out.answer(
            call, task_failure(ErrorCode::not_found, "payload_missing",
                               "the payload of task " + letter.record.id.hex() +
                                   " was not stored, because an older release dead-lettered it",
                               "offer it again with its key and payload"));
        return;
    }
    if (refuses_offer(call, spec.skill, detail::unpacked(spec.payload), turn)) return;
    if (auto refusal = ordered_.refusal(spec, false, turn))
        return turn.out.answer(call, Failed{std::move(*refusal)});
    offers_[call] = {spec.skill, spec.local_key.value_or(spec.key), false, false};
    ordered_.expect(call, spec.order_key, true);
    auction::DeadLetter next = letter;
    next.record.spec.is_requeued_alone = auction::parent_in(spec.key).has_value();
    tasks_.retry(next, call, turn.now, turn.out);
}

// A key can look like an id. Such a word is tried as an id first, and then as a key.
std::optional<TaskId> TaskService::begin_lookup(CallId call, const std::string& word,
                                                std::string reason, const Turn& turn) {
    if (word.empty() || word.size() > limits::name_bytes) {
        turn.out.answer(call, Failed{detail::task_of(word).error()});
        return std::nullopt;
    }
    const auto id = TaskId::from_hex(word);
    lookups_[call] = {word, std::move(reason), id.has_value()};
    return id.value_or(task_of_key(word));
}

TaskId TaskService::task_of_key(const std::string& key) const {
    const TaskId local = auction::local_id(gossip_.id(), key);
    return auctions_.custodian().has(local) ? local : auction::keyed_id(key);
}

bool TaskService::show(CallId call, const std::string& word, Wanted wanted, const Turn& turn) {
    const auto task = begin_lookup(call, word, {}, turn);
    return task && ask_custodians(call, *task, wanted, turn);
}

bool TaskService::ask_custodians(CallId call, const TaskId& task, Wanted wanted, const Turn& turn) {
    using Purpose = auction::Ledger::Purpose;
    Purpose purpose = wanted == Wanted::handlers ? Purpose::handlers : Purpose::show;
    if (wanted == Wanted::replay) purpose = Purpose::head;
    if (wanted == Wanted::spending) purpose = Purpose::spending;
    const auto verdict =
        wanted == Wanted::cancel
            ? tasks_.cancel({call, lookups_.at(call).reason, lookups_.at(call).shelves}, task,
                            turn.now, turn.out)
            : tasks_.show(call, task, turn.now, turn.out, purpose);
    if (verdict == auction::AskVerdict::overloaded) {
        turn.out.answer(call, too_many_calls());
        on_call_ended(call);
        return false;
    }
    if (wanted != Wanted::cancel) shows_[call] = wanted;
    return true;
}

bool TaskService::continues_lookup(CallId call, Wanted wanted, bool partial, const Turn& turn) {
    const auto lookup = lookups_.find(call);
    if (lookup == lookups_.end()) return false;
    if (std::exchange(lookup->second.may_be_key, false)) {
        lookup->second.may_be_id = partial;
        ask_custodians(call, task_of_key(lookup->second.word), wanted, turn);
    } else if (wanted == Wanted::output && partial) {
        return false;
    } else if (wanted != Wanted::watch || !looks_again(call, partial, turn.now.boot_time)) {
        const bool is_in_doubt = partial || lookup->second.may_be_id;
        turn.out.answer(call, task_not_shown(lookup->second.word, is_in_doubt, gossip_));
        on_call_ended(call);
    }
    return true;
}

void TaskService::on(CallId call, const TaskCancelAsk& ask, const Turn& turn) {
    const auto task = begin_lookup(call, ask.task, ask.reason, turn);
    if (!task) return;
    lookups_.at(call).shelves = ask.shelves;
    ask_custodians(call, *task, Wanted::cancel, turn);
}

void TaskService::on_call_ended(CallId call) {
    if (cut_off_.erase(call) > 0) return;
    const auto offer = offers_.find(call);
    if (offer != offers_.end() && !offer->second.task.is_zero() && !shows_.contains(call)) {
        tasks_.forget_offer(call, offer->second.task);
        return end_wait(call);
    }
    // Forgetting a call scans all open tasks, and most calls are not of this service.
    const bool is_known = offer != offers_.end() || lookups_.contains(call) ||
                          shows_.contains(call) || lists_.contains(call) || watches_.contains(call);
    if (!is_known && (call.value & internal_calls) != 0) return;
    end_wait(call);
    end_watch(call);
    lookups_.erase(call);
    shows_.erase(call);
    lists_.erase(call);
    named_steps_.erase(call);
    tasks_.forget(call);
}

void TaskService::on_tick(const Turn& turn) {
    ticked_ = turn.now.boot_time;
    retry_cut_off(turn);
    for (const auction::Awarded& awarded : tasks_.take_awarded()) {
        count_latency(awards_, awarded.after);
        count_latency(queue_times_, awarded.queued);
        count_latency(auction_times_, awarded.after - awarded.queued);
        decisions_.record(DecisionKind::award, awarded.agent, awarded.after);
    }
    for (const auction::Completion& done : tasks_.take_completions()) {
        decisions_.activity().advance(turn.now.boot_time);
        decisions_.activity().tasks_of(done.skill).count(done.after, false);
    }
    for (const auction::Ranked& ranked : tasks_.take_ranked())
        record_auction(causes_, ranked, turn);
    for (const auction::Setback& setback : tasks_.take_setbacks())
        record_setback(causes_, setback, turn);
    for (const auction::Acknowledged& each : tasks_.take_acknowledged())
        on_acknowledged(each, turn);
    tell_finished(turn);
    expire_offers(turn);
    tell_cancelled(turn);
    tell_shown(turn);
    tell_read_details(turn);
    end_deadlocks(turn);
    tell_listed(turn);
    tell_bids(turn);
    poll_watches(turn);
    ordered_.on_tick(turn);
}

std::optional<BootTime> TaskService::next_deadline() const {
    std::optional<BootTime> next = earlier(polls_.next(), ordered_.next_deadline());
    if (!cut_off_.empty()) next = earlier(next, ticked_ + std::chrono::milliseconds{100});
    if (!patience_.empty()) next = earlier(next, patience_.begin()->first);
    next = earlier(next, earlier(peeked_.next_deadline(), deadlocks_.next_deadline()));
    return earlier(next, ends_.next_deadline());
}

void TaskService::tell_finished(const Turn& turn) {
    for (const auction::Finished& finished : tasks_.take_finished()) {
        const auction::Outcome& outcome = finished.outcome;
        // The overview shows the worker as gone if its node dies.
        if (!outcome.worker.empty()) decisions_.activity().agent(outcome.worker).has_served = true;
        ends_.add(finished, copy_of(placed_in(outcome.result).position), outcome.executor,
                  turn.now.boot_time);
    }
    for (const auto& [finished, behind] : std::exchange(held_ends_, {})) {
        tell_end(finished, behind, turn);
    }
    ends_.tell(here_, turn, [&](const auction::Finished& finished, bool behind) {
        tell_end(finished, behind, turn);
    });
}

void TaskService::tell_end(const auction::Finished& finished, bool behind, const Turn& turn) {
    if (watches_.contains(finished.call)) return on_watched_end(finished.call, turn);
    if (!offers_.contains(finished.call)) return;
    if (!may_end_wait(finished.call, turn.now.boot_time)) {
        held_ends_.emplace_back(finished, behind);
        return;
    }
    TaskInfo info = finished_info(finished.task, finished.outcome);
    info.skill = offers_.at(finished.call).skill;
    info.key = offers_.at(finished.call).key;
    info.discarded_steps = offers_.at(finished.call).discarded_steps;
    end_wait(finished.call);
    if (const auto missing = missing_result(info, info.why))
        return turn.out.answer(finished.call, *missing);
    info.behind = behind;
    turn.out.answer(finished.call, Ok{std::move(info)});
}

void TaskService::tell_cancelled(const Turn& turn) {
    for (const auction::CancelAnswer& answer : tasks_.take_cancelled()) {
        const bool is_unknown = answer.verdict == auction::CancelVerdict::not_found;
        if (is_unknown && continues_lookup(answer.call, Wanted::cancel, false, turn)) continue;
        lookups_.erase(answer.call);
        switch (answer.verdict) {
            case auction::CancelVerdict::cancelled:
            case auction::CancelVerdict::too_late: {
                TaskInfo info = answer.outcome ? finished_info(answer.task, *answer.outcome)
                                               : info_of(answer.task, TaskState::cancelled);
                info.skill = answer.skill;
                info.key = answer.key;
                turn.out.answer(answer.call, Ok{std::move(info)});
                break;
            }
            case auction::CancelVerdict::not_found:
                turn.out.answer(answer.call, task_not_shown(answer.task.hex(), false, gossip_));
                break;
            case auction::CancelVerdict::no_quorum:
                turn.out.answer(
                    answer.call,
                    task_failure(ErrorCode::no_quorum, "no_quorum",
                                 "too few replicas of task " + answer.task.hex() + " responded",
                                 "check starling members, and cancel it again later",
                                 Changed::unknown));
                break;
        }
    }
}

void TaskService::tell_shown(const Turn& turn) {
    for (const auction::Shown& shown : tasks_.take_shown()) {
        if (deadlocks_.on_shown(shown, turn)) continue;
        if (const auto offer = offer_lookups_.extract(shown.call)) {
            on_offer_shown(offer.mapped(), shown, turn);
            continue;
        }
        const auto found = shows_.find(shown.call);
        if (found == shows_.end()) continue;
        const Wanted wanted = found->second;
        shows_.erase(found);
        if (!shown.view && continues_lookup(shown.call, wanted, may_exist(shown), turn)) continue;
        lookups_.erase(shown.call);
        const auto named = named_steps_.extract(shown.call);
        const std::string step = named ? named.mapped() : std::string();
        if (wanted == Wanted::watch || wanted == Wanted::output) {
            wanted == Wanted::watch ? tell_watched(shown, turn) : tell_output_place(shown, turn);
            continue;
        }
        if (wanted == Wanted::spending) {
            tell_spending(shown, turn);
            continue;
        }
        const bool awaits_handlers = wanted == Wanted::handlers && shown.view &&
                                     shown.view->state != TaskState::done &&
                                     tasks_.may_have_handlers(shown, turn.now);
        if (awaits_handlers) {
            turn.out.answer(shown.call, Ok{info_of(shown.task, TaskState::running)});
            continue;
        }
        if (wanted == Wanted::peek || wanted == Wanted::handlers) {
            tell_peeked(shown, turn);
            continue;
        }
        if (wanted == Wanted::reason || wanted == Wanted::replay) {
            wanted == Wanted::reason ? tell_reason(shown, turn) : read_replay(shown, turn);
            continue;
        }
        const bool right = shown.view && (wanted == Wanted::task || wanted == Wanted::step ||
                                          passes(*shown.view, auction::ListFilter::dead));
        const bool acts = wanted == Wanted::requeue || wanted == Wanted::drop;
        if (!right || (acts && !shown.record)) {
            const bool is_known = shown.view && !right;
            turn.out.answer(shown.call,
                            is_known ? not_dead_as_shown(shown)
                                     : task_not_shown(shown.task.hex(), may_exist(shown), gossip_));
            continue;
        }
        if (acts && step.empty()) {
            const auction::DeadLetter letter{*shown.record, shown.view->epoch, shown.view->attempts,
                                             shown.view->text};
            if (wanted == Wanted::requeue) requeue(shown.call, letter, turn);
            if (wanted == Wanted::drop) tasks_.drop(letter, shown.call, turn.now, turn.out);
            continue;
        }
        read_details({shown, wanted, step}, turn);
    }
}

void TaskService::tell_listed(const Turn& turn) {
    for (const auction::Listed& listed : tasks_.take_listed()) {
        const auto found = lists_.find(listed.call);
        if (found == lists_.end()) continue;
        TaskPage page;
        for (const auction::TaskView& view : listed.views) {
            const auto& state = found->second.state;
            if (!state || *state == view.state) page.tasks.push_back(info_of(view));
        }
        if (!listed.last.is_zero()) page.last = listed.last.hex();
        page.more = listed.more;
        page.partial = listed.partial;
        turn.out.answer(listed.call, Ok{std::move(page)});
        lists_.erase(found);
    }
}

STARLING_REGISTER_SERVICE(TaskService)

}  // namespace starling::node
