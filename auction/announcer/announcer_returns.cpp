// A worker that was replaced for its silence has returned with its run, or with its result.
//
//   renew or inform ─> a new epoch ─> the older run is awarded ─agree─> the newer one is stopped
//                          └ a run has written, or the older one declines: the newer one goes on
#include "auction/announcer/announcer.hpp"

#include <utility>

namespace starling::auction {
namespace {

// An earlier coordinator may have continued the run under an epoch that it could not report.
Epoch known_epoch_of(const Work& work, const NodeId& node, const Epoch& epoch) {
    if (epoch >= work.epoch() || find_attempt(work.attempts, epoch) != nullptr) return epoch;
    Epoch known = epoch;
    for (const Attempt& each : work.attempts) {
        if (each.node == node && each.epoch < epoch) known = each.epoch;
    }
    return known;
}

// Runs are numbered, and only a lower number displaces a higher one, so two never take turns.
bool may_continue(const Work& work, const NodeId& node, const Epoch& epoch) {
    const bool seeks_result = work.intent == Intent::award || work.intent == Intent::resume;
    const Attempt* older = find_attempt(work.attempts, epoch);
    if (!seeks_result || work.outcome || work.is_written_by_run() || older == nullptr) return false;
    const bool was_replaced = older->end == AttemptEnd::lease_lost ||
                              older->end == AttemptEnd::superseded ||
                              older->end == AttemptEnd::declined;
    if (!was_replaced || older->node != node || older->run == 0 || older->refused) return false;
    if (epoch >= work.epoch() || epoch.life() != work.epoch().life()) return false;
    if (!work.winner) return true;
    if (work.winner->node == node) return work.winner->continues == epoch;
    const Attempt* newer = find_attempt(work.attempts, work.epoch());
    return work.is_plain && newer != nullptr && (newer->run == 0 || newer->run > older->run);
}

}  // namespace

// Returns whether the run may get the task back. REQUIRES: it has said that it is plain.
bool Announcer::on_return(Work& work, const NodeId& node, Epoch epoch, Moment now, Effects& out) {
    epoch = known_epoch_of(work, node, epoch);
    // A permit belongs to one run, and that of a silent one ends.
    if (gated_.contains(work.record.spec.skill) || !may_continue(work, node, epoch)) return false;
    if (work.winner && work.winner->node == node) return true;  // its award is on the way
    if (!work.returned || !talks_to_ledger(work.stage))
        work.returned = Bid{node, {}, 0, Standing::running, work.record.id, false, {}, epoch};
    // The node's frames can arrive before the news that it is alive.
    if (talks_to_ledger(work.stage) || !shared_.members.is_alive(node)) return true;
    work.runners_up.clear();
    if (work.winner) {
        work.runners_up.push_back({work.winner->node,
                                   work.winner->boot,
                                   0,
                                   Standing::running,
                                   work.record.id,
                                   false,
                                   {},
                                   work.epoch()});
        end_attempt(work, AttemptEnd::superseded, "an earlier run has returned", now);
    }
    ask(work, Intent::award, now, out);
    return true;
}

// I12. REQUIRES: a majority has just granted the epoch.
bool Announcer::award_returned(Work& work, Moment now, Effects& out) {
    const auto boot = work.returned ? shared_.members.boot_of(work.returned->node) : std::nullopt;
    if (!boot) return false;
    Bid bid = *std::exchange(work.returned, std::nullopt);
    if (!may_continue(work, bid.node, *bid.continues)) return false;
    bid.boot = *boot;
    work.excluded.reset();
    award(work, bid, now, out);
    return true;
}

}  // namespace starling::auction
