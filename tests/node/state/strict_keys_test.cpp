// Strict keys: what every node shows of them, and what happens when nodes and links fail.
#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <array>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node::strict_keys_test {
namespace {

using namespace std::chrono_literals;

using Map = Value::Map;

Value rules(const std::string& prefix, bool strict) {
    return Map{{"records", Map{{prefix, Map{{"strict", strict}}}}}};
}

struct Mesh : Village {
    explicit Mesh(std::size_t nodes = 3) : Village(nodes), size(nodes) {
        REQUIRE(run_until([&] {
            for (std::size_t i = 0; i < size; ++i) {
                if (!node(i).ready()) return false;
            }
            return true;
        }));
        REQUIRE(apply(rules("stock/", true)));
    }

    Result<Written> apply(const Value& policy) { return write(0, policy_replacement(policy)); }

    static WriteAsk asks(std::size_t index, WriteStep step, const std::string& id = {}) {
        WriteAsk ask;
        ask.options.agent = "agent-" + std::to_string(index);
        ask.options.reason = "because";
        ask.options.id = id;
        ask.steps.push_back(std::move(step));
        return ask;
    }

    Result<Written> write(std::size_t index, WriteStep step, const std::string& id = {}) {
        return ask<Written>(index, asks(index, std::move(step), id));
    }

    Result<Written> write_if(std::size_t index, WriteStep step, const std::string& version) {
        step.if_version = version;
        return write(index, std::move(step));
    }

    // Null when there is none.
    Entry entry(std::size_t index, const std::string& key) {
        const auto page = ask<EntryPage>(index, GetAsk{key, std::nullopt});
        REQUIRE(page);
        CHECK(page->entries.size() <= 1);
        return page->entries.empty() ? Entry{} : page->entries.front();
    }

    Value value(std::size_t index, const std::string& key) { return entry(index, key).value(); }

