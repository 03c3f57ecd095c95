// The things that a coroutine waits for (starling/co.hpp): responses, time, locks and its turn.
#include "base/characters.hpp"
#include "base/limits.hpp"
#include "node/calls/call.hpp"
#include "node/client/agent_place.hpp"
#include "node/client/coroutine_warnings.hpp"
#include <starling/co.hpp>

#include <deque>
#include <iterator>
#include <list>
#include <utility>

namespace starling::detail {
namespace {

Error lock_lost(const std::string& name) {
    return {ErrorCode::conflict, "lease_lost",
            "the lock " + printable(name) + " was lost, so the work under it was cancelled",
            "check starling status, and acquire the lock again", Changed::unknown};
}

co::Async<> follow_renewals(co::Items<Lease> leases, StrandOwner& work, Error lost) {
    while (true) {
        const Result<Lease> lease = co_await shielded(leases.next());
        if (!won(lease)) break;
        work.cancel_after(lease->remaining, lost);
    }
    work.cancel(lost);
}

}  // namespace

Error reader_lagged() {
    return {ErrorCode::overloaded, "lagged", "10,000 items of a stream were waiting for its reader",
            "read faster, and open the stream again", Changed::no};
}

struct Responses::Queue {
    Queue() = default;
    Queue(const Queue&) = delete;
    Queue& operator=(const Queue&) = delete;

    ~Queue() { withdraw(); }

    void withdraw() const {
        if (const auto open = place.lock()) open->abandon(call);
    }

    void add(const Result<Bytes>& body, bool last) {
        const bool is_full = bodies.size() >= limits::events_undelivered;
        bodies.push_back(is_full ? tl::unexpected<Error>(reader_lagged()) : body);
        has_ended = last || !bodies.back();
        if (has_ended) withdraw();
        wake_reader();
    }

    void wake_reader() const {
        if (!readers.empty() && (has_ended || !bodies.empty())) readers.front()();
    }

    std::weak_ptr<AgentPlace> place;
    std::uint64_t call = 0;
    std::deque<Result<Bytes>> bodies;
    std::list<Wake> readers;  // the first one gets the next body
    bool has_ended = false;
};

Responses::Responses(Ctx& c, Result<EncodedCall> call) : c_(&c), queue_(std::make_shared<Queue>()) {
    queue_->place = Scheduler::of(c).place();
    const auto place = queue_->place.lock();
    if (!place) return;
    const auto add = [queue = std::weak_ptr(queue_)](const Result<Bytes>& body, bool last) {
        if (const auto open = queue.lock()) open->add(body, last);
    };
    if (call) {
        queue_->call = place->call(node::with_context(c.context(), std::move(call->bytes)), add);
    } else {
        place->post([add, error = call.error()] { add(tl::unexpected<Error>(error), true); });
    }
}

Withdraw Responses::when_ready(Wake wake) const {
    const auto own = queue_->readers.insert(queue_->readers.end(), std::move(wake));
    if (queue_->has_ended && queue_->bodies.empty()) {
        // A loop that ignores the end must still let the agent's other handlers run.
        c_->after({}, [queue = queue_] { queue->wake_reader(); });
    } else {
        queue_->wake_reader();
    }
    return [queue = queue_, own] {
        queue->readers.erase(own);
        queue->wake_reader();
    };
}

Result<Bytes> Responses::pop() const {
    queue_->readers.pop_front();
    if (queue_->bodies.empty()) {
        queue_->wake_reader();
        return failure(ErrorCode::failed, "stream_ended", "the stream has no further item",
                       "stop reading, or open the stream again");
    }
    Result<Bytes> body = std::move(queue_->bodies.front());
    queue_->bodies.pop_front();
    queue_->wake_reader();
    return body;
}

std::function<void(const Error&)> failure_log(Ctx& c) {
    return [place = Scheduler::of(c).place()](const Error& error) {
        if (const auto open = place.lock()) open->log_failure(error);
    };
}

void log_unread(Strand& strand, const Error& error) noexcept {
    const bool was_moved = error.name.empty() && error.message.empty();
    if (!was_moved && error.name != "coroutine_cancelled") strand.ctx->log_failure(error);
}

Wait<Ctx*> own_ctx() {
    const auto found = std::make_shared<Ctx*>();
    return {[found](Ctx& c, const Wake& wake) {
                *found = &c;
                wake();
                return Withdraw();
            },
            [found] { return *found; }};
}

co::Async<Result<void>> run_within(Duration time, co::Async<> work) {
    Ctx* c = co_await shielded(own_ctx());
    const StrandOwner strand(*c, std::move(work));
    strand.cancel_after(time, {ErrorCode::unknown, "timed_out",
                               "the work took more than " + std::to_string(count_ms(time)) + " ms",
                               "repeat it if it is idempotent", Changed::unknown});
    co_return co_await shielded(strand.join());
}

// The stream is declared first, so the lease is released after the work's destructors have run.
co::Async<Result<void>> run_locked(std::string name, co::LockOptions options,
                                   std::function<co::Async<>(Lease)> work) {
    Ctx* c = co_await shielded(own_ctx());
    const co::Items leases(*c,
                           calls::lease_hold(name, {options.holder, options.term, options.wait}));
    const Result<Lease> lease = co_await shielded(leases.next());
    if (!lease) co_return tl::unexpected<Error>(lease.error());
    if (lease->outcome != RegisterOutcome::applied) {
        const std::string holder = lease->holder.empty() ? "an earlier call" : lease->holder;
        co_return failure(ErrorCode::conflict, "not_applied",
                          "the lock " + printable(name) + " is held by " + printable(holder),
                          "wait longer, or try again later");
    }
    StrandOwner strand(*c, work(*lease));
    strand.cancel_after(lease->remaining, lock_lost(name));
    const StrandOwner renewals(*c, follow_renewals(leases, strand, lock_lost(name)));
    co_return co_await shielded(strand.join());
}

Wait<void> wait_for(const Sleep& sleep) {
    return {[time = sleep.time](Ctx& c, Wake wake) -> Withdraw {
                return [&c, timer = c.after(time, std::move(wake))] { c.cancel_timer(timer); };
            },
            [] {}};
}

}  // namespace starling::detail

namespace starling::co {

Async<Result<Value>> call(std::string name, Value payload, Time timeout) {
    const auto result = std::make_shared<Result<Value>>();
    const auto begin = [&](Ctx& c, const detail::Wake& wake) {
        c.call(name, payload, timeout, [result, wake](Result<Value> answer) {
            *result = std::move(answer);
            wake();
        });
        return detail::Withdraw();
    };
    const detail::Wait<void> answered(begin, [] {});
    co_await detail::shielded(answered);
    co_return std::move(*result);
}

detail::Wait<Mutex::Guard> Mutex::lock() const {
    const auto guard = std::make_shared<Guard>();
    const auto begin = [line = line_, guard](Ctx&, detail::Wake wake) -> detail::Withdraw {
        const auto own = line->insert(line->end(), std::move(wake));
        *guard = Guard(line.get(), [line, own](void*) {
            line->erase(own);
            if (!line->empty()) line->front()();  // a second wake has no effect
        });
        line->front()();
        return [guard] { guard->reset(); };
    };
    return {begin, [guard] { return std::move(*guard); }};
}

}  // namespace starling::co
