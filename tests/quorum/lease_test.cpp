#include "tests/quorum/mesh.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::quorum::lease_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t ann = 0;
constexpr std::size_t bob = 1;

struct Story : Mesh {
    explicit Story(std::size_t nodes = 3) : Mesh(nodes) {}

    CallId ask(std::size_t node, const AcquireRequest& request) {
        at(node).acquire(caller("door", request.wait + 5s), request, now, out);
        after(node);
        return latest();
    }

    CallId wait(std::size_t node, Duration term, Duration patience) {
        return ask(node, {"", "", term, patience});
    }

    const CallEnded& acquire(std::size_t node, Duration term, const std::string& agent = "") {
        return end_of(ask(node, {agent, "", term}));
    }

    const CallEnded& acquire_as(std::size_t node, const SessionId& session) {
        return end_of(ask(node, {"painter", "", 3s, {}, session}));
    }

    const CallEnded& renew(std::size_t node, std::uint64_t fence,
                           std::optional<Duration> term = std::nullopt) {
        at(node).renew(caller("door"), fence, term, now, out);
        after(node);
        return end();
    }

    const CallEnded& release(std::size_t node, std::uint64_t fence) {
        at(node).release(caller("door"), fence, now, out);
        after(node);
        return end();
    }

    const CallEnded& show(std::size_t node) {
        at(node).show_lease(caller("door"), now, out);
        after(node);
        return end();
    }
};

std::uint64_t fence_of(const CallEnded& ended) {
    return std::get<Lease>(ended.snapshot.contents).fence;
}

TEST_CASE("a free lease is granted, and another node is told who holds it", "[quorum][lease]") {
    Story story;
    CHECK(story.acquire(ann, 3s).outcome == Outcome::applied);
    const CallEnded& refused = story.acquire(bob, 3s);
    CHECK(refused.reason == Reason::held);
    CHECK(std::get<Lease>(refused.snapshot.contents).holder.node == story.id(ann));
}

TEST_CASE("a holder relies on its lease from before it asked", "[quorum][lease]") {
    Story story;
    const BootTime asked = story.now.boot_time;
    const CallEnded& granted = story.acquire(ann, 3s);
    CHECK(granted.valid_until == asked + held_for(3s));
}

TEST_CASE("the fence is the version at the grant and stays over renewals", "[quorum][lease]") {
    Story story;
    const CallEnded granted = story.acquire(ann, 3s);
    const CallEnded renewed = story.renew(ann, fence_of(granted));
    CHECK(fence_of(granted) == granted.version);
    CHECK(fence_of(renewed) == granted.version);
    CHECK(renewed.version == granted.version + 1);
}

TEST_CASE("every grant raises the fence", "[quorum][lease]") {
    Story story;
    const std::uint64_t first = fence_of(story.acquire(ann, 3s));
    CHECK(story.release(ann, first).outcome == Outcome::applied);
    CHECK(fence_of(story.acquire(bob, 3s)) > first);
}

TEST_CASE("a lease that is not renewed is taken over, not before its time", "[quorum][lease]") {
    Story story;
    const CallEnded granted = story.acquire(ann, 2s);
    const CallId waiting = story.wait(bob, 2s, 20s);
    while (!story.has_ended(waiting)) story.run(1ms);
    const CallEnded& taken = story.end_of(waiting);
    CHECK(taken.outcome == Outcome::applied);
    CHECK(story.now.boot_time > *granted.valid_until);
    CHECK(story.now.boot_time < *granted.valid_until + 500ms);
    CHECK(fence_of(taken) > fence_of(granted));
}

TEST_CASE("a lease that is renewed in time is not taken over", "[quorum][lease]") {
    Story story;
    const std::uint64_t fence = fence_of(story.acquire(ann, 900ms));
    const CallId waiting = story.wait(bob, 900ms, 12s);
    for (int i = 0; i < 20; ++i) {
        story.run(250ms);
        CHECK(story.renew(ann, fence).outcome == Outcome::applied);
        CHECK_FALSE(story.has_ended(waiting));
    }
    story.run(3s);
    CHECK(story.end_of(waiting).outcome == Outcome::applied);
}

