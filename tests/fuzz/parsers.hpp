// Groups several parsers in one fuzz target. The first byte of an input is the letter of a parser,
// and the rest is that parser's input. Adding a parser therefore leaves the seeds valid.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"

#include <cstdint>
#include <initializer_list>
#include <string_view>

namespace starling::fuzz {

struct Parser {
    char letter;
    void (*check)(std::string_view input);
};

inline int run_parser(ByteView input, std::initializer_list<Parser> parsers) {
    const std::string_view text = text_of(input);
    for (const Parser& parser : parsers) {
        if (text.starts_with(parser.letter)) parser.check(text.substr(1));
    }
    return 0;
}

// Removes the first line from `rest` and returns it without its newline.
inline std::string_view take_line(std::string_view& rest) {
    const std::string_view line = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(line.size() < rest.size() ? line.size() + 1 : line.size());
    return line;
}

// Discards the result of a call that only has to return without a crash.
template <class... Results>
void ignore(const Results&... /*results*/) {}

}  // namespace starling::fuzz

// NOLINTNEXTLINE(cppcoreguidelines-macro-usage)
#define STARLING_FUZZ_PARSERS(...)                                                       \
    extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) { \
        using namespace starling::fuzz;                                                  \
        return run_parser({bytes, size}, {__VA_ARGS__});                                 \
    }
