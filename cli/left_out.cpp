// The program of scripts/demo has these tables instead of the real ones, to be built sooner.
#include "cli/commands.hpp"

#include <limits>

namespace starling::cli {
namespace {

using Table = std::span<const Command>;

constexpr std::string_view absence = "the program of scripts/demo does not have this command";
constexpr std::string_view remedy =
    "scripts/build --program compiles the rest, and links build/release/starling";

Result<Exit> refuse(const Invocation& /*call*/, Terminal& /*terminal*/) {
    return failure(ErrorCode::invalid, "unknown_command", std::string(absence),
                   std::string(remedy));
}

}  // namespace

// The first table has a row for the commands of all the others.
Table demo_commands() {
    static const std::vector<Command> rows = [] {
        std::vector<Command> made;
        for (const char* name : {"acp", "bench", "cluster up", "cluster status", "cluster down",
                                 "demo", "export", "import", "mcp", "sim"}) {
            made.push_back({.name = name,
                            .group = "Not in this build",
                            .summary = remedy,
                            .words_max = std::numeric_limits<std::size_t>::max(),
                            .run = refuse});
        }
        return made;
    }();
    return rows;
}

// clang-format off
Table acp_commands() { return {}; }
Table bench_commands() { return {}; }
Table mcp_commands() { return {}; }
Table sim_bench_commands() { return {}; }
Table sim_replay_commands() { return {}; }
Table sim_report_commands() { return {}; }
Table sim_run_commands() { return {}; }
Table sim_scale_commands() { return {}; }
Table sim_serve_commands() { return {}; }
Table sim_shrink_commands() { return {}; }
Table sim_sweep_commands() { return {}; }
Table ssh_cluster_commands() { return {}; }
Table transfer_commands() { return {}; }

// clang-format on

}  // namespace starling::cli
