// A write of the policy drops no rule by accident, and merges keep the rules of others.
#include "tests/node/calling_village.hpp"
#include "tests/node/ruled_mesh.hpp"
#include <starling/policy.hpp>

#include <catch2/catch.hpp>

#include <string>
#include <vector>

namespace starling::node::policy_writes_test {
namespace {

using Map = Value::Map;

const std::string key(policy_key);

Value record_rule(const std::string& prefix, const Map& rule) {
    return Map{{"records", Map{{prefix, rule}}}};
}

const Value payroll = record_rule("pay/", {{"owners", "clerk"}});

TEST_CASE("removed fields, lost elements and hidden rules count as dropped", "[node][rules]") {
    const auto records = [](const Map& rules) { return Value(Map{{"records", rules}}); };
    const auto owners = [](const Value& names) { return Value(Map{{"owners", names}}); };
    const auto appliers = [](const Value& names) { return Value(Map{{"may_apply", names}}); };
    const auto keep = [](const char* time) {
        return Value(Map{{"events", Map{{"e", Map{{"keep", time}}}}}});
    };
    const Value none = Map{};
    const Value x = owners("x");
    const Value both = owners(Map{{"f", "x"}, {"g", "y"}});
    const auto [before, after, fields] = GENERATE_COPY(table<Value, Value, std::string>({
        {Value(Map{{"records", none}, {"skills", Map{{"a", none}}}}), none, ""},
        {keep("1h"), keep("2h"), ""},
        {keep("1h"), none, "events.e.keep "},
        {appliers("a"), appliers(Value::List{"b", "a"}), ""},
        {appliers(Value::List{"a", "b"}), appliers("a"), "may_apply "},
        {records({{"a/", none}}), none, "records.a/ "},
        {records({{"a/", x}}), records({{"a/", owners(none)}}), "records.a/.owners "},
        {records({{"a", x}}), records({{"a", x}, {"ab", owners("y")}, {"abc", none}, {"b", none}}),
         "records.abc.owners "},
        {records({{"a", x}, {"ab", none}}),
         records({{"a", x}, {"ab", none}, {"abc", Map{{"ttl", "1h"}}}}), ""},
        {records({{"a", both}}), records({{"a", both}, {"ab", owners(Map{{"f", "x"}})}}),
         "records.ab.owners.g "},
    }));
    std::string found;
    for (const DroppedRule& each : dropped_rules(before, after)) found += each.field + ' ';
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

TEST_CASE("a duration with a fraction waits for level 17", "[node][rules]") {
    const Value policy = GENERATE(record_rule("pay/", {{"ttl", "1.5h"}}),
                                  Value(Map{{"skills", Map{{"a", Map{{"rate", "10/0.5s"}}}}}}));
    const WriteAsk write{{WriteStep::set(key, policy)}};
    CallingVillage old(3, {protocol, protocol});
    CHECK(old.error(0, write).name == "upgrade_needed");
    CHECK(old.result(0, WriteAsk{{WriteStep::set(key, record_rule("a.b/", {{"owners", "a.b"}}))}}));
    CHECK(CallingVillage(3).result(0, write));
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

TEST_CASE("a merge that removes an unknown field is refused in each section", "[node][rules]") {
    RuledMesh mesh(payroll);
    const auto error_of = [&](const Value& patch) {
        const auto written = mesh.write(0, "ann", WriteStep::patch(key, patch));
        return written ? "" : written.error().field;
    };
    const auto removal = [](const std::string& name) { return Value(Map{{name, Value()}}); };
    CHECK(error_of(Map{{"voters", removal("cuont")}}) == "voters.cuont");
    CHECK(error_of(record_rule("a", {{"vector", removal("fe")}})) == "records.a.vector.fe");
    CHECK(error_of(record_rule("a", {{"conflicts", removal("x")}})) == "records.a.conflicts.x");
    CHECK(error_of(Map{{"voters", removal("count")}}).empty());
    // The message about this known field has the words of the other error.
    CHECK(error_of(record_rule("a: unknown field", {{"strict", Value()}})).empty());
}

}  // namespace
}  // namespace starling::node::policy_writes_test
