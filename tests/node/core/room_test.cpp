// A node counts what large requests and responses cost, on its disk and in its memory.
#include "tests/node/large_value_mesh.hpp"

#include <catch2/catch.hpp>

namespace starling::node::room_test {
namespace {

using namespace large_values_test;

constexpr std::uint64_t mib = 1024 * 1024;

TEST_CASE("a burst of large writes stops before the disk's reserve", "[node][disk]") {
    LargeMesh mesh(1);
    mesh.set_health(0, {.free_bytes = limits::disk_low_bytes + 10 * mib});
    std::vector<CallId> calls;
    for (const char letter : {'a', 'b', 'c'}) {
        calls.push_back(mesh.call(0, WriteAsk{{WriteStep::set({letter}, large(letter, 4 * mib))}}));
    }
    CHECK(mesh.write(0, WriteStep::set("small", 1)));
    mesh.run(3s);
    CHECK(mesh.answer<Written>(calls[0]));
    CHECK(mesh.answer<Written>(calls[1]));
    CHECK(refusal(mesh.answer<Written>(calls[2])).name == "disk_low");
}

TEST_CASE("replication pauses before it fills a disk, and then catches up", "[node][disk]") {
    LargeMesh mesh(3);
    mesh.set_health(1, {.free_bytes = limits::disk_low_bytes / 2 - 1});
    const Value value = large('x', 60'000);
    for (int i = 0; i < 30; ++i) must(mesh.write(0, WriteStep::set(std::to_string(i), value)));
    mesh.run(3s);
    CHECK(mesh.shows(1, "0", value));
    CHECK_FALSE(mesh.shows(1, "29", value));
    mesh.set_health(1, {});
    mesh.run(10s);
    CHECK(mesh.shows(1, "29", value));
}

TEST_CASE("a large read waits for memory, and fails if none appears", "[node][memory]") {
    LargeMesh mesh(1);
    must(mesh.write(0, WriteStep::set("doc", large('x', 4 * mib))));
    mesh.set_health(0, {.memory_used = 80 * mib, .memory_allowed = 100 * mib});
    const CallId reading = mesh.call(0, GetAsk{"doc", {}});
    mesh.run(2s);
    CHECK(mesh.node(0).memory().is_awaited);
    CHECK(mesh.write(0, WriteStep::set("small", 1)));
    const bool is_freed = GENERATE(true, false);
    if (is_freed) mesh.set_health(0, {.memory_used = 50 * mib, .memory_allowed = 100 * mib});
    mesh.run(4s);
    const auto page = mesh.answer<EntryPage>(reading);
    CHECK((page ? "" : page.error().name) == (is_freed ? "" : "memory_low"));
    CHECK(mesh.node(0).memory().for_responses == 0);
}

TEST_CASE("the items of a value count towards the memory for its read", "[node][memory]") {
    LargeMesh mesh(1);
    must(mesh.write(0, WriteStep::set("pixels", Value::List(600'000, Value(7)))));
    must(mesh.write(0, WriteStep::set("text", large('x', 600'000))));
    mesh.set_health(0, {.memory_used = 10 * mib, .memory_allowed = 100 * mib});
    CHECK(mesh.get(0, "text"));
    CHECK(refusal(mesh.get(0, "pixels")).name == "memory_low");
}

TEST_CASE("a large event is refused if its copies would pass the memory limit", "[node][memory]") {
    LargeMesh mesh(1);
    mesh.set_health(0, {.memory_used = 92 * mib, .memory_allowed = 100 * mib});
    CHECK(refusal(mesh.write(0, WriteStep::publish({"a", large('x', 4 * mib)}))).name ==
          "memory_low");
    CHECK(mesh.write(0, WriteStep::publish({"a", 1})));
}

}  // namespace
}  // namespace starling::node::room_test
