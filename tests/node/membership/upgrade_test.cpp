// The level of a mesh rises in two phases, and releases that do not support it stay out.
#include "node/calls/upgrade.hpp"

#include "features/marks/calls.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/calls/recovery.hpp"
#include "node/calls/state.hpp"
#include "node/links/envelope.hpp"
#include "tests/node/calling_village.hpp"

#include <catch2/catch.hpp>

#include <array>
#include <string>

namespace starling::node::upgrade_test {
namespace {

using namespace std::chrono_literals;
using Catch::Contains;

constexpr std::uint8_t next_level = protocol + 1;
constexpr std::array gated{GatedCall{MarkAddAsk::call.number, next_level}};
constexpr Levels old_release{};
constexpr Levels new_release{protocol, next_level, gated};

// Nodes 0 to 2 are the voters, and node 3 is a spare.
struct Upgrading : CallingVillage {
    explicit Upgrading(std::size_t upgraded) : CallingVillage(4, old_release) {
        for (std::size_t index = 0; index < upgraded; ++index) REQUIRE(runs(index, new_release));
    }

    // Restarts a node with this release, and ends it as a driver does if the release is refused.
    bool runs(std::size_t index, const Levels& release) {
        kill(index);
        levels = release;
        start(index);
        refusal = node(index).must_stop().value_or(Error{});
        if (!refusal.name.empty()) kill(index);
        run(1s);
        return refusal.name.empty();
    }

    // Begins a finish at node 0 that node 3 does not confirm.
    CallId begin_stuck_finish() {
        drops = [](std::size_t from, std::size_t, Kind kind) {
            return from == 3 && kind == Kind::level_check;
        };
        const CallId finish = call(0, UpgradeFinishAsk{});
        run(1s);
        REQUIRE(answers(finish).empty());
        return finish;
    }

