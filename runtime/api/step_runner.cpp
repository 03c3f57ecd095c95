#include "runtime/api/step_runner.hpp"

#include "base/characters.hpp"
#include "node/client/coroutine_warnings.hpp"
#include <starling/trace.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace starling::detail {
namespace {

tl::unexpected<Error> run_is_over() {
    return failure(ErrorCode::failed, "task_ended",
                   "this run of the task has ended, was suspended or was replaced",
                   "return from the handler");
}

tl::unexpected<Error> step_name_used(const std::string& name) {
    return failure(ErrorCode::conflict, "step_repeated",
                   "the step name " + printable(name) + " is already in use",
                   "give each step and wait its own name; in a loop, add a counter to it");
}

}  // namespace

StepRunner::StepRunner(TaskRun& run, std::unique_ptr<StepHost> host)
    : run_(run), host_(std::move(host)) {
    for (const TaskStep& each : run.assignment.steps) recorded_[each.name] = &each;
}

template <class Report>
co::Async<Result<Report>> StepRunner::ask(calls::Request<Report> request) {
    const auto whole = std::make_shared<Report>();
    while (true) {
        const auto report = STARLING_AWAIT(host_->report(as_task_report(request, whole)));
        if (report && report->counts) co_return std::move(*whole);
        if (!report && report.error().code == ErrorCode::overloaded) {
            STARLING_AWAIT(host_->pause(std::chrono::milliseconds(100)));
            continue;
        }
        is_over_ = report || report.error().changed == Changed::unknown ||  // I2
                   report.error().code == ErrorCode::failed;
        co_return is_over_ ? run_is_over() : tl::unexpected(report.error());
    }
}

co::Async<> StepRunner::end_with(calls::Request<TaskReport> request) {
    run_.ended = true;
    STARLING_AWAIT(ask(std::move(request)));
    is_over_ = true;
}

co::Async<Result<Value>> StepRunner::step(Step step) {
    const std::string& name = step.name;
    const StepOptions& options = step.options;
    if (is_over()) co_return run_is_over();
    if (const auto valid = options.check(name); !valid) co_return tl::unexpected(valid.error());
    Tries& tries = tries_[name];
    // Another try of the enclosing step makes its calls again.
    const bool is_retried = tries.inside == inside_ && tries.context != host_->context().step;
    const auto found = recorded_.find(name);
    const bool is_wait = found != recorded_.end() && found->second->kind != TaskStepKind::step;
    if (is_wait || (tries.is_used && !is_retried)) co_return step_name_used(name);
    tries.is_used = true;
    tries.inside = inside_;
    tries.context = host_->context().step;
    bool is_exhausted = options.attempts > 0 && tries.failed >= options.attempts;
    while (!tries.result && !is_exhausted) {
        const bool goes_on = STARLING_AWAIT(try_once(step));
        if (!goes_on) co_return run_is_over();
        is_exhausted = tries.is_refused || tries.failed >= options.attempts;
        if (tries.result || is_exhausted) break;
        const auto slept = STARLING_AWAIT(sleep(options.backoff(name, tries.failed, tries.failures),
                                                options.may_suspend && inside_.empty()));
        if (!slept) co_return tl::unexpected(slept.error());
    }
    if (tries.result) {
        run_.choices->note_outcome({name});
        co_return *tries.result;
    }
    tries.is_used = false;
    run_.choices->note_failure(name, tries.is_refused || options.attempts > 0);
    co_return tl::unexpected(tries.error.value_or(Error()));
}

co::Async<Result<TaskStep>> StepRunner::wait(TaskWait wait) {
    if (is_over()) co_return run_is_over();
    if (const auto valid = StepOptions().check(wait.name); !valid)
        co_return tl::unexpected(valid.error());
    const auto found = recorded_.find(wait.name);
    const bool is_other = found != recorded_.end() && found->second->kind != wait.kind;
    if (is_other || std::exchange(tries_[wait.name].is_used, true))
        co_return step_name_used(wait.name);
    if (found == recorded_.end()) {
        // A request that cannot be encoded never reaches the node, so it would end no run.
        const auto request = calls::suspend_until(run_.assignment.award, wait);
        if (!request.call) co_return tl::unexpected(request.call.error());
        STARLING_AWAIT(sleep(std::move(wait), true));
        co_return run_is_over();
    }
    run_.choices->note_replay();
    run_.choices->note_outcome(*found->second);
    co_return *found->second;
}

