#include "base/json_schema.hpp"
#include "tests/contracts/schemas.hpp"

#include <catch2/catch.hpp>

#include <limits>
#include <string>

namespace starling {
namespace {

constexpr const char* order = R"({
    "$schema": "https://json-schema.org/draft/2020-12/schema", "title": "An order",
    "type": "object", "required": ["sku", "count"], "additionalProperties": false,
    "properties": {
        "sku": {"type": "string", "minLength": 3, "maxLength": 8, "format": "sku"},
        "count": {"type": "integer", "minimum": 1, "exclusiveMaximum": 100},
        "price": {"type": ["number", "null"], "exclusiveMinimum": 0},
        "state": {"enum": ["new", "paid"]},
        "a/b~c": {"const": 1},
        "lines": {"type": "array", "minItems": 1, "maxItems": 3,
                  "items": {"type": "object", "properties": {"n": {"type": "integer"}}}},
        "tags": {"type": "object", "additionalProperties": {"type": "string"},
                 "minProperties": 1, "maxProperties": 2}}})";

TEST_CASE("a fault names its place in the value and the rule in the schema", "[schema]") {
    const std::string begin = R"({"sku": "s-42", "count": 2)";
    const auto with = [&](const std::string& more) { return fault(order, begin + more + "}"); };
    CHECK(with("").empty());
    CHECK(with(R"(, "price": null, "state": "new", "a/b~c": 1.0, "lines": [{"n": 3}])").empty());
    CHECK(fault(order, "[]") == " /type");
    CHECK(fault(order, R"({"count": 2})") == " /required");
    CHECK(fault(order, R"({"sku": "s-42", "count": 0})") == "/count /properties/count/minimum");
    CHECK(fault(order, R"({"sku": "s-42", "count": 100})") ==
          "/count /properties/count/exclusiveMaximum");
    CHECK(fault(order, R"({"sku": "s-42", "count": 2.5})") == "/count /properties/count/type");
    CHECK(fault(order, R"({"sku": "s", "count": 2})") == "/sku /properties/sku/minLength");
    CHECK(fault(order, R"({"sku": "123456789", "count": 2})") == "/sku /properties/sku/maxLength");
    CHECK(with(R"(, "price": 0)") == "/price /properties/price/exclusiveMinimum");
    CHECK(with(R"(, "state": "old")") == "/state /properties/state/enum");
    CHECK(with(R"(, "a/b~c": 2)") == "/a~1b~0c /properties/a~1b~0c/const");
    CHECK(with(R"(, "lines": [])") == "/lines /properties/lines/minItems");
    CHECK(with(R"(, "lines": [{}, {"n": "3"}])") ==
          "/lines/1/n /properties/lines/items/properties/n/type");
    CHECK(with(R"(, "tags": {})") == "/tags /properties/tags/minProperties");
    CHECK(with(R"(, "tags": {"a": "", "b": "", "c": ""})") ==
          "/tags /properties/tags/maxProperties");
    CHECK(with(R"(, "tags": {"a": 1})") == "/tags/a /properties/tags/additionalProperties/type");
    CHECK(with(R"(, "pric": 1)") == "/pric /additionalProperties");
}

TEST_CASE("a fault says in words what is wrong", "[schema]") {
    CHECK(words(R"({"type": "integer"})", R"("12")") == "it is a string, not an integer");
    CHECK(words(R"({"type": ["number", "null"]})", "[]") == "it is an array, not null or a number");
    CHECK(words(R"({"maximum": 50})", "50.5") == "50.5 is not at most 50");
    CHECK(words(R"({"minLength": 1})", R"("")") == "it has 0 characters, at least 1 are allowed");
    CHECK(words(R"({"enum": ["new", 2]})", R"("old")") == R"("old" is not one of "new", 2)");
    CHECK(words(R"({"required": ["sku"]})", "{}") == "it lacks the required field sku");
    CHECK(words(R"({"properties": {"price": {}}, "additionalProperties": false})",
                R"({"pirce": 1})") == "the field is not allowed: did you mean price?");
}

TEST_CASE("numbers are compared as they are", "[schema]") {
    CHECK(fault(R"({"type": "integer"})", "3.0").empty());
    CHECK(fault(R"({"const": 1})", "1.0").empty());
    CHECK(fault(R"({"const": [{"a": 1.0}]})", R"([{"a": 1}])").empty());
    CHECK(fault(R"({"const": 1})", "true") == " /const");
    CHECK(fault(R"({"maximum": 9007199254740992})", "9007199254740993") == " /maximum");
    CHECK(fault(R"({"maximum": 9007199254740992.0})", "9007199254740993") == " /maximum");
    CHECK(fault(R"({"minimum": -9223372036854775808.0})", "-9223372036854775808").empty());
    CHECK(fault(R"({"exclusiveMaximum": 1e19})", "9223372036854775807").empty());
    CHECK(fault(R"({"minimum": -1e19})", "-9223372036854775808").empty());
    CHECK(fault(R"({"minimum": 2.5})", "2") == " /minimum");
    CHECK(fault(R"({"maximum": -2.5})", "-2") == " /maximum");
}

