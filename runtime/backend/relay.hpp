// The node's end of connect(): passes the calls of other processes to the backend of this one.
//
// Invariants:
//   I1  When a client disconnects, all its open calls are ended.
//   I2  A client cannot drain the node or make it leave.
//   I3  At most connected_clients_max clients are served, each by one thread.
//   I4  A client is dismissed if more than `queue_bytes` wait for it at two checks, a second apart.
//       A healthy client always reads, so it survives a larger burst.
//
// Thread safe. The backend must outlive close().
#pragma once

#include "runtime/backend/backend.hpp"
#include "runtime/os/descriptor.hpp"

#include <cstddef>
#include <memory>
#include <mutex>
#include <vector>

namespace starling::io {

inline constexpr std::size_t connected_clients_max = 256;
inline constexpr std::size_t connected_queue_bytes = 64 * 1024 * 1024;

class Relay {
public:
    explicit Relay(Backend& backend, std::size_t queue_bytes = connected_queue_bytes)
        : backend_(backend), queue_bytes_(queue_bytes) {}

    Relay(const Relay&) = delete;
    Relay& operator=(const Relay&) = delete;

    ~Relay() { close(); }

    // The socket must be non-blocking.
    void serve(Descriptor socket);

    // Tells the clients that the node has stopped, and waits for their threads.
    void close();

private:
    class Client;

    Backend& backend_;
    const std::size_t queue_bytes_;
    std::mutex lock_;
    std::vector<std::weak_ptr<Client>> clients_;  // each is owned by its thread
    bool closed_ = false;
};

}  // namespace starling::io
