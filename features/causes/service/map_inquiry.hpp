// Draws the map of agents from the newest steps of each member, in two rounds: the steps of the
// window, and then those of their causes that lie outside it.
//
// Not thread safe.
#pragma once

#include "crdt/values.hpp"
#include "features/causes/service/gathered_steps.hpp"
#include "node/policy/policy.hpp"

#include <cstdint>
#include <utility>
#include <vector>

namespace starling::node {

class MapInquiry {
public:
    // The steps of the `absent` members come from copies.
    MapInquiry(std::uint64_t since_us, std::vector<NodeId> absent)
        : since_us_(since_us), absent_(std::move(absent)) {}

    // An empty query means that no further round is needed.
    [[nodiscard]] StepQuery next(GatheredSteps& all);

    [[nodiscard]] CauseMap answer(const GatheredSteps& all, const Policy& policy,
                                  const crdt::Values& values) const;

private:
    std::uint64_t since_us_;
    std::vector<NodeId> absent_;
    std::vector<StepId> window_;  // the steps that the first round gave
    int rounds_ = 0;
};

}  // namespace starling::node
