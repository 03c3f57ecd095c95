// Each invariant about what nodes say is broken once on purpose, beside a case that breaks nothing.
#include "gossip/messages.hpp"
#include "node/links/messages.hpp"
#include "sim/checks/award_check.hpp"
#include "sim/checks/custody_check.hpp"
#include "sim/checks/head_check.hpp"
#include "tests/sim/custody_talk.hpp"
#include "tests/sim/talk.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <vector>

namespace starling::sim::wire_checks_test {
namespace {

using five_nodes::ann;
using five_nodes::bob;
using five_nodes::duty;
using five_nodes::epoch;
using five_nodes::eve;
using five_nodes::finish;
using five_nodes::granted;
using five_nodes::id_of;
using five_nodes::ids;
using five_nodes::Talk;
using five_nodes::task;

// --------------------------------------------------------------------------------------- tasks

TEST_CASE("a custodian that grants below what it granted is found", "[sim][checks]") {
    Talk<CustodyCheck> talk(ids());
    talk.says(bob, ann, granted(epoch(1, ann), epoch(2, eve)));
    CHECK(talk.broken() == Names{"grants_rise"});
}

TEST_CASE("a custodian that keeps a result of one that lost the task is found", "[sim][checks]") {
    Talk<CustodyCheck> talk(ids());
    talk.says(bob, ann, granted(epoch(2, ann), epoch(2, ann)));
    talk.says(bob, eve,
              auction::Informed{task, epoch(1, ann), auction::InformVerdict::stored, id_of(ann)});
    CHECK(talk.broken() == Names{"results_go_to_winners"});
}

TEST_CASE("an answer that waited for the disk is of the record that was withdrawn meanwhile",
          "[sim][checks]") {
    Talk<CustodyCheck> talk(ids());
    const auction::Epoch withdrawn = epoch(2, eve);
    talk.batch = talk.durable = 1;
    talk.hears(bob, eve, auction::Cancel{task, withdrawn, auction::CancelPurpose::withdraw});
    talk.says(bob, eve, granted(withdrawn, withdrawn));
    talk.batch = talk.durable = 3;
    talk.says(bob, ann, granted(epoch(1, ann), epoch(1, ann)));
    talk.says(bob, eve,
              auction::Informed{task, epoch(1, ann), auction::InformVerdict::stored, id_of(ann)});
    CHECK(talk.broken().empty());
}

TEST_CASE("a record with a lower epoch may replace a withdrawn one that is still shown",
          "[sim][checks]") {
    Talk<CustodyCheck> talk(ids());
    const auction::Epoch withdrawn = epoch(2, eve);
    const bool is_withdrawn = GENERATE(true, false);
    talk.batch = talk.durable = 1;
    talk.hears(bob, eve, auction::Cancel{task, withdrawn, auction::CancelPurpose::withdraw});
    talk.batch = talk.durable = 3;
    auto refusal = granted(epoch(1, ann), is_withdrawn ? withdrawn : epoch(3, eve));
    refusal.verdict = auction::GrantVerdict::lower;
    talk.says(bob, ann, refusal);
    talk.says(bob, ann, granted(epoch(1, ann), epoch(1, ann)));
    talk.says(bob, ann, auction::LogWritten{task, epoch(1, ann), 1});
    CHECK(talk.broken() == (is_withdrawn ? Names{} : Names{"grants_rise"}));
}

TEST_CASE("who withdraws a rival's record takes no result from the one that is kept",
          "[sim][checks]") {
    Talk<CustodyCheck> talk(ids());
    talk.batch = talk.durable = 1;
    const auction::Epoch first = epoch(1, ann);
    const auction::Informed kept{task, first, auction::InformVerdict::stored, id_of(ann)};
    talk.says(bob, eve, kept);
    talk.hears(bob, eve, auction::Cancel{task, epoch(1, eve), auction::CancelPurpose::withdraw});
    talk.batch = talk.durable = 3;
    talk.says(bob, eve, granted(epoch(2, eve), epoch(2, eve)));
    talk.says(bob, eve, kept);
    CHECK(talk.broken().empty());
}

TEST_CASE("a custodian that asks about a task that ended is found", "[sim][checks]") {
    Talk<CustodyCheck> talk(ids());
    finish(talk);
    talk.restarts(bob, 5s);
    talk.batch = 3;
    talk.says(bob, ann, duty(epoch(1, ann), auction::DutyNote::asked));
    CHECK(talk.broken() == Names{"task_ends_are_kept"});
}

TEST_CASE("a custodian may forget an end that was not durable", "[sim][checks]") {
    Talk<CustodyCheck> talk(ids());
    const auction::Epoch first = epoch(1, ann);
    talk.batch = talk.durable = 1;
    talk.says(bob, ann, granted(first, first));
    talk.hears(bob, ann, duty(first, auction::DutyNote::finished));
    talk.restarts(bob, 5s);
    talk.batch = 3;
    talk.says(bob, ann, duty(first, auction::DutyNote::asked));
    CHECK(talk.broken().empty());
}

TEST_CASE("a custodian that does not look after its task is found", "[sim][checks]") {
    Talk<CustodyCheck> talk(ids());
    talk.batch = 1;
    talk.says(bob, ann, granted(epoch(1, ann), epoch(1, ann)));
    talk.looks(30s);
    CHECK(talk.broken() == Names{"custodians_look_after"});
}

TEST_CASE("a question about a queue's version counts only for the tasks vouched for under it",
          "[sim][checks]") {
    const std::string flaw = GENERATE("", "version", "runner", "epoch", "restart", "unvouched");
    CAPTURE(flaw);
    Talk<CustodyCheck> talk(ids());
    talk.batch = 1;
    talk.says(bob, ann, granted(epoch(1, ann), epoch(1, ann)));
    const auto note = flaw == "unvouched" ? auction::DutyNote::active : auction::DutyNote::waiting;
    talk.hears(bob, ann, auction::Progress{{{task, epoch(1, ann), note}}, 77});
    if (flaw == "epoch") talk.says(bob, eve, granted(epoch(2, eve), epoch(2, eve)));
    if (flaw == "restart") talk.restarts(bob, 2s);
    const auction::Progress question{{}, flaw == "version" ? 78U : 77U, auction::DutyNote::asked};
    for (Duration now = 10s; now < 60s; now += 10s) {
        talk.says(bob, flaw == "runner" ? eve : ann, question, now);
        talk.looks(now);
    }
    CHECK(talk.broken() == (flaw.empty() ? Names{} : Names{"custodians_look_after"}));
}

TEST_CASE("a custodian may wait only for a silent member, and only for keep_worker",
          "[sim][checks]") {
    const auto cause = GENERATE(gossip::Cause::silent, gossip::Cause::refused);
    const Duration keep_worker = GENERATE(0s, 30s);
    Talk<CustodyCheck> talk(ids());
    auction::RecordTask offer;
    offer.record.id = task;
    offer.record.spec.skill = "count";
    offer.record.spec.keep_worker = keep_worker;
    offer.record.custodians = {id_of(bob)};
    offer.epoch = epoch(1, ann);
    talk.batch = 1;
    talk.hears(bob, ann, offer);
    talk.says(bob, ann, granted(offer.epoch, offer.epoch));
    talk.traces(bob, Event::member_dead,
                {id_of(ann).prefix(), 100, 0, static_cast<std::uint64_t>(cause)}, 2s);
    talk.looks(22s);
    talk.looks(42s);
    CHECK(talk.broken().empty() == (cause == gossip::Cause::silent && keep_worker > 0s));
    talk.looks(62s);
    CHECK(talk.broken() == Names{"custodians_look_after"});
}

TEST_CASE("a custodian that looks after its task, or was told of its end, is left alone",
          "[sim][checks]") {
    Talk<CustodyCheck> talk(ids());
    finish(talk);
    talk.looks(50s);
    CHECK(talk.broken().empty());
}

TEST_CASE("a task that counts as agreed to though nobody agreed is found", "[sim][checks]") {
    Talk<AwardCheck> talk(ids());
    talk.hears(ann, bob, auction::Agree{task, epoch(1, ann), {}});
    talk.traces(ann, Event::task_agreed, {task.prefix(), 1, id_of(bob).prefix()}, 1s);
    CHECK(talk.broken().empty());
    talk.traces(ann, Event::task_agreed, {task.prefix(), 2, id_of(bob).prefix()}, 2s);
    CHECK(talk.broken() == Names{"awards_are_agreed"});
}

// Ann gives the task to Bob, whose bid was for this task or another.
auction::AcceptProposal award(std::uint32_t round, const TaskId& bid = task) {
    auction::Record record;
    record.id = task;
    record.spec.skill = "count";
    record.custodians = {id_of(bob)};
    return {record, epoch(round, ann), Boot{100}, 5s, bid};
}

// What Ann stores under the epoch that she awarded to Bob.
Names broken_by_store(const auction::Epoch& origin, std::uint32_t executor) {
    Talk<AwardCheck> talk(ids());
    talk.says(ann, bob, award(2));
    const auction::Outcome outcome{auction::Ending::done, {}, {}, id_of(executor), origin};
    talk.says(ann, bob, auction::StoreResult{task, {}, {epoch(2, ann), outcome}, false, {}});
    return talk.broken();
}

TEST_CASE("a result of an earlier award, or of a loser, under the epoch of another is found",
          "[sim][checks]") {
    CHECK(broken_by_store(epoch(2, ann), bob).empty());
    CHECK(broken_by_store(epoch(1, ann), bob) == Names{"awards_end_as_given"});
    CHECK(broken_by_store(epoch(2, ann), eve) == Names{"awards_end_as_given"});
}

auction::Propose bid(std::uint32_t round) {
    auction::Propose message;
    message.task = task;
    message.epoch = epoch(round, ann);
    message.boot = Boot{100};
    return message;
}

TEST_CASE("a late bid for what another won that is not answered is found", "[sim][checks]") {
    Talk<AwardCheck> talk(ids());
    talk.hears(ann, eve, bid(1));  // nobody won it yet
    talk.says(ann, bob, award(1));
    talk.hears(ann, bob, bid(1));  // twice on the wire
    talk.looks(20s);
    CHECK(talk.broken().empty());
    talk.hears(ann, eve, bid(1), 20s);
    talk.looks(30s);
    CHECK(talk.broken() == Names{"bids_are_answered"});
}

TEST_CASE("a late bid is refused, is given another task, or is not read", "[sim][checks]") {
    const auto unread = static_cast<std::uint64_t>(Kind::propose);
    const TaskId other{{8}};
    Talk<AwardCheck> talk(ids());
    talk.says(ann, bob, award(1));
    talk.hears(ann, eve, bid(1));
    talk.says(ann, eve, auction::RejectProposal{task, epoch(1, ann)});
    talk.looks(10s);
    talk.hears(ann, eve, bid(1), 10s);
    auction::AcceptProposal instead = award(1);
    instead.record.id = other;
    talk.says(ann, eve, instead, 10s);
    talk.looks(20s);
    talk.hears(ann, eve, bid(1), 20s);
    talk.traces(ann, Event::frame_refused, {id_of(eve).prefix(), unread}, 20s);
    talk.looks(30s);
    talk.hears(ann, eve, bid(1), 30s);
    talk.restarts(ann, 31s);  // before it answered
    talk.looks(50s);
    CHECK(talk.broken().empty());
}

TEST_CASE("a lease that only a loser renews is found", "[sim][checks]") {
    const auto renewed_by = [](std::uint32_t host) {
        Talk<AwardCheck> talk(ids());
        talk.says(ann, bob, award(1));
        talk.hears(ann, bob, auction::Agree{task, epoch(1, ann), {}});
        talk.traces(ann, Event::task_agreed, {task.prefix(), 1, id_of(bob).prefix()}, 1s);
        talk.hears(ann, host, auction::Renew{task, epoch(1, ann), 0, {}}, 8s);
        talk.looks(12s);
        return talk.broken();
    };
    CHECK(renewed_by(bob).empty());
    CHECK(renewed_by(eve) == Names{"leases_are_watched"});
}

TEST_CASE("a lease whose end its runner does not look for is found", "[sim][checks]") {
    Talk<AwardCheck> talk(ids());
    talk.hears(ann, bob, auction::Agree{task, epoch(1, ann), {}});
    talk.traces(ann, Event::task_agreed, {task.prefix(), 1, id_of(bob).prefix()}, 1s);
    talk.looks(20s);
    CHECK(talk.broken() == Names{"leases_are_watched"});
}

TEST_CASE("a runner that is stopped in the turn of the award's end has no lease to watch",
          "[sim][checks]") {
    Talk<AwardCheck> talk(ids());
    talk.hears(ann, bob, auction::Agree{task, epoch(1, ann), {}}, 1s);
    talk.hears(ann, eve, auction::Cancel{task, epoch(2, eve), auction::CancelPurpose::stop}, 1s);
    talk.traces(ann, Event::task_agreed, {task.prefix(), 1, id_of(bob).prefix()}, 1s);
    talk.looks(20s);
    CHECK(talk.broken().empty());
}

TEST_CASE("a result that is not reported again after a restart is found", "[sim][checks]") {
    Talk<AwardCheck> talk(ids());
    talk.batch = 5;
    talk.says(bob, ann, auction::Inform{task, epoch(1, ann), {}, {}});
    talk.restarts(bob, 3s);
    talk.looks(20s);
    CHECK(talk.broken() == Names{"results_are_reported"});
}

TEST_CASE("a result that was told to count is reported no more", "[sim][checks]") {
    Talk<AwardCheck> talk(ids());
    talk.batch = 5;
    talk.says(bob, ann, auction::Inform{task, epoch(1, ann), {}, {}});
    talk.hears(bob, ann,
               auction::Informed{task, epoch(1, ann), auction::InformVerdict::accepted, {}});
    talk.looks(20s);
    CHECK(talk.broken().empty());
}

// --------------------------------------------------------------------------------------- state

const crdt::Origin& eves() {
    static const crdt::Origin origin{id_of(eve), Boot{100}};
    return origin;
}

// Bob has five batches of hers, ann has four.
crdt::Heads bobs_heads() {
    return {crdt::Purpose::answer, {}, {}, {{eves(), 5, 0}}};
}

crdt::Heads anns_heads() {
    return {crdt::Purpose::reconcile, {}, {}, {{eves(), 4, 0}}};
}

TEST_CASE("what a replica said that it has, and its disk held back, is of then", "[sim][checks]") {
    Talk<HeadCheck> talk(ids());
    for (int second = 1; second <= 7; ++second) talk.hears(ann, bob, bobs_heads(), second * 1s);
    talk.says_late(ann, bob, anns_heads(), 3s, 10s);
    CHECK(talk.broken().empty());
}

TEST_CASE("a replica that heard nothing for long hears anew of what it lacks", "[sim][checks]") {
    Talk<HeadCheck> talk(ids());
    for (const Duration now : {1s, 2s, 3s, 4s, 8s}) talk.hears(ann, bob, bobs_heads(), now);
    talk.says(ann, bob, anns_heads(), 9s);
    CHECK(talk.broken().empty());
}

TEST_CASE("who started again and again was to be asked in vain", "[sim][checks]") {
    Talk<HeadCheck> talk(ids());
    for (int second = 1; second <= 7; ++second) {
        talk.restarts(bob, second * 1s);
        talk.hears(ann, bob, bobs_heads(), second * 1s);
    }
    talk.says(ann, bob, anns_heads(), 8s);
    CHECK(talk.broken().empty());
}

TEST_CASE("a replica behind a throttled link need not ask for all that it lacks", "[sim][checks]") {
    Talk<HeadCheck> talk(ids());
    for (int second = 1; second <= 4; ++second) talk.hears(ann, bob, bobs_heads(), second * 1s);
    talk.strikes(FaultKind::throttle, ann, 5s);
    for (int second = 6; second <= 9; ++second) talk.hears(ann, bob, bobs_heads(), second * 1s);
    talk.says(ann, bob, anns_heads(), 10s);
    CHECK(talk.broken().empty());
}

TEST_CASE("a replica need not ask while a peer reports a backlog", "[sim][checks]") {
    Talk<HeadCheck> talk(ids());
    for (int second = 1; second <= 7; ++second) talk.hears(ann, bob, bobs_heads(), second * 1s);
    talk.hears(ann, eve, node::BacklogNotice{}, 7s);
    talk.says(ann, bob, anns_heads(), 10s);
    CHECK(talk.broken().empty());
}

TEST_CASE("a replica need not ask for an origin that retired", "[sim][checks]") {
    Talk<HeadCheck> talk(ids());
    talk.traces(bob, Event::origins_retired, {id_of(eve).prefix(), 100, 1}, 1s);
    for (int second = 1; second <= 7; ++second) talk.hears(ann, bob, bobs_heads(), second * 1s);
    talk.says(ann, bob, anns_heads(), 10s);
    CHECK(talk.broken().empty());
}

TEST_CASE("a replica that does not ask for what it lacks is found", "[sim][checks]") {
    const auto told = [&](bool asks) {
        Talk<HeadCheck> talk(ids());
        for (int second = 1; second <= 7; ++second) talk.hears(ann, bob, bobs_heads(), second * 1s);
        if (asks) talk.says(ann, bob, crdt::Want{{{eves(), 5, 5}}}, 1s);
        talk.says(ann, bob, anns_heads(), 10s);
        return talk.broken();
    };
    CHECK(told(false) == Names{"heads_are_followed_up"});
    CHECK(told(true).empty());
}

}  // namespace
}  // namespace starling::sim::wire_checks_test
