// Decides which steps a `why` needs from the members, round after round, and orders them.
//
//   steps about the thing ──> their traces ──> causes that are still missing, and their traces
//
// Invariants:
//   I1  No step is listed before one of its listed causes, whatever the clocks say.
//   I2  The newest write of a key at this node always gives a step. If no member has that step, it
//       is rebuilt from the live value, or from the key's history if the write removed something.
//   I3  If the limit leaves steps out, the target and its nearest ancestors stay.
//
// Not thread safe.
#pragma once

#include "crdt/values.hpp"
#include "features/causes/service/gathered_steps.hpp"
#include <starling/error.hpp>
#include <starling/state.hpp>

#include <optional>
#include <set>
#include <span>
#include <vector>

namespace starling::node {

class WhyInquiry {
public:
    // `live` is the thing as a key in this node's state. `write` is the step that the query's
    // version names, or 0.
    WhyInquiry(WhyQuery query, std::span<const crdt::View> live, StepId write);

    // Whether the live value may not show the write that is asked about.
    [[nodiscard]] bool needs_history() const;
    // REQUIRES: next() was not called yet.
    void take_history(const HistoryPage& page);

    // Set if the query's version turned out to be a write of another key.
    [[nodiscard]] const std::optional<Error>& refusal() const { return refusal_; }

    // An empty query means that the story is as complete as it will be.
    [[nodiscard]] StepQuery next(GatheredSteps& all);

    [[nodiscard]] Explanation answer(const GatheredSteps& all, const gossip::Gossip& members) const;

private:
    using Steps = std::vector<const GatheredStep*>;

    [[nodiscard]] StepQuery first_query();
    void choose_targets(GatheredSteps& all);
    void choose_version(const GatheredSteps& all);
    [[nodiscard]] bool was_deleted_later(const GatheredStep& step) const;
    void ask_for(StepQuery& query, StepId id);
    void ask_for(StepQuery& query, const TraceId& trace);

    // The targets and their ancestors, the nearest first.
    [[nodiscard]] Steps main_steps(const GatheredSteps& all) const;
    // Those, and then the other steps of their traces.
    [[nodiscard]] Steps story(const GatheredSteps& all, const Steps& main) const;

    WhyQuery query_;
    StepId write_;
    Cause named_;  // the thing, read as the id of a step or trace
    std::vector<GatheredStep> live_;
    bool has_set_ = false;  // a removal from a set leaves no mark on the live value
    std::uint64_t history_since_ms_ = 0;
    std::optional<Error> refusal_;
    std::vector<StepId> targets_;  // the first is the target of the answer
    std::set<StepId> asked_ids_;
    std::set<TraceId> asked_traces_;
    int rounds_ = 0;
};

}  // namespace starling::node
