// What a node has seen travels with what it says: stores whose frames the test delivers itself.
#include "node/kit/position.hpp"

#include "tests/crdt/world.hpp"

#include <catch2/catch.hpp>

namespace starling::node::position_test {
namespace {

using namespace std::chrono_literals;
using crdt::Operation;
using crdt::World;

constexpr std::size_t ann = World::ann;
constexpr std::size_t bob = World::bob;
constexpr std::size_t eve = World::eve;

struct Nodes : World {
    explicit Nodes(std::size_t count) : World(count) {}

    // What a node puts into a task that is offered there.
    Bytes here(std::size_t node) {
        Bytes position;
        act(node, [&](Position& place, const Turn& turn) { position = place.here(turn); });
        return position;
    }

    // Where `node` is, so long after it heard of it from `sender`.
    Sight look(std::size_t node, const Bytes& position, std::size_t sender, Duration after = 0ms) {
        Sight sight{};
        act(node, [&](Position& place, const Turn& turn) {
            sight = place.look(position, id(sender), turn.now.boot_time - after, turn);
        });
        return sight;
    }

private:
    void act(std::size_t node, const std::function<void(Position&, const Turn&)>& what) {
        step(node, [&](crdt::Store& store, Effects& out) {
            std::vector<NodeId> others;
            for (std::size_t i = 0; i < size(); ++i) {
                if (i != node) others.push_back(id(i));
            }
            std::ranges::sort(others);
            Position place(store);
            what(place, Turn{others, others, now(node), out});
        });
    }
};

TEST_CASE("who has not seen what the sender saw is early, then behind", "[node][position]") {
    Nodes nodes(3);
    nodes.must_write(ann, Operation::assign("price", crdt::number(5)));
    const Bytes position = nodes.here(ann);
    CHECK(nodes.look(ann, position, ann) == Sight::clear);
    CHECK(nodes.look(bob, position, ann) == Sight::early);
    CHECK(nodes.look(bob, position, ann, Position::patience - 1ms) == Sight::early);
    CHECK(nodes.look(bob, position, ann, Position::patience) == Sight::behind);
}

TEST_CASE("what was heard of others counts as seen, and is asked of who says so",
          "[node][position]") {
    Nodes nodes(3);
    nodes.cut(ann, bob);
    nodes.must_write(ann, Operation::assign("price", crdt::number(5)));
    nodes.deliver_only(eve, Kind::batches);
    nodes.flying().clear();  // what eve passes on is lost
    const Bytes position = nodes.here(eve);
    REQUIRE(nodes.look(bob, position, eve) == Sight::early);
    CHECK(nodes.flying().empty());  // it may be on its way
    REQUIRE(nodes.look(bob, position, eve, Position::asks_after) == Sight::early);
    nodes.deliver_all();
    CHECK(nodes.look(bob, position, eve) == Sight::clear);
    CHECK(nodes.store(bob).values().read("price").size() == 1);
}

TEST_CASE("a node that saw much names it in a batch of its own", "[node][position]") {
    const std::size_t count = limits::position_dots + 3;
    Nodes nodes(count);
    for (std::size_t node = 1; node < count; ++node) {
        nodes.must_write(node, Operation::assign("key" + std::to_string(node), crdt::number(1)));
    }
    nodes.deliver_all();
    const Bytes position = nodes.here(ann);
    CHECK(position.size() < 100);
    CHECK(nodes.look(bob, position, ann) == Sight::early);  // the batch is on its way
    nodes.deliver_all();
    CHECK(nodes.look(bob, position, ann) == Sight::clear);
}

TEST_CASE("a node that may not write keeps its position within the bound", "[node][position]") {
    const std::size_t count = limits::position_dots + 3;
    Nodes nodes(count);
    nodes.must_write(ann, Operation::assign("key", crdt::number(0)));
    nodes.restart(ann, nodes.boot(ann));
    REQUIRE(nodes.store(ann).origin_reused());
    for (std::size_t node = 1; node < count; ++node) {
        nodes.must_write(node, Operation::assign("key" + std::to_string(node), crdt::number(1)));
    }
    nodes.deliver_all();
    const Bytes position = nodes.here(ann);
    CHECK(position.size() <= limits::position_bytes);
    CHECK(nodes.look(ann, position, ann) == Sight::clear);
}

TEST_CASE("a position that is malformed claims nothing", "[node][position]") {
    Nodes nodes(2);
    CHECK(nodes.look(ann, {}, bob) == Sight::clear);
    CHECK(nodes.look(ann, Bytes{0x93, 1, 2, 3}, bob) == Sight::behind);
    CHECK(nodes.look(ann, Bytes(limits::position_bytes, 0xc1), bob) == Sight::behind);
}

TEST_CASE("a result carries its position, and one without is the value alone", "[node][position]") {
    const Bytes value = crdt::text("done");
    const Bytes position(300, 7);
    const Bytes both = with_position(value, position);
    CHECK(copy_of(placed_in(both).value) == value);
    CHECK(copy_of(placed_in(both).position) == position);
    CHECK(with_position(value, {}) == value);
    CHECK(copy_of(placed_in(value).value) == value);
    CHECK(placed_in(value).position.empty());
    CHECK(with_position(value, Bytes(limits::position_bytes + 1)) == value);
    CHECK(placed_in(Bytes{0xc1, 9, 9, 1}).position.empty());
}

TEST_CASE("what is early waits in its order, and can be taken out", "[node][position]") {
    Nodes nodes(2);
    nodes.must_write(ann, Operation::assign("price", crdt::number(5)));
    const Bytes ahead = nodes.here(ann);
    Early<int> early;
    const auto told = [&] {
        std::vector<std::pair<int, bool>> all;
        nodes.step(bob, [&](crdt::Store& store, Effects& out) {
            Position here(store);
            early.tell(here, Turn{{}, {}, nodes.now(bob), out},
                       [&](int each, bool behind) { all.emplace_back(each, behind); });
        });
        return all;
    };
    const BootTime now = nodes.now(bob).boot_time;
    early.add(1, ahead, nodes.id(ann), now);
    early.add(2, {}, nodes.id(ann), now);
    early.add(3, ahead, nodes.id(ann), now);
    CHECK(told() == std::vector<std::pair<int, bool>>{{2, false}});
    CHECK(early.next_deadline() == now + Position::asks_after);
    CHECK(early.take([](int each) { return each == 3; }) == std::vector<int>{3});
    nodes.advance(Position::patience);
    CHECK(told() == std::vector<std::pair<int, bool>>{{1, true}});
    CHECK_FALSE(early.next_deadline().has_value());
}

}  // namespace
}  // namespace starling::node::position_test
