// Who has a lease or a register, told to each caller alone; and how it changes.
#include "tests/server/test_place.hpp"
#include <starling/node.hpp>

#include <catch2/catch.hpp>

#include <algorithm>
#include <atomic>
#include <optional>
#include <thread>
#include <vector>

namespace starling::winning_test {
namespace {

using namespace std::chrono_literals;

struct Alone {
    cli::TestPlace place;
    Node node = *Node::open({.data_dir = place / "ann", .log_level = LogLevel::off});

    Alone() { REQUIRE(node.when_ready().wait(1min)); }

    // Polls until it holds; false after a while.
    template <class Condition>
    bool until(const Condition& condition) {
        for (int i = 0; i < 400 && !condition(); ++i) node.poll(50ms);
        return condition();
    }
};

TEST_CASE("of threads that ask one node for a lease, one reads mine", "[api][winning]") {
    Alone ann;
    std::atomic<int> mine{0};
    std::atomic<int> winners{0};
    std::atomic<int> answers{0};
    std::vector<std::thread> threads;
    for (int i = 0; i < 8; ++i) {
        threads.emplace_back([&] {
            const auto lease = ann.node.lease_acquire("nightly", "ann", 10s).wait();
            if (lease) ++answers;
            if (lease && lease->mine) ++mine;
            if (won(lease)) ++winners;
        });
    }
    for (std::thread& thread : threads) thread.join();
    CHECK(answers == 8);
    CHECK(mine == 1);
    CHECK(winners == 1);
}

TEST_CASE("who renews or releases what another program holds does not read mine",
          "[api][winning]") {
    Alone ann;
    const auto held = ann.node.lease_acquire("nightly", "ann", 10s).wait();
    REQUIRE(won(held));
    const auto wrong = ann.node.lease_renew("nightly", held->fence + 1).wait();
    REQUIRE(wrong);
    CHECK(wrong->outcome == RegisterOutcome::not_applied);
    CHECK_FALSE(wrong->mine);
    CHECK(won(ann.node.lease_renew("nightly", held->fence).wait()));
    CHECK_FALSE(won(ann.node.lease_release("nightly", held->fence).wait()));
}

TEST_CASE("a cas that came second did not win, and is no error", "[api][winning]") {
    Alone ann;
    CHECK(won(ann.node.register_cas("leader", "ann", {.expected = 0}).wait()));
    const auto second = ann.node.register_cas("leader", "bob", {.expected = 0}).wait();
    REQUIRE(second);
    CHECK_FALSE(won(second));
    CHECK(second->value == Value("ann"));
}

TEST_CASE("a watched register tells what it holds, then each change", "[api][winning]") {
    Alone ann;
    std::vector<std::optional<Value>> told;
    const auto watch = ann.node.watch_register(
        "leader", [&](const Result<RegisterState>& state) { told.push_back(state->value); });
    REQUIRE(watch);
    REQUIRE(ann.until([&] { return told.size() == 1; }));
    CHECK_FALSE(told.back());
    REQUIRE(won(ann.node.register_cas("leader", "ann").wait()));
    REQUIRE(ann.until([&] { return told.size() == 2; }));
    CHECK(told.back() == Value("ann"));
    REQUIRE(won(ann.node.register_cas("leader", std::nullopt).wait()));
    REQUIRE(ann.until([&] { return told.size() == 3; }));
    CHECK_FALSE(told.back());
    CHECK_FALSE(ann.until([&] { return told.size() > 3; }));
}

TEST_CASE("a watched lease tells of its holder, and when its term has passed", "[api][winning]") {
    Alone ann;
    std::vector<Lease> told;
    const auto watch = ann.node.watch_lease(
        "nightly", [&](const Result<Lease>& lease) { told.push_back(*lease); });
    REQUIRE(watch);
    REQUIRE(ann.until([&] { return told.size() == 1; }));
    CHECK_FALSE(told.back().held);
    REQUIRE(won(ann.node.lease_acquire("nightly", "ann", 2s).wait()));
    REQUIRE(ann.until([&] { return told.size() == 2; }));
    CHECK(told.back().held);
    CHECK(told.back().holder == "ann");
    REQUIRE(ann.until([&] { return told.size() == 3; }));
    CHECK_FALSE(told.back().held);
}

TEST_CASE("a name that cannot be watched is refused by its error", "[api][winning]") {
    Alone ann;
    std::string name;
    const auto watch = ann.node.watch_register(
        "", [&](const Result<RegisterState>& state) { name = state ? "" : state.error().name; });
    REQUIRE(watch);
    REQUIRE(ann.until([&] { return !name.empty(); }));
    CHECK(name == "bad_name");
}

}  // namespace
}  // namespace starling::winning_test
