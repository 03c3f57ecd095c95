// The eventfd that wakes a sleeping loop, and the limit on file descriptors.
//
// Wake::ring() is thread safe, the rest is not.
#pragma once

#include "base/descriptor.hpp"

#include <atomic>

namespace starling::io {

// Readable from ring() until quiet(). Call quiet() before looking at what was announced. Both make
// a system call only if they change that.
class Wake {
public:
    Wake();  // throws std::system_error when the process has no descriptor left

    [[nodiscard]] int fd() const { return fd_.get(); }

    void ring() const;
    void quiet() const;

private:
    Descriptor fd_;
    mutable std::atomic<bool> is_rung_{false};
};

// How many descriptors the process may have.
[[nodiscard]] unsigned long descriptor_limit();

}  // namespace starling::io
