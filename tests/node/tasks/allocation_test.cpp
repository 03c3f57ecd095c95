// Fresh bids and joint auctions: which worker gets which of several tasks.
#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/bidding_mesh.hpp"

#include <cmath>

namespace starling::node::allocation_test {
namespace {

using namespace std::chrono_literals;
using bidding::Worker;
using Places = std::vector<std::int64_t>;

Value skill_policy(const Value::Map& rules) {
    return Value::Map{{"skills", Value::Map{{bidding::skill, rules}}}};
}

// A task's payload has its place on a road. Handlers run until the test ends them.
struct Road : bidding::Mesh {
    void make_joint(Value::Map rules = {}) {
        rules["joint"] = true;
        const auto step = policy_replacement(skill_policy(rules));
        REQUIRE(ask<Written>(0, WriteAsk{{step}, {}}));
        work(50ms);
    }

    // It bids its distance, plus `per_task` for each task that it has got.
    Worker& robot(int place, std::uint32_t slots = 1, std::size_t per_task = 0) {
        Worker& worker = serve(workers.size() % 3, "at-" + std::to_string(place),
                               {.slots = slots, .bidder = [](const BidRequest&) { return Bid{}; }});
        worker.handler = bidding::never_ends;
        worker.bidder = [&worker, place, per_task](const BidRequest& job) {
            const auto distance = std::abs(*job.payload["at"].as<std::int64_t>() - place);
            return Bid{.cost =
                           distance + static_cast<std::int64_t>(per_task * worker.tasks.size())};
        };
        return worker;
    }

    void order(int place, TaskOffer offer = {}, std::size_t index = 0, int customer = 0) {
        offer.payload = Value::Map{{"at", place}, {"customer", customer}};
        start_task(offer, index);
    }

