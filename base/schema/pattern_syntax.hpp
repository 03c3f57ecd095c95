// Parses an ECMA-262 regular expression, in Unicode mode and without flags, into a tree.
//
// It also accepts the unambiguous spellings that schemas from Python and from JavaScript without
// the u flag contain: escaped punctuation, literal braces, \A, \Z, \z and (?P<name>...).
//
// Errors: a sentence that names the unsupported or invalid construct. Pure functions, thread safe.
#pragma once

#include <tl/expected.hpp>

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::schemas {

using CodeRange = std::pair<char32_t, char32_t>;  // both ends are included
using CodeRanges = std::vector<CodeRange>;

struct CharSet {
    CodeRanges ranges{};                    // sorted and disjoint, once normalized
    std::vector<std::string> properties{};  // in RE2's syntax, such as \p{L}
    bool is_negated = false;

    // Sorts and merges the ranges. Afterwards only a set with properties can be negated.
    void normalize();
    // REQUIRES: `other` is not negated.
    void add(const CharSet& other);
};

// The set of \d, \D, \s, \S, \w or \W.
[[nodiscard]] std::optional<CharSet> class_escape(char32_t letter);
// The set of \p{name} or \P{name}. RE2 decides later whether it knows a script.
[[nodiscard]] std::optional<CharSet> property_set(std::string_view name, bool is_negated);

struct Term {
    enum class Kind : std::uint8_t { set, sequence, choice, repeat, begin, end, boundary, look };
    static constexpr std::uint32_t unbounded = std::numeric_limits<std::uint32_t>::max();

    Kind kind = Kind::sequence;
    CharSet set{};
    std::vector<Term> parts{};  // a repeat and a lookaround have exactly one
    std::uint32_t min = 0;      // of a repeat
    std::uint32_t max = 0;
    bool is_negated = false;  // of a word boundary or a lookaround
    bool is_behind = false;   // of a lookaround

    // How many copies of its part a repeat expands to.
    [[nodiscard]] std::uint64_t copies() const { return max == unbounded ? min + 1ULL : max; }
};

[[nodiscard]] tl::expected<Term, std::string> parse_pattern(std::string_view source);

// Decodes the UTF-8 character at `at` and advances past it. A stray byte decodes as itself.
[[nodiscard]] char32_t next_code_point(std::string_view text, std::size_t& at);

}  // namespace starling::schemas
