// Limits: the pure parts, and the faults that need control of disks and time.
#include "node/services/limits/ledger.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

namespace starling::node::limits_test {
namespace {

using namespace std::chrono_literals;

constexpr Millionths unit = LimitAmount::one;

NodeId node_number(std::uint8_t number) {
    NodeId node;
    node.bytes[0] = number;
    return node;
}

// A share that has drawn `wanted` from the record.
LocalShare drawn_share(LimitRecord& record, std::uint8_t number, Millionths wanted) {
    LocalShare share(node_number(number), Boot{1}, {record.generation, number});
    share.adopt(record);
    const ShareStatement drawn = share.draw(record, wanted);
    record.put(drawn);
    share.confirm(drawn, {});
    return share;
}

void set_limit(Village& village, std::int64_t amount, Duration period = {}) {
    village.run(1s);
    REQUIRE(village.ask<LimitState>(
        0, LimitSetAsk{"credit", LimitAmount::whole(amount), {.period = period}}));
}

// The name of the error, or "granted".
std::string reserve(Village& village, std::size_t node, std::int64_t amount) {
    const auto outcome =
        village.ask<ReserveOutcome>(node, ReserveAsk{"credit", LimitAmount::whole(amount)});
    if (!outcome) return outcome.error().name;
    const std::optional<Error>& refusal = outcome->refusal;
    return refusal ? refusal->name : "granted";
}

LimitState shown(Village& village) {
    return village.ask<LimitState>(0, LimitShowAsk{"credit", 4s}).value_or(LimitState{});
}

TEST_CASE("amounts are parsed exactly or refused", "[node][limits]") {
    const auto again = [](std::string_view text) {
        const auto amount = LimitAmount::parse(text);
        return amount ? amount->text() : amount.error().name;
    };
    CHECK(again("0.250") == "0.25");
    CHECK(again("1e-06") == "0.000001");
    CHECK(again("1.5E+3") == "1500");
    CHECK(again("-0.0") == "0");
    CHECK(again("999999999999.999999") == "999999999999.999999");
    for (const char* bad : {"", ".", "-1", "nan", "1,5", "1.2.3", "1e", "0.0000001",
                            "1e99999999999", "1000000000000.000001", "9999999999999"}) {
        CHECK(again(bad) == "amount_invalid");
    }
}

TEST_CASE("a cost is rounded up to six decimal places", "[node][limits]") {
    const auto cost = [](std::string_view text) {
        const auto amount = LimitAmount::parse_cost(text);
        return amount ? amount->text() : amount.error().name;
    };
    CHECK(cost("0.00018510") == "0.000186");
    CHECK(cost("1.9999999") == "2");
    CHECK(cost("1e-99999999999") == "0.000001");
    CHECK(cost("0.25") == "0.25");
    CHECK(cost("1000000000000.0000001") == "amount_invalid");
}

TEST_CASE("an excess is charged to a period in which nobody has reserved", "[node][limits]") {
    Village village(3);
    set_limit(village, 100, 1h);
    REQUIRE(village.ask<ReserveOutcome>(2, ReserveAsk{"credit", {10 * unit}, {.id = "late"}}));
    village.skip(1h);
    village.run(3s);
    REQUIRE(village.ask<Reservation>(2, SettleAsk{{SettlementKind::settle, "late", {70 * unit}}}));
    CHECK(shown(village).spent == LimitAmount::whole(60));
    CHECK(reserve(village, 0, 41) == "limit_reached");
}

TEST_CASE("a late release does not undo a later draw", "[node][limits]") {
    LimitRecord record{1, 100};
    LocalShare share = drawn_share(record, 1, 40);
    share.take(10);
    const ShareStatement released = share.release();
    CHECK_FALSE(share.can_take(1, {}));
    record.put(share.draw(record, 50));
    record.apply(released);
    CHECK(record.pool() == 40);
}

TEST_CASE("a full record closes the share with the least unreported rest", "[node][limits]") {
    LimitRecord record{1, 10'000};
    for (std::uint64_t share = 1; share <= shares_per_limit + 1; ++share) {
        record.put({.share = share, .size = 10, .used = share == 7 ? 9 : 0});
    }
    CHECK(record.shares.size() == shares_per_limit);
    CHECK(record.find(7) == nullptr);
    CHECK(record.pool() == 10'000 - 2570);
}

TEST_CASE("one fast clock begins no period", "[node][limits]") {
    CHECK(agreed_time({1000, 999'000, 1001}, 2) == 1001);
    CHECK_FALSE(agreed_time({999'000}, 2));
}

TEST_CASE("the rest of an open slice counts as spent after a crash", "[node][limits]") {
    LimitRecord record{1, 100'000};
    LocalShare share = drawn_share(record, 1, 5000);
    std::optional<std::uint64_t> slice;
    while (!slice) slice = share.extend_slice(1, {});
    const StoredShare on_disk = share.stored();
    CHECK_FALSE(share.take_from_slice(1));
    share.on_slice_stored(slice.value_or(0));
    CHECK(share.take_from_slice(100));
    CHECK_FALSE(share.take_from_slice(1));
    CHECK(LocalShare(node_number(1), Boot{2}, on_disk).used() == 100);
}

TEST_CASE("a full ledger drops old reservations and keeps open holds", "[node][limits]") {
    const Setup setup{Village::root_key(), {}, {}, {}, {}, {}, {}, {}, {}, 0, {}};
    Shelf shelf;
    Effects out;
    const Turn turn{{}, {}, {}, out};
    LimitLedger ledger(setup, shelf, {}, 10);
    LimitAccount& account = ledger.adopt("credit", {1, 1000 * unit}, out);
    for (int number = 0; number < 100; ++number) {
        const std::string id = std::to_string(number);
        static_cast<void>(ledger.grant(account, {"credit", {unit}, {.id = id}}, turn));
        const Settlement settlement{SettlementKind::settle, id, {unit / 2}};
        if (number > 0) REQUIRE(ledger.settle("credit", settlement, turn));
        ledger.on_tick(turn);
    }
    shelf.take(out);
    LimitLedger restarted(setup, shelf, {}, 10);
    CHECK(restarted.bookings().size() == 10);
    CHECK(restarted.owned("credit", "0").size() == 1);
    CHECK(restarted.owned("credit", "1").empty());
    CHECK(restarted.find("credit")->share.used() == unit + 99 * unit / 2);
}

TEST_CASE("an id leads to its own limits, and after a restart to those with unknown ids",
          "[node][limits]") {
    using Generations = std::set<std::uint64_t>;
    Bookings bookings(1);
    const auto book = [&](std::uint64_t generation, const std::string& id, bool is_known = true) {
        const Booking booking{.key = booking_key(generation, id), .generation = generation};
        bookings.append(booking, {}, is_known ? id : "");
    };
    book(1, "stored", false);
    book(2, "shared");
    for (std::uint64_t limit = 3; limit < 100; ++limit) book(limit, std::to_string(limit));
    book(7, "shared");
    CHECK(bookings.generations_with("shared") == Generations{1, 2, 7});
    bookings.drop_first();
    CHECK(bookings.generations_with("50") == Generations{50});
    CHECK(bookings.generations_with("other").empty());
    bookings.drop_first();
    CHECK(bookings.generations_with("shared") == Generations{7});
}

TEST_CASE("a share counts in full after its disk is rolled back", "[node][limits]") {
    Village village(3);
    set_limit(village, 100);
    CHECK(reserve(village, 2, 1) == "granted");
    village.run(300ms);
    village.keep_shelf(2);
    CHECK(reserve(village, 2, 5) == "granted");
    village.run(300ms);
    village.kill(2);
    village.put_shelf_back(2);
    village.start(2);
    village.run(2s);
    CHECK(shown(village).free == LimitAmount::whole(83));
    CHECK(reserve(village, 2, 84) == "limit_reached");
    const LimitReconcileAsk real{"credit", village.id(2).hex(), LimitAmount::whole(6)};
    REQUIRE(village.ask<LimitState>(0, real));
    CHECK(reserve(village, 2, 94) == "granted");
}

TEST_CASE("the share of a dead node is freed only when it is declared stopped", "[node][limits]") {
    Village village(3);
    set_limit(village, 100);
    CHECK(reserve(village, 2, 1) == "granted");
    village.kill(2);
    village.run(3s);
    CHECK(reserve(village, 0, 99) == "share_used");
    LimitReconcileAsk real{"credit", village.id(2).hex(), LimitAmount::whole(1)};
    const auto early = village.ask<LimitState>(0, real);
    REQUIRE_FALSE(early);
    CHECK(early.error().name == "share_in_use");
    real.options.stopped = true;
    REQUIRE(village.ask<LimitState>(0, real));
    CHECK(reserve(village, 0, 99) == "granted");
    village.start(2);
    village.run(2s);
    CHECK(reserve(village, 2, 1) == "limit_reached");
}

TEST_CASE("a reservation at a dead node is settled once that node is back", "[node][limits]") {
    Village village(3);
    set_limit(village, 100);
    REQUIRE(village.ask<ReserveOutcome>(2, ReserveAsk{"credit", {10 * unit}, {.id = "order"}}));
    village.run(300ms);
    village.kill(2);
    const SettleAsk settle{{SettlementKind::settle, "order", {unit}}};
    const auto early = village.ask<Reservation>(0, settle);
    REQUIRE_FALSE(early);
    CHECK(early.error().name == "reservation_unreachable");
    village.start(2);
    village.run(2s);
    REQUIRE(village.ask<Reservation>(0, settle));
    CHECK(shown(village).spent == LimitAmount::whole(1));
}

TEST_CASE("an id that two nodes granted counts once if their reports cross", "[node][limits]") {
    Village village(3);
    set_limit(village, 100);
    village.delays = [](std::size_t, std::size_t, Kind kind) {
        return kind == Kind::limit_ids ? 500ms : 0ms;
    };
    for (const std::size_t node : {1U, 2U}) REQUIRE(reserve(village, node, 1) == "granted");
    village.run(1s);
    const ReserveAsk order{"credit", {2 * unit}, {.id = "order"}};
    for (const std::size_t node : {1U, 2U}) REQUIRE(village.ask<ReserveOutcome>(node, order));
    CHECK(shown(village).held == LimitAmount::whole(6));
    village.run(5s);
    CHECK(shown(village).held == LimitAmount::whole(4));
}

TEST_CASE("a node without a quorum grants from its share until the period ends", "[node][limits]") {
    Village village(3);
    set_limit(village, 100, 1h);
    CHECK(reserve(village, 2, 1) == "granted");
    village.kill(0);
    village.kill(1);
    CHECK(reserve(village, 2, 1) == "granted");
    village.skip(1h);
    CHECK(reserve(village, 2, 1) == "share_used");
    village.start(0);
    village.start(1);
    village.run(2s);
    CHECK(reserve(village, 2, 100) == "granted");
}

TEST_CASE("an idle share is released, and an expired hold counts as spent", "[node][limits]") {
    Village village(1);
    set_limit(village, 100);
    CHECK(reserve(village, 0, 1) == "granted");
    village.skip(11min);
    village.run(100ms);
    const LimitState limit = shown(village);
    REQUIRE(limit.shares.size() == 1);
    CHECK(limit.shares.front().size == LimitAmount::whole(1));
    CHECK(limit.spent == LimitAmount::whole(1));
}

}  // namespace
}  // namespace starling::node::limits_test
