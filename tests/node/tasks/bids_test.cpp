// Labels, bids, require and prefer, as programs see them.
#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/bidding_mesh.hpp"

#include <cmath>

namespace starling::node::bidding {
namespace {

Bidder always(const Bid& bid) {
    return [bid](const BidRequest&) { return bid; };
}

TEST_CASE("a task without terms or bidders asks for no quotes", "[node][bids]") {
    Mesh mesh;
    mesh.serve(1, "plain", {.labels = {{"gpu", 8}}});
    CHECK(mesh.winner({.key = "a"}) == "plain");
    CHECK(mesh.traced(Event::task_quoted) == 0);
    const TaskInfo task = mesh.show("a");
    CHECK(task.worker == "plain");
    CHECK(task.attempts.at(0).worker == "plain");
    CHECK(task.bids.empty());
}

TEST_CASE("each rule picks its winner, and the policy sets the default", "[node][bids]") {
    Mesh mesh;
    const Worker& cheap = mesh.serve(1, "cheap", {.bid = Bid{1, 60, 0.6}});
    mesh.serve(1, "fast", {.bid = Bid{9, 1, 0.7}});
    mesh.serve(2, "sure", {.bidder = always({20, 30, 0.99})});
    mesh.serve(2, "fair", {.bid = Bid{3, 5, 0.8}});
    mesh.serve(0, "plain");
    CHECK(mesh.winner({}) == "cheap");
    CHECK(cheap.tasks.at(0).bid == Bid{1, 60, 0.6});
    CHECK(mesh.winner({.prefer = "fastest"}) == "fast");
    CHECK(mesh.winner({.prefer = "confident"}) == "sure");
    CHECK(mesh.winner({.prefer = Value::Map{{"cost", 1}, {"seconds", 1}}}) == "fair");
    CHECK(mesh.winner({.require = ".bid.cost <= 5", .prefer = "fastest"}) == "fair");
    CHECK(mesh.winner({.require = ".node == \"" + mesh.id(0).hex() + '"'}) == "plain");

    const Value policy =
        Value::Map{{"skills", Value::Map{{skill, Value::Map{{"prefer", "fastest"}}}}}};
    REQUIRE(mesh.ask<Written>(0, WriteAsk{{policy_replacement(policy)}}));
    mesh.run(100ms);
    CHECK(mesh.winner({}) == "fast");
    CHECK(mesh.winner({.prefer = "cheapest"}) == "cheap");
}

TEST_CASE("the table of a finished task is read from the disk after a restart", "[node][bids]") {
    Mesh mesh;
    mesh.serve(1, "dear", {.bid = Bid{.cost = 2.5}});
    mesh.serve(2, "cheap", {.bid = Bid{.cost = 1, .reason = "near"}});
    REQUIRE(mesh.winner({.key = "a"}) == "cheap");
    mesh.run(1s);
    for (std::size_t node = 0; node < 3; ++node) mesh.kill(node);
    for (std::size_t node = 0; node < 3; ++node) mesh.start(node);
    mesh.run(2s);
    const std::size_t reads = mesh.fetched;
    const TaskInfo task = mesh.show("a");
    CHECK(mesh.fetched > reads);
    CHECK(task.worker == "cheap");
    REQUIRE(outcomes(task.bids) == Outcomes{{"cheap", "won"}, {"dear", "lost"}});
    CHECK(task.bids[0].reason == "near");
    CHECK(task.bids[1].score == 2.5);
}

TEST_CASE("a table that is too long keeps the best bids and counts the rest", "[node][bids]") {
    Mesh mesh;
    for (int cost = 12; cost > 0; --cost) {
        mesh.serve(1, std::to_string(cost),
                   {.bid = Bid{.cost = cost, .reason = std::string(300, 'x')}});
    }
    REQUIRE(mesh.winner({.key = "a"}) == "1");
    const TaskInfo task = mesh.show("a");
    CHECK(task.bids_omitted > 0);
    CHECK(task.bids.size() + task.bids_omitted == 12);
    CHECK(task.bids.at(1).agent == "2");
    CHECK(mesh.bids().size() == 12);
}

TEST_CASE("a task that nobody matches delays no other and starts with a match", "[node][bids]") {
    Mesh mesh;
    mesh.serve(1, "small", {.labels = {{"region", "eu"}, {"gpu", 8}}});
    mesh.serve(2, "bare");
    const std::string require = R"(.region in ["eu", "ch"] and .gpu >= 40)";
    std::vector<CallId> offers;
    for (int n = 0; n < 30; ++n) {
        offers.push_back(
            mesh.start_task({.key = std::to_string(n), .priority = 9, .require = require}));
    }
    mesh.work(200ms);
    CHECK(mesh.traced(Event::task_quoted) < 5);
    const TaskInfo waiting = mesh.show("29");
    CHECK(waiting.why == "no_match");
    REQUIRE(waiting.bids.size() == 2);
    for (const BidEntry& bid : waiting.bids) {
        CHECK(bid.reason == (bid.agent == "small" ? ".gpu >= 40" : R"(.region in ["eu", "ch"])"));
    }
    CHECK(mesh.winner({.require = R"(.region != "us")"}) == "small");
    const BootTime joined = mesh.now().boot_time;
    mesh.serve(2, "big", {.labels = {{"region", "ch"}, {"gpu", 48}}});
    for (const CallId offer : offers) CHECK(mesh.end_of(offer).worker == "big");
    CHECK(mesh.now().boot_time - joined < 1s);
}

TEST_CASE("a task that all decline is asked again ever more seldom", "[node][bids]") {
    Mesh mesh;
    const Worker& picky = mesh.serve(
        1, "picky", {.bidder = [](const BidRequest& job) {
            return job.payload == Value("fi") ? Bid::decline("no Finnish") : Bid{.cost = 1};
        }});
    const CallId finnish = mesh.start_task({.payload = "fi", .key = "fi", .attempts = 1});
    mesh.work(100ms);
    CHECK(mesh.show("fi").why == "all_declined");
    CHECK(mesh.show("fi").bids.at(0).reason == "no Finnish");
    mesh.work(14s);
    CHECK(picky.requests.size() == 2);
    CHECK(mesh.winner({.payload = "de"}) == "picky");
    mesh.serve(2, "finn");
    CHECK(mesh.end_of(finnish).worker == "finn");
}

TEST_CASE("a task with a late or failed bid waits as no_bid, not all_declined", "[node][bids]") {
    Mesh mesh;
    mesh.serve(1, "picky", {.bidder = always(Bid::decline("no"))});
    Worker& other = mesh.serve(2, "other", {.bidder = always({.cost = -1})});
    mesh.start_task({.key = "failed"});
    mesh.work(100ms);
    CHECK(mesh.show("failed").why == "no_bid");
    other.bidder = [](const BidRequest&) { return std::nullopt; };
    mesh.start_task({.key = "late", .bid_within = 50ms});
    mesh.work(100ms);
    CHECK(mesh.show("late").why == "no_bid");
}

TEST_CASE("a plain task whose only node does not respond waits as no_bid", "[node][bids]") {
    Mesh mesh;
    mesh.serve(1, "worker");
    mesh.lost = {Kind::propose};
    const CallId offer = mesh.start_task({.key = "a"});
    mesh.work(1s);
    std::set<std::string> reasons;
    for (int n = 0; n < 40; ++n, mesh.work(25ms)) reasons.insert(mesh.show("a").why);
    CHECK(reasons.contains("no_bid"));
    CHECK_FALSE(reasons.contains("all_declined"));
    mesh.lost.clear();
    CHECK(mesh.end_of(offer).worker == "worker");
}

TEST_CASE("a task below a ceiling waits for the cheap worker, even if a notice is lost",
          "[node][bids]") {
    Mesh mesh;
    Worker& cheap = mesh.serve(1, "cheap", {.bidder = always({.cost = 1})});
    mesh.serve(2, "dear", {.bidder = always({.cost = 9})});
    cheap.handler = never_ends;
    for (int n = 0; n < 3; ++n) mesh.start_task({.payload = n, .require = ".bid.cost < 5"});
    mesh.work(100ms);
    REQUIRE(cheap.tasks.size() == 1);
    mesh.finish(cheap, cheap.tasks[0]);
    REQUIRE(mesh.work_until([&] { return cheap.tasks.size() == 2; }, 50ms));
    mesh.work(16s);
    mesh.lost = {Kind::quotes};
    mesh.finish(cheap, cheap.tasks[1]);
    mesh.work(20ms);
    mesh.lost.clear();
    CHECK(mesh.work_until([&] { return cheap.tasks.size() == 3; }, 6s));
}

TEST_CASE("concurrent rounds share the free slots, so no award is refused", "[node][bids]") {
    Mesh mesh;
    for (int cost = 1; cost <= 3; ++cost) {
        mesh.serve(1, std::to_string(cost), {.bid = Bid{.cost = cost}}).handler = never_ends;
    }
    for (int n = 0; n < 5; ++n) mesh.start_task({.payload = n});
    mesh.work(200ms);
    CHECK(mesh.traced(Event::task_awarded) == 3);
    for (const Worker& worker : mesh.workers) CHECK(worker.tasks.size() == 1);
}

TEST_CASE("invalid, late and missing bids are named and cost no attempt", "[node][bids]") {
    Mesh mesh;
    mesh.serve(1, "nan", {.bidder = always({.cost = std::nan("")})});
    mesh.serve(1, "proud", {.bidder = always({.cost = 0, .confidence = 1.5})});
    mesh.serve(1, "good", {.bidder = always({.cost = 7})});
    Worker& hangs = mesh.serve(2, "hangs", {.bidder = always({})});
    Worker& dies = mesh.serve(2, "dies", {.bidder = always({})});
    hangs.bidder = dies.bidder = [](const BidRequest&) { return std::nullopt; };
    const CallId offer = mesh.start_task({.key = "a", .attempts = 1, .bid_within = 200ms});
    REQUIRE(mesh.work_until([&] { return !dies.requests.empty(); }));
    mesh.end_call(2, dies.call);
    CHECK(mesh.end_of(offer).worker == "good");
    std::map<std::string, std::string> shown;
    for (const BidEntry& bid : mesh.show("a").bids)
        shown[bid.agent] = bid.outcome + ": " + bid.reason;
    CHECK_THAT(shown["nan"], Catch::StartsWith("failed: the bid's cost is NaN"));
    CHECK_THAT(shown["proud"], Catch::StartsWith("failed: the bid's confidence is 1.5"));
    CHECK_THAT(shown["hangs"], Catch::StartsWith("late"));
    CHECK(shown["dies"] == "failed: the worker disconnected");
    CHECK_FALSE(mesh.ask<TaskReport>(2, BidAnswerAsk{hangs.requests.at(0).id, {}})->counts);
    CHECK(mesh.ask<TaskReport>(2, BidAnswerAsk{"1.x", {}}).error().name == "bid_malformed");
}

TEST_CASE("an invalid answer in a batch does not affect the others", "[node][bids]") {
    Mesh mesh;
    for (const char* name : {"nan", "fails", "good"}) {
        Worker& worker = mesh.serve(1, name, {.bidder = always({})});
        worker.bidder = [](const BidRequest&) { return std::nullopt; };
    }
    const CallId offer = mesh.start_task({.key = "a"});
    mesh.work(50ms);
    const auto id = [&](std::size_t worker) { return mesh.workers[worker].requests.at(0).id; };
    const BidAnswersAsk batch{{{"1.x"},
                               {id(0), {.cost = std::nan("")}},
                               {id(1), {.reason = "no tariff"}, true},
                               {id(2), {.cost = 3}},
                               {id(2), {.cost = 4}}}};
    const auto receipts = mesh.ask<BidReceipts>(1, batch).value().items;
    REQUIRE(receipts.size() == 5);
    CHECK_THAT(receipts[0].error, Catch::Contains("not the id of a bid request"));
    CHECK_THAT(receipts[1].error, Catch::Contains("NaN"));
    CHECK((receipts[2].counts && receipts[3].counts));
    CHECK((!receipts[4].counts && receipts[4].error.empty()));
    CHECK(mesh.end_of(offer).worker == "good");
    CHECK(mesh.show("a").bids.at(0).cost == 3);
    CHECK(mesh.show("a").bids.at(1).outcome == "failed");
}

TEST_CASE("after three late bids a worker is not waited for until it is on time", "[node][bids]") {
    Mesh mesh;
    mesh.serve(1, "good", {.bid = Bid{.cost = 7}});
    Worker& slow = mesh.serve(2, "slow", {.bidder = always({})});
    slow.bidder = [](const BidRequest&) { return std::nullopt; };
    for (int n = 0; n < 4; ++n) {
        const BootTime began = mesh.now().boot_time;
        CHECK(mesh.winner({.bid_within = 200ms}) == "good");
        CHECK((mesh.now().boot_time - began >= 200ms) == (n < 3));
    }
    mesh.work(200ms);
    slow.bidder = always({.cost = 1});
    CHECK(mesh.winner({}) == "good");
    CHECK(mesh.winner({}) == "slow");
}

TEST_CASE("malformed terms and workers are refused with the cause", "[node][bids]") {
    Mesh mesh;
    const auto refusal = [&](const TaskOffer& offer) {
        const Error error = mesh.await<TaskInfo>(mesh.start_task(offer)).error();
        return error.name + ": " + error.message;
    };
    CHECK_THAT(refusal({.require = ".gpu => 4"}),
               Catch::StartsWith("condition_malformed") && Catch::Contains("byte 6"));
    CHECK_THAT(refusal({.require = "." + std::string(1024, 'a')}), Catch::Contains("1025 bytes"));
    CHECK_THAT(refusal({.prefer = "fastets"}), Catch::Contains("did you mean fastest"));
    CHECK_THAT(refusal({.prefer = Value::Map{{"cots", 1}}}), Catch::Contains("prefer.cots"));
    CHECK_THAT(refusal({.prefer = Value::Map{{"cost", 1001}}}),
               Catch::StartsWith("prefer_malformed"));
    CHECK_THAT(refusal({.prefer = Value::Map{}}), Catch::StartsWith("prefer_malformed"));
    CHECK_THAT(refusal({.bid_within = 31s}), Catch::Contains("bid_within is 31000 ms"));

    Value::Map many;
    for (int n = 0; n < 17; ++n) many[std::to_string(n)] = n;
    for (const ServeOptions& options :
         std::vector<ServeOptions>{{.labels = many},
                                   {.labels = {{"node", 1}}},
                                   {.description = std::string(1025, 'x')},
                                   {.bid = Bid{.cost = -1}},
                                   {.bid = Bid{}, .bidder = always({})}}) {
        CHECK(mesh.answer<Done>(mesh.serve(1, "bad", options).call).error().name ==
              "worker_refused");
    }
    CHECK(mesh.bids().empty());
}

TEST_CASE("a new coordinator leaves a running task with its worker", "[node][bids]") {
    Mesh mesh;
    Worker& first = mesh.serve(1, "first", {.bid = Bid{.cost = 5}});
    first.handler = never_ends;
    mesh.start_task({.key = "a", .prefer = "cheapest"});
    REQUIRE(mesh.work_until([&] { return !first.tasks.empty(); }));
    const Worker& cheaper = mesh.serve(2, "cheaper", {.bid = Bid{.cost = 1}});
    mesh.kill(0);
    REQUIRE(mesh.work_until([&] { return mesh.traced(Event::task_awarded) == 2; }));
    mesh.finish(first, first.tasks[0]);
    CHECK(mesh.await<TaskInfo>(mesh.call(2, TaskWatchAsk{"a"}))->worker == "first");
    CHECK(cheaper.tasks.empty());
}

}  // namespace
}  // namespace starling::node::bidding
