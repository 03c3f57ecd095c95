#include "cli/arguments.hpp"
#include "cli/commands.hpp"
#include "cli/terminal.hpp"
#include "server/common/words.hpp"
#include "server/routes/routes.hpp"
#include <starling/version.hpp>

#include <fmt/format.h>

#include <algorithm>

namespace starling::cli {
namespace {

std::string text(std::string_view view) {
    return std::string(view);
}

std::string option_name(const Option& option) {
    std::string name = option.letter == 0 ? "    " : fmt::format("-{}, ", option.letter);
    name += "--" + text(option.name);
    if (!option.value.empty()) name += " " + text(option.value);
    return name;
}

std::string option_help(const Option& option) {
    std::string help = text(option.help);
    if (!option.fallback.empty()) help += fmt::format(" (default {})", option.fallback);
    if (option.repeats) help += "; may be given more than once";
    return help;
}

std::string options_text(std::span<const Option> options) {
    std::vector<std::vector<std::string>> rows;
    for (const Option& option : options)
        rows.push_back({"  " + option_name(option), option_help(option)});
    return table_text(rows);
}

Value options_document(std::span<const Option> options) {
    Value::List list;
    for (const Option& option : options) {
        list.emplace_back(Value::Map{{"name", text(option.name)},
                                     {"value", text(option.value)},
                                     {"help", text(option.help)},
                                     {"default", text(option.fallback)}});
    }
    return list;
}

Value::Map command_document(const Command& command) {
    Value::List examples;
    for (const std::string_view each : command.examples) examples.emplace_back(text(each));
    Value::List aliases;
    for (const std::string_view each : command.aliases) aliases.emplace_back(text(each));
    return {
        {"name", text(command.name)},     {"aliases", std::move(aliases)},
        {"group", text(command.group)},   {"summary", text(command.summary)},
        {"usage", text(command.usage)},   {"options", options_document(std::span(command.options))},
        {"examples", std::move(examples)}};
}

// The catalogue does not know the routes, so their paths are added here.
std::string next_of(const CatalogueEntry& entry) {
    if (entry.name == "route_unknown") return "use one of " + text(route_paths());
    return text(entry.next);
}

Value::Map entry_document(const CatalogueEntry& entry) {
    return {{"code", text(entry.code)},
            {"name", text(entry.name)},
            {"exit", std::int64_t{static_cast<int>(entry.exit)}},
            {"meaning", text(entry.meaning)},
            {"next", next_of(entry)}};
}

std::string explanation(const CatalogueEntry& entry) {
    return fmt::format("{} {}\n  {}\n  next: {}\n  exit code {}\n", entry.code, entry.name,
                       entry.meaning, next_of(entry), static_cast<int>(entry.exit));
}

Result<Exit> explain_all(Terminal& terminal) {
    Value::List items;
    std::vector<std::vector<std::string>> rows;
    for (const CatalogueEntry& entry : catalogue()) {
        items.emplace_back(entry_document(entry));
        rows.push_back({text(entry.code), text(entry.name), text(entry.meaning)});
    }
    terminal.result({{"items", std::move(items)}}, [&] { return table_text(rows); });
    return Exit::ok;
}

Result<Exit> explain(const Invocation& call, Terminal& terminal) {
    if (call.words.empty()) return explain_all(terminal);
    const CatalogueEntry* entry = entry_of(std::string_view(call.words.front()));
    if (entry != nullptr) {
        terminal.result(entry_document(*entry), [&] { return explanation(*entry); });
        return Exit::ok;
    }
    std::vector<std::string> names;
    for (const CatalogueEntry& each : catalogue()) names.push_back(text(each.name));
    const auto near = nearest(call.words.front(), names);
    return failure(ErrorCode::invalid, "unknown_code",
                   fmt::format("no error is called {}{}", printable(call.words.front()),
                               near ? "; did you mean " + *near + "?" : ""),
                   "starling explain");
}

std::string names_and_summaries(const std::vector<const Command*>& members) {
    std::vector<std::vector<std::string>> rows;
    for (const Command* each : members) {
        rows.push_back({"  starling " + text(each->name), text(each->summary)});
    }
    return table_text(rows) + "\nEach takes --help.\n";
}

Result<Exit> help_with(const std::vector<std::string>& words, Terminal& terminal) {
    std::size_t used = 0;
    if (const Command* command = find_command(words, used)) {
        terminal.result(command_document(*command), [&] { return help_text(*command); });
        return Exit::ok;
    }
    const auto members = commands_of(words[0]);
    if (words.size() > 1 || members.empty()) return tl::unexpected(unknown_command(words));
    Value::List items;
    for (const Command* each : members) items.emplace_back(command_document(*each));
    terminal.result({{"items", std::move(items)}}, [&] { return names_and_summaries(members); });
    return Exit::ok;
}

Result<Exit> help(const Invocation& call, Terminal& terminal) {
    if (!call.words.empty()) return help_with(call.words, terminal);
    Value::List items;
    for (const Command& command : commands()) items.emplace_back(command_document(command));
    terminal.result({{"items", std::move(items)}, {"options", options_document(common_options())}},
                    [] { return help_text(); });
    return Exit::ok;
}

Result<Exit> show_version(const Invocation&, Terminal& terminal) {
    terminal.result({{"name", "starling"},
                     {"version", text(version())},
                     {"wire_version", std::int64_t{wire_version_number()}}},
                    [] {
                        return fmt::format("starling {}, wire version {}", version(),
                                           wire_version_number());
                    });
    return Exit::ok;
}

const std::vector<Command> about_table{
    {.name = "explain",
     .group = "about",
     .summary = "explain an error and how to fix it",
     .usage = "[CODE|NAME]",
     .examples = {"starling explain E202", "starling explain timed_out"},
     .run = explain},
    {.name = "help",
     .group = "about",
     .summary = "show help for a command, or list the commands",
     .usage = "[COMMAND]",
     .words_max = 2,
     .examples = {"starling help mesh init"},
     .run = help},
    {.name = "version",
     .group = "about",
     .summary = "print the version",
     .examples = {"starling version --json"},
     .run = show_version},
};

}  // namespace

std::string help_text() {
    std::string out =
        "Starling: nodes that share state, hand out work and agree, with no server in the "
        "middle.\n\n"
        "usage: starling COMMAND [WORDS] [OPTIONS]\n";
    std::vector<std::string_view> groups;
    for (const Command& command : commands()) {
        if (std::ranges::find(groups, command.group) == groups.end())
            groups.push_back(command.group);
    }
    for (const std::string_view group : groups) {
        out += fmt::format("\n{}\n", group);
        std::vector<std::vector<std::string>> rows;
        for (const Command& command : commands()) {
            if (command.group == group)
                rows.push_back({"  " + text(command.name), text(command.summary)});
        }
        out += table_text(rows);
    }
    return out +
           "\nEvery command takes --json, --node, --timeout and --help; options may come from the\n"
           "environment: STARLING_NODE=dev-2.\n\n"
           "  starling dev                       a mesh of three nodes on this machine\n"
           "  starling members                   who is in it\n"
           "  starling explain E202              what an error means\n";
}

std::string help_text(const Command& command) {
    std::string out = fmt::format("{}\n\nusage: {}\n", command.summary, usage_of(command));
    if (!command.aliases.empty()) {
        out += fmt::format("\nalso called {}\n", fmt::join(command.aliases, ", "));
    }
    if (!command.notes.empty()) out += fmt::format("\n{}\n", command.notes);
    if (!command.options.empty()) out += "\noptions\n" + options_text(command.options);
    out += "\noptions of every command\n" + options_text(common_options());
    if (!command.examples.empty()) out += "\nexamples\n";
    for (const std::string_view example : command.examples) out += fmt::format("  {}\n", example);
    return out;
}

std::span<const Command> about_commands() {
    return about_table;
}

}  // namespace starling::cli
