// The backend of connect(): a node in another process, reached over one connection.
#include "node/client/questions.hpp"
#include "node/core/requests.hpp"
#include "runtime/backend/backend.hpp"
#include "runtime/backend/frame_socket.hpp"
#include "runtime/backend/handshake.hpp"
#include "runtime/backend/relay.hpp"
#include "runtime/os/clocks.hpp"
#include <starling/local_nodes.hpp>

#include <condition_variable>
#include <cstdlib>
#include <map>
#include <utility>

namespace starling::io {
namespace {

// No lock is held while a sink runs, because a sink may end its call or start another.
class NodeConnection final : public FrameSocket::Listener {
public:
    using Lost = std::function<void(const Error& why)>;

    NodeConnection(std::shared_ptr<Descriptor> fd, std::string path)
        : socket(std::move(fd)), path_(std::move(path)) {}

    // Waits for the first frame. From then on `on_lost` is called if the connection ends.
    Result<LocalNodeState> greeting(BootTime deadline, Lost on_lost) {
        std::unique_lock held(lock_);
        greeted_.wait_for(held, deadline - read_clocks().boot_time,
                          [this] { return state_ || failure_; });
        if (failure_) return tl::unexpected(*failure_);
        if (!state_) return tl::unexpected(handshake_timed_out(path_));
        on_lost_ = std::move(on_lost);
        return *state_;
    }

    CallId call(ByteView request, AnswerSink sink) {
        const std::scoped_lock held(lock_);
        if (is_closed_ || socket.queued_bytes() > connected_queue_bytes) return {};
        const CallId id{++last_id_};
        calls_[id] = {std::make_shared<const AnswerSink>(std::move(sink)),
                      node::may_change(request)};
        socket.send(LocalFrame::call, id, request);
        return id;
    }

    void end_call(CallId call) {
        decltype(calls_)::node_type ended;  // destroyed without the lock
        const std::scoped_lock held(lock_);
        ended = calls_.extract(call);
        if (ended) socket.send(LocalFrame::end, call, {});
    }

    // Requests that are still queued are sent first.
    Result<void> close(Duration within) {
        {
            const std::scoped_lock held(lock_);
            is_closed_ = true;
        }
        socket.finish(read_clocks().boot_time + within);
        socket.join();
        const std::scoped_lock held(lock_);
        return failure_ ? tl::unexpected(*failure_) : Result<void>();
    }

    [[nodiscard]] Error refused() const {
        const std::scoped_lock held(lock_);
        if (!is_closed_) return too_many_calls();
        return {ErrorCode::failed, "node_closed",
                failure_ ? failure_->message : "the connection to the node was closed by close()",
                "call starling::connect() again", Changed::no};
    }

    [[nodiscard]] bool closed() const {
        const std::scoped_lock held(lock_);
        return is_closed_;
    }

    [[nodiscard]] bool ready() const {
        const std::scoped_lock held(lock_);
        return is_ready_;
    }

    void set_ready() {
        const std::scoped_lock held(lock_);
        is_ready_ = true;
    }

    [[nodiscard]] bool healthy() const {
        const std::scoped_lock held(lock_);
        return !is_closed_ && state_ && state_->healthy &&
               read_clocks().boot_time - heard_ < limits::turn_healthy_within;
    }

    FrameSocket socket;

private:
    struct OpenCall {
        std::shared_ptr<const AnswerSink> sink;
        bool may_change = false;
    };

    void on_frame(LocalFrame kind, CallId call, ByteView body) override {
        if (kind == LocalFrame::goodbye) {
            const auto goodbye = detail::decoded_answer<node::Done>(body);
            if (!goodbye) goodbye_ = goodbye.error();
            return socket.finish(BootTime{});
        }
        std::unique_lock held(lock_);
        heard_ = read_clocks().boot_time;
        if (kind == LocalFrame::state) {
            state_ = decoded<LocalNodeState>(decoder_, body);
            is_ready_ = is_ready_ || (state_ && state_->ready);
            return greeted_.notify_all();
        }
        const auto open = calls_.find(call);
        if (open == calls_.end()) return;
        const auto sink = open->second.sink;
        if (kind == LocalFrame::last) calls_.erase(open);
        held.unlock();
        (*sink)(body, kind == LocalFrame::last);
    }

