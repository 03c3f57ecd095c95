// The check of a store notices corrupt state.
#include "tests/support/checks.hpp"

#include "tests/crdt/world.hpp"

#include <catch2/catch.hpp>

template <>
struct starling::Tamper<starling::crdt::Store> {
    static void apply_without_batch(crdt::Store& store, const crdt::Operation& operation) {
        Effects out;
        const crdt::Stamp stamp{{}, std::make_shared<const crdt::Author>(), crdt::Cause::write};
        store.values_.apply(operation, store.next_dot(), stamp, out, store.changes_);
    }
};

namespace starling::crdt::checks_test {
namespace {

TEST_CASE("the check of a store finds a value that no batch has brought", "[crdt][checks]") {
    World world(1);
    world.must_write(World::ann, Operation::assign("a", text("logged")));
    Store& store = world.store(World::ann);
    REQUIRE_THAT(broken_in(store), Catch::Equals(""));
    Tamper<Store>::apply_without_batch(store, Operation::assign("b", text("not logged")));
    CHECK(broken_in(store) == "Store: each value is from an applied batch (I1)");
}

}  // namespace
}  // namespace starling::crdt::checks_test
