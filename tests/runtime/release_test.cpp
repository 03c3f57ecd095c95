// The journal's thread releases the responses of a sleeping loop (I8 of DriverLoop).
#include "base/rng.hpp"
#include "node/calls/agreement.hpp"
#include "runtime/driver/driver.hpp"
#include "tests/journal/faulty_disk.hpp"
#include "tests/runtime/town.hpp"

#include <catch2/catch.hpp>
#include <pthread.h>

#include <array>
#include <future>
#include <memory>
#include <string>
#include <thread>

namespace starling::io::release_test {
namespace {

using namespace std::chrono_literals;

// Its syncs last long enough for the loop to fall asleep.
struct SlowNode {
    SlowNode() {
        DriverOptions options = town.options(0);
        options.journal_vfs = disk.name();
        driver = tests::must(Driver::open(options));
        REQUIRE(tests::eventually([&] { return driver->ready(); }));
        disk.delay_syncs(1ms);
    }

    tests::FaultyDisk disk{"releasing"};
    tests::Town town{1};
    std::unique_ptr<Driver> driver;
};

std::string thread_of_response(Driver& driver) {
    const auto name = std::make_shared<std::promise<std::string>>();
    auto told = name->get_future();
    const auto sink = [name](ByteView /*body*/, bool /*last*/) {
        std::array<char, 16> text{};
        pthread_getname_np(pthread_self(), text.data(), text.size());
        name->set_value(text.data());
    };
    REQUIRE(driver.call(node::request_bytes(tests::writing("k", "v")), sink) != CallId{});
    return told.get();
}

}  // namespace

TEST_CASE("the response to a single write does not wait for the loop to wake", "[io][driver]") {
    const SlowNode slow;
    CHECK(tests::eventually([&] { return thread_of_response(*slow.driver) == "starling-disk"; }));
}

// An idle loop turns twice a second, so lost wake-ups would add up to more than the patience here.
TEST_CASE("a sleeping loop is woken for its own vote", "[io][driver]") {
    const SlowNode slow;
    int changes = 0;
    CHECK(tests::eventually([&] {
        const node::RegisterCasAsk create{"name" + std::to_string(changes), Value("ann")};
        REQUIRE(tests::ask<RegisterState>(*slow.driver, create));
        return ++changes >= 30;
    }));
}

TEST_CASE("changes keep their order whichever thread releases them", "[io][driver]") {
    constexpr int writes = 300;
    SlowNode slow;
    slow.disk.delay_syncs(0ms);
    Driver& driver = *slow.driver;
    const tests::Answers watched;
    const tests::Answers written;
    REQUIRE(driver.call(node::request_bytes(node::WatchAsk{"k/"}), watched.sink()) != CallId{});
    REQUIRE(watched.next());  // the empty listing has ended
    Rng rng(1);
    int answered = 0;
    for (int i = 0; i < writes; ++i) {
        const auto write = tests::writing("k/" + std::to_string(i), "v");
        REQUIRE(driver.call(node::request_bytes(write), written.sink()) != CallId{});
        if (rng.chance(1, 2)) std::this_thread::sleep_for(rng.below(400) * 1us);
        for (const bool waits = rng.chance(1, 3); waits && answered <= i; ++answered)
            REQUIRE(written.next());
    }
    for (; answered < writes; ++answered) REQUIRE(written.next());
    Decoder decoder;
    for (int i = 0; i < writes; ++i) {
        const Bytes body = watched.next().value_or(Bytes());
        const auto change = node::answer_from<StateChange>(decoder, body);
        REQUIRE(change);
        REQUIRE(change->entry.key == "k/" + std::to_string(i));
    }
}

}  // namespace starling::io::release_test
