// Meshes of more than seven nodes, in which a node's neighbours are only some of the members.
#include "gossip/commons.hpp"
#include "gossip/rings.hpp"
#include "node/calls/contracts.hpp"
#include "node/calls/events.hpp"
#include "node/calls/limits.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/recovery.hpp"
#include "node/calls/removals.hpp"
#include "node/calls/state.hpp"
#include "node/calls/work.hpp"
#include "node/links/rollback_marks.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/calling_village.hpp"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

namespace starling::node::large_mesh_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t home = 11;  // the client's node; nodes 0 to 4 are the voters

struct Large : CallingVillage {
    explicit Large(std::uint32_t count) : CallingVillage(count) {
        queues_behind_hello = true;
        const bool has_met_all = run_until([&] { return value(home, StatusAsk{}).alive == count; });
        REQUIRE(has_met_all);
    }
};

struct Twelve : Large {
    Twelve() : Large(12) {
        std::vector<NodeId> ids(12);
        for (std::size_t i = 0; i < ids.size(); ++i) ids[i] = id(i);
        std::ranges::sort(ids);
        const gossip::Rings rings(ids, gossip::Commons::salt_of(certificate_for(0).mesh), 3);
        while (std::ranges::binary_search(rings.neighbours(id(home)), id(far))) --far;
        REQUIRE(far > 4);
        run(3s);
        REQUIRE(run_until([&] { return link_between(home, far) == LinkId{}; }, 40s));
    }

    std::size_t far = home - 1;  // neither a voter nor a neighbour of `home`
};

WriteAsk setting(const Value& value, std::uint32_t copies = 1) {
    WriteAsk ask{{WriteStep::set("plan", value)}};
    ask.options.copies = copies;
    return ask;
}

WriteAsk applying(Duration within) {
    const Value::Map policy{{"voters", Value::Map{{"replace_after", "1s"}}}};
    WriteAsk ask{{policy_replacement(policy)}};
    ask.options.within = within;
    return ask;
}

TEST_CASE("all members acknowledge a policy, a contract and a write", "[node][large_mesh]") {
    const std::uint32_t count = GENERATE(12U, 100U);
    Large mesh(count);
    const BootTime began = mesh.now().boot_time;
    CHECK(mesh.value(home, applying(2s)).copies == count);
    const ContractPushAsk push{{"size", Value::Map{{"type", "integer"}}, "NONE"}};
    CHECK(mesh.value(home, push).copies == count);
    CHECK(mesh.value(home, setting(1, count)).copies == count);
    CHECK(mesh.now().boot_time - began < 1s);
}

TEST_CASE("a write gets its second copy from any member that acknowledges", "[node][large_mesh]") {
    Twelve mesh;
    mesh.drops = [&](std::size_t from, std::size_t, Kind kind) {
        return kind == Kind::copies && from != mesh.far;
    };
    CHECK(mesh.value(home, setting(1, 2)).copies == 2);
}

TEST_CASE("a policy waits for a member until it dies, even if another joins",
          "[node][large_mesh]") {
    Twelve mesh;
    mesh.kill(0);
    mesh.run(1s);
    mesh.starved = {mesh.far};
    const CallId call = mesh.call(home, applying(15s));
    mesh.run(100ms);
    const bool joins = GENERATE(false, true);
    if (joins) mesh.start(0);
    mesh.run(2s);
    CHECK(mesh.answers(call).empty());
    mesh.kill(mesh.far);
    CHECK(mesh.answer<Written>(call).value().copies == (joins ? 11U : 10U));
}

TEST_CASE("a node that is cut off does not report its policy as applied", "[node][large_mesh]") {
    CallingVillage mesh(3);
    mesh.starved = {1, 2};
    const CallId call = mesh.call(0, applying(18s));
    mesh.run(100ms);
    mesh.drops = [](std::size_t from, std::size_t to, Kind) { return (from == 0) != (to == 0); };
    CHECK_FALSE(mesh.answer<Written>(call));
    CHECK(mesh.value(0, StatusAsk{}).dead == 2);
}

TEST_CASE("as_of keeps growing on the side of a partition that lacks peers or a quorum",
          "[node][large_mesh]") {
    const auto sizes = GENERATE(std::pair(2U, 1U), std::pair(3U, 2U), std::pair(12U, 8U));
    const std::size_t last = sizes.first - 1;
    CallingVillage mesh(sizes.first);
    const auto as_of = [&](std::size_t node) {
        return mesh.value(node, GetAsk{"plan", {}}).as_of.value();
    };
    mesh.run(3s);
    mesh.drops = [&](std::size_t from, std::size_t to, Kind) {
        return (from < sizes.second) != (to < sizes.second);
    };
    mesh.run(40s);
    for (std::size_t node = sizes.second; node <= last; ++node) CHECK(as_of(node) >= 39s);
    CHECK((as_of(0) < 5s) == (sizes.second > 1));
    mesh.drops = {};
    mesh.kill(0);  // the village never ends a connection by itself
    mesh.start(0);
    const bool recovers = mesh.run_until([&] { return as_of(last) < 5s; }, 60s);
    CHECK(recovers);
}

