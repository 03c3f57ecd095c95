// Who holds the values on disk: what a departure hands over, and what readers see of a lost one.
#include "features/scan/calls.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/calls/listings.hpp"
#include "node/calls/members.hpp"
#include "node/calls/removals.hpp"
#include "node/calls/transfer.hpp"
#include "tests/node/large_value_mesh.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <optional>
#include <string>

namespace starling::node::held_values_test {
namespace {

using namespace std::chrono_literals;
using large_values_test::large;
using large_values_test::LargeMesh;
using large_values_test::must;
using large_values_test::refusal;
using Map = Value::Map;

constexpr std::size_t leaver = 3;

Value rule_for(const std::string& prefix, const Map& rule) {
    return Map{{"records", Map{{prefix, rule}}}};
}

struct Archive : LargeMesh {
    Archive() : LargeMesh(4) {
        queues_behind_hello = true;
        run(1s);
        apply(rule_for("doc/", {{"storage", "disk"}}));
    }

    // Afterwards all nodes have the reference, and only those with a piece have the value.
    void write_without_copies(std::size_t writer, std::optional<std::size_t> keeper = {}) {
        drops = [keeper](std::size_t, std::size_t to, Kind kind) {
            return kind == Kind::blob_piece && to != keeper;
        };
        must(write(writer, WriteStep::set("doc/1", large('a', 5000))));
        run(5s);
    }

    void make_ephemeral(std::size_t index) {
        kill(index);
        ephemeral = 10min;
        replace(index);
        REQUIRE(is_ready_soon(index));
        run(1s);
    }

    std::optional<Finding> finding(std::size_t index, const std::string& name) {
        const Diagnosis diagnosis = must(ask<Diagnosis>(index, DiagnoseAsk{}));
        const auto found = std::ranges::find(diagnosis.findings, name, &Finding::name);
        return found == diagnosis.findings.end() ? std::nullopt : std::optional(*found);
    }

    void cut_off(std::size_t index) {
        drops = [index](std::size_t from, std::size_t to, Kind) {
            return (from == index) != (to == index);
        };
    }
};

TEST_CASE("a node leaves only when another has its values, whoever wrote them", "[held_values]") {
    Archive mesh;
    const std::size_t writer = GENERATE(true, false) ? leaver : 2;
    mesh.write_without_copies(writer, leaver);
    if (writer != leaver) mesh.kill(writer);
    const Error error = refusal(mesh.ask<Done>(leaver, LeaveForeverAsk{5s}));
    CHECK(error.changed == Changed::no);
    CHECK_THAT(error.message, Catch::Contains("1 of this node's large values"));
    must(mesh.write(leaver, WriteStep::set("still", "a member")));

    mesh.drops = {};
    must(mesh.ask<Done>(leaver, LeaveForeverAsk{15s}));
    mesh.kill(leaver);
    CHECK(mesh.shows(0, "doc/1", large('a', 5000)));
}

TEST_CASE("the copy of an ephemeral node does not let another node leave", "[held_values]") {
    Archive mesh;
    mesh.make_ephemeral(leaver);
    mesh.write_without_copies(2, leaver);
    CHECK(refusal(mesh.ask<Done>(2, LeaveForeverAsk{15s})).changed == Changed::no);
    CHECK(mesh.traced(Event::values_not_handed_over) == 1);
}

TEST_CASE("an ephemeral node hands over its values when it stops, or says so", "[held_values]") {
    Archive mesh;
    mesh.make_ephemeral(leaver);
    mesh.write_without_copies(leaver);
    const bool can_copy = GENERATE(true, false);
    if (can_copy) mesh.drops = {};
    must(mesh.ask<Done>(leaver, StopAsk{10s}));
    mesh.kill(leaver);
    CHECK(mesh.traced(Event::values_not_handed_over) == (can_copy ? 0U : 1U));
    if (can_copy) CHECK(mesh.shows(0, "doc/1", large('a', 5000)));
}

TEST_CASE("listings and doctor name a value that no node has, until it is back", "[held_values]") {
    Archive mesh;
    must(mesh.write(0, WriteStep::set("doc/2", large('b', 5000))));
    mesh.write_without_copies(leaver);
    const auto check = [](const std::vector<Entry>& entries) {
        REQUIRE(entries.size() == 2);
        CHECK((entries[0].unavailable && entries[0].value().is_null()));
        CHECK((!entries[1].unavailable && entries[1].value() == large('b', 5000)));
    };
    check(must(mesh.ask<EntryPage>(0, ListAsk{"doc/", "", 10})).entries);
    check(must(mesh.ask<PrefixPage>(0, PrefixesAsk{{.prefix = "doc/"}})).entries);
    check(must(mesh.ask<ScanPage>(0, ScanAsk{.max = 1000, .with_values = true})).entries);
    CHECK(refusal(mesh.get(0, "doc/1")).name == "value_unavailable");
    const auto found = mesh.finding(0, "value_missing");
    REQUIRE(found);
    CHECK(found->message == "no node holds 1 value, such as 'doc/1'");

    mesh.drops = {};
    mesh.run(2100ms);  // the requests whose answers were lost time out
    CHECK_FALSE(mesh.finding(1, "value_missing"));
    CHECK_FALSE(must(mesh.ask<EntryPage>(2, ListAsk{"doc/", "", 10})).entries.at(0).unavailable);
}

TEST_CASE("no reader shows a stored key under a volatile prefix, but doctor", "[held_values]") {
    Archive mesh;
    mesh.cut_off(leaver);
    must(mesh.write(leaver, WriteStep::set("pose/a", 1)));
    must(mesh.write(leaver, WriteStep::insert("pose/b", 1)));
    mesh.run(10s);
    mesh.apply(rule_for("pose/", {{"volatile", true}, {"ttl", "2s"}}));
    mesh.drops = {};
    mesh.run(20s);
    CHECK(must(mesh.ask<EntryPage>(0, ListAsk{"pose/", "", 10})).entries.empty());
    CHECK(must(mesh.ask<ScanPage>(0, ScanAsk{.max = 1000})).rows.empty());
    CHECK(must(mesh.ask<KeyRecordPage>(0, ExportAsk{})).records.empty());
    const auto found = mesh.finding(0, "key_hidden");
    REQUIRE(found);
    CHECK_THAT(found->message, Catch::Contains("2 stored keys, such as 'pose/a'"));
}

TEST_CASE("concurrent changes of a value on disk merge, unless memory is short", "[held_values]") {
    Archive mesh;
    Map document{{"text", large('a', 5000)}};
    must(mesh.write(0, WriteStep::set("doc/1", document)));
    mesh.run(1s);
    const bool is_short = GENERATE(false, true);
    if (is_short) mesh.set_health(0, {.memory_used = 80 << 20, .memory_allowed = 100 << 20});
    mesh.cut_off(leaver);
    must(mesh.write(0, WriteStep::patch("doc/1", Map{{"tagged", true}})));
    document["approved"] = true;
    WriteStep update = WriteStep::set("doc/1", document);
    update.if_version = must(mesh.get(leaver, "doc/1")).entries.at(0).version;
    must(mesh.write(leaver, update));
    mesh.drops = {};
    mesh.run(20s);
    if (!is_short) document["tagged"] = true;
    for (const std::size_t reader : {std::size_t{0}, std::size_t{1}, leaver}) {
        const Entry entry = must(mesh.get(reader, "doc/1")).entries.at(0);
        CHECK(entry.conflicted == is_short);
        CHECK(entry.value() == Value(document));
    }
}

}  // namespace
}  // namespace starling::node::held_values_test
