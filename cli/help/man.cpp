// Man pages, made from the table of commands: starling(1), and one for each command.
//
//   Command ──page_of()──> roff ──CMake──> share/man/man1/starling-set.1
#include "cli/commands.hpp"
#include "cli/help/conventions.hpp"
#include "cli/help/help.hpp"
#include "server/common/words.hpp"
#include <starling/version.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <string>

namespace starling::cli {
namespace {

// What roff would read as an order of its own.
std::string plain_in_roff(std::string_view text) {
    std::string safe;
    bool begins_line = true;
    for (const char letter : text) {
        if (begins_line && (letter == '.' || letter == '\'')) safe += "\\&";
        if (letter == '\\')
            safe += "\\e";
        else if (letter == '-')
            safe += "\\-";
        else
            safe += letter;
        begins_line = letter == '\n';
    }
    return safe;
}

std::string page_name(std::string_view command) {
    std::string name = "starling-" + std::string(command);
    std::ranges::replace(name, ' ', '-');
    return name;
}

std::string head_of_page(const std::string& name, std::string_view summary) {
    std::string title = name;
    for (char& letter : title) letter = static_cast<char>(std::toupper(letter));
    return fmt::format(".TH {} 1 \"\" \"Starling {}\" \"Starling\"\n.SH NAME\n{} \\- {}\n", title,
                       version(), plain_in_roff(name), plain_in_roff(summary));
}

std::string entry_of_list(std::string_view term, std::string_view meaning) {
    return fmt::format(".TP\n.B {}\n{}\n", plain_in_roff(term), plain_in_roff(meaning));
}

std::string options_list(std::span<const Option> options) {
    std::string text;
    for (const Option& option : options) {
        std::string term = option.letter == 0 ? "" : fmt::format("-{}, ", option.letter);
        term += fmt::format("--{}{}{}", option.name, option.value.empty() ? "" : " ", option.value);
        std::string help(option.help);
        if (!option.fallback.empty()) help += fmt::format(" (default {})", option.fallback);
        text += entry_of_list(term, help);
    }
    return text;
}

std::string page_of_program() {
    std::string text = head_of_page("starling", "a peer-to-peer runtime for agents");
    text +=
        ".SH SYNOPSIS\n.B starling\nCOMMAND [ARGUMENTS] [OPTIONS]\n.SH DESCRIPTION\n"
        "The nodes of a mesh share state, tasks, events and locks without a central server.\n"
        ".B starling dev\nstarts a three-node mesh on this machine.\n.SH COMMANDS\n";
    std::string_view group;
    for (const Command& command : commands()) {
        if (command.group != group) text += fmt::format(".SS {}\n", command.group);
        group = command.group;
        text += entry_of_list(command.name, command.summary);
    }
    text += ".SH OPTIONS\n" + options_list(common_options()) + ".SH EXIT STATUS\n";
    for (const ExitMeaning& each : exit_meanings()) {
        text += entry_of_list(std::to_string(static_cast<int>(each.exit)), each.meaning);
    }
    text += ".SH ENVIRONMENT\n";
    for (const Variable& each : variables_read()) text += entry_of_list(each.name, each.meaning);
    text += ".SS set for programs that a command runs\n";
    for (const Variable& each : variables_set()) text += entry_of_list(each.name, each.meaning);
    return text;
}

}  // namespace

ManPage man_page() {
    return {"starling.1", page_of_program()};
}

ManPage man_page(const Command& command) {
    const std::string name = page_name(command.name);
    std::string text = head_of_page(name, command.summary);
    text += fmt::format(".SH SYNOPSIS\n.B starling {}\n{} [OPTIONS]\n", command.name,
                        plain_in_roff(command.usage));
    if (!command.notes.empty()) {
        text += fmt::format(".SH DESCRIPTION\n{}\n", plain_in_roff(command.notes));
    }
    if (!command.options.empty()) text += ".SH OPTIONS\n" + options_list(command.options);
    text += ".SH OPTIONS OF EVERY COMMAND\n" + options_list(common_options());
    text += ".SH EXAMPLES\n.nf\n";
    for (const std::string_view example : command.examples) {
        text += plain_in_roff(example) + "\n";
    }
    return {name + ".1", text + ".fi\n.SH SEE ALSO\n.BR starling (1)\n"};
}

}  // namespace starling::cli
