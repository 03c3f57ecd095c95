// The encoding of a step, in the buffer of a node, in its journal and in frames. Steps follow each
// other without a separator. The fields that a search compares are at fixed offsets.
//
//   size 2, kind 1, flags 1, id 8, trace 16, time 8, first cause 8      numbers are big-endian
//   subject, count 1 and other subjects, agent, name, reason, detail     a text is size 2 and bytes
//   count 1 and further causes (trace 16, step 8)
//   count 1 and lacked batches (node 32, boot 8, counter 8)
//   the agent's node 32, if the flags say so
//
// Reading never goes past the given bytes, whatever they are. Pure functions, thread safe.
#pragma once

#include "node/kit/cause_log.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

// No encoded step is longer.
inline constexpr std::size_t step_bytes_max = 24U << 10U;

[[nodiscard]] constexpr std::uint64_t wall_us(WallTime wall) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(wall.time_since_epoch().count(), 0)) /
           1000;
}

void append_step(Bytes& out, const StepNote& step, std::uint64_t at_us);

// A node that settles a reservation or answers a question knows the id of the earlier step, but not
// its trace. A search for this trace finds the steps that name `earlier` in that way.
[[nodiscard]] inline TraceId sequels_of(StepId earlier) {
    return cause_after(Cause{}, earlier).trace;
}

// The searchable fields of an encoded step, as views.
struct StepHead {
    ByteView bytes;  // the whole step
    StepId id = 0;
    TraceId trace;
    std::uint64_t at_us = 0;
    StepId continued = 0;  // its first further cause, if that has no trace: see sequels_of()
    std::vector<std::string_view> subjects;  // at least one, which may be empty
};

// Moves the first step of `rest` into `head`. Returns false at the end, and at a malformed step.
[[nodiscard]] bool take_step(ByteView& rest, StepHead& head);

struct RecordedStep {
    StepKind kind{};
    StepId id = 0;
    TraceId trace{};
    std::uint64_t at_us = 0;
    std::vector<Cause> causes{};
    std::string agent{};
    std::vector<std::string> subjects{};  // at least one, which may be empty
    std::string name{};
    std::string reason{};
    std::string detail{};
    bool behind = false;
    std::vector<crdt::Dot> lacked{};
    std::optional<NodeId> agent_node{};
};

[[nodiscard]] std::optional<RecordedStep> decoded_step(ByteView bytes);

}  // namespace starling::node
