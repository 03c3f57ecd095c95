// A member of the mesh as this node sees it, and how that changes.
//
//   absent ──> alive ──> suspect ──> dead      left: the member said goodbye;
//                ^──────────┘         │        a later start makes it alive again
//                └────────────────────┘
//      (a start with a higher boot, or an incarnation that refutes)
//
// Values: thread safe to read.
#pragma once

#include <starling/export.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

enum class MemberState : std::uint8_t {
    alive,
    suspect,
    dead,
    left,
    absent,  // admitted and not met: it never came, or was gone for a day
};

enum class MemberMode : std::uint8_t {
    up,
    draining,  // finishes its work, takes no more
    away,      // said that it would be gone for a while
};

// Whether a node may be one of the mesh's voters.
enum class Voting : std::uint8_t {
    spare,    // it becomes a voter when the mesh needs one
    keep,     // it does not become a voter, but remains one
    decline,  // it does not become a voter, and a spare replaces it if it is one
};

// A direct connection of a member, over which it forwards frames for others.
struct MemberHop {
    std::string id;  // of the member at its other end
    std::uint64_t round_trip_us = 0;

    friend bool operator==(const MemberHop&, const MemberHop&) = default;
};

struct Member {
    std::string id;    // 64 hexadecimal digits: the node's public key
    std::string name;  // for people; may be empty, need not be unique
    MemberState state{};
    MemberMode mode{};
    std::vector<std::string> addresses;  // host:port, where others dial it
    std::uint64_t boot = 0;              // one start of the node: milliseconds since 1970 or later
    std::uint32_t incarnation = 0;       // refutations within this boot
    std::uint32_t accusers = 0;          // observers that do not hear it now
    bool voter = false;                  // holds a vote in registers
    bool self = false;                   // the node that was asked

    // Time since this node last received a frame from it directly.  Nothing: it received none since
    // it started.
    std::optional<std::chrono::nanoseconds> last_heard;

    // It is a voter whose seat is vacant: it was away for long, or is about to replace a voter.
    bool vacant = false;

    bool spare = false;  // it is no voter, and may become one

    // The host:port where it serves remote clients, and the pin of its certificate; or empty.
    std::string api{};
    std::string api_pin{};

    bool linked = false;  // this node has a connection to it

    // The smoothed time of a ping from this node, in microseconds. A node pings only some members.
    std::optional<std::uint64_t> round_trip_us{};

    // Its Options::ephemeral: the voters remove it once it has been gone for this time.
    std::optional<std::chrono::nanoseconds> ephemeral{};

    // The ids of the members that forward this node's frames to it, in order. It is empty if the
    // way is direct, or if none is known.
    std::vector<std::string> via{};

    // Its hops in the map. It is empty without a map, or if the map has no path to the member.
    std::vector<MemberHop> hops{};
};

// The part of a stream that an item belongs to: first the current state, then its changes.
enum class Phase : std::uint8_t {
    current,    // held when the stream began
    caught_up,  // everything current was delivered; the item carries nothing else
    change,
    lagged,  // the reader was too slow: items are missing, `current` ones follow again
};

struct MemberEvent {
    Phase phase{};
    Member member;  // after the change
    // Nothing: the member is new, or was absent.
    std::optional<MemberState> before;
    std::string cause;  // of a death: silence, refused, claim; or "removed"; may be empty
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(MemberState state);
[[nodiscard]] STARLING_EXPORT std::string_view name_of(MemberMode mode);
[[nodiscard]] STARLING_EXPORT std::string_view name_of(Phase phase);

}  // namespace starling
