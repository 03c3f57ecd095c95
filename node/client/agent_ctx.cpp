#include "base/rng.hpp"
#include "node/calls/call.hpp"
#include "node/calls/work.hpp"
#include "node/client/agent_place.hpp"
#include "node/client/bidder.hpp"
#include "node/client/questions.hpp"
#include "node/kit/public_values.hpp"
#include <starling/calls.hpp>

#include <exception>
#include <memory>
#include <utility>

namespace starling {
namespace detail {

Error external_unknown(const std::string& name) {
    return {
        ErrorCode::not_found, "external_unknown", "no External is registered for calls to " + name,
        "register an External of this name with the agent's node or simulated world", Changed::no};
}

Error externals_waiting() {
    return {ErrorCode::overloaded, "externals_waiting",
            "the agent has " + std::to_string(externals_max) + " external calls in flight",
            "wait for results before calling more", Changed::no};
}

Error external_timed_out(const std::string& name, Duration timeout) {
    return {ErrorCode::unknown, "timed_out",
            name + " did not respond within " + std::to_string(count_ms(timeout)) + " ms",
            "retry the call if it is idempotent", Changed::unknown};
}

Result<Value> answer_of(const External& external, const Value& payload) {
    const auto threw = [](const std::string& what) {
        return failure(ErrorCode::failed, "external_threw", "the External threw " + what,
                       "return an Error from the External instead", Changed::unknown);
    };
    try {
        Result<Value> answer = external(payload);
        if (!answer) return answer;
        const auto bytes = packed(*answer);
        if (!bytes) return tl::unexpected<Error>(bytes.error());
        return answer;
    } catch (const std::exception& exception) {
        return threw(exception.what());
    } catch (...) {
        return threw("an object that is not a std::exception");
    }
}

}  // namespace detail

std::uint64_t Random::next() {
    return draw(seed_, stream_, drawn_++);
}

std::uint64_t Random::below(std::uint64_t bound) {
    if (bound == 0) return 0;
    const std::uint64_t skewed = (0 - bound) % bound;  // so many numbers would come too often
    std::uint64_t number = next();
    while (number < skewed) number = next();
    return number % bound;
}

std::chrono::nanoseconds Random::between(std::chrono::nanoseconds low,
                                         std::chrono::nanoseconds high) {
    if (high <= low) return low;
    const auto span = static_cast<std::uint64_t>((high - low).count());
    return low + std::chrono::nanoseconds(static_cast<std::int64_t>(below(span + 1)));
}

bool Random::chance(std::uint64_t parts, std::uint64_t whole) {
    return below(whole) < parts;
}

Ctx::Time Ctx::since_boot() const {
    return place_.clock().time_since_epoch();
}

void Ctx::start_call(Result<detail::EncodedCall> call, OnReply on_reply) {
    if (!call) {
        return place_.post(
            [this, context = context_, on_reply = std::move(on_reply), error = call.error()] {
                context_ = context;
                on_reply(tl::unexpected<Error>(error));
            });
    }
    place_.call(
        node::with_context(context_, std::move(call->bytes)),
        [this, context = context_, on_reply = std::move(on_reply)](const Reply& reply, bool) {
            context_ = context;
            on_reply(reply);
        });
}

StreamId Ctx::open_stream(Result<detail::EncodedCall> call, OnReply on_reply) {
    if (!call) {
        start_call(std::move(call), std::move(on_reply));
        return 0;
    }
    return place_.open_stream(
        node::with_context(context_, std::move(call->bytes)),
        [this, context = context_, on_reply = std::move(on_reply)](const Reply& reply, bool) {
            context_ = context;
            on_reply(reply);
        });
}

Random& Ctx::random() {
    return place_.random();
}

const std::string& Ctx::node() const {
    return place_.node_text();
}

// ---------------------------------------------------------------- state

void Ctx::write(const std::vector<WriteStep>& steps, const WriteOptions& options,
                Then<Written> then) {
    ask(calls::write(steps, options), std::move(then));
}

void Ctx::put(const std::string& key, const Value& value, Then<Written> then) {
    ask(calls::set(key, value), std::move(then));
}

void Ctx::del(const std::string& key, Then<Written> then) {
    ask(calls::del(key), std::move(then));
}

void Ctx::add(const std::string& key, std::int64_t amount, Then<Written> then) {
    ask(calls::add(key, amount), std::move(then));
}

void Ctx::insert(const std::string& key, const Value& element, Then<Written> then) {
    ask(calls::insert(key, element), std::move(then));
}

void Ctx::remove(const std::string& key, const Value& element, Then<Written> then) {
    ask(calls::remove(key, element), std::move(then));
}

void Ctx::get(const std::string& key, Then<EntryPage> then) {
    ask(calls::get(key), std::move(then));
}

void Ctx::list(const std::string& prefix, Then<EntryPage> then, const std::string& after,
               std::uint32_t max) {
    ask(calls::list(prefix, after, max), std::move(then));
}

StreamId Ctx::watch(const std::string& prefix) {
    return follow(calls::watch(prefix), [this](const Result<StateChange>& change) {
        if (!change) return agent_.on_error(*this, change.error());
        agent_.on_change(*this, *change);
    });
}

StreamId Ctx::watch_members() {
    return follow(calls::watch_members(), [this](const Result<MemberEvent>& event) {
        if (!event) return agent_.on_error(*this, event.error());
        agent_.on_member(*this, *event);
    });
}

void Ctx::end(StreamId stream) {
    place_.end_stream(stream);
}

// ---------------------------------------------------------------- agreement

void Ctx::register_get(const std::string& name, Then<RegisterState> then, Time timeout) {
    ask(calls::register_get(name, timeout), std::move(then));
}

void Ctx::register_cas(const std::string& name, const std::optional<Value>& value,
                       const CasOptions& options, Then<RegisterState> then) {
    ask(calls::register_cas(name, value, options), std::move(then));
}

void Ctx::register_settle(const std::string& name, const std::string& operation,
                          Then<RegisterState> then, Time timeout) {
    ask(calls::register_settle(name, operation, timeout), std::move(then));
}

void Ctx::lease_acquire(const std::string& name, const std::string& holder, Time term,
                        Then<Lease> then, Time timeout) {
    ask(calls::lease_acquire(name, holder, term, timeout), std::move(then));
}

void Ctx::lease_renew(const std::string& name, std::uint64_t fence, Time term, Then<Lease> then,
                      Time timeout) {
    ask(calls::lease_renew(name, fence, term, timeout), std::move(then));
}

void Ctx::lease_release(const std::string& name, std::uint64_t fence, Then<Lease> then,
                        Time timeout) {
    ask(calls::lease_release(name, fence, timeout), std::move(then));
}

void Ctx::lease_show(const std::string& name, Then<Lease> then, Time timeout) {
    ask(calls::lease_show(name, timeout), std::move(then));
}

void Ctx::propose(const Proposal& proposal, Then<Decision> then, Time timeout) {
    ask(calls::propose(proposal, timeout), std::move(then));
}

void Ctx::vote(const std::string& name, const Ballot& ballot, Then<Decision> then, Time timeout) {
    ask(calls::vote(name, ballot, timeout), std::move(then));
}

void Ctx::decision(const std::string& name, Until until, Then<Decision> then, Time timeout) {
    ask(calls::decision(name, timeout, until), std::move(then));
}

// ---------------------------------------------------------------- work

void Ctx::offer(const TaskOffer& task, Then<TaskInfo> acknowledged, Then<TaskInfo> finished) {
    if (!finished) return ask(calls::offer(task), std::move(acknowledged));
    auto request = calls::offer_and_wait(task);
    if (!request.call) {
        if (acknowledged) follow(request, std::move(acknowledged));
        follow(request, std::move(finished));
        return;
    }
    // Two answers; an error is the only one, and then both are told.
    auto first = std::make_shared<bool>(true);
    place_.call(node::with_context(context_, std::move(request.call->bytes)),
                [this, context = context_, first, read = request.read,
                 acknowledged = std::move(acknowledged),
                 finished = std::move(finished)](const Result<Bytes>& body, bool last) {
                    context_ = context;
                    const auto info = body ? read(*body, now())
                                           : Result<TaskInfo>(tl::unexpected<Error>(body.error()));
                    if (std::exchange(*first, false) && acknowledged) acknowledged(info);
                    if (last) finished(info);
                });
}

StreamId Ctx::serve(const ServeOptions& options) {
    const auto request = detail::serve_request(place_.with_build(options));
    if (!request) {
        place_.post([this, error = request.error()] {
            context_ = {};
            agent_.on_error(*this, error);
        });
        return 0;
    }
    return place_.open_stream(
        node::request_bytes(*request), [this, options](const Result<Bytes>& body, bool) {
            context_ = {};
            if (!body) return agent_.on_error(*this, body.error());
            if (body->empty()) return;  // offered again to others, or to this agent
            Decoder decoder;
            const auto told = node::answer_from<node::AssignmentNews>(decoder, *body);
            if (!told) return agent_.on_error(*this, told.error());
            if (told->bid_request) {
                const auto answer = detail::run_bidder(options, *told->bid_request);
                if (answer) ask(detail::request_of(*answer));
                return;
            }
            context_ = {told->assignment.traceparent, options.agent};
            if (told->stop == TaskStop::none) return agent_.on_task(*this, told->assignment);
            agent_.on_stop(*this, told->assignment.award, told->stop);
        });
}

void Ctx::finish(const Award& award, const Value& result, Then<TaskReport> then) {
    ask(calls::finish(award, result), std::move(then));
}

void Ctx::fail(const Award& award, const std::string& reason, bool retry, Then<TaskReport> then) {
    ask(calls::fail(award, reason, retry), std::move(then));
}

void Ctx::fail(const Award& award, const std::string& reason, Time retry_after,
               Then<TaskReport> then) {
    ask(calls::fail(award, reason, retry_after), std::move(then));
}

void Ctx::progress(const Award& award, const std::string& note, Then<TaskReport> then) {
    ask(calls::progress(award, note), std::move(then));
}

void Ctx::task(const std::string& id, Then<TaskInfo> then) {
    ask(calls::task(id), std::move(then));
}

void Ctx::cancel(const std::string& id, const std::string& reason, Then<TaskInfo> then) {
    ask(calls::cancel(id, reason), std::move(then));
}

// ---------------------------------------------------------------- time and the world outside

TimerId Ctx::after(Time time, std::function<void()> then) {
    return place_.start_timer(bounded(time), [this, context = context_, then = std::move(then)] {
        context_ = context;
        if (then) then();
    });
}

void Ctx::cancel_timer(TimerId timer) {
    place_.cancel_timer(timer);
}

void Ctx::call(const std::string& name, const Value& payload, Time timeout, Then<Value> then) {
    then = [this, context = context_, inner = std::move(then)](Result<Value> result) {
        context_ = context;
        if (inner) return inner(std::move(result));
        if (!result) log_failure(result.error());
    };
    const auto bytes = detail::packed(payload);
    if (bytes) return place_.call_external(name, payload, bounded(timeout), std::move(then));
    place_.post(
        [then = std::move(then), error = bytes.error()] { then(tl::unexpected<Error>(error)); });
}

void Ctx::note(const std::string& name, const Value& value) {
    place_.note(name, value);
}

void Ctx::log_failure(const Error& error) {
    place_.log_failure(error);
}

void Ctx::stop() {
    place_.stop();
}

}  // namespace starling
