// The lanes, the window and the fragments of a link, and the bound on slow handshakes.
#include "base/rng.hpp"
#include "runtime/os/tcp_stream.hpp"
#include "runtime/transport/fragments.hpp"
#include "tests/runtime/station.hpp"

#include <catch2/catch.hpp>
#include <sys/socket.h>

#include <string>
#include <vector>

namespace starling::io::slow_link_test {
namespace {

using namespace std::chrono_literals;
using node::SendWindow;
using tests::linked;
using tests::Station;
using tests::until;

QueuedFrame frame_of(Kind kind, std::size_t body_bytes, std::uint32_t link = 1) {
    Bytes body(body_bytes);
    for (std::size_t i = 0; i < body_bytes; ++i) body[i] = static_cast<std::uint8_t>(i % 251);
    return framed({protocol, kind, LinkId{link}, 0}, body);
}

// The kinds of the parts that the window lets leave.
std::vector<Kind> drain(LinkQueue& queue, SendWindow* window) {
    std::vector<Kind> kinds;
    while (const auto part = queue.next(window)) {
        kinds.push_back(part->frame->kind);
        if (window != nullptr) window->on_sent(part->size, {});
        queue.pop(*part);
    }
    return kinds;
}

std::vector<Bytes> fragments_of(QueuedFrame frame, std::size_t each) {
    std::vector<Bytes> fragments;
    for (std::size_t offset = 0; offset < frame.size; offset += each) {
        const std::size_t size = std::min(each, frame.size - offset);
        zmq::message_t fragment = fragment_of({&frame, offset, size, offset + size == frame.size});
        fragments.push_back(copy_of(view_in(fragment)));
    }
    return fragments;
}

// A link that is kept full, and carries `rate` bytes a second. `other` is the delay of other
// traffic.
struct FullLink {
    void run(int rounds, std::int64_t rate, Duration round_trip, Duration other = {}) {
        for (int round = 0; round < rounds; ++round) {
            const auto bytes = static_cast<std::int64_t>(window.size());
            window.on_sent(window.size(), now);
            sent += window.size();
            window.on_full(now);
            took = std::max(round_trip + other, Duration{1s} * bytes / rate);
            now += took;
            window.on_acknowledged(sent, round_trip, now);
        }
    }

