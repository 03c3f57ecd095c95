#include "cli/demo/mesh_process.hpp"

#include "cli/dev/reservations.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/http/server.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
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

}  // namespace

MeshProcess::~MeshProcess() {
    child_.signal(SIGTERM);
    while (is_running()) std::this_thread::sleep_for(2ms);
    std::error_code ignored;
    if (!directory_.empty()) std::filesystem::remove_all(directory_, ignored);
}

bool MeshProcess::is_running() {
    static_cast<void>(child_.reap());
    return child_.is_running();
}

Result<DevMesh> MeshProcess::start(const std::string& name, std::size_t nodes) {
    const auto directory = state_dir("demo-" + name);
    if (!directory) return tl::unexpected(directory.error());
    auto lock = lock_dev_directory(*directory);
    if (!lock) return tl::unexpected(lock.error());
    lock_ = std::move(*lock);
    directory_ = *directory;
    const std::string data = directory_ + "/mesh";
    const std::string log = directory_ + "/dev.log";
    std::error_code ignored;
    for (const std::string& path : {data, log}) std::filesystem::remove_all(path, ignored);
    for (const auto& [option, value] : demo_node_options) {
        const std::string variable = fmt::format("STARLING_{}", option);
        ::setenv(variable.c_str(), value, 0);  // NOLINT(concurrency-mt-unsafe): one thread
    }
    const auto child = Child::start({"dev", "--nodes", std::to_string(nodes), "--name", name,
                                     "--dir", data, "--json", "--quiet"},
                                    log);
    if (!child) return tl::unexpected(child.error());
    child_ = *child;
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
