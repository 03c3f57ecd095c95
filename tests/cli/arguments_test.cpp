#include "cli/arguments.hpp"

#include "cli/commands.hpp"
#include "cli/guesses.hpp"
#include "cli/option_rules.hpp"
#include "server/common/words.hpp"
#include "tests/cli/command_run.hpp"
#include "tests/server/test_place.hpp"
#include <starling/text_file.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace starling::cli::arguments_test {
namespace {

using namespace std::chrono_literals;

std::optional<std::string> empty_environment(const std::string&) {
    return std::nullopt;
}

Result<Invocation> parsed(const std::string& line,
                          const Environment& environment = empty_environment) {
    const auto words = shell_words(line);
    return parse(words, environment);
}

std::string message_of(const Result<Invocation>& call) {
    return call ? "it was understood" : call.error().message;
}

TEST_CASE("a command of two words is found before one of one", "[cli][arguments]") {
    CHECK(parsed("mesh init --members a")->command->name == "mesh init");
    CHECK(parsed("dev")->command->name == "dev");
    CHECK(parsed("dev nodes")->command->name == "dev nodes");
}

TEST_CASE("options that every command takes may come before it", "[cli][arguments]") {
    const auto call = parsed("--json --timeout 2s members");
    REQUIRE(call);
    CHECK(call->command->name == "members");
    CHECK(call->format == Format::json);
    CHECK(call->timeout == 2s);
    CHECK(call->timeout_given);
    CHECK_FALSE(parsed("members")->timeout_given);
}

TEST_CASE("the value of an option is no part of the command's name", "[cli][arguments]") {
    const auto call = parsed("dev --dir nodes");
    REQUIRE(call);
    CHECK(call->command->name == "dev");
    CHECK(call->text("dir") == "nodes");
}

TEST_CASE("without a command all commands are told", "[cli][arguments]") {
    for (const char* words : {"", "--help", "-h", "--json --help"}) {
        const auto call = parsed(words);
        REQUIRE(call);
        CHECK(call->command->name == "help");
        CHECK_FALSE(call->help);  // that would tell of the command "help" alone
    }
}

TEST_CASE("a misspelt command is answered with the nearest one", "[cli][arguments]") {
    const auto call = parsed("membres");
    REQUIRE_FALSE(call);
    CHECK(call.error().name == "unknown_command");
    CHECK(call.error().message == "unknown command \"membres\"; did you mean \"members\"?");
}

TEST_CASE("a command whose second word is misspelt is answered with the nearest one",
          "[cli][arguments]") {
    CHECK(message_of(parsed("mesh int")) ==
          "unknown command \"mesh int\"; did you mean \"mesh init\"?");
    CHECK(message_of(parsed("register at")) == "unknown command \"register at\"");
    const auto call = parsed("mesh frobnicate");
    CHECK(message_of(call) == "unknown command \"mesh frobnicate\"");
    CHECK(call.error().hint == "starling help mesh");
}

TEST_CASE("a usual guess points to a command that exists, and hides none", "[cli][arguments]") {
    for (const Guess& guess : guesses()) {
        INFO(guess.typed.front());
        CHECK(std::ranges::count(commands(), guess.command, &Command::name) ==
              (guess.advice.empty() ? 1 : 0));
        for (const std::string_view typed : guess.typed) {
            INFO(typed);
            const auto words = shell_words(std::string(typed));
            std::size_t used = 0;
            const Command* prefix = find_command(words, used);
            CHECK((prefix == nullptr || (used < words.size() && word_count(*prefix).max == 0)));
            const auto call = parsed(std::string(typed) + " x");
            REQUIRE_FALSE(call);
            CHECK(call.error().hint.ends_with(guess.advice.empty() ? guess.command : guess.advice));
        }
    }
    CHECK(message_of(parsed("publish log.raw 1")) ==
          "unknown command \"publish\"; did you mean \"event publish\"?");
}

TEST_CASE("--node on a command that describes the program gets a warning", "[cli][arguments]") {
    for (const std::string name :
         {"version", "explain", "help", "man", "openapi", "completion zsh"}) {
        INFO(name);
        CHECK(parsed("--node ann " + name)->warning.starts_with("--node has no effect"));
        CHECK(parsed(name)->warning.empty());
    }
    CHECK(parsed("--node ann status")->warning.empty());
}

TEST_CASE("the version can be asked for as people expect", "[cli][arguments]") {
    CHECK(parsed("--version")->command->name == "version");
    for (const char* words : {"--version --json", "--json --version", "-V --json"}) {
        CHECK(parsed(words)->command->name == "version");
        CHECK(parsed(words)->format == Format::json);
    }
}

TEST_CASE("half a command of two words asks for help with those that it begins",
          "[cli][arguments]") {
    for (const char* words : {"mesh", "mesh --help", "help mesh"}) {
        const auto call = parsed(words);
        REQUIRE(call);
        CHECK(call->command->name == "help");
        CHECK(call->words == std::vector<std::string>{"mesh"});
        CHECK_FALSE(call->help);
    }
}

TEST_CASE("a shortened option is not guessed", "[cli][arguments]") {
    const auto call = parsed("members --time 5s");
    REQUIRE_FALSE(call);
    CHECK(call.error().name == "unknown_option");
}

TEST_CASE("a misspelt option is answered with the nearest one", "[cli][arguments]") {
    CHECK(message_of(parsed("members --timout 5s")) ==
          "starling members has no option --timout; did you mean --timeout?");
}

TEST_CASE("an option without its value is refused", "[cli][arguments]") {
    CHECK(parsed("members --timeout").error().name == "bad_option");
    CHECK(parsed("members --json=1").error().name == "bad_option");
}

TEST_CASE("an option given twice is refused unless it repeats", "[cli][arguments]") {
    CHECK(parsed("members --timeout 1s --timeout 2s").error().name == "bad_option");
    CHECK(parsed("mesh init --members a --members b")->texts("members").size() == 2);
}

TEST_CASE("a flag wins over the environment, the environment over the default",
          "[cli][arguments]") {
    const Environment environment = [](const std::string& name) -> std::optional<std::string> {
        if (name == "STARLING_TIMEOUT") return "7s";
        if (name == "STARLING_NODE") return "dev-2";
        return std::nullopt;
    };
    CHECK(parsed("members", environment)->timeout == 7s);
    CHECK(parsed("members", environment)->text("node") == "dev-2");
    CHECK(parsed("members --timeout 1s", environment)->timeout == 1s);
    CHECK(parsed("members")->timeout == 5s);
}

TEST_CASE("too few and too many words are refused with the usage", "[cli][arguments]") {
    CHECK(parsed("mesh admit").error().name == "missing_argument");
    CHECK(parsed("members all").error().name == "too_many_arguments");
}

TEST_CASE("help wins over missing words", "[cli][arguments]") {
    CHECK(parsed("mesh admit --help")->help);
}

TEST_CASE("words behind -- are never options", "[cli][arguments]") {
    CHECK(parsed("explain -- --json").value().words == std::vector<std::string>{"--json"});
}

TEST_CASE("a negative number is a word, another word with a dash needs --", "[cli][arguments]") {
    CHECK(parsed("add sold -1")->words == std::vector<std::string>{"sold", "-1"});
    CHECK(parsed("set x -0.5 --reason cold")->words == std::vector<std::string>{"x", "-0.5"});
    CHECK(parsed("set x -- -1")->words == std::vector<std::string>{"x", "-1"});
    const auto call = parsed("set x -frost");
    REQUIRE_FALSE(call);
    CHECK(call.error().hint.find("put -- before") != std::string::npos);
}

TEST_CASE("a command has the names that people expect", "[cli][table]") {
    CHECK(parsed("put a 1")->command->name == "set");
    CHECK(parsed("rm a")->command->name == "del");
    CHECK(parsed("task list")->command->name == "task ls");
}

TEST_CASE("each name means one command", "[cli][table]") {
    std::vector<std::string_view> names;
    for (const Command& command : commands()) {
        names.push_back(command.name);
        names.insert(names.end(), command.aliases.begin(), command.aliases.end());
    }
    for (const std::string_view name : names) {
        const auto is_it = [&](const Command& each) { return is_called(each, name); };
        INFO(name);
        CHECK(std::ranges::count_if(commands(), is_it) == 1);
    }
}

TEST_CASE("a variable that programs get for another reason is no option", "[cli][arguments]") {
    const Environment of_worker = [](const std::string& name) -> std::optional<std::string> {
        if (name == "STARLING_SKILL") return "upper";
        return std::nullopt;
    };
    CHECK_FALSE(parsed("task ls", of_worker)->has("skill"));
    CHECK(parsed("task ls --skill lower", of_worker)->text("skill") == "lower");
}

TEST_CASE("the output form is one of four", "[cli][arguments]") {
    CHECK(parsed("members -o name")->format == Format::name);
    CHECK(parsed("members -o yaml").error().name == "bad_option");
}

TEST_CASE("numbers outside their range are refused", "[cli][arguments]") {
    const auto call = parsed("dev -n 0");
    REQUIRE(call);
    CHECK(call->number("nodes", 1, 64).error().message ==
          "--nodes: must be a whole number from 1 to 64");
}

TEST_CASE("every command has a summary, a group and examples that parse", "[cli][table]") {
    for (const Command& command : commands()) {
        INFO(command.name);
        CHECK_FALSE(command.summary.empty());
        CHECK_FALSE(command.group.empty());
        CHECK(command.run != nullptr);
        REQUIRE_FALSE(command.examples.empty());
        for (const std::string_view example : command.examples) {
            INFO(example);
            const auto call = parse(example_words(example), empty_environment);
            INFO(message_of(call));
            REQUIRE(call);
            CHECK(call->command->name == command.name);
        }
    }
}

TEST_CASE("the usage of a command says how many words it takes", "[cli][table]") {
    const auto count_of = [](std::string_view usage, std::size_t max = 0) {
        const WordCount count = word_count(
            {.name = "x", .group = "x", .summary = "x", .usage = usage, .words_max = max});
        return std::pair(count.min, count.max);
    };
    CHECK(count_of("") == std::pair<std::size_t, std::size_t>(0, 0));
    CHECK(count_of("NAME [VALUE]") == std::pair<std::size_t, std::size_t>(1, 2));
    CHECK(count_of("TOKEN [ADDRESS...]", 5) == std::pair<std::size_t, std::size_t>(1, 5));
    CHECK(count_of("-- CMD ARGS...", 9) == std::pair<std::size_t, std::size_t>(1, 9));
}

TEST_CASE("the parser takes as many words as the usage of each command names", "[cli][table]") {
    for (const Command& command : commands()) {
        INFO(usage_of(command));
        const WordCount count = word_count(command);
        const auto with_words = [&](std::size_t number) {
            std::string line(command.name);
            for (std::size_t i = 0; i < number; ++i) line += " 1";
            const auto call = parsed(line);
            return call ? std::string("understood") : call.error().name;
        };
        CHECK(with_words(count.min) == "understood");
        CHECK(with_words(count.max) == "understood");
        CHECK(with_words(count.max + 1) == "too_many_arguments");
        if (count.min > 0) CHECK(with_words(count.min - 1) == "missing_argument");
    }
}

TEST_CASE("the parser takes every option that a command lists, with a value if it shows one",
          "[cli][table]") {
    for (const Command& command : commands()) {
        for (const Option& option : command.options) {
            const std::string written = fmt::format("{} --help --{}", command.name, option.name);
            INFO(written);
            const auto bare = parsed(written);
            const auto valued = parsed(written + "=1");
            CHECK(bare.has_value() == option.value.empty());
            if (option.value.empty()) CHECK(valued.error().name == "bad_option");
            if (!option.value.empty() && option.name != "config") {  // that names a file
                REQUIRE(valued);
                CHECK(valued->text(option.name) == "1");
            }
        }
    }
}

void check_has_option(const Command& command, std::string_view option) {
    INFO(option);
    CHECK(std::ranges::count(command.options, option, &Option::name) +
              std::ranges::count(common_options(), option, &Option::name) ==
          1);
}

TEST_CASE("option rules name only existing commands and options", "[cli][table]") {
    for (const OptionRule& rule : option_rules()) {
        for (const std::string_view name : rule.commands) {
            INFO(name);
            const auto command = std::ranges::find(commands(), name, &Command::name);
            REQUIRE(command != commands().end());
            for (const std::string_view option : rule.options) check_has_option(*command, option);
            for (const std::string_view option : rule.others) check_has_option(*command, option);
        }
    }
}

TEST_CASE("no option of a command hides another", "[cli][table]") {
    for (const Command& command : commands()) {
        INFO(command.name);
        std::set<std::string_view> names;
        std::set<char> letters;
        for (const Option& option : common_options()) names.insert(option.name);
        for (const Option& option : common_options()) letters.insert(option.letter);
        for (const Option& option : command.options) {
            INFO(option.name);
            CHECK(names.insert(option.name).second);
            CHECK((option.letter == 0 || letters.insert(option.letter).second));
        }
    }
}

TEST_CASE("a mutated command line is a usage error or understood, never worse",
          "[cli][arguments]") {
    const std::string whole =
        "mesh init --members a@h:1,b --name shop --root-key f --timeout 5s -o json";
    std::size_t tried = 0;
    for (std::size_t at = 0; at < whole.size(); ++at) {
        for (const char letter : {'-', '=', ' ', 'x', '\x01'}) {
            std::string mutated = whole;
            mutated[at] = letter;
            const auto call = parsed(mutated);
            if (!call) CHECK(entry_of(call.error()).exit == Exit::usage);
            ++tried;
        }
    }
    CHECK(tried >= 200);
}

// `starling node` with a configuration file of this text.
Result<Invocation> configured(const std::string& text, const std::string& flags = {},
                              const Environment& environment = empty_environment) {
    const TestPlace place;
    REQUIRE(write_text_file(place / "node.conf", text));
    return parsed("node --config " + (place / "node.conf") + " " + flags, environment);
}

TEST_CASE("a configuration file stands for flags, and flags and the environment win over it",
          "[cli][config]") {
    const std::string text =
        "# a node\n\nname = picker-1\nlog=debug   # loud\nbind = 127.0.0.1:7\n"
        "join = a:1\njoin = b:2,c:3\n";
    const auto environment = [](const std::string& name) -> std::optional<std::string> {
        if (name == "STARLING_BIND") return "127.0.0.1:8";
        return std::nullopt;
    };
    const auto call = configured(text, "--log warn", environment);
    REQUIRE(call);
    CHECK(call->text("name") == "picker-1");
    CHECK(call->text("log") == "warn");
    CHECK(call->text("bind") == "127.0.0.1:8");
    CHECK(call->texts("join") == std::vector<std::string>{"a:1", "b:2,c:3"});
}

TEST_CASE("a configuration file may end its lines as any editor does", "[cli][config]") {
    for (const char* text :
         {"# a node\rname = ann\rlog = off", "# a node\r\nname =\xc2\xa0 ann\r\n"}) {
        const auto call = configured(text);
        REQUIRE(call);
        CHECK(call->text("name") == "ann");
    }
}

TEST_CASE("a line of a configuration file that means nothing is named", "[cli][config]") {
    const auto complaint = [](const std::string& text) {
        const auto call = configured(text);
        REQUIRE_FALSE(call);
        CHECK(call.error().name == "config_malformed");
        const std::string& message = call.error().message;
        return message.substr(message.find("node.conf"));
    };
    CHECK(complaint("name = a\nbnid = b\n") ==
          "node.conf:2: starling node has no key bnid; did you mean bind?");
    CHECK(complaint("config = other\n").starts_with("node.conf:1: starling node has no key"));
    CHECK(complaint("timeout = 2s\n").starts_with("node.conf:1: starling node has no key"));
    CHECK(complaint("name\n") == "node.conf:1: expected KEY = VALUE");
    CHECK(complaint("[net]\nbind = b\n") ==
          "node.conf:1: sections are not supported; write one KEY = VALUE per line");
    CHECK(complaint("name = a\nname = b\n") == "node.conf:2: name appears twice");
    CHECK(complaint("dir = \"my data\"\n") == "node.conf:1: dir: write the value without quotes");
}

TEST_CASE("a configuration file that is not there is an error by name", "[cli][config]") {
    const auto call = parsed("node --config /nowhere/node.conf");
    REQUIRE_FALSE(call);
    CHECK(call.error().name == "file_missing");
}

TEST_CASE("no command has a duration that is called limit or deadline", "[cli]") {
    for (const Command& command : commands()) {
        for (const Option& option : command.options) {
            INFO(command.name);
            CHECK(
                (option.value != "TIME" || (option.name != "limit" && option.name != "deadline")));
        }
    }
}

TEST_CASE("no variable of the environment gives an offer its id or its deadline", "[cli]") {
    const std::vector<std::string> words{"task", "offer", "sum", "1"};
    const auto call = parse(words, [](const std::string& name) {
        const bool is_set = name == "STARLING_ID" || name == "STARLING_WITHIN";
        return is_set ? std::optional<std::string>("1s") : std::nullopt;
    });
    CHECK_FALSE(call.value().has("id"));
    CHECK_FALSE(call.value().has("within"));
}

}  // namespace
}  // namespace starling::cli::arguments_test
