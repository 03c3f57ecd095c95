#include "runtime/backend/relay.hpp"

#include "node/calls/addresses.hpp"
#include "node/calls/members.hpp"
#include "runtime/backend/frame_socket.hpp"
#include "runtime/driver/memory_budget.hpp"
#include "runtime/os/clocks.hpp"

#include <atomic>
#include <map>
#include <optional>
#include <system_error>
#include <utility>

namespace starling::io {
namespace {

constexpr std::chrono::milliseconds goodbye_within{100};

Error node_was_stopped() {
    return {ErrorCode::unknown, "connection_lost", "the node was stopped",
            "connect again when it is running", Changed::no};
}

std::optional<Error> refusal_of_client_call(ByteView request) {
    if (node::is_call<node::LeaveAsk>(request)) {
        return owner_only("remove", "call close() to disconnect, or run starling leave");
    }
    if (node::is_call<node::OwnAddressesAsk>(request)) {
        return owner_only("change the address of", "restart the node with --advertise");
    }
    if (!node::is_call<node::DrainAsk>(request) && !node::is_call<node::StopAsk>(request)) {
        return std::nullopt;
    }
    return owner_only("drain",
                      "use calls::drain_workers for this program's workers, or send "
                      "SIGTERM to the node");
}

}  // namespace

class Relay::Client final : public FrameSocket::Listener,
                            public std::enable_shared_from_this<Client> {
public:
    Client(Backend& backend, Descriptor fd, std::size_t queue_bytes)
        : socket(std::make_shared<Descriptor>(std::move(fd))),
          backend_(backend),
          queue_bytes_(queue_bytes) {}

    void send_state() {
        const LocalNodeState state{backend_.id(), backend_.bound(), backend_.ready(),
                                   backend_.healthy()};
        socket.send(LocalFrame::state, {}, encoded(state));
    }

    // The connection stays open until the client has read the reason, or has gone.
    void dismiss(const Error& why, bool drops_backlog = false) {
        const std::scoped_lock held(lock_);  // no response may follow the dropped ones
        if (is_dismissed_.exchange(true)) return;
        if (drops_backlog) socket.drop_backlog();
        socket.send(LocalFrame::goodbye, {}, encoded(node::Failed{why}));
    }

    FrameSocket socket;

private:
    void on_frame(LocalFrame kind, CallId call, ByteView body) override {
        if (is_dismissed_) return;
        if (kind == LocalFrame::call) return start(call, body);
        if (const auto own = forget(call)) backend_.end_call(*own);
    }

    [[nodiscard]] std::uint64_t memory_limit() const {
        return backend_.driver() == nullptr ? 0 : backend_.driver()->memory()->limit();
    }

    // While a large request waits for memory, this thread reads nothing more of its client.
    Result<std::shared_ptr<void>> await_memory(ByteView request) const {
        if (request.size() <= limits::frame_bytes || memory_limit() == 0)
            return std::shared_ptr<void>();
        MemoryBudget& memory = *backend_.driver()->memory();
        for (const BootTime began = read_clocks().boot_time;;) {
            auto claim = memory.claim(transfer_cost(request.size()) - request.size(),
                                      read_clocks().boot_time - began);
            if (!claim) {
                // The claim left out the request's own bytes, which every retry needs too.
                Error whole =
                    no_memory_for_request({memory.limit()}, transfer_cost(request.size()));
                if (whole.code == ErrorCode::invalid) return tl::unexpected(std::move(whole));
            }
            if (!claim || *claim || is_dismissed_) return claim;
            std::this_thread::sleep_for(std::chrono::milliseconds(10));
        }
    }

    void start(CallId call, ByteView request) {
        if (const auto refusal = refusal_of_client_call(request)) {
            return socket.send(LocalFrame::last, call, encoded(node::Failed{*refusal}));
        }
        const auto claim = await_memory(request);
        if (!claim)
            return socket.send(LocalFrame::last, call, encoded(node::Failed{claim.error()}));
        {
            const std::scoped_lock held(lock_);
            if (!calls_.emplace(call, CallId{}).second) return;
        }
        const auto sink = [weak = weak_from_this(), call](ByteView body, bool last) {
            if (const auto self = weak.lock()) self->respond(call, body, last);
        };
        // While the driver's queue is full this thread reads nothing, which slows the client down.
        CallId own = backend_.call(copy_of(request), sink);
        while (own.value == 0 && !backend_.closed() && !is_dismissed_) {
            std::this_thread::sleep_for(std::chrono::milliseconds(1));
            own = backend_.call(copy_of(request), sink);
        }
        const std::scoped_lock held(lock_);
        if (const auto open = calls_.find(call); open != calls_.end()) open->second = own;
    }

    // On the driver's thread. An empty body means that the node closed, and a goodbye follows.
    void respond(CallId call, ByteView body, bool last) {
        const std::scoped_lock held(lock_);
        if (last) calls_.erase(call);
        if (body.empty() || is_dismissed_) return;
        socket.send(last ? LocalFrame::last : LocalFrame::item, call, body);
    }

    std::optional<CallId> forget(CallId call) {
        const std::scoped_lock held(lock_);
        const auto open = calls_.extract(call);
        return open ? std::optional(open.mapped()) : std::nullopt;
    }

    void on_second() override {
        const std::size_t queued = socket.queued_bytes();
        const bool was_behind = std::exchange(is_behind_, queued > queue_bytes_);
        // A paused process must not hold the memory that other clients need.
        const std::uint64_t sent = socket.sent_bytes();
        const bool is_paused = std::exchange(sent_, sent) == sent;
        const bool is_in_the_way = is_paused && queued > stream_backlog_max(memory_limit());
        if ((was_behind && is_behind_) || is_in_the_way) {
            dismiss({ErrorCode::overloaded, "lagged",
                     "this process stopped reading while " + std::to_string(queued) +
                         " bytes of responses were queued",
                     "connect again", Changed::no},
                    true);
        }
        if (backend_.closed()) dismiss(node_was_stopped());
        if (is_dismissed_) return end_calls();
        if (queued == 0) send_state();
    }

    void on_end() override { end_calls(); }

    void end_calls() {
        std::map<CallId, CallId> open;
        {
            const std::scoped_lock held(lock_);
            open.swap(calls_);
        }
        for (const auto& [call, own] : open) {
            if (own.value != 0) backend_.end_call(own);
        }
    }

    Backend& backend_;
    const std::size_t queue_bytes_;
    std::atomic<bool> is_dismissed_{false};
    bool is_behind_ = false;
    std::uint64_t sent_ = 0;  // a second ago
    std::mutex lock_;
    std::map<CallId, CallId> calls_;  // the backend's id by the client's
};

void Relay::serve(Descriptor socket) {
    try {
        const std::scoped_lock held(lock_);
        std::erase_if(clients_, [](const auto& each) { return each.expired(); });
        const auto client = std::make_shared<Client>(backend_, std::move(socket), queue_bytes_);
        if (closed_) return client->dismiss(node_was_stopped());
        if (clients_.size() >= connected_clients_max) {
            return client->dismiss({ErrorCode::overloaded, "too_many_connections",
                                    "the node already serves " +
                                        std::to_string(connected_clients_max) + " C++ clients",
                                    "share one Node between threads, or connect to another node",
                                    Changed::no});
        }
        client->send_state();
        client->socket.start(client);
        clients_.push_back(client);
    } catch (const std::system_error&) {
        // No descriptor or thread is left. The socket is closed, and the client reports that.
    }
}

void Relay::close() {
    std::vector<std::shared_ptr<Client>> clients;
    {
        const std::scoped_lock held(lock_);
        closed_ = true;
        for (const auto& each : std::exchange(clients_, {})) {
            if (auto client = each.lock()) clients.push_back(std::move(client));
        }
    }
    const BootTime deadline = read_clocks().boot_time + goodbye_within;
    for (const auto& client : clients) {
        client->dismiss(node_was_stopped());
        client->socket.finish(deadline);
    }
    for (const auto& client : clients) client->socket.join();
}

}  // namespace starling::io
