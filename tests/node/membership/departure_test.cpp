// A node that leaves for ever hands over its reservations, and may keep its tokens.
#include "gossip/revocations.hpp"
#include "node/calls/limits.hpp"
#include "node/calls/members.hpp"
#include "node/calls/removals.hpp"
#include "node/calls/state.hpp"
#include "node/calls/tokens.hpp"
#include "tests/node/calling_village.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::node::departure_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t leaver = 3;

struct Leaving : CallingVillage {
    explicit Leaving(Duration period = {}) : CallingVillage(4) {
        run(1s);
        value(0, LimitSetAsk{"credit", LimitAmount::whole(10'000), {.period = period}});
    }

    Reservation reserve(std::size_t at, const std::string& id, std::int64_t amount) {
        const ReserveOutcome outcome =
            value(at, ReserveAsk{"credit", LimitAmount::whole(amount), {.id = id}});
        REQUIRE_FALSE(outcome.refusal);
        return outcome.reservation;
    }

    void settle(std::size_t at, const std::string& id, std::int64_t amount) {
        value(at, SettleAsk{{SettlementKind::settle, id, LimitAmount::whole(amount)}});
    }

    void give_back(std::size_t at, const std::string& id, std::int64_t amount) {
        value(at, SettleAsk{{SettlementKind::give_back, id, LimitAmount::whole(amount), "refund"}});
    }

    void leave(bool keeps_tokens = false) {
        value(leaver, LeaveForeverAsk{2min, keeps_tokens});
        kill(leaver);
        run(1s);
    }

    void restart_voters() {
        for (const std::size_t voter : {0U, 1U, 2U}) {
            kill(voter);
            start(voter);
            await_ready(voter);
        }
        run(1s);
    }

    // Spent, held and unreported.
    std::string totals() {
        const LimitState state = value(1, LimitShowAsk{"credit", 4s});
        for (const auto& share : state.shares) CHECK(share.node != id(leaver).hex());
        return state.spent.text() + ' ' + state.held.text() + ' ' + state.unreported.text();
    }

    bool accepts(const CreatedToken& token) {
        return ask<TokenInfo>(1, TokenUseAsk{token.token}).has_value();
    }
};

TEST_CASE("the reservations of a node that has left can be settled and returned",
          "[node][departure]") {
    Leaving mesh(GENERATE(Duration{}, Duration{24h}));
    if (GENERATE(false, true)) {
        for (const std::size_t voter : {0U, 1U, 2U}) {
            mesh.reserve(voter, "own" + std::to_string(voter), 1);
            mesh.settle(voter, "own" + std::to_string(voter), 0);
        }
    }
    mesh.reserve(leaver, "settled", 300);
    mesh.settle(leaver, "settled", 300);
    mesh.reserve(leaver, "returned", 50);
    mesh.settle(leaver, "returned", 50);
    mesh.give_back(leaver, "returned", 20);
    mesh.reserve(leaver, "open", 200);
    mesh.leave();
    CHECK(mesh.totals() == "330 200 0");
    mesh.restart_voters();
    mesh.settle(1, "open", 10);
    mesh.give_back(2, "settled", 100);
    mesh.give_back(2, "returned", 20);
    CHECK(mesh.totals() == "240 0 0");
    const ReserveAsk again{"credit", LimitAmount::whole(300), {.id = "settled"}};
    CHECK(mesh.ask<ReserveOutcome>(1, again).error().name == "reservation_settled");
    mesh.run(3s);
    CHECK(mesh.totals() == "240 0 0");
    mesh.reserve(2, "all", 9760);
}

TEST_CASE("an interrupted handover counts each reservation once", "[node][departure]") {
    Leaving mesh;
    CallId last;
    for (int number = 0; number < 1500; ++number) {
        last = mesh.call(
            leaver, ReserveAsk{"credit", LimitAmount::whole(2), {.id = std::to_string(number)}});
    }
    REQUIRE(mesh.answer<ReserveOutcome>(last));
    mesh.run(1s);
    int passed = GENERATE(0, 1, 2);
    mesh.drops = [&](std::size_t, std::size_t, Kind kind) {
        return kind == Kind::limit_inherited && passed-- <= 0;
    };
    CHECK(mesh.error(leaver, LeaveForeverAsk{5s}).name == "timed_out");
    mesh.kill(leaver);
    mesh.start(leaver);
    mesh.drops = {};
    mesh.run(5s);
    CHECK(mesh.totals() == "0 3000 0");
    mesh.settle(leaver, "0", 1);
    mesh.settle(leaver, "1499", 1);
    mesh.reserve(leaver, "new", 7);
    mesh.leave();
    CHECK(mesh.totals() == "2 3003 0");
}

TEST_CASE("a reservation of an ended period frees nothing at the heir", "[node][departure]") {
    Leaving mesh(1h);
    mesh.reserve(leaver, "old", 500);
    mesh.settle(leaver, "old", 500);
    mesh.skip(1h);
    mesh.run(3s);
    mesh.reserve(0, "new", 40);
    mesh.leave();
    mesh.give_back(1, "old", 500);
    CHECK(mesh.totals() == "0 40 0");
}

TEST_CASE("a node with reservations does not leave without a quorum", "[node][departure]") {
    Leaving mesh;
    mesh.reserve(leaver, "open", 200);
    mesh.kill(0);
    mesh.kill(1);
    mesh.run(10s);
    CHECK(mesh.error(leaver, LeaveForeverAsk{5s}).name == "timed_out");
    mesh.settle(leaver, "open", 10);
}

TEST_CASE("a node accepts no writes while its departure is unconfirmed", "[node][departure]") {
    Leaving mesh;
    mesh.value(leaver, WriteAsk{{WriteStep::set("before", Value(1))}});
    mesh.lost = {Kind::removal_notice};
    const bool has_arrived = GENERATE(false, true);
    if (!has_arrived) mesh.lost.insert(Kind::revocations);
    CHECK(mesh.error(leaver, LeaveForeverAsk{}).changed == Changed::unknown);
    REQUIRE(mesh.node(0).is_removed(mesh.id(leaver)) == has_arrived);
    if (GENERATE(false, true)) {
        mesh.kill(leaver);
        mesh.start(leaver);
    }
    CHECK(mesh.error(leaver, WriteAsk{{WriteStep::set("after", Value(1))}}).name == "node_closed");
    CHECK(mesh.value(leaver, GetAsk{"before", {}}).entries.size() == 1);
    CHECK_FALSE(mesh.node(leaver).ready());
    CHECK_FALSE(mesh.value(leaver, StatusAsk{}).ready);
    CHECK(mesh.error(leaver, ReadyAsk{1s}).name == "node_closed");
    CHECK(mesh.error(leaver, LeaveForeverAsk{2min, true}).name == "invalid");
    mesh.value(leaver, DrainAsk{});
    SECTION("the call can be repeated") {
        const CallId again = mesh.call(leaver, LeaveForeverAsk{});
        mesh.lost = {};
        CHECK(mesh.answer<Done>(again));
    }
    SECTION("the node leaves without another call") {
        mesh.lost = {};
        const auto has_left = [&] { return mesh.node(leaver).removed().has_value(); };
        CHECK(mesh.run_until(has_left));
    }
    CHECK(mesh.value(0, GetAsk{"before", {}}).entries.size() == 1);
}

TEST_CASE("tokens end with their node unless it keeps them", "[node][departure]") {
    Leaving mesh;
    const CreatedToken token = mesh.value(leaver, TokenCreateAsk{{"pricing", {"read"}}});
    const CreatedToken revoked = mesh.value(leaver, TokenCreateAsk{{"old", {"read"}}});
    mesh.value(leaver, TokenRevokeAsk{revoked.info.id});
    // The node signs this one too, but its record never reaches the mesh.
    mesh.keep_shelf(leaver);
    mesh.deaf = {0, 1, 2};
    const CreatedToken unlisted = mesh.value(leaver, TokenCreateAsk{{"thief", {"read"}}});
    mesh.kill(leaver);
    mesh.put_shelf_back(leaver);
    mesh.run(10ms);
    mesh.deaf = {};
    mesh.start(leaver);
    mesh.await_ready(leaver);
    const bool keeps = GENERATE(false, true);
    mesh.leave(keeps);
    CHECK(mesh.accepts(token) == keeps);
    CHECK_FALSE(mesh.accepts(revoked));
    CHECK_FALSE(mesh.accepts(unlisted));
    const Bytes removal = encoded(gossip::make_removal(mesh.id(leaver), Village::root_key()));
    CHECK(mesh.value(0, RemoveMemberAsk{removal}).known);
    mesh.run(1s);
    CHECK_FALSE(mesh.accepts(token));
}

}  // namespace
}  // namespace starling::node::departure_test
