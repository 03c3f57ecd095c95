// How the voters respond when members go for ever: because they were removed, or because they have
// announced it in their claims.
//
// Pure functions: thread safe.
#pragma once

#include "base/bytes.hpp"
#include "gossip/gossip.hpp"
#include "quorum/electorate.hpp"

#include <cstddef>
#include <string_view>
#include <vector>

namespace starling::node {

// The key of this node's own farewell in Table::meta.
inline constexpr std::string_view farewell_key = "farewell";

[[nodiscard]] bool goes_for_ever(const gossip::Gossip& gossip, const NodeId& node);

// The attributes of a claim that announces this, made from its present ones.
[[nodiscard]] Bytes departing_attributes(Bytes attributes);

[[nodiscard]] std::size_t removed_voters(const gossip::Gossip& gossip,
                                         const quorum::Electorate& electorate);

// Members that have no seat and are willing to take one, however recently they have joined.
[[nodiscard]] std::size_t willing_spares(const gossip::Gossip& gossip,
                                         const quorum::Electorate& electorate);

struct Departures {
    std::vector<NodeId> voters;  // that give up their seats
    // The number of seats that remain, whatever the policy asks for; 0 if none has to go.
    std::size_t seats = 0;
};

// A spare takes each seat if there is one, and otherwise the number of seats drops.
[[nodiscard]] Departures departures_from(const gossip::Gossip& gossip,
                                         const quorum::Electorate& electorate);

}  // namespace starling::node
