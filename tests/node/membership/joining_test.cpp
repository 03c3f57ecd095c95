// A node that joins a mesh with a state says that it is joining until it has that state.
#include "node/calls/state.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::node::joining_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t keys = 400;  // of 16 KB: their batches take many frames

std::string key_of(std::size_t number) {
    return "key/" + std::to_string(1000 + number);
}

class Mesh : public Village {
public:
    // The last `away` nodes have not started yet.
    Mesh(std::size_t count, std::size_t away) : Village(count), away_(away), count_(count) {
        for (std::size_t i = count - away; i < count; ++i) kill(i);
        REQUIRE(run_until([&] { return are_ready(0, count - away); }, 30s));
    }

    void fill() {
        for (std::size_t i = 0; i < keys; ++i) put(0, key_of(i), std::string(16'000, 'x'));
        run(1s);
    }

    void put(std::size_t index, const std::string& key, const std::string& value) {
        call(index, WriteAsk{{WriteStep::set(key, value)}});
    }

    void start_newcomers() {
        for (std::size_t i = count_ - away_; i < count_; ++i) start(i);
    }

    bool are_ready(std::size_t first, std::size_t end) {
        for (std::size_t i = first; i < end; ++i) {
            if (!node(i).ready()) return false;
        }
        return true;
    }

    bool has(std::size_t index, const std::string& key) {
        const auto page = ask<EntryPage>(index, GetAsk{key, {}});
        return page && !page->entries.empty();
    }

private:
    std::size_t away_;
    std::size_t count_;
};

TEST_CASE("a newcomer is ready once it has the state of its mesh", "[node][joining]") {
    Mesh mesh(3, 1);
    mesh.fill();
    mesh.start_newcomers();
    REQUIRE(mesh.run_until([&] { return mesh.node(2).ready(); }, 30s));
    CHECK(mesh.has(2, key_of(0)));
    CHECK(mesh.has(2, key_of(keys - 1)));
}

TEST_CASE("newcomers that start together do not take each other for the mesh", "[node][joining]") {
    Mesh mesh(6, 4);
    mesh.fill();
    mesh.start_newcomers();
    for (std::size_t i = 2; i < 6; ++i) {
        REQUIRE(mesh.run_until([&] { return mesh.node(i).ready(); }, 30s));
        CHECK(mesh.has(i, key_of(keys - 1)));
    }
}

TEST_CASE("a newcomer becomes ready while its neighbours write all the time", "[node][joining]") {
    Mesh mesh(3, 1);
    mesh.fill();
    mesh.start_newcomers();
    std::size_t written = 0;
    const auto write_and_look = [&] {
        mesh.put(written % 2, "busy", std::to_string(written));
        ++written;
        return mesh.node(2).ready();
    };
    CHECK(mesh.run_until(write_and_look, 30s));
    CHECK(mesh.has(2, key_of(keys - 1)));
}

TEST_CASE("a mesh that starts anew is ready, with its state and without", "[node][joining]") {
    Mesh mesh(4, 0);
    if (GENERATE(false, true)) mesh.fill();
    for (std::size_t i = 0; i < 4; ++i) mesh.kill(i);
    for (std::size_t i = 0; i < 4; ++i) mesh.start(i);
    CHECK(mesh.run_until([&] { return mesh.are_ready(0, 4); }, 5s));
}

TEST_CASE("a replica has no age until it has the state of its mesh", "[node][joining]") {
    Mesh mesh(3, 1);
    mesh.fill();
    mesh.start_newcomers();
    CHECK_FALSE(mesh.ask<EntryPage>(2, ListAsk{})->as_of);
    CHECK_FALSE(mesh.ask<Status>(2, StatusAsk{})->as_of);
    REQUIRE(mesh.run_until([&] { return mesh.node(2).ready(); }, 30s));
    CHECK(mesh.run_until([&] { return mesh.ask<Status>(2, StatusAsk{})->as_of.has_value(); }, 30s));
}

TEST_CASE("a watch has caught up once the node has the state of its mesh", "[node][joining]") {
    Mesh mesh(3, 1);
    mesh.fill();
    mesh.start_newcomers();
    const CallId watch = mesh.call(2, WatchAsk{});
    std::size_t told = 0;
    while (mesh.answer<StateChange>(watch, told)->phase != Phase::caught_up) ++told;
    CHECK(told >= keys);
}

TEST_CASE("who waits for a node that is ready is answered then, or at its deadline",
          "[node][joining]") {
    Mesh mesh(3, 1);
    mesh.fill();
    mesh.start_newcomers();
    const auto early = mesh.ask<Status>(2, ReadyAsk{1ms});
    REQUIRE_FALSE(early);
    CHECK(early.error().name == "not_ready");
    const auto late = mesh.ask<Status>(2, ReadyAsk{1min});
    REQUIRE(late);
    CHECK(late->ready);
    CHECK(mesh.ask<Status>(2, ReadyAsk{1min}));
}

}  // namespace
}  // namespace starling::node::joining_test
