#include "base/schema_changes.hpp"

#include "base/json_numbers.hpp"
#include "base/rng.hpp"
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

// ------------------------------------------------------------------- schemas and values by chance

class Chance {
public:
    explicit Chance(std::uint64_t seed) : rng_(seed, 1) {}

    Value schema(int depth) {
        if (rng_.below(12) == 0) return rng_.below(3) != 0;
        Value::Map map;
        if (rng_.below(4) != 0) map["type"] = types();
        if (rng_.below(8) == 0) map["enum"] = Value::List{value(1), value(1), value(0)};
        if (rng_.below(12) == 0) map["const"] = value(1);
        for (const char* keyword : {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"}) {
            if (rng_.below(5) == 0) map[keyword] = number();
        }
        for (const char* keyword :
             {"minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties"}) {
            if (rng_.below(6) == 0) map[keyword] = static_cast<int>(rng_.below(4));
        }
        if (depth == 0) return map;
        if (rng_.below(6) == 0) {
            Value::List all;
            for (std::uint64_t n = 1 + rng_.below(3); n > 0; --n) all.push_back(schema(depth - 1));
            map["anyOf"] = all;
        }
        if (rng_.below(6) == 0) map["uniqueItems"] = true;
        if (rng_.below(3) == 0) map["items"] = schema(depth - 1);
        if (rng_.below(3) == 0) map["additionalProperties"] = schema(depth - 1);
        Value::Map fields;
        for (const char* name : {"a", "b", "c"}) {
            if (rng_.below(3) == 0) fields[name] = schema(depth - 1);
        }
        if (!fields.empty()) map["properties"] = fields;
        if (rng_.below(4) == 0) map["required"] = Value::List{name()};
        return map;
    }

    // A schema that often differs in one thing only.
    Value changed(const Value& document, int depth) {
        const auto* map = document.as<Value::Map>();
        if (map == nullptr || map->empty() || rng_.below(6) == 0) return schema(depth);
        Value::Map next = *map;
        const Value::Map other = *Value(schema_map(depth)).as<Value::Map>();
        if (rng_.below(3) == 0) next.erase(pick(next));
        if (!other.empty() && rng_.below(2) == 0) {
            const std::string keyword = pick(other);
            next[keyword] = other.at(keyword);
        }
        if (next.contains("items") && depth > 0) next["items"] = changed(next["items"], depth - 1);
        return next;
    }

    Value value(int depth) {
        switch (rng_.below(depth == 0 ? 5 : 8)) {
            case 0:
                return {};
            case 1:
                return rng_.below(2) == 0;
            case 2:
            case 3:
                return number();
            case 4:
                return std::string(rng_.below(5), 'x');
            case 5: {
                Value::List list;
                for (std::uint64_t n = rng_.below(4); n > 0; --n) list.push_back(value(depth - 1));
                return list;
            }
            default: {
                Value::Map map;
                for (std::uint64_t n = rng_.below(4); n > 0; --n) map[name()] = value(depth - 1);
                return map;
            }
        }
    }

private:
    Value::Map schema_map(int depth) {
        const Value made = schema(depth);
        const auto* map = made.as<Value::Map>();
        return map == nullptr ? Value::Map{} : *map;
    }

    std::string pick(const Value::Map& map) {
        return std::next(map.begin(), static_cast<long>(rng_.below(map.size())))->first;
    }

    std::string name() { return std::string(1, "abcd"[rng_.below(4)]); }

    Value number() {
        const int whole = static_cast<int>(rng_.below(7)) - 3;
        return rng_.below(4) == 0 ? Value(whole + 0.5) : Value(whole);
    }

    Value types() {
        constexpr std::array names{"null",   "boolean", "integer", "number",
                                   "string", "array",   "object",  "object"};
        Value::List list;
        for (std::uint64_t n = 1 + rng_.below(3); n > 0; --n) {
            list.emplace_back(names.at(rng_.below(names.size())));
        }
        return list;
    }

    Rng rng_;
};

using Parts = std::vector<const Schema*>;

bool names(const Schema& schema, const std::string& field) {
    return schema.fields.contains(field) ||
           std::ranges::find(schema.required, field) != schema.required.end();
}

// A schema and all its alternatives.
void gather(const Schema& schema, Parts& parts) {
    parts.push_back(&schema);
    for (const Schema::Part& each : schema.alternatives) gather(*each, parts);
}

// Whether values may have the field although the schema does not name it.
bool leaves_open(const Schema& schema, const std::string& field) {
    return !names(schema, field) &&
           (schema.alternatives.empty() ||
            std::ranges::any_of(schema.alternatives,
                                [&](const auto& each) { return leaves_open(*each, field); }));
}

void gather_below(const Parts& schemas, const std::string* field, Parts& below) {
    for (const Schema* each : schemas) {
        const auto known = field == nullptr ? each->fields.end() : each->fields.find(*field);
        const Schema::Part& part = known != each->fields.end() ? known->second
                                   : field == nullptr          ? each->items
                                                               : each->further;
        if (part) gather(*part, below);
    }
}

// Whether a value has a field that the writer's schema does not name where the reader's does.
bool uses_unnamed(const Value& value, const Parts& writers, const Parts& readers) {
    const auto goes_on = [&](const std::string* field, const Value& inner) {
        Parts writers_below;
        Parts readers_below;
        gather_below(writers, field, writers_below);
        gather_below(readers, field, readers_below);
        return uses_unnamed(inner, writers_below, readers_below);
    };
    if (const auto* list = value.as<Value::List>()) {
        return std::ranges::any_of(*list,
                                   [&](const Value& item) { return goes_on(nullptr, item); });
    }
    const auto* map = value.as<Value::Map>();
    if (map == nullptr) return false;
    return std::ranges::any_of(*map, [&](const auto& entry) {
        const std::string& field = entry.first;
        const bool is_read =
            std::ranges::any_of(readers, [&](const Schema* each) { return names(*each, field); });
        const bool is_open = writers.empty() || leaves_open(*writers.front(), field);
        return (is_read && is_open) || goes_on(&field, entry.second);
    });
}

std::uint64_t seeds() {
    const char* more = std::getenv("STARLING_SEEDS");
    return more == nullptr ? 20'000 : std::strtoull(more, nullptr, 10);
}

TEST_CASE("what a change does not break, no value breaks", "[contracts]") {
    std::size_t fine = 0;
    std::size_t judged = 0;
    for (std::uint64_t seed = 0; seed < seeds(); ++seed) {
        Chance chance(seed);
        const Value document = chance.schema(2);
        const Value next = chance.changed(document, 2);
        const auto before = Schema::parse(document);
        const auto after = Schema::parse(next);
        REQUIRE(before);
        REQUIRE(after);
        if (breach_of(*before, *after, {.backward = true})) continue;
        ++fine;
        for (int n = 0; n < 40; ++n) {
            const Value value = chance.value(2);
            Parts writers;
            Parts readers;
            gather(*before, writers);
            gather(*after, readers);
            if (before->fault_in(value) || uses_unnamed(value, writers, readers)) continue;
            ++judged;
            const auto fault = after->fault_in(value);
            if (!fault) continue;
            FAIL(cli::json_text(document) << " -> " << cli::json_text(next) << " breaks "
                                          << cli::json_text(value) << ": " << fault->rule);
        }
    }
    CHECK(fine > 2'000);
    CHECK(judged > 10'000);
}

}  // namespace
}  // namespace starling
