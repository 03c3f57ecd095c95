// Each invariant about ballots is broken once on purpose, beside a case that breaks nothing.
#include "quorum/names.hpp"
#include "sim/checks/ballot_check.hpp"
#include "sim/clients/lease_load.hpp"
#include "sim/clients/register_load.hpp"
#include "tests/sim/custody_talk.hpp"
#include "tests/sim/talk.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <vector>

namespace starling::sim::ballot_checks_test {
namespace {

using five_nodes::ann;
using five_nodes::bob;
using five_nodes::eve;
using five_nodes::id_of;
using five_nodes::mesh;
using five_nodes::Talk;

using Ballots = Talk<BallotCheck>;

quorum::Ballot ballot(std::uint64_t round, std::uint32_t proposer) {
    return {round, id_of(proposer), Boot{100}};
}

quorum::Promise promise(std::uint64_t round, std::uint32_t voter, std::uint64_t accepted = 0) {
    quorum::Ballot shown;
    if (accepted > 0) shown = ballot(accepted, ann);
    return {"r/x", ballot(round, ann), mesh().nodes[voter].journal, shown, {}};
}

quorum::Accepted accepted(std::uint64_t round, std::uint32_t voter) {
    return {"r/x", ballot(round, ann), mesh().nodes[voter].journal};
}

quorum::Accept accept(std::uint64_t round, std::uint64_t next_round = 0,
                      const std::string& value = "v") {
    quorum::State state;
    state.snapshot.version = 1;
    state.snapshot.contents = bytes_of(value);
    return {"r/x", ballot(round, ann), next_round, state};
}

// Three of five voters promise, and hear of it.
void win(Ballots& talk, std::uint64_t round) {
    for (const std::uint32_t voter : {0U, 1U, 2U}) {
        talk.says(voter, ann, promise(round, voter));
        talk.hears(ann, voter, promise(round, voter));
    }
}

TEST_CASE("a round of a register that breaks no rule breaks no invariant", "[sim][checks]") {
    Ballots talk(mesh());
    win(talk, 10);
    talk.says(ann, bob, accept(10, 11));
    for (const std::uint32_t voter : {0U, 1U, 2U}) {
        talk.says(voter, ann, accepted(10, voter));
        talk.hears(ann, voter, accepted(10, voter));
    }
    talk.says(ann, bob, accept(11));  // promised with the round before
    CHECK(talk.broken().empty());
    CHECK(talk.check.was_chosen("x", "v"));
    CHECK_FALSE(talk.check.was_chosen("x", "w"));
}

TEST_CASE("a voter that promises below its promise after a restart is found", "[sim][checks]") {
    Ballots talk(mesh());
    talk.says(bob, ann, promise(10, bob));
    talk.restarts(bob, 2s);
    talk.says(bob, ann, promise(9, bob));
    CHECK(talk.broken() == Names{"voters_keep_promises"});
}

TEST_CASE("a voter that accepts below its promise is found", "[sim][checks]") {
    Ballots talk(mesh());
    talk.says(bob, ann, promise(10, bob));
    talk.says(bob, ann, accepted(9, bob));
    CHECK(talk.broken() == Names{"voters_keep_promises"});
}

TEST_CASE("what a voter accepted before it promised more it may say again", "[sim][checks]") {
    Ballots talk(mesh());
    talk.says(bob, ann, accepted(9, bob));
    talk.says(bob, ann, promise(10, bob, 9));
    talk.says(bob, ann, accepted(9, bob));
    CHECK(talk.broken().empty());
}

TEST_CASE("a voter that forgets what it accepted is found", "[sim][checks]") {
    Ballots talk(mesh());
    talk.says(bob, ann, accepted(9, bob));
    talk.says(bob, ann, promise(10, bob));
    CHECK(talk.broken() == Names{"votes_are_remembered"});
}

TEST_CASE("a vote that leaves a slow disk after its purge may be forgotten", "[sim][checks]") {
    Ballots talk(mesh());
    talk.says(bob, ann, accepted(9, bob));
    talk.hears(bob, ann, quorum::Purge{Boot{100}, {{"r/x", 9}}});
    talk.says(bob, ann, accepted(9, bob));
    talk.says(bob, ann, promise(10, bob));
    CHECK(talk.broken().empty());
    talk.says(bob, ann, accepted(10, bob));
    talk.says(bob, ann, promise(11, bob));
    CHECK(talk.broken() == Names{"votes_are_remembered"});
}

TEST_CASE("an accept without a majority is found, and one with another's votes", "[sim][checks]") {
    Ballots talk(mesh());
    talk.hears(ann, ann, promise(10, ann));
    talk.hears(ann, bob, promise(10, bob));
    talk.hears(ann, bob, promise(10, eve));  // the journal of somebody else
    talk.says(ann, bob, accept(10));
    CHECK(talk.broken() == Names{"rounds_have_a_majority"});
}

// That ann changed a register, after each voter's word about it.
Names broken_by_change_after(std::initializer_list<std::pair<std::uint32_t, std::uint32_t>> votes) {
    Ballots talk(mesh());
    win(talk, 10);
    talk.says(ann, bob, accept(10));
    for (const auto& [from, journal_of] : votes) talk.hears(ann, from, accepted(10, journal_of));
    talk.traces(ann, Event::register_changed, {quorum::trace_name("r/x"), 1, 10}, 1s);
    return talk.broken();
}

TEST_CASE("a change that no majority accepted is found, votes for others aside", "[sim][checks]") {
    CHECK(broken_by_change_after({{ann, ann}, {bob, bob}, {eve, eve}}).empty());
    CHECK(broken_by_change_after({{ann, ann}, {bob, bob}}) == Names{"changes_have_a_majority"});
    CHECK(broken_by_change_after({{ann, ann}, {bob, bob}, {bob, eve}}) ==
          Names{"changes_have_a_majority"});
}

TEST_CASE("a promise that leaves before it is durable is found", "[sim][checks]") {
    Ballots talk(mesh());
    talk.batch = 3;
    talk.durable = 2;
    talk.says(bob, ann, promise(10, bob));
    CHECK(talk.broken() == Names{"promises_wait_for_disks"});
}

TEST_CASE("a change that was told as not applied and was chosen is found", "[sim][checks]") {
    Ballots talk(mesh());
    Findings findings;
    RegisterLoad load(setup_of(1'000'000, 100ms), findings);
    load.compare_with(talk.check);
    Desk desk;
    run(load, desk, 100ms);
    const Asked asked = desk.all_of<node::RegisterCasAsk>().front();
    Decoder decoder;
    const auto ask = node::request_from<node::RegisterCasAsk>(decoder, asked.request);
    RegisterState told;
    told.outcome = RegisterOutcome::not_applied;
    answer(load, asked, told);
    win(talk, 10);
    quorum::Accept message =
        accept(10, 0, std::string(starling::text_of(value_bytes(*ask->value))));
    message.name = "r/" + ask->name;
    talk.says(ann, bob, message);
    for (const std::uint32_t voter : {0U, 1U, 2U}) {
        quorum::Accepted vote = accepted(10, voter);
        vote.name = message.name;
        talk.says(voter, ann, vote);
    }
    load.conclude(2s);
    CHECK(findings.results().at("not_applied_stays").violations == 1);
}

TEST_CASE("a lease that is told for longer than since it was proposed is found", "[sim][checks]") {
    const auto told_for = [&](Duration remaining) {
        Ballots talk(mesh());
        Findings findings;
        LeaseLoad load(setup_of(1'000'000, 100ms), findings);
        load.compare_with(talk.check);
        Desk desk;
        run(load, desk, 100ms);
        desk.clock = BootTime{1s};
        const Asked asked = desk.all_of<node::LeaseAcquireAsk>().front();
        Decoder decoder;
        const auto ask = node::request_from<node::LeaseAcquireAsk>(decoder, asked.request);
        quorum::Lease lease;
        lease.holder.node = id_of(asked.host);
        lease.term = 2s;
        lease.fence = 5;
        quorum::Accept message = accept(10);
        message.name = "l/" + ask->name;
        message.state.snapshot.contents = lease;
        talk.says(asked.host, bob, message, 500ms);
        node::LeaseAnswer granted_lease;
        granted_lease.lease.outcome = RegisterOutcome::applied;
        granted_lease.lease.held = granted_lease.lease.mine = true;
        granted_lease.lease.fence = 5;
        granted_lease.lease.term = 2s;
        granted_lease.until = 1s + remaining;
        answer(load, asked, granted_lease);
        return findings.results().at("leases_count_from_asked").violations;
    };
    CHECK(told_for(1400ms) == 0);
    CHECK(told_for(1900ms) == 1);
}

}  // namespace
}  // namespace starling::sim::ballot_checks_test
