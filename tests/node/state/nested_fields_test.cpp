// Concurrent patches of the fields below the top level of a shared key.
#include "base/merge_patch.hpp"
#include "base/rng.hpp"
#include "crdt/field_stamps.hpp"
#include "features/ladder/calls.hpp"
#include "node/calls/state.hpp"
#include "node/kit/public_values.hpp"
#include "node/policy/conflicts.hpp"
#include "node/policy/field_join.hpp"
#include "tests/node/calling_village.hpp"

#include <array>
#include <string>
#include <vector>

namespace starling::node::nested_fields_test {
namespace {

using namespace std::chrono_literals;

using Map = Value::Map;
using List = Value::List;

const std::string key = "fleet";

Value robots(Map fields) {
    return Map{{"robots", std::move(fields)}};
}

Value battery(int level) {
    return Map{{"battery", level}};
}

struct Fleet : CallingVillage {
    explicit Fleet(const Value& first) : CallingVillage(3) {
        value(0, WriteAsk{{WriteStep::set(key, first)}});
    }

    // Ann at node 0 and Bob at node 1.
    void patch_at_once(const Value& ann, const Value& bob) {
        run(10ms);
        const CallId one = call(0, WriteAsk{{WriteStep::patch(key, ann)}, {.agent = "ann"}});
        const CallId two = call(1, WriteAsk{{WriteStep::patch(key, bob)}, {.agent = "bob"}});
        REQUIRE(answer<Written>(one));
        REQUIRE(answer<Written>(two));
        run(10ms);
    }

    Value everywhere() {
        const Entry first = value(0, GetAsk{key, {}}).entries.at(0);
        for (const std::size_t node : {1U, 2U}) {
            const Entry other = value(node, GetAsk{key, {}}).entries.at(0);
            CHECK(other.version == first.version);
            CHECK(other.values == first.values);
        }
        return first.value();
    }

