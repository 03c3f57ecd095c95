#include "server/http/client_sockets.hpp"

#include <poll.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>

namespace starling::cli {

int descriptors_for_clients() {
    constexpr rlim_t unlimited = 1'000'000;
    rlimit limit{unlimited, unlimited};
    ::getrlimit(RLIMIT_NOFILE, &limit);
    const rlim_t most = std::min(limit.rlim_cur, unlimited);
    return static_cast<int>(most - std::clamp<rlim_t>(most / 8, 1, 64));
}

bool is_shortage(int number) {
    return number == EMFILE || number == ENFILE || number == ENOBUFS || number == ENOMEM;
}

bool receive_some(int fd, std::string& input) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): recv() fills the part that is read
    std::array<char, std::size_t{64} * 1024> buffer;
    const auto count = ::recv(fd, buffer.data(), buffer.size(), 0);
    if (count > 0) input.append(buffer.data(), static_cast<std::size_t>(count));
    return count > 0 || (count < 0 && (errno == EAGAIN || errno == EINTR));
}

bool pass_over(int fd) {
    constexpr int reads_per_turn = 16;
    for (int i = 0; i < reads_per_turn; ++i) {
        std::string ignored;
        if (!receive_some(fd, ignored)) return false;
        if (ignored.empty()) break;
    }
    return true;
}

bool QuietSockets::add(int fd, std::uint64_t id) {
    if (!epoll_.is_open()) epoll_ = Descriptor(::epoll_create1(EPOLL_CLOEXEC));
    epoll_event event{.events = EPOLLIN, .data = {.u64 = id}};
    const bool is_added = ::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, fd, &event) == 0;
    if (is_added) ++count_;
    return is_added;
}

void QuietSockets::remove(int fd) {
    ::epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, fd, nullptr);
    --count_;
}

void QuietSockets::append_ready(Ready& ready) const {
    std::vector<epoll_event> events(count_);
    const int count = ::epoll_wait(epoll_.get(), events.data(), static_cast<int>(count_), 0);
    events.resize(static_cast<std::size_t>(std::max(count, 0)));
    for (const epoll_event& each : events) {
        const short polled = (each.events & EPOLLIN) != 0 ? POLLIN : POLLHUP;
        ready.emplace_back(std::uint64_t{each.data.u64}, polled);
    }
}

}  // namespace starling::cli
