#include "runtime/api/step_runner.hpp"

#include "base/characters.hpp"
#include "node/client/coroutine_warnings.hpp"
#include <starling/pause.hpp>
#include <starling/trace.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace starling::detail {
namespace {

constexpr std::chrono::milliseconds step_request_repeated_after{100};
constexpr std::chrono::seconds slot_awaited_for{10};  // then the run is handed over

tl::unexpected<Error> run_is_over() {
    return failure(ErrorCode::invalid, "task_ended",
                   "this run of the task has ended, was suspended or was replaced",
                   "return from the handler");
}

// Whether no further request of this run can succeed.
bool ends_run(const Error& error) {
    return error.code == ErrorCode::failed || error.name == "connection_lost" ||
           error.name == "task_ended";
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
        const auto report =
            STARLING_AWAIT(host_->report(as_task_report(request, whole), slot_lender()));
        const bool is_refused = !report && report.error().changed == Changed::no;
        if (has_lent_slot_ && (report ? report->counts : is_refused))
            STARLING_AWAIT(reclaim_slot());
        if (is_over_) co_return run_is_over();
        if (report && report->counts) co_return std::move(*whole);
        if (!report && report.error().code == ErrorCode::overloaded) {
            STARLING_AWAIT(host_->pause(step_request_repeated_after));
            continue;
        }
        is_over_ = report || report.error().changed == Changed::unknown ||  // I2
                   ends_run(report.error());
        co_return is_over_ ? run_is_over() : tl::unexpected(report.error());
    }
}

co::Async<> StepRunner::end_with(calls::Request<TaskReport> request) {
    run_.ended = true;
    has_lent_slot_ = false;
    if (inside_.empty()) run_.blocks->drop_leases();
    const auto report = STARLING_AWAIT(ask(std::move(request)));
    if (!report && !is_over_) host_->send(run_.plain_failure_request(report.error()));
    is_over_ = true;
}

// I4. A pinned run may hold a lease for which the task in its slot would wait.
std::function<void()> StepRunner::slot_lender() {
    if (is_pinned_ || run_.ended || !inside_.empty()) return [] {};
    return [this] {
        if (std::exchange(has_lent_slot_, true)) return;
        host_->send(calls::yield_slot(run_.assignment.award, true));
    };
}

co::Async<> StepRunner::reclaim_slot() {
    has_lent_slot_ = false;
    const auto until = host_->time() + slot_awaited_for;
    const auto request = calls::yield_slot(run_.assignment.award, false);
    const std::function<void()> nothing = [] {};
    while (host_->time() < until) {
        const auto report = STARLING_AWAIT(host_->report(request, nothing));
        if (!report || report->counts) co_return;
        STARLING_AWAIT(host_->pause(step_request_repeated_after));
    }
    STARLING_AWAIT(end_with(run_.hand_over_request()));
}

co::Async<Result<void>> StepRunner::reopen_blocks(std::string call) {
    while (auto wait = run_.blocks->wait_before(call)) {
        const auto ended = STARLING_AWAIT(await_wait(std::move(*wait), !is_pinned_));
        if (!ended) co_return tl::unexpected(ended.error());
        run_.blocks->note_acquired(*ended);
    }
    const auto interruption = run_.blocks->interruption();
    if (!interruption) co_return {};
    // The runner ends the task itself, because a handler could ignore the error and go on.
    STARLING_AWAIT(
        end_with(calls::fail_run(run_.assignment.award, *interruption, run_.choices->take())));
    co_return run_is_over();
}

// I3
co::Async<Result<void>> StepRunner::take_leases() {
    while (const auto key = run_.blocks->key_without_lease()) {
        auto lease = STARLING_AWAIT(host_->hold(*key, slot_lender()));
        if (lease) {
            run_.blocks->keep_lease(*key, std::move(*lease));
            continue;
        }
        is_over_ = ends_run(lease.error());
        if (is_over_) co_return run_is_over();
        if (lease.error().code == ErrorCode::invalid) co_return tl::unexpected(lease.error());
        STARLING_AWAIT(host_->pause(step_request_repeated_after));
    }
    co_return {};
}

co::Async<bool> StepRunner::keeps_leases() {
    if (!run_.blocks->has_lost_lease()) co_return true;
    if (!run_.ended) STARLING_AWAIT(end_with(run_.hand_over_request()));
    co_return false;
}

co::Async<Result<std::uint64_t>> StepRunner::fence(std::string name) {
    name = run_.path->recorded_name(name);
    if (!inside_.empty()) co_return run_.blocks->fence(name);
    if (is_over()) co_return run_is_over();
    auto ready = STARLING_AWAIT(reopen_blocks(std::string()));
    if (ready) ready = STARLING_AWAIT(take_leases());
    if (!ready) co_return tl::unexpected(ready.error());
    const RunChoices made = run_.choices->take().value_or(RunChoices());
    const auto confirmed = STARLING_AWAIT(ask(calls::begin_calls(run_.assignment.award, {}, made)));
    if (!confirmed) co_return tl::unexpected(confirmed.error());
    const bool is_held = STARLING_AWAIT(keeps_leases());
    if (!is_held) co_return run_is_over();
    co_return run_.blocks->fence(name);
}

