// A long-running program that prints one line for each line it reads.
//
//   ask(line) ──> its standard input;  its standard output ──the next line──> answer
//                                      it exited or timed out ──> the next ask() starts it again
//
// Invariants:
//   I1  The program dies with this object, and with the thread that started it.
//   I2  A program that misses its time limit is killed, so its late answer cannot be taken for the
//       answer to the next line.
//   I3  A program that is seen to print a stray line is killed, for the same reason.
//   I4  A line is an answer only if it is the only one between the program's reading of an input
//       and its next read, or its exit with code 0. To see that read, ask() sends the first byte of
//       the next input in advance. A program that reads before it has printed gives no such sign,
//       so its first line is taken, with a warning.
//   I5  The program never sees the end of its input, because it would take that byte for a line.
//
// REQUIRES: SIGPIPE is ignored.  Not thread safe: one thread makes all calls.
#pragma once

#include "cli/exec/programs.hpp"
#include "server/common/descriptor.hpp"

#include <atomic>
#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::cli {

class KeptProgram {
public:
    // `halt` interrupts ask() from another thread. The program then gets SIGTERM and a grace
    // period, unless `is_killed`. Both must outlive this object.
    KeptProgram(std::vector<std::string> words, std::vector<std::string> variables,
                std::size_t line_max, const Halt& halt, const std::atomic<bool>& is_killed)
        : words_(std::move(words)),
          variables_(std::move(variables)),
          line_max_(line_max),
          halt_(halt),
          is_killed_(is_killed) {}

    KeptProgram(const KeptProgram&) = delete;
    KeptProgram& operator=(const KeptProgram&) = delete;
    ~KeptProgram();

    // Blocks until the program answers (reported as exit code 0 with the line as output), exits or
    // exceeds `limit`. A zero limit is none. REQUIRES: `line` is a JSON object.
    [[nodiscard]] ProgramEnd ask(const std::string& line, std::chrono::milliseconds limit);

    // Ends the program. The next ask() starts it with these variables.
    void restart_with(std::vector<std::string> variables);

    // Ends the program if it has printed since its last answer. Returns the number of bytes.
    [[nodiscard]] std::size_t discard_output();

    // Descriptions of the stray output that ask() has seen since the last call.
    [[nodiscard]] std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }

private:
    using Clock = std::chrono::steady_clock;

    [[nodiscard]] bool start();
    // Writes `input`, and reads until the program has taken it, or has printed this many lines.
    // With no input, only the lines count. Otherwise returns why it stopped.
    [[nodiscard]] std::optional<ProgramEnd::How> exchange(std::string_view input, std::size_t lines,
                                                          Clock::time_point deadline);
    [[nodiscard]] std::size_t count_lines();  // after it has read all that is there
    // Returns the one line that the program has printed, or a failure if it has printed more.
    [[nodiscard]] ProgramEnd take_answer();
    void stop();
    [[nodiscard]] ProgramEnd end_of(ProgramEnd::How how);
    // False at the end of the output.
    [[nodiscard]] bool read();
    [[nodiscard]] ProgramEnd reap();

    const std::vector<std::string> words_;
    std::vector<std::string> variables_;
    const std::size_t line_max_;
    const Halt& halt_;
    const std::atomic<bool>& is_killed_;
    Child child_;
    bool has_answered_ = false;  // since it was started
    bool reads_ahead_ = false;   // I4: it has been warned of
    Descriptor to_;
    Descriptor from_;
    std::string came_;  // and was not taken
    std::vector<std::string> warnings_;
};

}  // namespace starling::cli
