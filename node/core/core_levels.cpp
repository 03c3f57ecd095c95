// How the node follows the level in the headers of frames, and refuses members at other levels.
#include "base/mutant.hpp"
#include "node/core/core.hpp"
#include "node/core/parts.hpp"
#include "node/links/envelope.hpp"
#include "node/links/messages.hpp"

namespace starling::node {
namespace {

constexpr Duration protocol_told_period = std::chrono::seconds{60};

}  // namespace

// Only a link that began with an accepted HELLO is known to belong to this mesh.
void NodeCore::Parts::follow_level(const NodeId& from, const FrameHeader& header, Effects& out) {
    if (STARLING_MUTANT(494, header.version <= level.current(), true)) return;
    if (links.check(from, header.link) != Incoming::newest) return;
    level.learn({.level = header.version}, out);
    touch();
}

bool NodeCore::Parts::is_outdated(const NodeId& from, const FrameHeader& header) const {
    if (header.version >= level.current()) return false;
    const auto member = gossip.member(from);
    return member && member->claim != nullptr && member->claim->protocol_max < level.current();
}

// Both nodes log both numbers once a minute: this one now, and the other one when the response
// reaches it.
FrameVerdict NodeCore::Parts::refuse_protocol(const NodeId& from, const FrameHeader& header,
                                              Moment now, Effects& out) {
    if (!gossip.knows(from)) return FrameVerdict::not_admitted;
    const bool is_handshake = header.kind == Kind::hello || header.kind == Kind::reject;
    if (is_handshake && header.version > setup.levels.max) {
        const auto voters = quorum.registers().voter_nodes();
        level.on_level_above(from, header.version, voters.size() == 1 && voters[0] == from);
    }
    auto [told, first] = differing.try_emplace(from, now.boot_time);
    if (!first && now.boot_time - told->second < protocol_told_period) {
        return FrameVerdict::unknown_version;
    }
    told->second = now.boot_time;
    out.trace(Event::protocol_differs, from.prefix(), header.version, level.current());
    if (header.kind != Kind::reject) out.send(from, Reject{RejectReason::refused});
    return FrameVerdict::unknown_version;
}

std::uint8_t NodeCore::level() const {
    return parts_->level.current();
}

std::optional<Error> NodeCore::must_stop() const {
    if (auto why = removed()) return why;
    return parts_->level.fault();
}

}  // namespace starling::node
