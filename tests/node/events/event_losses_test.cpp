// A full event log: who is evicted, who is told, and who gets the events from a peer.
#include "node/services/groups/retention/event_losses.hpp"

#include "base/rng.hpp"
#include "crdt/event_gaps.hpp"
#include "node/calls/diagnosis.hpp"
#include "tests/node/group_mesh.hpp"

#include <catch2/catch.hpp>

#include <map>
#include <set>
#include <string>
#include <vector>

namespace starling::node::event_losses_test {
namespace {

using namespace std::chrono_literals;
using group_mesh::Program;

constexpr std::uint64_t small = 256 * 1024;  // of the change log, so events have 64 KiB
constexpr std::uint64_t large = 64 * small;
constexpr int full = 16;  // events that fill the small log

struct Shop : group_mesh::Mesh {
    explicit Shop(const std::vector<std::uint64_t>& sizes_in)
        : Mesh(sizes_in.size()), sizes(sizes_in) {
        for (std::size_t index = 0; index < sizes.size(); ++index) restart(index);
    }

    void restart(std::size_t index) {
        kill(index);
        history_bytes = sizes[index];
        start(index);
        REQUIRE(is_ready_soon(index));
    }

    Result<Written> try_publish(const std::string& type, std::size_t index = 0) {
        const int number = type == "order" ? orders++ : 0;
        const Publication event{.type = type,
                                .data = Value::Map{{"n", number}, {"text", std::string(4000, 'x')}},
                                .subject = std::to_string(number % 5)};
        return ask<Written>(index, WriteAsk{{WriteStep::publish(event)}});
    }

    void send(const std::string& type, int count, std::size_t index = 0) {
        for (int i = 0; i < count; ++i) REQUIRE(try_publish(type, index));
        run(20ms);
    }

    Program consumer(std::size_t index) { return join(index, billing); }

    void create_group() {
        end_call(0, consumer(0).call);
        run(200ms);
    }

    void handle(Program& program) {
        hear(program);
        for (const GroupWork& work : std::exchange(program.works, {})) {
            const CloudEvent& event = work.events.front();
            const bool is_order = event.type == "order";
            const std::int64_t number = *event.data[is_order ? "n" : "count"].as<std::int64_t>();
            call(program.node, GroupReportAsk{{.id = work.id}});
            if (!is_order) gaps[event.id] = number;
            if (!is_order || !got.insert(number).second) continue;
            std::int64_t& last = last_of.try_emplace(event.subject + event.node, -1).first->second;
            const std::int64_t before = std::exchange(last, number);
            CHECK(number > before);
        }
    }

    // Until every order is handled or counted, and a little longer.
    void consume(std::size_t index) {
        Program program = consumer(index);
        CHECK(run_until([&] {
            handle(program);
            return std::ssize(got) + counted() >= orders;
        }));
        run_until([&] { return handle(program), false; }, 600ms);
        end_call(index, program.call);
        run(200ms);
    }

    [[nodiscard]] std::int64_t counted() const {
        std::int64_t sum = 0;
        for (const auto& [id, count] : gaps) sum += count;
        return sum;
    }

    EventPage page_after(const std::string& offset, const std::string& type) {
        return ask<EventPage>(0, EventsAsk{{.type = type, .after = offset}}).value();
    }

    std::vector<std::string> troubles() {
        std::vector<std::string> names;
        const Diagnosis diagnosis = ask<Diagnosis>(0, DiagnoseAsk{}).value();
        for (const Finding& each : diagnosis.findings) {
            if (each.check == "storage" && each.severity != Severity::ok)
                names.push_back(each.name);
        }
        return names;
    }

