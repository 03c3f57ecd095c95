// The metrics of conflicts. Each event is counted at one node, so that sums over a mesh are right:
// a write and its loss at the writer's node, and the end of an escalation where it was ended.
//
// Not thread safe.
#pragma once

#include "crdt/values.hpp"
#include "node/policy/policy.hpp"
#include <starling/conflict.hpp>
#include <starling/status.hpp>

#include <cstdint>
#include <map>
#include <string_view>

namespace starling::node {

class ConflictCounts {
public:
    ConflictCounts();

    void on_change(const crdt::Change& change, const NodeId& self, const Policy& policy);
    void on_ended(const Escalation& escalation);

    // A conflict without an open escalation was resolved by hand.
    void on_resolved_by_write() { ++ends_["manual"]; }

    [[nodiscard]] std::uint64_t writes() const { return writes_; }

    [[nodiscard]] std::uint64_t losses() const { return losses_; }

    void measure(Metrics& metrics) const;

private:
    std::uint64_t writes_ = 0;
    std::uint64_t losses_ = 0;
    std::map<std::string_view, std::uint64_t> ends_;
};

}  // namespace starling::node
