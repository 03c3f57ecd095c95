// The expiry of shared and strict keys, and the options of a listing.
#include "features/ladder/calls.hpp"
#include "node/calls/transfer.hpp"
#include "node/kit/reserved.hpp"
#include "tests/node/ruled_mesh.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

namespace starling::node::expiry_test {
namespace {

using namespace std::chrono_literals;

using Map = Value::Map;
using Keys = std::vector<std::string>;

Value expiry_policy() {
    return Map{{"records", Map{{"strict/", Map{{"strict", true}}},
                               {"owned/", Map{{"strict", true}, {"owners", Map{{"f", "ann"}}}}},
                               {"cache/", Map{{"ttl", "1s"}}},
                               {"session/", Map{{"strict", true}, {"ttl", "1s"}}}}}};
}

struct Mesh : RuledMesh {
    Mesh() : RuledMesh(expiry_policy()) {}

    void put(std::size_t node, const std::string& key, const Value& value, Duration ttl) {
        REQUIRE(write(node, "ann", WriteStep::set(key, value).with_ttl(ttl)));
    }

    std::string refusal(WriteStep step, std::size_t node = 0) {
        const auto written = write(node, "ann", std::move(step));
        return written ? "" : written.error().name;
    }

    Keys keys(std::size_t node, const ListAsk& list) {
        Keys found;
        const auto page = ask<EntryPage>(node, list);
        REQUIRE(page);
        for (const Entry& each : page->entries) found.push_back(each.key);
        return found;
    }

    // A watch whose first answer, `caught_up`, has come.
    CallId watch(std::size_t node, const std::string& prefix) {
        const CallId id = call(node, WatchAsk{prefix, true});
        run(5ms);
        return id;
    }

    std::vector<StateChange> changes(CallId id) {
        std::vector<StateChange> all;
        for (std::size_t i = 0; i < answers(id).size(); ++i) {
            StateChange each = answer<StateChange>(id, i).value();
            if (each.phase == Phase::change) all.push_back(std::move(each));
        }
        return all;
    }

