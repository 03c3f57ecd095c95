// A fresh start discards the records of a task, so that another agent can run it from the top.
//
//   the entries of discarded runs ──> a fresh start ──> the entries that count
//
// It is one more entry of the log, so it has the fencing of any step, and people can still see what
// the discarded runs did.
//
// Invariants:
//   I1  The inputs of a task, and the verdicts of its check, outlast a fresh start.
//
// Values and pure functions: thread safe to read.
#pragma once

#include "auction/steps/step_log.hpp"

#include <cstdint>
#include <optional>
#include <span>

namespace starling::auction {

struct FreshStart {
    std::uint32_t round = 0;  // of the epoch of the run that has started afresh
    WorkerCode from{};
    WorkerCode to{};
    std::uint32_t run = 0;  // Attempt::run of that run

    STARLING_FIELDS(round, from, to, run)

    [[nodiscard]] LogEntry entry(std::uint64_t now_ms) const;
};

// Nothing for any other entry.
[[nodiscard]] std::optional<FreshStart> fresh_start_in(const LogEntry& entry);

// The log without the entries of discarded runs. It keeps the last fresh start.
[[nodiscard]] LogEntries current_entries(std::span<const LogEntry> log);

// The ownership after a fresh start by this worker.
[[nodiscard]] Ownership started_afresh(const Ownership& before, const WorkerCode& worker);

}  // namespace starling::auction
