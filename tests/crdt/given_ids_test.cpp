// Writes under ids: repeated, on other nodes, after restarts, an hour later.
#include "tests/crdt/world.hpp"

#include <catch2/catch.hpp>

namespace starling::crdt::given_ids_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t ann = World::ann;
constexpr std::size_t bob = World::bob;

struct Shop : World {
    explicit Shop(std::size_t nodes) : World(nodes) {}

    Result<Dot> try_to_sell(std::size_t node, std::int64_t amount, const std::string& id) {
        return write(node, {Operation::increment("sold", amount)}, {"", "", "", id});
    }

    Dot sell(std::size_t node, std::int64_t amount, const std::string& id) {
        const auto written = try_to_sell(node, amount, id);
        REQUIRE(written.has_value());
        return *written;
    }

    std::int64_t sold(std::size_t node) {
        const auto views = store(node).values().read("sold");
        REQUIRE(views.size() == 1);
        return store(node).values().sum_of("sold");
    }
};

TEST_CASE("a write under an id happens once, on every node that heard of it", "[crdt][ids]") {
    Shop shop(2);
    const Dot first = shop.sell(ann, 3, "order-1");
    CHECK(shop.sell(ann, 3, "order-1") == first);
    shop.deliver_all();
    CHECK(shop.sell(bob, 3, "order-1") == first);
    const auto other = shop.try_to_sell(bob, 4, "order-1");
    REQUIRE_FALSE(other.has_value());
    CHECK(other.error().name == "id_differs");
    CHECK(other.error().changed == Changed::no);
    CHECK(shop.sell(bob, 4, "order-2") != first);
    CHECK(shop.sold(bob) == 7);
}

TEST_CASE("an id counts after a restart, and for an hour", "[crdt][ids]") {
    Shop shop(2);
    const Dot first = shop.sell(ann, 3, "order-1");
    shop.deliver_all();
    shop.restart(ann);
    shop.restart(bob);
    CHECK(shop.sell(ann, 3, "order-1") == first);
    shop.advance(GivenIds::kept_for - 1s);
    CHECK(shop.sell(bob, 3, "order-1") == first);
    shop.advance(2s);
    shop.sell(ann, 1, "order-2");  // old ids go as new ones come
    CHECK(shop.disk(ann).tables[Table::write_ids].size() == 1);
    CHECK(shop.sell(ann, 3, "order-1") != first);
    CHECK(shop.sold(ann) == 7);
}

TEST_CASE("an id stands for one write of its keys, whatever the draft makes of it", "[crdt][ids]") {
    Shop shop(2);
    shop.must_write(ann, Operation::assign("a", text("1")));
    const auto clear = [&](std::size_t node, const char* key) {
        return shop.write(node, {Operation::clear(key)}, {"", "", "", "x"});
    };
    const auto first = clear(ann, "a");
    REQUIRE(first.has_value());
    shop.deliver_all();
    CHECK(*clear(bob, "a") == *first);
    CHECK(clear(bob, "b").error().name == "key_missing");
    const auto set = shop.write(ann, {Operation::assign("a", text("2"))}, {"", "", "", "x"});
    CHECK(*set != *first);
}

}  // namespace
}  // namespace starling::crdt::given_ids_test
