// The frames with which nodes write and read the step log of a task (steps/step_log.hpp).
//
//   holder of an epoch ── log_write ──> voters ── log_written ──> holder
//   any node ── log_wanted ──> a voter ── log_given ──> that node
//
// Values: thread safe to read.
#pragma once

#include "auction/steps/step_log.hpp"
#include "base/kinds.hpp"

#include <cstdint>
#include <vector>

namespace starling::auction {

struct LogWrite {
    static constexpr Kind kind = Kind::log_write;

    TaskId task;
    HeadPtr head;             // never null
    Bytes segment{};          // the head's last one, if it is new
    Attempts attempts{};      // of a run that suspends the task: its own
    bool is_closing = false;  // the run was told to stop (steps/closing_logs.hpp)

    void encode(Writer& out) const;
    static bool decode(Reader& in, LogWrite& message);
};

enum class LogVerdict : std::uint8_t {
    stored,
    stale,    // a higher epoch was granted, which may yet go to the same run
    over,     // the task has ended, or a later epoch has written more
    lacking,  // nobody has given this voter the head's earlier segments
    closed,   // it has stored a closing write
    passed,   // it will never store this closing write
};

struct LogWritten {
    static constexpr Kind kind = Kind::log_written;

    TaskId task;
    Epoch epoch;
    std::uint32_t version = 0;
    LogVerdict verdict{};
    Epoch highest{};
    std::uint64_t electorate = 0;  // in which this is a vote (task/seats.hpp)

    void encode(Writer& out) const;
    static bool decode(Reader& in, LogWritten& message);
};

inline constexpr std::uint32_t segments_per_page = 512;

struct LogWanted {
    static constexpr Kind kind = Kind::log_wanted;

    std::uint64_t request = 0;
    TaskId task;
    std::uint32_t first = 0;
    std::uint32_t last = 0;
    bool stores = false;  // the sender will store them, so it needs their blobs too

    STARLING_FIELDS(request, task, first, last, stores)
};

struct LogGiven {
    static constexpr Kind kind = Kind::log_given;

    LogWanted wanted;
    std::vector<Bytes> segments{};  // from `first` on, as many as fit

    STARLING_FIELDS(wanted, segments)
};

}  // namespace starling::auction
