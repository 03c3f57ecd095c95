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

}  // namespace
}  // namespace starling::auction::part::checks_test
