#include "node/services/agreement/lease_holds.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <map>
#include <set>
#include <string>

namespace starling::node::holds_test {
namespace {

using namespace std::chrono_literals;

const std::string painter = "0123456789abcdef0123456789abcdef";
const std::string plumber = "fedcba9876543210fedcba9876543210";

struct House : Village {
    House() : Village(3) {
        REQUIRE(run_until([&] { return node(0).ready() && node(1).ready() && node(2).ready(); }));
    }

    CallId hold(std::size_t index, const std::string& session, Duration term = 3s,
                std::uint64_t fence = 0) {
        LeaseHoldAsk ask{"door", {}};
        ask.options = {"ann", term, {}, session, fence, 2s};
        return call(index, ask);
    }

    // The newest answer to a program.
    Lease told(CallId program) {
        Decoder decoder;
        REQUIRE_FALSE(answers(program).empty());
        const auto answer = answer_from<LeaseAnswer>(decoder, answers(program).back());
        REQUIRE(answer.has_value());
        return answer->as_of(now().boot_time);
    }

    bool is_free(std::size_t asked) {
        const auto shown = ask<LeaseAnswer>(asked, LeaseShowAsk{"door", 2s});
        return shown && !shown->lease.held;
    }

    void restart(std::size_t index) {
        kill(index);
        run(200ms);
        start(index);
    }
};

TEST_CASE("a lease is held beyond its term while its program listens", "[node][holds]") {
    House house;
    const CallId program = house.hold(0, painter, 1s);
    house.run(10s);
    CHECK(house.told(program).mine);
    CHECK(house.answers(program).size() > 10);  // it was told of each renewal
    CHECK_FALSE(house.is_free(1));
}

TEST_CASE("leases that began at different times are renewed together, and never later",
          "[node][holds]") {
    constexpr Duration term = 4s;
    House house;
    std::map<CallId, BootTime> renewed;
    for (int number = 0; number < 40; ++number) {
        const LeaseHoldAsk ask{"door-" + std::to_string(number), {.term = term}};
        renewed[house.call(0, ask)] = house.now().boot_time;
        house.run(23ms);
    }
    for (const auto& [program, at] : renewed) REQUIRE_FALSE(house.take_answers(program).empty());
    std::set<BootTime> moments;
    std::size_t renewals = 0;
    for (Duration passed{}; passed < term / 2; passed += 1ms) {
        house.run(1ms);
        const BootTime now = house.now().boot_time;
        for (auto& [program, at] : renewed) {
            if (house.take_answers(program).empty()) continue;
            CHECK(count_ms(now - at) <= count_ms(term / 4 + 20ms));  // with the round trips
            at = now;
            moments.insert(now);
            ++renewals;
        }
    }
    CHECK(renewals >= 2 * renewed.size());
    CHECK(renewals < 3 * renewed.size());
    CHECK(moments.size() <= 17);
}

TEST_CASE("a lease is free as soon as its program has ended, whatever its term", "[node][holds]") {
    House house;
    const CallId program = house.hold(0, painter, 1h);
    house.run(100ms);
    REQUIRE(house.told(program).mine);
    house.end_call(0, program);
    house.run(100ms);
    CHECK(house.is_free(1));
}

TEST_CASE("a grant that arrives after its term is not reported as another holder",
          "[node][holds]") {
    House house;
    const Duration wait = GENERATE(0s, 10s);
    house.delays = [](std::size_t, std::size_t, Kind) { return 150ms; };
    LeaseHoldAsk ask{"door", {}};
    ask.options = {"ann", 200ms, wait, painter, 0, 2s};
    const CallId program = house.call(0, ask);
    house.run(1s);
    house.delays = {};
    const auto answer = house.answer<LeaseAnswer>(program);
    if (wait == 0s) {
        REQUIRE_FALSE(answer.has_value());
        CHECK(answer.error().name == "timed_out");
    } else {
        CHECK(answer.value().lease.mine);
    }
}

TEST_CASE("a hold with a term out of range is refused", "[node][holds][bounds]") {
    House house;
    for (const Duration term : {0ms, 99ms}) {
        const CallId program = house.hold(0, painter, term, 7);
        CHECK(house.answer<LeaseAnswer>(program).error().name == "invalid");
    }
}

TEST_CASE("a program is told who holds the lease that it does not get", "[node][holds]") {
    House house;
    house.hold(0, painter);
    house.run(100ms);
    const CallId refused = house.hold(0, plumber);
    house.run(100ms);
    const Lease lease = house.told(refused);
    CHECK_FALSE(lease.mine);
    CHECK(lease.session == painter);
}

TEST_CASE("a program that comes back after a restart of its node goes on with its lease",
          "[node][holds]") {
    House house;
    const std::uint64_t fence = house
                                    .told([&] {
                                        const CallId program = house.hold(0, painter, 4s);
                                        house.run(100ms);
                                        return program;
                                    }())
                                    .fence;
    house.restart(0);
    house.run(1s);
    const CallId other = house.hold(0, plumber);
    const CallId again = house.hold(0, painter, 4s, fence);
    house.run(10s);
    CHECK_FALSE(house.told(other).mine);
    CHECK(house.told(again).mine);
    CHECK(house.told(again).fence == fence);
}

TEST_CASE("a program whose node restarts during the acquisition still gets a free lease",
          "[node][holds]") {
    House house;
    house.deaf = GENERATE(std::set<std::size_t>{0}, std::set<std::size_t>{1, 2});
    house.hold(0, painter);
    house.run(10ms);
    house.restart(0);
    house.deaf = {};
    house.run(1s);
    const CallId again = house.hold(0, painter);
    house.run(1s);
    CHECK(house.told(again).mine);
}

// Whenever the node dies, and its program with it, the lease is free a few seconds later.
TEST_CASE("a lease that its program left in a crash is released", "[node][holds]") {
    for (const Duration lived : {0ms, 1ms, 2ms, 3ms, 4ms, 5ms, 6ms, 8ms, 50ms}) {
        House house;
        house.hold(0, painter, 1h);
        house.run(lived);
        house.restart(0);
        house.run(7s);
        INFO(count_ms(lived) << " ms");
        CHECK(house.is_free(1));
    }
}

TEST_CASE("a program is told that its lease is lost before another may have it", "[node][holds]") {
    House house;
    const CallId program = house.hold(0, painter, 2s);
    house.run(100ms);
    house.kill(1);
    house.kill(2);
    house.run(quorum::held_for(2s) + 100ms);
    CHECK_FALSE(house.told(program).mine);
    house.start(1);
    house.start(2);
    house.run(8s);
    CHECK(house.is_free(1));
}

}  // namespace
}  // namespace starling::node::holds_test