TEST_CASE("as_of is unknown at a node that restarts without its peers", "[node][large_mesh]") {
    CallingVillage mesh(3);
    for (const std::size_t node : {0U, 1U, 2U}) mesh.kill(node);
    mesh.start(0);
    mesh.await_ready(0);
    CHECK_FALSE(mesh.value(0, StatusAsk{}).as_of);
}

TEST_CASE("long values stay in all logs while a member lags briefly", "[node][large_mesh]") {
    Twelve mesh;
    const auto logged = [&] {
        std::size_t count = 0;
        for (std::size_t node = 0; node <= home; ++node) {
            mesh.shelf(node).scan(Table::pieces, [&](ByteView, ByteView) { ++count; });
        }
        return count;
    };
    mesh.starved = {mesh.far};
    mesh.value(home, setting(std::string(2000, 'x')));
    mesh.run(12s);
    CHECK(logged() == 11);
    mesh.starved.clear();
    CHECK(mesh.run_until([&] { return logged() == 0; }, 90s));
    CHECK(mesh.traced(Event::snapshot_begun) == 0);
}

TEST_CASE("a missed event is fetched from a member that is not a neighbour", "[node][large_mesh]") {
    Twelve mesh;
    mesh.history_bytes = 64 * 1024;
    for (std::size_t node = 0; node <= home; ++node) mesh.kill(node);
    for (std::size_t node = 0; node < home; ++node) mesh.start(node);
    mesh.run(3s);
    mesh.value(0, WriteAsk{{WriteStep::publish({.type = "log.raw", .data = "rare"})}});
    for (int i = 0; i < 100; ++i) {
        mesh.value(0, setting(std::string(900, 'x')));
        mesh.run(2ms);
    }
    mesh.run(100ms);
    mesh.drops = [&](std::size_t, std::size_t to, Kind kind) {
        return kind == Kind::events_wanted && to != mesh.far;
    };
    mesh.start(home);
    REQUIRE(mesh.run_until([&] { return mesh.traced(Event::events_came) > 0; }, 60s));
    CHECK(mesh.value(home, EventsAsk{{.type = "log.raw", .since_ms = 0}}).events.size() == 1);
}

TEST_CASE("a forced recovery hears from every survivor", "[node][large_mesh]") {
    const std::uint32_t count = GENERATE(12U, 70U);
    Large mesh(count);
    for (const std::size_t voter : {0U, 1U, 2U}) mesh.kill(voter);
    std::set<std::size_t> heard;
    mesh.drops = [&](std::size_t from, std::size_t, Kind kind) {
        if (kind == Kind::salvage_given) heard.insert(from);
        return false;
    };
    CHECK(mesh.value(home, RecoverAsk{true}).recovered);
    CHECK(heard.size() == count - 4);
}

TEST_CASE("the last few members find all others dead", "[node][large_mesh]") {
    const std::uint32_t survivors = GENERATE(1U, 3U);
    Large mesh(20);
    for (std::size_t node = survivors; node < 20; ++node) mesh.kill(node);
    mesh.run(20s);
    CHECK(mesh.value(0, StatusAsk{}).alive == survivors);
}

TEST_CASE("a survivor restarts and recovers a mesh whose machines are gone", "[node][large_mesh]") {
    const std::uint32_t survivors = GENERATE(1U, 3U);
    Large mesh(20);
    mesh.run(3s);
    mesh.dials_time_out = true;
    for (std::size_t node = 0; node < 20; ++node) mesh.kill(node);
    for (std::size_t node = home; node < home + survivors; ++node) mesh.start(node);
    mesh.run(25s);
    CHECK(mesh.node(home).ready());
    CHECK(mesh.value(home, RecoverAsk{true}).recovered);
    CHECK(mesh.value(home, StatusAsk{}).alive == survivors);
    CHECK(mesh.value(home, applying(5s)).copies == survivors);
}

SettleAsk settling(const std::string& id) {
    return {{SettlementKind::settle, id, LimitAmount::whole(1)}};
}

