// Idempotency keys of events: with a source, from earlier releases, and accepted by several nodes.
#include "node/services/events/event_identity.hpp"

#include "node/services/state/state_operations.hpp"
#include "tests/crdt/world.hpp"
#include "tests/node/group_mesh.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::node::event_identity_test {
namespace {

WriteAsk event_from(const std::string& source) {
    Publication event{.type = "door.opened", .data = true};
    event.id = "1";
    event.attributes = Value::Map{{"source", source}};
    WriteAsk ask{{WriteStep::publish(event)}};
    ask.options.id = event.id;
    return ask;
}

TEST_CASE("an event stored under its bare id is still a repeat, but only for its own source",
          "[node][events]") {
    crdt::World world(1);
    const auto write = [&](const WriteAsk& ask, const Result<std::string>& id) {
        REQUIRE(id);
        crdt::WriteInfo info;
        info.idempotency_key = *id;
        const auto version = world.write(0, {operation_of(ask.steps.front())}, info);
        REQUIRE(version);
        return *version;
    };
    const auto publish = [&](const std::string& source) {
        const WriteAsk ask = event_from(source);
        REQUIRE(is_sourced_event(ask));
        return write(ask, sourced_id(ask, world.store(0), world.now(0)));
    };
    const crdt::Dot before_upgrade = write(event_from("/a"), std::string("1"));
    world.restart(0);
    CHECK(publish("/a") == before_upgrade);
    const crdt::Dot other = publish("/b");
    CHECK(other != before_upgrade);
    CHECK(publish("/b") == other);
}

using namespace std::chrono_literals;
using Names = std::vector<std::string>;

// Each of three nodes has accepted the event "order1" before it heard of the others.
struct Twins : group_mesh::Mesh {
    Twins() : Mesh(3) {
        starved = {0, 1, 2};
        WriteAsk write{{WriteStep::publish({.type = "raw", .data = 1, .subject = "order"})}};
        write.options.id = "once";
        for (std::size_t node = 0; node < 3; ++node) call(node, write);
        run(50ms);
        starved = {};
        run(5s);
    }

    group_mesh::Program consume(std::size_t node, std::uint32_t batch = 1) {
        return join(node, {.batch = batch, .since_ms = 0});
    }

    void hand_over(const group_mesh::Program& from, std::size_t to) {
        end_call(from.node, from.call);
        auto next = consume(to);
        work_on({&next}, 2s);
    }
};

TEST_CASE("a group handles an event once that several nodes accepted under one id",
          "[node][events]") {
    Twins mesh;
    auto first = mesh.consume(GENERATE(0U, 2U), GENERATE(1U, 8U));
    mesh.work_on({&first});
    mesh.hand_over(first, 1);
    CHECK(mesh.handled == Names{"order1"});
    for (std::size_t node = 0; node < 3; ++node) {
        CHECK(mesh.outputs(node, "raw") == Names{"order1"});
        CHECK(mesh.outputs(node) == Names{"order1"});
        CHECK(mesh.info(node).lag == 0);
    }
}

TEST_CASE("a group does not lose such an event if it moves while the event waits",
          "[node][events]") {
    Twins mesh;
    auto first = mesh.consume(0);
    mesh.report(0, {.id = mesh.next(first).id, .end = WorkEnd::retry, .after = 1h});
    for (int other = 0; other < 160; ++other) mesh.publish(1, std::to_string(other) + "-", 0);
    mesh.work_on({&first}, 2s);
    REQUIRE(mesh.handled.size() == 160);  // these raise the floor past the twin of node 1
    mesh.hand_over(first, 1);
    CHECK(std::ranges::count(mesh.handled, "order1") == 1);
}

}  // namespace
}  // namespace starling::node::event_identity_test
