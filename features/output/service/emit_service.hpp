// Takes the chunks of local handlers, writes them into their step logs, and serves them to the
// nodes of readers.
//
// Invariants:
//   I1  A run's chunks enter its log before its next step, wait, failure or result.
//   I2  A reader's node gets one slice for each wish, so a slow reader costs the worker nothing.
//   I3  The chunks of a run that is told to stop enter its closing log at once, and those that its
//       worker still sends follow before its report.
//
// Errors: needs_key, output_full, step_malformed. Not thread safe.
#pragma once

#include "auction/news.hpp"
#include "features/output/calls.hpp"
#include "features/output/service/run_output.hpp"
#include "node/calls/steps.hpp"
#include "node/kit/service.hpp"

#include <concepts>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

namespace starling::node {

class EmitService final : public Service {
public:
    using Asks = std::tuple<EmitAsk>;
    using Frames = std::tuple<OutputWanted>;

    explicit EmitService(const Cores& cores);

    void on(CallId call, const EmitAsk& ask, const Turn& turn);
    void on(const NodeId& from, const OutputWanted& frame, const Turn& turn);
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    // I1. The core calls this before it serves any other request of a run.
    template <class Ask>
    void precede(const Ask& ask, const Turn& turn) {
        Run* run = run_with_output(ask.award, turn);
        if (run == nullptr) return;
        run->output.on_choices(std::optional<RunChoices>(ask.choices).value_or(RunChoices{}));
        if constexpr (std::same_as<Ask, StepRecordAsk>) run->output.on_step(ask.step);
        if constexpr (std::same_as<Ask, TaskSaveAsk>) run->output.on_save();
        if constexpr (std::same_as<Ask, TaskFinishAsk>) run->output.on_result();
        write(*run, turn);
    }

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input; }

private:
    struct Run {
        auction::Award award;
        RunOutput output;
        BootTime began;
        BootTime written;
        std::uint64_t number = 0;  // of its last emission
        EmitReport report{};       // on that emission
        bool is_over = false;
        bool is_closing = false;
    };

    struct Wish {
        OutputWish wish;
        BootTime until;
    };

    [[nodiscard]] Run* run_of(const auction::Award& award, const Turn& turn);
    [[nodiscard]] Run* run_with_output(const Award& named, const Turn& turn);
    [[nodiscard]] EmitReport take(const Emission& emission, const Turn& turn);
    void write(Run& run, const Turn& turn);
    [[nodiscard]] std::optional<OutputSlice> slice_for(const OutputWish& wish);
    void serve_wishes(const Turn& turn);
    void write_stopped(const Turn& turn);
    void sweep(const Turn& turn);

    auction::Workers& workers_;
    std::map<TaskId, Run> runs_;
    std::map<TaskId, std::map<std::pair<NodeId, std::uint64_t>, Wish>> wishes_;
    std::set<TaskId> changed_;
    BootTime sweeps_at_{};
};

}  // namespace starling::node