    std::size_t size;
};

TEST_CASE("a strict value is the same at every node, with its author and version",
          "[node][strict]") {
    Mesh mesh;
    const auto written = mesh.write(1, WriteStep::set("stock/a", 5));
    REQUIRE(written);
    CHECK(mesh.value(1, "stock/a") == Value(5));
    mesh.run(10ms);
    for (std::size_t node = 0; node < 3; ++node) {
        const Entry entry = mesh.entry(node, "stock/a");
        CHECK(entry.value() == Value(5));
        CHECK(entry.type == KeyType::strict);
        CHECK(entry.version == written->version);
        CHECK(entry.agent == "agent-1");
        CHECK(entry.reason == "because");
    }
    REQUIRE(mesh.write(2, WriteStep::del("stock/a")));
    CHECK(mesh.entry(2, "stock/a").version.empty());
    CHECK(mesh.write(2, WriteStep::del("stock/a")).error().name == "key_missing");
}

TEST_CASE("only one of two that saw the same version writes", "[node][strict]") {
    Mesh mesh;
    REQUIRE(mesh.write(0, WriteStep::set("stock/a", 5)));
    mesh.run(10ms);
    const std::string seen = mesh.entry(1, "stock/a").version;
    REQUIRE(mesh.write_if(2, WriteStep::set("stock/a", 4), seen));
    const auto late = mesh.write_if(1, WriteStep::set("stock/a", 3), seen);
    REQUIRE_FALSE(late);
    CHECK(late.error().name == "conflict");
    CHECK(late.error().message.find("agent-2") != std::string::npos);
    CHECK(late.error().message.find("because") != std::string::npos);
    CHECK(mesh.value(1, "stock/a") == Value(4));  // whoever is refused reads why
    CHECK(mesh.write_if(1, WriteStep::set("stock/new", 1), ""));
    CHECK_FALSE(mesh.write_if(0, WriteStep::set("stock/new", 2), ""));
}

TEST_CASE("patches of all nodes at once are all there", "[node][strict]") {
    Mesh mesh;
    std::vector<CallId> calls;
    for (std::size_t i = 0; i < 12; ++i) {
        const Value patch = Map{{"field-" + std::to_string(i), static_cast<int>(i)}};
        calls.push_back(mesh.call(i % 3, Mesh::asks(i % 3, WriteStep::patch("stock/a", patch))));
    }
    for (const CallId call : calls) CHECK(mesh.answer<Written>(call));
    mesh.run(1s);
    for (std::size_t node = 0; node < 3; ++node) {
        const Value value = mesh.value(node, "stock/a");
        REQUIRE(value.as<Map>() != nullptr);
        CHECK(value.as<Map>()->size() == 12);
    }
}

TEST_CASE("a patch whose condition does not hold changes nothing", "[node][strict]") {
    Mesh mesh;
    for (const std::string key : {"stock/a", "note/a"}) {
        REQUIRE(mesh.write(0, WriteStep::set(key, Map{{"left", 6}})));
        mesh.run(10ms);
        WriteStep step = WriteStep::patch(key, Map{{"left", 5}});
        step.condition = ".left < 6";
        CHECK(mesh.write(1, step).error().name == "condition_false");
        step.condition = ".left == 6";
        CHECK(mesh.write(1, step));
        CHECK(mesh.value(1, key) == Value(Map{{"left", 5}}));
        for (const char* malformed : {"left", ".left = 5", ""}) {
            step.condition = malformed;
            const auto refused = mesh.write(1, step);
            REQUIRE_FALSE(refused);
            CHECK(refused.error().code == ErrorCode::invalid);
            CHECK(refused.error().name == "condition_malformed");
        }
    }
}

TEST_CASE("a write under an id happens once, and stands for one content", "[node][strict]") {
    Mesh mesh;
    REQUIRE(mesh.write(0, WriteStep::set("stock/a", 5), "one"));
    REQUIRE(mesh.write(1, WriteStep::set("stock/a", 7)));
    REQUIRE(mesh.write(2, WriteStep::set("stock/a", 5), "one"));
    mesh.run(10ms);
    CHECK(mesh.value(0, "stock/a") == Value(7));
    CHECK(mesh.write(1, WriteStep::set("stock/a", 6), "one").error().name == "id_differs");
    CHECK(mesh.write(1, WriteStep::set("stock/b", 6), "one"));
}

TEST_CASE("a repeated write returns the version that it made, also after a restart",
          "[node][strict]") {
    Mesh mesh;
    const WriteStep step =
        GENERATE(WriteStep::set("stock/a", 5), WriteStep::del("stock/a"),
                 WriteStep::patch("stock/a", Map{{"left", 1}}),
                 WriteStep::set("stock/a", std::numeric_limits<double>::quiet_NaN()));
    REQUIRE(mesh.write(0, WriteStep::set("stock/a", 1)));
    const auto first = mesh.write(0, step, "one");
    REQUIRE(first);
    REQUIRE(mesh.write(1, WriteStep::set("stock/a", 7)));
    mesh.run(10ms);
    mesh.kill(2);
    mesh.start(2);
    mesh.run(1s);
    for (std::size_t node = 0; node < 3; ++node) {
        CHECK(mesh.write(node, step, "one").value().version == first->version);
    }
    CHECK(mesh.value(0, "stock/a") == Value(7));
}

// The voters remember the id and respond with their newest record; this node has no copy yet.
TEST_CASE("a retry that finds a later write returns its own version", "[node][strict]") {
    Mesh mesh;
    const WriteStep later = GENERATE(WriteStep::del("stock/a"), WriteStep::set("stock/a", 7));
    const WriteStep step = WriteStep::set("stock/a", 5);
    mesh.starved = {2};
    const auto first = mesh.write(0, step, "one");
    REQUIRE(first);
    REQUIRE(mesh.write(1, later));
    for (int retry = 0; retry < 2; ++retry) {
        const auto again = mesh.write(2, step, "one");
        REQUIRE(again);
        CHECK(again->version == first->version);
    }
    CHECK(mesh.value(2, "stock/a") == later.value);
}

TEST_CASE("an id that two nodes used for different versions hides neither", "[node][strict]") {
    Mesh mesh;
    mesh.starved = {2};
    const auto first = mesh.write(0, WriteStep::set("stock/a", 5), "one");
    REQUIRE(first);
    WriteStep step = WriteStep::set("stock/a", 6);
    step.if_version = first->version;
    mesh.starved = {0, 2};
    REQUIRE(mesh.write(2, step, "one"));
    CHECK(mesh.ask<EntryPage>(0, LatestAsk{"stock/a", 1s}).value().entries.at(0).value() ==
          Value(6));
}

TEST_CASE("of two writes of one id that meet at the voters one counts", "[node][strict]") {
    Mesh mesh;
    const CallId first = mesh.call(0, Mesh::asks(0, WriteStep::set("stock/a", 5), "order-1"));
    const CallId other = mesh.call(1, Mesh::asks(1, WriteStep::set("stock/a", 6), "order-1"));
    const auto one = mesh.answer<Written>(first);
    const auto two = mesh.answer<Written>(other);
    CHECK(one.has_value() != two.has_value());
    CHECK((one ? two : one).error().name == "id_differs");
    CHECK(mesh.value(0, "stock/a") == Value(one ? 5 : 6));
}

TEST_CASE("a write that was refused may be tried again under its id", "[node][strict]") {
    Mesh mesh;
    REQUIRE(mesh.write(0, WriteStep::set("stock/a", 5)));
    mesh.run(10ms);
    WriteStep step = WriteStep::set("stock/a", 6);
    step.if_version = "7";
    for (int i = 0; i < 3; ++i) CHECK(mesh.write(1, step, "one").error().name == "conflict");
    step.if_version = mesh.entry(1, "stock/a").version;
    CHECK(mesh.write(1, step, "one"));
    CHECK(mesh.value(1, "stock/a") == Value(6));
}

TEST_CASE("without a majority a strict write is refused, and a shared one goes on",
          "[node][strict]") {
    Mesh mesh;
    REQUIRE(mesh.write(0, WriteStep::set("stock/a", 5)));
    mesh.run(10ms);
    mesh.kill(1);
    mesh.kill(2);
    mesh.run(10s);
    const auto refused = mesh.write(0, WriteStep::set("stock/a", 6));
    REQUIRE_FALSE(refused);
    CHECK(refused.error().code == ErrorCode::no_quorum);
    CHECK(mesh.value(0, "stock/a") == Value(5));
    CHECK(mesh.write(0, WriteStep::set("note/a", 6)));
}

TEST_CASE("an agreed value reaches every node though the one that agreed died", "[node][strict]") {
    for (const auto before : {1ms, 2ms, 3ms, 4ms, 5ms}) {
        Mesh mesh;
        REQUIRE(mesh.write(2, WriteStep::set("stock/a", 5)));
        mesh.run(10ms);
        mesh.call(2, Mesh::asks(2, WriteStep::set("stock/a", 6)));
        mesh.run(before);
        mesh.kill(2);
        mesh.run(8s);
        const Entry one = mesh.entry(0, "stock/a");
        INFO("killed after " << before.count() << " ms: " << *one.value().as<std::int64_t>());
        CHECK(mesh.entry(1, "stock/a").version == one.version);
        REQUIRE(mesh.write_if(0, WriteStep::set("stock/a", 9), one.version));
    }
}

TEST_CASE("an accepted value is replicated after an outage that outlasts the voters' first read",
          "[node][strict]") {
    Mesh mesh;
    mesh.lost = {Kind::accepted, Kind::read_ok};
    REQUIRE_FALSE(mesh.write(2, WriteStep::set("stock/a", 6)));
    mesh.run(15s);
    mesh.lost.clear();
    mesh.run(8s);
    for (std::size_t i = 0; i < mesh.size; ++i) CHECK(mesh.value(i, "stock/a") == Value(6));
}

TEST_CASE("the history of a strict key has each change with its version", "[node][strict]") {
    Mesh mesh;
    std::vector<std::string> versions;
    for (int i = 0; i < 4; ++i) {
        const auto written =
            mesh.write(static_cast<std::size_t>(i) % 3, WriteStep::set("stock/a", i));
        REQUIRE(written);
        versions.insert(versions.begin(), written->version);
        mesh.run(10ms);
    }
    REQUIRE(mesh.write(0, WriteStep::del("stock/a")));
    mesh.run(10ms);
    const auto page = mesh.ask<HistoryPage>(1, HistoryAsk{"stock/a", {}, 32});
    REQUIRE(page);
    REQUIRE(page->changes.size() == 5);
    CHECK(page->changes[0].action == WriteAction::erase);
    for (std::size_t i = 0; i < 4; ++i) {
        CHECK(page->changes[i + 1].version == versions[i]);
        CHECK(page->changes[i + 1].value == Value(static_cast<int>(3 - i)));
    }
}

TEST_CASE("a policy is checked before anybody agrees on it", "[node][policy]") {
    Mesh mesh;
    REQUIRE(mesh.write(0, WriteStep::set("note/a", 1)));
    CHECK(mesh.apply(rules("note/", true)).error().name == "prefix_in_use");
    REQUIRE(mesh.write(0, WriteStep::del("note/a")));
    CHECK(mesh.apply(rules("note/", true)));
    for (const Value& wrong :
         {Value(5), Value(Map{{"record", Map()}}), rules("/note", true), rules("starling/x", true),
          Value(Map{{"records", Map{{"note/", Map{{"strict", 1}}}}}}),
          Value(Map{{"records", Map{{"note/", Map{{"strikt", true}}}}}})}) {
        CHECK(mesh.apply(wrong).error().name == "policy_malformed");
    }
    const auto page = mesh.ask<EntryPage>(1, ListAsk{});
    REQUIRE(page);
    CHECK(page->entries.size() == 1);  // the policy
}

TEST_CASE("the longest prefix says whether a key is strict", "[node][policy]") {
    const auto policy = Policy::parse(Map{{"records", Map{{"a/", Map{{"strict", true}}},
                                                          {"a/b/", Map{{"strict", false}}},
                                                          {"a/b/c", Map{{"strict", true}}}}}});
    REQUIRE(policy);
    for (const char* key : {"a/x", "a/bb", "a/b/c", "a/b/cd", "starling/policy"}) {
        CHECK(needs_voters(policy->storage_of(key)));
    }
    for (const char* key : {"a/b/x", "b/a/x", "a", "starling"})
        CHECK_FALSE(needs_voters(policy->storage_of(key)));
}

TEST_CASE("a strict value comes behind what its writer had seen, or says so", "[node][strict]") {
    Mesh mesh;
    mesh.starved = {1, 2};
    REQUIRE(mesh.write(0, WriteStep::set("fact/a", 1)));
    REQUIRE(mesh.write(0, WriteStep::set("stock/a", 5)));
    mesh.run(2s);
    CHECK(mesh.entry(1, "stock/a").value() == Value(5));
    CHECK(mesh.entry(1, "stock/a").behind);
    CHECK_FALSE(mesh.entry(0, "stock/a").behind);
    mesh.starved.clear();
    mesh.run(6s);
    CHECK(mesh.entry(1, "fact/a").value() == Value(1));
    CHECK_FALSE(mesh.entry(1, "stock/a").behind);
}

TEST_CASE("the home of a key waits for what the writer had seen", "[node][strict]") {
    const std::size_t writer = GENERATE(0U, 1U, 2U);
    Mesh mesh;
    for (std::size_t turn = 0; turn < 60; ++turn) {  // rivals: their edits go to the home
        mesh.call(turn % 3, Mesh::asks(turn % 3, WriteStep::set("stock/a", turn)));
        mesh.run(1ms);
    }
    mesh.run(200ms);
    mesh.starved = {0, 1, 2};
    REQUIRE(mesh.write(writer, WriteStep::set("fact/a", 1)));
    mesh.run(5ms);
    mesh.starved.clear();
    mesh.call(writer, Mesh::asks(writer, WriteStep::set("stock/a", "see fact/a")));
    const auto entries = [&](std::size_t node, const std::string& key) {
        return mesh.ask<EntryPage>(node, GetAsk{key, {}}).value().entries;
    };
    for (const std::size_t node : {0U, 1U, 2U}) {
        REQUIRE(mesh.run_until(
            [&] { return entries(node, "stock/a").at(0).value() == Value("see fact/a"); }));
        CHECK(entries(node, "fact/a").size() == 1);
    }
}

TEST_CASE("the latest value is that of the majority, whatever copies came", "[node][strict]") {
    Mesh mesh;
    const LatestAsk latest{"stock/a", 1s};
    CHECK(mesh.ask<EntryPage>(1, latest).value().entries.empty());
    mesh.starved = {1};
    REQUIRE(mesh.write(0, WriteStep::set("stock/a", 5)));
    CHECK(mesh.ask<EntryPage>(1, GetAsk{"stock/a", {}}).value().entries.empty());
    CHECK(mesh.ask<EntryPage>(1, latest).value().entries.at(0).value() == Value(5));
    REQUIRE(mesh.write(0, WriteStep::del("stock/a")));
    CHECK(mesh.ask<EntryPage>(1, latest).value().entries.empty());
    CHECK(mesh.ask<EntryPage>(1, LatestAsk{"fact/a", 1s}).error().name == "key_not_strict");
    mesh.kill(0);
    mesh.kill(2);
    CHECK(mesh.ask<EntryPage>(1, latest).error().name == "no_quorum");
}

// The links of node 2 are slow, and all nodes count their requests to read.
struct SlowMesh : Mesh {
    explicit SlowMesh(Duration one_way) {
        delays = [this, one_way](std::size_t from, std::size_t to, Kind kind) -> Duration {
            if ((from == 2) == (to == 2)) return {};
            return one_way + (kind == slowest ? 2s : 0s);
        };
        run(10s);
        drops = [this](std::size_t, std::size_t to, Kind kind) {
            reads.at(to) += kind == Kind::read ? 1U : 0U;
            return false;
        };
    }

