// The checks of a custodian's and a participant's invariants, and the faults that they have found.
#include "tests/auction/parts.hpp"

#include <catch2/catch.hpp>

namespace starling {

template <>
struct Tamper<auction::Custodian> {
    static void stop_watching(auction::Custodian& custodian, const TaskId& task) {
        custodian.timers_.clear(task);
    }
};

template <>
struct Tamper<auction::Participant> {
    static void free_slot(auction::Participant& participant, auction::WorkerId slot) {
        participant.workers_.at(slot).state = auction::Participant::WorkerState::waiting;
    }
};

}  // namespace starling

namespace starling::auction::part::checks_test {
namespace {

using Catch::Matchers::Contains;

template <class Part>
std::string broken_in(const Part& part) {
    Invariants invariants;
    part.check(invariants);
    std::string all;
    for (const std::string_view statement : invariants.broken()) all.append(statement) += '\n';
    return all;
}

TEST_CASE("the check of a custodian finds an unfinished task that is not watched",
          "[auction][custodian]") {
    Parts parts;
    parts.custodian.on_record(bob, record_of(1), at(0s), parts.out);
    CHECK(broken_in(parts.custodian).empty());
    Tamper<Custodian>::stop_watching(parts.custodian, task(1));
    CHECK_THAT(broken_in(parts.custodian), Contains("an unfinished task is indexed and watched"));
}

TEST_CASE("the check of a participant finds a job whose slot is free", "[auction][participant]") {
    Parts parts;
    parts.participant.worker_waiting("quote", WorkerId{1}, BootTime{1h});
    AcceptProposal award;
    award.record = record_of(1).record;
    award.epoch = epoch_of(1, bob);
    award.boot = Boot{7};
    REQUIRE(parts.participant.on_accept(bob, award, at(0s), parts.out) == Verdict::done);
    CHECK(broken_in(parts.participant).empty());
    Tamper<Participant>::free_slot(parts.participant, WorkerId{1});
    CHECK_THAT(broken_in(parts.participant), Contains("a running job has a running slot"));
}

TEST_CASE("a done key that is offered again keeps its new payload when old payloads are evicted",
          "[auction][custodian]") {
    Parts parts;
    RecordTask offer = record_of(1);
    offer.record.spec.key = "invoice-17";
    offer.record.spec.payload = Bytes(2 * short_payload_bytes, 1);
    parts.custodian.on_record(bob, offer, at(0s), parts.out);
    StoreResult result = result_of(1, offer.epoch);
    result.accepted = true;
    REQUIRE(parts.custodian.on_store(bob, result, at(1s), parts.out) == Verdict::done);

    // The other voters have dropped the task, so the key begins its next life.
    offer.record.home.life = 1;
    offer.record.first_life = 1;
    offer.epoch = offer.record.first_epoch();
    REQUIRE(parts.custodian.on_record(bob, offer, at(2s), parts.out) == Verdict::done);
    REQUIRE_FALSE(parts.custodian.find(task(1))->accepted);
    CHECK(broken_in(parts.custodian) == "");
    parts.custodian.set_retention({.result_bytes = 0});
    parts.custodian.on_tick(at(2s), parts.out);
    CHECK(parts.custodian.find(task(1))->record.spec.payload.size() == 2 * short_payload_bytes);
}

TEST_CASE("a moved task that has ended twice is a dead letter only if its second outcome is dead",
          "[auction][custodian]") {
    const bool ends_dead = GENERATE(false, true);
    Parts parts;
    parts.custodian.on_record(bob, record_of(1), at(0s), parts.out);
    StoreResult first = result_of(1, epoch_of(1, bob));
    StoreResult second = result_of(1, epoch_of(2, eve));
    second.home = {2, eve, Boot{7}, 1};
    first.accepted = second.accepted = true;
    Outcome& dead = (ends_dead ? second : first).held.outcome;
    dead.ending = Ending::dead;
    dead.result.clear();
    REQUIRE(parts.custodian.on_store(bob, first, at(1s), parts.out) == Verdict::done);
    REQUIRE(parts.custodian.on_store(eve, second, at(2s), parts.out) == Verdict::done);
    CHECK(broken_in(parts.custodian) == "");
    CHECK(parts.custodian.dead_letters().size() == (ends_dead ? 1 : 0));
    parts.custodian.on_tick(at(2s + limits::tasks_finished_for), parts.out);
    CHECK((parts.custodian.find(task(1)) != nullptr) == ends_dead);
}

}  // namespace
}  // namespace starling::auction::part::checks_test
