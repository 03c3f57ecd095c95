#include "runtime/transport/door_keeper.hpp"

#include "runtime/os/thread.hpp"

#include <fcntl.h>
#include <linux/filter.h>
#include <sched.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <string>
#include <system_error>

namespace starling::io {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t room_needed = 4;  // descriptors
constexpr Duration shut_for = 100ms;    // at least
constexpr int failures_per_turn = 100'000;

std::string next_address() {
    static std::atomic<std::uint64_t> count{0};
    return "inproc://door-" + std::to_string(++count);
}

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

bool DoorKeeper::watch(const Socket& socket, int listener) {
    reserve_ = new_reserve();
    const std::string address = next_address();
    if (!reserve_.is_open() || !has_room()) return false;
    if (zmq_socket_monitor(socket.get(), address.c_str(), ZMQ_EVENT_ACCEPT_FAILED) != 0) {
        return false;
    }
    monitor_ = Socket(context_, ZMQ_PAIR);
    if (!monitor_.valid()) return false;
    monitor_.set(ZMQ_RCVHWM, 0);
    monitor_.set(ZMQ_LINGER, 0);
    if (zmq_connect(monitor_.get(), address.c_str()) != 0) return false;
    listener_ = listener;
    poller_.add(monitor_.fd(), Interest::readable, *this);
    stirred_ = true;
    return true;
}

// The order matters: see PushSocket.
void DoorKeeper::stop(const Socket& socket) {
    if (listener_ >= 0) poller_.remove(monitor_.fd());
    listener_ = -1;
    if (socket.valid()) zmq_socket_monitor(socket.get(), nullptr, 0);
    monitor_.close();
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
        const auto error = next_failure();
        if (!error) {
            stirred_ = false;
            return sent;
        }
        // Most that is read then is older than what was done about it.
        if (!opens_at_ && is_shortage(*error) && !has_room()) sent = shut(now);
    }
    return sent;
}

std::optional<int> DoorKeeper::next_failure() {
    Message event;
    while (!monitor_.receive(event)) {
        if ((monitor_.events() & ZMQ_POLLIN) == 0) return std::nullopt;
    }
    Message address;
    [[maybe_unused]] const bool second_part = monitor_.receive(address);
    std::uint32_t error = 0;  // behind the number of the event
    if (event.size() < sizeof(std::uint16_t) + sizeof error) return 0;
    std::memcpy(&error, event.data() + sizeof(std::uint16_t), sizeof error);
    return static_cast<int>(error);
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
