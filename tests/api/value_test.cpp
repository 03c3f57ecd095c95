// Values as programs make and read them (starling/value.hpp).
#include <starling/value.hpp>

#include <catch2/catch.hpp>

#include <concepts>
#include <cstdlib>
#include <limits>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace starling::value_test {
namespace {

struct Shelf {
    int left = 0;

    void sell() {}
};

enum Colour { red = 3 };

std::int64_t number_in(const Value& value) {
    const auto* number = value.as<std::int64_t>();
    REQUIRE(number != nullptr);
    return *number;
}

using Integers = std::tuple<signed char, unsigned char, short, unsigned short, int, unsigned, long,
                            unsigned long, long long, unsigned long long>;

TEMPLATE_LIST_TEST_CASE("a value takes every integer type", "[api][value]", Integers) {
    CHECK(number_in(Value(TestType{7})) == 7);
    const auto most = std::numeric_limits<TestType>::max();
    if (std::in_range<std::int64_t>(most)) {
        CHECK(number_in(Value(most)) == static_cast<std::int64_t>(most));
    } else {
        CHECK_THROWS_AS(Value(most), std::out_of_range);
    }
    if constexpr (std::signed_integral<TestType>) {
        const auto least = std::numeric_limits<TestType>::min();
        CHECK(number_in(Value(least)) == static_cast<std::int64_t>(least));
    }
}

TEST_CASE("an unsigned number is taken up to the largest int64", "[api][value]") {
    constexpr std::uint64_t most = INT64_MAX;
    CHECK(number_in(most) == INT64_MAX);
    CHECK_THROWS_WITH(Value(most + 1), Catch::Contains("9223372036854775808"));
}

TEST_CASE("sizes, enumerations and flags of a list are what they look like", "[api][value]") {
    const std::vector<bool> flags{true, false};
    CHECK(number_in(flags.size()) == 2);
    CHECK(number_in(red) == 3);
    CHECK(Value(flags[0]) == Value(true));
    CHECK(Value(true).as<bool>() != nullptr);
    CHECK(Value(0.5F) == Value(0.5));
}

TEST_CASE("texts come as string, string_view and characters", "[api][value]") {
    char letters[] = "blue";
    const std::string_view view = "blue";
    for (const Value& value : {Value("blue"), Value(letters), Value(&letters[0]), Value(view),
                               Value(std::string(view))}) {
        REQUIRE(value.as<std::string>() != nullptr);
        CHECK(*value.as<std::string>() == "blue");
    }
}

TEST_CASE("a null pointer is null", "[api][value]") {
    CHECK(Value(nullptr).is_null());
    CHECK(Value(std::getenv("STARLING_NOBODY_SETS_THIS")).is_null());
    const Value::Map map{{"gone", nullptr}};
    CHECK(map.at("gone").is_null());
}

TEST_CASE("nothing that points somewhere becomes true", "[api][value]") {
    const auto lambda = [] {};
    STATIC_REQUIRE_FALSE(std::constructible_from<Value, Shelf*>);
    STATIC_REQUIRE_FALSE(std::constructible_from<Value, const int*>);
    STATIC_REQUIRE_FALSE(std::constructible_from<Value, void*>);
    STATIC_REQUIRE_FALSE(std::constructible_from<Value, const wchar_t*>);
    STATIC_REQUIRE_FALSE(std::constructible_from<Value, const unsigned char*>);
    STATIC_REQUIRE_FALSE(std::constructible_from<Value, volatile char*>);
    STATIC_REQUIRE_FALSE(std::constructible_from<Value, int(&)[3]>);
    STATIC_REQUIRE_FALSE(std::constructible_from<Value, int Shelf::*>);
    STATIC_REQUIRE_FALSE(std::constructible_from<Value, void (Shelf::*)()>);
    STATIC_REQUIRE_FALSE(std::constructible_from<Value, void (*)()>);
    STATIC_REQUIRE_FALSE(std::constructible_from<Value, void (&)()>);
    STATIC_REQUIRE_FALSE(std::constructible_from<Value, decltype(lambda)>);
    STATIC_REQUIRE_FALSE(std::constructible_from<Value, std::shared_ptr<int>>);
    STATIC_REQUIRE(std::constructible_from<Value, const char*>);
    STATIC_REQUIRE(std::constructible_from<Value, char*>);
}

TEST_CASE("members are read by key and place, and what is missing is null", "[api][value]") {
    const Value order = Value::Map{{"sku", "42"}, {"sizes", Value::List{1, 2}}};
    CHECK(order["sku"] == "42");
    CHECK(order[std::string("sizes")][1] == 2);
    CHECK(order["sizes"][0] == 1);
    CHECK(order["sizes"][2].is_null());
    CHECK(order["colour"]["dark"].is_null());
    CHECK(Value("text")["sku"].is_null());
}

TEST_CASE("a value comes back from its JSON text", "[api][value]") {
    const Value::Map order{{"left", 2},
                           {"price", 2.0},
                           {"logo", Value::Bytes{0, 255}},
                           {"tags", Value::List{"new", true, nullptr}}};
    const std::string text = Value(order).json();
    CHECK(text == R"({"left":2,"logo":{"$base64":"AP8="},"price":2.0,"tags":["new",true,null]})");
    CHECK(*Value::from_json(text) == Value(order));
    CHECK(*Value::from_json(Value(order).json(2)) == Value(order));
}

TEST_CASE("a text that is no JSON, and a number that nothing holds, are refused by name",
          "[api][value]") {
    const auto broken = Value::from_json("{\"a\": }");
    REQUIRE_FALSE(broken);
    CHECK(broken.error().name == "json_malformed");
    CHECK_THAT(broken.error().message, Catch::Contains("line 1, column 7"));
    const auto large = Value::from_json("[18446744073709551615]");
    REQUIRE_FALSE(large);
    CHECK(large.error().name == "number_inexact");
}

TEST_CASE("a number in a list of doubles is read as it is anywhere else", "[api][value]") {
    const std::string number =
        GENERATE(as<std::string>(), "0.1", "-0.25", "1.5e-07", "1.5E+3", "1.50", "2.0", "-0.0", "7",
                 "5e-324", "0.30000000000000004", "0.10000000000000000001", "1.5e999", ".5", "5.",
                 "01.5", "+1.5", "1.5x", "nan", "inf", "0x1.8p1", "", "[1.5, 2.5]", "\"1.5\"");
    INFO(number);
    const auto listed = Value::from_json("[0.5, 1.5, " + number + ", 2.5, 3.5]");
    const auto alone = Value::from_json("[1,   null," + number + ", 2.5, 3.5]");
    REQUIRE(listed.has_value() == alone.has_value());
    if (!listed) {
        CHECK(listed.error().message == alone.error().message);
        return;
    }
    CHECK(listed->json() == Value(Value::List{0.5, 1.5, (*alone)[2], 2.5, 3.5}).json());
}

TEST_CASE("a list of doubles must end properly", "[api][value]") {
    for (const char* text :
         {"[0.5,1.5,]", "[0.5,1.5,", "[0.5,1.5", "0.5,1.5,2.5", "{\"a\":0.5,1.5,"}) {
        CHECK_FALSE(Value::from_json(text));
    }
}

}  // namespace
}  // namespace starling::value_test
