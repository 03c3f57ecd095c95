// The eventfd that wakes a sleeping loop, and the limit on file descriptors.
//
// Wake::ring() is thread safe, the rest is not.
#pragma once

#include "base/descriptor.hpp"

namespace starling::io {

// Readable from ring() until quiet().
class Wake {
public:
    Wake();  // throws std::system_error when the process has no descriptor left

    [[nodiscard]] int fd() const { return fd_.get(); }

    void ring() const;
    void quiet() const;

private:
    Descriptor fd_;
};

// How many descriptors the process may have.
[[nodiscard]] unsigned long descriptor_limit();

}  // namespace starling::io
