// The worker and the offer of starling/co_task.hpp. They use only a Ctx, so they can be simulated.
#include "base/characters.hpp"
#include "node/calls/work.hpp"
#include "node/client/agent_place.hpp"
#include "node/client/bidder.hpp"
#include "node/client/coroutine_warnings.hpp"
#include "node/client/questions.hpp"
#include "node/client/scheduler.hpp"
#include "runtime/api/step_runner.hpp"
#include <starling/co_task.hpp>

#include <algorithm>
#include <list>
#include <utility>

namespace starling::detail {
namespace {

class AwaitedLease final : public LockLease {
public:
    AwaitedLease(Ctx& c, co::Items<Lease> renewals, const Lease& grant,
                 std::function<void()> on_lost)
        : fence_(grant.fence),
          follower_(c, follow(std::move(renewals), grant.remaining, std::move(on_lost))) {}

    [[nodiscard]] std::uint64_t fence() const override { return fence_; }

    [[nodiscard]] bool is_lost() const override { return is_lost_; }

private:
    co::Async<> follow(co::Items<Lease> renewals, Duration left, std::function<void()> on_lost) {
        const auto next = [&renewals] { return renewals.next(); };
        while (true) {
            const auto lease = STARLING_AWAIT(co::timeout(left, next));
            if (!won(lease)) break;
            left = lease->remaining;
        }
        is_lost_ = true;
        on_lost();
    }

    std::uint64_t fence_;
    bool is_lost_ = false;
    StrandOwner follower_;
};

class SlownessAlarm {
public:
    SlownessAlarm(Ctx& c, std::function<void()> on_slow)
        : c_(c), timer_(c.after(StepHost::slow_after, std::move(on_slow))) {}

    SlownessAlarm(const SlownessAlarm&) = delete;
    SlownessAlarm& operator=(const SlownessAlarm&) = delete;

    ~SlownessAlarm() { c_.cancel_timer(timer_); }

private:
    Ctx& c_;
    TimerId timer_;
};

class AwaitedSteps final : public StepHost {
public:
    AwaitedSteps(Ctx& c, std::function<void()> on_lease_lost)
        : c_(c), on_lease_lost_(std::move(on_lease_lost)) {}

    co::Async<Result<TaskReport>> report(calls::Request<TaskReport> request,
                                         std::function<void()> on_slow) override {
        const SlownessAlarm alarm(c_, std::move(on_slow));
        co_return STARLING_AWAIT(std::move(request));
    }

    co::Async<Result<std::unique_ptr<LockLease>>> hold(std::string key,
                                                       std::function<void()> on_slow) override {
        const SlownessAlarm alarm(c_, std::move(on_slow));
        const co::Items leases(c_, lock_lease_stream(key));
        const Result<Lease> grant = co_await shielded(leases.next());
        if (!grant) co_return tl::unexpected<Error>(grant.error());
        if (!grant->won()) co_return failure(ErrorCode::conflict, "not_applied", "it is taken");
        co_return std::unique_ptr<LockLease>(
            std::make_unique<AwaitedLease>(c_, leases, *grant, on_lease_lost_));
    }

    void send(calls::Request<TaskReport> request) override { c_.ask(std::move(request)); }

    co::Async<> pause(Duration time) override { co_await shielded(co::sleep(time)); }

    [[nodiscard]] Duration time() const override { return c_.now(); }

    [[nodiscard]] const CallContext& context() const override { return c_.context(); }

private:
    Ctx& c_;
    std::function<void()> on_lease_lost_;
};

// The function has a job of its own, which carries the step's context and can be cancelled.
co::Async<Result<Value>> try_in_job(Ctx& c, StepCoroutine& function, StepTry attempt,
                                    CallContext context) {
    auto work = function(attempt);
    if (attempt.run_limit > Duration{}) work = co::timeout(attempt.run_limit, std::move(work));
    const CallContext outer = c.context();
    c.set_context(std::move(context));
    const auto job = co::spawn(c, std::move(work));
    c.set_context(outer);
    co_return co_await shielded(job);
}

// A node that is overloaded or lacks a quorum is no fault of the task, so that uses no attempt.
RunFailure run_failure_of(const Error& error) {
    RunFailure failure{.reason = error.message};
    if (error.code == ErrorCode::overloaded || error.code == ErrorCode::no_quorum)
        failure.retry_after = std::chrono::seconds{1};
    return failure;
}

// The id of the task whose handler runs now, or has spawned the job that does. Otherwise empty.
std::string enclosing_task(Ctx& c) {
    const Strand* strand = Scheduler::of(c).running();
    while (strand != nullptr && strand->task.empty()) strand = strand->parent.get();
    return strand == nullptr ? std::string() : strand->task;
}

}  // namespace

// One assignment, from the start of its handler to its last report.
class CoroutineRun {
public:
    CoroutineRun(Ctx& c, Assignment assignment, TaskCoroutine& handler)
        : c_(c), run_{std::move(assignment)}, attendant_(c, attend(handler)) {}

