// Counts trace records, and tells the program that runs the node of them.
//
//   TraceRecord ──> counter of its event
//               └─> LogRecord ──a thread of its own──> LogHandler, file
//                      "2025-01-15T10:23:45.123456Z warn gossip.member_dead node=9c01f3a2b4c5d6e7"
//
//   I1  The thread that traces never waits for the program, a terminal or a disk: records wait in a
//       bounded queue, the oldest give way, and lost() counts them.
//   I2  What is told runs one after another, and nothing of it begins once end() has returned.
//   I3  Routine records gather for a short time, because waking the thread costs more than writing
//       a line. A warning, or a queue that is filling up, ends that wait at once.
//
// Thread safe.
#pragma once

#include "base/moment.hpp"
#include "base/trace.hpp"
#include <starling/error.hpp>
#include <starling/log.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <thread>
#include <vector>

namespace starling::io {

struct LogOptions {
    bool on = true;
    Level level = Level::info;  // this and above
    std::string file;           // empty: standard error, unless there is a handler
    LogHandler handler{};
    bool may_tell = false;  // tell() has something to do, whether the log is on or not
    Duration gather_for = std::chrono::milliseconds{50};  // I3
};

[[nodiscard]] LogRecord record_of(const TraceRecord& record, WallTime time);

class TraceLog {
public:
    // Error failed `log_unwritable`.
    [[nodiscard]] static Result<std::unique_ptr<TraceLog>> open(const LogOptions& options);
    ~TraceLog();

    void write(std::span<const TraceRecord> records);

    // Writes warnings that are no trace events, and dates them. The function may outlive this
    // object. It is empty if the log is off.
    [[nodiscard]] LogHandler writer() const;

    // Runs this after what was written before.
    void tell(std::function<void()> last);

    // Tells what waits, for so long at most.
    void end(Duration within);

    // By the order of all_events().
    [[nodiscard]] std::vector<std::uint64_t> counts() const;
    [[nodiscard]] std::uint64_t lost() const;

private:
    class Desk;  // shared with its thread, which may outlive this

    TraceLog();

    Level level_ = Level::info;
    bool on_ = false;
    std::vector<std::atomic<std::uint64_t>> counts_;
    std::shared_ptr<Desk> desk_;  // none: nothing is told
    std::thread thread_;
};

}  // namespace starling::io
