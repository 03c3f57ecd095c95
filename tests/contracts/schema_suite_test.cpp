// The public test suite of JSON Schema (json-schema-org/JSON-Schema-Test-Suite), as far as schemas
// have only keywords that contracts know.
#include "base/json_schema.hpp"
#include "server/common/json.hpp"

#include <catch2/catch.hpp>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>
#include <map>
#include <string>

namespace starling {
namespace {

namespace fs = std::filesystem;

fs::path folder() {
    if (const char* named = std::getenv("STARLING_SCHEMA_SUITE")) return named;
    const char* source = std::getenv("STARLING_SOURCE_DIR");
    return fs::path(source == nullptr ? "." : source) / "../shared/data/json-schema-test-suite";
}

std::string text_of(const fs::path& path) {
    std::ifstream file(path, std::ios::binary);
    return {std::istreambuf_iterator<char>(file), {}};
}

struct Tally {
    std::size_t schemas = 0;
    std::size_t values = 0;
    std::size_t refused = 0;  // schemas
};

void try_group(const Value& group, Tally& tally) {
    const auto schema = Schema::parse(cli::at(group, "schema"));
    if (!schema) {
        ++tally.refused;
        CHECK(schema.error().name == "contract_malformed");
        return;
    }
    ++tally.schemas;
    for (const Value& test : cli::list_at(group, "tests")) {
        ++tally.values;
        INFO(cli::text_at(group, "description") << ": " << cli::text_at(test, "description"));
        CHECK(schema->fault_in(cli::at(test, "data")).has_value() !=
              (cli::at(test, "valid") == Value(true)));
    }
}

TEST_CASE("values are judged as the public test suite says", "[.][suite]") {
    const fs::path tests = folder() / "tests/draft2020-12";
    if (!fs::exists(tests)) {
        std::cerr << "skipped: there is no " << tests.string() << "\n";
        std::exit(77);
    }
    std::map<std::string, Tally> tallies;
    for (const auto& entry : fs::directory_iterator(tests)) {
        if (entry.path().extension() != ".json") continue;
        const std::string name = entry.path().stem().string();
        INFO(name);
        const auto groups = cli::json_value(text_of(entry.path()));
        REQUIRE(groups);
        for (const Value& group : *groups->as<Value::List>()) try_group(group, tallies[name]);
    }
    // Nothing is left out of these.
    for (const char* whole :
         {"type", "enum", "const", "required", "minimum", "maximum", "exclusiveMinimum",
          "exclusiveMaximum", "minLength", "maxLength", "minItems", "maxItems", "minProperties",
          "maxProperties", "boolean_schema", "format", "default", "content"}) {
        INFO(whole);
        CHECK(tallies[whole].refused == 0);
        CHECK(tallies[whole].schemas > 0);
    }
    Tally all;
    for (const auto& [name, tally] : tallies) {
        all.schemas += tally.schemas;
        all.values += tally.values;
        all.refused += tally.refused;
    }
    std::cout << all.schemas << " schemas judged " << all.values << " values, " << all.refused
              << " schemas have other keywords\n";
    CHECK(all.values > 450);
}

}  // namespace
}  // namespace starling
