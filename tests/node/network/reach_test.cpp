// Who reaches whom: a node that is cut off, and one that others cannot dial.
#include "node/calls/agreement.hpp"
#include "node/calls/members.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

namespace starling::node {
namespace {

using namespace std::chrono_literals;

// Asks a majority for something that takes ten seconds at most; whether the answer came at once.
bool is_refused_at_once(Village& mesh, std::size_t node) {
    const CallId call = mesh.call(node, RegisterCasAsk{"x", Value(1), {0, {}, 10s}});
    if (!mesh.run_until([&] { return !mesh.answers(call).empty(); }, 50ms)) return false;
    const auto answer = mesh.answer<RegisterState>(call);
    return !answer && answer.error().name == "no_quorum";
}

TEST_CASE("who is cut off hears at once that no majority can be reached", "[node][reach]") {
    const std::size_t count = GENERATE(3U, 5U, 9U);
    Village mesh(count);
    mesh.run(4s);
    REQUIRE(mesh.node(0).ready());
    REQUIRE_FALSE(is_refused_at_once(mesh, 0));
    mesh.deaf.insert(0);
    mesh.run(count > 5 ? 8s : 4s);  // many are heard less often
    CHECK(is_refused_at_once(mesh, 0));
    mesh.deaf.clear();
    mesh.run(4s);
    const auto answer = mesh.ask<RegisterState>(0, RegisterCasAsk{"y", Value(2), {{}, {}, 10s}});
    REQUIRE(answer);
    CHECK(answer->outcome == RegisterOutcome::applied);
}

TEST_CASE("a node that nobody can dial back says so", "[node][reach]") {
    Village mesh(3);
    mesh.deaf.insert(2);
    mesh.run(14s);
    const auto status = mesh.ask<Status>(2, StatusAsk{});
    REQUIRE(status);
    CHECK(status->unreached);
    CHECK_FALSE(status->ready);
    CHECK(mesh.traced(Event::unreached) == 1);
    const auto members = mesh.ask<MemberPage>(2, MembersAsk{});
    REQUIRE(members);
    for (const Member& each : members->members) CHECK_FALSE(each.last_heard);
    CHECK(is_refused_at_once(mesh, 2));
    CHECK_FALSE(mesh.ask<Status>(0, StatusAsk{})->unreached);

    mesh.deaf.clear();
    CHECK(mesh.run_until([&] { return mesh.node(2).ready(); }, 60s));
    CHECK_FALSE(mesh.ask<Status>(2, StatusAsk{})->unreached);
}

TEST_CASE("a node alone, and one whose peers are gone, are not called unreached", "[node][reach]") {
    Village mesh(2);
    mesh.run(4s);
    mesh.deaf.insert(0);  // as if the other one hung
    mesh.run(25s);
    CHECK_FALSE(mesh.ask<Status>(0, StatusAsk{})->unreached);
    mesh.kill(1);
    mesh.run(40s);
    CHECK_FALSE(mesh.ask<Status>(0, StatusAsk{})->unreached);
    Village alone(1);
    alone.run(20s);
    CHECK_FALSE(alone.ask<Status>(0, StatusAsk{})->unreached);
    CHECK(alone.node(0).ready());
}

}  // namespace
}  // namespace starling::node