    void on_end() override {
        Error why = goodbye_.value_or(Error{ErrorCode::unknown, "connection_lost",
                                            "its process exited or was killed",
                                            "connect again when it is running", Changed::no});
        why.message = "the connection to the node at unix:" + path_ + " ended: " + why.message;
        std::unique_lock held(lock_);
        const bool is_lost = !std::exchange(is_closed_, true);
        if (is_lost) failure_ = why;
        const auto open = std::exchange(calls_, {});
        const Lost on_lost = std::exchange(on_lost_, {});
        greeted_.notify_all();
        held.unlock();
        for (const auto& [id, call] : open) {
            Error error = why;
            if (call.may_change) {
                error.code = ErrorCode::unknown;
                error.changed = Changed::unknown;
            }
            (*call.sink)(is_lost ? encoded(node::Failed{error}) : Bytes(), true);
        }
        if (is_lost && on_lost) on_lost(why);
    }

    const std::string path_;
    Decoder decoder_;  // only the socket's thread uses these two
    std::optional<Error> goodbye_;

    mutable std::mutex lock_;
    std::condition_variable greeted_;
    std::map<CallId, OpenCall> calls_;
    std::uint64_t last_id_ = 0;
    std::optional<LocalNodeState> state_;
    BootTime heard_{};
    bool is_ready_ = false;
    bool is_closed_ = false;
    std::optional<Error> failure_;
    Lost on_lost_;
};

class ConnectedBackend final : public Backend {
public:
    ConnectedBackend(std::shared_ptr<NodeConnection> connection, LocalNodeState state)
        : connection_(std::move(connection)), state_(std::move(state)) {
        if (state_.ready) return;
        // The next state frame may take a second, and ready() must agree with when_ready().
        const auto take = [open = connection_.get()](ByteView body, bool) {
            if (detail::decoded_answer<Status>(body)) open->set_ready();
        };
        connection_->call(node::request_bytes(node::ReadyAsk{std::chrono::hours(24)}), take);
    }

    // In a child the connection's thread is gone, so whatever it locked would stay locked.
    ~ConnectedBackend() override {
        if (birthplace_.is_left())
            new std::shared_ptr<NodeConnection>(std::move(connection_));
        else
            static_cast<void>(connection_->close(limits::close_within));
    }

    CallId call(Bytes request, AnswerSink sink) override {
        return birthplace_.is_left() ? CallId{} : connection_->call(request, std::move(sink));
    }

    void end_call(CallId call) override {
        if (!birthplace_.is_left()) connection_->end_call(call);
    }

    Result<void> close(Duration within) override {
        return birthplace_.is_left() ? Result<void>() : connection_->close(within);
    }

    [[nodiscard]] Error refused() const override {
        return birthplace_.is_left() ? detail::node_closed() : connection_->refused();
    }

    [[nodiscard]] bool closed() const override {
        return birthplace_.is_left() || connection_->closed();
    }

    [[nodiscard]] bool ready() const override { return !closed() && connection_->ready(); }

    [[nodiscard]] bool healthy() const override { return !closed() && connection_->healthy(); }

    [[nodiscard]] const NodeId& id() const override { return state_.id; }

    [[nodiscard]] const std::string& bound() const override { return state_.bound; }

    [[nodiscard]] Driver* driver() const override { return nullptr; }

private:
    Birthplace birthplace_;
    std::shared_ptr<NodeConnection> connection_;
    const LocalNodeState state_;
};

Result<std::string> socket_of_options(const ConnectOptions& options) {
    const char* named = std::getenv("STARLING_NODE");  // NOLINT(concurrency-mt-unsafe): only read
    if (options.node.empty() && named != nullptr && *named != '\0') {
        return detail::find_node(named, "STARLING_NODE");
    }
    return detail::find_node(options.node, "ConnectOptions::node");
}

}  // namespace

Result<std::unique_ptr<Backend>> connected_backend(ConnectOptions options,
                                                   std::function<void()> on_lost) {
    constexpr std::chrono::milliseconds longest = std::chrono::hours(24);
    const BootTime deadline = read_clocks().boot_time + std::clamp(options.timeout, {}, longest);
    const auto path = socket_of_options(options);
    if (!path) return tl::unexpected(path.error());
    const auto socket = dial_node(*path);
    if (!socket) return tl::unexpected(socket.error());
    const auto upgraded = upgrade_to_frames(**socket, *path, deadline);
    if (!upgraded) return tl::unexpected(upgraded.error());
    const auto connection = std::make_shared<NodeConnection>(*socket, *path);
    connection->socket.start(connection);
    auto state = connection->greeting(
        deadline,
        [on_lost = std::move(on_lost), tell = std::move(options.on_closed)](const Error& why) {
            on_lost();
            try {
                if (tell) tell(why);
            } catch (...) {  // as documented in ConnectOptions
            }
        });
    if (state) return std::make_unique<ConnectedBackend>(connection, std::move(*state));
    static_cast<void>(connection->close({}));
    return tl::unexpected(state.error());
}

}  // namespace starling::io
