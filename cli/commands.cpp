#include "cli/commands.hpp"

#include "cli/terminal.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <sstream>

namespace starling::cli {
namespace {

// Other options take lists, but an event type may contain a comma.
void warn_about_type_list(const Invocation& call, Terminal& terminal) {
    const std::string_view name = call.command->name;
    const bool reads_events = name == "event tail" || name == "event ls";
    if (name != "run" && name != "wait" && !reads_events) return;
    for (const std::string& type :
         reads_events ? call.words : call.texts(name == "run" ? "on" : "event")) {
        if (type.find(',') == std::string::npos) continue;
        terminal.note(
            fmt::format("warning: {} is one event type that contains a comma, not a list; "
                        "for several types use a prefix such as log.*",
                        printable(type)));
    }
}

// These commands act on the name in their first word, and their result does not repeat it.
bool is_named_by_first_word(const Invocation& call) {
    constexpr auto named = std::to_array<std::string_view>(
        {"set", "update", "del", "add", "insert", "remove", "lease acquire", "lease renew",
         "lease release", "lease show", "register get", "register cas", "register settle",
         "decide propose", "decide vote", "decide show"});
    return !call.words.empty() && std::ranges::find(named, call.command->name) != named.end();
}

Result<Exit> run_and_print_name(const Invocation& call, Terminal& terminal) {
    std::ostringstream result;
    std::ostringstream notes;
    Terminal captured(result, notes);
    captured.set_format(call.format, call.quiet);
    auto exit = call.command->run(call, captured);
    terminal.note(notes.str());
    if (!result.view().empty()) terminal.text(printable(call.words[0]));
    return exit;
}

}  // namespace

std::span<const Command> commands() {
    static const std::vector<Command> all = [] {
        std::vector<Command> joined(demo_commands().begin(), demo_commands().end());
        for (const auto table :
             {dev_commands(),         dev_link_commands(),   node_commands(),
              console_commands(),     member_commands(),     endpoint_commands(),
              state_commands(),       offer_commands(),      ask_commands(),
              sql_commands(),         task_commands(),       wake_commands(),
              accept_commands(),      listing_commands(),    run_commands(),
              feature_commands(),     load_commands(),       lease_commands(),
              agreement_commands(),   vote_commands(),       watch_commands(),
              bench_commands(),       cluster_commands(),    invite_commands(),
              join_commands(),        identity_commands(),   removal_commands(),
              ssh_cluster_commands(), token_commands(),      sim_run_commands(),
              sim_sweep_commands(),   sim_shrink_commands(), sim_report_commands(),
              sim_replay_commands(),  sim_bench_commands(),  sim_scale_commands(),
              sim_serve_commands(),   new_agent_commands(),  acp_commands(),
              mcp_commands(),         about_commands(),      policy_commands(),
              contract_commands(),    act_commands(),        conflict_commands(),
              claim_commands(),       limit_commands(),      help_commands(),
              openapi_commands(),     event_commands(),      group_commands(),
              mail_commands(),        wait_commands(),       backup_commands(),
              transfer_commands(),    mark_commands(),       inbox_commands(),
              doctor_commands(),      overview_commands(),   search_commands(),
              cause_commands(),       schedule_commands(),   pause_commands(),
              step_commands(),        owned_commands(),      upgrade_commands()}) {
            joined.insert(joined.end(), table.begin(), table.end());
        }
        return joined;
    }();
    return all;
}

std::span<const Option> common_options() {
    static const std::array<Option, 8> all{{
        {"help", "", "show help for the command", "", 'h'},
        {"json", "", "print the result as JSON (same as -o json)"},
        {"node", "NODE", "the node to connect to: a name, an id prefix, 2, 2@shop or unix:PATH"},
        {"output", "FORM",
         "output format: text, json, jsonl (one item per line) or name (names only)", "text", 'o'},
        {"quiet", "", "print only results", "", 'q'},
        {"timeout", "TIME", "how long to wait for a response", "5s"},
        {"url", "URL", "connect to other machines: a connection string, or a file that holds one"},
        {"verbose", "", "print more detail", "", 'v'},
    }};
    return all;
}

bool is_called(const Command& command, std::string_view words) {
    if (command.name == words || std::ranges::find(command.aliases, words) != command.aliases.end())
        return true;
    constexpr std::string_view brief = " ls";
    constexpr std::string_view whole = " list";
    return command.name.ends_with(brief) && words.ends_with(whole) &&
           command.name.substr(0, command.name.size() - brief.size()) ==
               words.substr(0, words.size() - whole.size());
}

const Command* find_command(std::span<const std::string> words, std::size_t& used) {
    for (used = std::min<std::size_t>(2, words.size()); used > 0; --used) {
        const std::string name = used == 2 ? words[0] + " " + words[1] : words[0];
        const auto found = std::ranges::find_if(
            commands(), [&](const Command& command) { return is_called(command, name); });
        if (found != commands().end()) return &*found;
    }
    return nullptr;
}

std::vector<const Command*> commands_of(std::string_view word) {
    std::vector<const Command*> found;
    for (const Command& command : commands()) {
        if (command.name.starts_with(fmt::format("{} ", word))) found.push_back(&command);
    }
    return found;
}

std::string usage_of(const Command& command) {
    return fmt::format("starling {}{}{}", command.name, command.usage.empty() ? "" : " ",
                       command.usage);
}

WordCount word_count(const Command& command) {
    WordCount count;
    for (const std::string& word : split(command.usage, ' ')) {
        if (word == "--") continue;
        ++count.max;
        if (!word.starts_with('[') && !word.ends_with("...")) ++count.min;
    }
    count.max = std::max(count.max, command.words_max);
    return count;
}

Result<Exit> carry_out(const Invocation& call, Terminal& terminal) {
    if (!call.help) {
        warn_about_type_list(call, terminal);
        const bool prints_word = call.format == Format::name && is_named_by_first_word(call);
        return prints_word ? run_and_print_name(call, terminal) : call.command->run(call, terminal);
    }
    terminal.text(help_text(*call.command));
    return Exit::ok;
}

}  // namespace starling::cli
