#include "node/services/tasks/task_service.hpp"

#include "base/limits.hpp"
#include "base/value_codec.hpp"
#include "node/kit/latency.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

using auction::WorkerId;

// A result that is neither accepted nor refused by then goes on being offered, unheard.  Its
// custodians have to fetch a long one.
Duration settle_within(const Bytes& result) {
    constexpr std::size_t fetched_a_second = 1024 * 1024;
    return std::chrono::seconds{5 + result.size() / fetched_a_second};
}

TaskStop stop_of(auction::StopReason reason) {
    switch (reason) {
        case auction::StopReason::cancelled:
            return TaskStop::cancelled;
        case auction::StopReason::lost:
            return TaskStop::lost;
        case auction::StopReason::run_limit:
            return TaskStop::run_limit;
        case auction::StopReason::leaving:
            return TaskStop::leaving;
    }
    return TaskStop::lost;
}

// Its custodians keep the newest only (limits::results_kept_bytes).
bool is_result_gone(const TaskInfo& info) {
    return info.state == TaskState::done && !info.result;
}

auction::ListFilter filter_of(std::optional<TaskState> state) {
    if (!state) return auction::ListFilter::all;
    if (*state == TaskState::dead) return auction::ListFilter::dead;
    const bool ended = *state == TaskState::done || *state == TaskState::cancelled;
    return ended ? auction::ListFilter::all : auction::ListFilter::unfinished;
}

}  // namespace

