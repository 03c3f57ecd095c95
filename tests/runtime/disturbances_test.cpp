#include "runtime/transport/disturbances.hpp"

#include "tests/runtime/station.hpp"

#include <catch2/catch.hpp>

namespace starling::io::disturbances_test {
namespace {

using node::LinkNews;
using tests::linked;
using tests::Station;
using tests::until;
using namespace std::chrono_literals;

void order(const Station& at, const Station& peer, const LinkRule& rule) {
    at.transport->disturbances()->set(peer.id, rule);
}

TEST_CASE("a cut link takes nothing, and ends with the cut", "[io][disturbances]") {
    Station ann(1);
    Station bob(2);
    REQUIRE(linked(ann, bob));
    order(ann, bob, {.cut = true});
    CHECK(ann.send(bob, Kind::batches, "lost") == SendVerdict::no_link);
    CHECK(ann.event(LinkNews::lost) == nullptr);
    order(ann, bob, {});
    REQUIRE(until({&ann, &bob}, [&] { return ann.event(LinkNews::lost) != nullptr; }));
    CHECK(bob.frames.size() == 1);
}

TEST_CASE("a link that was cut and had nothing to send goes on", "[io][disturbances]") {
    Station ann(1);
    Station bob(2);
    REQUIRE(linked(ann, bob));
    order(ann, bob, {.cut = true});
    ann.turn();
    order(ann, bob, {});
    ann.send(bob, Kind::batches, "after");
    REQUIRE(until({&ann, &bob}, [&] { return bob.frames.size() == 2; }));
    CHECK(ann.event(LinkNews::lost) == nullptr);
}

TEST_CASE("a HELLO that arrives during a cut is delivered after it", "[io][disturbances]") {
    Station ann(1);
    Station bob(2);
    bob.admit(ann);
    order(bob, ann, {.cut = true});
    ann.dial(bob, 1);
    REQUIRE(until({&ann, &bob}, [&] { return ann.event(LinkNews::connected) != nullptr; }));
    ann.send(bob, Kind::hello, "hello");
    ann.send(bob, Kind::batches, "lost");
    REQUIRE(until({&ann, &bob}, [&] { return bob.transport->numbers().frames_received == 2; }));
    CHECK(bob.frames.empty());
    order(bob, ann, {});
    ann.send(bob, Kind::batches, "after");
    REQUIRE(until({&ann, &bob}, [&] { return bob.frames.size() == 2; }));
    CHECK(bob.frames[0].text() == "hello");
    CHECK(bob.frames[1].text() == "after");
}

TEST_CASE("a peer that is cut off does not answer a dial", "[io][disturbances]") {
    Station ann(1);
    Station bob(2);
    bob.admit(ann);
    order(ann, bob, {.cut = true});
    ann.dial(bob, 1);
    ann.probe(bob.id, bob.address(), 2);
    REQUIRE(until({&ann, &bob}, [&] { return ann.events.size() == 2; }));
    CHECK(ann.events[0].news == LinkNews::timed_out);
    CHECK(ann.events[1].news == LinkNews::timed_out);
}

TEST_CASE("frames over a slow link come late and in their order", "[io][disturbances]") {
    Station ann(1);
    Station bob(2);
    REQUIRE(linked(ann, bob));
    bob.frames.clear();
    order(ann, bob, {.delay = 50ms});
    const auto sent = read_clocks().boot_time;
    for (const char* text : {"1", "2", "3"}) ann.send(bob, Kind::batches, text);
    REQUIRE(until({&ann, &bob}, [&] { return bob.frames.size() == 3; }));
    CHECK(read_clocks().boot_time - sent >= 50ms);
    CHECK(bob.frames[0].text() + bob.frames[1].text() + bob.frames[2].text() == "123");
}

TEST_CASE("a disturbance ends by itself", "[io][disturbances]") {
    Disturbances disturbances;
    NodeId peer;
    const BootTime now{};
    disturbances.set(peer, {.cut = true, .until = now + 5s});
    CHECK(disturbances.of(peer, now + 4s).cut);
    CHECK_FALSE(disturbances.of(peer, now + 5s).cut);
}

}  // namespace
}  // namespace starling::io::disturbances_test
