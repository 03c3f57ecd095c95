// Runs one program many times: input on its standard input, what it prints taken up to a bound.
//
//   run() ──fork, exec──> child in its own process group ──exit, stop()──> ProgramEnd
//                          └─ limit, Halt::ask(): SIGTERM ──grace──> SIGKILL ──┘
//
// Invariants:
//   I1  No shell: the words are the program and its arguments as they stand.
//   I2  A child dies with the thread that runs it. If this process dies, or calls stop(), the whole
//       process group of each child is killed.
//
// REQUIRES: SIGPIPE is ignored; a program need not read its input.  Thread safe.
#pragma once

#include "cli/exec/child.hpp"
#include "server/common/catalogue.hpp"
#include "server/common/descriptor.hpp"
#include <starling/error.hpp>

#include <sys/types.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace starling::cli {

// The exit code of a program that cannot do its work now. It may print a delay, such as 30s.
inline constexpr int exit_retry = static_cast<int>(Exit::retry_later);

struct ProgramEnd {
    enum class How : std::uint8_t {
        exited,
        signalled,
        output_too_long,
        over_limit,
        halted,  // it was asked to end
        not_started,
    };

    How how{};
    int number = 0;  // exit code, signal or errno
    std::string output{};
    std::string last_words{};  // the last line on its standard error
    std::string errors{};      // the end of its standard error
};

[[nodiscard]] ProgramEnd program_end(const ChildEnd& end);

// Asks one run of a program to end, from another thread.
class Halt {
public:
    // Descriptors were used up: ask() does nothing then.
    Halt();

    void ask();
    void reset();  // for the next run

    [[nodiscard]] int fd() const { return wake_.get(); }  // readable once asked

private:
    Descriptor wake_;
};

class Programs {
public:
    // How long a program has after SIGTERM.
    static constexpr std::chrono::milliseconds grace{2000};

    [[nodiscard]] static std::string path_of(const std::string& program);  // empty: there is none

    // program_missing: no such executable here or on PATH.
    [[nodiscard]] static Result<std::vector<std::string>> check(std::vector<std::string> words);

    Programs(std::vector<std::string> words, std::size_t output_max)
        : words_(std::move(words)), output_max_(output_max) {}

    // Blocks until the program ended.  `variables` are NAME=VALUE, over those of this process; a
    // zero limit is none. `before_stop` runs before the program gets SIGTERM.
    [[nodiscard]] ProgramEnd run(const std::string& input,
                                 const std::vector<std::string>& variables,
                                 std::chrono::milliseconds limit, const Halt* halt = nullptr,
                                 const std::function<void()>& before_stop = {});

    void stop();

private:
    [[nodiscard]] Child start(const std::array<int, 3>& files,
                              const std::vector<std::string>& variables);
    [[nodiscard]] ProgramEnd reap(Child& child);

    const std::vector<std::string> words_;
    const std::size_t output_max_;
    std::mutex lock_;
    std::set<pid_t> running_;
    bool stopped_ = false;
};

}  // namespace starling::cli
