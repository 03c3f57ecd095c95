#include "runtime/cluster/slurm.hpp"

#include "base/limits.hpp"
#include "runtime/cluster/peer_list.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

namespace starling::io {
namespace {

using HostNames = std::vector<std::string>;

tl::unexpected<Error> bad_slurm(const std::string& why) {
    return failure(ErrorCode::invalid, "bad_peers", "--peers slurm: " + why,
                   "start the nodes with srun, or list them: --peers a:7847,b:7847,c:7847");
}

// The text between brackets. A range is as wide as its first number.
std::optional<HostNames> expand_ranges(std::string_view text) {
    HostNames numbers;
    for (const std::string_view range : parts_between(text, ',')) {
        const std::string_view first = range.substr(0, range.find('-'));
        const auto low = whole_number_in(first);
        const auto high = first == range ? low : whole_number_in(range.substr(first.size() + 1));
        if (!low || !high || *high < *low) return std::nullopt;
        if (*high - *low >= limits::members - numbers.size()) return std::nullopt;
        for (std::uint64_t step = 0; step <= *high - *low; ++step) {
            numbers.push_back(fmt::format("{:0{}}", *low + step, first.size()));
        }
    }
    return numbers;
}

// Consumes one name, with any number of brackets, from the front of `rest`.
std::optional<HostNames> expand_first_name(std::string_view& rest) {
    HostNames names{""};
    while (true) {
        const std::string_view plain = rest.substr(0, rest.find_first_of("[], \t\n"));
        for (std::string& name : names) name += plain;
        rest.remove_prefix(plain.size());
        if (rest.starts_with(']') || names.front().size() > limits::address_bytes) break;
        if (!rest.starts_with('[')) return names;
        const std::size_t end = rest.find(']');
        if (end == std::string_view::npos) break;
        const auto numbers = expand_ranges(rest.substr(1, end - 1));
        if (!numbers || numbers->size() * names.size() > limits::members) break;
        rest.remove_prefix(end + 1);
        for (const std::string& name : std::exchange(names, {})) {
            for (const std::string& number : *numbers) names.push_back(name + number);
        }
    }
    return std::nullopt;
}

// A step may use fewer hosts than its job.
Result<std::string> slurm_variable(const char* of_step, const char* of_job) {
    for (const char* name : {of_step, of_job}) {
        if (std::string value = variable_or_empty(name); !value.empty()) return value;
    }
    return bad_slurm(fmt::format("{} is not set", of_step));
}

}  // namespace

Result<std::vector<std::string>> expand_hostlist(std::string_view text) {
    HostNames hosts;
    std::string_view rest = text;
    while (true) {
        rest.remove_prefix(std::min(rest.size(), rest.find_first_not_of(", \t\n")));
        if (rest.empty() && !hosts.empty()) return hosts;
        const auto names = rest.empty() ? std::nullopt : expand_first_name(rest);
        if (!names || hosts.size() + names->size() > limits::members) {
            return bad_slurm(fmt::format("\"{}\" is not a valid host list of at most {} hosts",
                                         text, limits::members));
        }
        hosts.insert(hosts.end(), names->begin(), names->end());
    }
}

Result<std::vector<std::size_t>> expand_task_counts(std::string_view text) {
    std::vector<std::size_t> counts;
    std::uint64_t total = 0;
    for (const std::string_view part : parts_between(text, ',')) {
        const std::size_t open = part.ends_with(')') ? part.find("(x") : std::string_view::npos;
        const std::uint64_t tasks = whole_number_in(part.substr(0, open)).value_or(0);
        const std::uint64_t hosts =
            open == std::string_view::npos
                ? 1
                : whole_number_in(part.substr(open + 2, part.size() - open - 3)).value_or(0);
        if (tasks == 0 || hosts == 0 || tasks > (limits::members - total) / hosts) {
            return bad_slurm(fmt::format("\"{}\" is not a valid count of at most {} tasks", text,
                                         limits::members));
        }
        total += tasks * hosts;
        counts.insert(counts.end(), hosts, tasks);
    }
    return counts;
}

Result<SlurmStep> read_slurm_step() {
    const auto hosts =
        slurm_variable("SLURM_STEP_NODELIST", "SLURM_JOB_NODELIST").and_then(expand_hostlist);
    if (!hosts) return tl::unexpected<Error>(hosts.error());
    const auto counts = slurm_variable("SLURM_STEP_TASKS_PER_NODE", "SLURM_TASKS_PER_NODE")
                            .and_then(expand_task_counts);
    if (!counts) return tl::unexpected<Error>(counts.error());
    if (counts->size() != hosts->size()) {
        return bad_slurm(fmt::format("the step has {} hosts, but task counts for {}", hosts->size(),
                                     counts->size()));
    }
    const auto own_host = whole_number_in(variable_or_empty("SLURM_NODEID"));
    const auto own_id = whole_number_in(variable_or_empty("SLURM_LOCALID"));
    if (!own_host || !own_id || *own_host >= hosts->size() || *own_id >= (*counts)[*own_host]) {
        return bad_slurm("SLURM_NODEID and SLURM_LOCALID do not name a task of the step");
    }
    // In this order the founders, which vote first, are on different hosts.
    std::vector<std::pair<std::size_t, std::size_t>> order;
    for (std::size_t host = 0; host < hosts->size(); ++host) {
        for (std::size_t id = 0; id < (*counts)[host]; ++id) order.emplace_back(id, host);
    }
    std::ranges::sort(order);
    SlurmStep step;
    for (const auto& [id, host] : order) {
        if (id == *own_id && host == *own_host) step.own = step.tasks.size();
        step.tasks.push_back({(*hosts)[host], id});
    }
    return step;
}

}  // namespace starling::io