co::Async<Result<TaskReport>> StepRunner::end_block(std::string name, Value value) {
    auto report = STARLING_AWAIT(host_->report(run_.end_block_request(name, value), slot_lender()));
    if (has_lent_slot_) STARLING_AWAIT(reclaim_slot());
    co_return report;
}

std::optional<HeldCall> StepRunner::unfit_result(const Step& step) {
    const std::string name = run_.path->recorded_name(step.name);
    const auto found = recorded_.find(name);
    if (!step.check || found == recorded_.end() || tries_.contains(name)) return std::nullopt;
    const auto fits = step.check(found->second->value);
    if (fits) return std::nullopt;
    return HeldCall{.name = name, .kind = "step", .differs = "type: " + fits.error().message};
}

co::Async<bool> StepRunner::admit(std::string& name, const Step* step, const TaskWait* wait) {
    TaskPath& path = *run_.path;
    const Award& award = run_.assignment.award;
    while (true) {  // a record that the node pairs with the call must fit it too
        auto held = path.reach(name, wait);
        if (!held && step != nullptr) held = unfit_result(*step);
        if (!held) break;
        const auto report = STARLING_AWAIT(ask(calls::admit_calls(award, path.request_for(*held))));
        if (!report || report->admitted.empty()) {
            if (is_over_) co_return false;
            auto last = report ? stop_request(award, report->stop.value_or(Divergence()))
                               : run_.plain_failure_request(report.error());
            STARLING_AWAIT(end_with(std::move(last)));
            co_return false;
        }
        const std::string recorded = report->admitted.front().recorded;
        path.admit(name, recorded);
        if (recorded == held->name) break;
        if (path.is_open_wait(held->name))
            run_.choices->note({.how = ChoiceKind::gave_up, .name = held->name});
    }
    name = path.recorded_name(name);
    co_return true;
}

co::Async<Result<Value>> StepRunner::step(Step step) {
    const std::string& name = step.name;
    const StepOptions& options = step.options;
    if (is_over()) co_return run_is_over();
    if (const auto valid = options.check(name); !valid) co_return tl::unexpected(valid.error());
    const bool is_admitted = STARLING_AWAIT(admit(step.name, &step, nullptr));
    if (!is_admitted) co_return run_is_over();
    if (inside_.empty()) is_pinned_ = !options.may_suspend;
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
        // The node stops the task at such a write, so no other try could succeed.
        const bool is_stopped = tries.error && tries.error->name == "call_changed";
        is_exhausted = is_stopped || tries.is_refused || tries.failed >= options.attempts;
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
    tries.is_final = tries.is_refused || options.attempts > 0;
    run_.choices->note_failure(name, tries.is_final);
    co_return tl::unexpected(tries.error.value_or(Error()));
}

tl::unexpected<Error> StepRunner::raise(const std::string& name) {
    const auto found = tries_.find(run_.path->recorded_name(name));
    if (found != tries_.end() && found->second.error && !found->second.result) {
        run_.choices->note_raised(found->first, found->second.is_final);
        return tl::unexpected(*found->second.error);
    }
    return failure(ErrorCode::invalid, "step_malformed",
                   "no step named '" + printable(name) + "' has failed in this run",
                   "pass the name of the step whose error the handler has received");
}

