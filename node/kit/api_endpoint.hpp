// How a node tells the others where it serves remote clients. Its claim's attributes have
// "HOST:PORT PIN" after their first byte (voting.hpp).
//
// Pure functions: thread safe.
#pragma once

#include "base/bytes.hpp"
#include "gossip/gossip.hpp"
#include <starling/member.hpp>

#include <algorithm>
#include <string>

namespace starling::node {

// REQUIRES: `attributes` has at most the first byte, and the result fits into a claim.
[[nodiscard]] inline Bytes with_api_endpoint(Bytes attributes, const std::string& endpoint) {
    if (endpoint.empty()) return attributes;
    attributes.resize(1);
    attributes.insert(attributes.end(), endpoint.begin(), endpoint.end());
    return attributes;
}

// The endpoint moves with the node if it has the host of the address `from`.
[[nodiscard]] inline Bytes with_api_moved(Bytes attributes, const std::string& from,
                                          const std::string& to) {
    if (attributes.empty()) return attributes;
    const auto host_of = [](const std::string& at) { return at.substr(0, at.rfind(':') + 1); };
    const std::string text(attributes.begin() + 1, attributes.end());
    if (!text.starts_with(host_of(from))) return attributes;
    const std::string moved = host_of(to) + text.substr(host_of(from).size());
    if (moved.size() >= gossip::Claim::attributes_bytes) return attributes;
    return with_api_endpoint(std::move(attributes), moved);
}

inline void read_api_endpoint(const gossip::MemberView& view, Member& member) {
    if (view.claim == nullptr || view.claim->attributes.empty()) return;
    const std::string text(view.claim->attributes.begin() + 1, view.claim->attributes.end());
    const std::size_t space = text.find(' ');
    const auto is_plain = [](char each) { return each >= ' ' && each <= '~'; };
    if (space == std::string::npos || !std::ranges::all_of(text, is_plain)) return;
    member.api = text.substr(0, space);
    member.api_pin = text.substr(space + 1);
}

}  // namespace starling::node
