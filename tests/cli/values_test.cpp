// The rules of docs/reference/values.md: what a word means, and that JSON holds every value.
#include "cli/typed.hpp"
#include "runtime/json/decimal.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "tests/cli/any_value.hpp"

#include <catch2/catch.hpp>

namespace starling::cli::values_test {
namespace {

// The value that a word is taken for, as JSON; the name of the error when it is refused.
std::string taken(std::string_view word, WordType type = WordType::as_it_looks) {
    const auto value = typed_value(word, type);
    return value ? json_text(*value) : value.error().name;
}

TEST_CASE("a word is JSON only when it is printed as the same word", "[cli][values]") {
    for (const char* same : {"6", "-7", "2.5", "2.0", "1e+19", "9223372036854775807", "true",
                             "false", "null", "-0.0"}) {
        CHECK(taken(same) == same);
    }
    for (const char* text :
         {"1.10", "007", "1e3", "+1", "-0", ".5", "0x10", "9223372036854775808",
          "-9223372036854775809", "18446744073709551616", "123456789012345678901234567890",
          "0.30000000000000000001", "True", "nan", "hello", "", " two words ", "a\nb"}) {
        INFO(text);
        CHECK(typed_value(text) == Value(text));
    }
}

TEST_CASE("what begins like JSON is JSON or an error with its place", "[cli][values]") {
    CHECK(taken("{\"a\":[1,2.0]}") == "{\"a\":[1,2.0]}");
    CHECK(taken("\"6\"") == "\"6\"");
    CHECK(taken("\xef\xbb\xbf [1]\r\n") == "[1]");
    const auto single = typed_value("{'a':1}");
    REQUIRE_FALSE(single);
    CHECK(single.error().name == "json_malformed");
    CHECK(single.error().message.find("line 1, column 2") != std::string::npos);
    CHECK(single.error().hint.find("--text") != std::string::npos);
    const auto comma = typed_value("{\n  \"é\": 1,\n}");
    REQUIRE_FALSE(comma);
    CHECK(comma.error().message.find("line 3, column 1") != std::string::npos);
    CHECK(taken("[INFO] started") == "json_malformed");
}

TEST_CASE("blanks around JSON do not count, a text keeps its own", "[cli][values]") {
    CHECK(taken("6\r\n") == "6");
    CHECK(taken(" true ") == "true");
    CHECK(typed_value("red\r") == Value("red\r"));
}

TEST_CASE("a type that is told is taken", "[cli][values]") {
    CHECK(taken("6", WordType::text) == "\"6\"");
    CHECK(taken("{'a':1}", WordType::text) == "\"{'a':1}\"");
    CHECK(taken("1.10", WordType::json) == "1.1");
    CHECK(taken("hello", WordType::json) == "json_malformed");
    CHECK(typed_value("\xe9t\xe9", WordType::bytes) == Value(Value::Bytes{0xe9, 't', 0xe9}));
}

TEST_CASE("bytes that are no UTF-8 are refused where they stand", "[cli][values]") {
    const auto latin = typed_value("ok\ncaf\xe9");
    REQUIRE_FALSE(latin);
    CHECK(latin.error().name == "text_not_utf8");
    CHECK(latin.error().message.find("line 2, column 4") != std::string::npos);
    CHECK(latin.error().hint.find("--bytes") != std::string::npos);
    const auto wide = typed_value(std::string("\xff\xfeh\0", 4));
    REQUIRE_FALSE(wide);
    CHECK(wide.error().hint.find("iconv") != std::string::npos);
}

TEST_CASE("a file is taken as editors write it, or refused with the cause", "[cli][values]") {
    CHECK(written_text("\xef\xbb\xbf# a\r\nb\rc\n", "f") == "# a\nb\nc\n");
    const auto wide = written_text(std::string("\xff\xfen\0", 4), "node.conf");
    REQUIRE_FALSE(wide);
    CHECK(wide.error().name == "text_not_utf8");
    CHECK(wide.error().message ==
          "node.conf: line 1, column 1: the byte 0xff is not valid in UTF-8 text");
    CHECK(written_text("caf\xe9", "f").error().message.starts_with("f: line 1, column 4"));
}

TEST_CASE("JSON does not end at a zero byte", "[cli][values]") {
    using namespace std::string_view_literals;
    for (const std::string_view text : {"1\0002\0"sv, "{}\0{}"sv, "[\0]\0"sv}) {
        const auto refused = json_value(text);
        REQUIRE_FALSE(refused);
        CHECK(refused.error().name == "json_malformed");
        CHECK(refused.error().message.find("the byte 0x00") != std::string::npos);
        CHECK(refused.error().hint.find("iconv") != std::string::npos);
    }
}

TEST_CASE("a number in JSON is held exactly or refused with its place", "[cli][values]") {
    for (const char* held : {"[0.1]", "[1.10]", "[0.10000000000000001]", "[1E3]", "[5e-324]",
                             "[123456789012.0]", "[0e999]", "[-9223372036854775808]",
                             "[10000000000000000000]", "[-100000000000000000000]"}) {
        INFO(held);
        CHECK(json_value(held));
    }
    for (const char* inexact :
         {"9223372036854775808", "-9223372036854775809", "9223372036854776000",
          "100000000000000000001", "1e400", "1e-400", "9007199254740993.0", "0.1234567890123456789",
          "12345678901234567.5"}) {
        INFO(inexact);
        const auto refused = json_value("{\"id\": " + std::string(inexact) + "}");
        REQUIRE_FALSE(refused);
        CHECK(refused.error().name == "number_inexact");
        CHECK(refused.error().message.find("line 1, column 8") != std::string::npos);
        CHECK(refused.error().message.find(inexact) != std::string::npos);
    }
}

TEST_CASE("a key that stands twice is refused", "[cli][json]") {
    const auto twice = json_value("{\"a\":1,\"a\":2}");
    REQUIRE_FALSE(twice);
    CHECK(twice.error().message.find("duplicate key") != std::string::npos);
}

TEST_CASE("a map of the user's that looks like bytes stays a map", "[cli][json]") {
    const Value own = Value::Map{{"$base64", "TWE="}};
    CHECK(json_text(own) == R"({"$map":[["$base64","TWE="]]})");
    CHECK(json_value(json_text(own)) == own);
    CHECK(json_value(R"({"$base64":"TWE="})") == Value(Value::Bytes{'M', 'a'}));
    CHECK_FALSE(json_value(R"({"$base64":"TWE"})"));
    for (const char* plain : {R"({"$map":1})", R"({"$base64":5})", R"({"$double":"2"})"}) {
        CHECK(json_text(json_value(plain).value()) == plain);
    }
}

TEST_CASE("every value survives JSON", "[cli][json][laws]") {
    CHECK(holds(400, [] {
        const Value value = any_value(6);
        const auto back = json_value(json_text(value));
        RC_ASSERT(back.has_value());
        RC_ASSERT(is_same(*back, value));
        RC_ASSERT(is_same(*json_value(json_pages(value)), value));
    }));
}

TEST_CASE("a value as deep as can be survives JSON, though no key of it is UTF-8", "[cli][json]") {
    Value value;
    for (int i = 0; i < 15; ++i) value = Value::Map{{"\xff", value}};
    CHECK(json_value(json_text(value)) == value);
}

TEST_CASE("a word is the text or the JSON that it is, never a third thing", "[cli][values][laws]") {
    CHECK(holds(400, [] {
        const std::string word = any_text();
        const auto value = typed_value(word);
        if (!value) return;  // refused by name
        const auto as_json = json_value(word);
        RC_ASSERT(*value == Value(word) || (as_json && is_same(*value, *as_json)));
    }));
}

TEST_CASE("what a program prints is kept, whatever it is", "[cli][values]") {
    CHECK(printed_value("HELLO\n").value == Value("HELLO"));
    CHECK(printed_value("{\"a\": 1}\n").value == Value(Value::Map{{"a", 1}}));
    CHECK(printed_value("").value.is_null());
    const Printed odd = printed_value("[INFO] done\n");
    CHECK(odd.value == Value("[INFO] done"));
    CHECK(odd.remark.find("line 1, column 2") != std::string::npos);
    CHECK(printed_value("\x89PNG\n").value == Value(Value::Bytes{0x89, 'P', 'N', 'G', '\n'}));
}

TEST_CASE("a text on a screen keeps its lines and loses its controls", "[cli][words]") {
    CHECK(harmless("a\tb\n\x1b[2J\x9b\r") == "a\tb\n\\x1b[2J\\x9b\\x0d");
    CHECK(harmless("\xc2\x9b") == "\\xc2\\x9b");
}

TEST_CASE("no character is cut in two", "[cli][words]") {
    CHECK(shortened("zoë", 3) == "zo...");
    CHECK(shortened("zoë", 4) == "zoë");
}

}  // namespace
}  // namespace starling::cli::values_test
