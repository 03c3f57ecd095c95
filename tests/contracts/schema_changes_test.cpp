#include "base/schema_changes.hpp"

#include "tests/contracts/schemas.hpp"

#include <catch2/catch.hpp>

#include <cstdlib>
#include <fstream>
#include <string>
#include <vector>

namespace starling {
namespace {

struct Change {
    std::string before;
    std::string after;
    std::string old_data;  // "ok", or the place of the rule that breaks it
    std::string new_data;
};

std::vector<Change> changes() {
    const char* root = std::getenv("STARLING_SOURCE_DIR");
    std::ifstream file(std::string(root == nullptr ? "." : root) + "/tests/contracts/changes.txt");
    std::vector<Change> all;
    for (std::string line; std::getline(file, line);) {
        if (line.starts_with('#')) continue;
        std::vector<std::string> parts;
        for (std::size_t at = 0; at != std::string::npos;) {
            const std::size_t end = line.find(" | ", at);
            parts.push_back(line.substr(at, end - at));
            at = end == std::string::npos ? end : end + 3;
        }
        REQUIRE(parts.size() == 4);
        all.push_back({parts[0], parts[1], parts[2], parts[3]});
    }
    return all;
}

std::string place_of(const Schema& before, const Schema& after, std::string_view level) {
    const auto breach = breach_of(before, after, schema_level(level).value());
    if (!breach) return "ok";
    CHECK_FALSE(breach->what.empty());
    return breach->rule.empty() ? "(all)" : breach->rule;
}

TEST_CASE("a hundred changes at each level", "[contracts]") {
    const std::vector<Change> all = changes();
    CHECK(all.size() >= 100);
    for (const Change& change : all) {
        INFO(change.before << " -> " << change.after);
        const Schema before = schema(change.before);
        const Schema after = schema(change.after);
        CHECK(place_of(before, after, "NONE") == "ok");
        CHECK(place_of(before, after, "BACKWARD") == change.old_data);
        CHECK(place_of(before, after, "FORWARD") == change.new_data);
        CHECK(place_of(before, after, "FULL") ==
              (change.old_data == "ok" ? change.new_data : change.old_data));
        CHECK(place_of(after, before, "BACKWARD") == change.new_data);
    }
}

TEST_CASE("a breach says in words what each schema takes", "[contracts]") {
    const auto what = [](const char* before, const char* after, std::string_view level) {
        const auto breach = breach_of(schema(before), schema(after), schema_level(level).value());
        return breach ? breach->what : "";
    };
    CHECK(what(R"({"type": "integer"})", R"({"type": "string"})", "FULL") ==
          "the old schema accepts an integer, the new one accepts a string");
    CHECK(what("{}", R"({"maxLength": 3})", "FULL") ==
          "the old schema has no maxLength, the new one has maxLength 3");
    CHECK(what(R"({"enum": ["a"]})", R"({"enum": ["a", "b"]})", "FULL") ==
          "the new schema accepts \"b\", the old one does not");
    CHECK(what("{}", R"({"required": ["a"]})", "BACKWARD") ==
          "the old schema allows objects without a, the new one requires it");
}

TEST_CASE("levels have the names that schema registries give them", "[contracts]") {
    for (const auto& [name, level] : schema_levels) CHECK(schema_level(name) == level);
    CHECK_FALSE(schema_level("full"));
    CHECK_FALSE(schema_level(""));
}

// "ok", "breach" or "undecided".
std::string verdict_on(const std::string& before, const std::string& after) {
    const auto breach = breach_of(schema(before), schema(after), {.backward = true});
    return !breach ? "ok" : breach->is_undecided ? "undecided" : "breach";
}

TEST_CASE("a change that cannot be decided is told apart from a breach", "[contracts]") {
    CHECK(verdict_on(R"({"pattern": "^[0-9]+$"})", R"({"pattern": "^\\d+$"})") == "undecided");
    CHECK(verdict_on(R"({"pattern": "^a$"})", R"({"maxLength": 1})") == "undecided");
    CHECK(verdict_on(R"({"pattern": "^a$"})", R"({"type": "integer"})") == "breach");
    CHECK(verdict_on("{}", R"({"not": {"required": ["a"]}})") == "undecided");
    CHECK(verdict_on("{}", R"({"not": {"const": 1}})") == "breach");
    CHECK(verdict_on("{}", R"({"contains": {"const": 1}})") == "undecided");
    CHECK(verdict_on(R"({"type": "integer"})", R"({"anyOf": [{"minimum": 0}, {"maximum": 0}]})") ==
          "undecided");
    CHECK(verdict_on(R"({"multipleOf": 2})", R"({"multipleOf": 4})") == "breach");
}

TEST_CASE("asserting a format narrows a contract", "[contracts]") {
    const std::string noted = R"({"type": "string", "format": "uuid"})";
    const std::string asserted = R"({"type": "string", "format": "uuid", "assertFormats": true})";
    CHECK(verdict_on(noted, asserted) == "breach");
    CHECK(verdict_on(asserted, noted) == "ok");
}

// A tagged union of operators whose operands are the union again.
Schema expressions(int operators, const Value::Map& more_fields) {
    const Value self = Value::Map{{"$ref", "#"}};
    Value::List alternatives{Value::Map{{"type", "number"}}};
    for (int tag = 0; tag < operators; ++tag) {
        Value::Map fields{{"left", self}, {"op", Value::Map{{"const", tag}}}, {"right", self}};
        if (tag == 0) fields.insert(more_fields.begin(), more_fields.end());
        alternatives.emplace_back(Value::Map{{"type", "object"},
                                             {"properties", fields},
                                             {"required", Value::List{"left", "op", "right"}}});
    }
    return Schema::parse(Value::Map{{"oneOf", alternatives}}).value();
}

TEST_CASE("a recursive tagged union can gain fields and members", "[contracts]") {
    const Schema before = expressions(60, {});
    const Value::Map note{{"note", Value::Map{{"type", "string"}}}};
    CHECK_FALSE(breach_of(before, expressions(60, note), {true, true}));
    CHECK_FALSE(breach_of(before, expressions(61, {}), {.backward = true}));
    const auto breach = breach_of(before, expressions(61, {}), {.forward = true});
    REQUIRE(breach);
    CHECK_FALSE(breach->is_undecided);
}

}  // namespace
}  // namespace starling
