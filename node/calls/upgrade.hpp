// Calls that show and raise the level of the mesh.
//
// Values, thread safe.
#pragma once

#include "node/calls/call.hpp"
#include <starling/upgrade.hpp>

namespace starling {

STARLING_DESCRIBE(MemberLevels, id, name, online, voter, min_level, max_level)
STARLING_DESCRIBE(UpgradeStatus, level, next, available, member_count, members)
STARLING_DESCRIBE(UpgradeOptions, without, timeout)

}  // namespace starling

namespace starling::node {

struct UpgradeStatusAsk {
    static constexpr Call call{506, Effect::none};
    using Answer = UpgradeStatus;

    STARLING_NO_FIELDS
};

struct UpgradeFinishAsk {
    static constexpr Call call{507, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = UpgradeStatus;

    UpgradeOptions options{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(options)
};

struct UpgradeCancelAsk {
    static constexpr Call call{508, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = UpgradeStatus;

    Duration timeout = std::chrono::seconds{4};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(timeout)
};

}  // namespace starling::node
