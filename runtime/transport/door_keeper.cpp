#include "runtime/transport/door_keeper.hpp"

#include "runtime/os/thread.hpp"

#include <fcntl.h>
#include <linux/filter.h>
#include <sched.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>
#include <utility>
#include <vector>

namespace starling::io {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t room_needed = 4;  // descriptors
constexpr Duration shut_for = 100ms;    // at least
constexpr Duration handshakes_reviewed_every = 250ms;
constexpr int failures_per_turn = 100'000;

Descriptor new_reserve() {
    return Descriptor(::open("/dev/null", O_RDONLY | O_CLOEXEC));
}

// Takes callers and ends their connections until nobody waits, or no descriptor is left for it.
std::size_t end_waiting(int listener) {
    std::size_t count = 0;
    while (Descriptor(::accept4(listener, nullptr, nullptr, SOCK_CLOEXEC)).is_open()) ++count;
    return count;
}

// The same in a thread that has its own table of descriptors, in which it gives `reserve` up: the
// I/O thread cannot take it for a caller.  Nothing: this system allows no such thread.
std::optional<std::size_t> end_waiting_alone(int listener, int reserve) {
    std::optional<std::size_t> count;
    try {
        start_thread("doorkeeper", [&] {
            if (::unshare(CLONE_FILES) != 0) return;
            ::close(reserve);
            count = end_waiting(listener);
        }).join();
    } catch (const std::system_error&) {
        return std::nullopt;
    }
    return count;
}

bool is_shortage(int error) {
    return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}

}  // namespace

void DoorKeeper::watch(zmq::socket_t& socket, int listener) {
    reserve_ = new_reserve();
    if (!reserve_.is_open() || !has_room()) throw zmq::error_t();
    monitor_.emplace(context_, socket,
                     ZMQ_EVENT_ACCEPT_FAILED | ZMQ_EVENT_ACCEPTED | ZMQ_EVENT_DISCONNECTED);
    listener_ = listener;
    poller_.add(monitor_->fd(), Interest::readable, *this);
    stirred_ = true;
}

void DoorKeeper::stop() {
    if (listener_ >= 0) poller_.remove(monitor_->fd());
    listener_ = -1;
    monitor_.reset();
}

std::optional<std::size_t> DoorKeeper::step(BootTime now) {
    if (opens_at_ && now >= *opens_at_) {
        if (has_room())
            open();
        else
            opens_at_ = now + shut_for;
    }
    std::optional<std::size_t> sent;
    for (int i = 0; stirred_ && i < failures_per_turn; ++i) {
        const auto error = next_failure(now);
        if (!error) {
            stirred_ = false;
            break;
        }
        // Most that is read then is older than what was done about it.
        if (!opens_at_ && is_shortage(*error) && !has_room()) sent = shut(now);
    }
    if (callers_.size() <= slow_handshakes_max) {
        review_at_.reset();
    } else if (review_at_ <= now) {
        review_at_ = now + handshakes_reviewed_every;
        end_slow_handshakes(now);
    }
    return sent;
}

void DoorKeeper::on_message(zmq::message_t& message) {
    if (callers_.empty()) return;
    callers_.erase(zmq_msg_get(message.handle(), ZMQ_SRCFD));
}

// Notes the callers that come and go before it.
std::optional<int> DoorKeeper::next_failure(BootTime now) {
    while (const auto event = monitor_->next()) {
        if (event->number == ZMQ_EVENT_ACCEPT_FAILED) return event->value;
        callers_.erase(event->value);
        if (event->number == ZMQ_EVENT_ACCEPTED) callers_.emplace(event->value, now);
    }
    return std::nullopt;
}

// I3. ZeroMQ reports the end of a connection before it closes the descriptor. So a copy is that of
// the caller if the monitor has no such report after it was made.
void DoorKeeper::end_slow_handshakes(BootTime now) {
    std::vector<std::pair<BootTime, int>> slow;
    for (const auto& [descriptor, since] : callers_) {
        if (now - since >= usual_handshake) slow.emplace_back(since, descriptor);
    }
    std::ranges::sort(slow);
    slow.resize(slow.size() - std::min(slow.size(), slow_handshakes_max));
    for (const auto& [since, descriptor] : slow) {
        reserve_ = {};  // the callers may have taken all other descriptors
        const Descriptor copy(::fcntl(descriptor, F_DUPFD_CLOEXEC, 0));
        while (next_failure(now)) stirred_ = true;  // a failure that lasts is reported again
        const auto caller = callers_.find(descriptor);
        if (!copy.is_open() || caller == callers_.end() || caller->second != since) continue;
        ::shutdown(copy.get(), SHUT_RDWR);
        callers_.erase(caller);
    }
    if (!reserve_.is_open()) reserve_ = new_reserve();
}

bool DoorKeeper::has_room() {
    if (!reserve_.is_open()) reserve_ = new_reserve();
    std::array<Descriptor, room_needed> some;
    for (Descriptor& each : some) {
        each = Descriptor(::fcntl(reserve_.get(), F_DUPFD_CLOEXEC, 0));
        if (!each.is_open()) return false;
    }
    return true;
}

void DoorKeeper::open() {
    opens_at_.reset();
    const int unused = 0;
    ::setsockopt(listener_, SOL_SOCKET, SO_DETACH_FILTER, &unused, sizeof unused);
}

std::size_t DoorKeeper::shut(BootTime now) {
    opens_at_ = now + shut_for;
    sock_filter drop = BPF_STMT(BPF_RET | BPF_K, 0);
    const sock_fprog all{1, &drop};
    ::setsockopt(listener_, SOL_SOCKET, SO_ATTACH_FILTER, &all, sizeof all);
    if (const auto count = end_waiting_alone(listener_, reserve_.get())) return *count;
    reserve_ = {};  // the I/O thread may be quicker and take it for a caller
    return end_waiting(listener_);
}

}  // namespace starling::io
