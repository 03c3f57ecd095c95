// The Paxos proposer of one task, without an auction.
#include "auction/announcer/proposer.hpp"

#include "tests/auction/parts.hpp"

#include <catch2/catch.hpp>

namespace starling::auction::part::proposer_test {
namespace {

constexpr std::size_t majority = 2;
constexpr Duration patience = 1s;

// Records with a later term order later.
Record record_of_term(std::uint64_t term) {
    Record record;
    record.id = task(1);
    record.home = {1, self, Boot{1}, term, 0};
    record.custodians = {self, bob, eve};
    return record;
}

Held held_in_round(std::uint32_t round) {
    Held held;
    held.epoch = epoch_of(round, bob);
    held.outcome.origin = held.epoch;
    return held;
}

TEST_CASE("a proposer counts each custodian once, and only in its phase", "[auction][proposer]") {
    Proposer proposer;
    proposer.on_ack(bob);
    proposer.on_ack(bob);
    CHECK_FALSE(proposer.has_majority(majority));
    proposer.forget_answers();
    proposer.on_ack(eve);
    CHECK_FALSE(proposer.has_majority(majority));
    CHECK_FALSE(proposer.has_acked(bob));
    proposer.on_ack(self);
    CHECK(proposer.has_majority(majority));
}

TEST_CASE("a proposer's next epoch is above the one that outbid it", "[auction][proposer]") {
    Proposer proposer;
    proposer.adopt(epoch_of(7, eve));
    proposer.prepare(self, Boot{2}, 3);
    CHECK(proposer.epoch() == Epoch{8, self, Boot{2}, 3});
    CHECK(proposer.count_contest() == 0);
    proposer.forget_answers();
    CHECK(proposer.count_contest() == 1);
}

TEST_CASE("a proposer keeps the outcome with the highest epoch", "[auction][proposer]") {
    Proposer proposer;
    const Record own = record_of_term(1);
    for (const std::uint32_t round : {2U, 5U, 3U}) proposer.on_outcome(held_in_round(round), own);
    CHECK(proposer.found() == held_in_round(5));

    SECTION("into the next phase, and when the task moves to other custodians") {
        proposer.forget_answers();
        proposer.advance(self, Boot{1}, 1);
        CHECK(proposer.found() == held_in_round(5));
    }
    SECTION("until it asks for grants again") {
        proposer.prepare(self, Boot{1}, 1);
        CHECK_FALSE(proposer.found());
    }
}

TEST_CASE("a proposer ignores the outcome of an earlier life", "[auction][proposer]") {
    Proposer proposer;
    Record own = record_of_term(1);
    own.home.life = 1;
    proposer.on_outcome(held_in_round(Epoch::rounds_of_life - 1), own);
    CHECK_FALSE(proposer.found());
    proposer.on_outcome(held_in_round(Epoch::rounds_of_life), own);
    CHECK(proposer.found());
}

TEST_CASE("refusals put a majority out of reach until a custodian stores", "[auction][proposer]") {
    Proposer proposer;
    const Record own = record_of_term(1);
    proposer.on_refusal(bob);
    CHECK(proposer.can_reach(majority, own));
    proposer.on_refusal(eve);
    CHECK_FALSE(proposer.can_reach(majority, own));
    proposer.on_stored(bob);
    CHECK(proposer.can_reach(majority, own));
}

TEST_CASE("a task is unknown only if every custodian says so", "[auction][proposer]") {
    Proposer proposer;
    const Record own = record_of_term(1);
    proposer.on_unknown(self);
    proposer.on_unknown(bob);
    CHECK_FALSE(proposer.is_unknown_to_all(own));
    proposer.on_unknown(eve);
    CHECK(proposer.is_unknown_to_all(own));
    proposer.on_ack(bob);
    CHECK_FALSE(proposer.is_unknown_to_all(own));
}

TEST_CASE("of several records of one key, a proposer", "[auction][proposer]") {
    Proposer proposer;
    const Record own = record_of_term(2);
    const auto winner_at = [&](Duration now) -> std::optional<std::uint64_t> {
        const Record* winner = proposer.judge_rivals(own, majority, patience, BootTime{now}).winner;
        if (winner == nullptr) return std::nullopt;
        return winner->home.term;
    };
    proposer.on_ack(self);

    SECTION("gives in to the one that a majority holds, although its own orders last") {
        proposer.on_rival(bob, record_of_term(1), BootTime{0s});
        CHECK_FALSE(winner_at(0s));
        proposer.on_rival(eve, record_of_term(1), BootTime{0s});
        CHECK(winner_at(0s) == 1U);
    }
    SECTION("gives in to the last one at once if the custodians are split") {
        proposer.on_rival(bob, record_of_term(1), BootTime{0s});
        proposer.on_rival(eve, record_of_term(3), BootTime{0s});
        CHECK(winner_at(0s) == 3U);
    }
    SECTION("waits a while for a silent custodian") {
        proposer.on_rival(bob, record_of_term(3), BootTime{0s});
        proposer.on_rival(bob, record_of_term(3), BootTime{500ms});
        CHECK_FALSE(winner_at(patience - 1ms));
        CHECK(winner_at(patience) == 3U);
    }
    SECTION("waits twice as long if its own orders last") {
        proposer.on_rival(bob, record_of_term(1), BootTime{0s});
        CHECK_FALSE(winner_at(2 * patience - 1ms));
        CHECK(winner_at(2 * patience) == 1U);
    }
    SECTION("waits anew for a rival after the first one was withdrawn") {
        proposer.on_rival(bob, record_of_term(3), BootTime{0s});
        proposer.forget_rival(bob);
        CHECK_FALSE(proposer.has_rivals());
        proposer.on_rival(eve, record_of_term(3), BootTime{patience});
        CHECK_FALSE(winner_at(patience));
    }
}

}  // namespace
}  // namespace starling::auction::part::proposer_test
