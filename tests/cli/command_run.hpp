// A command line carried out inside a test, in a world without any node.
//
// Not thread safe.
#pragma once

#include "cli/arguments.hpp"
#include "cli/terminal.hpp"
#include "server/common/catalogue.hpp"

#include <catch2/catch.hpp>

#include <optional>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {

// What it prints.
struct Run {
    Exit exit{};
    std::string out{};
    std::string err{};
};

inline Run run(const std::vector<std::string>& words) {
    std::ostringstream out;
    std::ostringstream err;
    Terminal terminal(out, err);
    const auto call = parse(words, [](const std::string&) { return std::nullopt; });
    REQUIRE(call);
    terminal.set_format(call->format, call->quiet);
    const auto exit = carry_out(*call, terminal);
    if (!exit) terminal.error(exit.error());
    return {exit ? *exit : entry_of(exit.error()).exit, out.str(), err.str()};
}

// Words as a shell splits them, single quotes included.
inline std::vector<std::string> shell_words(const std::string& line) {
    std::vector<std::string> words(1);
    bool quoted = false;
    for (const char letter : line) {
        if (letter == '\'')
            quoted = !quoted;
        else if (letter != ' ' || quoted)
            words.back() += letter;
        else if (!words.back().empty())
            words.emplace_back();
    }
    if (words.back().empty()) words.pop_back();
    return words;
}

// An example of help without "starling" and without what a shell does with the rest.
inline std::vector<std::string> example_words(std::string_view example) {
    auto words = shell_words(std::string(example.substr(0, example.find_first_of("|<>"))));
    REQUIRE(words.size() > 1);
    REQUIRE(words.front() == "starling");
    words.erase(words.begin());
    return words;
}

}  // namespace starling::cli
