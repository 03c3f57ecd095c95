#include "runtime/api/inbox.hpp"

#include "base/limits.hpp"
#include "node/calls/state.hpp"
#include "runtime/api/pending.hpp"
#include "runtime/api/subscription.hpp"

#include <catch2/catch.hpp>
#include <poll.h>

#include <stdexcept>
#include <thread>
#include <vector>

namespace starling::detail::inbox_test {
namespace {

using namespace std::chrono_literals;

bool readable(Inbox& inbox) {
    pollfd polled{inbox.fd(), POLLIN, 0};
    return ::poll(&polled, 1, 0) == 1;
}

std::shared_ptr<Call> call_on(const std::shared_ptr<Inbox>& inbox) {
    return std::make_shared<Call>(inbox, true);
}

// A stream without a node: whoever holds it hands out the items.
struct Feed {
    Line::Sink sink{};
    int opened = 0;
    int ended = 0;
    int refusals = 0;  // of the next attempts to open it

    Line line() {
        return {[this](Line::Sink given) {
                    if (refusals > 0 && refusals-- > 0) return CallId{};
                    sink = std::move(given);
                    return CallId{static_cast<std::uint64_t>(++opened)};
                },
                [this](CallId) { ++ended; }};
    }

    void item(std::uint8_t number) const { sink(Bytes{number}, false); }
};

std::optional<NodeEvent> event_of(ByteView bytes) {
    MemberEvent event;
    if (bytes.empty())
        event.phase = Phase::lagged;
    else
        event.member.incarnation = bytes.front();
    return NodeEvent{0, event};
}

std::uint32_t number_in(const NodeEvent& event) {
    return std::get<MemberEvent>(event.what).member.incarnation;
}

TEST_CASE("the descriptor is readable while something waits", "[api][inbox]") {
    Inbox inbox;
    CHECK_FALSE(readable(inbox));
    inbox.post([] {});
    CHECK(readable(inbox));
    CHECK(inbox.run(0ms).tasks == 1);
    CHECK_FALSE(readable(inbox));
}

TEST_CASE("a handler that polls runs nothing", "[api][inbox]") {
    Inbox inbox;
    std::size_t inner = 1;
    inbox.post([&] { inner = inbox.run(0ms).tasks; });
    inbox.run(0ms);
    CHECK(inner == 0);
}

TEST_CASE("a handler that throws ends the poll, and those behind it stay due", "[api][inbox]") {
    Inbox inbox;
    std::vector<int> ran;
    inbox.post([&] { ran.push_back(1); });
    inbox.post([] { throw std::runtime_error("oh"); });
    inbox.post([&] { ran.push_back(2); });
    CHECK_THROWS_WITH(inbox.run(0ms), "oh");
    CHECK(readable(inbox));
    CHECK_FALSE(inside_handler());
    inbox.post([&] { ran.push_back(3); });
    CHECK(inbox.run(0ms).tasks == 2);
    CHECK(ran == std::vector{1, 2, 3});
    CHECK_FALSE(readable(inbox));
}

TEST_CASE("waiting inside a handler is refused at once", "[api][pending]") {
    const auto inbox = std::make_shared<Inbox>();
    const auto call = call_on(inbox);
    std::string name;
    inbox->post([&] { name = call->wait(1h).error().name; });
    inbox->run(0ms);
    CHECK(name == "would_deadlock");
}

TEST_CASE("an answer that came before the handler reaches it", "[api][pending]") {
    const auto inbox = std::make_shared<Inbox>();
    const auto call = call_on(inbox);
    call->answer(Bytes{7});
    int got = 0;
    call->then([&](const Result<Bytes>& reply) { got = reply->front(); });
    CHECK(got == 0);
    CHECK(inbox->run(0ms).tasks == 1);
    CHECK(got == 7);
}

TEST_CASE("an answer that comes after the handler reaches it once", "[api][pending]") {
    const auto inbox = std::make_shared<Inbox>();
    const auto call = call_on(inbox);
    int times = 0;
    call->then([&](const Result<Bytes>&) { ++times; });
    call->answer(Bytes{7});
    call->answer(Bytes{8});
    inbox->run(0ms);
    inbox->run(0ms);
    CHECK(times == 1);
}

TEST_CASE("a wait that ends without an answer says that it may have happened", "[api][pending]") {
    const auto reply = call_on(std::make_shared<Inbox>())->wait(1ms);
    REQUIRE_FALSE(reply);
    CHECK(reply.error().name == "timed_out");
    CHECK(reply.error().changed == Changed::unknown);
}

TEST_CASE("an empty answer means that the node closed", "[api][pending]") {
    const auto call = call_on(std::make_shared<Inbox>());
    call->answer({});
    CHECK(call->wait(0ms).error().name == "node_closed");
}

TEST_CASE("an answer wakes a thread that waits for it", "[api][pending]") {
    const auto call = call_on(std::make_shared<Inbox>());
    std::thread other([&] { call->answer(Bytes{3}); });
    const auto reply = call->wait(1h);
    other.join();
    REQUIRE(reply);
    CHECK(reply->front() == 3);
}

TEST_CASE("items without a handler come out of next in their order", "[api][watch]") {
    Feed feed;
    const auto inbox = std::make_shared<Inbox>();
    const auto watch = std::make_shared<Subscription>(5, inbox, feed.line(), event_of, nullptr);
    REQUIRE(watch->open());
    feed.item(1);
    feed.item(2);
    const auto first = inbox->next(0ms);
    REQUIRE(first);
    CHECK(first->watch == 5);
    CHECK(number_in(*first) == 1);
    CHECK(number_in(*inbox->next(0ms)) == 2);
    CHECK_FALSE(inbox->next(0ms));
}

TEST_CASE("nothing is delivered after a watch ended", "[api][watch]") {
    Feed feed;
    const auto inbox = std::make_shared<Inbox>();
    const auto watch = std::make_shared<Subscription>(5, inbox, feed.line(), event_of, nullptr);
    REQUIRE(watch->open());
    feed.item(1);
    watch->end();
    feed.item(2);
    CHECK_FALSE(inbox->next(0ms));
    CHECK(feed.ended == 1);
}

TEST_CASE("a reader 10,000 items behind gets them all", "[api][watch]") {
    Feed feed;
    const auto inbox = std::make_shared<Inbox>();
    std::size_t got = 0;
    const auto watch = std::make_shared<Subscription>(5, inbox, feed.line(), event_of,
                                                      [&](const NodeEvent&) { ++got; });
    REQUIRE(watch->open());
    for (std::size_t i = 0; i < limits::events_undelivered; ++i) feed.item(1);
    inbox->run(0ms);
    CHECK(got == limits::events_undelivered);
    CHECK(feed.opened == 1);
}

TEST_CASE("a reader one item further behind gets lagged and the stream begins anew",
          "[api][watch]") {
    Feed feed;
    const auto inbox = std::make_shared<Inbox>();
    std::vector<Phase> phases;
    const auto watch = std::make_shared<Subscription>(
        5, inbox, feed.line(), event_of,
        [&](const NodeEvent& event) { phases.push_back(std::get<MemberEvent>(event.what).phase); });
    REQUIRE(watch->open());
    for (std::size_t i = 0; i <= limits::events_undelivered; ++i) feed.item(1);
    inbox->run(0ms);
    CHECK(phases == std::vector{Phase::lagged});
    CHECK(feed.ended == 1);
    CHECK(feed.opened == 2);
}

TEST_CASE("a stream that must not restart ends with the error lagged", "[api][watch]") {
    const auto stream = calls::lease_hold("door");
    Feed feed;
    Line line = feed.line();
    line.restarts = restarts_after_lag(stream.call->bytes);
    const auto inbox = std::make_shared<Inbox>();
    std::vector<std::string> errors;
    const auto read = [&](ByteView body) {
        errors.push_back(stream.read(body, {}).error().name);
        return std::optional<NodeEvent>();
    };
    const auto watch =
        std::make_shared<Subscription>(5, inbox, line, read, [](const NodeEvent&) {});
    REQUIRE(watch->open());
    for (std::size_t i = 0; i <= limits::events_undelivered; ++i) feed.item(1);
    inbox->run(0ms);
    CHECK(errors == std::vector<std::string>{"lagged"});
    CHECK(feed.ended == 1);
    CHECK(feed.opened == 1);
}

TEST_CASE("a watch of keys reports a lag as an item and restarts", "[api][watch]") {
    const auto stream = calls::watch("plan");
    CHECK(restarts_after_lag(stream.call->bytes));
    CHECK(stream.read({}, {})->phase == Phase::lagged);
}

TEST_CASE("a watch of keys lags when its changes take too much memory", "[api][watch]") {
    Feed feed;
    Line line = feed.line();
    line.lists_keys = true;
    line.backlog_max = [] { return std::uint64_t{2500}; };
    const auto inbox = std::make_shared<Inbox>();
    const auto watch =
        std::make_shared<Subscription>(5, inbox, line, event_of, [](const NodeEvent&) {});
    const auto send = [&](Phase phase, int count) {
        StateChange item;
        item.phase = phase;
        item.entry.values = {std::string(1000, 'x')};
        for (int i = 0; i < count; ++i) feed.sink(encoded(node::Ok{item}), false);
    };
    REQUIRE(watch->open());
    send(Phase::current, 10);
    send(Phase::caught_up, 1);
    send(Phase::change, 3);
    inbox->run(0ms);
    send(Phase::change, 3);
    CHECK(feed.ended == 0);
    if (GENERATE(true, false)) {
        send(Phase::change, 1);
    } else {
        inbox->run(0ms);
        feed.sink(encoded(node::Failed{{ErrorCode::overloaded, "memory_low", "", ""}}), false);
    }
    CHECK(feed.ended == 1);
    inbox->run(0ms);
    CHECK(feed.opened == 2);
}

TEST_CASE("a lag of a watch of keys and the entries after it are one transaction", "[api][watch]") {
    const auto stream = calls::watch("account/");
    CHECK_FALSE(lists_keys(calls::watch("account/", WatchFrom::now).call->bytes));
    Feed feed;
    Line line = feed.line();
    line.lists_keys = lists_keys(stream.call->bytes);
    const auto inbox = std::make_shared<Inbox>();
    std::vector<std::pair<Phase, bool>> items;
    const auto watch = std::make_shared<Subscription>(
        5, inbox, line,
        [&](ByteView body) {
            return std::optional(NodeEvent{0, *stream.read(body, {})});
        },
        [&](const NodeEvent& event) {
            const auto& item = std::get<StateChange>(event.what);
            items.emplace_back(item.phase, item.partial);
        });
    const auto send = [&](Phase phase) {
        StateChange item;
        item.phase = phase;
        feed.sink(encoded(node::Ok{item}), false);
    };
    REQUIRE(watch->open());
    for (std::size_t i = 0; i <= limits::events_undelivered; ++i) send(Phase::change);
    inbox->run(0ms);
    for (const Phase phase :
         {Phase::current, Phase::change, Phase::current, Phase::caught_up, Phase::change}) {
        send(phase);
    }
    inbox->run(0ms);
    CHECK(items == decltype(items){{Phase::lagged, true},
                                   {Phase::current, true},
                                   {Phase::change, true},
                                   {Phase::current, false},
                                   {Phase::caught_up, false},
                                   {Phase::change, false}});
}

TEST_CASE("a stream that cannot begin anew tries again at every poll", "[api][watch]") {
    Feed feed;
    const auto inbox = std::make_shared<Inbox>();
    std::vector<Phase> phases;
    const auto watch = std::make_shared<Subscription>(
        5, inbox, feed.line(), event_of,
        [&](const NodeEvent& event) { phases.push_back(std::get<MemberEvent>(event.what).phase); });
    REQUIRE(watch->open());
    for (std::size_t i = 0; i <= limits::events_undelivered; ++i) feed.item(1);
    feed.refusals = 2;
    for (int i = 0; i < 3; ++i) inbox->run(0ms);
    REQUIRE(feed.opened == 2);
    feed.item(1);
    inbox->run(0ms);
    CHECK(phases == std::vector{Phase::lagged, Phase::current});
}

}  // namespace
}  // namespace starling::detail::inbox_test
