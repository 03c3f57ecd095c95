// Serves the readers of tasks' output. All local readers of a task share one copy, which follows
// the worker's node while the task runs, and the step log otherwise.
//
//   ask the task's replicas ── running ──> wish at its worker's node ──> slice ──> wish ...
//            ^                  ├─ its log has changed ──> read it
//            └── repeated ──────┴─ done: the copy must have the mark in its result
//
// For the readers of a tree, a look also keeps the task's outline up to date (tree_reading.hpp).
//
// Invariants:
//   I1  A page is `ended` only if the copy is the output of the run whose result was accepted.
//   I2  A reader gets an error only from a look that began after its call, because a dead letter
//       can be requeued.
//
// Errors: those of calls::task_tree_output. Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "features/output/calls.hpp"
#include "features/output/service/tree_reading.hpp"
#include "node/kit/service.hpp"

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

    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::auctions; }

private:
    using Followed = FollowedOutput;
    using Waiter = Followed::Waiter;
    class TreeHost;

    static constexpr BootTime never = Followed::never;

    struct LogRead {
        std::uint64_t task = 0;
        std::uint32_t segments = 0;
        bool is_for_copy = false;  // and not only for the outline
    };

    struct TreeReader {
        std::string word;
        TreeCursor cursor;
        BootTime since;
        BootTime until;
        BootTime rests_until;
    };

    // Null: the node is full.
    [[nodiscard]] Followed* follow(const std::string& word, BootTime now);
    [[nodiscard]] bool is_full() const;
    void advance(std::uint64_t number, Followed& task, const Turn& turn);
    void on_place(std::uint64_t number, const Result<OutputPlace>& place, BootTime now);
    void read_log(const LogRead& read, BootTime now);
    void on_log(Followed& task, const auction::LogEntries& log) const;
    void end_look(std::uint64_t number, BootTime now);
    static void on_slice(Followed& task, const OutputSlice& slice, BootTime now);

    // Answers the call and returns nothing, or returns when to try again.
    [[nodiscard]] static std::optional<BootTime> serve(const Followed& task, CallId call,
                                                       const Waiter& waiter, const Turn& turn);
    [[nodiscard]] bool has_quorum() const;
    [[nodiscard]] static Failed output_not_sent(const std::string& word);

    // ---- output_trees.cpp
    void begin_tree(CallId call, const OutputAsk& ask, const Turn& turn);
    void serve_tree(CallId call, const Turn& turn);
    void wake_trees(Followed& task, BootTime now);
    void hasten_look(Followed& task) const;
    [[nodiscard]] bool is_sure_of(const OutputPlace& place) const;
    // The log has the last `segments` segments, or is empty if their read has failed.
    void on_outline(Followed& task, const auction::LogEntries& log, std::uint32_t segments) const;
    void find_subtasks(std::uint64_t number);
    void find_question(std::uint64_t number, const OutlinedWait& wait);

    auction::Offers& tasks_;
    const quorum::Quorum& quorum_;
    ServiceCalls& calls_;
    std::map<std::uint64_t, Followed> followed_;
    std::map<std::string, std::uint64_t> numbers_;  // by word
    std::map<CallId, std::uint64_t> callers_;
    std::map<std::uint64_t, LogRead> reads_;
    std::map<NodeId, OutputWanted> wishes_;  // of this turn
    Timers<std::uint64_t> timers_;
    std::map<CallId, TreeReader> trees_;
    Timers<CallId> tree_timers_;
    std::uint64_t last_number_ = 0;
};

}  // namespace starling::node
