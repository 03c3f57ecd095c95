// Task handlers that are coroutines, and their durable steps.
#include "tests/api/coroutine_fixture.hpp"

#include <stdexcept>

namespace starling::tests::coroutine_tasks_test {
namespace {

struct Order {
    std::string deed;
};

STARLING_STRUCT(Order, deed)

co::Async<TaskInfo> outcome_of(Value payload, std::string key) {
    const auto offered = STARLING_AWAIT(
        calls::offer({.skill = "work", .payload = payload, .key = key, .attempts = 1}));
    const auto ended = STARLING_AWAIT(calls::task_result(offered.value().id));
    co_return ended.value();
}

co::Async<Result<int>> count(std::string key) {
    const auto added = STARLING_AWAIT(calls::add(key, 1));
    co_return added.map([](const Written&) { return 1; });
}

TEST_CASE("every way out of a handler ends its task and frees its slot", "[coroutines]") {
    run_in_both([](Ctx& c) -> co::Async<> {
        int alive = 0;
        const auto handle = [&](co::Task& task, Order order) -> co::Async<Result<Order>> {
            if (order.deed == "throw") throw std::runtime_error("it threw");
            if (order.deed == "error") co_return failure(ErrorCode::failed, "x", "it failed");
            if (order.deed == "fail") STARLING_AWAIT(task.fail({"it gave up", false}));
            if (order.deed == "unfit") STARLING_AWAIT(task.fail({.retry_for = 1s}));
            if (order.deed == "hang") STARLING_AWAIT(linger(alive));
            if (order.deed == "huge") order.deed.resize(17U << 20U, 'x');
            co_return order;
        };
        const auto worker = co::spawn(c, co::serve<Order>({.skills = {"work"}}, handle));
        const std::vector<std::pair<Value, std::string>> failures{
            {Order{"throw"}, "it threw"},
            {Order{"error"}, "it failed"},
            {Order{"fail"}, "it gave up"},
            {Order{"unfit"}, "could not be reported"},
            {Order{"huge"}, "bytes"},
            {Value::Map{{"deed", 1}}, "payload.deed: expected a string"}};
        for (const auto& each : failures) {
            const TaskInfo task = STARLING_AWAIT(outcome_of(each.first, ""));
            CHECK_THAT(task.attempts.at(0).reason, Catch::Contains(each.second));
        }
        STARLING_AWAIT(calls::offer({"work", Order{"hang"}, "hung"}));
        STARLING_AWAIT(until_equal(alive, 1));
        STARLING_AWAIT(calls::cancel("hung"));
        const TaskInfo done = STARLING_AWAIT(outcome_of(Order{"echo"}, ""));
        CHECK((alive == 0 && done.result == Value(Order{"echo"})));
    });
}

TEST_CASE("a later run repeats the results and failures of steps without running them",
          "[coroutines]") {
    run_in_both([](Ctx& c) -> co::Async<> {
        int runs = 0;
        int tries = 0;
        int alive = 0;
        const auto flaky = [&](StepTry attempt) -> co::Async<Order> {
            ++tries;
            if (attempt.number == 1) throw std::runtime_error("not yet");
            co_return Order{"second"};
        };
        const auto handle = [&](co::Task& task, Value) -> co::Async<Texts> {
            ++runs;
            const auto hang = [&] { return linger(alive); };
            const auto late = STARLING_AWAIT(task.step("late", hang, {.run_limit = 5ms}));
            const auto order = STARLING_AWAIT(task.step("flaky", flaky, {2, 1ms}));
            STARLING_AWAIT(task.wait(TaskWait::sleep("nap", 1ms)));
            const Texts seen{error_of(late), order.value().deed};
            co_return seen;
        };
        const auto worker = co::spawn(c, co::serve({.skills = {"work"}}, handle));
        const TaskInfo done = STARLING_AWAIT(outcome_of(1, "k"));
        CHECK(done.result.value_or(done.why).json() == R"(["timed_out","second"])");
        CHECK((runs == 3 && tries == 2 && alive == 0));
    });
}

TEST_CASE("a handler cannot ignore a wait that was refused", "[coroutines]") {
    run_in_both([](Ctx& c) -> co::Async<> {
        const auto handle = [](co::Task& task, bool races) -> co::Async<> {
            const TaskWait nap = TaskWait::sleep("nap", 1ms);
            if (races) STARLING_AWAIT(co::timeout(1h, task.wait(nap)));
            for (int each = 0; each < 2; ++each) STARLING_AWAIT(task.wait(nap));
        };
        const auto worker = co::spawn(c, co::serve<bool>({.skills = {"work"}}, handle));
        const TaskInfo keyless = STARLING_AWAIT(outcome_of(false, ""));
        CHECK_THAT(keyless.why, Catch::Contains("needs_key"));
        const TaskInfo raced = STARLING_AWAIT(outcome_of(true, "raced"));
        CHECK_THAT(raced.why, Catch::Contains("step_malformed"));
        const TaskInfo repeated = STARLING_AWAIT(outcome_of(false, "repeated"));
        CHECK_THAT(repeated.why, Catch::Contains("step_repeated"));
    });
}

TEST_CASE("a recorded result that does not fit its type stops the task", "[coroutines]") {
    run_in_both([](Ctx& c) -> co::Async<> {
        int runs = 0;
        const auto number = []() -> co::Async<int> { co_return 1; };
        const auto order = []() -> co::Async<Order> { co_return Order(); };
        const auto handle = [&](co::Task& task, Value) -> co::Async<> {
            if (++runs > 1) STARLING_AWAIT(task.step("quote", order));
            STARLING_AWAIT(task.step("quote", number));
            STARLING_AWAIT(task.wait(TaskWait::sleep("nap", 1ms)));
        };
        const auto worker = co::spawn(c, co::serve({.skills = {"work"}}, handle));
        STARLING_AWAIT(calls::offer({.skill = "work", .key = "k"}));
        std::optional<Divergence> stop;
        while (!stop) {
            STARLING_AWAIT(co::sleep(20ms));
            const auto task = STARLING_AWAIT(calls::task("k"));
            stop = task.value().diverged;
        }
        CHECK(stop->call == "quote");
    });
}

TEST_CASE("the end of a block refuses a misspelt field", "[coroutines]") {
    run_in_both([](Ctx& c) -> co::Async<> {
        const auto handle = [](co::Task& task, Value) -> co::Async<std::string> {
            STARLING_AWAIT(task.wait(TaskWait::lock("mine", "aisle")));
            const auto ended = STARLING_AWAIT(task.end_block("mine", Value::Map{{"spend", "3"}}));
            co_return error_of(ended);
        };
        const auto worker = co::spawn(c, co::serve({.skills = {"work"}}, handle));
        const TaskInfo done = STARLING_AWAIT(outcome_of(1, "k"));
        CHECK(done.result.value_or(done.why).json() == R"("step_malformed")");
    });
}

co::Async<> pay_slowly(Ctx& c) {
    c.note("tries", 1);
    STARLING_AWAIT(count("paid"));
    co_await co::sleep(5s);
}

TEST_CASE("the write of a step that a crash interrupts takes effect once", "[coroutines]") {
    sim::World world(faulty("[at 4s] crash node 2 for 3s"));
    world.spawn_on<co::Agent>(1, [](Ctx& c) {
        return co::serve({.skills = {"work"}}, [&c](co::Task& task, Value) -> co::Async<> {
            const auto pay = [&] { return pay_slowly(c); };
            STARLING_AWAIT(task.step("pay", pay));
            c.note("done", 1);
        });
    });
    world.spawn<Actor>(1, [](Ctx& c) { c.offer({.skill = "work", .key = "k"}); });
    world.eventually("paid once", 4s, [](const sim::View& view) {
        return view.counter(0, "paid") == 1 && view.sum("tries") == 2 && view.sum("done") == 1;
    });
    CHECK(world.run().value().ok());
}

}  // namespace
}  // namespace starling::tests::coroutine_tasks_test
