// An agent: a program beside a node that acts on what happens in the mesh.
//
//   on_start ──> on_change | on_member | on_task | answers | timers | external results ──> gone
//
//   struct Greeter : starling::Agent {
//       void on_start(starling::Ctx& c) override { c.put("greeting", "hello"); }
//   };
//   starling::run(node, greeter);             on a real node (run_agent.hpp)
//   world.spawn<Greeter>(3);                  in a simulated mesh (sim.hpp)
//
// Promises, the same on a real node and in a simulated mesh:
//   P1  Handlers run one at a time, and none runs inside a call of Ctx.  A handler must not block.
//   P2  on_start runs first, once the node is ready.
//   P3  Each `then` is called once, with the answer or the error that Node gives (node.hpp), unless
//       the agent ends before.  Answers come in the order in which the node gave them, items of a
//       stream in the order of the stream.  An error found before the node is asked, such as a
//       value that is too long, may come before or after the answers to earlier calls.
//   P4  A timer fires when its time has passed or later, never sooner.
//   P5  When a process ends, its agent ends too.  The next process begins with a fresh agent, which
//       knows only what is in the mesh.
//   P6  An external call ends once: with its result, or with timed_out and Changed::unknown.
//
// In a simulated mesh handlers take no time, so that no stream ever lags.
//
// Not thread safe: agent and Ctx belong to the one thread that runs them.
#pragma once

#include <starling/calls.hpp>
#include <starling/decision.hpp>
#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/member.hpp>
#include <starling/register.hpp>
#include <starling/request.hpp>
#include <starling/state.hpp>
#include <starling/task.hpp>
#include <starling/trace.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

namespace starling {

namespace detail {
class AgentPlace;
class Scheduler;
}  // namespace detail

class Agent;

// Takes the answer to a call.  If it is empty, a failure is logged.
template <class T>
using Then = std::function<void(Result<T>)>;

// Does the work of an external call: asks a model, a tool, a service.  It may block.  On a real
// node several threads may call it at once.  The agent gets its errors unchanged.
using External = std::function<Result<Value>(const Value& payload)>;

// A task that the agent runs now: end it with Ctx::finish or Ctx::fail.  When its run limit passes
// without an end, the task is given to another worker.
struct Assignment {
    Award award;
    std::string skill;
    Value payload;
    std::string key;
    std::string trace;
    std::uint32_t attempt = 1;                 // 1 for the first
    std::chrono::nanoseconds deadline{};       // from its offer; zero: none
    std::chrono::nanoseconds run_limit{};      // of this attempt
    std::string agent{};                       // who offered it
    std::chrono::nanoseconds deadline_left{};  // when this attempt began; zero: none
    // This node cannot read everything that the offering node could: see Task::behind.
    bool behind = false;
    std::optional<Bid> bid{};   // with which this worker won; empty: the worker does not bid
    std::string traceparent{};  // the cause of the calls that are made for this attempt

    // What earlier runs have left: see the functions of Task with the same names.
    std::vector<TaskStep> steps{};
    Value saved{};
    std::vector<TaskStep> inputs{};
    std::vector<std::string> feedback{};
    std::optional<TaskReplay> replay{};
};

// Names a stream or a timer of one agent.
using StreamId = std::uint64_t;
using TimerId = std::uint64_t;

// Random numbers for choices and jitter.  In a simulated mesh they follow from its seed: draw from
// nothing else there.  On a real node the system seeds them.
class STARLING_EXPORT Random {
public:
    explicit Random(std::uint64_t seed, std::uint64_t stream = 0) : seed_(seed), stream_(stream) {}

    [[nodiscard]] std::uint64_t next();

    // Uniform in [0, bound); zero for bound 0.
    [[nodiscard]] std::uint64_t below(std::uint64_t bound);

    // Uniform in [low, high], both included; `low` when `high` is not above it.
    [[nodiscard]] std::chrono::nanoseconds between(std::chrono::nanoseconds low,
                                                   std::chrono::nanoseconds high);

