// Reports to systemd, by the protocol of sd_notify(3). Without NOTIFY_SOCKET it does nothing.
//
// Invariants:
//   I1  READY=1 is sent once, when the node has joined its mesh and has the state.
//   I2  WATCHDOG=1 is sent only when the node's event loop has answered a request. A stalled
//       disk does not stop it, or one storage outage would restart every node.
//
// It never blocks: a message that cannot be sent is repeated with the next report. Not thread safe.
#pragma once

#include "base/descriptor.hpp"
#include <starling/node.hpp>
#include <starling/status.hpp>

#include <chrono>
#include <optional>
#include <string>

namespace starling::cli {

class SystemdNotifier {
public:
    SystemdNotifier();

    // Sets the line that `systemctl status` shows.
    void show(const std::string& text);

    // Asks the node for its status when that is due, and reports the response. Call it often.
    void report(Node& node);

    void stopping();

private:
    using Clock = std::chrono::steady_clock;

    void on_status(const Status& status);
    void on_response();
    bool send(const std::string& message);

    std::string address_;
    Descriptor socket_;
    std::optional<std::chrono::microseconds> watchdog_;
    std::optional<Pending<Status>> asked_;
    Clock::time_point ask_at_{};
    std::string shown_;
    bool is_ready_ = false;
    bool is_stopping_ = false;
};

}  // namespace starling::cli
