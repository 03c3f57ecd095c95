// The texts of `starling help`, laid out for a terminal of 80 columns.
#include "cli/commands.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <sstream>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t screen_columns = 80;

constexpr std::string_view overview_screen =
    R"(Starling is a peer-to-peer runtime for agents: shared state, tasks and locks.

usage: starling COMMAND [ARGUMENTS] [OPTIONS]

Start a mesh       demo, dev, cluster secret, node, invite, join, leave
Inspect it         console, status, members, agents, metrics, find, why, map
Share state        get, set, update, del, ls, prefixes, watch, history
Run tasks          task offer, task ls, task show, run, dead ls
Publish events     event publish, event tail, group ls, wait
Send messages      send, mail ls, mail read
Ask a person       inbox, inbox ask, inbox ls, inbox answer
Lock and agree     lease run, claim, act, register cas, decide propose
Set a policy       apply, policy show, contract push, conflict ls
Connect agents     new, mcp, mcp config, acp
Test with faults   dev cut, dev restart, sim run, sim sweep, load

  starling dev            start a three-node mesh on this machine
  starling help COMMAND   show the options and examples of a command
  starling help --all     list every command
  starling explain E202   explain an error

--node NAME selects a node, and --json prints JSON. Options can also be set in
the environment, as in STARLING_NODE=dev-2.
)";

// The headings of `help --all` by Command::group, in order. Other groups follow under their name.
constexpr auto group_headings = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"run", "Run nodes"},
    {"set up", "Set up a mesh"},
    {"look", "Inspect a mesh"},
    {"state", "State and policy"},
    {"work", "Tasks"},
    {"events", "Events and messages"},
    {"agreement", "Locks, registers and decisions"},
    {"models", "Models and editors"},
    {"simulate", "Simulation"},
    {"about", "Help"},
});

// Fills lines with the words of `text`. The first line begins with `lead`, and the others are
// indented as far. A word that is longer than a line stays whole.
std::string filled_lines(const std::string& lead, const std::string& text) {
    std::string lines;
    std::string line = lead;
    std::istringstream words(text);
    for (std::string word; words >> word;) {
        if (line.size() > lead.size() && line.size() + 1 + word.size() > screen_columns) {
            lines += std::exchange(line, std::string(lead.size(), ' ')) + '\n';
        }
        line += line.size() > lead.size() ? ' ' + word : word;
    }
    return lines + line + '\n';
}

// Each paragraph is preceded by an empty line. A paragraph with indented lines keeps its layout.
std::string filled_paragraphs(std::string_view text) {
    std::string out;
    while (!text.empty()) {
        const std::string paragraph(text.substr(0, text.find("\n\n")));
        text.remove_prefix(std::min(text.size(), paragraph.size() + 2));
        const bool is_laid_out =
            paragraph.starts_with("  ") || paragraph.find("\n  ") != std::string::npos;
        out += '\n' + (is_laid_out ? paragraph + '\n' : filled_lines("", paragraph));
    }
    return out;
}

using Definitions = std::vector<std::pair<std::string, std::string>>;

std::string definitions_text(const Definitions& rows) {
    std::size_t widest = 0;
    for (const auto& row : rows) widest = std::max(widest, row.first.size());
    std::string out;
    for (const auto& [term, meaning] : rows) {
        out += filled_lines(fmt::format("  {:<{}}  ", term, widest), meaning);
    }
    return out;
}

std::string options_text(std::span<const Option> options) {
    Definitions rows;
    for (const Option& option : options) {
        std::string term = option.letter == 0 ? "    " : fmt::format("-{}, ", option.letter);
        term += fmt::format("--{}{}{}", option.name, option.value.empty() ? "" : " ", option.value);
        std::string meaning(option.help);
        if (!option.fallback.empty()) meaning += fmt::format(" (default {})", option.fallback);
        if (option.repeats) meaning += "; may be given more than once";
        rows.emplace_back(std::move(term), std::move(meaning));
    }
    return definitions_text(rows);
}

}  // namespace

std::string help_overview() {
    return std::string(overview_screen);
}

std::string help_text() {
    std::vector groups(group_headings.begin(), group_headings.end());
    for (const Command& command : commands()) {
        const auto is_it = [&](const auto& group) { return group.first == command.group; };
        if (std::ranges::none_of(groups, is_it)) groups.emplace_back(command.group, command.group);
    }
    std::string out = "usage: starling COMMAND [ARGUMENTS] [OPTIONS]\n";
    for (const auto& [group, heading] : groups) {
        Definitions rows;
        for (const Command& command : commands()) {
            if (command.group == group) rows.emplace_back(command.name, command.summary);
        }
        if (!rows.empty()) out += fmt::format("\n{}\n{}", heading, definitions_text(rows));
    }
    return out + "\nOptions of every command\n" + options_text(common_options());
}

std::string help_text(std::span<const Command* const> subcommands) {
    Definitions rows;
    for (const Command* each : subcommands) {
        rows.emplace_back(fmt::format("starling {}", each->name), each->summary);
    }
    return definitions_text(rows) + "\nEach takes --help.\n";
}

std::string help_text(const Command& command) {
    std::string out = filled_lines("", std::string(command.summary));
    out += fmt::format("\nusage: {}\n", usage_of(command));
    if (!command.aliases.empty()) {
        out += fmt::format("\nalso called {}\n", fmt::join(command.aliases, ", "));
    }
    out += filled_paragraphs(command.notes);
    if (!command.options.empty()) out += "\noptions\n" + options_text(command.options);
    out += "\noptions of every command\n" + options_text(common_options());
    if (!command.examples.empty()) out += "\nexamples\n";
    for (const std::string_view example : command.examples) out += fmt::format("  {}\n", example);
    return out;
}

}  // namespace starling::cli
