// Records the steps of a task. Each node derives their ids from the task and the round.
//
//   offer ──> bids ──> award        at the node that runs the auction
//   offer ──> failure | cancel      at that node, for a lost attempt or an end without a result
//   offer ──> attempt ──> result | failure        at the worker's node
//
// Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "node/kit/cause_log.hpp"
#include "node/kit/turn.hpp"

#include <span>
#include <string>
#include <string_view>

namespace starling::node {

[[nodiscard]] Cause step_of_offer(const TaskId& task, std::string_view trace);

void record_offer(CauseLog& causes, const TaskId& task, const auction::TaskSpec& spec,
                  const Turn& turn);
void record_auction(CauseLog& causes, const auction::Ranked& ranked, const Turn& turn);
void record_setback(CauseLog& causes, const auction::Setback& setback, const Turn& turn);

// An attempt that runs at this node.
struct AttemptStep {
    Cause own{};
    std::string agent{};
};

[[nodiscard]] Cause step_of_attempt(const auction::Assignment& assignment);

// `lacked`: the writes of the offering node that have not arrived.
void record_attempt(CauseLog& causes, const auction::Assignment& assignment,
                    const AttemptStep& attempt, std::span<const crdt::Dot> lacked,
                    const Turn& turn);

struct AttemptEnd {
    StepKind kind{};  // result or failure
    TaskId task;
    std::string_view skill{};
    std::string_view reason{};
    std::string_view detail{};
};

void record_attempt_end(CauseLog& causes, const AttemptStep& attempt, const AttemptEnd& end,
                        const Turn& turn);

}  // namespace starling::node
