// The age of a feature's value, without comparing wall clocks.
//
// A value is stamped with the boot-time clock of the node that computed it. Other nodes measure the
// offset of that clock with a round trip, and assume that it was read when they asked. They ask the
// node itself, or their neighbours if it has stopped or restarted.
//
// Invariants:
//   I1  A measured age is too high by at most a round trip per hop, and too low only by drift.
//   I2  If no node responds, the age is the distance between two wall clocks, and says so.
//   I3  Nothing is sent unless a value is stored or read.
//
// Not thread safe.
#pragma once

#include "features/derived/service/feature_frames.hpp"
#include "features/derived/service/feature_records.hpp"
#include "node/kit/service.hpp"

#include <map>
#include <optional>
#include <utility>

namespace starling::node {

struct FeatureAge {
    Duration age{};
    bool is_estimated = false;
    bool is_pending = false;  // a measurement is under way, and is worth waiting for
};

class FeatureAges {
public:
    explicit FeatureAges(const Cores& cores) : gossip_(cores.gossip), boot_(cores.setup.boot) {}

    [[nodiscard]] FeatureStamp stamp(Moment now) const;

    // Starts or repeats the measurement if that is due.
    FeatureAge age_of(const FeatureStamp& stamp, const Turn& turn);

    void on(const NodeId& from, const FeatureClock& frame, const Turn& turn);

private:
    using ClockName = std::pair<NodeId, Boot>;

    struct Clock {
        std::optional<Duration> offset{};  // it is at most so far ahead of this node's
        BootTime measured{};
        BootTime awaited_until{};
        BootTime next_question{};
    };

    [[nodiscard]] Clock& clock_of(const ClockName& name, BootTime now);
    [[nodiscard]] bool is_running(const ClockName& name) const;
    [[nodiscard]] Duration patience() const;
    void ask(const ClockName& name, Clock& clock, const Turn& turn);

    const gossip::Gossip& gossip_;
    Boot boot_;
    std::map<ClockName, Clock> clocks_;
};

}  // namespace starling::node
