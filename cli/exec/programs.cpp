#include "cli/exec/programs.hpp"

#include "cli/exec/child_end.hpp"
#include "cli/exec/group_guard.hpp"
#include "cli/exec/last_words.hpp"
#include "server/common/descriptor.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

void unblock(int fd) {
    ::fcntl(fd, F_SETFL, ::fcntl(fd, F_GETFL) | O_NONBLOCK);
}

bool is_executable(const std::string& path) {
    return ::access(path.c_str(), X_OK) == 0;
}

// Waits until it has ended, and leaves it to be reaped, so that its id stays reserved.
void await_program(pid_t pid) {
    siginfo_t info{};
    while (::waitid(P_PID, static_cast<id_t>(pid), &info, WEXITED | WNOWAIT) < 0 &&
           errno == EINTR) {
    }
}

enum class Pause : std::uint8_t { ended, over, late, halted };

// What goes in and comes out until the child ended; its limits kept.
class Conversation {
public:
    Conversation(Descriptor to, Descriptor from, const std::string& input, std::size_t output_max,
                 LastWords& errors)
        : to_(std::move(to)),
          from_(std::move(from)),
          input_(input),
          output_max_(output_max),
          errors_(errors) {
        unblock(to_.get());
        unblock(from_.get());
        if (input_.empty()) to_ = Descriptor();
    }

    // Returns early, with the child alive, when it printed too much, took too long or `halt` (-1:
    // none) is readable.
    Pause hold(const ChildEnd& child, std::optional<Clock::time_point> deadline, int halt) {
        while (!over()) {
            std::array<pollfd, 5> polled{{child.awaited(),
                                          {from_.is_open() ? from_.get() : -1, POLLIN, 0},
                                          {to_.is_open() ? to_.get() : -1, POLLOUT, 0},
                                          {halt, POLLIN, 0},
                                          errors_.awaited()}};
            ::poll(polled.data(), polled.size(), child.wait_ms(remaining_ms(deadline)));
            const bool has_ended = child.has_ended(polled[0]);
            if (!has_ended && remaining_ms(deadline) == 0) return Pause::late;
            if (polled[1].revents != 0) read();
            if (polled[2].revents != 0) write();
            if (polled[4].revents != 0) errors_.go_on();
            if (!has_ended) {
                if (polled[3].revents != 0) return Pause::halted;
                continue;
            }
            while (from_.is_open() && read()) {
            }
            return over() ? Pause::over : Pause::ended;
        }
        return Pause::over;
    }

    [[nodiscard]] bool over() const { return output_.size() > output_max_; }

    [[nodiscard]] std::string take_output() { return std::move(output_); }

private:
    static int remaining_ms(const std::optional<Clock::time_point>& deadline) {
        if (!deadline) return -1;
        const auto left = std::chrono::ceil<milliseconds>(*deadline - Clock::now()).count();
        return static_cast<int>(std::clamp<std::int64_t>(left, 0, 3'600'000));
    }

    // Whether something came; what is over the limit is not kept.
    bool read() {
        std::array<char, 4096> buffer{};
        const auto count = ::read(from_.get(), buffer.data(), buffer.size());
        if (count < 0 && (errno == EAGAIN || errno == EINTR)) return false;
        if (count <= 0) from_ = Descriptor();
        if (count > 0 && !over()) output_.append(buffer.data(), static_cast<std::size_t>(count));
        return count > 0 && !over();
    }

    void write() {
        const auto count = ::write(to_.get(), input_.data() + sent_, input_.size() - sent_);
        if (count < 0 && (errno == EAGAIN || errno == EINTR)) return;
        if (count > 0) sent_ += static_cast<std::size_t>(count);
        if (count < 0 || sent_ == input_.size()) to_ = Descriptor();  // it need not read it all
    }

    Descriptor to_;
    Descriptor from_;
    const std::string& input_;
    std::size_t output_max_;
    LastWords& errors_;
    std::size_t sent_ = 0;
    std::string output_;
};

// One guard serves all programs of this process. It starts with the first of them.
const GroupGuard& program_guard() {
    static const GroupGuard guard(GroupGuard::Files::closed);
    return guard;
}

// Runs between fork and exec, so it makes only async-signal-safe calls.
[[noreturn]] void become_program(char* const* words, char* const* variables,
                                 const std::array<int, 3>& files, const GroupGuard& guard) {
    constexpr int cannot_start = 127;
    ::setpgid(0, 0);
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    guard.add(::getpid());  // here, because the parent may be killed before it runs again
    // Until exec, a signal would run the parent's handler instead of ending the program.
    for (int number = 1; number < NSIG; ++number) {
        struct sigaction action {};

        if (::sigaction(number, nullptr, &action) == 0 && action.sa_handler != SIG_IGN) {
            ::signal(number, SIG_DFL);
        }
    }
    sigset_t none{};
    ::sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    ::signal(SIGPIPE, SIG_DFL);
    ::dup2(files[0], STDIN_FILENO);
    ::dup2(files[1], STDOUT_FILENO);
    ::dup2(files[2], STDERR_FILENO);
    ::execvpe(words[0], words, variables);
    ::_exit(cannot_start);
}

}  // namespace

