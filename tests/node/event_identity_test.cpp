// Idempotency keys of events that have a source, including those that earlier releases stored.
#include "node/services/events/event_identity.hpp"

#include "node/services/state/state_operations.hpp"
#include "tests/crdt/world.hpp"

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

}  // namespace
}  // namespace starling::node::event_identity_test
