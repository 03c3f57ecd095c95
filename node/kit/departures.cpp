#include "node/kit/departures.hpp"

#include "node/kit/voting.hpp"

#include <algorithm>
#include <cstdint>

namespace starling::node {
namespace {

// As the first byte of the attributes, after the values of Voting.
constexpr std::uint8_t departing_byte = 3;

}  // namespace

bool goes_for_ever(const gossip::Gossip& gossip, const NodeId& node) {
    if (gossip.is_removed(node)) return true;
    const auto member = gossip.member(node);
    if (!member || member->claim == nullptr) return false;
    const Bytes& attributes = member->claim->attributes;
    return !attributes.empty() && attributes.front() == departing_byte;
}

Bytes departing_attributes(Bytes attributes) {
    if (attributes.empty()) attributes.emplace_back();
    attributes.front() = departing_byte;
    return attributes;
}

std::size_t removed_voters(const gossip::Gossip& gossip, const quorum::Electorate& electorate) {
    return static_cast<std::size_t>(std::ranges::count_if(
        electorate.nodes(), [&](const NodeId& node) { return gossip.is_removed(node); }));
}

std::size_t willing_spares(const gossip::Gossip& gossip, const quorum::Electorate& electorate) {
    return static_cast<std::size_t>(
        std::ranges::count_if(gossip.members(), [&](const gossip::MemberView& member) {
            return voting_of(member) == Voting::spare && gossip.is_alive(member.id) &&
                   member.mode() == gossip::Mode::up && electorate.seat_of(member.id) == nullptr;
        }));
}

Departures departures_from(const gossip::Gossip& gossip, const quorum::Electorate& electorate) {
    Departures departures;
    for (const NodeId& node : electorate.nodes()) {
        if (goes_for_ever(gossip, node)) departures.voters.push_back(node);
    }
    if (departures.voters.empty()) return departures;
    const std::size_t staying = electorate.size() - departures.voters.size();
    if (staying > 0 && willing_spares(gossip, electorate) == 0) {
        departures.seats = staying % 2 == 1 ? staying : staying - 1;
    }
    return departures;
}

}  // namespace starling::node
