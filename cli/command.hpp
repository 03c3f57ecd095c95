// A command as a row of a table.  Help, parsing and the tests of every command are made from the
// rows; each stands beside the function that it runs, and commands.hpp lists the tables.
//
//   argv ──parse──> Invocation ──Command::run──> Outcome ──> exit code
//                                                   ├──> stdout: results
//                                                   └──> stderr: the rest
//
// Thread safe: constants and values.
#pragma once

#include "server/common/catalogue.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {

struct Option {
    std::string_view name;   // without dashes
    std::string_view value;  // what stands for its value in help; empty: a switch
    std::string_view help;
    std::string_view fallback{};  // used when it is not given; empty: nothing
    char letter = 0;              // short form; 0: none
    bool repeats = false;
    bool only_flag = false;  // the variable of its name means something else
};

enum class Format : std::uint8_t { text, json, jsonl, name };

struct Invocation;
class Terminal;

struct Command {
    std::string_view name;  // one or two words
    std::vector<std::string_view> aliases{};
    std::string_view group;  // its section in help
    std::string_view summary;
    std::string_view usage{};   // the words behind the name: "NAME [VALUE]", "TOKEN [ADDRESS...]"
    std::size_t words_max = 0;  // when it takes more words than its usage names
    std::vector<Option> options{};
    std::vector<std::string_view> examples{};  // whole lines
    std::string_view notes{};
    Result<Exit> (*run)(const Invocation& call, Terminal& terminal) = nullptr;
};

// A command line that was understood.
struct Invocation {
    const Command* command = nullptr;
    std::vector<std::string> words;
    std::size_t own_words = 0;  // of these, before --
    std::map<std::string, std::vector<std::string>, std::less<>> options;
    bool help = false;
    Format format = Format::text;
    bool quiet = false;
    bool verbose = false;
    std::chrono::milliseconds timeout{5000};
    bool timeout_given = false;  // by a flag or the environment, and not by default
    std::string warning;         // about the command line; empty if there is none

    [[nodiscard]] bool has(std::string_view option) const;
    [[nodiscard]] std::string text(std::string_view option) const;  // empty when not given
    [[nodiscard]] std::vector<std::string> texts(std::string_view option) const;

    // bad_option unless the value is a whole number from min to max.
    [[nodiscard]] Result<std::uint64_t> number(std::string_view option, std::uint64_t min,
                                               std::uint64_t max) const;
};

// Every command, in the order of help.
[[nodiscard]] std::span<const Command> commands();

// The options that every command takes.
[[nodiscard]] std::span<const Option> common_options();

// Whether these words name it: its name, an alias, or "task list" for "task ls".
[[nodiscard]] bool is_called(const Command& command, std::string_view words);

// The command these first words name; null when there is none.  `used` tells how many words it
// took.
[[nodiscard]] const Command* find_command(std::span<const std::string> words, std::size_t& used);

// The commands of two words that begin with this one: of "mesh" among others "mesh init".
[[nodiscard]] std::vector<const Command*> commands_of(std::string_view word);

// How it is typed: "starling mesh admit TOKEN [ADDRESS...]".
[[nodiscard]] std::string usage_of(const Command& command);

struct WordCount {
    std::size_t min = 0;
    std::size_t max = 0;
};

// How many words stand behind its name, as its usage says: "NAME [VALUE]" is one or two.
[[nodiscard]] WordCount word_count(const Command& command);

// Runs the command, or tells what it does when the call has --help.
[[nodiscard]] Result<Exit> carry_out(const Invocation& call, Terminal& terminal);

}  // namespace starling::cli
