// Serves the readers of tasks' output. All local readers of a task share one copy, which follows
// the worker's node while the task runs, and the step log otherwise.
//
//   ask the task's replicas ── running ──> wish at its worker's node ──> slice ──> wish ...
//            ^                  ├─ its log has changed ──> read it
//            └── repeated ──────┴─ done: the copy must have the mark in its result
//
// Invariants:
//   I1  A page is `ended` only if the copy is the output of the run whose result was accepted.
//   I2  A reader gets an error only from a look that began after its call, because a dead letter
//       can be requeued.
//
// Errors: those of calls::task_output. Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "node/calls/output.hpp"
#include "node/kit/service.hpp"
#include "node/services/output/output_copy.hpp"

#include <map>
#include <optional>
#include <string>
#include <tuple>

namespace starling::node {

class OutputService final : public Service {
public:
    using Asks = std::tuple<OutputAsk>;
    using Frames = std::tuple<OutputGiven>;

    static constexpr std::size_t tasks_max = 4096;
    static constexpr std::size_t bytes_max = 64 * output_bytes_max;

    explicit OutputService(const Cores& cores);

    void on(CallId call, const OutputAsk& ask, const Turn& turn);
    void on(const NodeId& from, const OutputGiven& frame, const Turn& turn);
    void on_call_ended(CallId call) override;
    void on_tick(const Turn& turn) override;

    [[nodiscard]] std::optional<BootTime> next_deadline() const override { return timers_.next(); }

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::auctions; }

private:
    static constexpr BootTime never = BootTime::max();

    struct Waiter {
        OutputMark cursor;
        BootTime since;
        BootTime until;
    };

    struct Followed {
        std::string word;  // the id or key by which readers name the task
        OutputCopy copy{};
        std::map<CallId, Waiter> waiters{};
        BootTime used{};
        BootTime loaded_at = never;  // from then on the copy has what there is
        bool is_complete = false;
        std::optional<Error> error{};
        BootTime error_as_of{};

        // A look asks the replicas, and perhaps reads the log.
        OutputPlace place{};
        BootTime looked{};
        BootTime looks_at{};  // `never` during a look
        Duration pause{};
        std::uint64_t log_hash = 0;  // as it was last read
        unsigned misses = 0;         // reads that did not find the output of the result

        NodeId source{};
        BootTime wishes_at = never;
        std::size_t confirmed = 0;  // chunks that the source is thought to have too
        bool has_responded = false;
        bool is_live = false;
    };

    [[nodiscard]] bool is_full() const;
    void advance(std::uint64_t number, Followed& task, const Turn& turn);
    void on_place(std::uint64_t number, const Result<OutputPlace>& place, BootTime now);
    void on_log(Followed& task, const auction::LogEntries& log) const;
    void end_look(std::uint64_t number, BootTime now);
    static void on_slice(Followed& task, const OutputSlice& slice, BootTime now);

    // Answers the call and returns nothing, or returns when to try again.
    [[nodiscard]] static std::optional<BootTime> serve(const Followed& task, CallId call,
                                                       const Waiter& waiter, const Turn& turn);
    [[nodiscard]] bool has_quorum() const;

    auction::Offers& tasks_;
    const quorum::Quorum& quorum_;
    ServiceCalls& calls_;
    std::map<std::uint64_t, Followed> followed_;
    std::map<std::string, std::uint64_t> numbers_;  // by word
    std::map<CallId, std::uint64_t> callers_;
    std::map<std::uint64_t, std::uint64_t> reads_;  // of logs
    std::map<NodeId, OutputWanted> wishes_;         // of this turn
    Timers<std::uint64_t> timers_;
    std::uint64_t last_number_ = 0;
};

}  // namespace starling::node
