// The sockets of an HTTP server's clients: how many there can be, reading them, and watching the
// quiet ones at no cost.
//
// Not thread safe.
#pragma once

#include "server/common/descriptor.hpp"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace starling::cli {

// The journal and the links need some, too: a process without any cannot accept its peers.
[[nodiscard]] int descriptors_for_clients();

// Whether accept() failed with this error for lack of descriptors or memory.
[[nodiscard]] bool is_shortage(int number);

// Appends the bytes that came, if any; false once the connection is over.
[[nodiscard]] bool receive_some(int fd, std::string& input);

// The same without a use for the bytes: many at a time, so that their sender gets to its end.
[[nodiscard]] bool pass_over(int fd);

// poll() takes time for each socket in every call, so these are watched through one descriptor.
class QuietSockets {
public:
    using Ready = std::vector<std::pair<std::uint64_t, short>>;  // ids, with the events of poll()

    // False: the system has no room, and the caller goes on polling the socket.
    [[nodiscard]] bool add(int fd, std::uint64_t id);
    void remove(int fd);

    // It is readable while one of them is. It is -1 before the first add().
    [[nodiscard]] int fd() const { return epoll_.get(); }

    void append_ready(Ready& ready) const;

private:
    Descriptor epoll_;
    std::size_t count_ = 0;
};

}  // namespace starling::cli
