// The one number of the protocol that this release speaks with other nodes.
//
//   node of 1 ──every frame: 1──> node of 2     refuses it, names both numbers in its log, and
//   node of 1 <──REJECT: 2─────── node of 2     answers, so that the other one names both, too
//
// It stands in the first byte of every frame, HELLO included, and in every claim.  Whoever changes
// frames, batches or what registers hold raises it.  A mesh is upgraded by stopping all its nodes;
// what they stored is read by the new release.
//
// The same under every number: the frame's header (node/links/envelope.hpp) and the kind of REJECT.
#pragma once

#include <cstdint>

namespace starling {

inline constexpr std::uint8_t protocol = 12;

}  // namespace starling
