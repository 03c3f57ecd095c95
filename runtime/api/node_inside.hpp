// The implementation of a public Node: its backend, and the inbox of the program's handlers.
//
//   Node::get() ──ask──> backend ──answer──> Call in a Pending       subscribe ──> Watch
//
// Thread safe.
#pragma once

#include "node/calls/call.hpp"
#include "node/calls/members.hpp"
#include "node/calls/state.hpp"
#include "node/client/questions.hpp"
#include "runtime/api/act_scope.hpp"
#include "runtime/api/inbox.hpp"
#include "runtime/api/pending.hpp"
#include "runtime/api/subscription.hpp"
#include "runtime/backend/backend.hpp"
#include "runtime/backend/relay.hpp"
#include "runtime/driver/memory_budget.hpp"
#include "runtime/os/clocks.hpp"
#include <starling/calls.hpp>
#include <starling/node.hpp>

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <variant>

namespace starling {

namespace detail {

// A call that failed before it was made.
template <class T>
[[nodiscard]] Pending<T> failed_call(const std::shared_ptr<Inbox>& inbox, Error error) {
    auto call = std::make_shared<Call>(inbox, false);
    call->fail(std::move(error));
    return Pending<T>(std::move(call), {});
}

}  // namespace detail

class Node::Inside : public std::enable_shared_from_this<Node::Inside> {
public:
    // As Node::open(), but throws what the system says when it has too little.
    [[nodiscard]] static Result<Node> open(const Options& options);

    // `drain_within`: see Options.
    Inside(std::shared_ptr<io::Backend> backend, std::shared_ptr<detail::Inbox> inbox,
           Duration drain_within)
        : backend_(std::move(backend)),
          relay_(std::make_unique<io::Relay>(*backend_)),
          inbox_(std::move(inbox)),
          id_(backend_->id().hex()),
          drain_within_(drain_within) {}

    // A view shares the inbox of another Node, which runs and closes it.
    void become_view() { is_view_ = true; }

    // The result shares this node's backend, which it does not close, and has an inbox of its own.
    [[nodiscard]] Node second_handle() const;

    Inside(const Inside&) = delete;
    Inside& operator=(const Inside&) = delete;

    ~Inside();

    // Sends an encoded request. A zero id means that it was not sent; refused() says why.
    [[nodiscard]] CallId call(Bytes request, io::AnswerSink sink) {
        return backend_->call(in_context(std::move(request)), std::move(sink));
    }

    // Sends the call, or answers it with the error that it holds.
    [[nodiscard]] std::shared_ptr<detail::Call> start(Result<detail::EncodedCall> encoded) {
        auto call = std::make_shared<detail::Call>(inbox_, encoded && encoded->may_change);
        const auto answer = [call](ByteView body, bool) { call->answer(body); };
        if (!encoded) {
            call->fail(std::move(encoded.error()));
        } else if (this->call(std::move(encoded->bytes), answer).value == 0) {
            call->fail(refused());
        }
        return call;
    }

    template <class T>
    Pending<T> ask(calls::Request<T> request) {
        return Pending<T>(start(std::move(request.call)), std::move(request.read));
    }

    // One of node/calls/.  `complete`, if any, makes what the API gives of the answer.
    template <class Ask, class... Complete>
    requires requires { Ask::call; }

    auto ask(const Ask& ask, Complete... complete) {
        return this->ask(detail::request_of(ask, complete...));
    }

    template <class T>
    [[nodiscard]] Pending<T> fail(Error error) const {
        return detail::failed_call<T>(inbox_, std::move(error));
    }

    // On the backend's thread, when an item arrives.
    using Hear = std::function<void(ByteView item)>;

    // Without a handler its items come out of Node::next_event().
    Result<Watch> subscribe(Bytes request, detail::Subscription::Read read,
                            detail::Subscription::Handler handler, Hear hear = {}) {
        request = in_context(std::move(request));
        auto subscription = std::make_shared<detail::Subscription>(
            next_watch_++, inbox_, line_of(std::move(request), std::move(hear)), std::move(read),
            std::move(handler));
        if (!subscription->open()) return tl::unexpected<Error>(refused());
        return Watch(std::move(subscription));
    }

    // A stream whose items are answers. `item` runs inside Node::poll().
    Result<Watch> follow(Result<detail::EncodedCall> encoded, std::function<void(ByteView)> item) {
        if (!encoded) return tl::unexpected<Error>(encoded.error());
        auto read = [item = std::move(item)](ByteView body) {
            item(body);
            return std::optional<NodeEvent>{};  // delivered
        };
        // With a handler, so that items are read in poll(); it has nothing left to do.
        return subscribe(std::move(encoded->bytes), std::move(read), [](const NodeEvent&) {});
    }

