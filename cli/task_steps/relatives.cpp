#include "cli/task_steps/relatives.hpp"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <system_error>
#include <vector>

namespace starling::cli {
namespace {

struct Relative {
    pid_t pid = 0;  // 0: the process has ended
    pid_t parent = 0;
    pid_t group = 0;
    bool is_timeout = false;
};

Relative relative_in(const std::filesystem::path& folder) {
    std::string status;  // PID (NAME) STATE PARENT GROUP ...
    std::getline(std::ifstream(folder / "stat"), status);
    Relative found{.is_timeout = status.find(" (timeout) ") != std::string::npos};
    char state = 'Z';
    std::istringstream(status.substr(status.rfind(')') + 1)) >> state >> found.parent >>
        found.group;
    if (state != 'Z') std::istringstream(status) >> found.pid;
    return found;
}

// This command first, and the worker's program last.
std::vector<Relative> ancestors_below(pid_t worker) {
    std::vector<Relative> line;
    for (pid_t pid = ::getpid(); pid > 1 && pid != worker; pid = line.back().parent)
        line.push_back(relative_in("/proc/" + std::to_string(pid)));
    return line;
}

}  // namespace

bool has_time_limit(pid_t worker) {
    return std::ranges::any_of(ancestors_below(worker), [&](const Relative& each) {
        return each.is_timeout && each.parent != worker;
    });
}

bool has_other_branch(pid_t worker) {
    const std::vector<Relative> line = ancestors_below(worker);
    std::error_code error;
    for (std::filesystem::directory_iterator entry("/proc", error), end; !error && entry != end;
         entry.increment(error)) {
        const Relative other = relative_in(entry->path());
        if (other.pid == 0 || std::ranges::count(line, other.pid, &Relative::pid) > 0) continue;
        if (std::ranges::count(line, other.group, &Relative::group) > 0 ||
            std::ranges::count(line, other.parent, &Relative::pid) > 0) {
            return true;
        }
    }
    return false;
}

}  // namespace starling::cli