TEST_CASE("a voter that missed the renewals does not make a lease look expired",
          "[quorum][lease]") {
    constexpr std::size_t eve = 2;
    Story story;
    const std::uint64_t fence = fence_of(story.acquire(ann, 2s));
    story.run(10ms);
    story.cut(eve);
    for (int i = 0; i < 5; ++i) {
        story.run(1s);
        REQUIRE(story.renew(ann, fence).outcome == Outcome::applied);
    }
    story.heal();
    story.cut(ann);
    CHECK(story.acquire(bob, 2s).reason == Reason::held);
}

TEST_CASE("a waiting challenger that runs out of time is told who holds it", "[quorum][lease]") {
    Story story;
    story.acquire(ann, 60s);
    const CallEnded& ended = story.end_of(story.wait(bob, 3s, 2s));
    CHECK(ended.outcome == Outcome::not_applied);
    CHECK(ended.reason == Reason::held);
}

TEST_CASE("a released lease goes at once to whoever waits, on any node", "[quorum][lease]") {
    Story story(7);  // the first five vote
    for (const auto& [holds, waits] : {std::pair{0U, 1U}, {0, 6}, {5, 2}, {5, 6}, {5, 5}}) {
        INFO(holds << " holds it, " << waits << " waits");
        const std::uint64_t fence = fence_of(story.acquire(holds, 60s));
        const CallId waiting = story.wait(waits, 3s, 30s);
        story.run(2222ms);
        story.release(holds, fence);
        story.run(12ms);
        REQUIRE(story.has_ended(waiting));
        const CallEnded taken = story.end_of(waiting);
        CHECK(taken.outcome == Outcome::applied);
        story.release(waits, fence_of(taken));
    }
}

TEST_CASE("a former holder can neither renew nor release", "[quorum][lease]") {
    Story story;
    const std::uint64_t old = fence_of(story.acquire(ann, 500ms));
    story.end_of(story.wait(bob, 3s, 20s));
    CHECK(story.renew(ann, old).reason == Reason::not_holder);
    CHECK(story.release(ann, old).reason == Reason::not_holder);
}

TEST_CASE("a running lease outlives a restart of its node, and nobody else gets it",
          "[quorum][lease]") {
    Story story;
    const std::uint64_t fence = fence_of(story.acquire(ann, 60s, "painter"));
    story.crash(ann);
    story.run(100ms);
    story.restart(ann);
    CHECK(story.acquire(ann, 60s, "plumber").reason == Reason::held);
    CHECK(story.acquire(ann, 60s, "painter").reason == Reason::held);
    const CallEnded& renewed = story.renew(ann, fence);
    CHECK(renewed.outcome == Outcome::applied);
    CHECK(renewed.valid_until.has_value());
}

TEST_CASE("two calls of one name are two holders", "[quorum][lease]") {
    Story story;
    CHECK(story.acquire(ann, 3s, "painter").outcome == Outcome::applied);
    CHECK(story.acquire(ann, 3s, "painter").reason == Reason::held);
    CHECK(story.acquire(ann, 3s).reason == Reason::held);
}

TEST_CASE("who asks again under its session is the same holder", "[quorum][lease]") {
    Story story;
    const SessionId painter = *SessionId::from_hex("0123456789abcdef0123456789abcdef");
    const std::uint64_t fence = fence_of(story.acquire_as(ann, painter));
    CHECK(fence_of(story.acquire_as(ann, painter)) == fence);
    CHECK(story.acquire_as(bob, painter).reason == Reason::held);
}

TEST_CASE("a lease whose holder died is free for the first who asks after its term",
          "[quorum][lease]") {
    Story story;
    story.acquire(ann, 2s);
    story.crash(ann);
    story.run(taken_after(2s) - 100ms);
    CHECK(story.acquire(bob, 2s).reason == Reason::held);
    story.run(100ms);
    CHECK(story.acquire(bob, 2s).outcome == Outcome::applied);
}

