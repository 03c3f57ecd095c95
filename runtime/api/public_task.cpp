#include "runtime/api/assigned.hpp"
#include "runtime/api/node_inside.hpp"
#include "runtime/api/task_handling.hpp"
#include <starling/task_cost.hpp>
#include <starling/task_wait.hpp>

#include <algorithm>
#include <exception>
#include <thread>

namespace starling {
namespace {

// The last report about a task; task_ended when there was one before.
Pending<TaskReport> end(detail::Assigned& assigned, calls::Request<TaskReport> call) {
    if (assigned.ended) {
        return detail::failed_call<TaskReport>(
            assigned.inbox,
            {ErrorCode::invalid, "task_ended", "this task has already been finished",
             "finish each task only once", Changed::no});
    }
    assigned.ended = true;
    assigned.blocks->drop_leases();
    if (!call.call)
        static_cast<void>(assigned.report(assigned.plain_failure_request(call.call.error())));
    return assigned.report(std::move(call));
}

// The node refuses a call with an invalid name by itself, and must still get the other choices.
void note_call_began(detail::Assigned& assigned, const std::string& name, TaskStepKind kind,
                     const Value& mark = {}) {
    if (!StepOptions().check(name)) return;
    assigned.choices->note({.how = ChoiceKind::began, .name = name, .kind = kind, .value = mark});
}

// Task::suspend may run inside a handler, where it cannot wait for the node's decision.
Pending<TaskReport> suspend_if_admitted(detail::Assigned& assigned, const TaskWait& wait,
                                        HeldCall held) {
    held.key_read = true;  // the handler has looked for this name, so no other record may answer it
    const Award award = assigned.assignment.award;
    const auto decision = std::make_shared<AdmitReport>();
    auto asked =
        end(assigned,
            detail::as_task_report(
                calls::admit_calls(award, assigned.path->request_for(std::move(held))), decision));
    auto send_last = [=, report = assigned.report, made = assigned.choices->take(),
                      wait = wait](const Result<TaskReport>& answer) mutable {
        if (!answer) return report(calls::fail(award, answer.error().message, true));
        if (decision->admitted.empty())
            return report(detail::stop_request(award, decision->stop.value_or(Divergence())));
        wait.name = decision->admitted.front().recorded;
        if (made) made->choices.back().name = wait.name;
        return report(calls::suspend_until(award, wait, made));
    };
    if (!detail::inside_handler()) return send_last(asked.wait(std::chrono::minutes(1)));
    const auto call = std::make_shared<detail::Call>(assigned.inbox, false);
    const auto counts = std::make_shared<bool>();
    asked.then([=](const Result<TaskReport>& answer) mutable {
        send_last(answer).then([=](const Result<TaskReport>& last) {
            *counts = last && last->counts;
            last ? call->answer(Bytes(1)) : call->fail(last.error());
        });
    });
    return {call, [=](ByteView, Duration) -> Result<TaskReport> { return TaskReport{*counts}; }};
}

// These block instead of waiting, so a step runs to its end in one call.
class BlockingSteps final : public detail::StepHost {
public:
    explicit BlockingSteps(detail::Assigned& assigned) : assigned_(assigned) {}

    // It waits without a deadline, because the node responds only when it has a quorum.
    co::Async<Result<TaskReport>> report(calls::Request<TaskReport> request,
                                         std::function<void()> on_slow) override {
        auto pending = assigned_.report(std::move(request));
        while (!pending.ready()) {
            static_cast<void>(pending.wait(slow_after));
            if (!pending.ready()) on_slow();
        }
        co_return pending.wait();
    }

    co::Async<Result<std::unique_ptr<detail::LockLease>>> hold(
        std::string key, std::function<void()> on_slow) override {
        const Duration slow_at = time() + slow_after;
        co_return detail::hold_in_thread(assigned_.leasing, key, [&] {
            if (time() >= slow_at) on_slow();
        });
    }

    void send(calls::Request<TaskReport> request) override {
        static_cast<void>(assigned_.report(std::move(request)));
    }

    co::Async<> pause(Duration time) override { co_return std::this_thread::sleep_for(time); }

    [[nodiscard]] Duration time() const override { return detail::since_boot(); }