pid_t start_program(std::vector<std::string> words, const std::vector<std::string>& variables,
                    const std::array<int, 3>& files) {
    std::vector<std::string> environment = environment_with(variables);
    const auto arguments = pointers_to(words);
    const auto variable_list = pointers_to(environment);
    const GroupGuard& guard = program_guard();
    sigset_t all{};
    sigset_t before{};
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, &before);  // until the child has dropped the handlers
    const pid_t pid = ::fork();
    if (pid == 0) become_program(arguments.data(), variable_list.data(), files, guard);
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    if (pid > 0) ::setpgid(pid, pid);  // before anybody signals the group
    return pid;
}

int reap_program(pid_t pid) {
    await_program(pid);
    program_guard().remove(pid);
    int status = 0;
    ::waitpid(pid, &status, 0);
    return status;
}

std::vector<std::string> environment_with(const std::vector<std::string>& variables) {
    std::vector<std::string> all = variables;
    for (char** each = environ; *each != nullptr; ++each) {
        const std::string entry = *each;
        const std::string name = entry.substr(0, entry.find('=') + 1);
        const bool replaced = std::ranges::any_of(
            variables, [&](const std::string& variable) { return variable.starts_with(name); });
        if (!replaced) all.push_back(entry);
    }
    return all;
}

std::vector<char*> pointers_to(std::vector<std::string>& words) {
    std::vector<char*> pointers;
    pointers.reserve(words.size() + 1);
    for (std::string& word : words) pointers.push_back(word.data());
    pointers.push_back(nullptr);
    return pointers;
}

Halt::Halt() : wake_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

void Halt::ask() {
    const std::uint64_t one = 1;
    // Full or closed: then it was asked already, or cannot be.
    if (::write(wake_.get(), &one, sizeof one) < 0) return;
}

void Halt::reset() {
    ::eventfd_t asked = 0;
    static_cast<void>(::eventfd_read(wake_.get(), &asked));
}

std::string Programs::path_of(const std::string& program) {
    if (program.find('/') != std::string::npos) return is_executable(program) ? program : "";
    for (const std::string& folder : split(environment_value("PATH").value_or("/bin"), ':')) {
        if (std::string path = (folder + '/').append(program); is_executable(path)) return path;
    }
    return {};
}

Result<std::vector<std::string>> Programs::check(std::vector<std::string> words) {
    const std::string& program = words.front();
    if (!path_of(program).empty()) return words;
    return failure(ErrorCode::invalid, "program_missing",
                   printable(program) + " is not an executable file, here or on PATH",
                   "check the path and its permissions");
}

pid_t Programs::start(const std::array<int, 3>& files, const std::vector<std::string>& variables) {
    const std::scoped_lock held(lock_);
    if (stopped_) return -1;
    const pid_t pid = start_program(words_, variables, files);
    if (pid > 0) running_.insert(pid);
    return pid;
}

ProgramEnd Programs::reap(pid_t pid) {
    await_program(pid);
    const std::scoped_lock held(lock_);  // the number is free for others once it is reaped
    running_.erase(pid);
    const int status = reap_program(pid);
    if (WIFSIGNALED(status)) return {ProgramEnd::How::signalled, WTERMSIG(status)};
    return {ProgramEnd::How::exited, WEXITSTATUS(status)};
}

ProgramEnd Programs::run(const std::string& input, const std::vector<std::string>& variables,
                         milliseconds limit, const Halt* halt,
                         const std::function<void()>& before_stop) {
    auto in = make_pipe();
    auto out = make_pipe();
    auto errors = make_pipe();
    if (!in || !out || !errors) return {ProgramEnd::How::not_started, errno};
    LastWords last_words(std::move(errors->out));
    std::optional<Clock::time_point> deadline;
    if (limit.count() > 0) deadline = Clock::now() + limit;
    const pid_t pid = start({in->out.get(), out->in.get(), errors->in.get()}, variables);
    if (pid <= 0) return {ProgramEnd::How::not_started, errno};
    for (Descriptor* childs : {&in->out, &out->in, &errors->in}) *childs = Descriptor();
    const ChildEnd child(pid);
    Conversation conversation(std::move(in->in), std::move(out->out), input, output_max_,
                              last_words);
    const Pause pause = conversation.hold(child, deadline, halt == nullptr ? -1 : halt->fd());
    if (pause == Pause::halted || pause == Pause::late) {
        if (before_stop) before_stop();
        ::kill(-pid, SIGTERM);
        static_cast<void>(conversation.hold(child, Clock::now() + grace, -1));
    }
    if (pause != Pause::ended) ::kill(-pid, SIGKILL);
    ProgramEnd end = reap(pid);
    end.output = conversation.take_output();
    last_words.finish();
    end.last_words = last_words.line();
    end.errors = last_words.tail();
    if (pause == Pause::late) end.how = ProgramEnd::How::over_limit;
    if (end.output.size() > output_max_) end.how = ProgramEnd::How::output_too_long;
    if (pause == Pause::halted) end.how = ProgramEnd::How::halted;
    return end;
}

void Programs::stop() {
    const std::scoped_lock held(lock_);
    stopped_ = true;
    for (const pid_t pid : running_) ::kill(-pid, SIGKILL);
}

}  // namespace starling::cli