TEST_CASE("a lease whose term has passed is shown as free", "[quorum][lease]") {
    Story story;
    story.acquire(ann, 1s);
    story.run(taken_after(1s));
    CHECK(std::get<Lease>(story.show(bob).snapshot.contents).released);
}

TEST_CASE("releasing again changes nothing and is no error", "[quorum][lease]") {
    Story story;
    const std::uint64_t fence = fence_of(story.acquire(ann, 3s));
    const std::uint64_t version = story.release(ann, fence).version;
    const CallEnded& again = story.release(ann, fence);
    CHECK(again.outcome == Outcome::applied);
    CHECK(again.version == version);
}

TEST_CASE("any number of holders in a short time leaves the register usable",
          "[quorum][lease][bounds]") {
    State state;
    for (std::uint64_t i = 1; i <= 2 * limits::register_window; ++i) {
        const std::uint64_t round = i * limits::register_window;
        Holder holder;
        holder.session.bytes[0] = static_cast<std::uint8_t>(i);
        const OpId id{"node " + std::to_string(i), 1};
        REQUIRE(apply(state, {id, 0, AcquireLease{holder, 1s, ""}}, {round, {}, 0, 2s}).outcome ==
                Outcome::applied);
    }
    CHECK(state.window.empty());
}

TEST_CASE("a holder that is cut off stops at its own end, and the next comes after it",
          "[quorum][lease]") {
    Story story;
    const CallEnded granted = story.acquire(ann, 1s);
    story.cut(ann);
    const CallEnded& taken = story.end_of(story.wait(bob, 1s, 20s));
    CHECK(taken.outcome == Outcome::applied);
    CHECK(story.now.boot_time > *granted.valid_until);
    story.heal();
    CHECK(story.renew(ann, fence_of(granted)).reason == Reason::not_holder);
}

TEST_CASE("showing a lease says for how long only to its holder", "[quorum][lease]") {
    Story story;
    const CallEnded granted = story.acquire(ann, 3s);
    CHECK(story.show(ann).valid_until == granted.valid_until);
    CHECK_FALSE(story.show(bob).valid_until.has_value());
    story.run(4s);
    CHECK_FALSE(story.show(ann).valid_until.has_value());
}

TEST_CASE("a renewal may bring a new term", "[quorum][lease]") {
    Story story;
    const std::uint64_t fence = fence_of(story.acquire(ann, 3s));
    const CallEnded renewed = story.renew(ann, fence, 10s);
    CHECK(std::get<Lease>(renewed.snapshot.contents).term == 10s);
}

TEST_CASE("terms at the bounds are granted and terms past them refused",
          "[quorum][lease][bounds]") {
    Story story;
    CHECK(story.acquire(ann, limits::lease_term_min - 1ns).reason == Reason::invalid);
    CHECK(story.acquire(ann, limits::lease_term_max + 1ns).reason == Reason::invalid);
    const CallEnded shortest = story.acquire(ann, limits::lease_term_min);
    CHECK(shortest.outcome == Outcome::applied);
    story.release(ann, fence_of(shortest));
    CHECK(story.acquire(ann, limits::lease_term_max).outcome == Outcome::applied);
}

// chronyd slews a clock by up to 83333 parts in a million (maxslewrate in chrony.conf).
TEST_CASE("a clock that chronyd slows and one that it speeds up never overlap", "[quorum][lease]") {
    constexpr std::int64_t million = 1'000'000;
    constexpr std::int64_t slew = 83'333;
    for (Duration term = limits::lease_term_min; term <= limits::lease_term_max; term *= 3) {
        const Duration of_slow_holder = held_for(term) / (million - slew) * million;
        const Duration of_fast_voter = taken_after(term) / (million + slew) * million;
        CHECK(of_slow_holder < of_fast_voter);
    }
}

}  // namespace
}  // namespace starling::quorum::lease_test