    std::vector<std::uint64_t> sizes;
    GroupOptions billing{.group = "billing", .type = "order"};
    int orders = 0;
    std::set<std::int64_t> got;
    std::map<std::string, std::int64_t> gaps;     // by id
    std::map<std::string, std::int64_t> last_of;  // by subject and publisher
};

using Names = std::vector<std::string>;

TEST_CASE("a flood of one event type does not evict another", "[node][losses]") {
    Shop shop({small});
    shop.create_group();
    shop.send("order", 3);
    shop.send("log", 4 * full);
    shop.restart(0);
    shop.send("log", 4 * full);
    CHECK_FALSE(shop.page_after("0", "order").gap);
    CHECK(shop.page_after("0", "log").gap);
    shop.consume(0);
    CHECK(shop.got.size() == 3);
    CHECK(shop.gaps.empty());
}

TEST_CASE("gap events count every deleted event once, after restarts and floods",
          "[node][losses]") {
    Shop shop({small});
    shop.create_group();
    shop.send("order", 4 * full);
    shop.restart(0);
    shop.send("order", 2 * full);
    shop.send("log", 4 * full);
    const std::uint64_t lost = shop.info(0, "billing").lost;
    CHECK(shop.troubles() == Names{"events_lost"});
    shop.consume(0);
    CHECK(shop.counted() > 0);
    CHECK(std::ssize(shop.got) + shop.counted() == shop.orders);
    CHECK(static_cast<std::uint64_t>(shop.counted()) == lost);
    CHECK(shop.info(0, "billing").lost == lost);
    CHECK(shop.troubles().empty());
}

TEST_CASE("a node inherits few losses beside many of its own, and each once", "[node][losses]") {
    const auto loss = [](std::uint32_t boot, std::uint64_t first, std::uint64_t last) {
        return Loss{0, 0, first, {1, Boot{boot}, last}, {last - first + 1, 1, 1}};
    };
    EventLosses losses{Shelf()};
    Effects out;
    losses.record({{"billing", {0, {loss(1, 1, 30), loss(2, 1, 10)}}}}, out);
    for (int peer = 0; peer < 2; ++peer) {
        losses.inherit("billing", {0, {loss(2, 11, 12), loss(3, 1, 4), loss(2, 13, 13)}}, out);
        CHECK(count_of(losses.of("billing", 0)) == 47);
    }
    losses.inherit("billing", {0, {loss(3, 1, 6)}}, out);
    CHECK(count_of(losses.of("billing", 0)) == 49);
}

TEST_CASE("a group is told of events that its node has given up fetching", "[node][losses]") {
    Shop shop({small, small, small});
    shop.create_group();
    shop.kill(2);
    shop.send("order", 3);
    for (int number = 0; number < 200; ++number) {  // the change log forgets the orders
        REQUIRE(shop.ask<Written>(1, WriteAsk{{WriteStep::set("pad", std::string(4000, 'x'))}}));
    }
    shop.drops = [](std::size_t from, std::size_t, Kind kind) {
        return kind == Kind::group_log_given || (kind == Kind::events_given && from == 0);
    };
    shop.kill(1);
    shop.forget_table(1, Table::events);
    shop.forget_table(1, Table::event_volumes);
    crdt::EventGaps gaps(shop.shelf(1));
    Effects out;
    gaps.add({{{shop.id(0), Boot{}}, 0}, {{shop.id(0), Boot{1ULL << 62U}}, 0}}, out);
    shop.shelf(1).take(out);
    shop.start(1);
    shop.restart(2);
    shop.run(65s);
    shop.consume(2);
    CHECK(shop.got.empty());
    CHECK(shop.counted() >= 3);
}

TEST_CASE("the current segment keeps its types across a restart", "[node][losses]") {
    Shop shop({large});
    shop.send("order", 20);
    shop.restart(0);
    const Diagnosis diagnosis = shop.ask<Diagnosis>(0, DiagnoseAsk{}).value();
    std::string text;
    for (const Finding& each : diagnosis.findings) text += each.message + '\n';
    CHECK_THAT(text, Catch::Contains("largest: order "));
}

TEST_CASE("doctor says how long a full log retains its largest type", "[node][losses]") {
    Shop shop({small});
    for (int hour = 0; hour < 12; ++hour) {
        shop.send("order", full / 4);
        shop.skip(1h);
    }
    const Diagnosis diagnosis = shop.ask<Diagnosis>(0, DiagnoseAsk{}).value();
    std::string text;
    for (const Finding& each : diagnosis.findings) text += each.message + '\n';
    CHECK_THAT(text, Catch::Contains("the largest is retained for 4 h"));
}

TEST_CASE("nodes that deleted the same events report them once", "[node][losses]") {
    Shop shop({small, small, small});
    shop.create_group();
    for (const std::size_t node : {0U, 1U, 2U}) shop.send("order", 2 * full, node);
    for (const std::size_t node : {1U, 2U}) shop.consume(node);
    CHECK(shop.counted() > 0);
    CHECK(std::ssize(shop.got) + shop.counted() == shop.orders);
}

TEST_CASE("a consumer on a small node gets the events from a larger one", "[node][losses]") {
    Shop shop({large, small, small});
    shop.create_group();
    shop.send("order", 6 * full);
    shop.consume(1);
    CHECK(std::ssize(shop.got) == shop.orders);
    CHECK(shop.gaps.empty());
    CHECK(shop.info(2, "billing").lost == 0);
}

TEST_CASE("a consumer is told of the rest when the larger node dies", "[node][losses]") {
    Shop shop({large, small, small});
    shop.create_group();
    shop.send("order", 6 * full);
    Program program = shop.consumer(1);
    REQUIRE(shop.run_until([&] { return shop.handle(program), shop.got.size() >= full; }));
    shop.kill(0);
    CHECK(shop.run_until([&] {
        shop.handle(program);
        return std::ssize(shop.got) + shop.counted() >= shop.orders;
    }));
    CHECK(shop.counted() > 0);
}

TEST_CASE("a node that was away reports what its peers deleted meanwhile", "[node][losses]") {
    Shop shop({small, small, small});
    shop.create_group();
    shop.kill(2);
    shop.send("order", 10 * full);
    shop.start(2);
    REQUIRE(shop.is_ready_soon(2));
    shop.run(3s);
    REQUIRE(shop.traced(Event::events_missed) > 0);
    // One peer may give an event that the other reports as deleted, which then counts twice.
    const auto kept = [&](std::size_t node) {
        const EventsAsk all{{.type = "order", .after = "0"}};
        return std::ssize(shop.ask<EventPage>(node, all).value().events);
    };
    const std::int64_t twice = std::abs(kept(0) - kept(1));
    shop.lost = {Kind::group_log_given};  // as if they had been replaced
    shop.consume(2);
    CHECK(std::ssize(shop.got) + shop.counted() >= shop.orders);
    CHECK(std::ssize(shop.got) + shop.counted() <= shop.orders + twice);
}

TEST_CASE("a group without a consumer for a week is told of expired events", "[node][losses]") {
    Shop shop({large});
    if (GENERATE(false, true))
        shop.apply({{"events", Value::Map{{"order", Value::Map{{"keep", "1h"}}},
                                          {"log", Value::Map{{"keep", "300d"}}}}}});
    shop.create_group();
    shop.send("order", 3);
    for (int day = 0; day < 10; ++day) {
        shop.skip(24h);
        shop.send("log", 1);
    }
    shop.consume(0);
    CHECK(shop.got.empty());
    CHECK(shop.counted() == 3);
}

TEST_CASE("every event is handled or counted, wherever the consumer moves",
          "[node][losses][bulk]") {
    Rng rng(GENERATE(range<std::uint64_t>(1, 9)), 0);
    Shop shop({small << rng.below(4), small << rng.below(3), small});
    shop.create_group();
    for (int round = 0; round < 5; ++round) {
        Program program = shop.consumer(rng.below(3));
        const bool works = rng.chance(1, 2);
        for (std::uint64_t left = rng.below(5 * full); left > 0; --left) {
            REQUIRE(shop.try_publish(rng.chance(1, 4) ? "log" : "order", rng.below(3)));
            if (works && rng.chance(1, 3)) shop.handle(program);
        }
        shop.end_call(program.node, program.call);
        if (rng.chance(1, 3)) shop.restart(rng.below(3));
        shop.run(100ms);
    }
    shop.consume(rng.below(3));
    CHECK(std::ssize(shop.got) + shop.counted() >= shop.orders);
}

TEST_CASE("a type that refuses when full keeps its events, and other types go on",
          "[node][losses]") {
    Shop shop({limits::log_bytes});
    const Value::Map rules{{"order", Value::Map{{"when_full", "refuse"}}}};
    shop.apply({{"storage", Value::Map{{"events", "256K"}}}, {"events", rules}});
    shop.create_group();
    Result<Written> written;
    while (written && shop.orders < 10 * full) written = shop.try_publish("order");
    REQUIRE_FALSE(written);
    CHECK(written.error().name == "events_full");
    CHECK(--shop.orders > 3 * full);
    CHECK(shop.troubles() == Names{"events_full"});
    shop.send("log", 12 * full);
    shop.consume(0);
    CHECK(std::ssize(shop.got) == shop.orders);
    shop.apply({{"storage", Value::Map{{"events", "2M"}}}, {"events", rules}});
    shop.send("order", 1);
}

// Every node has the policy's pool, which about 64 events fill.
struct FullShop : Shop {
    explicit FullShop(std::size_t nodes = 1, const Value::Map& rules = {})
        : Shop(std::vector(nodes, limits::log_bytes)) {
        apply({{"storage", Value::Map{{"events", "256K"}}}, {"events", rules}});
        create_group();
    }

