// What groups give out becomes events in order, however the records come.
#include "node/services/groups/records/group_outputs.hpp"

#include "tests/crdt/world.hpp"

#include <catch2/catch.hpp>

#include <functional>
#include <string>
#include <vector>

namespace starling::node::group_outputs_test {
namespace {

using namespace std::chrono_literals;
using Numbers = std::vector<std::uint64_t>;

constexpr std::size_t ann = crdt::World::ann;

struct Given {
    void take(std::uint64_t first, std::size_t count) {
        SlotRecord record;
        record.first_output = first;
        for (std::size_t i = 0; i < count; ++i) record.outputs.push_back({"done", {}, "", "", 1});
        step([&](const Turn& turn) { outputs.take({"team", 3}, record, turn); });
    }

    void tick(Duration later = {}) {
        world.advance(later);
        step([&](const Turn& turn) { outputs.on_tick(turn); });
    }

    void step(const std::function<void(const Turn&)>& act) {
        world.step(ann, [&](crdt::Store&, Effects& out) {
            act(Turn{{}, {}, world.now(ann), out});
        });
    }

    // As events of this node.
    Numbers numbers() {
        Numbers all;
        Decoder decoder;
        for (const auto& [key, value] : world.disk(ann).tables[Table::events]) {
            const auto event = decoded<crdt::StoredEvent>(decoder, value);
            REQUIRE(event);
            all.push_back(event->dot.counter);
        }
        return all;
    }

    crdt::World world{1};
    GroupOutputs outputs{world.store(ann)};
};

TEST_CASE("an output comes once, in its place", "[node][groups]") {
    Given given;
    given.take(1, 2);
    given.take(1, 2);
    given.take(2, 2);
    CHECK(given.numbers() == Numbers{1, 2, 3});
    given.take(6, 1);
    given.take(4, 1);
    CHECK(given.numbers() == Numbers{1, 2, 3, 4});
    given.tick(GroupOutputs::copy_awaited - 1ms);
    CHECK(given.world.store(ann).event_gaps().empty());
    given.take(5, 1);
    CHECK(given.numbers() == Numbers{1, 2, 3, 4, 5, 6});
    CHECK_FALSE(given.outputs.next_deadline());
}

TEST_CASE("outputs that do not come are asked for, and passed over in the end", "[node][groups]") {
    Given given;
    given.take(4, 2);
    given.tick(GroupOutputs::copy_awaited);
    crdt::Store& store = given.world.store(ann);
    const auto gaps = store.event_gaps().some(10);
    REQUIRE(gaps.size() == 1);
    CHECK(gaps[0].first.counter == 1);
    CHECK(gaps[0].last.counter == 3);
    given.step([&](const Turn& turn) {
        crdt::StoredEvent event;
        event.dot = {gaps[0].first.origin, 2};  // nobody has the others
        event.type = "done";
        CHECK(store.take_missed(event, turn.now, turn.out));
        CHECK_FALSE(store.take_missed(event, turn.now, turn.out));
    });
    given.tick(1s);
    CHECK(given.numbers() == Numbers{2});
    given.step([&](const Turn& turn) { store.close_gap(gaps[0], turn.out); });
    given.tick();
    CHECK(given.numbers() == Numbers{2, 4, 5});
}

TEST_CASE("an answer for a part of a gap passes over nothing else", "[node][groups]") {
    Given given;
    crdt::Store& store = given.world.store(ann);
    const std::uint64_t first = GENERATE(1U, 2U);
    const crdt::EventGap part{output_dot("team", 3, first), output_dot("team", 3, 3)};
    given.step([&](const Turn& turn) { store.miss_outputs(part, turn.out); });  // before a restart
    given.take(9, 1);
    given.tick(GroupOutputs::copy_awaited);
    CHECK(store.event_gaps().has(output_dot("team", 3, 4)));
    given.step([&](const Turn& turn) { store.close_gap(part, turn.out); });
    given.tick();
    CHECK(given.numbers().empty());
    for (std::uint64_t number = 1; number < 9; ++number) {
        CHECK(store.event_gaps().has(output_dot("team", 3, number)) ==
              (number < first || number > 3));
    }
}

TEST_CASE("a commit without outputs tells of those that were missed", "[node][groups]") {
    Given given;
    given.take(1, 1);
    given.take(4, 0);
    given.tick(GroupOutputs::copy_awaited);
    crdt::Store& store = given.world.store(ann);
    const crdt::EventGap gap = store.event_gaps().some(1).at(0);
    CHECK(gap.last.counter == 3);
    given.take(6, 1);
    given.step([&](const Turn& turn) { store.close_gap(gap, turn.out); });
    given.tick();
    given.take(4, 2);
    CHECK(given.numbers() == Numbers{1, 4, 5, 6});
}

}  // namespace
}  // namespace starling::node::group_outputs_test
