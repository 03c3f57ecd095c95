// Values that a node keeps only on its disk: those of keys under a rule, and of idle registers.
#include "node/calls/agreement.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/calls/recovery.hpp"
#include "node/calls/transfer.hpp"
#include "quorum/idle_values.hpp"
#include "tests/node/large_value_mesh.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::node::disk_values_test {
namespace {

using namespace std::chrono_literals;
using large_values_test::large;
using large_values_test::LargeMesh;
using large_values_test::must;
using large_values_test::refusal;
using Map = Value::Map;

Map document(char letter, std::size_t bytes = 5000) {
    return {{"text", large(letter, bytes)}, {"state", "new"}};
}

Map rule_for_docs(const Map& rule) {
    return {{"records", Map{{"doc/", rule}}}};
}

struct DiskMesh : LargeMesh {
    explicit DiskMesh(std::size_t count) : LargeMesh(count) {
        apply(rule_for_docs({{"storage", "disk"}}));
    }

    // A node keeps in memory what the rows of this table hold.
    std::size_t longest_row(std::size_t index) {
        std::size_t longest = 0;
        shelf(index).scan(Table::values, [&](ByteView, ByteView value) {
            longest = std::max(longest, value.size());
        });
        return longest;
    }
};

TEST_CASE("a value on disk is read by every node, and is in no node's memory", "[disk_values]") {
    const std::string key = GENERATE("doc/1", "langgraph/threads/1/0");
    DiskMesh mesh(3);
    must(mesh.write(0, WriteStep::set(key, document('a'))));
    must(mesh.write(0, WriteStep::set("doc/short", document('b', 100))));
    mesh.run(100ms);
    for (std::size_t i = 0; i < 3; ++i) {
        CHECK(mesh.pieces(i) == 1);
        CHECK(mesh.longest_row(i) < 1000);
        mesh.restart(i);
        CHECK(mesh.shows(i, key, document('a')));
    }
    must(mesh.write(0, WriteStep::set("other", document('c'))));
    CHECK(mesh.pieces(0) == 1);
}

TEST_CASE("patches and conditions see a value on disk, also after its rule has gone",
          "[disk_values]") {
    DiskMesh mesh(3);
    must(mesh.write(0, WriteStep::set("doc/1", document('a'))));
    const bool has_rule = GENERATE(true, false);
    if (!has_rule) mesh.apply(Map{});
    mesh.run(100ms);
    WriteStep patch = WriteStep::patch("doc/1", Map{{"state", "read"}});
    patch.condition = R"(.state == "old")";
    CHECK(refusal(mesh.write(1, patch)).name == "condition_false");
    patch.condition = R"(.state == "new")";
    must(mesh.write(1, patch));
    mesh.run(100ms);
    CHECK(mesh.shows(2, "doc/1", Map{{"text", large('a', 5000)}, {"state", "read"}}));
    CHECK(mesh.longest_row(2) > 5000);  // so that concurrent patches merge
    must(mesh.write(1, WriteStep::set("doc/1", document('b'))));
    mesh.run(100ms);
    CHECK((mesh.longest_row(2) < 1000) == has_rule);
}

TEST_CASE("patches of a value on disk that wait together all apply, in order", "[disk_values]") {
    DiskMesh mesh(3);
    Map expected = document('a');
    std::vector<CallId> calls{mesh.call(0, WriteAsk{{WriteStep::set("doc/1", expected)}})};
    for (int number = 0; number < 8; ++number) {
        const Map patch{{std::to_string(number), true}, {"last", number}};
        calls.push_back(mesh.call(0, WriteAsk{{WriteStep::patch("doc/1", patch)}}));
        for (const auto& [name, value] : patch) expected[name] = value;
    }
    for (const CallId call : calls) must(mesh.answer<Written>(call));
    CHECK(mesh.shows(0, "doc/1", expected));
    mesh.skip(limits::blob_pinned + 1min);
    mesh.run(11s);
    for (std::size_t i = 0; i < 3; ++i) CHECK(mesh.pieces(i) == 0);
}

TEST_CASE("a patch of a value that no reachable node has changes nothing", "[disk_values]") {
    DiskMesh mesh(3);
    const std::size_t lacking = mesh.strand(0, WriteStep::set("doc/1", document('a')));
    const Error error = refusal(mesh.write(lacking, WriteStep::patch("doc/1", Map{{"n", 1}})));
    CHECK(error.name == "value_unavailable");
    CHECK(error.changed == Changed::no);
    CHECK(mesh.shows(0, "doc/1", document('a')));
}

TEST_CASE("an import puts values on disk, and can be repeated", "[disk_values]") {
    DiskMesh mesh(1);
    const ImportAsk ask{{KeyRecord{.key = "doc/1", .value = document('a')}}};
    CHECK(must(mesh.ask<ImportProgress>(0, ask)).written == 1);
    CHECK(mesh.longest_row(0) < 1000);
    CHECK(must(mesh.ask<ImportProgress>(0, ask)).unchanged == 1);
}

TEST_CASE("a full pool of values refuses more, until keys are deleted", "[disk_values]") {
    DiskMesh mesh(1);
    Map policy = rule_for_docs({{"storage", "disk"}});
    policy["storage"] = Map{{"values", "1M"}};
    mesh.apply(policy);
    const auto store = [&](char letter) {
        return mesh.write(0,
                          WriteStep::set("doc/" + std::string(1, letter), large(letter, 60'000)));
    };
    for (char letter = 'a'; letter < 'a' + 17; ++letter) must(store(letter));
    CHECK(refusal(store('z')).name == "large_values_full");
    must(mesh.write(0, WriteStep::del("doc/a")));
    mesh.run(limits::blob_grace + 11s);
    must(store('z'));
}

TEST_CASE("a pool of values that refuses a key shows in doctor, and stops no event",
          "[disk_values]") {
    DiskMesh mesh(1);
    mesh.apply(Map{{"storage", Map{{"values", "1M"}}}});
    must(mesh.write(0, WriteStep::set("first", large('a', 700'000))));
    CHECK(refusal(mesh.write(0, WriteStep::set("second", large('b', 700'000)))).name ==
          "large_values_full");
    const Diagnosis diagnosis = must(mesh.ask<Diagnosis>(0, DiagnoseAsk{}));
    CHECK(std::ranges::count(diagnosis.findings, "values_full", &Finding::name) == 1);
    must(mesh.write(0, WriteStep::publish({.type = "scan", .data = large('c', 700'000)})));
}

TEST_CASE("storage on disk is refused beside rules that read values", "[disk_values]") {
    const Map rule = GENERATE(Map{{"storage", "tape"}}, Map{{"storage", "disk"}, {"strict", true}},
                              Map{{"storage", "disk"}, {"conflicts", Map{{"merge", "union"}}}},
                              Map{{"storage", "disk"}, {"conflicts", Map{{"escalate", "human"}}}});
    CHECK_THAT(refusal(Policy::parse(rule_for_docs(rule))).message,
               Catch::StartsWith("records.doc/.storage: "));
}

// Its voters hold more in registers than they cache.
struct IdleMesh : LargeMesh {
    static constexpr std::size_t value_bytes = 60'000;
    static constexpr std::size_t count = quorum::IdleValues::cache_bytes / value_bytes + 20;

    IdleMesh() : LargeMesh(3) {
        for (std::size_t number = 0; number < count; ++number) store(number);
    }

    static Value value_of(std::size_t number) {
        return std::to_string(number) + std::string(value_bytes, 'x');
    }

    void store(std::size_t number) {
        must(ask<RegisterState>(0, RegisterCasAsk{std::to_string(number), value_of(number)}));
    }

    bool has_all(std::size_t index) {
        for (std::size_t number = 0; number < count; ++number) {
            const auto read = ask<RegisterState>(index, RegisterGetAsk{std::to_string(number), 5s});
            if (must(read).value != value_of(number)) return false;
        }
        return true;
    }
};

TEST_CASE("a voter reads an idle register from its disk, and a recent one from memory",
          "[disk_values][bulk]") {
    IdleMesh mesh;
    const auto fetches_for = [&](std::size_t number) {
        const std::size_t before = mesh.fetched;
        const RegisterGetAsk get{std::to_string(number), 5s};
        CHECK((must(mesh.ask<RegisterState>(1, get)).value == IdleMesh::value_of(number)));
        mesh.run(10ms);
        return mesh.fetched - before;
    };
    CHECK(fetches_for(IdleMesh::count - 1) == 0);
    CHECK(fetches_for(0) > 0);
    CHECK(fetches_for(0) == 0);
    mesh.store(1);
    for (std::size_t i = 0; i < 3; ++i) mesh.restart(i);
    CHECK(mesh.has_all(2));
}

TEST_CASE("a forced recovery keeps the values of idle registers", "[disk_values][bulk]") {
    IdleMesh mesh;
    mesh.kill(1);
    mesh.kill(2);
    mesh.run(10s);
    CHECK(must(mesh.ask<RecoveryReport>(0, RecoverAsk{true})).recovered);
    CHECK(mesh.has_all(0));
}

TEST_CASE("a voter whose disk was put back salvages its idle registers", "[disk_values][bulk]") {
    IdleMesh mesh;
    mesh.run(5s);
    mesh.keep_shelf(2);
    mesh.store(IdleMesh::count);
    mesh.run(5s);
    mesh.kill(2);
    mesh.put_shelf_back(2);
    mesh.start(2);
    REQUIRE(mesh.run_until([&] { return mesh.rows(2, Table::salvage) > 0; }));
    CHECK(mesh.traced(Event::disk_put_back) > 0);
    std::size_t whole = 0;
    mesh.shelf(2).scan(Table::salvage, [&](ByteView, ByteView record) {
        whole += record.size() > IdleMesh::value_bytes ? 1U : 0U;
    });
    CHECK(whole == IdleMesh::count);
}

}  // namespace
}  // namespace starling::node::disk_values_test
