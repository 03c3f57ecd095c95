// Runs the same coroutine on a real node and in a simulated mesh. Not thread safe.
#pragma once

#include "node/client/coroutine_warnings.hpp"
#include "tests/server/test_place.hpp"
#include "tests/sim/agents_fixture.hpp"
#include <starling/co_task.hpp>
#include <starling/starling.hpp>

#include <catch2/catch.hpp>

#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace starling::tests {

using Texts = std::vector<std::string>;

struct LoneNode {
    cli::TestPlace place;
    Node node = *Node::open({.data_dir = place / "node", .log_level = LogLevel::off});
};

inline void run_in_both(const std::function<co::Async<>(Ctx&)>& program) {
    {
        INFO("on a real node");
        LoneNode lone;
        CHECK(co::run(lone.node, program).has_value());
    }
    INFO("in the simulator");
    bool has_returned = false;
    sim::World world(calm(3, 30s));
    world.spawn<co::Agent>(1, [&](Ctx& c) -> co::Async<> {
        STARLING_AWAIT(program(c));
        has_returned = true;
    });
    const sim::Report report = world.run().value();
    INFO(report.text());
    CHECK((report.ok() && has_returned));
}

template <class T>
std::string error_of(const Result<T>& result) {
    return result ? "none" : result.error().name;
}

inline std::shared_ptr<void> on_exit(std::function<void()> action) {
    return {nullptr, [action = std::move(action)](void*) { action(); }};
}

// `alive` counts the coroutines that have begun this, and have not been destroyed.
inline co::Async<> linger(int& alive) {
    ++alive;
    const auto guard = on_exit([&] { --alive; });
    co_await co::sleep(std::chrono::seconds::max());
}

inline co::Async<> until_equal(int& number, int wanted) {
    while (number != wanted) {
        co_await co::sleep(1ms);
    }
}

}  // namespace starling::tests
