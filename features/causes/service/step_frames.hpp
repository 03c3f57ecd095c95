// The frames of the cause service. Steps travel in the encoding of node/kit/step_bytes.hpp.
//
// Values, thread safe.
#pragma once

#include "base/fields.hpp"
#include "base/kinds.hpp"
#include "node/kit/cause_log.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

// Selects the steps that match any of its parts.
struct StepQuery {
    std::string subject{};  // the newest few steps about it
    std::vector<StepId> ids{};
    std::vector<TraceId> traces{};
    // If not 0, all steps from this time on that the responder or one of `absent` recorded.
    std::uint64_t since_us = 0;
    std::vector<NodeId> absent{};
    std::uint32_t segments = 0;  // only so many of the newest segments; 0: all

    [[nodiscard]] bool is_empty() const {
        return subject.empty() && ids.empty() && traces.empty() && since_us == 0;
    }

    STARLING_FIELDS(subject, ids, traces, since_us, absent, segments)
};

struct StepsWanted {
    static constexpr Kind kind = Kind::steps_wanted;
    static constexpr std::string_view name = "steps_wanted";
    static constexpr std::size_t body_bytes = 64U << 10U;

    std::uint64_t round = 0;
    StepQuery query{};

    STARLING_FIELDS(round, query)
};

struct StepsOfNode {
    NodeId node{};  // which recorded them
    Bytes steps{};

    STARLING_FIELDS(node, steps)
};

struct StepsGiven {
    static constexpr Kind kind = Kind::steps_given;
    static constexpr std::string_view name = "steps_given";
    static constexpr std::size_t body_bytes = limits::body_bytes;

    std::uint64_t round = 0;
    std::uint64_t since_ms = 0;  // the responder keeps steps from this time on; 0: it has none
    bool truncated = false;
    std::vector<StepsOfNode> found{};

    STARLING_FIELDS(round, since_ms, truncated, found)
};

struct StepsCopied {
    static constexpr Kind kind = Kind::steps_copied;
    static constexpr std::string_view name = "steps_copied";
    static constexpr std::size_t body_bytes = 64U << 10U;

    Bytes steps{};

    STARLING_FIELDS(steps)
};

}  // namespace starling::node
