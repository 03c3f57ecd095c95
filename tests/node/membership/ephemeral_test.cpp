// Ephemeral nodes leave the member table by themselves.
#include "features/overview/calls.hpp"
#include "node/calls/members.hpp"
#include "node/calls/tokens.hpp"
#include "node/calls/upgrade.hpp"
#include "node/calls/work.hpp"
#include "tests/node/calling_village.hpp"

#include <catch2/catch.hpp>

namespace starling::node::ephemeral_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t pod = 3;

struct Pods : CallingVillage {
    Pods() : CallingVillage(4) {
        run(1s);
        kill(pod);
        restart_pod();
    }

    void restart_pod(bool is_new = false) {
        ephemeral = 10s;
        voting = Voting::decline;
        is_new ? replace(pod) : start(pod);
        ephemeral = {};
        voting = Voting::spare;
        await_ready(pod);
    }

    std::uint32_t removed() { return value(0, StatusAsk{}).removed; }
};

TEST_CASE("the voters remove an ephemeral node that stays away", "[node][ephemeral]") {
    Pods mesh;
    mesh.kill(pod);
    mesh.run(8s);
    CHECK(mesh.value(0, OverviewAsk{1min}).attention.empty());
    mesh.restart_pod();
    mesh.kill(pod);
    mesh.run(8s);
    CHECK(mesh.removed() == 0);
    mesh.run(4s);
    CHECK(mesh.removed() == 1);
    CHECK(mesh.value(1, MembersAsk{}).members.size() == 3);
}

TEST_CASE("a voter without a quorum removes nobody, and then counts anew", "[node][ephemeral]") {
    Pods mesh;
    for (const std::size_t each : {pod, std::size_t{1}, std::size_t{2}}) mesh.kill(each);
    mesh.run(1min);
    mesh.start(1);
    mesh.run(8s);
    CHECK(mesh.removed() == 0);
    mesh.run(10s);
    CHECK(mesh.removed() == 1);
}

TEST_CASE("a voter that has slept removes nobody at once", "[node][ephemeral]") {
    Pods mesh;
    mesh.kill(pod);
    mesh.run(2s);
    mesh.skip(1min);
    CHECK(mesh.removed() == 0);
}

void stop_pod(Pods& mesh, std::uint32_t stopped_before) {
    mesh.value(pod, StopAsk{8s});
    mesh.run(10ms);
    CHECK(mesh.removed() > stopped_before);
}

void come_and_go(std::uint32_t pods) {
    Pods mesh;
    for (std::uint32_t number = 0; number < pods; ++number) {
        if (number > 0) mesh.restart_pod(true);
        if (number % 2 == 0) stop_pod(mesh, number / 2);
        mesh.kill(pod);
    }
    mesh.run(40s);
    CHECK(mesh.removed() == pods);
    CHECK(mesh.value(0, OverviewAsk{1min}).attention.empty());
    mesh.levels = {protocol, level_17 + 1};
    for (std::size_t voter = 0; voter < pod; ++voter) {
        mesh.kill(voter);
        mesh.start(voter);
        mesh.await_ready(voter);
    }
    mesh.run(1s);
    CHECK(mesh.value(0, UpgradeFinishAsk{}).level == level_17 + 1);
}

TEST_CASE("ephemeral nodes that stop or crash hinder nothing", "[node][ephemeral]") {
    come_and_go(40);
}

TEST_CASE("a thousand ephemeral nodes that are gone hinder nothing", "[.][thousand_pods]") {
    come_and_go(1000);
}

TEST_CASE("an ephemeral node keeps nothing that would end with it", "[node][ephemeral]") {
    Pods mesh;
    CHECK(mesh.error(pod, TaskOfferAsk{{.skill = "dock", .quorum = false}, false}).name ==
          "invalid");
    const Error refusal = mesh.error(pod, TokenCreateAsk{{.agent = "ann", .allow = {"read"}}});
    CHECK_THAT(refusal.message, Catch::Contains("ephemeral"));
}

}  // namespace
}  // namespace starling::node::ephemeral_test
