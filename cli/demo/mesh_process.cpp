#include "cli/demo/mesh_process.hpp"

#include "cli/dev/reservations.hpp"
#include "server/common/descriptor.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/http/server.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <thread>
#include <utility>

namespace starling::cli::demo {
namespace {

using namespace std::chrono_literals;

constexpr std::uintmax_t demo_log_max = 1U << 20U;

// Options of `starling node` that keep a demo small, as the suffixes of their variables.
constexpr auto demo_node_options = std::to_array<std::pair<const char*, const char*>>(
    {{"HISTORY_SIZE", "16M"}, {"EVENTS_AGE", "1h"}, {"CAUSES_SIZE", "16M"}});

// The error that `starling dev --json` printed before it exited.
Error dev_failure(const std::string& output) {
    if (!text_at(json_value(output).value_or(Value()), "name").empty()) {
        return error_of_problem(output);
    }
    return {ErrorCode::failed, "dev_failed",
            "the demo's mesh did not start: " + printable(shortened(output, 200)), "starling dev",
            Changed::no};
}

Result<std::string> demo_directory(const std::string& name) {
    if (auto in_home = state_dir("demo-" + name)) return in_home;
    return runtime_dir().map([](const std::string& sockets) { return sockets + "/demo"; });
}

}  // namespace

MeshProcess::~MeshProcess() {
    child_.signal(SIGTERM);
    child_.reap();
    cleanup_.signal(SIGKILL);
    cleanup_.reap();
    if (!directory_.empty()) remove_data();
}

void MeshProcess::remove_data() const {
    std::error_code ignored;
    std::filesystem::remove_all(directory_, ignored);
    std::filesystem::remove(std::filesystem::path(directory_).parent_path(), ignored);  // if empty
}

// `starling dev` and its nodes inherit the lifeline, so the pipe ends after all have exited.
Result<void> MeshProcess::start_cleanup() {
    auto pipe = make_pipe();
    if (!pipe) return tl::unexpected(system_error("pipe", "for the demo", errno));
    const pid_t pid = ::fork();
    if (pid < 0) return tl::unexpected(system_error("fork", "for the demo", errno));
    if (pid > 0) {
        cleanup_ = Child(pid);
        lifeline_ = std::move(pipe->in);
        ::fcntl(lifeline_.get(), F_SETFD, 0);
        return {};
    }
    ::setsid();
    for (const int fd : {pipe->in.get(), STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) ::close(fd);
    char byte = 0;
    if (::read(pipe->out.get(), &byte, 1) == 0) remove_data();
    ::_exit(0);
}

bool MeshProcess::is_running() {
    if (child_.has_ended()) child_.reap();
    return child_.is_running();
}

Result<DevMesh> MeshProcess::start(const std::string& name, std::size_t nodes) {
    if (running_dev()) {
        return failure(ErrorCode::failed, "dev_running",
                       fmt::format("a dev mesh called {} is already running", name),
                       "give the demo another --name");
    }
    const auto directory = demo_directory(name);
    if (!directory) return tl::unexpected(directory.error());
    auto lock = lock_dev_directory(*directory);
    if (!lock) return tl::unexpected(lock.error());
    lock_ = std::move(*lock);
    directory_ = *directory;
    const std::string data = directory_ + "/mesh";
    const std::string log = directory_ + "/dev.log";
    std::error_code ignored;
    for (const std::string& path : {data, log}) std::filesystem::remove_all(path, ignored);
    if (const auto started = start_cleanup(); !started) return tl::unexpected(started.error());
    for (const auto& [option, value] : demo_node_options) {
        const std::string variable = fmt::format("STARLING_{}", option);
        ::setenv(variable.c_str(), value, 0);  // NOLINT(concurrency-mt-unsafe): one thread
    }
    auto child = start_starling({"dev", "--nodes", std::to_string(nodes), "--name", name, "--dir",
                                 data, "--json", "--quiet"},
                                log, SIGTERM);
    if (!child) return tl::unexpected(child.error());
    child_ = std::move(*child);
    return wait_for_summary(log);
}

// `starling dev` has its own deadline, after which it exits.
Result<DevMesh> MeshProcess::wait_for_summary(const std::string& log) {
    while (is_running()) {
        const std::string output = read_text(log).value_or("");
        const std::size_t end = output.find("\n}\n");
        const auto mesh = end == std::string::npos ? std::nullopt : running_dev();
        if (mesh && mesh->pid == child_.pid()) {
            const std::size_t begin = std::min(output.find("{\n"), end);
            const auto summary = json_value(output.substr(begin, end + 2 - begin));
            console_ = text_at(summary.value_or(Value()), "console");
            return *mesh;
        }
        std::this_thread::sleep_for(10ms);
    }
    return tl::unexpected(dev_failure(read_text(log).value_or("")));
}

void MeshProcess::trim_logs() const {
    std::error_code ignored;
    for (const auto& file : std::filesystem::directory_iterator(directory_ + "/mesh", ignored)) {
        if (file.path().extension() != ".log" || file.file_size(ignored) <= demo_log_max) continue;
        std::filesystem::resize_file(file.path(), 0, ignored);
    }
}

}  // namespace starling::cli::demo
