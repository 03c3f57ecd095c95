#include "runtime/transport/relay_caller.hpp"

#include "base/limits.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/os/tcp_stream.hpp"
#include "runtime/os/thread.hpp"
#include "runtime/transport/relay_greeting.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace starling::io {

RelayCaller::RelayCaller() : thread_(start_thread("starling-calls", [this] { run(); })) {}

RelayCaller::~RelayCaller() {
    is_stopping_ = true;
    wake_.ring();
    thread_.join();
}

std::optional<Endpoint> RelayCaller::open(const Endpoint& relay, const NodeId& guest) {
    auto door = listen_on(*lookup({"127.0.0.1", 0}, Names::numeric_only), 1);
    auto connection = door.and_then([&](const Descriptor&) { return begin_dial(relay); });
    if (!connection) {
        errno = connection.error();
        return std::nullopt;
    }
    const Endpoint at = own_end(*door);
    const std::scoped_lock lock(mutex_);
    dials_.push_back({std::move(*door), std::move(*connection), guest,
                      read_clocks().boot_time + limits::dial_timeout});
    wake_.ring();
    return at;
}

void RelayCaller::run() {
    for (wake_.quiet(); !is_stopping_; wake_.quiet()) {
        const BootTime now = read_clocks().boot_time;
        BootTime until = now + std::chrono::minutes{1};
        keep_going(splices_, [&](Splice& each) { return each.pump(round_); });
        {
            const std::scoped_lock lock(mutex_);
            keep_going(dials_, [&](Dial& each) { return advance(each, now); });
            for (const Dial& each : dials_) {
                round_.ask(each.awaited().get(), each.has_greeted ? POLLIN : POLLOUT);
                until = std::min(until, each.deadline);
            }
        }
        for (const Splice& each : splices_) each.ask(round_);
        round_.ask(wake_.fd(), POLLIN);
        round_.wait(until);
    }
}

// Returns false when the dial has failed or has become a splice.
bool RelayCaller::advance(Dial& call, BootTime now) {
    if (now >= call.deadline) return false;
    // A new dial may have the descriptor of one that the last round found ready, so this asks anew.
    pollfd awaited{call.awaited().get(), static_cast<short>(call.has_greeted ? POLLIN : POLLOUT),
                   0};
    if (::poll(&awaited, 1, 0) <= 0) return true;
    if (!std::exchange(call.has_greeted, true)) {
        return send_whole(call.relay, RelayGreeting::call_for(call.guest));
    }
    Descriptor own(::accept4(call.door.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (own.is_open()) splices_.emplace_back(std::move(own), std::move(call.relay));
    return false;
}

}  // namespace starling::io
