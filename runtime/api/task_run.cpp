#include "runtime/api/task_run.hpp"

#include <starling/task_output.hpp>

#include <exception>
#include <utility>

namespace starling::detail {
namespace {

std::optional<calls::Request<TaskReport>> notice_after_rejection(const Assignment& assignment,
                                                                 EmittedChunk notice) {
    if (assignment.feedback.empty() || assignment.steps.empty() || !assignment.replay)
        return std::nullopt;
    const auto request = calls::emit_outputs({{assignment.award, {std::move(notice)}}});
    const auto brief = [read = request.read](ByteView body, std::chrono::nanoseconds now) {
        return read(body, now).map([](const EmitReports& reports) {
            return TaskReport{!reports.items.empty() && reports.items.front().counts};
        });
    };
    return calls::Request<TaskReport>{request.call, brief};
}

// A handler's text may be of any length, or no UTF-8.
std::string reportable(const std::string& reason) {
    return replayed_error(stored_failure(Error{.name = {}, .message = reason, .hint = {}})).message;
}

calls::Request<TaskReport> without_counting(calls::Request<TaskReport> request) {
    request.read = [read = request.read](ByteView body, std::chrono::nanoseconds now) {
        return read(body, now).map([](const TaskReport&) { return TaskReport{false}; });
    };
    return request;
}

}  // namespace

calls::Request<TaskReport> stop_request(const Award& award, const Divergence& stop) {
    return without_counting(calls::decline_run(award, stop.reason, RunChoices{.diverged = stop}));
}

std::optional<Error> TaskRun::lack_of_replay() const {
    if (assignment.replay) return std::nullopt;
    return Error{ErrorCode::invalid, "needs_key",
                 "a task that was offered without a key or without a quorum cannot have a step or "
                 "a wait",
                 "offer the task with a key, and with a quorum"};
}

void TaskRun::note_need_of_key(const std::string& call) const {
    if (assignment.key.empty()) choices->note_failure(call, true);
}

calls::Request<TaskReport> TaskRun::hand_over_request() const {
    return without_counting(calls::suspend_task(assignment.award, {}, choices->take()));
}

calls::Request<TaskReport> TaskRun::finish_request(const Value& result) const {
    if (blocks->has_lost_lease()) return hand_over_request();
    if (const auto stop = path->stop_at_return()) return stop_request(assignment.award, *stop);
    const auto last = choices->take_last();
    return last ? calls::finish_run(assignment.award, result, *last)
                : calls::finish(assignment.award, result);
}

calls::Request<TaskReport> TaskRun::failure_request(RunFailure failure) const {
    if (blocks->has_lost_lease()) return hand_over_request();
    const auto last = choices->last_failure();
    failure.reason = reportable(failure.reason);
    for (std::string& name : failure.trace.escaped) name = path->recorded_name(name);
    if (failure.trace.escaped.empty() && StepOptions().check(last.name) && assignment.replay) {
        // No call has the empty name, so the node then strikes nothing that was built on.
        failure.trace.escaped = {last.has_fallback ? std::string() : last.name};
        failure.trace.step = last.name;
    }
    if (last.is_final && !failure.retry_after) failure.retry = false;
    return calls::fail_run(assignment.award, failure, choices->take_last());
}

calls::Request<TaskReport> TaskRun::decline_request(const std::string& reason) const {
    if (blocks->has_lost_lease()) return hand_over_request();
    return calls::decline_run(assignment.award, reportable(reason), choices->take_last());
}

calls::Request<TaskReport> TaskRun::plain_failure_request(const Error& refusal) const {
    // With choices, even none, the failures that the handler went past stay in effect.
    return calls::fail_run(
        assignment.award,
        {.reason = reportable("the end of the run could not be reported: " + refusal.message),
         .trace = {{std::string()}}},
        assignment.replay ? std::optional(RunChoices()) : std::nullopt);
}

calls::Request<TaskReport> TaskRun::end_block_request(const std::string& name,
                                                      const Value& value) const {
    const std::string opening = blocks->leave(path->recorded_name(name));
    choices->note_once({.how = ChoiceKind::released, .name = opening, .value = value});
    return as_task_report(
        calls::begin_calls(assignment.award, {}, choices->take().value_or(RunChoices())));
}

std::optional<calls::Request<TaskReport>> TaskRun::skip_notice(const std::string& step) const {
    return notice_after_rejection(assignment, {.step = step, .restarts = true});
}

std::optional<calls::Request<TaskReport>> TaskRun::result_notice() const {
    if (choices->has_listed_steps()) return std::nullopt;
    return notice_after_rejection(
        assignment,
        {.step = std::string(output_notice::lists_steps), .is_part = true, .restarts = true});
}

std::string text_of_exception() {
    try {
        throw;
    } catch (const std::exception& thrown) {
        return thrown.what();
    } catch (...) {
        return "the handler threw an object that is not a std::exception";
    }
}

}  // namespace starling::detail
