#include "runtime/os/birthplace.hpp"

#include <pthread.h>

#include <atomic>

namespace starling::io {
namespace {

std::atomic<unsigned> forks{0};

void count_fork() {
    ++forks;
}

}  // namespace

Birthplace::Birthplace() : forks_(0) {
    [[maybe_unused]] static const int counted = pthread_atfork(nullptr, nullptr, count_fork);
    forks_ = forks;
}

bool Birthplace::is_left() const {
    return forks_ != forks.load(std::memory_order_relaxed);
}

}  // namespace starling::io