    // True with probability parts / whole.
    [[nodiscard]] bool chance(std::uint64_t parts, std::uint64_t whole);

private:
    std::uint64_t seed_;
    std::uint64_t stream_;
    std::uint64_t drawn_ = 0;
};

// Everything that an agent can do.  Valid as long as its agent: callbacks may keep a reference to
// it.
class STARLING_EXPORT Ctx {
public:
    using Time = std::chrono::nanoseconds;
    static constexpr Time agreement_timeout = std::chrono::seconds(4);

    Ctx(detail::AgentPlace& place, Agent& agent) : place_(place), agent_(agent) {}

    Ctx(const Ctx&) = delete;
    Ctx& operator=(const Ctx&) = delete;

    // Time since this machine booted: use it for differences only.
    [[nodiscard]] Time now() const { return since_boot(); }

    [[nodiscard]] Random& random();
    [[nodiscard]] const std::string& node() const;  // 64 hexadecimal digits

    // Makes any call of namespace starling::calls: see request.hpp.
    template <class T>
    void ask(calls::Request<T> request, std::type_identity_t<Then<T>> then = {}) {
        start_call(std::move(request.call), reader(std::move(request.read), std::move(then)));
    }

    // Gives each answer of the stream to `handler`, until end() is called or an error comes. A
    // stream lags as in Node::follow.
    template <class T>
    StreamId follow(calls::Stream<T> stream, std::type_identity_t<Then<T>> handler) {
        Then<T> traced = [this, handler = std::move(handler)](Result<T> item) {
            if (item) context_ = detail::context_for(*item, context_);
            if (handler) return handler(std::move(item));
            if (!item) log_failure(item.error());
        };
        return open_stream(std::move(stream.call),
                           reader(std::move(stream.read), std::move(traced)));
    }

    // ---- causes: see trace.hpp. A handler begins with the context of the task, event, message or
    // change that it handles. A `then` or a timer continues the context in which it was set up.
    [[nodiscard]] const CallContext& context() const { return context_; }

    // It holds for the calls that follow in the same handler.
    void set_context(CallContext context) { context_ = std::move(context); }

    // ---- state: as in node.hpp
    void write(const std::vector<WriteStep>& steps, const WriteOptions& options = {},
               Then<Written> then = {});
    void put(const std::string& key, const Value& value, Then<Written> then = {});
    void del(const std::string& key, Then<Written> then = {});
    void add(const std::string& key, std::int64_t amount, Then<Written> then = {});
    void insert(const std::string& key, const Value& element, Then<Written> then = {});
    void remove(const std::string& key, const Value& element, Then<Written> then = {});
    void get(const std::string& key, Then<EntryPage> then);
    void list(const std::string& prefix, Then<EntryPage> then, const std::string& after = {},
              std::uint32_t max = 996);

    // Items come to Agent::on_change until the stream or the agent ends.
    StreamId watch(const std::string& prefix);
    StreamId watch_members();  // to Agent::on_member
    void end(StreamId stream);

    // ---- agreement: as in node.hpp
    void register_get(const std::string& name, Then<RegisterState> then,
                      Time timeout = agreement_timeout);
    void register_cas(const std::string& name, const std::optional<Value>& value,
                      const CasOptions& options, Then<RegisterState> then);
    void register_settle(const std::string& name, const std::string& operation,
                         Then<RegisterState> then, Time timeout = agreement_timeout);
    void lease_acquire(const std::string& name, const std::string& holder, Time term,
                       Then<Lease> then, Time timeout = agreement_timeout);
    void lease_renew(const std::string& name, std::uint64_t fence, Time term, Then<Lease> then,
                     Time timeout = agreement_timeout);
    void lease_release(const std::string& name, std::uint64_t fence, Then<Lease> then = {},
                       Time timeout = agreement_timeout);
    void lease_show(const std::string& name, Then<Lease> then, Time timeout = agreement_timeout);
    void propose(const Proposal& proposal, Then<Decision> then, Time timeout = agreement_timeout);
    void vote(const std::string& name, const Ballot& ballot, Then<Decision> then = {},
              Time timeout = agreement_timeout);
    void decision(const std::string& name, Until until, Then<Decision> then,
                  Time timeout = agreement_timeout);