    Error refusal;
    const std::size_t raised_by_founding = 4;  // each empty journal gets the lowest level
};

UpgradeFinishAsk finish_without(const std::string& name) {
    return {{.without = {name}}};
}

TEST_CASE("a finish changes nothing if no member supports a higher level", "[node][upgrade]") {
    Upgrading mesh(0);
    const UpgradeStatus status = mesh.value(3, UpgradeFinishAsk{});
    CHECK(status.level == protocol);
    CHECK(status.available == protocol);
    CHECK(status.member_count == 4);
    CHECK(mesh.value(3, UpgradeCancelAsk{}).next == 0);
    CHECK(mesh.traced(Event::level_raised) == mesh.raised_by_founding);
}

TEST_CASE("a restarted voter is ready only when it votes again", "[node][upgrade]") {
    Upgrading mesh(0);
    mesh.drops = [](std::size_t from, std::size_t, Kind kind) {
        return from == 1 && kind == Kind::recalled;
    };
    REQUIRE(mesh.runs(3, new_release));
    CHECK(mesh.node(3).ready());
    REQUIRE(mesh.runs(0, new_release));
    CHECK_FALSE(mesh.node(0).ready());
    mesh.run(limits::recalled_within);
    CHECK(mesh.node(0).ready());
}

TEST_CASE("a node that is not upgraded blocks the finish and new requests", "[node][upgrade]") {
    Upgrading mesh(3);
    for (const std::size_t index : {0U, 3U}) {
        const Error blocked = mesh.error(index, UpgradeFinishAsk{});
        CHECK(blocked.name == "upgrade_blocked");
        CHECK_THAT(blocked.message, Contains("house-3") && !Contains("house-0"));
    }
    const Error needed = mesh.error(0, MarkAddAsk{"trail"});
    CHECK(needed.name == "upgrade_needed");
    CHECK_THAT(needed.message, Contains("house-3") && !Contains("house-0"));
    CHECK(mesh.value(0, UpgradeStatusAsk{}).members.front().name == "house-3");
    CHECK(mesh.runs(1, old_release));
}

TEST_CASE("after a finish, new requests work and the old release is refused", "[node][upgrade]") {
    Upgrading mesh(4);
    CHECK(mesh.value(0, UpgradeStatusAsk{}).available == next_level);
    CHECK(mesh.error(0, MarkAddAsk{"trail"}).name == "upgrade_needed");
    CHECK(mesh.value(3, UpgradeFinishAsk{}).level == next_level);
    mesh.run(1s);
    CHECK(mesh.value(1, UpgradeCancelAsk{}).level == next_level);
    CHECK(mesh.value(1, MeshAsk{}).level == next_level);
    for (std::size_t index = 0; index < 4; ++index) {
        CHECK(mesh.result(index, MarkAddAsk{"trail"}));
        CHECK_FALSE(mesh.runs(index, old_release));
        CHECK(mesh.refusal.name == "level_unsupported");
        CHECK(mesh.runs(index, new_release));
    }
}

TEST_CASE("a node that has confirmed can roll back only after a cancellation", "[node][upgrade]") {
    Upgrading mesh(4);
    const CallId finish = mesh.begin_stuck_finish();
    CHECK(mesh.value(1, UpgradeStatusAsk{}).next == next_level);
    CHECK_FALSE(mesh.runs(1, old_release));
    CHECK_THAT(mesh.refusal.hint, Contains("--cancel"));
    REQUIRE(mesh.runs(1, new_release));
    CHECK(mesh.value(2, UpgradeCancelAsk{}).next == 0);
    CHECK(mesh.answer<UpgradeStatus>(finish).error().name == "upgrade_blocked");
    mesh.run(1s);
    CHECK(mesh.runs(1, old_release));
    CHECK(mesh.traced(Event::level_raised) == mesh.raised_by_founding);
}

TEST_CASE("confirmations do not outlast a cancellation that the node missed", "[node][upgrade]") {
    Upgrading mesh(4);
    mesh.drops = [](std::size_t from, std::size_t, Kind kind) {
        return from == 2 && kind == Kind::level_check;
    };
    const CallId finish = mesh.call(3, UpgradeFinishAsk{{.timeout = 30s}});
    mesh.run(1s);
    // The last confirmation is on its way when the cancellation happens.
    mesh.drops = {};
    mesh.delays = [](std::size_t from, std::size_t, Kind kind) {
        return from == 2 && kind == Kind::level_check ? Duration{2s} : Duration{};
    };
    mesh.run(600ms);
    mesh.lost = {Kind::level_check};
    mesh.starved = {3};
    CHECK(mesh.value(0, UpgradeCancelAsk{}).next == 0);
    mesh.run(100ms);
    REQUIRE(mesh.runs(1, old_release));
    REQUIRE(mesh.value(3, UpgradeStatusAsk{}).next == next_level);
    mesh.lost = {};
    CHECK_FALSE(mesh.answer<UpgradeStatus>(finish));
    CHECK(mesh.traced(Event::level_raised) == mesh.raised_by_founding);
}

TEST_CASE("a finish that timed out names the member and can be repeated", "[node][upgrade]") {
    Upgrading mesh(4);
    const Error late = mesh.answer<UpgradeStatus>(mesh.begin_stuck_finish()).error();
    CHECK(late.name == "timed_out");
    CHECK_THAT(late.message, Contains("house-3"));
    mesh.drops = {};
    mesh.kill(0);
    REQUIRE(mesh.runs(0, new_release));
    CHECK(mesh.value(2, UpgradeFinishAsk{}).level == next_level);
}

TEST_CASE("a finish leaves out only named members that are not voters", "[node][upgrade]") {
    Upgrading mesh(3);
    mesh.kill(3);
    mesh.run(2s);
    CHECK_THAT(mesh.error(0, UpgradeFinishAsk{}).message, Contains("offline: house-3"));
    CHECK(mesh.error(0, finish_without("house-1")).name == "upgrade_blocked");
    CHECK(mesh.error(0, finish_without("house-0")).name == "invalid");
    CHECK(mesh.error(0, finish_without("house-9")).name == "node_not_found");
    CHECK(mesh.value(0, finish_without(mesh.id(3).hex().substr(0, 8))).level == next_level);

    SECTION("it stops if it returns with the old release") {
        REQUIRE(mesh.runs(3, old_release));
        CHECK(mesh.node(3).must_stop().value_or(Error{}).name == "level_unsupported");
        CHECK(mesh.value(0, StatusAsk{}).alive == 3);
    }
    SECTION("it stores the level from the first frames if it returns with the new one") {
        mesh.starved = {3};
        REQUIRE(mesh.runs(3, new_release));
        CHECK(mesh.node(3).level() == next_level);
        CHECK_FALSE(mesh.runs(3, old_release));
    }
}

TEST_CASE("a running node of the old release stops if it is left out", "[node][upgrade]") {
    Upgrading mesh(3);
    CHECK(mesh.value(0, finish_without("house-3")).level == next_level);
    CHECK(mesh.run_until([&] { return mesh.node(3).must_stop().has_value(); }));
}

TEST_CASE("an old release does not recover a mesh beside a newer survivor", "[node][upgrade]") {
    Upgrading mesh(3);
    mesh.kill(3);
    mesh.run(2s);
    CHECK(mesh.value(0, finish_without("house-3")).level == next_level);
    mesh.run(1s);
    mesh.kill(1);
    mesh.kill(2);
    REQUIRE(mesh.runs(3, old_release));
    const Error refusal = mesh.error(3, RecoverAsk{.force = true});
    CHECK(refusal.name == "level_unsupported");
    CHECK_THAT(refusal.message, Contains(mesh.id(0).brief()));
}

TEST_CASE("the doctor reports a finish that has not ended", "[node][upgrade]") {
    Upgrading mesh(4);
    const auto is_reported = [&] {
        return std::ranges::any_of(mesh.value(1, DiagnoseAsk{}).findings, [](const auto& finding) {
            return finding.name == "upgrade_unfinished";
        });
    };
    CHECK_FALSE(is_reported());
    static_cast<void>(mesh.begin_stuck_finish());
    CHECK(is_reported());
}

TEST_CASE("one member cannot stop a node, or raise its level without a link", "[node][upgrade]") {
    Upgrading mesh(1);
    const auto reject = [](std::uint8_t level) {
        const auto header = header_bytes({.version = level, .kind = Kind::reject, .link = {999}});
        Bytes frame(header.begin(), header.end());
        frame.insert(frame.end(), {0x91, 0x03});
        return frame;
    };
    CHECK(mesh.inject(0, 1, reject(next_level)) == FrameVerdict::handled);
    CHECK(mesh.node(0).level() == protocol);
    mesh.inject(0, 1, reject(200));
    mesh.inject(0, 1, reject(200));
    CHECK_FALSE(mesh.node(0).must_stop());
    mesh.inject(0, 2, reject(200));
    CHECK_THAT(mesh.node(0).must_stop().value_or(Error{}).message, Contains("level 200"));
}

TEST_CASE("a node raises a stored level below its release, and then refuses the old release",
          "[node][upgrade]") {
    Upgrading mesh(0);
    for (std::size_t index = 0; index < 4; ++index) {
        REQUIRE(mesh.runs(index, Levels{next_level, next_level}));
        CHECK(mesh.node(index).level() == next_level);
    }
    CHECK(mesh.value(0, UpgradeStatusAsk{}).level == next_level);
    CHECK_FALSE(mesh.runs(3, old_release));
    CHECK(mesh.refusal.name == "level_unsupported");
}

TEST_CASE("a node starts only if its release supports the level of its files", "[node][upgrade]") {
    Upgrading mesh(0);
    mesh.level_of_mesh_file = next_level;
    CHECK_FALSE(mesh.runs(3, old_release));
    CHECK(mesh.refusal.name == "level_unsupported");
}

TEST_CASE("clients cannot write the level", "[node][upgrade]") {
    Upgrading mesh(0);
    const WriteAsk write{{WriteStep::set("starling/level/mesh", Value("14"))}};
    CHECK_THAT(mesh.error(0, write).message, Contains("reserved"));
}

}  // namespace
}  // namespace starling::node::upgrade_test