    // The handler may be empty.
    template <class T, class Handler>
    Result<Watch> follow(calls::Stream<T> stream, Handler handler) {
        return follow(std::move(stream.call), [handler = std::move(handler), read = stream.read,
                                               opener = current_context()](ByteView body) {
            if (!handler) return;
            Result<T> item = read(body, detail::since_boot());
            const TraceScope scope(item ? detail::context_for(*item, opener) : opener);
            handler(std::move(item));
        });
    }

    template <class Ask, class Handler>
    requires requires { Ask::call; }

    Result<Watch> follow(const Ask& ask, Handler handler) {
        return follow(detail::as_stream(detail::request_of(ask)), std::move(handler));
    }

    // A stream whose items can come out of Node::next_event(), which has no way to return an error.
    template <class Event>
    Result<Watch> watch(calls::Stream<Event> stream, std::function<void(const Event&)> handler) {
        if (!stream.call) return tl::unexpected<Error>(stream.call.error());
        auto read = [read = std::move(stream.read)](ByteView body) -> std::optional<NodeEvent> {
            auto event = read(body, Duration{});
            if (!event) return std::nullopt;
            return NodeEvent{0, std::move(*event)};
        };
        detail::Subscription::Handler deliver;
        if (handler) {
            deliver = [handler = std::move(handler),
                       opener = current_context()](const NodeEvent& event) {
                const Event& item = std::get<Event>(event.what);
                const TraceScope scope(detail::context_for(item, opener));
                handler(item);
            };
        }
        return subscribe(std::move(stream.call->bytes), std::move(read), std::move(deliver));
    }

    Result<void> close();

    [[nodiscard]] io::Backend& backend() const { return *backend_; }

    [[nodiscard]] io::Relay& relay() const { return *relay_; }

    [[nodiscard]] detail::Inbox& inbox() const { return *inbox_; }

    [[nodiscard]] const std::shared_ptr<detail::Inbox>& shared_inbox() const { return inbox_; }

    [[nodiscard]] const std::string& id() const { return id_; }

    // Why the backend took no call.
    [[nodiscard]] Error refused() const;

private:
    [[nodiscard]] Bytes in_context(Bytes request) const {
        return detail::with_act_scope(*inbox_,
                                      node::with_context(current_context(), std::move(request)));
    }

    Result<void> leave();
    void finish_work();

    // Weak, so that a subscription does not keep the node open.
    detail::Line line_of(Bytes request, Hear hear) {
        const bool restarts = detail::restarts_after_lag(request);
        const bool lists_keys = detail::lists_keys(request);
        std::function<std::uint64_t()> backlog_max;
        if (node::is_call<node::WatchAsk>(request)) {
            const io::Driver* driver = backend_->driver();
            backlog_max = [memory = driver == nullptr ? nullptr : driver->memory()] {
                return stream_backlog_max(memory ? memory->limit() : 0);
            };
        }
        return {[self = weak_from_this(), request = std::move(request),
                 hear = std::move(hear)](detail::Line::Sink sink) {
                    const auto inside = self.lock();
                    if (!inside) return CallId{};
                    if (!hear) return inside->backend_->call(request, std::move(sink));
                    return inside->backend_->call(
                        request, [hear, sink = std::move(sink)](ByteView body, bool last) {
                            if (!body.empty()) hear(body);
                            sink(body, last);
                        });
                },
                [self = weak_from_this()](CallId call) {
                    if (const auto inside = self.lock()) inside->backend_->end_call(call);
                },
                [self = weak_from_this()] {
                    const auto inside = self.lock();
                    return !inside || inside->backend_->closed();
                },
                restarts,
                lists_keys,
                std::move(backlog_max)};
    }

    std::shared_ptr<io::Backend> backend_;
    std::unique_ptr<io::Relay> relay_;  // serves the clients of connect()
    std::shared_ptr<detail::Inbox> inbox_;
    std::string id_;
    const Duration drain_within_;
    std::atomic<std::uint64_t> next_watch_{1};
    std::atomic<bool> closing_{false};
    bool is_view_ = false;
    bool owns_backend_ = true;
    std::shared_ptr<void> server_;  // of Options::serve
};

// For the free functions that make a Node or reach into one.
struct detail::NodeAccess {
    static Node node_on(std::unique_ptr<io::Backend> backend, std::shared_ptr<Inbox> inbox) {
        return Node(
            std::make_shared<Node::Inside>(std::move(backend), std::move(inbox), Duration{}));
    }

    // The pointer keeps the node alive.
    static std::shared_ptr<io::Backend> backend_of(Node& node) {
        return {node.inside_, &node.inside_->backend()};
    }

    static Node view_of(Node& node, std::unique_ptr<io::Backend> backend) {
        Node view = node_on(std::move(backend), node.inside_->shared_inbox());
        view.inside_->become_view();
        return view;
    }

    static Node second_handle(Node& node) { return node.inside_->second_handle(); }

    static io::Relay& relay_of(Node& node) { return node.inside_->relay(); }
};

}  // namespace starling
