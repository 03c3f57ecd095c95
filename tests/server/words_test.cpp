#include "server/common/words.hpp"

#include "base/base64.hpp"
#include "server/common/json.hpp"

#include <catch2/catch.hpp>

namespace starling::cli::words_test {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a swap of neighbours is one edit", "[cli][words]") {
    CHECK(edit_distance("members", "memebrs") == 1);
    CHECK(edit_distance("members", "membres") == 1);
    CHECK(edit_distance("", "abc") == 3);
}

TEST_CASE("a word two edits away is suggested, three edits away is not", "[cli][words]") {
    const std::vector<std::string> names{"members", "status"};
    CHECK(nearest("membr", names) == "members");
    CHECK_FALSE(nearest("mmb", names));
}

TEST_CASE("durations are whole numbers with a unit", "[cli][words]") {
    CHECK(parse_duration("150ms") == 150ms);
    CHECK(parse_duration("5s") == 5s);
    CHECK(parse_duration("2m") == 2min);
    CHECK(parse_duration("1h30m") == 90min);
    CHECK(parse_duration("1.5h.5m") == 90min + 30s);
    CHECK(parse_duration("1.001s") == 1001ms);
    CHECK(parse_duration("0.1ms") == 1ms);
    CHECK_FALSE(parse_duration("1h30"));
    CHECK_FALSE(parse_duration("300d300d"));
    for (const char* bad : {"", "5", "s", "-1s", "1,5s", "1.5.0s", ".s", "1e3s", "5 s",
                            "99999999999999999999s", "400000000h"}) {
        CHECK_FALSE(parse_duration(bad));
    }
}

TEST_CASE("times are RFC 3339 in UTC", "[cli][words]") {
    CHECK(time_text(0) == "1970-01-01T00:00:00.000Z");
    CHECK(time_text(1'736'936'625'123) == "2025-01-15T10:23:45.123Z");
    CHECK(time_text(UINT64_MAX) == "9999-12-31T23:59:59.999Z");
}

TEST_CASE("a name cannot steer the terminal", "[cli][words]") {
    CHECK(printable("ann\x1b[2J") == "ann\\x1b[2J");
    CHECK(printable("\xff\xc3") == "\\xff\\xc3");
    CHECK(printable("zoë · 世界") == "zoë · 世界");
}

TEST_CASE("direction controls are escaped, and right-to-left letters are not", "[cli]") {
    CHECK(printable("pay \u202e001\u202c") == R"(pay \xe2\x80\xae001\xe2\x80\xac)");
    CHECK(printable("\u2066a\u2069") == R"(\xe2\x81\xa6a\xe2\x81\xa9)");
    CHECK(printable("\u200f\u061c\u0085") == R"(\xe2\x80\x8f\xd8\x9c\xc2\x85)");
    CHECK(printable("\u05d0\u200d\u202f") == "\u05d0\u200d\u202f");
}

TEST_CASE("base64 gives back every length of bytes", "[cli][json]") {
    CHECK(base64_text(std::vector<std::uint8_t>{'M', 'a'}) == "TWE=");
    for (std::size_t size = 0; size < 40; ++size) {
        const std::vector<std::uint8_t> bytes(size, 0xfb);
        CHECK(base64_bytes(base64_text(bytes)) == bytes);
    }
}

TEST_CASE("base64 that no encoder writes is refused", "[cli][json]") {
    for (const char* bad : {"TWE", "TW=E", "T===", "TWF=", "TW!=", "===="})
        CHECK_FALSE(base64_bytes(bad));
}

TEST_CASE("long base64 equals that of its parts, and every digit is checked", "[cli][json]") {
    std::vector<std::uint8_t> bytes;
    for (unsigned size = 1; size < 700; ++size) {
        bytes.push_back(static_cast<std::uint8_t>(size * 37));
        const std::span all(bytes);
        const std::size_t half = std::size_t{size} / 6 * 3;
        std::string text = base64_text(bytes);
        REQUIRE(text == base64_text(all.first(half)) + base64_text(all.subspan(half)));
        REQUIRE(base64_bytes(text) == bytes);
        text[size % 2] = size % 3 == 0 ? '=' : '\xc1';
        REQUIRE_FALSE(base64_bytes(text));
    }
}

