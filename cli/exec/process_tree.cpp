#include "cli/exec/process_tree.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <map>
#include <sstream>
#include <system_error>
#include <utility>

namespace starling::cli {
namespace {

constexpr int tree_killed_again_ms = 20;  // a process may fork while its tree is being killed

struct TreeProcess {
    pid_t pid = 0;
    pid_t group = 0;
};

std::vector<TreeProcess> descendants_of(pid_t root) {
    std::multimap<pid_t, TreeProcess> children;
    std::error_code failed;
    for (std::filesystem::directory_iterator entry("/proc", failed), end; !failed && entry != end;
         entry.increment(failed)) {
        // The line is "PID (NAME) STATE PARENT GROUP ...", and a name may contain anything.
        const Descriptor file(::open((entry->path() / "stat").c_str(), O_RDONLY | O_CLOEXEC));
        std::array<char, 256> line{};
        if (::read(file.get(), line.data(), line.size() - 1) <= 0) continue;
        std::string text(line.data());
        const std::size_t name = text.find('(');
        if (name == std::string::npos) continue;
        std::istringstream fields(text.erase(name, text.rfind(')') + 1 - name));
        TreeProcess process;
        pid_t parent = 0;
        char state = 0;
        if (fields >> process.pid >> state >> parent >> process.group)
            children.emplace(parent, process);
    }
    std::vector<TreeProcess> found{{root}};
    for (std::size_t next = 0; next < found.size(); ++next) {
        while (auto child = children.extract(found[next].pid)) found.push_back(child.mapped());
    }
    found.erase(found.begin());
    return found;
}

// Lives in the forked process, which has only one thread and blocks all signals.
class TreeReaper {
public:
    TreeReaper(pid_t program, pid_t terminal_group, int requests, int child_ends)
        : program_(program),
          terminal_group_(terminal_group),
          polled_{{{requests, POLLIN, 0}, {child_ends, POLLIN, 0}}} {}

    // Returns the program's exit code when no process is left.
    int run() {
        while (reap_ended()) {
            if (is_killing_) send(SIGKILL);
            if (program_ == 0 && std::exchange(is_interrupted_, false)) send(SIGTERM);
            ::poll(polled_.data(), polled_.size(), is_killing_ ? tree_killed_again_ms : -1);
            if (polled_[0].revents != 0) take_request();
            signalfd_siginfo ended{};
            while (::read(polled_[1].fd, &ended, sizeof ended) > 0) {
            }
        }
        return code_;
    }

private:
    // Returns whether a process is left.
    bool reap_ended() {
        int status = 0;
        pid_t pid = 0;
        while ((pid = ::waitpid(-1, &status, WNOHANG | __WALL)) > 0) {
            if (pid != program_) continue;
            code_ = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
            program_ = 0;
        }
        return pid == 0;
    }

    void take_request() {
        int number = SIGKILL;
        if (::read(polled_[0].fd, &number, sizeof number) <= 0) polled_[0].fd = -1;
        is_killing_ = is_killing_ || number == SIGKILL;
        is_interrupted_ = is_interrupted_ || number == SIGINT;
        send(number);
    }

    void send(int number) const {
        for (const TreeProcess& each : descendants_of(::getpid())) {
            if (number != SIGINT || each.group != terminal_group_) ::kill(each.pid, number);
        }
    }

    pid_t program_;         // 0 once it has ended
    pid_t terminal_group_;  // 0 without a terminal
    std::array<pollfd, 2> polled_;
    int code_ = exit_cannot_start;
    bool is_killing_ = false;
    bool is_interrupted_ = false;
};

[[noreturn]] void become_reaper(const std::vector<std::string>& words,
                                const std::vector<std::string>& variables, int requests) {
    sigset_t signals{};
    ::sigfillset(&signals);
    ::pthread_sigmask(SIG_SETMASK, &signals, nullptr);
    ::signal(SIGCHLD, SIG_DFL);  // if it is ignored, the kernel discards exit codes
    ::sigemptyset(&signals);
    ::sigaddset(&signals, SIGCHLD);
    const int child_ends = ::signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC);
    if (child_ends < 0 || ::prctl(PR_SET_CHILD_SUBREAPER, 1) != 0) ::_exit(exit_cannot_start);
    // At a terminal the program stays in the shell's job, so that Ctrl-C and Ctrl-Z reach it.
    const pid_t terminal_group = ::isatty(STDIN_FILENO) == 1 ? ::getpgrp() : 0;
    const Child program =
        Child::start(words, variables, {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO},
                     terminal_group != 0 ? Child::Group::inherited : Child::Group::own);
    ::setpgid(0, 0);  // the reaper must survive a SIGKILL to the job
    ::_exit(TreeReaper(program.pid(), terminal_group, requests, child_ends).run());
}

}  // namespace

ProcessTree::ProcessTree(const std::vector<std::string>& words,
                         const std::vector<std::string>& variables) {
    auto ends = make_pipe();
    if (!ends) return;
    const pid_t pid = ::fork();
    if (pid == 0) {
        ends->in = Descriptor();
        become_reaper(words, variables, ends->out.get());
    }
    reaper_ = Child(pid);
    to_reaper_ = std::move(ends->in);
}

ProcessTree::~ProcessTree() {
    to_reaper_ = Descriptor();
    reaper_.reap();
}

void ProcessTree::signal(int number) const {
    while (::write(to_reaper_.get(), &number, sizeof number) < 0 && errno == EINTR) {
    }
}

}  // namespace starling::cli
