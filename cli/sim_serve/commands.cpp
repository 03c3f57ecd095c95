// The commands behind starling.testing.simulate of the Python package.
#include "cli/commands.hpp"

#include "cli/sim_serve/served_mesh.hpp"
#include "cli/sim_serve/story_page.hpp"
#include "cli/sim_serve/virtual_clocks.hpp"
#include "cli/simulate/verdict.hpp"
#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "sim/plan/text.hpp"

#include <dlfcn.h>

#include <algorithm>
#include <array>
#include <iostream>
#include <limits>

namespace starling::cli {

extern const std::string_view preload_library;  // cmake/starling_preload.cmake makes it

namespace {

static_assert(std::chrono::seconds{virtual_epoch_seconds} == sim::plan_epoch);

// The numbers behind the first word; nothing if one of them is not a number.
std::optional<std::vector<std::int64_t>> numbers_of_order(const std::vector<std::string>& words) {
    constexpr std::uint64_t most = std::numeric_limits<std::int64_t>::max() / 2;
    std::vector<std::int64_t> numbers;
    for (std::size_t i = 1; i < words.size(); ++i) {
        const auto number = parse_number(words[i]);
        if (!number || *number > most) return std::nullopt;
        numbers.push_back(static_cast<std::int64_t>(*number));
    }
    return numbers;
}

// `text` is a line of a scenario without its times. The world ends other kinds by their times.
bool inject_from_text(ServedMesh& mesh, std::uint32_t nodes, const std::string& text) {
    using enum sim::FaultKind;
    constexpr std::array kinds{crash, pause, cut, delay, narrow, stall_disk, remove};
    const auto plan =
        sim::plan_from("[run] nodes=" + std::to_string(nodes) + "\n[at 0s] " + text + " for 1s\n");
    if (!plan || plan->faults.size() != 1) return false;
    if (std::ranges::find(kinds, plan->faults[0].kind) == kinds.end()) return false;
    mesh.inject(plan->faults[0]);
    return true;
}

// Returns whether the line is valid.
bool carry_out_order(ServedMesh& mesh, std::uint32_t nodes, const std::string& line,
                     const std::vector<std::int64_t>& numbers) {
    constexpr std::string_view inject = "inject ";
    if (line.starts_with(inject)) return inject_from_text(mesh, nodes, line.substr(inject.size()));
    if (numbers.empty() || numbers[0] < 1) return false;
    if (line.starts_with("lift ")) {
        return numbers.size() == 1 && mesh.lift(static_cast<std::uint64_t>(numbers[0]));
    }
    if (numbers[0] > nodes) return false;
    const auto host = static_cast<std::uint32_t>(numbers[0] - 1);
    if (line.starts_with("restore ")) return numbers.size() == 1 && mesh.restore(host);
    if (!line.starts_with("crash ") || numbers.size() != 3) return false;
    mesh.aim(host, {static_cast<std::uint64_t>(numbers[1]), Duration{numbers[2]}});
    return true;
}

// Reads up to the next `run`, and returns its limit; nothing at the end of the input.
Result<std::optional<Duration>> read_orders(ServedMesh& mesh, std::uint32_t nodes) {
    for (std::string line; std::getline(std::cin, line);) {
        const auto numbers =
            numbers_of_order(split(line, ' ')).value_or(std::vector<std::int64_t>());
        if (line.starts_with("run ") && numbers.size() == 1) {
            return std::optional(Duration{numbers[0]});
        }
        if (!carry_out_order(mesh, nodes, line, numbers)) {
            return failure(ErrorCode::invalid, "bad_option",
                           "invalid input line \"" + printable(line) +
                               "\": expected run TIME, crash NODE COUNT TIME, inject FAULT, "
                               "lift NUMBER, or restore NODE after its backup",
                           "starling help sim serve");
        }
    }
    return std::optional<Duration>();
}

void print_boot_offsets(const ServedMesh& mesh, std::uint32_t nodes, Terminal& terminal) {
    std::string text = "boot";
    Value::List offsets;
    for (std::uint32_t host = 0; host < nodes; ++host) {
        const std::int64_t offset = mesh.boot_offset(host).count();
        offsets.emplace_back(offset);
        text += ' ' + std::to_string(offset);
    }
    terminal.item({{"boot_ns", std::move(offsets)}}, [&] { return text; });
}

void print_stop(const MeshStop& stop, Terminal& terminal) {
    std::string text = std::to_string(stop.now.count());
    Value::List crashed;
    for (const std::uint32_t host : stop.crashed) {
        crashed.emplace_back(std::int64_t{host} + 1);
        text += ' ' + std::to_string(host + 1);
    }
    terminal.item({{"now_ns", std::int64_t{stop.now.count()}}, {"crashed", std::move(crashed)}},
                  [&] { return text; });
}

// Simulated clients carry out these lines, and a served mesh has none.
Result<void> check_servable(const sim::Plan& plan) {
    for (const sim::Fault& fault : plan.faults) {
        if (sim::ends_membership(fault.kind) || sim::is_part_of_upgrade(fault.kind) ||
            fault.kind == sim::FaultKind::recover) {
            return failure(
                ErrorCode::invalid, "plan_invalid",
                "starling sim serve cannot carry out " + std::string(sim::row_of(fault.kind).word),
                "remove that line from the scenario");
        }
    }
    return {};
}

Result<Exit> sim_serve(const Invocation& call, Terminal& terminal) {
    auto plan = read_plan(call.words[0], PlanUse::any);
    if (!plan) return tl::unexpected(plan.error());
    if (auto fine = check_servable(*plan); !fine) return tl::unexpected(fine.error());
    const VirtualClocks clocks{
        static_cast<std::int64_t*>(::dlsym(RTLD_DEFAULT, "starling_sim_now")),
        static_cast<std::int64_t*>(::dlsym(RTLD_DEFAULT, "starling_sim_boot"))};
    auto* random = static_cast<std::uint64_t*>(::dlsym(RTLD_DEFAULT, "starling_sim_random"));
    if (clocks.now == nullptr || clocks.boot == nullptr || random == nullptr) {
        return failure(ErrorCode::failed, "system_failed",
                       "the library with the virtual clocks is not preloaded",
                       "run starling sim library sim.so, and set LD_PRELOAD=./sim.so");
    }
    *random = plan->seed << 1U | 1U;
    const std::uint32_t nodes = plan->nodes;
    ServedMesh mesh(std::move(*plan), call.words[1], clocks);
    print_boot_offsets(mesh, nodes, terminal);
    const auto hash = mesh.run([&](const MeshStop& stop) {
        print_stop(stop, terminal);
        return read_orders(mesh, nodes);
    });
    if (!hash) return tl::unexpected(hash.error());
    terminal.item({{"trace_hash", *hash}}, [&] { return "trace " + *hash; });
    return Exit::ok;
}

Result<Exit> write_and_report(const std::string& path, std::string_view bytes, Terminal& terminal) {
    if (auto written = write_text(path, bytes); !written) return tl::unexpected(written.error());
    terminal.result({{"path", path}}, [&] { return "wrote " + printable(path); });
    return Exit::ok;
}

Result<Exit> sim_library(const Invocation& call, Terminal& terminal) {
    return write_and_report(call.words[0], preload_library, terminal);
}

Result<Exit> sim_draw(const Invocation& call, Terminal& terminal) {
    const auto story = read_text(call.words[0]).and_then(json_value);
    if (!story) return tl::unexpected(story.error());
    if (list_at(*story, "lanes").empty()) {
        return failure(ErrorCode::invalid, "bad_option",
                       printable(call.words[0]) + " is not the story of a run: it has no lanes",
                       "for a scenario file, use starling sim report");
    }
    return write_and_report(call.text("out"), story_page(*story), terminal);
}

const std::vector<Command> sim_serve_table{
    {.name = "sim serve",
     .group = "simulate",
     .summary = "serve a simulated mesh to the agents of a Python test",
     .usage = "PLAN DIR",
     .examples = {"starling sim serve my.plan sockets"},
     .notes =
         "starling.testing.simulate runs this command, with the library of starling sim "
         "library in LD_PRELOAD. Node N serves the HTTP API at DIR/node-N. The scenario's "
         "load and duration do not apply. The first line of output has each node's "
         "CLOCK_BOOTTIME at time 0. Time advances only at the input line run "
         "TIME, in nanoseconds. The mesh then runs until that time or until a client may "
         "have input, and prints the time. After the line crash NODE COUNT TIME, the node "
         "crashes instead of sending its COUNTth response, unless TIME comes first; its "
         "number is then printed after the time. The line inject FAULT begins a crash, narrow, "
         "pause, partition, delay, stall or remove, written as in a scenario but without "
         "times, and lift N ends the Nth of those. POST /simulation/backup backs a node up, and "
         "the line restore NODE recovers the mesh from that backup alone. At the end of "
         "the input, the command prints the trace hash.",
     .run = sim_serve},
    {.name = "sim library",
     .group = "simulate",
     .summary = "write the library that gives a process virtual clocks",
     .usage = "FILE",
     .examples = {"starling sim library sim.so"},
     .notes = "starling.testing.simulate preloads this shared library into Python and into "
              "starling sim serve. It replaces the clocks and the randomness of the C library.",
     .run = sim_library},
    {.name = "sim draw",
     .group = "simulate",
     .summary = "write the HTML report of a failed Python simulation",
     .usage = "STORY",
     .options = {{"out", "FILE", "the file to write the report to", "report.html"}},
     .examples = {"starling sim draw story.json --out story.html"},
     .notes = "starling.testing.simulate runs this command with a JSON file that it writes. The "
              "report has a lane for each agent and node.",
     .run = sim_draw},
};

}  // namespace

std::span<const Command> sim_serve_commands() {
    return sim_serve_table;
}

}  // namespace starling::cli
