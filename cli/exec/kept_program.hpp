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
//
// REQUIRES: SIGPIPE is ignored.  Not thread safe: one thread makes all calls.
#pragma once

#include "cli/exec/programs.hpp"
#include "server/common/descriptor.hpp"

#include <sys/types.h>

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
    // `halt` interrupts ask() from another thread, and must outlive this object.
    KeptProgram(std::vector<std::string> words, std::vector<std::string> variables,
                std::size_t line_max, const Halt& halt)
        : words_(std::move(words)),
          variables_(std::move(variables)),
          line_max_(line_max),
          halt_(halt) {}

    KeptProgram(const KeptProgram&) = delete;
    KeptProgram& operator=(const KeptProgram&) = delete;
    ~KeptProgram();

    // Blocks until the program answers (reported as exit code 0 with the line as output), exits or
    // exceeds `limit`. A zero limit is none. `last_words` is set only to describe stray output.
    [[nodiscard]] ProgramEnd ask(const std::string& line, std::chrono::milliseconds limit);

    // Kills the program if it has printed since its last answer. Returns the number of bytes.
    [[nodiscard]] std::size_t discard_output();

private:
    using Clock = std::chrono::steady_clock;

    [[nodiscard]] bool start();
    // Writes `input` and reads until a whole line is there. Otherwise returns why it stopped.
    [[nodiscard]] std::optional<ProgramEnd::How> exchange(std::string_view& input,
                                                          Clock::time_point deadline);
    // False at the end of the output.
    [[nodiscard]] bool read();
    [[nodiscard]] ProgramEnd reap();

    const std::vector<std::string> words_;
    const std::vector<std::string> variables_;
    const std::size_t line_max_;
    const Halt& halt_;
    pid_t pid_ = 0;
    Descriptor to_;
    Descriptor from_;
    std::string came_;  // and was not taken
};

}  // namespace starling::cli
