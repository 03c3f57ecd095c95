// Concurrent writes of shared keys: fields are joined, rules settle, and all nodes show the same.
#include "base/rng.hpp"
#include "node/calls/policy.hpp"
#include "tests/node/ruled_mesh.hpp"

#include <string>
#include <tuple>
#include <vector>

namespace starling::node::conflicts_test {
namespace {

using namespace std::chrono_literals;

using Map = Value::Map;
using List = Value::List;

const std::string key = "note/a";

Value notes(Map rules) {
    return Map{{"records", Map{{"note/", std::move(rules)}}}};
}

struct Mesh : RuledMesh {
    explicit Mesh(Map rules = {}) : RuledMesh(notes(std::move(rules))) {}

    // Ann at node 0 and Bob at node 1.
    void at_once(const WriteStep& ann, const WriteStep& bob) {
        run(10ms);
        const CallId one = call(0, WriteAsk{{ann}, {.agent = "ann"}});
        const CallId two = call(1, WriteAsk{{bob}, {.agent = "bob"}});
        REQUIRE(answer<Written>(one));
        REQUIRE(answer<Written>(two));
    }

    Value everywhere() {
        const Entry first = entry(0, key);
        for (const std::size_t node : {1U, 2U}) {
            CHECK(entry(node, key).version == first.version);
            CHECK(ask<EntryPage>(node, ListAsk{"note/", ""})->entries.at(0).values == first.values);
        }
        return first.value();
    }