TEST_CASE("a number that is none keeps no bound, and no type of JSON takes bytes", "[schema]") {
    const Value none(std::numeric_limits<double>::quiet_NaN());
    CHECK(schema(R"({"minimum": 0})").fault_in(none));
    CHECK(schema(R"({"maximum": 0})").fault_in(none));
    CHECK(schema(R"({"type": "integer"})").fault_in(none));
    CHECK(schema(R"({"type": "integer"})").fault_in(std::numeric_limits<double>::infinity()));
    const Value bytes(Value::Bytes{1, 2});
    CHECK(schema(R"({"type": ["null", "boolean", "number", "string", "array", "object"]})")
              .fault_in(bytes));
    CHECK_FALSE(schema("{}").fault_in(bytes));
}

TEST_CASE("items are unique as JSON compares them", "[schema]") {
    const auto twin = [](const std::string& list) {
        return fault(R"({"uniqueItems": true})", list) == " /uniqueItems";
    };
    CHECK(twin("[1, 2, 1.0]"));
    CHECK(twin(R"([{"a": [1], "b": 2}, 3, {"b": 2, "a": [1.0]}])"));
    CHECK_FALSE(twin(R"([0, false, null, "", [], {}, "0", [0], [false], {"a": 0}, {"a": false}])"));
    CHECK_FALSE(twin("[9007199254740993, 9007199254740992.0]"));
    CHECK(fault(R"({"uniqueItems": false})", "[1, 1]").empty());
    const Value none(std::numeric_limits<double>::quiet_NaN());
    CHECK_FALSE(schema(R"({"uniqueItems": true})").fault_in(Value::List{none, 1, none, -1}));
}

TEST_CASE("a value that takes too long to judge is too large", "[schema]") {
    Value::List choices;
    for (std::size_t n = 0; n < Schema::choices_max; ++n) choices.emplace_back(static_cast<int>(n));
    const auto parsed = Schema::parse(Value::Map{{"items", Value::Map{{"enum", choices}}}});
    REQUIRE(parsed);
    const std::size_t most = Schema::steps_max / (Schema::choices_max + 1);
    CHECK_FALSE(parsed->fault_in(Value::List(most - 1, 0)));
    const auto found = parsed->fault_in(Value::List(most + 1, 0));
    REQUIRE(found);
    CHECK(found->what == "the value is too large to validate");
}

TEST_CASE("lengths of texts are counted in characters", "[schema]") {
    CHECK(fault(R"({"maxLength": 2})", R"("äß")").empty());
    CHECK(fault(R"({"maxLength": 1})", R"("🦜")").empty());
    CHECK(fault(R"({"minLength": 2})", R"("🦜")") == " /minLength");
}

TEST_CASE("a value fits one of several alternatives", "[schema]") {
    const std::string maybe =
        R"({"anyOf": [{"type": "string", "maxLength": 2}, {"type": "null"}]})";
    CHECK(fault(maybe, "null").empty());
    CHECK(fault(maybe, R"("ab")").empty());
    CHECK(fault(maybe, R"("abc")") == " /anyOf/0/maxLength");
    CHECK(fault(maybe, "1") == " /anyOf");
    CHECK(words(maybe, "1") == "1 matches none of the alternatives in anyOf");
    CHECK(fault(R"({"anyOf": [{"minimum": 3}, {"maximum": 1}]})", "2") == " /anyOf");
    CHECK(fault(R"({"minimum": 5, "anyOf": [{"minimum": 3}, {"maximum": 1}]})", "4") ==
          " /minimum");
}

