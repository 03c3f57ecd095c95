#include "cli/arguments.hpp"
#include "cli/commands.hpp"
#include "cli/terminal.hpp"
#include "server/common/words.hpp"
#include "server/routes/routes.hpp"
#include <starling/version.hpp>

#include <fmt/format.h>

namespace starling::cli {
namespace {

std::string text(std::string_view view) {
    return std::string(view);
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
                   fmt::format("unknown error code or name {}{}", printable(call.words.front()),
                               near ? "; did you mean " + *near + "?" : ""),
                   "starling explain");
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
    terminal.result({{"items", std::move(items)}}, [&] { return help_text(members); });
    return Exit::ok;
}

Result<Exit> help(const Invocation& call, Terminal& terminal) {
    if (!call.words.empty()) return help_with(call.words, terminal);
    Value::List items;
    for (const Command& command : commands()) items.emplace_back(command_document(command));
    terminal.result({{"items", std::move(items)}, {"options", options_document(common_options())}},
                    [&] { return call.has("all") ? help_text() : help_overview(); });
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
     .options = {{.name = "all", .value = "", .help = "list every command", .only_flag = true}},
     .examples = {"starling help mesh init", "starling help --all"},
     .run = help},
    {.name = "version",
     .group = "about",
     .summary = "print the version",
     .examples = {"starling version --json"},
     .run = show_version},
};

}  // namespace

std::span<const Command> about_commands() {
    return about_table;
}

}  // namespace starling::cli
