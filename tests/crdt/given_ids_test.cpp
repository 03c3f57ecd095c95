// Writes under ids: repeated, on other nodes, after restarts, an hour later.
#include "tests/crdt/world.hpp"

#include <catch2/catch.hpp>
#include <malloc.h>

#include <chrono>
#include <map>
#include <random>

namespace starling::crdt::given_ids_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t ann = World::ann;
constexpr std::size_t bob = World::bob;

struct Shop : World {
    using World::World;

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

    // Returns false if the hold existed.
    bool hold(std::size_t node, const std::string& id, std::string_view holder) {
        const auto sale = IdentifiedWrite::of(id, {Operation::increment("sold", 1)});
        const auto operation = store(node).ids().holds().operation_for(sale.name, view_of(holder));
        if (operation) must_write(node, *operation);
        return operation.has_value();
    }

    void release(std::size_t node, std::string_view holder) {
        step(node, [&](Store& at, Effects& out) {
            for (const auto& [hash, bytes] : std::map(at.ids().holds().holders())) {
                if (bytes == copy_of(view_of(holder))) at.ids().release(hash, out);
            }
        });
    }

    void tick(std::size_t node) {
        step(node, [&](Store& at, Effects& out) { at.on_tick({}, now(node), out); });
    }

    std::size_t records(std::size_t node) { return disk(node).tables[Table::write_ids].size(); }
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

GivenId random_id(std::mt19937_64& random) {
    GivenId id{.name = random(), .imprint = random(), .since_ms = random() >> 9U};
    id.version.origin.boot = Boot{random() % 5};
    id.version.counter = random();
    (random() % 2 == 0 ? id.agreed : id.sent_ms) = random();
    id.is_copied = random() % 2 == 0;
    return id;
}

TEST_CASE("a table of ids agrees with a map while it grows and shrinks", "[crdt][ids]") {
    std::mt19937_64 random(7);
    IdTable table;
    std::map<std::uint64_t, GivenId> by_number;
    for (const unsigned adds_of_ten : {8U, 5U, 2U, 8U, 0U}) {
        for (int round = 0; round < 20'000; ++round) {
            if (random() % 10 < adds_of_ten) {
                const GivenId id = random_id(random);
                by_number[table.end()] = id;
                table.add(id);
            } else if (!by_number.empty()) {
                auto gone = by_number.lower_bound(random() % (2 * table.end()));
                if (gone == by_number.end()) gone = by_number.begin();
                REQUIRE((table.erase(gone->second.name) == gone->second));
                REQUIRE_FALSE(table.find(gone->second.name).has_value());
                by_number.erase(gone);
            }
        }
        REQUIRE(table.size() == by_number.size());
        for (const auto& [number, id] : by_number) REQUIRE((table.find(id.name) == id));
        if (!by_number.empty()) CHECK((table.oldest() == by_number.begin()->second));
    }
    CHECK(table.begin() == table.end());
}

TEST_CASE("no id is forgotten within its hour, however many follow", "[crdt][ids]") {
    Shop shop(1);
    const auto sale = [](int number) {
        return Section{"", "", "", std::to_string(number), 1, {Operation::increment("sold", 1)}};
    };
    const Dot first = shop.sell(ann, 1, "0");
    for (int number = 1; number < 300'000; ++number) {
        Effects unstored;
        shop.store(ann).ids().note(sale(number), {}, shop.now(ann).wall, unstored);
    }
    shop.advance(GivenIds::kept_for - 1s);
    shop.tick(ann);
    CHECK(shop.sell(ann, 1, "0") == first);
    CHECK(shop.sold(ann) == 1);
}

TEST_CASE("many ids are freed after their hour without a further write", "[crdt][ids]") {
    Shop shop(1);
    for (std::size_t number = 0; number < 3 * GivenIds::expired_at_once; ++number)
        shop.sell(ann, 1, std::to_string(number));
    shop.advance(GivenIds::kept_for);
    for (int ticks = 0; ticks < 3; ++ticks) {
        shop.tick(ann);
        shop.advance(limits::disk_look);
    }
    CHECK(shop.records(ann) <= GivenIds::expired_at_once);
    CHECK_FALSE(shop.store(ann).ids().next_deadline().has_value());
}

TEST_CASE("an id from a clock that was ahead does not keep later ids", "[crdt][ids]") {
    Shop shop(1);
    shop.skew(ann, 1000h);
    const Dot first = shop.sell(ann, 1, "early");
    shop.skew(ann, {});
    shop.sell(ann, 1, "a");
    shop.advance(GivenIds::kept_for);
    shop.sell(ann, 1, "b");
    CHECK(shop.records(ann) == 2);
    CHECK(shop.sell(ann, 1, "early") == first);
}

TEST_CASE("a held id outlasts its hour on every node until its last release", "[crdt][ids]") {
    Shop shop(2);
    CHECK(shop.hold(ann, "order-1", "x"));
    CHECK_FALSE(shop.hold(ann, "order-1", "x"));
    const Dot first = shop.sell(ann, 1, "order-1");
    shop.deliver_all();
    CHECK(shop.hold(bob, "order-1", "y"));
    shop.advance(3h);
    shop.sell(bob, 1, "order-2");
    shop.restart(bob);
    shop.sell(bob, 1, "order-3");
    CHECK(shop.sell(bob, 1, "order-1") == first);
    shop.release(bob, "x");
    CHECK(shop.sell(bob, 1, "order-1") == first);
    shop.release(bob, "y");
    CHECK(shop.records(bob) == 2);
    CHECK(shop.sell(bob, 1, "order-1") != first);
}

TEST_CASE("a released id keeps the rest of its hour, and a late hold is void", "[crdt][ids]") {
    Shop shop(2);
    shop.hold(ann, "order-1", "x");
    const Dot first = shop.sell(ann, 1, "order-1");
    shop.deliver_all();
    shop.release(bob, "x");
    shop.hold(ann, "order-2", "x");
    shop.deliver_all();
    CHECK(shop.records(bob) == 1);
    CHECK(shop.sell(bob, 1, "order-1") == first);
}

TEST_CASE("a snapshot brings the ids and holds", "[crdt][ids]") {
    Shop shop(2, 8 * 1024);
    shop.cut(ann, bob);
    shop.hold(ann, "held", "x");
    shop.sell(ann, 1, "held");
    shop.advance(3h);
    constexpr int count = 1500;  // more than one part takes
    for (int number = 0; number < count; ++number) shop.sell(ann, 1, std::to_string(number));
    shop.heal();
    REQUIRE(shop.settle());
    REQUIRE(shop.traced(bob, Event::snapshot_came) == 1);
    shop.restart(bob);
    shop.sell(bob, 1, "new");
    for (const std::string id : {"held", "0", "1499"}) shop.sell(bob, 1, id);
    CHECK(shop.sold(bob) == count + 2);
}

TEST_CASE("an id of an unfinished snapshot does not count before its write", "[crdt][ids]") {
    Shop shop(2);
    const Dot first = shop.sell(ann, 1, "order-1");
    GivenIds::Cursor cursor;
    const Bytes ids = shop.store(ann).ids().give(cursor, shop.now(ann).wall);
    shop.step(bob, [&](Store& at, Effects& out) { at.ids().take(ids, shop.now(bob).wall, out); });
    const std::vector sale{Operation::increment("sold", 1)};
    CHECK_FALSE(shop.store(bob).first_write("order-1", sale).has_value());
    shop.deliver_all();
    CHECK(shop.sell(bob, 1, "order-1") == first);
    CHECK(shop.records(bob) == 1);
}

TEST_CASE("memory and time for each of two million ids", "[.measure_ids]") {
    Shop shop(1);
    constexpr std::size_t count = 2'000'000;
    const std::size_t before = mallinfo2().uordblks + mallinfo2().hblkhd;
    Section sale{"", "", "", "", 1, {Operation::increment("sold", 1)}};
    for (const char* phase : {"first hour", "second hour"}) {
        const auto start = std::chrono::steady_clock::now();
        Effects unstored;
        for (std::size_t number = 0; number < count; ++number) {
            sale.idempotency_key = phase + std::to_string(number);
            if (shop.store(ann).first_write(sale.idempotency_key, sale.operations)) FAIL();
            shop.store(ann).ids().note(sale, {}, shop.now(ann).wall, unstored);
            unstored.clear();
            shop.advance(Duration(GivenIds::kept_for) / std::int64_t{count});
        }
        const std::chrono::nanoseconds time = std::chrono::steady_clock::now() - start;
        const std::size_t bytes = mallinfo2().uordblks + mallinfo2().hblkhd - before;
        WARN(phase << ": " << bytes / count << " bytes, " << time.count() / std::int64_t{count}
                   << " ns");
    }
}

}  // namespace
}  // namespace starling::crdt::given_ids_test
