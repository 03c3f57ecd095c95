#include "runtime/api/subscription.hpp"

#include "base/limits.hpp"
#include "node/calls/state.hpp"
#include "runtime/api/pending.hpp"

#include <utility>

namespace starling {
namespace detail {
namespace {

// I4. It holds each entry back until the next item shows whether it is the last.
Line::Sink as_one_transaction(Line::Sink sink) {
    struct Listing {
        std::optional<StateChange> held{};
        bool is_listing = true;
    };

    return [sink = std::move(sink), state = std::make_shared<Listing>()](ByteView body, bool last) {
        auto& [held, is_listing] = *state;
        if (!is_listing || body.empty()) return sink(body, last);
        Decoder decoder;
        auto item = node::answer_from<StateChange>(decoder, body);
        is_listing = item && item->phase != Phase::caught_up;
        if (held) {
            held->partial = !item || is_listing;
            sink(encoded(node::Ok{*std::exchange(held, std::nullopt)}), false);
        }
        if (!is_listing) return sink(body, last);
        held = std::move(*item);
    };
}

// A response is a short list that begins with whether it is a success.
bool is_failed_item(ByteView body) {
    constexpr std::uint8_t msgpack_false = 0xc2;
    return body.size() > 1 && body[1] == msgpack_false;
}

// It reads only the phase, because a whole entry may be large.
bool ends_listing(ByteView body) {
    Decoder decoder;
    Reader in = decoder.parse(body);
    return in.boolean() && in.list().uint() == static_cast<std::uint64_t>(Phase::caught_up);
}

}  // namespace

bool lists_keys(ByteView request) {
    if (!node::is_call<node::WatchAsk>(request)) return false;
    Decoder decoder;
    const auto ask = node::request_from<node::WatchAsk>(decoder, request);
    return ask && !ask->changes_only;
}

Subscription::Subscription(std::uint64_t number, std::shared_ptr<Inbox> inbox, Line line, Read read,
                           Handler handler)
    : number_(number),
      inbox_(std::move(inbox)),
      line_(std::move(line)),
      read_(std::move(read)),
      handler_(std::move(handler)) {}

bool Subscription::open() {
    std::uint64_t round = 0;
    bool is_relisting = false;
    {
        const std::scoped_lock held(lock_);
        if (ended_) return false;
        round = ++round_;
        is_listing_ = line_.lists_keys;
        listed_waiting_ = backlog_ = 0;
        is_relisting = has_lagged_ && line_.lists_keys;
    }
    const Line::Sink sink = [self = weak_from_this(), round](ByteView body, bool last) {
        if (const auto kept = self.lock()) kept->take(round, body, last);
    };
    // Items may come before open() returns: the lock is free here.
    const CallId call = line_.open(is_relisting ? as_one_transaction(sink) : sink);
    {
        const std::scoped_lock held(lock_);
        // So many items may have come meanwhile that they lag already.
        const bool current = !ended_ && round == round_;
        if (current) call_ = call;
        if (current || call.value == 0) return call.value != 0;
    }
    line_.end(call);
    return true;
}

void Subscription::end() {
    if (inbox_->is_in_child()) return;
    CallId call;
    {
        const std::scoped_lock held(lock_);
        ended_ = true;
        ++round_;
        call = std::exchange(call_, {});
    }
    if (call.value != 0) line_.end(call);
}

// Counts an item, with the lock held. I1, I5.
bool Subscription::overflows(ByteView body, bool last) {
    if (++waiting_ > limits::events_undelivered) return true;
    if (!line_.backlog_max) return false;
    if (!last && is_failed_item(body)) return true;
    if (is_listing_) {
        ++listed_waiting_;
        is_listing_ = !ends_listing(body);
        return false;
    }
    return std::exchange(backlog_, backlog_ + body.size()) > line_.backlog_max();
}

// On the driver's thread.
void Subscription::take(std::uint64_t round, ByteView body, bool last) {
    if (body.empty()) return;  // the node is closed: nothing follows
    CallId call;
    {
        std::unique_lock held(lock_);
        if (round != round_) return;
        if (!overflows(body, last)) {
            held.unlock();  // or the woken thread would wait for the lock
            return put(round, copy_of(body));
        }
        ++round_;  // I1: what waits is dropped when its turn comes
        ++waiting_;
        has_lagged_ = true;
        put(round_, {});
        call = std::exchange(call_, {});
    }
    if (call.value != 0) line_.end(call);
}

void Subscription::put(std::uint64_t round, Bytes body) {
    auto arrived = [self = shared_from_this(), round, body = std::move(body)] {
        return self->arrive(round, body);
    };
    if (!handler_) return inbox_->deliver(std::move(arrived));
    inbox_->post([self = shared_from_this(), arrived = std::move(arrived)] {
        if (const auto event = arrived()) self->handler_(*event);
    });
}

// On the program's thread.  An empty body says that the reader was too slow.
std::optional<NodeEvent> Subscription::arrive(std::uint64_t round, const Bytes& body) {
    {
        const std::scoped_lock held(lock_);
        --waiting_;
        if (ended_ || round != round_) return std::nullopt;
        if (listed_waiting_ > 0) {
            --listed_waiting_;
        } else if (line_.backlog_max) {
            backlog_ -= body.size();
        }
    }
    if (body.empty()) return lag();
    auto event = read_(body);
    if (event) event->watch = number_;
    return event;
}

std::optional<NodeEvent> Subscription::lag() {
    if (line_.restarts) reopen();
    auto event = read_({});
    if (!event) return event;
    event->watch = number_;
    if (auto* change = std::get_if<StateChange>(&event->what)) change->partial = line_.lists_keys;
    return event;
}

void Subscription::reopen() {
    if (open() || line_.closed()) return;
    {
        const std::scoped_lock held(lock_);
        if (ended_) return;
    }
    auto again = [self = shared_from_this()]() -> std::optional<NodeEvent> {  // I3
        self->reopen();
        return std::nullopt;
    };
    if (handler_)
        inbox_->post([again] { again(); });
    else
        inbox_->deliver(again);
}

}  // namespace detail

Watch::Watch(std::shared_ptr<detail::Subscription> subscription)
    : subscription_(std::move(subscription)) {}

Watch::Watch(Watch&&) noexcept = default;

Watch& Watch::operator=(Watch&& other) noexcept {
    std::swap(subscription_, other.subscription_);
    return *this;
}

Watch::~Watch() {
    if (subscription_) subscription_->end();
}

std::uint64_t Watch::id() const {
    return subscription_->number();
}

}  // namespace starling