    Error fill() {
        Result<Written> written;
        while (written && orders < 20 * full) written = try_publish("order");
        REQUIRE_FALSE(written);
        --orders;
        return written.error();
    }
};

TEST_CASE("a full log refuses a group's type until the group has caught up", "[node][losses]") {
    FullShop shop;
    shop.send("log", 3 * full);
    const Error error = shop.fill();
    CHECK(error.name == "events_full");
    CHECK(error.changed == Changed::no);
    CHECK_THAT(error.message, Catch::Contains("billing"));
    CHECK(shop.orders > 3 * full);
    CHECK(shop.page_after("0", "log").events.empty());
    CHECK(shop.troubles() == Names{"events_full"});
    const std::string offset = shop.page_after("", "log").last;
    shop.send("log", 2);
    CHECK(shop.page_after(offset, "log").events.size() == 2);
    shop.send("log", 12 * full);
    shop.restart(0);
    shop.run(1s);
    CHECK(shop.fill().name == "events_full");
    CHECK(shop.orders < 6 * full);
    const std::size_t reads = shop.fetched;
    shop.run(65s);
    CHECK(shop.fetched == reads);
    shop.consume(0);
    CHECK(std::ssize(shop.got) == shop.orders);
    CHECK(shop.gaps.empty());
    shop.send("order", 2 * full);
}

TEST_CASE("a full log takes events again once the group is deleted or long absent",
          "[node][losses]") {
    FullShop shop;
    shop.fill();
    if (GENERATE(false, true)) {
        REQUIRE(shop.ask<GroupChanged>(0, GroupRemoveAsk{"billing"}));
    } else {
        shop.skip(8 * 24h);
        shop.run(1s);
    }
    shop.send("order", 12 * full);
}

TEST_CASE("a full log drops unhandled events if the policy says so", "[node][losses]") {
    FullShop shop(1, {{"order", Value::Map{{"when_full", "drop"}}}});
    shop.send("order", 16 * full);
    shop.consume(0);
    CHECK(shop.counted() > 0);
    CHECK(std::ssize(shop.got) + shop.counted() == shop.orders);
}

TEST_CASE("a full log refuses new types of a group's pattern", "[node][losses]") {
    FullShop shop;
    shop.end_call(0, shop.join(0, {.group = "audit", .type = "user.*"}).call);
    Result<Written> written;
    for (int number = 0; written && number < 20 * full; ++number)
        written = shop.try_publish("user." + std::to_string(number));
    REQUIRE_FALSE(written);
    CHECK_THAT(written.error().message, Catch::Contains("audit"));
    CHECK(shop.info(0, "audit").lost == 0);
}

TEST_CASE("a full log keeps dead letters, and refuses their type only if they are many",
          "[node][losses]") {
    FullShop shop;
    const int rejected = GENERATE(1, 20 * full);
    Program program = shop.consumer(0);
    int published = 0;
    for (; published < 12 * full && shop.try_publish("order"); ++published) {
        const WorkEnd end = published < rejected ? WorkEnd::reject : WorkEnd::done;
        shop.report(0, {.id = shop.next(program).id, .end = end, .agreed = true});
    }
    CHECK((published == 12 * full) == (rejected == 1));
    const RejectedPage dead = shop.ask<RejectedPage>(0, DeadEventsAsk{}).value();
    CHECK(dead.events.at(0).event.data["n"] == Value(0));
}

TEST_CASE("the outputs of a group are neither refused nor dropped", "[node][losses]") {
    FullShop shop;
    Program first = shop.join(0, {.group = "first", .type = "cart", .out = "order"});
    for (; shop.orders < 16 * full; ++shop.orders) {
        shop.publish(0, "one", shop.orders, "cart");
        const Value::Map order{{"n", shop.orders}, {"text", std::string(4000, 'x')}};
        shop.report(0, {.id = shop.next(first).id, .output = Value(order), .agreed = true});
    }
    shop.consume(0);
    CHECK(std::ssize(shop.got) == shop.orders);
}

TEST_CASE("every accepted event is handled, whatever restarts while the log is full",
          "[node][losses][bulk]") {
    Rng rng(GENERATE(range<std::uint64_t>(1, 5)), 0);
    FullShop shop(3);
    shop.billing.max_attempts = 0;  // otherwise an event that three consumers abandon is dead
    for (int round = 0; round < 6; ++round) {
        Program program = shop.consumer(rng.below(3));
        const bool works = rng.chance(1, 3);
        for (std::uint64_t left = rng.below(8 * full); left > 0; --left) {
            const bool is_order = rng.chance(3, 4);
            if (!shop.try_publish(is_order ? "order" : "log", rng.below(3))) {
                REQUIRE(is_order);
                --shop.orders;
            }
            if (works && rng.chance(1, 3)) shop.handle(program);
        }
        shop.end_call(program.node, program.call);
        if (rng.chance(1, 3)) shop.restart(rng.below(3));
        shop.run(100ms);
    }
    shop.consume(rng.below(3));
    CHECK(std::ssize(shop.got) == shop.orders);
}

}  // namespace
}  // namespace starling::node::event_losses_test
