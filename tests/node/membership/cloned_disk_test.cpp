// A node is cut off, a copy of its disk takes its place, and then the original returns.
#include "base/limits.hpp"
#include "node/calls/state.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <utility>

namespace starling::node::cloned_disk_test {
namespace {

using namespace std::chrono_literals;

struct Cloned : Village {
    Cloned() : Village(3) {
        REQUIRE(run_until([&] { return node(0).ready() && node(2).ready(); }));
    }

    void write(const WriteStep& step) {
        REQUIRE(ask<Written>(2, WriteAsk{{step}, {}}));
        run(100ms);
    }

    // With that disk, or else with the one that it has.
    void restart(const Shelf* disk = nullptr) {
        kill(2);
        run(100ms);
        if (disk != nullptr) shelf(2).copy(*disk);
        start(2);
        REQUIRE(run_until([&] { return node(2).ready(); }));
    }

    Value value(std::size_t index, const std::string& key) {
        const EntryPage page = ask<EntryPage>(index, GetAsk{key, {}}).value();
        return page.entries.empty() ? Value() : page.entries.front().value();
    }
};

TEST_CASE("writes that only the original of a cloned disk has take effect when it returns",
          "[node][clones]") {
    Cloned mesh;
    mesh.write(WriteStep::set("price", 10));
    mesh.write(WriteStep::set("offer", 1));
    mesh.write(WriteStep::add("sold", 1));
    Shelf clone;
    clone.copy(mesh.shelf(2));

    mesh.lost = {Kind::batches};
    mesh.write(WriteStep::set("price", 20));
    mesh.write(WriteStep::del("offer"));
    mesh.write(WriteStep::add("sold", 2));
    Shelf original;
    original.copy(mesh.shelf(2));
    mesh.kill(2);
    mesh.run(100ms);
    mesh.lost.clear();

    const int starts = GENERATE(1, 3);
    for (int start = 0; start < starts; ++start) {
        mesh.restart(start == 0 ? &clone : nullptr);
        mesh.write(WriteStep::add("sold", 10));
        mesh.run(2 * limits::retire_period + 1s);
    }
    CHECK(mesh.value(0, "price") == Value(10));

    mesh.restart(&original);
    mesh.run(5s);
    for (const std::size_t index : {0U, 1U, 2U}) {
        CHECK(mesh.value(index, "price") == Value(20));
        CHECK(mesh.value(index, "offer") == Value());
        CHECK(mesh.value(index, "sold") == Value(3 + 10 * starts));
    }
    CHECK(mesh.traced(Event::origin_forked) == 0);
}

TEST_CASE("a node retires only the origins before those that it keeps", "[node][clones]") {
    Cloned mesh;
    mesh.origins_kept = 2;
    for (int start = 1; start <= 3; ++start) {
        mesh.write(WriteStep::add("sold", 1));
        mesh.restart();
        mesh.run(2 * limits::retire_period + 1s);
        CHECK(mesh.traced(Event::origins_retired) == (start == 3 ? 3U : 0U));
    }
}

}  // namespace
}  // namespace starling::node::cloned_disk_test
