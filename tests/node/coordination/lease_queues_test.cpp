// Acquires that wait get a lease in the order of their arrival.
#include "node/calls/agreement.hpp"
#include "tests/node/calling_village.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <numeric>
#include <string>
#include <vector>

namespace starling::node::lease_queues_test {
namespace {

using namespace std::chrono_literals;

struct Door : CallingVillage {
    Door() : CallingVillage(5) { run(1s); }

    CallId wait(std::size_t at, Duration patience = 2min, const std::string& session = {}) {
        return call(at, LeaseAcquireAsk{"door", "", 10s, 5s, patience, session});
    }

    std::uint64_t fence(CallId acquire) {
        const auto granted = answer<LeaseAnswer>(acquire);
        REQUIRE(granted);
        REQUIRE(granted->lease.outcome == RegisterOutcome::applied);
        return granted->lease.fence;
    }

    void release(std::size_t at, std::uint64_t held) {
        value(at, LeaseReleaseAsk{"door", held, 5s});
    }
};

TEST_CASE("waiters get a lease in their order, whatever their clocks say", "[node][leases]") {
    Door mesh;
    mesh.clock_leads = {{4, 1h}, {2, -1h}};
    const std::uint64_t first = mesh.fence(mesh.wait(0));
    std::vector<std::pair<std::size_t, CallId>> waiters;
    for (const std::size_t at : {3U, 4U, 2U, 3U, 0U, 1U}) {
        waiters.emplace_back(at, mesh.wait(at));
        mesh.run(1100ms);
    }
    mesh.release(0, first);
    for (const auto& [at, acquire] : waiters) mesh.release(at, mesh.fence(acquire));
}

TEST_CASE("ten agents far from each other take turns", "[node][leases]") {
    Door mesh;
    mesh.delays = [](std::size_t from, std::size_t to, Kind) { return from == to ? 0ms : 150ms; };
    mesh.run(10s);
    std::vector<CallId> acquires;
    std::vector<int> grants(10);
    for (std::size_t agent = 0; agent < 10; ++agent) acquires.push_back(mesh.wait(agent % 5));
    for (const BootTime end = mesh.now().boot_time + 1min; mesh.now().boot_time < end;) {
        mesh.run(1ms);
        for (std::size_t agent = 0; agent < 10; ++agent) {
            if (mesh.answers(acquires[agent]).empty()) continue;
            const std::uint64_t held = mesh.fence(acquires[agent]);
            ++grants[agent];
            mesh.run(500ms);
            mesh.release(agent % 5, held);
            acquires[agent] = mesh.wait(agent % 5);
        }
    }
    CAPTURE(grants);
    CHECK(std::accumulate(grants.begin(), grants.end(), 0) >= 30);
    CHECK(std::ranges::max(grants) - std::ranges::min(grants) <= 1);
}

TEST_CASE("a waiter that gives up or dies does not hold up the others", "[node][leases]") {
    Door mesh;
    const std::uint64_t first = mesh.fence(mesh.wait(0));
    const CallId impatient = mesh.wait(1, 1s);
    mesh.run(10ms);
    const CallId cancelled = mesh.wait(2);
    mesh.run(10ms);
    mesh.wait(3);
    mesh.run(10ms);
    const CallId last = mesh.wait(4);
    const auto refused = mesh.answer<LeaseAnswer>(impatient).value().lease;
    CHECK((refused.held && refused.outcome == RegisterOutcome::not_applied));
    mesh.end_call(2, cancelled);
    mesh.kill(3);
    mesh.release(0, first);
    mesh.run(4100ms);
    CHECK_FALSE(mesh.answers(last).empty());
    CHECK(mesh.fence(last) > first);
}

TEST_CASE("the first waiter takes over when the holder's term has passed", "[node][leases]") {
    Door mesh;
    mesh.fence(mesh.wait(0));
    const CallId waiter = mesh.wait(1);
    mesh.kill(0);
    mesh.run(10'900ms);
    CHECK(mesh.answers(waiter).empty());
    mesh.run(100ms);
    CHECK_FALSE(mesh.answers(waiter).empty());
}

TEST_CASE("a holder that acquires again does not wait behind its own waiters", "[node][leases]") {
    Door mesh;
    const std::string session(32, '7');
    const std::uint64_t first = mesh.fence(mesh.wait(0, 1min, session));
    mesh.wait(0);
    mesh.wait(1);
    mesh.run(2s);
    const CallId again = mesh.wait(0, 1min, session);
    mesh.run(100ms);
    CHECK_FALSE(mesh.answers(again).empty());
    CHECK(mesh.fence(again) == first);
}

TEST_CASE("a waiter that loses its quorum is told so", "[node][leases]") {
    Door mesh;
    mesh.fence(mesh.wait(0));
    const CallId waiter = mesh.wait(1);
    mesh.run(1s);
    for (const std::size_t voter : {2U, 3U, 4U}) mesh.kill(voter);
    CHECK(mesh.answer<LeaseAnswer>(waiter).error().code == ErrorCode::no_quorum);
}

}  // namespace
}  // namespace starling::node::lease_queues_test
