#include "cli/ssh/remote_shell.hpp"

#include "cli/exec/child.hpp"
#include "server/common/descriptor.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <list>
#include <system_error>
#include <thread>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t ssh_connections_max = 64;
constexpr off_t ssh_output_kept = 64 * 1024;

// Files in memory instead of pipes: a master connection of ssh may keep them open for hours.
struct SshRun {
    std::size_t host = 0;
    std::chrono::steady_clock::time_point until{};
    Descriptor out{::memfd_create("ssh-out", MFD_CLOEXEC)};
    Descriptor err{::memfd_create("ssh-err", MFD_CLOEXEC)};
    Child child{};
};

Child start_ssh(std::vector<std::string> words, const SshHost& host, const std::string& script,
                const SshRun& run) {
    const Descriptor input(::memfd_create("ssh-in", MFD_CLOEXEC));
    const bool is_ready =
        run.out.is_open() && run.err.is_open() &&
        ::pwrite(input.get(), script.data(), script.size(), 0) == std::ssize(script);
    if (!is_ready) return {};
    // The first value of an option applies, so those of the user take precedence.
    words.insert(words.end(), {"-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "--",
                               host.login, "sh -s"});
    return Child::start(std::move(words), {}, {input.get(), run.out.get(), run.err.get()});
}

std::string end_of_output(const Descriptor& file) {
    const off_t size = std::max<off_t>(::lseek(file.get(), 0, SEEK_END), 0);
    const off_t kept = std::min(size, ssh_output_kept);
    std::string text(static_cast<std::size_t>(kept), '\0');
    const ssize_t count = ::pread(file.get(), text.data(), text.size(), size - kept);
    text.resize(static_cast<std::size_t>(std::max<ssize_t>(count, 0)));
    return text;
}

RemoteOutput finish_ssh(SshRun& run, std::chrono::milliseconds limit) {
    const bool is_late = !run.child.has_ended();
    if (is_late) run.child.signal(SIGKILL);
    const ChildEnd end = run.child.reap();
    RemoteOutput output{end_of_output(run.out), "ssh did not finish in " + duration_text(limit)};
    if (is_late) return output;
    std::string errors = end_of_output(run.err);
    std::erase(errors, '\r');
    const std::vector<std::string> lines = split(errors, '\n');
    output.cause = end.signal == 0 ? fmt::format("ssh exited with code {}", end.code)
                                   : fmt::format("ssh was ended by signal {}", end.signal);
    if (!lines.empty()) output.cause += ": " + shortened(lines.back(), 300);
    return output;
}

}  // namespace

std::vector<RemoteOutput> run_on_hosts(const std::vector<std::string>& ssh, const SshHosts& hosts,
                                       const std::function<std::string(const SshHost&)>& script,
                                       std::chrono::milliseconds limit) {
    std::vector<RemoteOutput> outputs(hosts.size());
    std::list<SshRun> runs;
    for (std::size_t next = 0; next < hosts.size() || !runs.empty();) {
        const auto now = std::chrono::steady_clock::now();
        if (next < hosts.size() && runs.size() < ssh_connections_max) {
            SshRun run{next, now + limit};
            run.child = start_ssh(ssh, hosts[next], script(hosts[next]), run);
            if (run.child.is_running()) {
                runs.push_back(std::move(run));
            } else {
                outputs[next].cause = "cannot start ssh: " + std::generic_category().message(errno);
            }
            ++next;
            continue;
        }
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
        runs.remove_if([&](SshRun& run) {
            if (now < run.until && !run.child.has_ended()) return false;
            outputs[run.host] = finish_ssh(run, limit);
            return true;
        });
    }
    return outputs;
}

}  // namespace starling::cli
