// How a node tells the others whether it may vote: the first byte of its claim's attributes.  A
// claim without attributes is a spare's.
//
// Pure functions: thread safe.
#pragma once

#include "base/bytes.hpp"
#include "gossip/gossip.hpp"
#include <starling/member.hpp>

#include <cstdint>

namespace starling::node {

[[nodiscard]] inline Bytes attributes_of(Voting voting) {
    return voting == Voting::spare ? Bytes() : Bytes{static_cast<std::uint8_t>(voting)};
}

[[nodiscard]] inline Voting voting_of(const gossip::MemberView& member) {
    if (member.claim == nullptr) return Voting::keep;
    const Bytes& attributes = member.claim->attributes;
    const auto said = attributes.empty() ? Voting::spare : static_cast<Voting>(attributes.front());
    return said == Voting::spare || said == Voting::decline ? said : Voting::keep;
}

// Whether the member could be given a seat now.
[[nodiscard]] inline bool is_fit_to_vote(const gossip::MemberView& member) {
    return voting_of(member) == Voting::spare && member.state == gossip::MemberState::alive &&
           member.mode() == gossip::Mode::up;
}

}  // namespace starling::node