    std::vector<Contest> contests() { return ask<ContestPage>(2, ContestsAsk{"", ""})->contests; }
};

WriteStep patch(Map fields) {
    return WriteStep::patch(key, std::move(fields));
}

TEST_CASE("fields that two nodes change at once are both kept", "[node][conflicts]") {
    Mesh mesh;
    if (GENERATE(true, false)) {
        REQUIRE(mesh.write(2, "eva", WriteStep::set(key, Map{{"a", 0}, {"b", 0}, {"old", 0}})));
    }
    const CallId watch = mesh.call(2, WatchAsk{"note/", true});
    mesh.at_once(patch({{"a", 1}, {"old", Value()}}), patch({{"b", 2}}));
    const Value both = Map{{"a", 1}, {"b", 2}};
    CHECK(mesh.everywhere() == both);
    CHECK(mesh.contests().empty());
    const auto last = mesh.answer<StateChange>(watch, mesh.answers(watch).size() - 1);
    CHECK(last->entry.value() == both);
    CHECK_FALSE(last->entry.conflicted);
    CHECK(last->lost.empty());
    mesh.kill(2);
    mesh.start(2);
    CHECK(mesh.everywhere() == both);
}

TEST_CASE("the same field is a conflict, and each value has the other changes",
          "[node][conflicts]") {
    Mesh mesh(Map{{"conflicts", Map{{"escalate", "human"}}}});
    mesh.at_once(patch({{"a", 1}, {"by", "ann"}}), patch({{"b", 2}, {"by", "bob"}}));
    const Value shown = mesh.everywhere();
    const auto rivals = mesh.contests().at(0).values;
    REQUIRE(rivals.size() == 2);
    CHECK(rivals[0].value == shown);
    for (const Rival& each : rivals) {
        CHECK(each.value == Value(Map{{"a", 1}, {"b", 2}, {"by", each.agent}}));
    }
    mesh.at_once(patch({{"a", 3}}), patch({{"b", 4}}));
    CHECK(mesh.everywhere() == Value(Map{{"a", 3}, {"b", 4}, {"by", shown["by"]}}));
    const auto listed = mesh.contests().at(0).values;
    REQUIRE(listed.size() == 2);
    CHECK(listed[1].overwritten);
    CHECK(listed[1].value == rivals[1].value);
}

TEST_CASE("an update undoes no field that came after its read", "[node][conflicts]") {
    Mesh mesh;
    const std::size_t node = GENERATE(0U, 1U);  // one of the two wrote the later row
    const CallId own = mesh.call(node, WriteAsk{{patch({{"a", 1}})}});
    mesh.call(1 - node, WriteAsk{{patch({{"b", 2}})}});
    WriteAsk update{{WriteStep::set(key, Map{{"a", 2}})}, {.id = "once"}};
    update.steps[0].if_version = mesh.answer<Written>(own)->version;
    const std::string version = mesh.entry(node, key).version;
    CHECK(mesh.ask<Written>(node, update).error().name == "conflict");
    update.steps[0].if_version = version;
    const auto first = mesh.ask<Written>(node, update);
    REQUIRE(first);
    CHECK(mesh.ask<Written>(node, update).value().version == first->version);
}

TEST_CASE("no change of an own field is lost, whoever hears whom", "[node][conflicts]") {
    Rng random(GENERATE(range(1U, 9U)), 0);
    Mesh mesh;
    Map expected{{"stays", true}};
    REQUIRE(mesh.write(0, "eva", WriteStep::set(key, expected)));
    mesh.run(10ms);
    for (int step = 0; step < 80; ++step) {
        const std::size_t node = random.below(3);
        const std::string field = std::to_string(node) + '.' + std::to_string(random.below(3));
        const bool removes = random.chance(1, 4);
        mesh.call(node, WriteAsk{{patch({{field, removes ? Value() : Value(step)}})}});
        expected[field] = step;
        if (removes) expected.erase(field);
        if (random.chance(1, 8)) mesh.deaf = {random.below(5)};
        mesh.run(random.between(Duration{}, 2ms));
    }
    mesh.deaf.clear();
    mesh.run(6s);
    CHECK(mesh.everywhere() == Value(expected));
    CHECK(mesh.contests().empty());
}

TEST_CASE("a patch sees the steps before it", "[node][conflicts]") {
    Mesh mesh;
    const WriteAsk ask{{WriteStep::set(key, Map{{"a", 1}}), patch({{"b", 2}}), patch({{"c", 3}})}};
    REQUIRE(mesh.ask<Written>(0, ask));
    CHECK(mesh.everywhere() == Value(Map{{"a", 1}, {"b", 2}, {"c", 3}}));
}

TEST_CASE("rules settle whole values and single fields", "[node][conflicts]") {
    const std::vector<std::tuple<Map, Value, Value, Value>> rows{
        {{{"merge", "max"}}, 3, 2.5, 3},
        {{{"merge", "min"}}, 3, 2.5, 2.5},
        {{{"merge", "max"}}, "2025-01-15", "2025-02-01", "2025-02-01"},
        {{{"merge", "union"}}, List{1, 2}, List{1, 2, 3}, List{1, 2, 3}},
        {{{"merge", "union"}}, List{1, 2, 3}, List{1, 2}, List{1, 2, 3}},
        {{{"merge", "owner"}, {"owner", "ann"}}, 1, 2, 1},
        {{{"merge", "owner"}, {"owner", "bob"}}, 1, 2, 2}};
    for (const auto& [rule, ann, bob, expected] : rows) {
        Mesh mesh(Map{{"conflicts", rule}});
        mesh.at_once(patch({{"x", ann}, {"a", 1}}), patch({{"x", bob}}));
        CHECK(mesh.everywhere() == Value(Map{{"x", expected}, {"a", 1}}));
        mesh.at_once(WriteStep::set(key, ann), WriteStep::set(key, bob));
        CHECK(mesh.everywhere() == expected);
        CHECK(mesh.contests().empty());
    }
}

TEST_CASE("values that their rule does not fit stay a conflict", "[node][conflicts]") {
    Mesh mesh(Map{{"conflicts", Map{{"merge", GENERATE("max", "union")}}}});
    mesh.at_once(WriteStep::set(key, 1), WriteStep::set(key, "many"));
    mesh.everywhere();
    CHECK(mesh.contests().size() == 1);
}

TEST_CASE("a shared prefix takes writes of its owner, whom no former one outdoes",
          "[node][conflicts]") {
    Mesh mesh(Map{{"owners", "ann"}});
    for (const WriteStep& step :
         {WriteStep::set(key, 1), WriteStep::del(key), WriteStep::add(key, 1)}) {
        const Error error = mesh.write(1, "bob", step).error();
        CHECK(error.name == "not_owner");
        CHECK(error.agent == "ann");
    }
    mesh.deaf = {0};
    mesh.call(1, WriteAsk{{policy_replacement(notes({{"owners", "bob"}}))}});
    mesh.run(300ms);
    REQUIRE(mesh.write(1, "bob", WriteStep::set(key, "new")));
    mesh.run(10ms);
    REQUIRE(mesh.write(0, "ann", WriteStep::set(key, "late")));
    mesh.deaf.clear();
    mesh.run(6s);
    CHECK(mesh.everywhere() == Value("new"));
    CHECK_FALSE(mesh.write(0, "ann", WriteStep::set(key, "later")));
}

TEST_CASE("the cursor of a page of conflicts leads to the next page", "[node][conflicts]") {
    Mesh mesh;
    const std::vector<std::string> keys{"note/a", "note/b"};
    for (const std::string& each : keys) {
        mesh.at_once(WriteStep::set(each, "ann"), WriteStep::set(each, "bob"));
    }
    mesh.run(10ms);
    std::string after;
    for (const std::string& each : keys) {
        const auto page = mesh.ask<ContestPage>(2, ContestsAsk{"", after, 1});
        REQUIRE(page);
        REQUIRE(page->contests.size() == 1);
        CHECK(page->contests[0].key == each);
        CHECK(page->more == (each != keys.back()));
        after = page->last;
    }
}

TEST_CASE("a listing continues after a key whose two types fill the page", "[node][conflicts]") {
    Mesh mesh;
    mesh.at_once(WriteStep::set(key, "text"), WriteStep::add(key, 1));
    REQUIRE(mesh.write(0, "ann", WriteStep::set("note/b", 1)));
    mesh.run(10ms);
    const auto first = mesh.ask<EntryPage>(2, ListAsk{"note/", "", 1});
    REQUIRE(first);
    CHECK(first->entries.size() == 2);
    CHECK(first->more);
    const auto second = mesh.ask<EntryPage>(2, ListAsk{"note/", first->last, 1});
    REQUIRE(second);
    CHECK(second->entries.at(0).key == "note/b");
    CHECK_FALSE(second->more);
}

}  // namespace
}  // namespace starling::node::conflicts_test
