#include "auction/announcer/work.hpp"

namespace starling::auction {
namespace {

void check_stage(const Work& work, Invariants& invariants) {
    const Stage stage = work.stage;
    const bool is_unsold = stage == Stage::open || stage == Stage::collecting;
    const bool is_awarded = stage == Stage::awarded || stage == Stage::running;
    invariants.require(work.round.has_value() == (stage == Stage::collecting),
                       "Work: a task has a round exactly while it collects bids");
    invariants.require(!is_awarded || work.winner, "Work: an awarded task has a winner");
    invariants.require(stage != Stage::storing || work.outcome,
                       "Work: a task that is being stored has an outcome");
    invariants.require(
        is_unsold ? work.confirm_at.has_value() : !work.confirm_at || stage == Stage::running,
        "Work: unsold tasks repeat their grant, and otherwise only running ones");
    invariants.require(work.is_coming ? work.line.has_value() : !work.line || is_unsold,
                       "Work: a coming task has a line, and a present one is unsold");
    invariants.require(
        !work.homeless_since ||
            (work.lacks_majority && !work.record.spec.local_key && work.record.spec.key.empty()),
        "Work: only a task without a key and without a majority prepares to move");
}

void check_epoch(const Work& work, Invariants& invariants) {
    const Epoch& epoch = work.epoch();
    const bool has_current_head = work.head != nullptr && work.head->epoch == epoch;
    invariants.require(work.stage != Stage::writing || has_current_head,
                       "Work: the head that is being written has the current epoch");
    if (!talks_to_ledger(work.stage)) {
        invariants.require(work.is_held, "Work: a task is auctioned only after a majority's grant");
        invariants.require(work.head == nullptr || has_current_head,
                           "Work: a task is auctioned only with a head of the current epoch");
    }
    if (work.winner && (work.stage == Stage::awarded || work.stage == Stage::running)) {
        const Attempt* attempt = find_attempt(work.attempts, epoch);
        invariants.require(attempt != nullptr && attempt->node == work.winner->node,
                           "Work: the attempt of the current epoch is the winner's");
    }
    if (work.stage != Stage::storing || !work.outcome) return;
    const Outcome& outcome = *work.outcome;
    invariants.require(outcome.ending == Ending::done || outcome.origin != epoch ||
                           find_attempt(work.attempts, epoch) == nullptr,
                       "Work: the coordinator's own outcome has an epoch that was never awarded");
    invariants.require(
        !work.proposer.found() || work.proposer.found()->outcome.origin == outcome.origin,
        "Work: an outcome that the grants showed is the one that is stored");
}

}  // namespace

void Work::check(Invariants& invariants) const {
    check_stage(*this, invariants);
    check_epoch(*this, invariants);
}

}  // namespace starling::auction
