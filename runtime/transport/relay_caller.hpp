// Connects ZeroMQ's sockets to guests: each dial gets a port on loopback that accepts one
// connection, and joins it to a connection to the guest's relay.
//
// libzmq 4.3.4 has a SOCKS client for this, but aborts the process when a socket is closed after
// its proxy has failed.
//
// It runs in a thread of its own. open() is thread safe.
#pragma once

#include "base/ids.hpp"
#include "base/moment.hpp"
#include "runtime/os/address.hpp"
#include "runtime/transport/splice.hpp"

#include <atomic>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

namespace starling::io {

class RelayCaller {
public:
    RelayCaller();  // throws std::system_error when the process has no thread left
    RelayCaller(const RelayCaller&) = delete;
    RelayCaller& operator=(const RelayCaller&) = delete;
    ~RelayCaller();

    // Returns where to dial the guest; errno says why there is no such place. If the relay or the
    // guest fails, that connection is refused or ends.
    [[nodiscard]] std::optional<Endpoint> open(const Endpoint& relay, const NodeId& guest);

private:
    struct Dial {
        Descriptor door;
        Descriptor relay;
        NodeId guest;
        BootTime deadline{};
        bool has_greeted = false;

        [[nodiscard]] const Descriptor& awaited() const { return has_greeted ? door : relay; }
    };

    void run();
    [[nodiscard]] bool advance(Dial& call, BootTime now);

    PollRound round_;
    std::vector<Splice> splices_;
    std::mutex mutex_;  // guards dials_
    std::vector<Dial> dials_;
    Wake wake_;
    std::atomic<bool> is_stopping_{false};
    std::thread thread_;
};

}  // namespace starling::io
