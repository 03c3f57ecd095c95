// The typed calls of a coroutine, the name on a handler's writes, and errors that are not read.
#include "tests/api/coroutine_fixture.hpp"
#include <starling/co_vote.hpp>

#include <set>
#include <stdexcept>

namespace starling::tests::coroutine_calls_test {
namespace {

struct Trip {
    std::string to;
    std::chrono::milliseconds takes{};
};

STARLING_STRUCT(Trip, to, takes)

co::Async<Result<Trip>> plan_trip(co::Task& task, std::string to) {
    if (to == "moon") STARLING_AWAIT(task.fail({"it is too far", false}));
    co_return Trip{to, 1500ms};
}

TEST_CASE("a typed offer gives the result, or says why there is none", "[coroutines]") {
    run_in_both([](Ctx& c) -> co::Async<> {
        const auto worker = co::spawn(c, co::serve<std::string>({.skills = {"plan"}}, plan_trip));
        for (int each = 0; each < 2; ++each) {
            const auto trip = STARLING_AWAIT(co::offer<Trip>({"plan", "dock", "k"}));
            CHECK((trip.value().to == "dock" && trip->takes == 1500ms));
        }
        const std::string far(200'000, 'x');
        const auto large =
            STARLING_AWAIT(co::offer<Trip>({"plan", far}, std::chrono::hours::max()));
        CHECK((large.value().to == far));
        const auto mistyped = STARLING_AWAIT(co::offer<int>({"plan", "dock"}));
        CHECK(mistyped.error().message == "result: expected an integer, got an object");
        const auto dead = STARLING_AWAIT(co::offer<void>({"plan", "moon"}));
        CHECK(error_of(dead) == "dead_lettered");
        CHECK_THAT(dead.error().message, Catch::Contains("it is too far"));
        const auto refused = STARLING_AWAIT(co::offer<void>({.skill = ""}));
        CHECK(refused.error().code == ErrorCode::invalid);
        const auto late = STARLING_AWAIT(co::offer<void>({"absent", {}, "late"}, 200ms));
        CHECK(error_of(late) == "timed_out");
        const auto overdue = STARLING_AWAIT(co::offer<void>({"absent", {}, "late"}, -1s));
        CHECK(error_of(overdue) == "timed_out");
        const auto waiting = co::spawn(c, co::offer<void>({"absent", {}, "late"}));
        co_await co::sleep(50ms);
        STARLING_AWAIT(calls::cancel("late"));
        const auto cancelled = STARLING_AWAIT(waiting);
        CHECK(error_of(cancelled) == "task_cancelled");
    });
}

co::Async<Result<int>> count_down(co::Task& /*task*/, int number) {
    if (number == 0) co_return 0;
    const auto rest = STARLING_AWAIT(co::offer<int>({"count", number - 1}));
    co_return rest.value() + 1;
}

TEST_CASE("a handler lends its only slot while it awaits an offer", "[coroutines]") {
    run_in_both([](Ctx& c) -> co::Async<> {
        const auto worker = co::spawn(c, co::serve<int>({.skills = {"count"}}, count_down));
        const auto depth = STARLING_AWAIT(co::offer<int>({"count", 3}, 30s));
        CHECK(depth.value() == 3);
    });
}

TEST_CASE("a typed read gives the value of any kind of key, or nothing", "[coroutines]") {
    run_in_both([](Ctx&) -> co::Async<> {
        STARLING_AWAIT(calls::write({WriteStep::set("trip", Trip{"dock", 2s}),
                                     WriteStep::add("count", 3), WriteStep::insert("seen", "a")}));
        const auto trip = STARLING_AWAIT(calls::get<Trip>("trip"));
        CHECK(trip.value().value().takes == 2s);
        const auto seen = STARLING_AWAIT(calls::get<std::set<std::string>>("seen"));
        CHECK(seen.value().value().contains("a"));
        const auto absent = STARLING_AWAIT(calls::get<Value>("absent"));
        CHECK_FALSE(absent.value().has_value());
        const auto mistyped = STARLING_AWAIT(calls::get<Trip>("count"));
        CHECK(mistyped.error().message == "count: expected an object, got 3");
    });
}

TEST_CASE("a typed read of a name with two types needs the type", "[coroutines]") {
    sim::World world(faulty("[at 4s] partition {1} | {2,3} for 5s"));
    const auto writer = [](Ctx& c, WriteStep step) -> co::Async<> {
        co_await co::sleep(5s);
        STARLING_AWAIT(calls::write({step}));
        co_await co::sleep(10s);
        const auto ambiguous = STARLING_AWAIT(calls::get<int>("count"));
        const auto sum = STARLING_AWAIT(calls::get<int>("count", KeyType::counter));
        c.note("read", error_of(ambiguous) + ' ' + std::to_string(sum.value().value()));
    };
    world.spawn_on<co::Agent>(0, writer, WriteStep::add("count", 3));
    world.spawn_on<co::Agent>(1, writer, WriteStep::set("count", 7));
    CHECK(texts(world.run().value(), "read") == Texts(2, "value_mismatch 3"));
}

TEST_CASE("electors vote, and one that fails or is slow is missing", "[coroutines]") {
    run_in_both([](Ctx& c) -> co::Async<> {
        int alive = 0;
        const auto choose = [&](VoteRequest request) -> co::Async<Result<VoteChoice>> {
            if (request.question == "throw") throw std::runtime_error("no camera");
            if (request.question == "fail") co_return failure(ErrorCode::failed, "failed", "fog");
            if (request.question == "hang") STARLING_AWAIT(linger(alive));
            STARLING_AWAIT(calls::set("looked", request.data));
            co_return VoteChoice{"yes"};
        };
        const auto first = [tries = 0](const VoteRequest& request) mutable -> Result<VoteChoice> {
            if (++tries == 1) return failure(ErrorCode::overloaded, "overloaded", "no model");
            return VoteChoice{request.options[0]};
        };
        const auto ann = co::spawn(c, co::elect("ann", first));
        const auto bob = co::spawn(c, co::elect("bob", choose));
        Motion motion{"a person?", {"yes", "no"}, {"ann", "bob"}};
        const auto won = STARLING_AWAIT(co::decide(motion));
        CHECK((won.value().decided == "yes" && won->votes.size() == 2));
        const auto looked = STARLING_AWAIT(calls::get("looked"));
        CHECK(looked.value().entries.at(0).agent == "bob");
        for (const std::string question : {"throw", "fail"}) {
            motion.question = question;
            const auto vote = STARLING_AWAIT(co::decide(motion));
            CHECK(vote.value().decided.empty());
            CHECK_THAT(vote->missing.at(0).reason,
                       Catch::Contains(question == "fail" ? "fog" : "no camera"));
        }
        motion.question = "hang";
        motion.rules.within = 300ms;
        const auto slow = STARLING_AWAIT(co::decide(motion));
        CHECK(slow.value().decided.empty());
        STARLING_AWAIT(until_equal(alive, 0));
    });
}

// Gives the writer of the key, or the error of the write.
co::Async<std::string> write_as(std::string key, std::string agent) {
    const auto written = STARLING_AWAIT(calls::set(key, 1, {.agent = agent}));
    if (!written) co_return written.error().name;
    const auto page = STARLING_AWAIT(calls::get(key));
    co_return "by " + page.value().entries.at(0).agent;
}

TEST_CASE("a handler writes as its agent, and what was accepted without a name still is",
          "[coroutines]") {
    run_in_both([](Ctx& c) -> co::Async<> {
        const auto policy = Value::from_json(R"({"agents": {"eve": {"nodes": ["elsewhere"]}},
            "records": {"ann/": {"owners": "ann"}, "bob/": {"owners": "bob", "strict": true}}})");
        STARLING_AWAIT(calls::merge_policy(policy.value()));
        Texts outcomes;
        const auto handle = [&](co::Task& task, int) -> co::Async<> {
            for (const auto& [key, agent] :
                 {std::pair{"ann/a", ""}, {"bob/a", ""}, {"bob/a", "bob"}, {"free", ""}}) {
                const std::string outcome = STARLING_AWAIT(write_as(key, agent));
                outcomes.push_back(outcome);
            }
            const auto in_step = [] { return write_as("ann/b", ""); };
            const auto stepped = STARLING_AWAIT(task.step("write", in_step));
            outcomes.push_back(stepped.value());
        };
        const auto ann = co::spawn(c, co::serve<int>({.skills = {"go"}, .agent = "ann"}, handle));
        STARLING_AWAIT(co::offer<void>({"go", 1, "k"}));
        CHECK(outcomes == Texts{"by ann", "not_owner", "by bob", "by ann", "by ann"});
        c.set_context({.agent = "eve"});
        const std::string unnamed = STARLING_AWAIT(write_as("free", ""));
        const std::string named = STARLING_AWAIT(write_as("free", "eve"));
        CHECK((unnamed == "by " && named == "agent_elsewhere"));
    });
}

co::Async<Result<Written>> refused_write() {
    co_return STARLING_AWAIT(calls::set("", 1));
}

co::Async<> read_every_error(Ctx& c) {
    auto stored = STARLING_AWAIT(refused_write());
    stored = STARLING_AWAIT(refused_write());
    stored = Written();
    const Result<Written> plain = STARLING_AWAIT(refused_write());
    const auto& bound = STARLING_AWAIT(refused_write());
    const bool tested = !STARLING_AWAIT(refused_write());
    const ErrorCode code = STARLING_AWAIT(refused_write()).error().code;
    const Written other = STARLING_AWAIT(refused_write()).value_or(Written());
    CHECK((stored && !plain && !bound && tested && code == ErrorCode::invalid));
    CHECK(other.version.empty());
    const auto job = co::spawn(c, co::sleep(1h));
    job.cancel();
    STARLING_AWAIT(job);
}

TEST_CASE("an awaited error is counted once if it is neither tested nor stored", "[coroutines]") {
    sim::World world(calm());
    world.spawn<co::Agent>(1, [](Ctx& c) -> co::Async<> {
        STARLING_AWAIT(read_every_error(c));
        STARLING_AWAIT(refused_write());
        STARLING_AWAIT(co::timeout(1ms, co::sleep(1s)));
        const auto job = co::spawn(c, co::call("model", 1, 1s));
        STARLING_AWAIT(job);
        STARLING_AWAIT(co::serve<std::string>({.skills = {}}, plan_trip));
    });
    const std::string report = world.run().value().text();
    for (const char* name : {"key_invalid", "timed_out", "external_unknown", "worker_refused"})
        CHECK_THAT(report, Catch::Contains("unhandled failures with " + std::string(name) + ": 1"));
    CHECK_THAT(report, !Catch::Contains("coroutine_cancelled"));
}

}  // namespace
}  // namespace starling::tests::coroutine_calls_test