TEST_CASE("a reference stands for a part of the schema", "[schema]") {
    const std::string lines = R"({"$defs": {"a/b": {"type": "integer"},
        "line": {"properties": {"n": {"$ref": "#/$defs/a~1b", "title": "Number"}}}},
        "items": {"$ref": "#/$defs/line"}})";
    CHECK(fault(lines, R"([{"n": 1}])").empty());
    CHECK(fault(lines, R"([{"n": "1"}])") == "/0/n /items/properties/n/type");
    CHECK(refusal(R"({"$ref": "#/$defs/none"})").starts_with("/$ref: "));
    CHECK(refusal(R"({"$ref": "https://example.com/a.json"})").starts_with("/$ref: "));
    CHECK(refusal(R"({"$ref": 1})").starts_with("/$ref: "));
}

TEST_CASE("a schema with a keyword that contracts do not know is refused by its name", "[schema]") {
    for (const char* keyword : {"nullable", "$recursiveRef", "$vocabulary", "formatMinimum"}) {
        const std::string part = std::string("{\"") + keyword + "\": {}}";
        CHECK(refusal(R"({"properties": {"a": {"items": )" + part + "}}}") ==
              std::string("/properties/a/items/") + keyword +
                  ": contracts do not support this keyword");
    }
    CHECK(refusal(R"({"requierd": ["a"]})") ==
          "/requierd: contracts do not support this keyword: did you mean required?");
    CHECK(
        refusal(R"({"x-owner": "sales", "description": 7, "default": {"pattern": "a"}})").empty());
}

TEST_CASE("only an unknown keyword gets the hint about annotations", "[schema]") {
    const auto unknown = Schema::parse(read_json(R"({"label": "x"})"));
    const auto wrong = Schema::parse(read_json(R"({"maximum": "1000"})"));
    REQUIRE_FALSE(unknown);
    REQUIRE_FALSE(wrong);
    CHECK_THAT(unknown.error().hint, Catch::Contains("x-"));
    CHECK_THAT(wrong.error().hint, !Catch::Contains("x-"));
}

TEST_CASE("a keyword with a wrong value is refused with its place", "[schema]") {
    const auto place = [](const std::string& text) {
        const std::string message = refusal(text);
        return message.substr(0, message.find(':'));
    };
    CHECK(place("[]") == "the schema");
    CHECK(place(R"({"type": "text"})") == "/type");
    CHECK(place(R"({"type": []})") == "/type");
    CHECK(place(R"({"type": 3})") == "/type");
    CHECK(place(R"({"enum": "a"})") == "/enum");
    CHECK(place(R"({"anyOf": {}})") == "/anyOf");
    CHECK(place(R"({"anyOf": []})") == "/anyOf");
    CHECK(place(R"({"anyOf": [{}, 1]})") == "/anyOf/1");
    CHECK(place(R"({"required": true})") == "/required");
    CHECK(place(R"({"required": [1]})") == "/required");
    CHECK(place(R"({"properties": []})") == "/properties");
    CHECK(place(R"({"properties": {"a": 1}})") == "/properties/a");
    CHECK(place(R"({"items": [{}], "prefixItems": [{}]})") == "/items");
    CHECK(place(R"({"multipleOf": 0})") == "/multipleOf");
    CHECK(place(R"({"pattern": 1})") == "/pattern");
    CHECK(place(R"({"patternProperties": {"(": {}}})") == "/patternProperties/(");
    CHECK(place(R"({"dependentRequired": {"a": "b"}})") == "/dependentRequired/a");
    CHECK(place(R"({"allOf": []})") == "/allOf");
    CHECK(place(R"({"minimum": "1"})") == "/minimum");
    CHECK(place(R"({"exclusiveMinimum": true})") == "/exclusiveMinimum");
    CHECK(place(R"({"minLength": -1})") == "/minLength");
    CHECK(place(R"({"maxItems": 1.5})") == "/maxItems");
    CHECK(place(R"({"$schema": "http://json-schema.org/draft-04/schema#"})") == "/$schema");
    CHECK(place(R"({"$schema": "http://json-schema.org/draft-07/schema#"})").empty());
}

// Items within items.
Value nested(std::size_t levels) {
    Value document(Value::Map{});
    for (std::size_t level = 1; level < levels; ++level) document = Value::Map{{"items", document}};
    return document;
}

TEST_CASE("a schema has at most 32 levels and 4,096 parts", "[schema]") {
    CHECK(Schema::parse(nested(Schema::levels_max)));
    CHECK_FALSE(Schema::parse(nested(Schema::levels_max + 1)));
    Value::Map fields;
    for (std::size_t n = 1; n < Schema::parts_max; ++n) fields[std::to_string(n)] = Value::Map{};
    CHECK(Schema::parse(Value::Map{{"properties", fields}}));
    fields["one more"] = true;
    CHECK_FALSE(Schema::parse(Value::Map{{"properties", fields}}));
    Value::List many(Schema::choices_max, 1);
    CHECK(Schema::parse(Value::Map{{"enum", many}}));
    many.emplace_back(2);
    CHECK_FALSE(Schema::parse(Value::Map{{"enum", many}}));
    many.assign(Schema::alternatives_max, Value::Map{});
    CHECK(Schema::parse(Value::Map{{"anyOf", many}}));
    many.emplace_back(true);
    CHECK_FALSE(Schema::parse(Value::Map{{"anyOf", many}}));
}

}  // namespace
}  // namespace starling
