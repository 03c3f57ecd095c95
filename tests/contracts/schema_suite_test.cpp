// Runs json-schema-org/JSON-Schema-Test-Suite for draft 2020-12. A schema may be refused, but an
// accepted one must give every verdict that the suite expects.
#include "base/json_schema.hpp"

#include <catch2/catch.hpp>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>
#include <set>
#include <string>

namespace starling {
namespace {

namespace fs = std::filesystem;

fs::path suite_folder() {
    const char* named = std::getenv("STARLING_SCHEMA_SUITE");
    const char* source = std::getenv("STARLING_SOURCE_DIR");
    const fs::path beside =
        fs::path(source == nullptr ? "." : source) / "../shared/data/json-schema-test-suite";
    fs::path tests = (named == nullptr ? beside : fs::path(named)) / "tests/draft2020-12";
    if (fs::exists(tests)) return tests;
    std::cerr << "skipped: there is no " << tests.string() << "\n";
    std::exit(77);
}

Value::List groups_in(const fs::path& path) {
    std::ifstream file(path, std::ios::binary);
    const auto groups = Value::from_json(std::string(std::istreambuf_iterator<char>(file), {}));
    REQUIRE(groups);
    return *groups->as<Value::List>();
}

struct Tally {
    std::size_t groups = 0;
    std::size_t accepted = 0;
    std::size_t values = 0;
};

void try_group(const Value& group, const Value& document, bool may_refuse, Tally& tally) {
    ++tally.groups;
    const auto schema = Schema::parse(document);
    if (const auto refusal = schema ? schema->ambiguity() : schema.error()) {
        INFO(refusal->message);
        CHECK(may_refuse);
        return;
    }
    ++tally.accepted;
    for (const Value& test : *group["tests"].as<Value::List>()) {
        ++tally.values;
        INFO(group["description"].json() << ": " << test["description"].json());
        CHECK(schema->fault_in(test["data"]).has_value() != (test["valid"] == Value(true)));
    }
}

TEST_CASE("values get the verdicts of the public test suite", "[.][suite]") {
    // Only these have schemas that need other documents or dynamic scopes.
    const std::set<std::string> partial{"defs",      "dynamicRef",       "ref",
                                        "refRemote", "unevaluatedItems", "unevaluatedProperties",
                                        "vocabulary"};
    Tally tally;
    for (const auto& entry : fs::directory_iterator(suite_folder())) {
        if (entry.path().extension() != ".json") continue;
        const std::string name = entry.path().stem().string();
        INFO(name);
        for (const Value& group : groups_in(entry.path())) {
            try_group(group, group["schema"], partial.contains(name), tally);
        }
    }
    std::cout << tally.accepted << " of " << tally.groups << " groups accepted, " << tally.values
              << " values validated\n";
    CHECK(tally.accepted * 100 > tally.groups * 85);
}

TEST_CASE("patterns and formats get the verdicts of the suite's optional tests", "[.][suite]") {
    Tally tally;
    for (const std::string name :
         {"ecmascript-regex", "non-bmp-regex", "float-overflow", "dependencies-compatibility",
          "anchor", "id", "format/date-time", "format/date", "format/time", "format/duration",
          "format/email", "format/hostname", "format/ipv4", "format/ipv6", "format/uri",
          "format/uri-reference", "format/uuid", "format/json-pointer"}) {
        INFO(name);
        for (const Value& group : groups_in(suite_folder() / "optional" / (name + ".json"))) {
            // The guide states that hostname does not decode Punycode.
            if (group["description"].json().find("punycode") != std::string::npos) continue;
            Value::Map document = *group["schema"].as<Value::Map>();
            document["assertFormats"] = true;
            try_group(group, document, false, tally);
        }
    }
    std::cout << tally.groups << " optional groups, " << tally.values << " values validated\n";
}

}  // namespace
}  // namespace starling
