// Collects what a run spends until the next write of its log adds it to the task's totals
// (auction/steps/spending.hpp).
//
//   granted ──> unsettled ──the block ends with an amount, or is given up──> settled
//
// Invariants:
//   I1  A later settlement of a reservation replaces the earlier one, also that of an earlier run.
//   I2  A task from before the mesh recorded costs gets only reports and charges, which older
//       nodes never see.
//
// Not thread safe.
#pragma once

#include "auction/news.hpp"
#include "auction/steps/step_log.hpp"
#include <starling/task_cost.hpp>

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace starling::node {

[[nodiscard]] std::optional<Error> fault_in_usage(const ModelUsage& usage);

class RunSpending {
public:
    explicit RunSpending(const auction::RunState& state);

    // These two count each id once, also one of the latest that earlier runs have stored.
    void report(const ModelUsage& usage);
    void charge(const std::string& id, const std::string& limit, LimitAmount amount);

    // As the choice `settled`, for a run that can no longer make choices.
    void settle(const std::string& wait, LimitAmount amount);

    // The run is about to write this to its log.
    void on_entry(const auction::LogEntry& entry);
    void on_choice(const TaskChoice& choice);

    [[nodiscard]] auction::Spending take() { return std::exchange(unwritten_, {}); }

private:
    struct Hold {
        std::string limit;
        LimitAmount amount{};
        std::optional<LimitAmount> settled{};
    };

    [[nodiscard]] bool is_new(const std::string& id, std::uint64_t kind);
    void read_earlier_runs();
    void follow(const auction::LogEntry& entry, auction::Spending& change);
    void follow(const TaskChoice& choice, auction::Spending& change);
    void grant(const std::string& name, const Value& granted, auction::Spending& change);

    std::shared_ptr<const auction::LogEntries> unread_;
    bool follows_log_;                   // I2
    std::map<std::string, Hold> holds_;  // the latest reservation of each block
    std::set<std::uint64_t> ids_;
    auction::Spending unwritten_;
};

}  // namespace starling::node
