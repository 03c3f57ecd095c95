// The answer to a call that is under way, and the end of a subscription.
//
//   Pending<Status> pending = node.status();     the call is on its way
//   Result<Status> status = pending.wait(1s);    or pending.then(handler), run by Node::poll()
//
// Dropping a Pending gives up the answer, not the call. If it fails, the node's log says so.
//
// Thread safe for one thread at a time.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/request.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

namespace starling {

namespace detail {

class Call;
class Subscription;

// The part of a Pending that does not depend on the type of the answer.
class STARLING_EXPORT PendingBytes {
public:
    using Body = std::vector<std::uint8_t>;

    explicit PendingBytes(std::shared_ptr<Call> call) : call_(std::move(call)) {}

    [[nodiscard]] Result<Body> wait(std::chrono::milliseconds timeout);
    [[nodiscard]] bool ready() const;
    void then(std::function<void(Result<Body>)> handler);

private:
    std::shared_ptr<Call> call_;
};

[[nodiscard]] STARLING_EXPORT std::chrono::nanoseconds since_boot();

}  // namespace detail

template <class T>
class Pending {
public:
    using Handler = std::function<void(Result<T>)>;

    Pending(std::shared_ptr<detail::Call> call, detail::ReadAnswer<T> read)
        : bytes_(std::move(call)), read_(std::move(read)) {}

    Pending(Pending&&) noexcept = default;
    Pending& operator=(Pending&&) noexcept = default;
    ~Pending() = default;

    // Waits for the answer.  Errors: timed_out: no answer came yet; wait again, or give up, but a
    // call that changes something MAY still have its effect.  would_deadlock: called inside a
    // handler.
    [[nodiscard]] Result<T> wait(std::chrono::milliseconds timeout = std::chrono::seconds(5)) {
        return decode(read_, bytes_.wait(timeout));
    }

    // True when wait() would return at once.
    [[nodiscard]] bool ready() const { return bytes_.ready(); }

    // Gives the answer to `handler`, once, inside Node::poll() or Node::run().
    void then(Handler handler) {
        bytes_.then([read = read_, handler = std::move(handler)](const Reply& reply) {
            handler(decode(read, reply));
        });
    }

private:
    using Reply = Result<detail::PendingBytes::Body>;

    static Result<T> decode(const detail::ReadAnswer<T>& read, const Reply& reply) {
        if (!reply) return tl::unexpected<Error>(reply.error());
        return read(*reply, detail::since_boot());
    }

    detail::PendingBytes bytes_;
    detail::ReadAnswer<T> read_;
};

// Keeps a subscription going; the subscription ends with this object.  Its items go to the handler
// that it was made with, inside Node::poll() or Node::run().  Without a handler they come out of
// Node::next_event().
class STARLING_EXPORT Watch {
public:
    explicit Watch(std::shared_ptr<detail::Subscription> subscription);
    Watch(Watch&&) noexcept;
    Watch& operator=(Watch&&) noexcept;
    ~Watch();

    // The number that its items carry in NodeEvent::watch.
    [[nodiscard]] std::uint64_t id() const;

private:
    std::shared_ptr<detail::Subscription> subscription_;
};

}  // namespace starling
