// Calls about the policy.
//
// Values, thread safe.
#pragma once

#include "node/calls/state.hpp"

namespace starling::node {

// The step that replaces the whole policy, whatever rules that drops.
[[nodiscard]] inline WriteStep policy_replacement(const Value& policy) {
    WriteStep step = WriteStep::set("starling/policy", policy);
    step.replace = true;
    return step;
}

// A dry run of a policy write. Answered with Done, or with the error that the write would get.
struct PolicyCheckAsk {
    static constexpr Call call{189, Effect::none};
    using Answer = Done;

    Value policy;
    WriteOptions options{};

    STARLING_FIELDS(policy, options)
};

}  // namespace starling::node
