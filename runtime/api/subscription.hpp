// A stream of the node on its way to the program: what a Watch holds.
//
//   flowing ──10,000 undelivered──> lagging ──`lagged` delivered──> flowing, from `current` on
//
// Invariants:
//   I1  At most limits::events_undelivered items of one subscription wait.
//   I2  Nothing is delivered after end().
//   I3  A stream that could not begin anew tries again whenever the program polls.
//   I4  A lag may fall inside any transaction, so `lagged` and the entries that follow it count as
//       one: all but the last are `partial`.
//   I5  A watch of keys also lags if its waiting changes exceed Line::backlog_max, or if the node
//       has no memory for an item. Its listing does not count, or it might never complete.
//
// Thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "runtime/api/inbox.hpp"
#include <starling/error.hpp>
#include <starling/node.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>

namespace starling::detail {

// How a subscription reaches the node; both do nothing once the node is closed.
struct Line {
    using Sink = std::function<void(ByteView body, bool last)>;

    std::function<CallId(Sink sink)> open;  // zero when that failed
    std::function<void(CallId call)> end;
    std::function<bool()> closed = [] { return false; };  // open() will never succeed again
    bool restarts = true;     // after a lag; otherwise the lag is the last thing delivered
    bool lists_keys = false;  // it begins with current entries, each time (I4)
    std::function<std::uint64_t()> backlog_max{};  // in bytes; only a watch of keys has it (I5)
};

// Whether the request is that of a watch of keys that begins with the current entries.
[[nodiscard]] bool lists_keys(ByteView request);

class Subscription : public std::enable_shared_from_this<Subscription> {
public:
    // Gives the bytes of an item to the program, or makes an event of them; nothing: it is
    // malformed, or needs no event.  No bytes: the event `lagged`.
    using Read = std::function<std::optional<NodeEvent>(ByteView body)>;
    using Handler = std::function<void(const NodeEvent& event)>;

    Subscription(std::uint64_t number, std::shared_ptr<Inbox> inbox, Line line, Read read,
                 Handler handler);

    // Begins the stream.  Not in the constructor: items hold the subscription.
    [[nodiscard]] bool open();
    void end();

    [[nodiscard]] std::uint64_t number() const { return number_; }

private:
    void take(std::uint64_t round, ByteView body, bool last);
    [[nodiscard]] bool overflows(ByteView body, bool last);
    void put(std::uint64_t round, Bytes body);
    [[nodiscard]] std::optional<NodeEvent> arrive(std::uint64_t round, const Bytes& body);
    [[nodiscard]] std::optional<NodeEvent> lag();
    void reopen();

    const std::uint64_t number_;
    const std::shared_ptr<Inbox> inbox_;
    const Line line_;
    const Read read_;
    const Handler handler_;

    std::mutex lock_;
    CallId call_;
    std::uint64_t round_ = 0;  // items of earlier rounds are dropped
    std::size_t waiting_ = 0;
    std::size_t listed_waiting_ = 0;  // I5: the waiting items before the first change
    std::uint64_t backlog_ = 0;       // the bytes of the others
    bool is_listing_ = false;
    bool ended_ = false;
    bool has_lagged_ = false;
};

}  // namespace starling::detail
