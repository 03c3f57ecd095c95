// The protocol levels that this release speaks with other nodes.
//
// A mesh has one level, which only rises (node/kit/mesh_level.hpp). The first byte of every frame
// is the level that its sender knows, and every claim has the range of its node's release. A change
// to frames, batches or stored records belongs to a new level: docs/internals/protocol.md has the
// rules, and protocol.cpp the table.
//
// The frame's header (node/links/envelope.hpp), HELLO, REJECT and claims change only by appended
// fields, so that nodes of any two releases can report why they do not link.
//
// Constants, thread safe.
#pragma once

#include <cstdint>
#include <span>

namespace starling {

// The level of a stored journal or mesh file that names none.
inline constexpr std::uint8_t first_level = 13;

// The lowest level that this release speaks, which is the level of the release before it. A node
// raises a lower stored level to this one when it starts.
inline constexpr std::uint8_t protocol = 16;

// The level of this release's changes.
inline constexpr std::uint8_t level_17 = 17;

// A request of node/calls that a node refuses while its mesh is below `level`.
struct GatedCall {
    std::uint16_t number = 0;
    std::uint8_t level = 0;
};

struct Levels {
    std::uint8_t min = protocol;
    std::uint8_t max = protocol;
    std::span<const GatedCall> calls{};  // a constant table
};

[[nodiscard]] Levels release_levels();

}  // namespace starling