    // Lets the worker finish tasks one by one until it has got so many.
    void drive(Worker& worker, std::size_t tasks) {
        while (worker.tasks.size() < tasks) {
            const std::size_t got = worker.tasks.size();
            finish(worker, worker.tasks.back());
            const bool has_next = work_until([&] { return worker.tasks.size() > got; }, 1s);
            REQUIRE(has_next);
        }
    }
};

Places places_of(const Worker& worker) {
    Places places;
    for (const Assignment& task : worker.tasks)
        places.push_back(*task.payload["at"].as<std::int64_t>());
    return places;
}

TEST_CASE("a burst is spread over workers whose bids count their tasks", "[node][bids]") {
    const std::size_t coordinators = GENERATE(1U, 3U);
    const bool is_joint = GENERATE(false, true);
    Road road;
    if (is_joint) road.make_joint();
    for (int place = 0; place < 4; ++place) road.robot(place, 8, 10);
    for (std::size_t task = 0; task < 12; ++task) road.order(0, {}, task % coordinators);
    road.work(1s);
    for (std::size_t place = 0; place < 4; ++place) {
        const Worker& worker = road.workers[place];
        REQUIRE(worker.tasks.size() == 3);
        for (std::size_t task = 0; task < 3; ++task) {
            CHECK(worker.tasks[task].bid->cost == static_cast<double>(place + 10 * task));
            CHECK(worker.tasks[task].attempt == 1);
        }
    }
}

TEST_CASE("joint rounds shrink for a bid function that answers few calls in time", "[node][bids]") {
    Road road;
    road.make_joint();
    for (int task = 0; task < 64; ++task) road.order(task);
    road.work(200ms);
    Worker& worker = road.robot(0);
    // Like one that blocks its event loop, it sends no bid for a round that takes too long.
    std::size_t calls = 0;
    worker.bidder = [&](const BidRequest&) -> std::optional<Bid> {
        if (++calls <= 64) return std::nullopt;
        return Bid{.cost = 1};
    };
    REQUIRE(road.work_until([&] { return !worker.tasks.empty(); }, 20s));
    CHECK(calls <= 64 + 1 + 16);
    road.drive(worker, 4);
    calls = 64;
    road.drive(worker, 5);
    CHECK(calls > 64 + 32);
}

TEST_CASE("a task in a joint window is open, and keeps its deadline", "[node][bids]") {
    Road road;
    road.make_joint({{"joint_window", "10s"}});
    const Worker& worker = road.robot(0);
    road.order(0, {.key = "urgent", .deadline = 2s});
    road.work(200ms);
    CHECK(road.show("urgent", 0).state == TaskState::open);
    road.work(600ms);
    CHECK(worker.tasks.size() == 1);
}

TEST_CASE("a new bid that still wins needs no second award, and is shown", "[node][bids]") {
    Road road;
    const Worker& near = road.robot(0, 4, 1);
    road.robot(50, 4);
    for (const char* key : {"a", "b", "c"}) road.order(0, {.key = key});
    road.work(200ms);
    REQUIRE(near.tasks.size() == 3);
    CHECK(road.traced(Event::task_awarded) == 3);
    CHECK(near.tasks[2].bid->cost == 2);
    CHECK(road.show(near.tasks[2].key, 0).bids.at(0).score == 2);
}

TEST_CASE("a task goes elsewhere if its stale bid is not renewed", "[node][bids]") {
    const std::string conduct = GENERATE("declines", "hangs", "disconnects");
    CAPTURE(conduct);
    Road road;
    const Worker& far = road.robot(50, 2);
    Worker& near = road.robot(0, 2);
    near.bidder = [&](const BidRequest&) -> std::optional<Bid> {
        if (near.tasks.empty()) return Bid{.cost = 1};
        if (conduct == "disconnects") road.end_call(near.node, near.call);
        return conduct == "declines" ? std::optional(Bid::decline("full")) : std::nullopt;
    };
    for (const char* key : {"a", "b"}) road.order(0, {.key = key, .attempts = 1});
    road.work(3s);
    CHECK(near.tasks.size() == 1);
    CHECK(far.tasks.size() == (conduct == "disconnects" ? 2 : 1));
}

TEST_CASE("a task that is cancelled while it awaits a new bid frees its slot", "[node][bids]") {
    Road road;
    Worker& worker = road.robot(0, 2);
    const auto usual = worker.bidder;
    worker.bidder = [&](const BidRequest& job) {
        return worker.tasks.empty() ? usual(job) : std::nullopt;
    };
    for (const char* key : {"a", "b"}) road.order(0, {.key = key});
    REQUIRE(road.work_until([&] { return worker.requests.size() == 3; }));
    const BidRequest open = worker.requests.back();
    road.call(0, TaskCancelAsk{open.key, ""});
    road.work(100ms);
    CHECK_FALSE(road.ask<TaskReport>(0, BidAnswerAsk{open.id, {.cost = 0}})->counts);
    worker.bidder = usual;
    road.order(7);
    road.work(100ms);
    CHECK(places_of(worker) == Places{0, 7});
}

TEST_CASE("a joint round lowers the total, and tells why the lowest bid lost", "[node][joint]") {
    Road road;
    road.make_joint({{"joint_window", "100ms"}});
    const Worker& left = road.robot(0);
    const Worker& right = road.robot(10);
    road.order(6, {.key = "middle"});
    road.work(50ms);
    road.order(15, {.key = "end"});
    road.work(200ms);
    CHECK(places_of(left) == Places{6});
    CHECK(places_of(right) == Places{15});
    const auto bids = road.show("middle", 0).bids;
    REQUIRE(bidding::outcomes(bids) == bidding::Outcomes{{"at-0", "won"}, {"at-10", "lost"}});
    CHECK(bids[1].reason == "it won task " + road.show("end", 0).id.substr(0, 8) +
                                " instead, which was best for the joint round");
}

TEST_CASE("a joint round awards the most tasks that require and declines allow", "[node][joint]") {
    Road road;
    road.make_joint({{"joint_window", "50ms"}});
    const Worker& near = road.robot(0);
    const Worker& far = road.robot(90);
    road.robot(1).bidder = [](const BidRequest&) { return Bid::decline("flat battery"); };
    road.order(1);
    road.order(80, {.require = R"(.agent == "at-0")"});
    road.order(2, {.key = "unmatched", .require = ".gpu"});
    road.work(200ms);
    CHECK(places_of(near) == Places{80});
    CHECK(places_of(far) == Places{1});
    CHECK(road.show("unmatched", 0).why == "no_match");
}

TEST_CASE("a joint round goes on without a task that is cancelled", "[node][joint]") {
    Road road;
    road.make_joint({{"joint_window", "20ms"}});
    Worker& worker = road.robot(0);
    worker.bidder = [](const BidRequest& job) {
        return job.key == "slow" ? std::nullopt : std::optional(Bid{.cost = 1});
    };
    road.order(1, {.key = "slow"});
    road.order(2);
    road.work(100ms);
    REQUIRE(worker.tasks.empty());
    road.call(0, TaskCancelAsk{"slow", ""});
    road.work(50ms);
    CHECK(places_of(worker) == Places{2});
}

TEST_CASE("a free worker takes the nearest task of the highest priority", "[node][joint]") {
    Road road;
    road.make_joint();
    for (const int place : {30, 10, 20}) road.order(place);
    for (const int place : {90, 80}) road.order(place, {.priority = 5});
    road.work(50ms);
    Worker& worker = road.robot(0);
    road.work(50ms);
    road.drive(worker, 5);
    CHECK(places_of(worker) == Places{80, 90, 10, 20, 30});
}

TEST_CASE("tenants keep their turns in joint rounds", "[node][joint]") {
    Road road;
    road.make_joint({{"per", ".customer"}});
    for (const int place : {1, 2, 3}) road.order(place, {}, 0, 1);
    road.work(50ms);
    for (const int place : {71, 72, 73}) road.order(place, {}, 0, 2);
    road.work(50ms);
    Worker& worker = road.robot(0);
    road.work(50ms);
    road.drive(worker, 6);
    CHECK(places_of(worker) == Places{1, 71, 2, 72, 3, 73});
}

TEST_CASE("a joint round keeps to the limit of its skill", "[node][joint]") {
    Road road;
    road.make_joint({{"max_running", 2}, {"joint_window", "50ms"}});
    for (int place = 0; place < 3; ++place) road.robot(place);
    for (int place = 0; place < 3; ++place) road.order(place);
    REQUIRE(road.work_until([&] { return road.traced(Event::task_awarded) == 2; }));
    road.work(1s);
    CHECK(road.traced(Event::task_awarded) == 2);
}

TEST_CASE("a retry in a joint auction goes to a worker that has not failed", "[node][joint]") {
    Road road;
    road.make_joint();
    road.fail_always(road.robot(0));
    const Worker& far = road.robot(90);
    road.order(1, {.attempts = 5});
    road.work(300ms);
    CHECK(road.workers[0].tasks.size() == 1);
    CHECK(places_of(far) == Places{1});
}

TEST_CASE("a distant task starts after 128 younger ones have overtaken it", "[node][joint]") {
    Road road;
    road.make_joint();
    Worker& worker = road.robot(0);
    road.order(1);
    road.work(50ms);
    road.order(99);
    while (places_of(worker).back() != 99 && worker.tasks.size() < 200) {
        road.order(1);
        road.work(10ms);
        road.drive(worker, worker.tasks.size() + 1);
    }
    CHECK(worker.tasks.size() == 1 + 128 + 1);
}

TEST_CASE("the policy's joint settings name their mistakes", "[node][joint]") {
    const auto fault = [](const Value::Map& rules) {
        return Policy::parse(skill_policy(rules)).error().message;
    };
    CHECK_THAT(fault({{"joint", "yes"}}), Catch::Contains("work.joint: expected true or false"));
    CHECK_THAT(fault({{"joint_window", "5ms"}}), Catch::Contains(R"(needs "joint": true)"));
    CHECK_THAT(fault({{"joint", true}, {"joint_window", "11s"}}), Catch::Contains("at most 10s"));
    CHECK_FALSE(Policy::parse(skill_policy({{"joint", false}}))->joint_window(bidding::skill));
}

}  // namespace
}  // namespace starling::node::allocation_test
