// Keeps an agent attached to the running node, so that `starling agents` lists it, and it keeps its
// locks.
//
//   as ──> attached ──node gone──> away ──pause──> attached ..
//                                    └── nobody comes for a while: the next as() tries again
//
// Not thread safe: one loop owns it.
#pragma once

#include "cli/mcp/lock_tickets.hpp"
#include "cli/mcp/node_calls.hpp"
#include "server/common/random_name.hpp"
#include "server/http/channel.hpp"
#include "server/http/lasting.hpp"

#include <chrono>
#include <memory>
#include <string>
#include <vector>

namespace starling::cli {

class Presence {
public:
    using Clock = NodeCalls::Clock;

    explicit Presence(NodeCalls::Find find) : find_(std::move(find)), session_(random_name()) {}

    // Tells agents of one name apart.
    [[nodiscard]] const std::string& session() const { return session_; }

    [[nodiscard]] const std::shared_ptr<LockTickets>& locks() const { return locks_; }

    // Attaches it under this name, unless it is attached so.
    void as(const std::string& agent);

    // For a poll() loop, as NodeCalls.
    void add_to(std::vector<Pollable*>& polled) const;
    [[nodiscard]] std::chrono::milliseconds until_due() const;
    void turn();

private:
    void open();
    void rest(const Error& why);

    NodeCalls::Find find_;
    std::string agent_;
    std::string session_;
    std::shared_ptr<LockTickets> locks_ = std::make_shared<LockTickets>();
    std::unique_ptr<EventStream> stream_{};
    Pauses pauses_;
    int attempts_ = 0;  // since it was attached
    int quick_attempts_ = 0;
    Clock::time_point due_ = Clock::time_point::max();
};

}  // namespace starling::cli
