// Joins the router to the cores of its node.
//
// Not thread safe.
#pragma once

#include "gossip/gossip.hpp"
#include "node/kit/mesh_level.hpp"
#include "node/routes/router.hpp"

#include <optional>
#include <vector>

namespace starling::node {

class GossipHost final : public RouterHost {
public:
    // Both outlive it.
    GossipHost(const gossip::Gossip& gossip, const MeshLevel& level)
        : gossip_(gossip), level_(level) {}

    [[nodiscard]] std::optional<Known> member_with(std::uint64_t prefix) const override;
    [[nodiscard]] std::vector<NodeId> belonging() const override;

    [[nodiscard]] std::size_t belonging_count() const override { return gossip_.belonging_count(); }

    [[nodiscard]] std::uint8_t level() const override { return level_.current(); }

    [[nodiscard]] Duration farthest() const override { return gossip_.farthest(); }

private:
    const gossip::Gossip& gossip_;
    const MeshLevel& level_;
};

}  // namespace starling::node