    [[nodiscard]] const CallContext& context() const override { return current_context(); }

private:
    detail::Assigned& assigned_;
};

Result<detail::StepRunner*> runner_for(detail::Assigned& assigned, const std::string& method,
                                       const std::string& name) {
    if (detail::inside_handler()) {
        return failure(ErrorCode::would_deadlock, "would_deadlock",
                       method + " blocks, so it cannot run inside a handler",
                       "move the task to one of your own threads");
    }
    assigned.note_need_of_key(name);
    if (const auto lack = assigned.lack_of_replay()) return tl::unexpected(*lack);
    if (!assigned.steps) {
        assigned.steps = std::make_unique<detail::StepRunner>(
            assigned, std::make_unique<BlockingSteps>(assigned));
    }
    return assigned.steps.get();
}

template <class T>
T run_to_its_end(co::Async<T> work) {
    detail::Nested nested(std::move(work));
    nested.start_on(nullptr).resume();
    return nested.await_resume();
}

}  // namespace

Task::Task(std::unique_ptr<detail::Assigned> assigned) : assigned_(std::move(assigned)) {}

Task::Task(Task&&) noexcept = default;

Task& Task::operator=(Task&& other) noexcept {
    std::swap(assigned_, other.assigned_);
    return *this;
}

Task::~Task() {
    if (!assigned_ || assigned_->ended) return;
    auto* handling = detail::TaskHandling::current();
    if (handling != nullptr && std::uncaught_exceptions() > 0) {
        handling->keep(Task(std::move(assigned_)));
    } else {
        static_cast<void>(
            fail(handling == nullptr ? "the program dropped the task" : handling->reason()));
    }
}

const Award& Task::award() const {
    return assigned_->assignment.award;
}

const std::string& Task::skill() const {
    return assigned_->assignment.skill;
}

const Assignment& Task::assignment() const {
    return assigned_->assignment;
}

const Value& Task::payload() const {
    return assigned_->assignment.payload;
}

const std::string& Task::key() const {
    return assigned_->assignment.key;
}

const std::string& Task::trace() const {
    return assigned_->assignment.trace;
}

const std::string& Task::traceparent() const {
    return assigned_->assignment.traceparent;
}

std::uint32_t Task::attempt() const {
    return assigned_->assignment.attempt;
}

std::chrono::nanoseconds Task::deadline() const {
    return assigned_->assignment.deadline;
}

std::chrono::nanoseconds Task::run_limit() const {
    return assigned_->assignment.run_limit;
}

const std::string& Task::agent() const {
    return assigned_->assignment.agent;
}

const std::optional<Bid>& Task::bid() const {
    return assigned_->assignment.bid;
}

bool Task::behind() const {
    return assigned_->assignment.behind;
}

std::chrono::nanoseconds Task::deadline_left() const {
    return assigned_->assignment.deadline_left;
}

TaskStop Task::stopped() const {
    const TaskStop why = *assigned_->stop;
    return why == TaskStop::none && assigned_->blocks->has_lost_lease() ? TaskStop::lost : why;
}

Pending<TaskReport> Task::finish(const Value& result) {
    auto call = assigned_->finish_request(result);
    if (!call.call) return detail::failed_call<TaskReport>(assigned_->inbox, call.call.error());
    if (auto notice = assigned_->result_notice(); notice && !assigned_->ended)
        static_cast<void>(assigned_->report(std::move(*notice)));
    return end(*assigned_, std::move(call));
}

Pending<TaskReport> Task::fail(const std::string& reason, bool retry) {
    return end(*assigned_, assigned_->failure_request({reason, retry}));
}

Pending<TaskReport> Task::fail(const std::string& reason, std::chrono::nanoseconds retry_after) {
    return end(*assigned_, assigned_->failure_request({reason, true, retry_after}));
}

Pending<TaskReport> Task::decline(const std::string& reason) {
    return end(*assigned_, assigned_->decline_request(reason));
}

Pending<TaskReport> Task::hand_back() {
    return end(*assigned_, calls::hand_back(award()));
}

Award Task::release() {
    assigned_->ended = true;
    return award();
}

Pending<TaskReport> Task::progress(const std::string& note) {
    return assigned_->report(calls::progress(award(), note));
}

std::optional<Value> Task::recorded(const std::string& name) const {
    const std::string stored = assigned_->path->recorded_name(name);
    const std::vector<TaskStep>& all = assigned_->assignment.steps;
    const auto found = std::ranges::find(all, stored, &TaskStep::name);
    if (found == all.end()) return std::nullopt;
    assigned_->path->note_read(stored);
    if (auto notice = assigned_->skip_notice(stored))
        static_cast<void>(assigned_->report(std::move(*notice)));
    assigned_->blocks->note_replayed(stored);
    assigned_->choices->note_replay();
    assigned_->choices->note_outcome(*found);
    return found->value;
}

const std::vector<TaskStep>& Task::steps() const {
    assigned_->choices->note_replay();
    assigned_->choices->note_listing();
    assigned_->path->note_all_read();
    return assigned_->assignment.steps;
}

const Value& Task::saved() const {
    assigned_->choices->note_replay(true);
    assigned_->path->note_saved_read();
    return assigned_->assignment.saved;
}

const std::optional<TaskReplay>& Task::replay() const {
    return assigned_->assignment.replay;
}

const std::vector<TaskStep>& Task::inputs() const {
    return assigned_->assignment.inputs;
}

const std::vector<std::string>& Task::feedback() const {
    return assigned_->assignment.feedback;
}

Result<Value> Task::step(const std::string& name, const StepFunction& function,
                         const StepOptions& options) {
    const auto runner = runner_for(*assigned_, "Task::step", name);
    if (!runner) return tl::unexpected(runner.error());
    const auto try_once = [&](StepTry attempt, CallContext context) -> co::Async<Result<Value>> {
        const TraceScope scope(std::move(context));
        co_return function(attempt);
    };
    return run_to_its_end((*runner)->step({name, try_once, options}));
}

Result<TaskStep> Task::wait(const TaskWait& wait) {
    const auto runner = runner_for(*assigned_, "Task::wait", wait.name);
    if (!runner) return tl::unexpected(runner.error());
    return run_to_its_end((*runner)->wait(wait));
}

tl::unexpected<Error> Task::raise(const std::string& name) {
    const auto runner = runner_for(*assigned_, "Task::raise", name);
    return runner ? (*runner)->raise(name) : tl::unexpected(runner.error());
}

Result<std::uint64_t> Task::fence(const std::string& name) {
    const auto runner = runner_for(*assigned_, "Task::fence", name);
    if (!runner) return tl::unexpected(runner.error());
    return run_to_its_end((*runner)->fence(name));
}

std::string Task::step_key(const std::string& name) const {
    assigned_->path->note_key_read(name);
    const std::string stored = assigned_->path->recorded_name(name);
    const std::optional<TaskReplay>& earlier = replay();
    return earlier ? starling::step_key(award().task, *earlier, stored).key
                   : award().task + '/' + stored;
}

Result<std::string> Task::step_key(const std::string& name, WithMesh) const {
    if (const auto lack = assigned_->lack_of_replay()) return tl::unexpected(*lack);
    return replay()->mesh + '/' + step_key(name);
}

Pending<TaskReport> Task::end_block(const std::string& name, const Value& value) {
    if (const auto lack = assigned_->lack_of_replay()) {
        return detail::failed_call<TaskReport>(assigned_->inbox, *lack);
    }
    return assigned_->report(assigned_->end_block_request(name, value));
}

Pending<TaskReport> Task::record(const std::string& name, const Value& value) {
    // The effect has happened, so its record is never held.
    const std::string stored = assigned_->path->recorded_name(name);
    assigned_->path->note_read(stored);
    note_call_began(*assigned_, stored, TaskStepKind::step);
    const auto choices = assigned_->choices->take();
    assigned_->choices->note_outcome({stored});
    assigned_->note_need_of_key(stored);
    return assigned_->report(calls::record_step(award(), stored, value, choices));
}

Pending<TaskReport> Task::report_usage(const ModelUsage& usage) {
    return assigned_->report(calls::report_usage(award(), usage));
}

Pending<TaskReport> Task::save(const Value& value) {
    assigned_->note_need_of_key({});
    return assigned_->report(calls::save_task(award(), value, assigned_->choices->take()));
}

Pending<TaskReport> Task::suspend(const TaskWait& wait) {
    TaskWait renamed = wait;
    const auto held = assigned_->path->reach(wait.name, &wait);
    renamed.name = assigned_->path->recorded_name(wait.name);
    const auto reopening = assigned_->blocks->wait_before(renamed.name);
    if (const auto failure = reopening ? std::nullopt : assigned_->blocks->interruption()) {
        return end(*assigned_, calls::fail_run(award(), *failure, assigned_->choices->take()));
    }
    const TaskWait& first = reopening ? *reopening : renamed;  // the next run repeats this call
    note_call_began(*assigned_, first.name, first.kind, detail::mark_of(first));
    if (held && !reopening && !assigned_->ended && StepOptions().check(renamed.name))
        return suspend_if_admitted(*assigned_, renamed, *held);
    auto call = calls::suspend_until(award(), first, assigned_->choices->take());
    if (!call.call) return detail::failed_call<TaskReport>(assigned_->inbox, call.call.error());
    return end(*assigned_, std::move(call));
}

}  // namespace starling