    // Sleeping in short steps keeps the live nodes from taking each other for dead.
    void pass(Duration time) {
        const BootTime end = now().boot_time + time;
        while (now().boot_time < end) skip(500ms);
    }
};

TEST_CASE("a key expires at every node, and watches and history report the expiry",
          "[node][expiry]") {
    Mesh mesh;
    const std::string key = GENERATE("k", "strict/k", "owned/k");
    const std::size_t writer = GENERATE(0U, 1U, 2U);
    const std::uint64_t deadline = wall_ms(mesh.now().wall) + 300;
    mesh.put(writer, key, Map{{"f", 1}}, 300ms);
    CHECK(mesh.entry(2, key).expires_ms == deadline);
    const std::vector<CallId> watches{mesh.watch(0, key), mesh.watch(1, key), mesh.watch(2, key)};
    mesh.run(400ms);
    for (std::size_t node = 0; node < 3; ++node) {
        CHECK(mesh.entry(node, key).key.empty());
        const auto changes = mesh.changes(watches[node]);
        REQUIRE(changes.size() == 1);
        CHECK((changes[0].removed && changes[0].expired));
    }
    const auto past = mesh.ask<HistoryPage>(0, HistoryAsk{key, ""}).value().changes;
    REQUIRE(past.size() == 2);
    CHECK((past[0].action == WriteAction::erase && past[0].expired));
    CHECK(past[0].reason == "its ttl ended");
    CHECK(past[1].expires_ms == deadline);
}

TEST_CASE("a watch does not list a concurrent value that has expired on its node",
          "[node][expiry]") {
    Mesh mesh;
    const bool has_expired = GENERATE(true, false);
    mesh.mislead(1, 5min);
    mesh.starved = {0, 1, 2};
    mesh.put(0, "k", 1, has_expired ? 1min : 1h);
    REQUIRE(mesh.write(1, "ann", WriteStep::set("k", 2)));
    const CallId watch = mesh.watch(1, "k");
    mesh.starved.clear();
    mesh.run(6s);
    const auto changes = mesh.changes(watch);
    REQUIRE(changes.size() == 1);
    CHECK(changes[0].entry.values.size() == (has_expired ? 1 : 2));
    CHECK(changes[0].entry.values == mesh.entry(1, "k").values);
}

TEST_CASE("a resolved conflict expires with the last of its values", "[node][expiry]") {
    Mesh mesh;
    mesh.starved = {0, 1, 2};
    mesh.put(0, "k", 1, 1h);
    mesh.put(1, "k", 2, 2h);
    const std::uint64_t deadline = mesh.entry(1, "k").expires_ms;
    mesh.starved.clear();
    mesh.run(6s);
    REQUIRE(mesh.ask<Written>(2, ConflictResolveAsk{"k", {.value = 3}}));
    CHECK(mesh.entry(2, "k").expires_ms >= deadline);
    CHECK(mesh.entry(2, "k").expires_ms < deadline + 1000);
}

TEST_CASE("a deletion before the deadline is not reported as an expiry", "[node][expiry]") {
    Mesh mesh;
    const std::string key = GENERATE("k", "strict/k");
    mesh.put(0, key, 1, 1h);
    mesh.run(10ms);
    const CallId watch = mesh.watch(1, key);
    REQUIRE(mesh.write(1, "ann", WriteStep::del(key)));
    mesh.run(10ms);
    const StateChange change = mesh.changes(watch).at(0);
    CHECK((change.removed && !change.expired));
}

TEST_CASE("a value that has expired but is still stored is absent for every call",
          "[node][expiry]") {
    Mesh mesh;
    const std::string key = GENERATE("d/k", "strict/k");
    const std::string prefix = key.substr(0, key.size() - 1);
    mesh.put(0, key, Map{{"old", 1}}, 20s);
    const std::string version = mesh.entry(1, key).version;
    mesh.mislead(1, 30s);
    CHECK(mesh.entry(1, key).key.empty());
    CHECK(mesh.keys(1, {prefix, ""}).empty());
    CHECK(mesh.keys(1, {prefix, "", 9, true}).empty());
    CHECK(mesh.ask<KeyRecordPage>(1, ExportAsk{prefix}).value().records.empty());
    WriteStep step = WriteStep::set(key, 2);
    step.if_version = version;
    CHECK(mesh.refusal(step, 1) == "conflict");
    step.if_version.reset();
    step.condition = ".old == 1";
    CHECK(mesh.refusal(step, 1) == "condition_false");
    CHECK(mesh.entry(2, key).version == version);  // a fast clock alone removes nothing
    SECTION("a deletion") {
        CHECK(mesh.refusal(WriteStep::del(key), 1) == "key_missing");
    }
    SECTION("a creation") {
        step = WriteStep::patch(key, Map{{"new", 2}});
        step.if_version = "";
        CHECK(mesh.refusal(step, 1).empty());
        CHECK(mesh.entry(0, key).value() == Value(Map{{"new", 2}}));
        CHECK(mesh.entry(0, key).expires_ms == 0);
    }
    SECTION("a value of another type") {
        CHECK(mesh.refusal(WriteStep::add(key, 1), 1) == (key == "d/k" ? "" : "strict_key"));
    }
}

TEST_CASE("a patch and an update keep the deadline, and a set replaces it", "[node][expiry]") {
    Mesh mesh;
    const std::string key = GENERATE("k", "strict/k");
    mesh.put(0, key, Map{{"a", 1}}, 400ms);
    const std::uint64_t deadline = mesh.entry(1, key).expires_ms;
    REQUIRE(mesh.write(1, "ann", WriteStep::patch(key, Map{{"b", 2}})));
    WriteStep update = WriteStep::set(key, Map{{"c", 3}});
    update.if_version = mesh.entry(2, key).version;
    update.derived = true;
    REQUIRE(mesh.write(2, "ann", update));
    CHECK(mesh.entry(0, key).expires_ms == deadline);
    REQUIRE(mesh.write(0, "ann", WriteStep::patch(key, Map{}).with_ttl(400ms)));
    CHECK(mesh.entry(1, key).expires_ms > deadline);
    REQUIRE(mesh.write(1, "ann", WriteStep::set(key, 4)));
    mesh.run(500ms);
    CHECK(mesh.entry(0, key).value() == Value(4));
}

TEST_CASE("the ttl of a prefix applies to writes that name none", "[node][expiry]") {
    Mesh mesh;
    const std::string prefix = GENERATE("cache/", "session/");
    REQUIRE(mesh.write(1, "ann", WriteStep::set(prefix + "short", 1)));
    mesh.put(1, prefix + "long", 1, 1h);
    CHECK(mesh.keys(1, {prefix, ""}).size() == 2);
    mesh.run(1100ms);
    CHECK(mesh.keys(0, {prefix, ""}) == Keys{prefix + "long"});
}

TEST_CASE("counters and sets expire as wholes, and later writes keep the deadline",
          "[node][expiry]") {
    Mesh mesh;
    REQUIRE(mesh.write(0, "ann", WriteStep::add("c/n", 1).with_ttl(1s)));
    REQUIRE(mesh.write(0, "ann", WriteStep::insert("c/s", 1).with_ttl(1s)));
    REQUIRE(mesh.write(0, "ann", WriteStep::add("cache/n", 1)));
    mesh.run(500ms);
    REQUIRE(mesh.write(1, "bob", WriteStep::add("c/n", 1)));
    REQUIRE(mesh.write(1, "bob", WriteStep::insert("c/s", 2)));
    REQUIRE(mesh.write(1, "bob", WriteStep::add("cache/n", 1)));  // the policy renews it
    mesh.run(600ms);
    CHECK(mesh.keys(2, {"c", ""}) == Keys{"cache/n"});
    mesh.run(500ms);
    CHECK(mesh.keys(2, {"c", ""}).empty());
    REQUIRE(mesh.write(2, "eve", WriteStep::add("c/n", 5)));
    CHECK(mesh.entry(2, "c/n").sum == 5);
    CHECK(mesh.entry(2, "c/n").expires_ms == 0);
}

TEST_CASE("a ttl that cannot apply is refused", "[node][expiry]") {
    Mesh mesh;
    CHECK(mesh.refusal(WriteStep::remove("s", 1).with_ttl(1s)) == "invalid");
    CHECK(mesh.refusal(WriteStep::del("k").with_ttl(1s)) == "invalid");
    CHECK(mesh.refusal(WriteStep::begin("strict/k", "a").with_ttl(1s)) == "invalid");
    CHECK(mesh.refusal(WriteStep::set(std::string(policy_key), Map{}).with_ttl(1s)) == "invalid");
    for (const Duration ttl : std::vector<Duration>{-1s, 0s, 999us, key_ttl_max + 1ms}) {
        CHECK(mesh.refusal(WriteStep::set("k", 1).with_ttl(ttl)) == "invalid");
    }
}

TEST_CASE("an act that outlives the value of its key cannot end with changes", "[node][expiry]") {
    Mesh mesh;
    mesh.put(0, "strict/k", Map{{"a", 1}}, 200ms);
    REQUIRE(mesh.write(1, "bob", WriteStep::begin("strict/k", "act")));
    const CallId watch = mesh.watch(2, "strict/");
    mesh.run(300ms);
    CHECK(mesh.changes(watch).back().expired);
    CHECK(mesh.entry(2, "strict/k").key.empty());
    const auto page = mesh.ask<EntryPage>(2, GetAsk{"strict/k", std::nullopt, true});
    CHECK(page.value().entries.at(0).acts.size() == 1);
    const auto ended = mesh.write(1, "bob", WriteStep::end("strict/k", "act", Map{{"a", 2}}));
    CHECK(ended.error().name == "conflict");
}

TEST_CASE("a write across a partition survives the expiry of the value that it replaced",
          "[node][expiry]") {
    Mesh mesh;
    const std::string key = GENERATE("k", "strict/k");
    mesh.put(0, key, 1, 300ms);
    mesh.run(10ms);
    mesh.drops = [](std::size_t from, std::size_t to, Kind /*kind*/) {
        return from == 0 || to == 0;
    };
    REQUIRE(mesh.write(1, "bob", WriteStep::set(key, 2)));
    mesh.run(500ms);
    CHECK(mesh.entry(0, key).key.empty());
    mesh.drops = {};
    REQUIRE(mesh.run_until([&] { return mesh.entry(0, key).value() == Value(2); }));
    mesh.pass(8s);
    for (std::size_t node = 0; node < 3; ++node) CHECK(mesh.entry(node, key).value() == Value(2));
}

TEST_CASE("concurrent patches of a value expire together, at the later deadline",
          "[node][expiry]") {
    Mesh mesh;
    const auto [first, renewed] = GENERATE(std::pair(400ms, 1200ms), std::pair(1200ms, 400ms));
    mesh.put(0, "k", Map{{"n", 0}}, first);
    mesh.run(10ms);
    mesh.drops = [](std::size_t from, std::size_t to, Kind /*kind*/) { return from != to; };
    REQUIRE(mesh.write(0, "ann", WriteStep::patch("k", Map{{"a", 1}}).with_ttl(renewed)));
    REQUIRE(mesh.write(1, "bob", WriteStep::patch("k", Map{{"b", 2}})));
    const std::uint64_t later =
        std::max(mesh.entry(0, "k").expires_ms, mesh.entry(1, "k").expires_ms);
    mesh.drops = {};
    REQUIRE(mesh.write(0, "ann", WriteStep::set("other", 0)));  // it reveals the gap
    REQUIRE(mesh.write(1, "bob", WriteStep::set("other", 0)));
    mesh.run(700ms);
    for (std::size_t node = 0; node < 3; ++node) {
        CHECK(mesh.entry(node, "k").value() == Value(Map{{"n", 0}, {"a", 1}, {"b", 2}}));
        CHECK(mesh.entry(node, "k").expires_ms == later);
    }
    const CallId watch = mesh.watch(2, "k");
    mesh.run(700ms);
    REQUIRE(mesh.changes(watch).size() == 1);
    CHECK(mesh.changes(watch)[0].expired);
}

TEST_CASE("the ttl of a prefix does not shorten the life of a patched value", "[node][expiry]") {
    Mesh mesh;
    const std::string key = GENERATE("cache/k", "session/k");
    mesh.put(0, key, Map{{"a", 1}}, 1h);
    const std::uint64_t deadline = mesh.entry(1, key).expires_ms;
    REQUIRE(mesh.write(1, "ann", WriteStep::patch(key, Map{{"a", 2}})));
    CHECK(mesh.entry(1, key).expires_ms == deadline);
    REQUIRE(mesh.write(1, "ann", WriteStep::set(key, 3)));
    CHECK(mesh.entry(1, key).expires_ms < deadline);
}

TEST_CASE("a node removes many values that expired while it was stopped", "[node][expiry]") {
    Mesh mesh;
    for (int first = 0; first < 600; first += 200) {
        WriteAsk ask;
        for (int i = first; i < first + 200; ++i) {
            ask.steps.push_back(WriteStep::set("k/" + std::to_string(i), i).with_ttl(200ms));
        }
        REQUIRE(mesh.ask<Written>(0, ask));
    }
    mesh.run(10ms);
    const CallId watch = mesh.watch(1, "k/");
    mesh.kill(0);
    mesh.run(300ms);
    CHECK(mesh.changes(watch).empty());
    mesh.start(0);
    const std::size_t before = mesh.answers(watch).size();
    REQUIRE(mesh.run_until([&] { return mesh.answers(watch).size() == before + 600; }));
    CHECK(mesh.changes(watch).back().expired);
}

TEST_CASE("another node removes the values of an absent writer, but not early by a fast clock",
          "[node][expiry]") {
    Mesh mesh;
    for (const char* prefix : {"", "strict/"}) {
        for (std::size_t node = 0; node < 3; ++node) {
            mesh.put(node, prefix + ("k" + std::to_string(node)), 1, node == 0 ? 45s : 1h);
        }
    }
    mesh.run(10ms);
    const CallId shared = mesh.watch(1, "k0");
    const CallId strict = mesh.watch(1, "strict/k0");
    mesh.kill(0);
    mesh.clock_leads = {{1, 5min}, {2, 5min}};
    mesh.pass(40s);
    CHECK(mesh.changes(shared).empty());
    mesh.pass(30s);
    for (const CallId watch : {shared, strict}) {
        REQUIRE(mesh.changes(watch).size() == 1);
        CHECK(mesh.changes(watch)[0].expired);
    }
}

TEST_CASE("an import keeps deadlines and skips expired records", "[node][expiry]") {
    Mesh source;
    source.put(0, "k", 1, 1h);
    source.put(0, "strict/k", 2, 2h);
    auto records = source.ask<KeyRecordPage>(0, ExportAsk{""}).value().records;
    REQUIRE(records.size() == 2);
    records.push_back({.key = "old", .value = 3, .expires_ms = 1});
    Mesh target;
    target.run(100ms);
    const auto progress = target.ask<ImportProgress>(0, ImportAsk{records}).value();
    CHECK((progress.written == 2 && progress.expired == 1 && progress.handled() == 3));
    for (const char* key : {"k", "strict/k"}) {
        CHECK(target.entry(1, key).expires_ms == source.entry(0, key).expires_ms);
    }
    CHECK(target.ask<ImportProgress>(0, ImportAsk{records}).value().unchanged == 2);
    ImportAsk permanent{{{.key = "k", .value = 1}}};
    permanent.existing = ExistingKeys::fail;
    CHECK(target.ask<ImportProgress>(0, permanent).value().refusal.has_value());
    permanent.existing = ExistingKeys::overwrite;
    CHECK(target.ask<ImportProgress>(0, permanent).value().written == 1);
    CHECK(target.entry(0, "k").expires_ms == 0);
}

TEST_CASE("a listing pages in reverse, and can leave out the values", "[node][expiry]") {
    Mesh mesh;
    for (const char* key : {"a", "b/1", "b/2", "strict/k", "z"}) {
        REQUIRE(mesh.write(0, "ann", WriteStep::set(key, 7)));
    }
    REQUIRE(mesh.write(0, "ann", WriteStep::add("n", 7)));
    REQUIRE(mesh.write(0, "ann",
                       WriteStep::set(std::string(contract_prefix) + "c/1",
                                      Map{{"schema", Map{{"type", "object"}}}})));
    const auto first = mesh.ask<EntryPage>(0, ListAsk{"", "", 2, true}).value();
    CHECK((first.more && first.last == "strict/k" && first.entries.at(0).key == "z"));
    CHECK(mesh.keys(0, {"", first.last, 2, true}) == Keys{std::string(policy_key), "n"});
    CHECK(mesh.keys(0, {"b/", "", 9, true}) == Keys{"b/2", "b/1"});
    const auto bare = mesh.ask<EntryPage>(0, ListAsk{"", "", 9, false, true}).value().entries;
    CHECK(bare.size() == 7);
    for (const Entry& each : bare) {
        CHECK((each.values.empty() && each.sum == 0));
        CHECK(each.version == mesh.entry(0, each.key).version);
    }
}

}  // namespace
}  // namespace starling::node::expiry_test
