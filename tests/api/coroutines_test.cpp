// Coroutines: calls, jobs, timeouts, streams and locks, and every way in which they end.
#include "tests/api/coroutine_fixture.hpp"

#include <csignal>
#include <fstream>
#include <iterator>
#include <stdexcept>
#include <thread>

namespace starling::tests::coroutines_test {
namespace {

co::Async<int> at_once(int number) {
    co_return number;
}

co::Async<> throw_soon() {
    co_await co::sleep(1ms);
    throw std::runtime_error("flat tyre");
}

TEST_CASE("a coroutine gets the results and errors of its calls", "[coroutines]") {
    run_in_both([](Ctx&) -> co::Async<> {
        STARLING_AWAIT(calls::set("a", std::vector{1, 2}, {.agent = "ann"}));
        const auto read = calls::get("a");
        const auto page = STARLING_AWAIT(read);
        CHECK(page.value().entries.at(0).values.at(0).json() == "[1,2]");
        const auto refused = STARLING_AWAIT(calls::set("", 1));
        CHECK(error_of(refused) == "key_invalid");
        const auto unknown = STARLING_AWAIT(co::call("model", 1, 1s));
        CHECK(error_of(unknown) == "external_unknown");
        int sum = 0;
        for (int each = 0; each < 200'000; ++each) sum += STARLING_AWAIT(at_once(1));
        CHECK(sum == 200'000);
    });
}

TEST_CASE("cancelling, a timeout and the end of its scope each destroy a job", "[coroutines]") {
    run_in_both([](Ctx& c) -> co::Async<> {
        int alive = 0;
        const auto parent = [&]() -> co::Async<> {
            const auto child = co::spawn(c, linger(alive));
            STARLING_AWAIT(linger(alive));
        };
        const auto job = co::spawn(c, parent);
        STARLING_AWAIT(until_equal(alive, 2));
        STARLING_AWAIT(co::timeout(0.001s, job.join()));
        CHECK(alive == 2);
        job.cancel();
        CHECK((alive == 0 && job.done()));
        const auto cancelled = STARLING_AWAIT(job);
        CHECK(error_of(cancelled) == "coroutine_cancelled");
        const auto late = STARLING_AWAIT(co::timeout(20ms, parent));
        CHECK((alive == 0 && error_of(late) == "timed_out"));
        const auto quick =
            STARLING_AWAIT(co::timeout(std::chrono::milliseconds::max(), at_once(7)));
        CHECK(quick.value() == 7);
    });
}

co::Async<> cancelled_by_its_child(Ctx& c, co::Job<>& itself) {
    const std::string key(100, 'k');
    const auto child = co::spawn(c, [&]() -> co::Async<> {
        itself.cancel();
        STARLING_AWAIT(calls::set(key, 1));
    });
    STARLING_AWAIT(child);
}

TEST_CASE("a job that cancels its parent keeps its variables, and makes no further call",
          "[coroutines]") {
    run_in_both([](Ctx& c) -> co::Async<> {
        co::Job<> parent;
        parent = co::spawn(c, cancelled_by_its_child(c, parent));
        STARLING_AWAIT(parent);
        const auto page = STARLING_AWAIT(calls::list("k"));
        CHECK(page.value().entries.empty());
    });
}

TEST_CASE("the exception of a job that nothing awaits ends its parent", "[coroutines]") {
    int alive = 0;
    const auto parent = [&](Ctx& c) -> co::Async<> {
        const auto child = co::spawn(c, throw_soon());
        STARLING_AWAIT(linger(alive));
    };
    run_in_both([&](Ctx& c) -> co::Async<> {
        std::string caught;
        try {
            STARLING_AWAIT(co::timeout(1h, parent(c)));
        } catch (const std::runtime_error& thrown) {
            caught = thrown.what();
        }
        CHECK((caught == "flat tyre" && alive == 0));
    });
    LoneNode lone;
    CHECK_THROWS_WITH(co::run(lone.node, parent), "flat tyre");
    CHECK(alive == 0);
}

TEST_CASE("a mutex serves in order, and skips a cancelled waiter", "[coroutines]") {
    run_in_both([](Ctx& c) -> co::Async<> {
        const co::Mutex mutex;
        std::string order;
        const auto visit = [&](char name) -> co::Async<> {
            const auto turn = STARLING_AWAIT(mutex.lock());
            order += name;
            co_await co::sleep(1ms);
            order += name;
        };
        auto first = STARLING_AWAIT(mutex.lock());
        std::vector<co::Job<>> jobs;
        for (const char name : {'a', 'b', 'c'}) jobs.push_back(co::spawn(c, visit(name)));
        co_await co::sleep(1ms);
        first.reset();
        jobs.front().cancel();  // its turn has come, but it has not continued yet
        for (const auto& job : jobs) {
            STARLING_AWAIT(job);
        }
        CHECK(order == "bbcc");
    });
}

TEST_CASE("a timeout loses no item of a stream, and the end is an error", "[coroutines]") {
    run_in_both([](Ctx& c) -> co::Async<> {
        const co::Items states(c, calls::offer_and_wait({.skill = "absent", .key = "k"}));
        STARLING_AWAIT(states.next());
        const auto none = STARLING_AWAIT(co::timeout(5ms, states.next()));
        CHECK(error_of(none) == "timed_out");
        STARLING_AWAIT(calls::cancel("k"));
        const auto last = STARLING_AWAIT(states.next());
        CHECK(last.value().state == TaskState::cancelled);
        const auto beyond = STARLING_AWAIT(states.next());
        CHECK(error_of(beyond) == "stream_ended");
    });
}

TEST_CASE("a lock is released however its work ends, and a cancelled waiter never holds it",
          "[coroutines]") {
    run_in_both([](Ctx& c) -> co::Async<> {
        int alive = 0;
        const auto holder = co::spawn(c, co::with_lock("aisle", linger(alive), {"ann", 1h}));
        STARLING_AWAIT(until_equal(alive, 1));
        const auto refused = STARLING_AWAIT(co::with_lock("aisle", at_once(1), {.wait = 0s}));
        CHECK(error_of(refused) == "not_applied");
        STARLING_AWAIT(co::timeout(50ms, co::with_lock("aisle", linger(alive), {.term = 1h})));
        holder.cancel();
        try {
            STARLING_AWAIT(co::with_lock("aisle", throw_soon(), {.term = 1h}));
        } catch (const std::runtime_error&) {
            alive += 10;
        }
        const auto fence = [](const Lease& lease) {
            return at_once(static_cast<int>(lease.fence));
        };
        const auto granted = STARLING_AWAIT(co::with_lock("aisle", fence));
        CHECK((alive == 10 && granted.value() > 2));
    });
}

TEST_CASE("work under a lock never continues once another agent has it", "[coroutines]") {
    const std::string fault = GENERATE("pause node 1", "partition {1} | {2,3}", "crash node 1");
    sim::World world(faulty("[at 6s] " + fault + " for 8s"));
    const auto driver = [](Ctx& c, std::string name, std::chrono::seconds delay) -> co::Async<> {
        const auto drive = [&]() -> co::Async<> {
            while (true) {
                c.note("drives", name);
                co_await co::sleep(50ms);
            }
        };
        STARLING_AWAIT(co::sleep(delay));
        const auto driven = STARLING_AWAIT(co::with_lock("aisle", drive, {.term = 2s}));
        c.note("ended", error_of(driven));
    };
    world.spawn_on<co::Agent>(0, driver, "ann", 0s);
    world.spawn_on<co::Agent>(1, driver, "bob", 3s);
    const sim::Report report = world.run().value();
    const Texts drivers = texts(report, "drives");
    CHECK(std::ranges::count(drivers, "ann") > 80);  // so the lock was renewed
    CHECK((std::ranges::is_sorted(drivers) && drivers.back() == "bob"));
    CHECK(texts(report, "ended") == (fault == "crash node 1" ? Texts{} : Texts{"lease_lost"}));
}

TEST_CASE("a simulated crash destroys a coroutine without the effects of its destructors",
          "[coroutines]") {
    int alive = 0;
    sim::World world(faulty("[at 5s] crash node 1 for 2s"));
    world.spawn<co::Agent>(1, [&](Ctx& c) -> co::Async<> {
        const auto guard = on_exit([&] {
            c.note("parked", 1);
            c.put("parked", 1);
        });
        STARLING_AWAIT(linger(alive));
    });
    CHECK(world.run().value().notes.empty());
    CHECK(alive == 0);
}

TEST_CASE("closing or stopping the node cancels every coroutine", "[coroutines]") {
    LoneNode lone;
    static Node* signalled = nullptr;
    signalled = &lone.node;
    std::signal(SIGUSR1, [](int) { signalled->stop(); });
    const bool closes = GENERATE(false, true);
    int alive = 0;
    std::jthread other;
    co::Job<> outlives;
    const auto ran = co::run(lone.node, [&](Ctx& c) -> co::Async<> {
        const TraceScope scope({.agent = "ann"});
        outlives = co::spawn(c, co::with_lock("aisle", linger(alive)));
        co::spawn(c, linger(alive)).detach();
        const co::Items changes(c, calls::watch(""));
        STARLING_AWAIT(until_equal(alive, 2));
        const auto written = STARLING_AWAIT(lone.node.set("a", 1));
        CHECK(written.has_value());
        const auto waiting = co::spawn(c, lone.node.lease_await("aisle", {.wait = 1min}));
        other = std::jthread([&] {
            if (closes) return static_cast<void>(lone.node.close());
            std::raise(SIGUSR1);
        });
        STARLING_AWAIT(linger(alive));
    });
    CHECK(error_of(ran) == (closes ? "node_closed" : "coroutine_cancelled"));
    CHECK((alive == 0 && outlives.done() && current_context().empty()));
}

TEST_CASE("a failure that nothing receives is logged", "[coroutines]") {
    const auto careless = [](Ctx& c) -> co::Async<> {
        c.put("", 1);
        const auto forgotten = co::spawn(c, co::call("model", 1, 1s));
        for (int each = 0; each < 5; ++each) STARLING_AWAIT(calls::get("a"));
        STARLING_AWAIT(calls::set("", 1));
        STARLING_AWAIT(calls::set("a", 1));
    };
    const cli::TestPlace place;
    Texts logged;
    Node node = *Node::open({.data_dir = place / "node", .log = [&](const LogRecord& record) {
                                 if (record.event == "client.call_failed")
                                     logged.push_back(record.fields.at(0).value);
                             }});
    REQUIRE(node.when_ready().wait(1min));
    static_cast<void>(node.latest("a"));
    REQUIRE(co::run(node, careless));
    REQUIRE(node.close());
    CHECK_THAT(logged, Catch::UnorderedEquals(Texts{"key_invalid", "key_invalid",
                                                    "external_unknown", "key_not_strict"}));

    sim::World world(calm());
    world.spawn<co::Agent>(1, careless);
    CHECK_THAT(world.run().value().text(),
               Catch::Contains("unhandled failures with key_invalid: 2"));
}

TEST_CASE("a report has the agents' rules and figures, and the faulty periods apart",
          "[coroutines]") {
    const auto setup = [](sim::World& world) {
        world.spawn<co::Agent>(1, [](Ctx& c) -> co::Async<> {
            for (const int ms : {10, 900, 10}) {
                co_await co::sleep(4s);
                c.note("trip", ms);
            }
        });
        world.latency("trip", 20ms);
        world.figure("<b>total", [](const sim::View& view) { return view.sum("trip"); });
        world.always("quick", [](const sim::View& view) { return view.sum("trip") < 100; });
    };
    const cli::TestPlace place;
    const auto report =
        sim::write_report(setup, faulty("[at 7s] pause node 2 for 3s"), place / "r.html").value();
    CHECK(sim::replay(setup, report.plan).value().trace_hash == report.trace_hash);
    std::ifstream file(place / "r.html");
    const std::string page(std::istreambuf_iterator<char>(file), {});
    for (const char* part :
         {"an invariant was violated", "quick, first at 8", "seen on node 1",
          "<dt>&lt;b&gt;total</dt><dd>920<", "Within target of 20 ms; 900 ms during faults",
          "# This scenario needs its agents."}) {
        INFO(part);
        CHECK(page.find(part) != std::string::npos);
    }
}

}  // namespace
}  // namespace starling::tests::coroutines_test