    [[nodiscard]] bool is_over() const { return attendant_.is_over(); }

    void stop(const Award& award, TaskStop why) {
        const Award& own = run_.assignment.award;
        if (own.task != award.task || own.epoch != award.epoch) return;
        leave({.reason = "the handler was stopped: " + std::string(starling::name_of(why))});
    }

private:
    friend class co::Task;

    void leave(RunFailure failure) {
        if (!failure_) failure_ = std::move(failure);
        handler_.cancel(coroutine_cancelled());
    }

    // These do not return if they end the run.
    co::Async<> fail(RunFailure failure) {
        leave(std::move(failure));
        co_await co::sleep(Duration{});
    }

    co::Async<> leave_if_over() {
        if (steps_.is_over()) STARLING_AWAIT(fail({"the run of the task no longer counts"}));
    }

    // A handler that ignored such an error would finish without the step or the wait.
    co::Async<> refuse(const Error& error) {
        return fail({error.name + ": " + error.message + "; " + error.hint, false});
    }

    co::Async<> admit_step() {
        if (const auto lack = run_.lack_of_replay()) STARLING_AWAIT(refuse(*lack));
        if (handler_.is_running()) co_return;
        STARLING_AWAIT(
            refuse({ErrorCode::invalid, "step_malformed",
                    "a step or a wait cannot begin inside a job, a timeout, a lock or a step",
                    "await it in the handler itself, and move those inside the step"}));
    }

    co::Async<> attend(TaskCoroutine& handler) {
        Scheduler::of(c_).name_task(run_.assignment.award.task);
        const auto outcome = new_outcome<Value>();
        if (!failure_) handler_ = StrandOwner(c_, perform_into<Value>(outcome, handler(task_)));
        try {
            co_await shielded(handler_.join());
        } catch (const tl::bad_expected_access<Error>& thrown) {
            leave(run_failure_of(thrown.error()));
        } catch (...) {
            leave({.reason = text_of_exception()});
        }
        run_.blocks->drop_leases();
        if (run_.ended || (!failure_ && !outcome->has_value())) co_return;
        if (!failure_) STARLING_AWAIT(finish(std::move(outcome->value())));
        if (!failure_) co_return;
        const auto report = STARLING_AWAIT(run_.failure_request(*failure_));
        if (report) co_return;
        c_.log_failure(report.error());
        if (report.error().changed == Changed::no)
            c_.ask(run_.plain_failure_request(report.error()));
    }

    // A result that the node refuses fails the attempt.
    co::Async<> finish(Result<Value> result) {
        if (!result) co_return leave(run_failure_of(result.error()));
        if (auto notice = run_.result_notice()) c_.ask(std::move(*notice));
        const auto report = STARLING_AWAIT(run_.finish_request(*result));
        failure_.reset();  // a notice to stop has come too late
        if (report) co_return;
        c_.log_failure(report.error());
        if (report.error().changed == Changed::no) leave({.reason = report.error().message});
    }