    // The value of each agent in the key's conflict.
    Map rivals() {
        Map by_agent;
        for (const Contest& contest : value(2, ContestsAsk{"", ""}).contests) {
            for (const Rival& each : contest.values) by_agent[each.agent] = each.value;
        }
        return by_agent;
    }
};

TEST_CASE("concurrent patches of different nested fields are both kept", "[node][conflicts]") {
    const Value start = robots({{"r1", Map{{"battery", 90}, {"x", 1}}}, {"r2", Map{}}});
    const auto [ann, bob, expected] = GENERATE(table<Map, Map, Map>({
        {{{"r1", battery(10)}},
         {{"r2", battery(20)}},
         {{"r1", Map{{"battery", 10}, {"x", 1}}}, {"r2", battery(20)}}},
        // Both create one map.
        {{{"r1", Value()}, {"r3", battery(10)}},
         {{"r3", Map{{"x", 2}}}},
         {{"r2", Map{}}, {"r3", Map{{"battery", 10}, {"x", 2}}}}},
        // A map stays when its last fields are removed.
        {{{"r1", Map{{"battery", Value()}}}},
         {{"r1", Map{{"x", Value()}}}},
         {{"r1", Map{}}, {"r2", Map{}}}},
        // Emptying a map does not bring it back after its removal.
        {{{"r1", Value()}}, {{"r1", Map{{"battery", Value()}, {"x", Value()}}}}, {{"r2", Map{}}}},
    }));
    Fleet fleet(start);
    fleet.patch_at_once(robots(ann), robots(bob));
    CHECK(fleet.everywhere() == robots(expected));
    CHECK(fleet.rivals().empty());
}

TEST_CASE("a removal conflicts with a change, which brings back no other field",
          "[node][conflicts]") {
    Fleet fleet(robots({}));
    fleet.patch_at_once(robots({{"r1", Map{{"battery", 90}, {"x", 1}}}}), robots({{"r2", 1}}));
    fleet.patch_at_once(robots({{"r1", Value()}, {"r2", 2}}),
                        robots({{"r1", battery(20)}, {"r2", Value()}}));
    fleet.everywhere();
    CHECK(fleet.rivals() ==
          Map{{"ann", robots({{"r2", 2}})}, {"bob", robots({{"r1", battery(20)}})}});
}

TEST_CASE("a patch that names the present value conflicts with a change", "[node][conflicts]") {
    Fleet fleet(robots({{"r1", "locked"}}));
    fleet.patch_at_once(robots({{"r1", "locked"}}), robots({{"r1", "open"}}));
    fleet.everywhere();
    CHECK(fleet.rivals() ==
          Map{{"ann", robots({{"r1", "locked"}})}, {"bob", robots({{"r1", "open"}})}});
}

TEST_CASE("two creations of one key conflict, and a deleted key can be kept absent",
          "[node][conflicts]") {
    Fleet fleet(1);
    fleet.value(0, WriteAsk{{WriteStep::del(key)}});
    fleet.run(10ms);
    const auto create = [&](std::size_t node, const std::string& agent) {
        WriteStep step = WriteStep::set(key, Map{{agent, 1}});
        step.if_version = "";
        fleet.call(node, WriteAsk{{step}, {.agent = agent, .local = true}});
    };
    create(0, "ann");
    create(1, "bob");
    fleet.run(10ms);
    CHECK(fleet.rivals() == Map{{"ann", Map{{"ann", 1}}}, {"bob", Map{{"bob", 1}}}});
    fleet.value(2, WriteAsk{{WriteStep::del(key)}});
    const Rival present = fleet.value(2, ContestsAsk{"", ""}).contests.at(0).values.at(0);
    CHECK(present.deleted);
    fleet.value(2, ConflictResolveAsk{key, {.take = present.version}});
    CHECK(fleet.rivals().empty());
    CHECK(fleet.value(2, GetAsk{key, {}}).entries.empty());
}

TEST_CASE("a nested field that both change is a conflict in that field alone",
          "[node][conflicts]") {
    const Value theirs = GENERATE(battery(20), Value(5));  // a scalar contests a whole map
    Fleet fleet(robots({{"r1", battery(90)}}));
    fleet.patch_at_once(robots({{"r1", battery(10)}, {"a", 1}}),
                        robots({{"r1", theirs}, {"b", 2}}));
    fleet.everywhere();
    CHECK(fleet.rivals() == Map{{"ann", robots({{"r1", battery(10)}, {"a", 1}, {"b", 2}})},
                                {"bob", robots({{"r1", theirs}, {"a", 1}, {"b", 2}})}});
}

TEST_CASE("a merge rule decides each nested field by itself", "[node][conflicts]") {
    const auto [rule, low, high, both] = GENERATE(table<std::string, Value, Value, Value>(
        {{"max", 1, 2, 2}, {"min", 1, 2, 1}, {"union", List{1}, List{1, 2}, List{1, 2}}}));
    Fleet fleet(robots({}));
    const Map records{{key, Map{{"conflicts", Map{{"merge", rule}}}}}};
    fleet.value(0, WriteAsk{{WriteStep::set("starling/policy", Map{{"records", records}})}});
    fleet.patch_at_once(robots({{"a", low}, {"b", high}}), robots({{"a", high}, {"b", low}}));
    CHECK(fleet.everywhere() == robots({{"a", both}, {"b", both}}));
    CHECK(fleet.rivals().empty());
}

TEST_CASE("a map that grows by concurrent patches keeps every cell", "[node][conflicts]") {
    Fleet fleet(robots({}));
    Value expected = robots({});
    for (int round = 0; round < 30; ++round) {
        Map ann;
        Map bob;
        for (int cell = 0; cell < 20; ++cell) {  // they alternate, so no two share a stamp
            const std::string name = std::to_string(cell) + "," + std::to_string(round);
            ann[name + "a"] = round;
            bob[name + "b"] = round;
        }
        fleet.patch_at_once(robots(ann), robots(bob));
        expected = merged(merged(expected, robots(ann)), robots(bob));
    }
    CHECK(fleet.everywhere() == expected);
    CHECK(fleet.rivals().empty());
}

TEST_CASE("no change of an own nested field is lost, whichever nodes hear each other",
          "[node][conflicts]") {
    Rng random(GENERATE(range(1U, 9U)), 0);
    Value expected = Map{{"a", Map{{"a", Map{}}, {"b", Map{}}}}, {"b", Map{}}};
    Fleet fleet(expected);
    fleet.run(10ms);
    for (int step = 0; step < 80; ++step) {
        const std::size_t node = random.below(3);
        const std::vector<Value> values{Value(), step, Map{}, battery(step), List{step}};
        Value patch = Map{{std::to_string(node), values[random.below(values.size())]}};
        const std::string path = std::vector{"", "a", "b", "aa", "ba"}[random.below(5)];
        for (const char name : path) patch = Map{{std::string(1, name), patch}};
        fleet.call(node, WriteAsk{{WriteStep::patch(key, patch)}});
        expected = merged(expected, patch);
        if (random.chance(1, 8)) fleet.deaf = {random.below(5)};
        fleet.run(random.between(Duration{}, 2ms));
    }
    fleet.deaf.clear();
    fleet.run(6s);
    CHECK(fleet.everywhere() == expected);
    CHECK(fleet.rivals().empty());
}

TEST_CASE("values with the top-level stamps of release 0.3.0 conflict as before, and later merge",
          "[node][conflicts]") {
    const auto joined = [](const Bytes& one, const Bytes& other) {
        const std::array values{detail::unpacked(one), detail::unpacked(other)};
        const std::array ancestries{crdt::Ancestry::in(one), crdt::Ancestry::in(other)};
        const std::array versions{MapVersion{values.data(), ancestries.data()},
                                  MapVersion{&values[1], &ancestries[1]}};
        const auto no_rule = [](const auto& /*live*/) { return std::optional<Value>(); };
        const auto both = join_fields(versions, no_rule).value().values;
        return std::vector{detail::unpacked(both[0]), detail::unpacked(both[1])};
    };
    const auto stored = [](std::uint64_t origin, const Value& value) {
        const crdt::ShortDot dot{origin, 1};
        return crdt::Ancestry{.clock = {dot}, .stamps = {{"robots", dot}}}.behind(value);
    };
    const Value first = Map{{"robots", Map{{"r1", 1}}}};
    const Value second = Map{{"robots", Map{{"r2", 2}}}};
    CHECK(joined(stored(7, first), stored(8, second)) == std::vector{first, second});

    crdt::View view;
    view.value = stored(7, first);
    const auto patched = [&](std::uint64_t boot, const char* robot) {
        const Value next = Map{{"robots", Map{{"r1", 1}, {robot, 0}}}};
        return changed_fields(&view, next, {{NodeId{}, Boot{boot}}, 1});
    };
    const Value all = Map{{"robots", Map{{"r1", 1}, {"r3", 0}, {"r4", 0}}}};
    CHECK(joined(patched(1, "r3"), patched(2, "r4")) == std::vector{all, all});
}

TEST_CASE("stamps that do not describe their value are not read", "[node][conflicts]") {
    const Map map{{"a", Map{{"b", 1}}}};
    crdt::Ancestry ancestry{.clock = {{7, 3}}};
    crdt::FieldStamps stamps;
    stamps.change({}, map, {7, 3});
    stamps.store_in(ancestry, map, crdt::Depth::nested);
    const auto reads = [&](const Map& value) {
        return crdt::FieldStamps::in(ancestry, value, crdt::Depth::nested).has_value();
    };
    CHECK(reads(map));
    CHECK_FALSE(reads({{"a", 1}}));
    CHECK_FALSE(reads({{"a", 1}, {"b", 1}, {"c", 1}}));
    ancestry.clock = {{7, 2}};
    CHECK_FALSE(reads(map));
}

}  // namespace
}  // namespace starling::node::nested_fields_test