TEST_CASE("a reservation is found on a member whose first share has not replicated",
          "[node][large_mesh]") {
    Twelve mesh;
    mesh.value(0, LimitSetAsk{"credit", LimitAmount::whole(100), {}});
    mesh.run(100ms);
    mesh.starved = {home};
    mesh.value(mesh.far, ReserveAsk{"credit", LimitAmount::whole(5), {.id = "order"}});
    CHECK(mesh.value(home, settling("order")).id == "order");
    CHECK(mesh.error(home, settling("other")).name == "reservation_missing");
}

TEST_CASE("a node that has just started dials the voters when it needs its share",
          "[node][large_mesh]") {
    Large mesh(20);
    mesh.run(limits::recalled_within);
    mesh.value(0, LimitSetAsk{"credit", LimitAmount::whole(100), {}});
    const ReserveAsk order{"credit", LimitAmount::whole(5), {.id = "order"}};
    REQUIRE_FALSE(mesh.value(home, order).refusal);
    mesh.run(1s);
    mesh.kill(home);
    mesh.run(40s);  // the voters stop dialling it
    mesh.start(home);
    mesh.await_ready(home);
    mesh.run(1s);
    std::size_t linked = 0;
    for (std::size_t voter = 0; voter < 5; ++voter) {
        if (mesh.link_between(home, voter) != LinkId{}) ++linked;
    }
    REQUIRE(linked < 5);
    const BootTime began = mesh.now().boot_time;
    SECTION("for a reservation") {
        CHECK_FALSE(mesh.value(home, ReserveAsk{"credit", LimitAmount::whole(5)}).refusal);
    }
    SECTION("for a reservation of another node") {
        CHECK_FALSE(mesh.value(0, ReserveAsk{"credit", LimitAmount::whole(95)}).refusal);
    }
    SECTION("for a settlement") {
        CHECK(mesh.result(0, settling("order")));
    }
    SECTION("to leave for ever") {
        CHECK(mesh.result(home, LeaveForeverAsk{}));
    }
    CHECK(mesh.now().boot_time - began < 2s);
}

TEST_CASE("nodes that have just started dial the voters when they get tasks to store",
          "[node][large_mesh]") {
    Large mesh(20);
    const BootTime began = mesh.now().boot_time;
    for (int number = 0; number < 10; ++number) {
        mesh.value(home, TaskOfferAsk{{.skill = "count", .payload = number}, false});
    }
    CHECK(mesh.now().boot_time - began < 1s);
}

TEST_CASE("no member counts a voter that is still copying as available", "[node][large_mesh]") {
    Twelve mesh;
    mesh.call(0, applying(2s));
    mesh.run(1s);
    mesh.lost = {Kind::tasks_given};
    mesh.kill(0);
    mesh.run(16s);
    const auto all_count = [&](std::uint32_t voters) {
        for (std::size_t node = 1; node <= home; ++node) {
            CHECK(mesh.value(node, StatusAsk{}).voters_available == voters);
        }
    };
    all_count(4);
    mesh.lost.clear();
    REQUIRE(mesh.run_until([&] { return mesh.traced(Event::keys_copied) > 0; }));
    mesh.run(100ms);
    all_count(5);
}

TEST_CASE("every member learns that a quorum has lost its disks", "[node][large_mesh]") {
    Twelve mesh;
    for (const std::size_t voter : {0U, 1U, 2U}) {
        mesh.kill(voter);
        JournalId journal;
        journal.bytes[1] = static_cast<std::uint8_t>(voter + 1);
        Effects out;
        out.persist(Table::meta, view_of(journal_id_key), journal.view());
        mesh.shelf(voter).take(out);
        mesh.start(voter);
    }
    mesh.run(3s);
    for (const std::size_t voter : {0U, 1U, 2U}) mesh.call(voter, applying(1s));
    mesh.run(3s);
    for (std::size_t node = 0; node <= home; ++node) {
        CHECK(mesh.value(node, StatusAsk{}).needs_recovery);
    }
}

TEST_CASE("timeouts allow for a distant member that is not a neighbour", "[node][large_mesh]") {
    Twelve mesh;
    mesh.value(0, LimitSetAsk{"credit", LimitAmount::whole(100), {}});
    for (const char* id : {"first", "second"}) {
        mesh.value(mesh.far, ReserveAsk{"credit", LimitAmount::whole(5), {.id = id}});
    }
    mesh.run(100ms);
    Duration delay = 400ms;
    mesh.delays = [&](std::size_t from, std::size_t to, Kind) {
        return from == mesh.far && to == home ? delay : Duration{};
    };
    mesh.value(home, settling("first"));
    mesh.run(1s);
    delay = 1600ms;  // four round trips, as for a new connection
    CHECK(mesh.result(home, settling("second")));
}

}  // namespace
}  // namespace starling::node::large_mesh_test