    // ---- work: as in node.hpp.  `finished` gets id, state, winner and result once the task has
    // ended, if this process still lives then.  To be sure of the result, offer the task again with
    // the same key, or ask for it with task().
    void offer(const TaskOffer& task, Then<TaskInfo> acknowledged = {},
               Then<TaskInfo> finished = {});

    // Assignments come to Agent::on_task, orders to leave one to Agent::on_stop.
    StreamId serve(const ServeOptions& options);
    void finish(const Award& award, const Value& result, Then<TaskReport> then = {});
    void fail(const Award& award, const std::string& reason, bool retry = true,
              Then<TaskReport> then = {});
    void fail(const Award& award, const std::string& reason, Time retry_after,
              Then<TaskReport> then = {});
    void progress(const Award& award, const std::string& note, Then<TaskReport> then = {});
    void task(const std::string& id, Then<TaskInfo> then);
    void cancel(const std::string& id, const std::string& reason, Then<TaskInfo> then = {});

    // ---- time and the world outside
    TimerId after(Time time, std::function<void()> then);
    void cancel_timer(TimerId timer);

    // Calls the External that the agent's host registered under this name.  At most 64 calls of an
    // agent are under way at once.  Errors: external_unknown, value_too_long (payload or result
    // over 64 KiB), externals_waiting, timed_out, external_threw, or the External's own.
    void call(const std::string& name, const Value& payload, Time timeout, Then<Value> then);

    // Reports that something happened, such as an effect outside the mesh.  Rules of a simulated
    // mesh see it (View); a real node hands it to RunOptions::on_note.
    void note(const std::string& name, const Value& value);

    // Reports a failure that nothing handles: to the node's log, or else to standard error. A
    // simulation counts it in its report.
    void log_failure(const Error& error);

    // Ends the agent after this handler; no other handler runs.
    void stop();

private:
    friend class detail::Scheduler;

    using Reply = Result<std::vector<std::uint8_t>>;
    using OnReply = std::function<void(const Reply&)>;

    template <class T>
    OnReply reader(detail::ReadAnswer<T> read, Then<T> then) {
        return [this, read = std::move(read), then = std::move(then)](const Reply& reply) {
            Result<T> answer = reply ? read(*reply, now()) : tl::unexpected<Error>(reply.error());
            if (then) return then(std::move(answer));
            if (!answer) log_failure(answer.error());
        };
    }

    void start_call(Result<detail::EncodedCall> call, OnReply on_reply);
    StreamId open_stream(Result<detail::EncodedCall> call, OnReply on_reply);
    [[nodiscard]] Time since_boot() const;

    detail::AgentPlace& place_;
    Agent& agent_;
    CallContext context_;
};

class STARLING_EXPORT Agent {
public:
    Agent() = default;
    Agent(const Agent&) = delete;
    Agent& operator=(const Agent&) = delete;
    virtual ~Agent() = default;

    virtual void on_start(Ctx& c) = 0;

    virtual void on_change(Ctx& /*c*/, const StateChange& /*change*/) {}

    virtual void on_member(Ctx& /*c*/, const MemberEvent& /*event*/) {}

    virtual void on_task(Ctx& /*c*/, const Assignment& /*task*/) {}

    // Leave this task: no report under this award counts any more.  End the task all the same, so
    // that the worker becomes free.
    virtual void on_stop(Ctx& /*c*/, const Award& /*award*/, TaskStop /*why*/) {}

    // A stream could not be opened, or it ended by itself.  Errors: worker_refused, node_closed.
    virtual void on_error(Ctx& c, const Error& error) { c.log_failure(error); }
};

}  // namespace starling