// The library reads the whole string if two blanks precede it.
TEST_CASE("a member's string is read and refused as by the library", "[cli][json]") {
    const std::vector<std::string> parts{"",        "plain", "eight by", "ë😀",           "\\n",
                                         "\\\"",    "\\\\",  "\\/",      "\\b\\f\\r\\t", "\\u00e9",
                                         "\\ud83d", "\\x",   "\\",       "\"",           "\n",
                                         "\x7f",    "\xc3",  "\xff",     {'\\', '\0'}};
    const auto read = [](const std::string& text) {
        const auto value = json_value(text);
        return value ? *value : Value(value.error().message);
    };
    for (const std::string& first : parts) {
        for (const std::string& second : parts) {
            for (const char* end : {"", "\"}", R"(and the rest", "b": ["c"]})", R"(","b":x})"}) {
                const std::string rest = std::string(first).append(second).append(end);
                REQUIRE(read(R"({  "a":")" + rest) == read(R"({"a":  ")" + rest));
            }
        }
    }
}

TEST_CASE("JSON has its released escapes, numbers and indentation", "[cli][json]") {
    CHECK(json_text("eight by/\"\\\b\f\n\r\t\x1f\x7fë") ==
          "\"eight by/\\\"\\\\\\b\\f\\n\\r\\t\\u001f\x7fë\"");
    CHECK(json_text(Value::List{-0.0, 2.0, 1e21, 1e-7}) == "[-0.0,2.0,1e+21,1e-07]");
    CHECK(json_pages(Value::Map{{"a", Value::List{1, Value::Map{}}}, {"b", Value::List{}}}) ==
          "{\n  \"a\": [\n    1,\n    {}\n  ],\n  \"b\": []\n}");
}

TEST_CASE("every kind of value survives JSON", "[cli][json]") {
    const Value value = Value::Map{{"null", Value()},
                                   {"flag", true},
                                   {"number", std::int64_t{-7}},
                                   {"largest", INT64_MAX},
                                   {"real", 2.0},
                                   {"text", "quote \" and ë"},
                                   {"bytes", Value::Bytes{0, 255}},
                                   {"list", Value::List{1, "two", Value::List{}}},
                                   {"map", Value::Map{}}};
    CHECK(json_value(json_text(value)) == value);
    CHECK(json_value(json_pages(value)) == value);
}

TEST_CASE("JSON nested 64 deep is read, one deeper is refused", "[cli][json]") {
    CHECK(json_value(std::string(64, '[') + std::string(64, ']')));
    const auto deeper = json_value(std::string(65, '[') + std::string(65, ']'));
    REQUIRE_FALSE(deeper);
    CHECK(deeper.error().message.find("deeper than 64") != std::string::npos);
}

TEST_CASE("a million open brackets are refused without being built", "[cli][json]") {
    CHECK_FALSE(json_value(std::string(1'000'000, '[')));
}

TEST_CASE("bad JSON names the line and the column", "[cli][json]") {
    const auto bad = json_value("{\"a\": }");
    REQUIRE_FALSE(bad);
    CHECK(bad.error().name == "json_malformed");
    CHECK(bad.error().message.find("line 1, column 7") != std::string::npos);
}

TEST_CASE("a whole number that no int64 holds is refused", "[cli][json]") {
    CHECK_FALSE(json_value("9223372036854775808"));
    CHECK(json_value("9223372036854775807"));
}

TEST_CASE("text that is no UTF-8 becomes JSON all the same", "[cli][json]") {
    CHECK(json_value(json_text(Value("\xff"))));
}

TEST_CASE("a word for a shell is quoted unless it is plain", "[cli][words]") {
    CHECK(shell_word("tests/plans/crash-7.plan") == "tests/plans/crash-7.plan");
    CHECK(shell_word("") == "''");
    CHECK(shell_word("a b") == "'a b'");
    CHECK(shell_word("it's; rm *") == "'it'\\''s; rm *'");
}

}  // namespace
}  // namespace starling::cli::words_test
