// A child process with one owner, which signals it, waits for it and reaps it.
//
//   start() or fork() ──> awaited(), poll() for at most wait_ms(), has_ended() ──> reap()
//
// It also works where the system refuses pidfd_open: in containers whose seccomp profile does not
// know it, and on kernels before 5.3.
//
// REQUIRES: no other code waits for the child.  Not thread safe.
#pragma once

#include "base/descriptor.hpp"

#include <poll.h>
#include <sys/resource.h>
#include <sys/types.h>

#include <array>
#include <cstdint>
#include <string>
#include <vector>

namespace starling::cli {

// The exit code of a child whose exec failed, as in a shell.
inline constexpr int exit_cannot_start = 127;

// For a program that this one starts: the environment of this process, and NAME=VALUE over it.
[[nodiscard]] std::vector<std::string> environment_with(const std::vector<std::string>& variables);

// As exec takes them: a null pointer behind the last.  They live as long as the words.
[[nodiscard]] std::vector<char*> pointers_to(std::vector<std::string>& words);

struct ChildEnd {
    int signal = 0;  // zero if it exited
    int code = 0;    // as in a shell: its exit code, or 128 plus the signal
    rusage used{};
};

class Child {
public:
    enum class Group : std::uint8_t {
        inherited,  // signal() reaches only the child
        own,        // signal() reaches its whole process group
        guarded,    // the same, and the group is killed if this process dies
    };

    // Starts a program with these descriptors as its standard input, output and error. It is killed
    // when the calling thread ends. After a failure, the result is not running and errno is set.
    [[nodiscard]] static Child start(std::vector<std::string> words,
                                     const std::vector<std::string>& variables,
                                     const std::array<int, 3>& files, Group group = Group::guarded);

    Child() = default;

    // Takes over the result of a fork(). signal() then reaches only that process.
    explicit Child(pid_t pid) : pid_(pid < 0 ? 0 : pid) {}

    Child(Child&& other) noexcept;
    Child& operator=(Child&& other) noexcept;
    ~Child();  // kills and reaps it

    // True until it is reaped. Afterwards pid() is zero, and signal() and reap() do nothing.
    [[nodiscard]] bool is_running() const { return pid_ > 0; }

    [[nodiscard]] pid_t pid() const { return pid_; }

    void signal(int number) const;

    // For poll(), which may wait for wait_ms() of a time that is negative for ever.
    [[nodiscard]] pollfd awaited();
    [[nodiscard]] int wait_ms(int most) const;

    // These leave the child to be reaped, so its id stays reserved.
    [[nodiscard]] bool has_ended(const pollfd& polled) const;  // after poll() filled in awaited()
    [[nodiscard]] bool has_ended() const;
    [[nodiscard]] bool ends_within(int ms);
    void wait() const;

    // Blocks until it has ended.
    ChildEnd reap();

private:
    pid_t pid_ = 0;
    Group group_ = Group::inherited;
    Descriptor end_;  // opened by awaited(), and readable once the child has ended
};

}  // namespace starling::cli