    SendWindow window;
    std::uint64_t sent = 0;
    Duration now{};
    Duration took{};
};

}  // namespace

TEST_CASE("heartbeats and votes overtake the other frames that wait", "[io][lanes]") {
    LinkQueue queue;
    for (const Kind kind : {Kind::blob_piece, Kind::cfp, Kind::accept, Kind::ping})
        queue.push(frame_of(kind, 10));
    queue.push_front(frame_of(Kind::hello, 10));
    CHECK(drain(queue, nullptr) ==
          std::vector{Kind::hello, Kind::ping, Kind::accept, Kind::cfp, Kind::blob_piece});
    CHECK(queue.bytes() == 0);
}

TEST_CASE("a full window holds back the rest of a frame, but no heartbeat or vote", "[io][lanes]") {
    LinkQueue queue;
    SendWindow window;
    queue.push(frame_of(Kind::batches, 100'000));
    CHECK(drain(queue, &window).size() == 1);
    CHECK(window.under_way() == SendWindow::first_bytes);
    for (const Kind kind : {Kind::cfp, Kind::promise, Kind::pong}) queue.push(frame_of(kind, 100));
    CHECK(drain(queue, &window) == std::vector{Kind::pong, Kind::promise});
}

TEST_CASE("ordinary frames and bulk data share a link equally", "[io][lanes]") {
    LinkQueue queue;
    for (int i = 0; i < 100; ++i) queue.push(frame_of(Kind::renew, 90));
    for (int i = 0; i < 100; ++i) queue.push(frame_of(Kind::batches, 990));
    std::vector<Kind> first = drain(queue, nullptr);
    first.resize(55);
    CHECK(std::ranges::count(first, Kind::batches) == 5);
}

TEST_CASE("a lane that is full leaves room in the others", "[io][lanes]") {
    LinkQueue queue;
    while (queue.has_room_for(frame_of(Kind::batches, 1))) queue.push(frame_of(Kind::batches, 1));
    CHECK(queue.has_room_for(frame_of(Kind::accept, 1)));
}

TEST_CASE("only bulk data that keeps waiting is reported as a backlog", "[io][lanes]") {
    LinkQueue queue;
    queue.push(frame_of(Kind::batches, 10));
    CHECK_FALSE(queue.take_backlog_notice(1s));
    CHECK(queue.take_backlog_notice(1s + LinkQueue::backlog_period));
    CHECK_FALSE(queue.take_backlog_notice(1s + LinkQueue::backlog_period));
    drain(queue, nullptr);
    queue.push(frame_of(Kind::batches, 10));
    CHECK_FALSE(queue.take_backlog_notice(9s));
}

TEST_CASE("the window fills a link, and adds little to its round trip", "[io][window]") {
    const std::int64_t rate = GENERATE(8'000, 125'000, 1'000'000);
    const Duration round_trip = GENERATE(1ms, 100ms, 2000ms);
    FullLink link;
    link.run(60, rate, round_trip);
    CHECK(static_cast<std::int64_t>(link.window.size()) >= round_trip * rate / 1s);
    CHECK(link.took <= round_trip + std::max<Duration>(450ms, round_trip * 2 / 3));
}

TEST_CASE("the window follows a link that becomes slow", "[io][window]") {
    FullLink link;
    link.run(30, 10'000'000, 1ms);
    REQUIRE(link.window.size() > 1'000'000);
    SECTION("while it is used") {
        link.run(1, 125'000, 1ms);
        CHECK(link.window.size() < 20'000);
    }
    SECTION("while it is idle") {
        link.window.age(link.now + 10s);
        CHECK(link.window.size() == SendWindow::idle_bytes);
    }
}

TEST_CASE("the delay of other traffic does not keep the window small", "[io][window]") {
    FullLink link;
    link.run(60, 1'000'000, 20ms, 300ms);
    CHECK(link.window.size() > 300'000);
}

TEST_CASE("the window grows again on a link that has become long", "[io][window]") {
    FullLink link;
    link.run(30, 1'000'000, 1ms);
    link.run(10, 1'000'000, 1ms, 2s);
    const std::uint64_t sent = link.sent;
    const Duration began = link.now;
    link.run(30, 1'000'000, 1ms, 2s);
    CHECK(static_cast<std::int64_t>(link.sent - sent) / ((link.now - began) / 1s) > 500'000);
}

TEST_CASE("a long delay that varies does not pass for distance", "[io][window]") {
    FullLink link;
    link.run(1, 8'000, 1ms, 3s);
    for (const Duration queue : {2500ms, 2000ms, 1500ms, 1000ms}) {
        link.run(1, 8'000, 1ms, queue);
        CHECK(link.window.size() <= 2 * SendWindow::bytes_min);
    }
}

TEST_CASE("the window stays small on a slow link with a long queue", "[io][window]") {
    FullLink link;
    for (int round = 0; round < 60; ++round) {
        const auto bytes = static_cast<std::int64_t>(link.window.size());
        link.run(1, 8'000, 1ms, 1s + Duration{1s} * bytes / 8'000);
        CHECK(link.window.size() <= 2 * SendWindow::bytes_min);
    }
}

TEST_CASE("the fragments of several lanes are joined apart", "[io][fragments]") {
    const auto bulk = fragments_of(frame_of(Kind::batches, 2500), 1000);
    const auto vote = fragments_of(frame_of(Kind::accept, 1500), 1000);
    Reassembly reassembly;
    REQUIRE(is_fragment(bulk[0]));
    for (const Bytes& each : {bulk[0], vote[0], bulk[1]}) CHECK_FALSE(reassembly.add({}, each));
    CHECK(reassembly.add({}, vote[1]) == copy_of(view_in(frame_of(Kind::accept, 1500).message)));
    CHECK(reassembly.add({}, bulk[2]) == copy_of(view_in(frame_of(Kind::batches, 2500).message)));
    CHECK(reassembly.empty());
}

TEST_CASE("the fragments of an old link never become part of a new frame", "[io][fragments]") {
    const auto old = fragments_of(frame_of(Kind::batches, 1500, 1), 1000);
    const auto fresh = fragments_of(frame_of(Kind::snapshot, 1200, 2), 1000);
    Reassembly reassembly;
    CHECK_FALSE(reassembly.add({}, old[0]));
    SECTION("whichever comes first") {
        for (const Bytes& each : {fresh[0], old[0], old[1]}) CHECK_FALSE(reassembly.add({}, each));
        CHECK(reassembly.add({}, fresh[1]).value_or(Bytes{}).size() == 1210);
    }
    SECTION("and its greeting frees them") {
        reassembly.on_whole({}, view_in(frame_of(Kind::hello, 5, 2).message));
    }
    CHECK(reassembly.empty());
}

TEST_CASE("fragments never add up to more than a frame", "[io][fragments]") {
    Reassembly reassembly;
    const auto fragments = fragments_of(frame_of(Kind::batches, limits::body_bytes + 1), 30'000);
    for (const Bytes& each : fragments) CHECK_FALSE(reassembly.add({}, each));
    CHECK(reassembly.empty());

    Rng rng(7);
    for (int round = 0; round < 20'000; ++round) {
        Bytes bytes = fragments[rng.below(fragments.size())];
        bytes[rng.below(node::fragment_overhead)] = static_cast<std::uint8_t>(rng.below(5));
        if (rng.chance(1, 4)) bytes.resize(rng.below(20));
        if (!is_fragment(bytes)) continue;
        REQUIRE(reassembly.add({}, bytes).value_or(Bytes{}).size() <= limits::frame_bytes);
    }
}

TEST_CASE("a vote overtakes the bulk data of a real link", "[io][transport]") {
    Station ann(1);
    Station bob(2);
    REQUIRE(linked(ann, bob));
    for (const char each : {'a', 'b', 'a'})
        ann.send(bob, Kind::batches, std::string(200'000, each));
    ann.send(bob, Kind::accept, "vote");
    ann.send(bob, Kind::batches, "end");
    REQUIRE(until({&ann, &bob}, [&] { return bob.frames.back().text() == "end"; }));
    std::erase_if(bob.frames,
                  [](const Station::Frame& each) { return each.kind() == Kind::backlog; });
    REQUIRE(bob.frames.size() == 5);  // the repeated frame was still waiting
    CHECK(bob.frames[1].text() == "vote");
    CHECK(bob.frames[2].text() == std::string(200'000, 'a'));
    CHECK(bob.frames[3].text() == std::string(200'000, 'b'));
}

TEST_CASE("a link counts its bytes as TCP does", "[io][transport]") {
    Station bob(2);
    const Station eve(3);
    bob.admit(eve);
    zmq::context_t context;
    Poller poller;
    const auto to = lookup(*parse_address(bob.address()), Names::numeric_only);
    const auto push = PushSocket::open(context, poller, eve.keys, bob.keys.key, *to);
    REQUIRE(until({&bob}, [&] { return push->next_event() == PushSocket::Event::connected; }));
    if (!push->progress()) return;  // the system does not tell, so links have no window
    std::uint64_t expected = push->progress()->acknowledged;
    for (const std::size_t size : {10U, 222U, 223U, 70'000U}) {
        QueuedFrame frame = frame_of(Kind::batches, size - limits::frame_header_bytes);
        REQUIRE(push->send(frame.message));
        expected += PushSocket::wire_size(size);
        CHECK(until({&bob}, [&] { return push->progress()->acknowledged == expected; }));
    }
}

TEST_CASE("of many silent callers only the newest keep their sockets", "[io][transport]") {
    Station ann(1);
    Station bob(2);
    REQUIRE(linked(ann, bob));
    const auto to = lookup(*parse_address(bob.address()), Names::numeric_only);
    std::vector<Descriptor> callers;
    while (callers.size() < DoorKeeper::slow_handshakes_max + 5)
        callers.push_back(*begin_dial(*to));
    const auto ended = [&] {
        return std::ranges::count_if(callers, [](const Descriptor& each) {
            std::array<char, 64> greeting{};
            return ::recv(each.get(), greeting.data(), greeting.size(), MSG_DONTWAIT) == 0;
        });
    };
    REQUIRE(until({&ann, &bob}, [&] { return ended() >= 5; }));
    ann.send(bob, Kind::ping, "still linked");
    CHECK(until({&ann, &bob}, [&] { return bob.frames.size() == 2; }));
    CHECK(ended() == 5);
}

}  // namespace starling::io::slow_link_test
