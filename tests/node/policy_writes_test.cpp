// A write of the policy drops no rule by accident, and merges keep the rules of others.
#include "tests/node/ruled_mesh.hpp"
#include <starling/policy.hpp>

#include <catch2/catch.hpp>

#include <string>
#include <vector>

namespace starling::node::policy_writes_test {
namespace {

using Map = Value::Map;

const std::string key(policy_key);

Value json(const std::string& text) {
    return Value::from_json(text).value();
}

Value record_rule(const std::string& prefix, const Map& rule) {
    return Map{{"records", Map{{prefix, rule}}}};
}

const Value payroll = record_rule("pay/", {{"owners", "clerk"}});

TEST_CASE("removed fields, lost elements and hidden rules count as dropped", "[node][rules]") {
    const auto [before, after, fields] = GENERATE(table<std::string, std::string, std::string>({
        {R"({"records": {}, "skills": {"a": {}}})", "{}", ""},
        {R"({"events": {"e": {"keep": "1h"}}})", R"({"events": {"e": {"keep": "2h"}}})", ""},
        {R"({"events": {"e": {"keep": "1h"}}})", "{}", "events.e.keep "},
        {R"({"may_apply": "a"})", R"({"may_apply": ["b", "a"]})", ""},
        {R"({"may_apply": ["a", "b"]})", R"({"may_apply": "a"})", "may_apply "},
        {R"({"records": {"a/": {}}})", "{}", "records.a/ "},
        {R"({"records": {"a/": {"owners": "x"}}})", R"({"records": {"a/": {"owners": {}}}})",
         "records.a/.owners "},
        {R"({"records": {"a": {"owners": "x"}}})",
         R"({"records": {"a": {"owners": "x"}, "ab": {"owners": "y"}, "abc": {}, "b": {}}})",
         "records.abc.owners "},
        {R"({"records": {"a": {"owners": "x"}, "ab": {}}})",
         R"({"records": {"a": {"owners": "x"}, "ab": {}, "abc": {"ttl": "1h"}}})", ""},
        {R"({"records": {"a": {"owners": {"f": "x", "g": "y"}}}})",
         R"({"records": {"a": {"owners": {"f": "x", "g": "y"}}, "ab": {"owners": {"f": "x"}}}})",
         "records.ab.owners.g "},
    }));
    std::string found;
    for (const DroppedRule& each : dropped_rules(json(before), json(after)))
        found += each.field + ' ';
    CAPTURE(before, after);
    CHECK(found == fields);
}

TEST_CASE("a write that drops a rule needs the version or force", "[node][rules]") {
    RuledMesh mesh(payroll);
    WriteStep step = GENERATE(WriteStep::set(key, Map{}),
                              WriteStep::patch(key, record_rule("pay/drafts/", {{"ttl", "7d"}})),
                              WriteStep::patch(key, Map{{"records", Value()}}));
    const std::string version = mesh.entry(1, key).version;
    const auto refused = mesh.write(1, "ann", step);
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "rule_dropped");
    CHECK(refused.error().field.ends_with(".owners"));
    step.if_version = "";
    CHECK(mesh.write(1, "ann", step).error().name == "conflict");
    CHECK(mesh.entry(1, key).version == version);
    step.replace = GENERATE(false, true);
    step.if_version = step.replace ? std::nullopt : std::optional(version);
    CHECK(mesh.write(1, "ann", step));
    CHECK(mesh.write(2, "ann", WriteStep::set("pay/drafts/may", 1)));
}

TEST_CASE("concurrent merges all take effect, and a repetition writes nothing", "[node][rules]") {
    RuledMesh mesh(payroll);
    const auto merge = [](std::size_t number) {
        return WriteStep::patch(key, record_rule(std::to_string(number), {{"strict", true}}));
    };
    std::vector<CallId> calls;
    for (std::size_t i = 0; i < 12; ++i) {
        calls.push_back(mesh.call(i % 3, WriteAsk{{merge(i)}, {.id = std::to_string(i)}}));
    }
    for (const CallId call : calls) CHECK(mesh.answer<Written>(call));
    const Entry stored = mesh.entry(0, key);
    CHECK(stored.value()["records"].as<Map>()->size() == 13);
    CHECK(mesh.write(2, "ann", merge(0)).value().version == stored.version);
}

TEST_CASE("a merge obeys may_apply and the format of the policy", "[node][rules]") {
    RuledMesh mesh(Map{{"may_apply", "eva"}});
    CHECK(mesh.write(0, "ann", WriteStep::patch(key, payroll)).error().name == "not_owner");
    CHECK(mesh.write(0, "eva", WriteStep::patch(key, 7)).error().name == "policy_malformed");
    CHECK(mesh.write(0, "eva", WriteStep::patch(key, payroll)));
}

}  // namespace
}  // namespace starling::node::policy_writes_test