co::Async<bool> StepRunner::try_once(Step& step) {
    const std::string& name = step.name;
    const StepOptions& options = step.options;
    TaskChoices& choices = *run_.choices;
    const Award& award = run_.assignment.award;
    Tries& tries = tries_[name];
    if (const auto earlier = choices.take_earlier(name)) {
        tries.error = replayed_error(earlier->value);
        tries.is_refused = earlier->value["refused"] == Value(true);
        tries.failures = earlier->failures;
        ++tries.failed;
        co_return true;
    }
    if (const auto found = recorded_.find(name); found != recorded_.end()) {
        choices.note_replay();
        tries.result = found->second->value;
        co_return true;
    }
    TaskChoice failed{.how = ChoiceKind::failed, .name = name};
    choices.note({.how = ChoiceKind::began, .name = name, .inside = inside_});
    const auto begun = STARLING_AWAIT(
        ask(calls::begin_calls(award, {.steps = {name}}, choices.take().value_or(RunChoices()))));
    if (!begun) co_return STARLING_AWAIT(fail(failed, begun.error(), true));
    if (!begun->refused.empty())
        co_return STARLING_AWAIT(fail(failed, begun->refused[0].error, true));
    if (!begun->steps.empty()) {
        tries.result = begun->steps[0].value;
        co_return true;
    }
    if (begun->suspend && options.may_suspend && inside_.empty()) {
        STARLING_AWAIT(end_with(calls::suspend_task(award, {}, choices.take())));
        co_return false;
    }
    tries.failures = begun->keys.at(0).failures;
    const auto started = host_->time();
    auto value = STARLING_AWAIT(call(step, begun->keys.at(0)));
    if (is_over()) co_return false;
    failed.open = host_->time() - started;
    failed.retries = !value && options.attempts > 0;
    if (!value) co_return STARLING_AWAIT(fail(failed, value.error(), false));
    const auto stored =
        STARLING_AWAIT(ask(calls::record_step(award, name, *value, choices.take(), failed.open)));
    if (!stored) co_return STARLING_AWAIT(fail(failed, stored.error(), true));
    tries.result = std::move(*value);
    co_return true;
}

co::Async<Result<Value>> StepRunner::call(Step& step, StepKey key) {
    const StepOptions& options = step.options;
    CallContext context = host_->context();
    if (context.traceparent.empty()) context.traceparent = run_.assignment.traceparent;
    context.step = step_context(run_.assignment.award.epoch, key.failures, key.key);
    const StepTry attempt{key.key, tries_[key.name].failed + 1, options.run_limit};
    const auto deadline = host_->time() + options.run_limit;
    const std::string outer = std::exchange(inside_, key.name);
    Result<Value> value;
    try {
        value = STARLING_AWAIT(step.function(attempt, std::move(context)));
    } catch (...) {
        value = failure(ErrorCode::failed, "failed", text_of_exception());
    }
    inside_ = outer;
    if (options.run_limit.count() == 0 || host_->time() < deadline) co_return value;
    co_return failure(ErrorCode::unknown, "timed_out", "the step exceeded its run limit", {},
                      Changed::unknown);
}

// I1
co::Async<bool> StepRunner::fail(TaskChoice choice, Error error, bool is_refused) {
    if (is_over_) co_return false;
    Value::Map stored = stored_failure(error);
    if (is_refused) stored["refused"] = true;
    choice.value = std::move(stored);
    Tries& tries = tries_[choice.name];
    tries.error = replayed_error(choice.value);  // as later runs will get it
    tries.is_refused = is_refused;
    ++tries.failed;
    ++tries.failures;
    run_.choices->note(std::move(choice));
    const Award& award = run_.assignment.award;
    const auto sent = STARLING_AWAIT(
        ask(calls::begin_calls(award, {}, run_.choices->take().value_or(RunChoices()))));
    if (!sent && !is_over_) {  // the log is full, so no later run could repeat this one
        STARLING_AWAIT(
            end_with(calls::fail_run(award, {.reason = sent.error().message, .retry = false})));
    }
    co_return !is_over_;
}

co::Async<Result<void>> StepRunner::sleep(TaskWait wait, bool may_suspend) {
    TaskChoices& choices = *run_.choices;
    const Award& award = run_.assignment.award;
    if (!recorded_.contains(wait.name)) {
        choices.note(
            {.how = ChoiceKind::began, .name = wait.name, .kind = wait.kind, .inside = inside_});
        if (may_suspend) {
            STARLING_AWAIT(end_with(calls::suspend_until(award, wait, choices.take())));
            co_return run_is_over();
        }
        auto report = STARLING_AWAIT(ask(calls::open_wait(award, wait, choices.take())));
        while (report && report->steps.empty()) {
            report = STARLING_AWAIT(
                ask(calls::await_waits(award, {wait.name}, {.idle = false}, choices.take())));
        }
        if (!report) co_return tl::unexpected(report.error());
    }
    choices.note_outcome({wait.name, wait.kind});
    co_return {};
}

}  // namespace starling::detail