    Ctx& c_;
    TaskRun run_;
    StepRunner steps_{run_, std::make_unique<AwaitedSteps>(
                                c_, [this] { leave({"the lease of a lock was lost"}); })};
    co::Task task_{*this};
    std::optional<RunFailure> failure_;
    StrandOwner attendant_;
    StrandOwner handler_;
};

co::Async<Result<void>> serve_coroutines(ServeOptions options, TaskCoroutine handler) {
    Ctx* c = co_await shielded(own_ctx());
    const auto request = serve_request(Scheduler::of(*c).place().lock()->with_build(options));
    calls::Stream<node::AssignmentNews> stream{
        request.map([](const auto& ask) { return EncodedCall{node::request_bytes(ask)}; }),
        [](ByteView body, Duration) { return decoded_answer<node::AssignmentNews>(body); }};
    const co::Items assignments(*c, std::move(stream));
    std::list<CoroutineRun> runs;
    while (true) {
        auto news = co_await shielded(assignments.next());
        if (!news) {
            c->log_failure(news.error());
            co_return tl::unexpected<Error>(news.error());
        }
        runs.remove_if([](const CoroutineRun& run) { return run.is_over(); });
        c->set_context({news->assignment.traceparent, options.agent});
        if (news->bid_request) {
            if (const auto bid = run_bidder(options, *news->bid_request)) c->ask(request_of(*bid));
        } else if (news->stop == TaskStop::none) {
            runs.emplace_back(*c, std::move(news->assignment), handler);
        } else {
            for (CoroutineRun& run : runs) run.stop(news->assignment.award, news->stop);
        }
    }
}

co::Async<Result<Value>> result_of_offer(TaskOffer offer, co::Time wait) {
    Ctx* c = co_await shielded(own_ctx());
    if (offer.within.empty()) offer.within = enclosing_task(*c);
    // For the node, zero means no limit. Here it is a time that has passed already.
    const Duration shortest = std::chrono::milliseconds{1};
    const Duration limit =
        wait == co::Time::max() ? Duration{} : std::max<Duration>(wait, shortest);
    const co::Items states(*c, calls::offer_and_wait(offer, limit));
    const auto acknowledged = co_await shielded(states.next());
    if (!acknowledged) co_return tl::unexpected<Error>(acknowledged.error());
    const auto task = co_await shielded(states.next());
    if (!task) co_return tl::unexpected<Error>(task.error());
    if (task->state == TaskState::done) co_return task->result.value_or(Value());
    const std::string why = printable(task->why.substr(0, task->why.find('\n')));
    if (task->state == TaskState::cancelled) {
        co_return failure(ErrorCode::failed, "task_cancelled",
                          "task " + task->id + " was cancelled" + (why.empty() ? "" : ": " + why),
                          "starling task show " + task->id, Changed::yes);
    }
    co_return failure(ErrorCode::failed, "dead_lettered",
                      "task " + task->id + " was dead-lettered: " + why,
                      "starling dead requeue " + task->id, Changed::yes);
}

}  // namespace starling::detail

namespace starling::co {

const Assignment& Task::assignment() const {
    return run_.run_.assignment;
}

Ctx& Task::ctx() const {
    return run_.c_;
}

Async<Result<Value>> Task::run_step(std::string name, detail::StepCoroutine function,
                                    StepOptions options, detail::ResultCheck check) {
    STARLING_AWAIT(run_.admit_step());
    const auto try_once = [&](StepTry attempt, CallContext context) {
        return detail::try_in_job(ctx(), function, std::move(attempt), std::move(context));
    };
    auto value =
        STARLING_AWAIT(run_.steps_.step({std::move(name), try_once, options, std::move(check)}));
    STARLING_AWAIT(run_.leave_if_over());
    co_return value;
}

Async<Result<TaskStep>> Task::wait(TaskWait wait) {
    STARLING_AWAIT(run_.admit_step());
    auto ended = STARLING_AWAIT(run_.steps_.wait(std::move(wait)));
    STARLING_AWAIT(run_.leave_if_over());
    if (!ended) STARLING_AWAIT(run_.refuse(ended.error()));
    const Value error = stored_failure(*ended);
    if (!error.is_null()) co_return tl::unexpected(replayed_error(error));
    co_return ended;
}

Async<Result<TaskReport>> Task::end_block(std::string name, Value value) {
    STARLING_AWAIT(run_.admit_step());
    auto report = STARLING_AWAIT(run_.steps_.end_block(std::move(name), std::move(value)));
    STARLING_AWAIT(run_.leave_if_over());
    co_return report;
}

tl::unexpected<Error> Task::raise(const std::string& name) {
    return run_.steps_.raise(name);
}

Result<std::uint64_t> Task::fence(const std::string& name) const {
    return run_.run_.blocks->fence(run_.run_.path->recorded_name(name));
}

Async<> Task::fail(RunFailure failure) {
    return run_.fail(std::move(failure));
}

}  // namespace starling::co
