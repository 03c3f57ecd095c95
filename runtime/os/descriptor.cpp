#include "runtime/os/descriptor.hpp"

#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <system_error>

namespace starling::io {

Wake::Wake() : fd_(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) {
    if (!fd_.is_open()) throw std::system_error(errno, std::generic_category(), "eventfd");
}

void Wake::ring() const {
    if (is_rung_.exchange(true)) return;
    const std::uint64_t one = 1;
    [[maybe_unused]] const auto written = ::write(fd_.get(), &one, sizeof one);
}

void Wake::quiet() const {
    std::uint64_t count = 0;
    // If the read fails, ring() has not written yet, and the descriptor will become readable.
    if (is_rung_ && ::read(fd_.get(), &count, sizeof count) > 0) is_rung_ = false;
}

unsigned long descriptor_limit() {
    rlimit limit{};
    return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : 0;
}

}  // namespace starling::io
