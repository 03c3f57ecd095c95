// Records what a run has done after it was told to stop, so that a compensation can see it: the
// steps that it began, and the results that came late (auction/steps/closing_logs.hpp).
//
// Invariants:
//   I1  Of a stopped run's choices, only `began` and `got` are stored, up to the first other one.
//   I2  A late result does not count after a requeue, because a function that has seen the stop may
//       have returned early.
//
// Not thread safe.
#pragma once

#include "auction/steps/closing_logs.hpp"
#include "node/kit/service.hpp"
#include "node/services/steps/run_steps.hpp"

#include <map>
#include <optional>

namespace starling::node {

class ClosingSteps {
public:
    explicit ClosingSteps(const Cores& cores);

    // Takes over a run that has ended, if it has a closing log.
    void keep(RunSteps run, const Turn& turn);

    // Null unless the award has a closing log.
    [[nodiscard]] RunSteps* run_of(const auction::Award& award);
    void write_choices(RunSteps& run, const Turn& turn);

    // These do nothing unless the award has a closing log.
    void take(const StepRecordAsk& ask, const Turn& turn);
    void take(const UsageReportAsk& ask, const Turn& turn);

    template <class Ask>
    void take(const Ask& ask, const Turn& turn) {
        static_cast<void>(take_choices(ask.award, ask.choices, turn));
    }

    void forget_sealed();

private:
    [[nodiscard]] RunSteps* take_choices(const Award& named, const std::optional<RunChoices>& sent,
                                         const Turn& turn);

    auction::ClosingLogs& logs_;
    Blobs& blobs_;
    std::map<TaskId, RunSteps> runs_;
};

}  // namespace starling::node
