#include "base/json_schema.hpp"
#include "base/rng.hpp"
#include "base/schema/pattern.hpp"

#include <catch2/catch.hpp>

#include <array>
#include <string>

namespace starling {
namespace {

bool finds(const std::string& source, const std::string& text) {
    const auto pattern = schemas::Pattern::compile(source);
    if (!pattern) FAIL(source << ": " << pattern.error());
    schemas::Budget budget(Schema::steps_max);
    const bool is_found = pattern->search(text, budget);
    REQUIRE_FALSE(budget.is_spent());
    return is_found;
}

// An empty lookahead changes nothing, except that RE2 cannot run the pattern.
std::string for_automaton(const std::string& source) {
    return "(?=)(?:" + source + ')';
}

TEST_CASE("patterns have their ECMA-262 meaning on both engines", "[schema]") {
    const auto [source, match, miss] = GENERATE(table<const char*, const char*, const char*>({
        {"b", "abc", "ac"},
        {"^a$", "a", "a\n"},
        {"^.$", "🦜", "\u2028"},
        {"^.$", "\u0085", "\r"},
        {R"(^\d$)", "7", "৪"},
        {R"(^\w$)", "_", "é"},
        {R"(^\s\s\s$)", "\v\u00a0\ufeff", "  \u200b"},
        {R"(^[^\S\n]$)", "\u2003", "\n"},
        {R"(^\u00e9\u{1F99C}\uD83E\uDD9C\x41\cJ$)", "é🦜🦜A\n", "e🦜🦜A\n"},
        {R"(^\p{Lu}\p{Letter}\P{L}\p{Script=Greek}$)", "Éß1λ", "éß1λ"},
        {R"(^[^\p{L}1]$)", "2", "é"},
        {R"(^\p{Extended_Pictographic}$)", "🦜", "a"},
        {R"(^[\w-.]+\-{}]$)", "a-.-{}]", "a,-{}]"},
        {"^[^]$|[]", "\n", "ab"},
        {"^(?:a|[aA])$", "A", "b"},
        {R"(\bb\b)", "a b", "ab"},
        {R"(\B)", "ab", "aéa"},
        {R"(\A(?P<x>a)(?<y>b)+?\Z)", "abb", "abba"},
        {"^(?:a*)*b{2,3}$", "abbb", "abbbb"},
        {"^a{1,2000}$", "aaa", ""},
        {"(?<=a)b(?<!cb)", "ab", "cb"},
        {"^(?:(?!ab).)*$", "ba", "bab"},
        {"a(?=b(?!c))", "abcabd", "abc"},
        // zod's email and duration, and pydantic's Decimal
        {R"(^(?!\.)(?!.*\.\.)([\w'+\-\.]*)[\w+-]@([A-Za-z0-9][A-Za-z0-9\-]*\.)+[A-Za-z]{2,}$)",
         "a.b@example.com", "a..b@example.com"},
        {R"(^P(?:(\d+W)|(?!.*W)(?=\d|T\d)(\d+D)?(T(?=\d)(\d+H)?)?)$)", "P1DT2H", "P1DT"},
        {R"(^(?!^[-+.]*$)[+-]?0*(?:\d{0,3}|(?=[\d.]{1,6}0*$)\d{0,3}\.\d{0,2}0*$))", "1.5", "+."},
    }));
    INFO(source);
    CHECK(finds(source, match));
    CHECK_FALSE(finds(source, miss));
    CHECK(finds(for_automaton(source), match));
    CHECK_FALSE(finds(for_automaton(source), miss));
}

TEST_CASE("a pattern is refused with the name of what is wrong", "[schema]") {
    const auto [source, cause] = GENERATE(table<std::string, const char*>({
        {R"((a)\1)", "backreference"},
        {R"((?<a>.)\k<a>)", "backreference"},
        {"(?i)a", "inline flags"},
        {"a*+", "possessive"},
        {"[[:alpha:]]", "POSIX"},
        {"a{,3}", "{0,n}"},
        {R"(\p{Alphabetic})", "Alphabetic"},
        {R"(\h)", "\\h"},
        {R"(\u12)", "code point"},
        {"(a", "closing )"},
        {"a)", "without a ("},
        {"[a", "closing ]"},
        {"[b-a]", "out of order"},
        {"*a", "nothing to repeat"},
        {"a\\", "backslash"},
        {"((a{999}){999}){99999999999}", "maxLength"},
        {std::string(5000, '('), "nested"},
    }));
    const auto pattern = schemas::Pattern::compile(source);
    REQUIRE_FALSE(pattern);
    CHECK_THAT(pattern.error(), Catch::Matchers::Contains(cause));
}

TEST_CASE("patterns that make other engines backtrack stay within the budget", "[schema]") {
    const std::string text = std::string(20'000, 'a') + '!';
    CHECK_FALSE(finds("^(a+)+$", text));
    CHECK_FALSE(finds("^(?:(?=a*!)a|a)*$", text));
}

TEST_CASE("a pattern with many active states is refused on a long text", "[schema]") {
    const auto parsed = Schema::parse(Value::Map{{"not", Value::Map{{"pattern", "a[ab]{900}c"}}}});
    const auto fault = parsed.value().fault_in(std::string(1'000'000, 'a'));
    REQUIRE(fault);
    CHECK(fault->what == "the value is too large to validate");
}

std::string seeded_pattern(Rng& rng, int depth) {
    constexpr std::array atoms{"a", "A", "é", ".", "[aA]", "[^a]", "\\w", "\\b", "^", "$", ""};
    constexpr std::array repeats{"*", "+", "?", "{2}", "{0,2}", "{2,}"};
    const std::uint64_t kind = depth == 0 ? 0 : rng.below(5);
    if (kind == 0) return atoms.at(rng.below(atoms.size()));
    const std::string first = seeded_pattern(rng, depth - 1);
    if (kind == 1) return '(' + first + ')' + repeats.at(rng.below(repeats.size()));
    const std::string second = seeded_pattern(rng, depth - 1);
    return kind == 2 ? '(' + first + '|' + second + ')' : first + second;
}

TEST_CASE("RE2 and the automaton agree on seeded patterns", "[schema]") {
    constexpr std::array letters{"a", "A", "é", "\n"};
    Rng rng(1, 1);
    for (int round = 0; round < 2000; ++round) {
        const std::string source = seeded_pattern(rng, 4);
        std::string text;
        for (std::uint64_t n = rng.below(6); n > 0; --n) text += letters.at(rng.below(4));
        INFO(source << " on " << text);
        CHECK(finds(source, text) == finds(for_automaton(source), text));
    }
}

}  // namespace
}  // namespace starling
