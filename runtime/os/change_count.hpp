// A condition variable that a signal handler may notify, because notifying takes no lock.
//
//   seen = count.read(); if (!condition) count.wait(seen, deadline);
//
// A wait may end without a change. Thread safe.
#pragma once

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <climits>
#include <cstdint>
#include <ctime>

namespace starling::io {

class ChangeCount {
public:
    [[nodiscard]] std::uint32_t read() const { return count_; }

    void notify_all() {
        ++count_;
        if (waiters_ == 0) return;
        const int interrupted_errno = errno;
        ::syscall(SYS_futex, &count_, FUTEX_WAKE_PRIVATE, INT_MAX, nullptr, nullptr, 0);
        errno = interrupted_errno;
    }

    // Returns false if the deadline had passed.
    [[nodiscard]] bool wait(std::uint32_t seen, std::chrono::steady_clock::time_point deadline) {
        const std::chrono::nanoseconds left = deadline - std::chrono::steady_clock::now();
        if (left.count() <= 0) return false;
        const timespec time{left.count() / 1'000'000'000, left.count() % 1'000'000'000};
        ++waiters_;
        ::syscall(SYS_futex, &count_, FUTEX_WAIT_PRIVATE, seen, &time, nullptr, 0);
        --waiters_;
        return true;
    }

private:
    std::atomic<std::uint32_t> count_{0};
    std::atomic<std::uint32_t> waiters_{0};
};

}  // namespace starling::io
