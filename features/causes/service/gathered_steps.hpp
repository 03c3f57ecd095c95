// The steps that the members gave for one query, and their public form.
//
// Invariants:
//   I1  Of the steps with one id, the earliest is kept, unless a later one knows more about
//       its origin: the handler of a write, or the agent that ended a task or an attempt.
//   I2  It holds at most `steps_max` steps, and is marked as truncated if more came.
//
// Not thread safe.
#pragma once

#include "features/causes/service/step_frames.hpp"
#include "gossip/gossip.hpp"
#include "node/kit/step_bytes.hpp"

#include <cstdint>
#include <map>
#include <string>

namespace starling::node {

struct GatheredStep : RecordedStep {
    NodeId node{};
    StepSource source{};
};

[[nodiscard]] inline bool is_transaction_step(const GatheredStep& step) {
    return step.kind == StepKind::trace && step.name == transaction_step_name;
}

struct GatheredSteps {
    static constexpr std::size_t steps_max = 40'000;

    std::map<StepId, GatheredStep> steps{};
    std::uint64_t since_ms = 0;
    bool truncated = false;

    void take(const NodeId& from, const StepsGiven& given);

    // Null if no member gave it.
    [[nodiscard]] const GatheredStep* find(StepId id) const;
};

// Empty if the node has no name or is unknown.
[[nodiscard]] std::string member_name_of(const gossip::Gossip& members, const NodeId& node);

// The text itself if it is UTF-8, and otherwise with escapes.
[[nodiscard]] std::string shown_step_text(const std::string& text);

[[nodiscard]] CauseStep shown_step(const GatheredStep& step, const GatheredSteps& all,
                                   const gossip::Gossip& members);

}  // namespace starling::node