void TaskService::on(CallId call, const TaskOfferAsk& ask, const Turn& turn) {
    if (refuses_offer(call, ask.task.skill, ask.task.payload, turn)) return;
    auction::TaskSpec spec = spec_of(ask.task);
    spec.position = here_.here(turn);
    const auto offered = auctions_.offer(spec, call, turn.now, turn.out);
    switch (offered.verdict) {
        case auction::OfferVerdict::taken:
            offers_[call] = {ask.task.skill, ask.task.key, ask.wait, false};
            return begin_wait(call, ask, offered.task, turn);
        case auction::OfferVerdict::invalid:
            turn.out.answer(
                call, task_failure(ErrorCode::invalid, std::string(name_of(offered.fault)),
                                   "the task is not taken: " + std::string(name_of(offered.fault)),
                                   "see starling help task offer for the limits"));
            return;
        case auction::OfferVerdict::other_work:
            turn.out.answer(call, key_differs(ask.task.key, offered.task));
            return;
        case auction::OfferVerdict::overloaded:
            turn.out.answer(call, task_failure(ErrorCode::overloaded, "overloaded",
                                               "this node runs as many auctions as it can",
                                               "wait, or offer on another node"));
            return;
    }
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
    if (auctions_.list(call, request, turn.now, turn.out) == auction::AskVerdict::overloaded) {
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
    show(call, ask.task, Wanted::requeue, turn);
}

void TaskService::on(CallId call, const DeadLetterDropAsk& ask, const Turn& turn) {
    show(call, ask.task, Wanted::drop, turn);
}

void TaskService::requeue(CallId call, const auction::DeadLetter& letter, const Turn& turn) {
    const auction::TaskSpec& spec = letter.record.spec;
    if (spec.payload.empty()) {
        turn.out.answer(call, task_failure(ErrorCode::not_found, "payload_missing",
                                           "the payload of task " + letter.record.id.hex() +
                                               " was not kept: an earlier version gave it up",
                                           "offer it again with its key and payload"));
        return;
    }
    if (refuses_offer(call, spec.skill, detail::unpacked(spec.payload), turn)) return;
    offers_[call] = {spec.skill, spec.key, false, false};
    auctions_.retry(letter, call, turn.now, turn.out);
}

void TaskService::show(CallId call, const std::string& id, Wanted wanted, const Turn& turn) {
    const auto task = detail::task_of(id);
    if (!task) return turn.out.answer(call, Failed{task.error()});
    if (auctions_.show(call, *task, turn.now, turn.out) == auction::AskVerdict::overloaded) {
        turn.out.answer(call, too_many_calls());
        return;
    }
    shows_[call] = wanted;
}

void TaskService::on(CallId call, const TaskCancelAsk& ask, const Turn& turn) {
    const auto task = detail::task_of(ask.task);
    if (!task) return turn.out.answer(call, Failed{task.error()});
    if (auctions_.cancel({call, ask.reason}, *task, turn.now, turn.out) ==
        auction::AskVerdict::overloaded) {
        turn.out.answer(call, too_many_calls());
    }
}

void TaskService::on(CallId call, const TaskServeAsk& ask, const Turn& turn) {
    const std::uint32_t slots =
        std::clamp<std::uint32_t>(ask.options.slots, 1, limits::list_entries);
    skills_[call] = ask.options.skills;
    for (std::uint32_t slot = 0; slot < slots; ++slot) {
        const WorkerId worker{++last_worker_};
        workers_[worker] = call;
        for (const std::string& skill : ask.options.skills) {
            const auto verdict = auctions_.worker_waiting(skill, worker, turn.now, turn.out);
            if (verdict == auction::WorkerVerdict::waiting) continue;
            turn.out.answer(call,
                            task_failure(ErrorCode::invalid, "worker_refused",
                                         "no worker for the skill \"" + skill + "\"",
                                         "a skill has 1 to 256 bytes; a node serves 64 of them"));
            on_call_ended(call);
            return;
        }
    }
}

void TaskService::on(CallId call, const TaskFinishAsk& ask, const Turn& turn) {
    const auto award = award_of(ask.award);
    if (!award) return turn.out.answer(call, Failed{award.error()});
    // A result that is too long ends nothing.
    const auto result = detail::packed(ask.result, TaskFinishAsk::value_max);
    if (!result) return turn.out.answer(call, Failed{result.error()});
    if (refuses_result(call, *award, ask.result, turn)) return;
    const auto verdict = auctions_.finish(*award, with_position(*result, here_.here(turn)),
                                          free_worker(award->task), turn.now, turn.out);
    if (verdict != auction::ReportVerdict::taken) return report(call, verdict, turn);
    const BootTime until = turn.now.boot_time + settle_within(*result);
    const auto later = std::ranges::upper_bound(finishes_, until, {}, &Finish::until);
    finishes_.insert(later, Finish{call, *award, until});
}

void TaskService::on(CallId call, const TaskFailAsk& ask, const Turn& turn) {
    const auto award = award_of(ask.award);
    if (!award) return turn.out.answer(call, Failed{award.error()});
    auction::Fault fault{ask.reason, ask.retry, ask.retry_after};
    if (fault.retry_after) {
        fault.retry_after =
            std::clamp(*fault.retry_after, Duration{0}, Duration{limits::task_duration_max});
    }
    report(call, auctions_.fail(*award, fault, free_worker(award->task), turn.now, turn.out), turn);
}

void TaskService::on(CallId call, const TaskProgressAsk& ask, const Turn& turn) {
    const auto award = award_of(ask.award);
    if (!award) return turn.out.answer(call, Failed{award.error()});
    report(call, auctions_.progress(*award, 0, ask.note), turn);
}

void TaskService::report(CallId call, auction::ReportVerdict verdict, const Turn& turn) {
    if (verdict == auction::ReportVerdict::too_large) {
        turn.out.answer(call,
                        task_failure(ErrorCode::invalid, "value_too_long",
                                     "a result has at most " +
                                         std::to_string(limits::long_result_value_bytes) + " bytes",
                                     "keep it elsewhere and report where"));
        return;
    }
    turn.out.answer(call, Ok{TaskReport{verdict == auction::ReportVerdict::taken}});
}

void TaskService::on_call_ended(CallId call) {
    for (const auto& [worker, server] : workers_) {
        if (server != call) continue;
        gone_.push_back(worker);
        busy_.erase(worker);
        returning_.erase(worker);
    }
    std::erase_if(workers_, [&](const auto& entry) { return entry.second == call; });
    std::erase_if(finishes_, [&](const Finish& each) { return each.call == call; });
    skills_.erase(call);
    end_wait(call);
    shows_.erase(call);
    lists_.erase(call);
    auctions_.forget(call);
}

void TaskService::on_tick(const Turn& turn) {
    for (const WorkerId worker : std::exchange(gone_, {})) {
        auctions_.worker_gone(worker, turn.now, turn.out);
    }
    for (const auction::Awarded& awarded : auctions_.take_awarded()) {
        count_latency(awards_, awarded.after);
    }
    tell_acknowledged(turn);
    tell_finished(turn);
    expire_offers(turn);
    tell_cancelled(turn);
    tell_shown(turn);
    tell_listed(turn);
    tell_assignments(turn);
    tell_settled(turn);
    tell_stopped(turn);
}

bool TaskService::is_busy() const {
    const auction::Gauges work = auctions_.gauges();
    return work.tasks_running > 0 || work.results_offered > 0;
}

void TaskService::tell_settled(const Turn& turn) {
    for (const auction::Settled& settled : auctions_.take_settled()) {
        const auction::Award award{settled.task, settled.epoch};
        const auto finish = std::find_if(finishes_.begin(), finishes_.end(),
                                         [&](const Finish& each) { return each.award == award; });
        if (finish == finishes_.end()) continue;
        turn.out.answer(finish->call, Ok{TaskReport{settled.accepted}});
        finishes_.erase(finish);
    }
    expire_finishes(turn);
}

void TaskService::expire_finishes(const Turn& turn) {
    while (!finishes_.empty() && turn.now.boot_time >= finishes_.front().until) {
        const Finish finish = finishes_.front();
        finishes_.erase(finishes_.begin());
        turn.out.answer(
            finish.call,
            task_failure(ErrorCode::unknown, "finish_unknown",
                         "nobody could say yet whether the result of task " +
                             finish.award.task.hex() + " is accepted",
                         "it is kept and offered until somebody does: see starling task show",
                         Changed::unknown));
    }
}

std::optional<BootTime> TaskService::next_deadline() const {
    std::optional<BootTime> next;
    if (!finishes_.empty()) next = finishes_.front().until;
    if (!patience_.empty()) next = earlier(next, patience_.begin()->first);
    return earlier(earlier(next, assignments_.next_deadline()), ends_.next_deadline());
}

void TaskService::tell_acknowledged(const Turn& turn) {
    for (const auction::Acknowledged& acknowledged : auctions_.take_acknowledged()) {
        const auto found = offers_.find(acknowledged.call);
        if (found == offers_.end()) continue;
        const bool waits = found->second.waits;
        TaskInfo info = info_of(acknowledged.task, TaskState::open);
        info.skill = found->second.skill;
        info.key = found->second.key;
        if (acknowledged.verdict == auction::AckVerdict::recorded && waits) {
            turn.out.stream(acknowledged.call, Ok{std::move(info)});
            found->second.acknowledged = true;
            (void)auctions_.wait(acknowledged.call, acknowledged.task, turn.now, turn.out);
            continue;
        }
        if (acknowledged.verdict == auction::AckVerdict::recorded) {
            turn.out.answer(acknowledged.call, Ok{std::move(info)});
        } else if (acknowledged.verdict == auction::AckVerdict::unknown) {
            turn.out.answer(acknowledged.call,
                            task_failure(ErrorCode::unknown, "offer_unknown",
                                         "too few custodians answered: task " +
                                             acknowledged.task.hex() + " may be recorded",
                                         "offer it again with the same key", Changed::unknown));
        } else if (acknowledged.verdict == auction::AckVerdict::other_work) {
            turn.out.answer(acknowledged.call, key_differs(info.key, acknowledged.task));
        } else {
            turn.out.answer(acknowledged.call, task_failure(ErrorCode::overloaded, "overloaded",
                                                            "the custodians take no further tasks",
                                                            "wait, then retry"));
        }
        end_wait(acknowledged.call);
    }
}

void TaskService::tell_finished(const Turn& turn) {
    for (const auction::Finished& finished : auctions_.take_finished()) {
        const auction::Outcome& outcome = finished.outcome;
        ends_.add(finished, copy_of(placed_in(outcome.result).position), outcome.executor,
                  turn.now.boot_time);
    }
    ends_.tell(here_, turn, [&](const auction::Finished& finished, bool behind) {
        tell_end(finished, behind, turn);
    });
}

void TaskService::tell_end(const auction::Finished& finished, bool behind, const Turn& turn) {
    if (!offers_.contains(finished.call)) return;
    end_wait(finished.call);
    TaskInfo info = finished_info(finished.task, finished.outcome);
    if (is_result_gone(info) && !info.why.empty()) {
        turn.out.answer(finished.call,
                        task_failure(ErrorCode::no_quorum, "no_quorum",
                                     "task " + info.id + " is done, but " + info.why,
                                     "see starling members; ask again later", Changed::yes));
        return;
    }
    if (is_result_gone(info)) {
        turn.out.answer(finished.call,
                        task_failure(ErrorCode::not_found, "result_gone",
                                     "task " + info.id +
                                         " was done before, and its result is not "
                                         "kept any more: many newer ones are",
                                     "offer it with another key to have it done again"));
        return;
    }
    info.behind = behind;
    turn.out.answer(finished.call, Ok{std::move(info)});
}

void TaskService::tell_cancelled(const Turn& turn) {
    for (const auction::CancelAnswer& answer : auctions_.take_cancelled()) {
        switch (answer.verdict) {
            case auction::CancelVerdict::cancelled:
            case auction::CancelVerdict::too_late: {
                turn.out.answer(answer.call,
                                Ok{answer.outcome ? finished_info(answer.task, *answer.outcome)
                                                  : info_of(answer.task, TaskState::cancelled)});
                break;
            }
            case auction::CancelVerdict::not_found:
                turn.out.answer(answer.call, no_such_task(answer.task, false));
                break;
            case auction::CancelVerdict::no_quorum:
                turn.out.answer(
                    answer.call,
                    task_failure(ErrorCode::no_quorum, "no_quorum",
                                 "too few custodians of task " + answer.task.hex() + " answered",
                                 "see starling members; cancel it again later", Changed::unknown));
                break;
        }
    }
}

void TaskService::tell_shown(const Turn& turn) {
    for (const auction::Shown& shown : auctions_.take_shown()) {
        const auto found = shows_.find(shown.call);
        if (found == shows_.end()) continue;
        const Wanted wanted = found->second;
        shows_.erase(found);
        if (wanted == Wanted::reason) {
            tell_reason(shown, turn);
            continue;
        }
        const bool right = shown.view && (wanted == Wanted::task ||
                                          passes(*shown.view, auction::ListFilter::dead));
        const bool acts = wanted == Wanted::requeue || wanted == Wanted::drop;
        if (!right || (acts && !shown.record)) {
            const bool is_known = shown.view && !right;
            turn.out.answer(shown.call, is_known ? not_given_up(shown.task, shown.view->state)
                                                 : no_such_task(shown.task, shown.partial));
            continue;
        }
        if (acts) {
            const auction::DeadLetter letter{*shown.record, shown.view->epoch, shown.view->attempts,
                                             shown.view->text};
            if (wanted == Wanted::requeue) requeue(shown.call, letter, turn);
            if (wanted == Wanted::drop) auctions_.drop(letter, shown.call, turn.now, turn.out);
            continue;
        }
        TaskInfo info = info_of(*shown.view);
        if (!shown.view->result.empty()) info.result = result_in(shown.view->result);
        if (is_result_gone(info) && info.why.empty()) info.why = "its result is not kept any more";
        info.partial = shown.partial;
        if (shown.record) info.offer = offer_of(shown.record->spec);
        turn.out.answer(shown.call, Ok{std::move(info)});
    }
}

void TaskService::tell_listed(const Turn& turn) {
    for (const auction::Listed& listed : auctions_.take_listed()) {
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

void TaskService::tell_assignments(const Turn& turn) {
    for (const auction::Assignment& assignment : auctions_.take_assignments()) {
        assignments_.add(assignment, assignment.record.spec.position, assignment.record.announcer,
                         turn.now.boot_time);
    }
    assignments_.tell(here_, turn, [&](const auction::Assignment& assignment, bool behind) {
        tell_assignment(assignment, behind, turn);
    });
}

void TaskService::tell_assignment(const auction::Assignment& assignment, bool behind,
                                  const Turn& turn) {
    const auto found = workers_.find(assignment.worker);
    if (found == workers_.end()) return;
    const auction::Record& task = assignment.record;
    busy_[assignment.worker] = {task.id, task.spec.skill};
    if (refuses_assignment(assignment, turn)) return;
    AssignmentNews told;
    told.assignment = {award_text(task.id, assignment.epoch),
                       task.spec.skill,
                       detail::unpacked(task.spec.payload),
                       task.spec.key,
                       task.spec.trace,
                       assignment.attempt,
                       task.spec.deadline,
                       task.spec.run_limit,
                       task.spec.agent,
                       assignment.deadline_left,
                       behind};
    // It promises nothing: what it rests on others hold.
    turn.out.stream(found->second, Ok{std::move(told)}, Gate::open);
}

void TaskService::tell_stopped(const Turn& turn) {
    for (const auction::Stopped& stopped : auctions_.take_stopped()) {
        const auto found = workers_.find(stopped.worker);
        if (found == workers_.end()) continue;
        const auto early = assignments_.take(
            [&](const auction::Assignment& each) { return each.worker == stopped.worker; });
        for (const auction::Assignment& each : early) tell_assignment(each, true, turn);
        AssignmentNews told;
        told.assignment.award = award_text(stopped.task, stopped.epoch);
        told.stop = stop_of(stopped.reason);
        turn.out.stream(found->second, Ok{std::move(told)}, Gate::open);
    }
}

}  // namespace starling::node
