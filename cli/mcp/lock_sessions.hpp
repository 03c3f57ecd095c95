// The node sessions of HTTP clients that hold acts or claims. A model's locks end with its session,
// but an HTTP client has no connection that could tie the session to its life.
//
//   first lock ──> attached ──the client ends its MCP session, or is silent for 10 min──> ended
//
// Not thread safe: one loop owns it.
#pragma once

#include "cli/mcp/presence.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace starling::cli {

class LockSessions {
public:
    static constexpr std::chrono::minutes silence_max{10};
    static constexpr std::size_t attached_max = 256;

    explicit LockSessions(NodeCalls::Find find) : find_(std::move(find)) {}

    // Attaches the client, and returns its session.
    const std::string& attach(const std::string& client, const std::string& agent) {
        Presence& presence = all_.try_emplace(client, find_).first->second.presence;
        presence.as(agent);
        return presence.session();
    }

    // Empty unless the client is attached.
    [[nodiscard]] std::string session_of(const std::string& client) const {
        const auto found = all_.find(client);
        return found == all_.end() ? std::string() : found->second.presence.session();
    }

    // Null unless the client is attached.
    [[nodiscard]] std::shared_ptr<LockTickets> locks_of(const std::string& client) const {
        const auto found = all_.find(client);
        return found == all_.end() ? nullptr : found->second.presence.locks();
    }

    void on_request(const std::string& client) {
        const auto found = all_.find(client);
        if (found != all_.end()) found->second.heard = Presence::Clock::now();
    }

    // The session ends in the next turn(), because the loop may be polling its stream.
    void end(const std::string& client) {
        const auto found = all_.find(client);
        if (found != all_.end()) found->second.heard = Presence::Clock::now() - silence_max;
    }

    void add_to(std::vector<Pollable*>& polled) const {
        for (const auto& [client, each] : all_) each.presence.add_to(polled);
    }

    [[nodiscard]] std::chrono::milliseconds until_due() const {
        std::chrono::milliseconds due = std::chrono::seconds{1};
        for (const auto& [client, each] : all_) due = std::min(due, each.presence.until_due());
        return due;
    }

    // Over the limit, the clients that have been silent longest are detached.
    void turn() {
        while (all_.size() > attached_max) {
            all_.erase(
                std::ranges::min_element(all_, {}, [](auto& each) { return each.second.heard; }));
        }
        const auto oldest = Presence::Clock::now() - silence_max;
        std::erase_if(all_, [&](const auto& each) { return each.second.heard <= oldest; });
        for (auto& [client, each] : all_) each.presence.turn();
    }

private:
    struct Attached {
        explicit Attached(const NodeCalls::Find& find) : presence(find) {}

        Presence presence;
        Presence::Clock::time_point heard = Presence::Clock::now();
    };

    NodeCalls::Find find_;
    std::map<std::string, Attached> all_;
};

}  // namespace starling::cli
