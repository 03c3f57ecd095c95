#include "features/claims/calls.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::node::claim_replicas_test {
namespace {

using namespace std::chrono_literals;

struct Office : Village {
    Office() : Village(3) {
        REQUIRE(run_until([&] { return node(0).ready() && node(1).ready() && node(2).ready(); }));
        REQUIRE(claim(0, {"first", "ann", {"docs/**"}}).won());
        run(100ms);
    }

    ClaimState claim(std::size_t index, const Claim& wish) {
        const auto answered = ask<ClaimAnswer>(index, ClaimAsk{wish});
        REQUIRE(answered.has_value());
        return answered->state;
    }
};

TEST_CASE("a claim without a rival does not read the record from a quorum", "[node][claims]") {
    Office office;
    office.lost = {Kind::read};
    CHECK(office.claim(1, {"second", "bob", {"src/a"}}).won());
}

TEST_CASE("a node with a stale replica of the claims decides as a current one", "[node][claims]") {
    Office office;
    if (GENERATE(false, true)) office.starved = {1};
    SECTION("a rival that the replica lacks refuses the claim") {
        REQUIRE(office.claim(0, {"rival", "ann", {"src/**"}}).won());
        const ClaimState refused = office.claim(1, {"late", "bob", {"src/a"}});
        CHECK(refused.refusal.name == "claimed");
        CHECK(refused.rival.id == "rival");
    }
    SECTION("a rival that has ended refuses nothing, although its lease is still held") {
        REQUIRE(office.ask<Written>(2, ClaimEndAsk{"first"}).has_value());
        CHECK(office.claim(1, {"late", "bob", {"docs/a"}}).won());
    }
    SECTION("a parent that the replica lacks admits a nested claim") {
        REQUIRE(office.claim(0, {"outer", "ann", {"src/**"}}).won());
        CHECK(office.claim(1, {"inner", "ann", {"src/a"}, "", "", "outer"}).won());
    }
    SECTION("a parent that has ended admits none") {
        REQUIRE(office.ask<Written>(0, ClaimEndAsk{"first"}).has_value());
        const Claim inner{"inner", "ann", {"docs/a"}, "", "", "first"};
        const auto refused = office.ask<ClaimAnswer>(1, ClaimAsk{inner});
        REQUIRE_FALSE(refused.has_value());
        CHECK(refused.error().name == "claim_over");
    }
}

}  // namespace
}  // namespace starling::node::claim_replicas_test
