// Finds the values that readers cannot get, for `starling doctor`: those whose blob no node gives,
// and the stored keys that a volatile prefix hides.
//
// Invariants:
//   I1  A blob is reported only after the audit has asked for it, because a download that has
//       failed may rest for half a minute.
//   I2  An audit ends at once if no blob is missing, and otherwise within two seconds.
//
// Not thread safe.
#pragma once

#include "node/blobs/blob_walk.hpp"
#include "node/kit/service.hpp"
#include <starling/diagnosis.hpp>

#include <functional>
#include <map>
#include <optional>
#include <vector>

namespace starling::node {

class ValueAudit {
public:
    using Then = std::function<void(std::vector<Finding> findings, const Turn& turn)>;

    explicit ValueAudit(const Cores& cores)
        : gossip_(cores.gossip),
          store_(cores.store),
          rules_(cores.rules),
          health_(cores.health),
          blobs_(cores.blobs) {}

    void begin(CallId call, Then then, const Turn& turn);

    void on_call_ended(CallId call) { audits_.erase(call); }

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Audit {
        Then then;
        BootTime until{};
        BlobWalk walk{};
    };

    [[nodiscard]] std::optional<Finding> missing_values(const Turn& turn) const;
    [[nodiscard]] std::optional<Finding> hidden_keys(const Turn& turn) const;

    const gossip::Gossip& gossip_;
    const crdt::Store& store_;
    const StandingRules& rules_;
    const DriverHealth& health_;
    Blobs& blobs_;
    std::map<CallId, Audit> audits_;
    BootTime ticked_{};
    bool has_ended_one_ = false;  // in the last tick
};

}  // namespace starling::node
