// Whole nodes in a line: what they show of their paths, and how long their requests may take.
#include "node/calls/agreement.hpp"
#include "node/calls/diagnosis.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <algorithm>

namespace starling::node::routed_mesh_test {
namespace {

using namespace std::chrono_literals;

struct Line : Village {
    explicit Line(std::size_t count) : Village(count) {
        queues_behind_hello = true;
        run(4s);
        cuts = [](std::size_t lower, std::size_t higher) { return higher != lower + 1; };
        run(8s);
    }

    Member member(std::size_t asked, std::size_t index) {
        const auto members = ask<MemberPage>(asked, MembersAsk{}).value().members;
        return *std::ranges::find(members, id(index).hex(), &Member::id);
    }

    std::size_t findings(std::size_t asked, std::string_view name) {
        const auto found = ask<Diagnosis>(asked, DiagnoseAsk{}).value().findings;
        return static_cast<std::size_t>(std::ranges::count(found, name, &Finding::name));
    }
};

TEST_CASE("members and status show the paths of a line", "[node][routes]") {
    Line mesh(5);
    CHECK(mesh.traced(Event::member_dead) == 0);
    const Status status = mesh.ask<Status>(0, StatusAsk{}).value();
    CHECK(status.has_map);
    CHECK(status.links == 4);
    CHECK(status.routed_links == 3);
    CHECK(mesh.member(0, 1).via.empty());
    const Member far = mesh.member(0, 3);
    CHECK(far.via == std::vector{mesh.id(1).hex(), mesh.id(2).hex()});
    CHECK(far.hops.size() == 2);
    CHECK(far.round_trip_us > mesh.member(0, 1).round_trip_us);
    CHECK(mesh.ask<RegisterState>(0, RegisterGetAsk{"r", 4s}).has_value());
}

TEST_CASE("a detour shows without a map", "[node][routes]") {
    Line mesh(3);
    CHECK_FALSE(mesh.ask<Status>(0, StatusAsk{}).value().has_map);
    CHECK(mesh.member(0, 2).via == std::vector{mesh.id(1).hex()});
    CHECK(mesh.member(0, 2).hops.empty());
}

TEST_CASE("every node's doctor names a detour and its only forwarder", "[node][routes]") {
    Line mesh(3);
    for (std::size_t asked = 0; asked < 3; ++asked) {
        CHECK(mesh.findings(asked, "link_broken") == 1);
        CHECK(mesh.findings(asked, "single_path") == 3);  // the middle node, and its two links
    }
}

TEST_CASE("with a map, the doctor sums up the indirect links", "[node][routes]") {
    Line mesh(5);
    CHECK(mesh.findings(0, "links_indirect") == 1);
    CHECK(mesh.findings(0, "link_broken") == 0);
    CHECK(mesh.findings(0, "single_path") > 0);
}

TEST_CASE("status counts no voter to which the map has no path", "[node][routes]") {
    Line mesh(9);
    const Status before = mesh.ask<Status>(0, StatusAsk{}).value();
    REQUIRE(before.voters_available == before.voters);
    mesh.cuts = [](std::size_t lower, std::size_t higher) {
        return higher != lower + 1 || lower == 1;
    };
    mesh.run(15s);
    CHECK(mesh.ask<Status>(0, StatusAsk{}).value().voters_available <= 2);
}

TEST_CASE("a routed link without a path is not shown, and not taken for a connection",
          "[node][routes]") {
    const std::size_t count = GENERATE(3U, 5U);  // a detour, and a map
    Line mesh(count);
    REQUIRE(mesh.member(0, 2).linked);
    mesh.cuts = [](std::size_t lower, std::size_t higher) {
        return higher != lower + 1 || lower == 1;
    };
    mesh.run(3s);
    const Status status = mesh.ask<Status>(0, StatusAsk{}).value();
    CHECK(status.links == 1);
    CHECK(status.routed_links == 0);
    CHECK_FALSE(mesh.member(0, 2).linked);
    CHECK(mesh.member(0, 2).via.empty());
    CHECK(mesh.findings(0, "inbound_blocked") == 0);
}

TEST_CASE("only a default timeout grows with the round trip", "[node][routes]") {
    Village mesh(3);
    mesh.run(2s);
    mesh.delays = [](std::size_t from, std::size_t to, Kind) { return from == to ? 0ms : 500ms; };
    mesh.run(60s);
    mesh.lost = {Kind::read_ok, Kind::promise};
    const auto time_of = [&](Duration timeout) {
        const BootTime began = mesh.now().boot_time;
        static_cast<void>(mesh.ask<RegisterState>(0, RegisterGetAsk{"r", timeout}));
        return count_ms(mesh.now().boot_time - began);
    };
    CHECK(time_of(4s) > 5000);
    CHECK(time_of(5s) > 6000);
    CHECK(time_of(3s) < 3100);
}

}  // namespace
}  // namespace starling::node::routed_mesh_test
