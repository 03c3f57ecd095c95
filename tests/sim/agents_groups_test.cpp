// Simulated agents that share a consumer group while nodes crash, pause and are partitioned.
#include "tests/sim/agents_fixture.hpp"
#include <starling/event.hpp>
#include <starling/group.hpp>

#include <catch2/catch.hpp>

#include <cstdint>
#include <string>
#include <vector>

namespace starling::tests::agents_groups_test {
namespace {

constexpr std::int64_t orders = 24;
constexpr std::int64_t malformed = 7;

// Publishes orders of one customer, and notes the invoices and the dead letters.
struct Shop : Agent {
    void on_start(Ctx& c) override {
        publish(c, 0);
        const GroupOptions books{.group = "books", .type = "invoice", .since_ms = 0};
        c.after(22s, [&c, books] {
            c.follow(calls::serve_group(books), [&c](const Result<GroupWork>& work) {
                if (work.value().id.empty()) return;
                for (const Value& order : *work->events.at(0).data.as<Value::List>()) {
                    c.note("invoiced", order);
                }
                c.ask(calls::report({.id = work->id}));
            });
            c.ask(calls::dead_events(), [&c](const Result<RejectedPage>& page) {
                for (const auto& each : page.value().events) c.note("dead", each.event.id);
            });
        });
    }

    static void publish(Ctx& c, std::int64_t number) {
        if (number == orders) return;
        const Publication order{"order", number, "ann", std::to_string(number)};
        c.ask(calls::publish(order), [&c, number](const Result<Published>& sent) {
            c.after(300ms, [&c, next = sent ? number + 1 : number] { publish(c, next); });
        });
    }
};

// Bills batches slowly enough for the faults to hit it at work, and fails on the malformed order.
struct Biller : Agent {
    void on_start(Ctx& c) override {
        const GroupOptions billing{.group = "billing",
                                   .type = "order",
                                   .out = "invoice",
                                   .batch = 4,
                                   .since_ms = 0,
                                   .max_attempts = 3};
        c.follow(calls::serve_group(billing), [&c](const Result<GroupWork>& work) {
            if (work.value().id.empty()) return;
            Value::List billed;
            WorkReport report{.id = work->id};
            for (const CloudEvent& order : work->events) {
                billed.emplace_back(order.id);
                if (order.data == Value(malformed)) report.end = WorkEnd::failed;
            }
            if (report.end == WorkEnd::done) report.output = billed;
            c.after(500ms, [&c, report] { c.ask(calls::report(report)); });
        });
    }
};

TEST_CASE("each good order is invoiced once and in order, and only the malformed one is dead",
          "[sim][agents][groups]") {
    sim::Scenario scenario = calm(3, 26s);
    scenario.seed = GENERATE(1U, 2U);
    scenario.plan =
        "[at 3s] crash node 2 for 1s\n"
        "[at 5s] crash node 3 for 1s\n"
        "[at 8s] partition {1,3} | {2} for 5s\n";
    sim::World world(scenario);
    world.spawn_on<Shop>(0);
    world.spawn_on<Biller>(1);
    world.spawn_on<Biller>(2);
    const auto report = world.run();
    INFO((report ? report->text() : report.error().message));
    REQUIRE(report);
    CHECK(report->ok());
    CHECK(report->faults >= 3);
    std::vector<std::string> expected;
    for (std::int64_t number = 0; number < orders; ++number) {
        if (number != malformed) expected.push_back(std::to_string(number));
    }
    CHECK(texts(*report, "invoiced") == expected);
    CHECK(texts(*report, "dead") == std::vector{std::to_string(malformed)});
}

}  // namespace
}  // namespace starling::tests::agents_groups_test
