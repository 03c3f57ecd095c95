// A file descriptor with one owner, which closes it.
//
// It is in base/ because runtime/ and server/ share no other layer. Deterministic code must not
// include it. Not thread safe.
#pragma once

#include <unistd.h>

#include <utility>

namespace starling {

class Descriptor {
public:
    Descriptor() = default;

    explicit Descriptor(int fd) : fd_(fd) {}

    Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}

    Descriptor& operator=(Descriptor&& other) noexcept {
        std::swap(fd_, other.fd_);
        return *this;
    }

    ~Descriptor() {
        if (fd_ >= 0) ::close(fd_);
    }

    [[nodiscard]] int get() const { return fd_; }

    [[nodiscard]] bool is_open() const { return fd_ >= 0; }

    // Gives up ownership without closing the descriptor.
    void release() { fd_ = -1; }

private:
    int fd_ = -1;
};

}  // namespace starling