    std::optional<Kind> slowest;
    std::array<std::size_t, 3> reads{};  // by receiver
};

TEST_CASE("voters do not read a long value whose replica is on a slow link", "[node][strict]") {
    SlowMesh mesh(75ms);
    mesh.slowest = Kind::batches;
    const Value value(std::string(3000, 'x'));
    REQUIRE(mesh.write(2, WriteStep::set("stock/a", value)));
    mesh.run(6s);
    CHECK(mesh.reads.at(2) == 0);
    CHECK(mesh.value(0, "stock/a") == value);

    mesh.starved = {0, 1};
    const Value next(std::string(3000, 'y'));
    REQUIRE(mesh.write(2, WriteStep::set("stock/a", next)));
    mesh.kill(2);
    mesh.starved.clear();
    mesh.run(6s);
    CHECK(mesh.value(0, "stock/a") == next);
}

TEST_CASE("a voter does not read a key while its own write is in flight", "[node][strict]") {
    SlowMesh mesh(1ms);
    mesh.slowest = Kind::accepted;
    std::size_t reads = 0;
    mesh.drops = [&](std::size_t from, std::size_t, Kind kind) {
        reads += from == 2 && kind == Kind::read ? 1U : 0U;
        return from != 2 && kind == Kind::read;  // the other voters would finish the write
    };
    REQUIRE(mesh.write(2, WriteStep::set("stock/a", 5)));
    CHECK(reads == 0);
}

TEST_CASE("a read is repeated only to the voters that have not responded", "[node][strict]") {
    SlowMesh mesh(1ms);
    mesh.slowest = Kind::read_ok;
    REQUIRE(mesh.ask<EntryPage>(2, LatestAsk{"stock/a", 4s}));
    CHECK(mesh.reads.at(0) > 1);
    CHECK(mesh.reads.at(2) == 1);
}

}  // namespace
}  // namespace starling::node::strict_keys_test
