// The frames by which nodes take turns at a shared key (key_turns.hpp), and their timing.
//
// Not thread safe.
#pragma once

#include "base/fields.hpp"
#include "base/ids.hpp"
#include "base/kinds.hpp"
#include "base/limits.hpp"
#include "base/moment.hpp"
#include "gossip/gossip.hpp"

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling::node {

// Both sides repeat their last frame, so no loss needs a rule of its own.
inline constexpr Duration turn_repeat = std::chrono::milliseconds{200};

// After this silence, either side goes on without the other.
[[nodiscard]] inline Duration turn_silence(const gossip::Gossip& gossip) {
    return std::chrono::seconds{1} + 2 * gossip.farthest();
}

// One request of a node for the turn of a key.
struct TurnTicket {
    Boot boot;
    std::uint64_t number = 0;

    friend bool operator==(const TurnTicket&, const TurnTicket&) = default;

    STARLING_FIELDS(boot, number)
};

// To the home of the key, until the sender returns the turn.
struct TurnWanted {
    static constexpr Kind kind = Kind::turn_wanted;
    static constexpr std::string_view name = "turn_wanted";
    static constexpr std::size_t body_bytes = limits::key_bytes + 128;

    std::string key;
    TurnTicket ticket;
    std::optional<NodeId> to{};    // the receiver passes the frame on to this node
    std::optional<NodeId> from{};  // the sender has passed it on for this node

    STARLING_FIELDS_LATER((key, ticket), to, from)
};

// The home sends the first two, and the node that has asked sends the last.
enum class TurnStep : std::uint8_t { queued, given, returned };

constexpr TurnStep last_of(TurnStep) {
    return TurnStep::returned;
}

// It waits for the sender's disk, so a node whose disk hangs is silent and holds nobody up.
struct TurnTold {
    static constexpr Kind kind = Kind::turn_told;
    static constexpr std::string_view name = "turn_told";
    static constexpr std::size_t body_bytes = limits::key_bytes + limits::position_bytes + 128;

    std::string key;
    TurnTicket ticket;
    TurnStep step{};
    Bytes position{};            // whoever has reached it has the sender's writes of the key
    bool is_absent = false;      // the sender has no value of the key
    std::optional<NodeId> to{};  // as in TurnWanted
    std::optional<NodeId> from{};

    STARLING_FIELDS_LATER((key, ticket, step, position, is_absent), to, from)
};

}  // namespace starling::node
