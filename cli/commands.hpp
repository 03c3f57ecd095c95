// The tables of commands, one a file, in the order of help; commands.cpp joins them.
//
// A new command is a row in its file.  A new file is a line here and one in commands.cpp.
// Thread safe: constants.
#pragma once

#include "cli/command.hpp"

#include <span>
#include <string>

namespace starling::cli {

[[nodiscard]] std::span<const Command> dev_commands();          // dev/dev.cpp
[[nodiscard]] std::span<const Command> dev_link_commands();     // dev/links.cpp
[[nodiscard]] std::span<const Command> demo_commands();         // demo/demo.cpp
[[nodiscard]] std::span<const Command> console_commands();      // cli/console/command.cpp
[[nodiscard]] std::span<const Command> node_commands();         // cli/commands/start.cpp
[[nodiscard]] std::span<const Command> cluster_commands();      // cli/commands/cluster.cpp
[[nodiscard]] std::span<const Command> backup_commands();       // cli/commands/backup.cpp
[[nodiscard]] std::span<const Command> endpoint_commands();     // cli/commands/endpoints.cpp
[[nodiscard]] std::span<const Command> member_commands();       // cli/commands/members.cpp
[[nodiscard]] std::span<const Command> doctor_commands();       // cli/commands/doctor.cpp
[[nodiscard]] std::span<const Command> overview_commands();     // features/overview/commands.cpp
[[nodiscard]] std::span<const Command> removal_commands();      // cli/commands/removal.cpp
[[nodiscard]] std::span<const Command> upgrade_commands();      // cli/commands/upgrade.cpp
[[nodiscard]] std::span<const Command> state_commands();        // cli/commands/state.cpp
[[nodiscard]] std::span<const Command> transfer_commands();     // cli/transfer/commands.cpp
[[nodiscard]] std::span<const Command> ssh_cluster_commands();  // cli/ssh/commands.cpp
[[nodiscard]] std::span<const Command> policy_commands();       // cli/commands/policy.cpp
[[nodiscard]] std::span<const Command> contract_commands();     // cli/commands/contracts.cpp
[[nodiscard]] std::span<const Command> act_commands();          // cli/commands/acts.cpp
[[nodiscard]] std::span<const Command> conflict_commands();     // features/ladder/commands.cpp
[[nodiscard]] std::span<const Command> cause_commands();        // features/causes/commands
[[nodiscard]] std::span<const Command> claim_commands();        // features/claims/commands.cpp
[[nodiscard]] std::span<const Command> inbox_commands();        // features/questions/commands
[[nodiscard]] std::span<const Command> event_commands();        // cli/commands/events.cpp
[[nodiscard]] std::span<const Command> group_commands();        // cli/commands/groups.cpp
[[nodiscard]] std::span<const Command> mail_commands();         // cli/commands/mail.cpp
[[nodiscard]] std::span<const Command> wait_commands();         // cli/commands/wait.cpp
[[nodiscard]] std::span<const Command> ask_commands();          // features/asking/commands.cpp
[[nodiscard]] std::span<const Command> offer_commands();        // cli/commands/offers.cpp
[[nodiscard]] std::span<const Command> task_commands();         // cli/commands/tasks.cpp
[[nodiscard]] std::span<const Command> step_commands();         // task_steps/commands.cpp
[[nodiscard]] std::span<const Command> owned_commands();        // task_steps/owned_commands.cpp
[[nodiscard]] std::span<const Command> listing_commands();      // features/listings/commands.cpp
[[nodiscard]] std::span<const Command> wake_commands();         // cli/commands/wake.cpp
[[nodiscard]] std::span<const Command> accept_commands();       // cli/commands/accept.cpp
[[nodiscard]] std::span<const Command> pause_commands();        // cli/commands/pauses.cpp
[[nodiscard]] std::span<const Command> sql_commands();          // cli/commands/sql.cpp
[[nodiscard]] std::span<const Command> search_commands();       // features/search/commands.cpp
[[nodiscard]] std::span<const Command> mark_commands();         // features/marks/commands.cpp
[[nodiscard]] std::span<const Command> feature_commands();      // features/derived/commands.cpp
[[nodiscard]] std::span<const Command> run_commands();          // cli/exec/run.cpp
[[nodiscard]] std::span<const Command> load_commands();         // load/load.cpp
[[nodiscard]] std::span<const Command> lease_commands();        // cli/commands/leases.cpp
[[nodiscard]] std::span<const Command> schedule_commands();     // features/schedules/commands.cpp
[[nodiscard]] std::span<const Command> limit_commands();        // cli/commands/limits.cpp
[[nodiscard]] std::span<const Command> agreement_commands();    // cli/commands/agreement.cpp
[[nodiscard]] std::span<const Command> vote_commands();         // cli/commands/votes.cpp
[[nodiscard]] std::span<const Command> watch_commands();       // cli/commands/agreement_watches.cpp
[[nodiscard]] std::span<const Command> mcp_commands();         // mcp/mcp.cpp
[[nodiscard]] std::span<const Command> bench_commands();       // load/bench.cpp
[[nodiscard]] std::span<const Command> identity_commands();    // cli/commands/identify.cpp
[[nodiscard]] std::span<const Command> invite_commands();      // cli/commands/invite.cpp
[[nodiscard]] std::span<const Command> join_commands();        // cli/commands/join.cpp
[[nodiscard]] std::span<const Command> token_commands();       // cli/commands/tokens.cpp
[[nodiscard]] std::span<const Command> sim_run_commands();     // simulate/run.cpp
[[nodiscard]] std::span<const Command> sim_sweep_commands();   // simulate/sweep_command.cpp
[[nodiscard]] std::span<const Command> sim_shrink_commands();  // simulate/shrink.cpp
[[nodiscard]] std::span<const Command> sim_report_commands();  // simulate/report.cpp
[[nodiscard]] std::span<const Command> sim_replay_commands();  // simulate/replay.cpp
[[nodiscard]] std::span<const Command> sim_bench_commands();   // simulate/bench.cpp
[[nodiscard]] std::span<const Command> sim_scale_commands();   // simulate/scale.cpp
[[nodiscard]] std::span<const Command> sim_serve_commands();   // sim_serve/commands.cpp
[[nodiscard]] std::span<const Command> new_agent_commands();   // cli/commands/new_agent.cpp
[[nodiscard]] std::span<const Command> acp_commands();         // acp/command.cpp
[[nodiscard]] std::span<const Command> about_commands();       // cli/commands/about.cpp
[[nodiscard]] std::span<const Command> help_commands();        // help/commands.cpp
[[nodiscard]] std::span<const Command> openapi_commands();     // cli/commands/openapi.cpp

// Those that are too long for their table's file.
[[nodiscard]] Result<Exit> lease_run(const Invocation& call, Terminal& terminal);
[[nodiscard]] Result<Exit> register_ls(const Invocation& call, Terminal& terminal);
[[nodiscard]] Result<Exit> lease_ls(const Invocation& call, Terminal& terminal);
[[nodiscard]] Result<Exit> decide_ls(const Invocation& call, Terminal& terminal);
[[nodiscard]] Result<Exit> remove_all(const Invocation& call, Terminal& terminal);

// The texts of `starling help`, `help --all`, `help task` and `help task ls` (help/screens.cpp).
[[nodiscard]] std::string help_overview();
[[nodiscard]] std::string help_text();
[[nodiscard]] std::string help_text(std::span<const Command* const> subcommands);
[[nodiscard]] std::string help_text(const Command& command);

}  // namespace starling::cli