co::Async<Result<TaskStep>> StepRunner::wait(TaskWait wait) {
    if (is_over()) co_return run_is_over();
    if (const auto valid = StepOptions().check(wait.name); !valid)
        co_return tl::unexpected(valid.error());
    const bool is_admitted = STARLING_AWAIT(admit(wait.name, nullptr, &wait));
    if (!is_admitted) co_return run_is_over();
    const auto found = recorded_.find(wait.name);
    const bool is_other = found != recorded_.end() && found->second->kind != wait.kind;
    if (is_other || std::exchange(tries_[wait.name].is_used, true))
        co_return step_name_used(wait.name);
    if (found == recorded_.end()) {
        // A request that cannot be encoded never reaches the node, so it would end no run.
        const auto request = calls::suspend_until(run_.assignment.award, wait);
        if (!request.call) co_return tl::unexpected(request.call.error());
        is_pinned_ = false;
        const auto reopened = STARLING_AWAIT(reopen_blocks(wait.name));
        if (!reopened) co_return tl::unexpected(reopened.error());
        [[maybe_unused]] const auto suspended = STARLING_AWAIT(sleep(std::move(wait), true));
        co_return run_is_over();
    }
    run_.blocks->note_replayed(wait.name);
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
    tries.passed_before = choices.passed_count();
    if (const auto earlier = choices.take_earlier(name)) {
        choices.pass(*earlier);
        run_.blocks->note_replayed(name);
        tries.error = replayed_error(earlier->value);
        tries.is_refused = earlier->value["refused"] == Value(true);
        tries.failures = earlier->failures;
        ++tries.failed;
        co_return true;
    }
    if (const auto found = recorded_.find(name); found != recorded_.end()) {
        run_.blocks->note_replayed(name);
        choices.note_replay();
        if (auto notice = run_.skip_notice(name)) host_->send(std::move(*notice));
        tries.result = found->second->value;
        co_return true;
    }
    TaskChoice failed{.how = ChoiceKind::failed, .name = name};
    Result<void> ready;
    if (inside_.empty()) ready = STARLING_AWAIT(reopen_blocks(name));
    if (ready) ready = STARLING_AWAIT(take_leases());
    Value mark;
    if (options.repeatable) mark = Value::Map{{"repeatable", *options.repeatable}};
    choices.note({.how = ChoiceKind::began, .name = name, .inside = inside_, .value = mark});
    if (!ready) co_return STARLING_AWAIT(fail(failed, ready.error(), true));
    const RunChoices made = choices.take().value_or(RunChoices());
    const auto begun = STARLING_AWAIT(ask(calls::begin_calls(award, {.steps = {name}}, made)));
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
    if (const bool is_held = STARLING_AWAIT(keeps_leases()); !is_held) co_return false;
    const auto started = host_->time();
    auto value = STARLING_AWAIT(call(step, begun->keys.at(0)));
    // A function that has seen Task::stopped may have returned early.
    if (const bool is_held = STARLING_AWAIT(keeps_leases()); !is_held || is_over()) co_return false;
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
    run_.path->note_failed(choice.name);
    Value::Map stored = stored_failure(error);
    if (is_refused) stored["refused"] = true;
    // Any other failure that has left the function was its last call, so nothing is built on it.
    const auto inner = run_.choices->last_failure();
    stored["escaped"] = inner.is_raised ? Value::List{inner.name} : Value::List();
    choice.value = std::move(stored);
    Tries& tries = tries_[choice.name];
    tries.error = replayed_error(choice.value);  // as later runs will get it
    tries.is_refused = is_refused;
    ++tries.failed;
    run_.choices->note(choice);
    choice.failures = ++tries.failures;
    const Award& award = run_.assignment.award;
    const RunChoices made = run_.choices->take().value_or(RunChoices());
    const auto sent = STARLING_AWAIT(ask(calls::begin_calls(award, {}, made)));
    if (sent) run_.choices->rewind(tries.passed_before, sent->struck);
    run_.choices->pass(choice);
    if (!sent && !is_over_) {  // the log is full, so no later run could repeat this one
        const RunFailure full{.reason = sent.error().message, .retry = false};
        STARLING_AWAIT(end_with(calls::fail_run(award, full)));
    }
    co_return !is_over_;
}

co::Async<Result<void>> StepRunner::sleep(TaskWait wait, bool may_suspend) {
    TaskChoices& choices = *run_.choices;
    if (recorded_.contains(wait.name)) {
        choices.note_outcome({wait.name, wait.kind});
        co_return {};
    }
    if (!may_suspend) {
        const auto ended = STARLING_AWAIT(await_wait(std::move(wait), false));
        co_return ended.map([](const TaskStep&) {});
    }
    choices.note({0, ChoiceKind::began, wait.name, wait.kind, inside_, mark_of(wait)});
    STARLING_AWAIT(end_with(calls::suspend_until(run_.assignment.award, wait, choices.take())));
    co_return run_is_over();
}

// The run goes on if the wait ends at once, or if it may not be suspended.
co::Async<Result<TaskStep>> StepRunner::await_wait(TaskWait wait, bool may_suspend) {
    TaskChoices& choices = *run_.choices;
    const Award& award = run_.assignment.award;
    choices.note({0, ChoiceKind::began, wait.name, wait.kind, inside_, mark_of(wait)});
    auto report = STARLING_AWAIT(ask(calls::open_wait(award, wait, choices.take())));
    if (report && report->steps.empty() && may_suspend) {
        STARLING_AWAIT(end_with(calls::suspend_task(award, {wait.name}, choices.take())));
        co_return run_is_over();
    }
    while (report && report->steps.empty()) {
        report = STARLING_AWAIT(
            ask(calls::await_waits(award, {wait.name}, {.idle = false}, choices.take())));
        if (!report && report.error().name == "wait_unknown")  // opening it gives its refusal
            report = STARLING_AWAIT(ask(calls::open_wait(award, wait, choices.take())));
    }
    if (!report) co_return tl::unexpected(report.error());
    choices.note_outcome({wait.name, wait.kind});
    co_return std::move(report->steps.front());
}

}  // namespace starling::detail
