// Agents are programs that are attached to a node: each attachment is a session, so that two
// programs of one name are two agents.
//
// Values: thread safe to read.
#pragma once

#include <starling/bid.hpp>
#include <starling/export.hpp>
#include <starling/value.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling {

// One agent's handler of one skill.
struct WorkerInfo {
    std::string skill;
    std::string description{};
    Value labels{};            // a map
    std::optional<Bid> bid{};  // its fixed bid
    bool has_bidder = false;   // it has a bid function
    std::uint32_t slots = 0;
    std::uint32_t running = 0;
    double reliability{};   // the share of its last 50 attempts within an hour that were accepted
    std::string breaker{};  // closed, open, or half_open: it gets one trial task
    // The contracts that the policy sets for payloads and results, such as "order/4"; empty: none.
    std::string contract{};
    std::string result_contract{};
    Value schema{};       // ServeOptions::schema; only calls::agents_of_skill returns it
    std::string build{};  // this and the next as in ServeOptions
    std::string revision{};
    std::uint64_t attached_ms = 0;  // milliseconds since 1970; 0: it drains, or has no build
};

struct AttachedAgent {
    std::string agent;                  // as it calls itself; may be empty, need not be unique
    std::string node;                   // where it is attached: 64 hexadecimal digits
    std::vector<std::string> skills;    // that it serves now, sorted
    std::string session;                // tells agents of one name apart; empty: it named none
    std::vector<WorkerInfo> workers{};  // sorted by skill
};

struct STARLING_EXPORT AgentPage {
    std::vector<AttachedAgent> agents;  // node by node, in the order of the nodes' ids
    std::string last;                   // ask again with it as `after`
    bool more = false;
    bool partial = false;  // a node did not answer, or has more agents than it could tell
};

}  // namespace starling
