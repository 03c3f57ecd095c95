// The runner's use of the market: which tasks go there, and the awards that come back.
#include "auction/announcer/announcer.hpp"
#include "base/mutant.hpp"

namespace starling::auction {

// Any other task takes the shorter way of cfp and propose, in which a node picks the worker.
bool Announcer::needs_quotes(const Work& work, Moment now) const {
    const TaskSpec& spec = work.record.spec;
    if (STARLING_MUTANT(270, spec.has_terms(), true)) return true;
    return shared_.digests.asks_for_quotes(spec.skill) ||
           !PastAttempts::of(work.record, work.attempts, now).empty();
}

void Announcer::enter_market(Work& work, Moment now, Effects& out) {
    leave_queue(work);
    work.reason = WaitReason::no_worker;
    work.act_at = now.boot_time + limits::task_duration_max;  // the market has its own timers
    arm(work);
    market_.add(work, now, out);
}

void Announcer::award_sales(Moment now, Effects& out) {
    for (Sale& sale : market_.take_sales()) {
        Work& work = works_.at(sale.task);
        const QuoteWinner& winner = sale.winner;
        const bool starts = winner.standing == Standing::able;
        if (starts && work.deadline && *work.deadline - now.boot_time < work.record.spec.estimate) {
            work.reason = WaitReason::all_declined;  // it cannot end in time
            continue;
        }
        if (starts && lacks_permit(work)) {
            await_permit(work, now.boot_time);
            continue;
        }
        Bid bid{winner.node, winner.boot, 0, winner.standing, sale.task};
        if (starts) bid.chosen = winner.chosen;
        work.excluded.reset();
        work.runners_up.clear();
        award(work, bid, now, out);
        attempt_of(work.attempts, work.epoch, winner.node).worker = winner.worker;
        // A round that only looked for a healthy worker has no bids to show.
        const TaskSpec& spec = work.record.spec;
        if (spec.has_terms() || shared_.digests.asks_for_quotes(spec.skill)) {
            ranked_.push_back({work.record.id, work.epoch.round, spec.skill, spec.trace,
                               spec.prefer, winner.worker.agent, sale.table});
            set_table(work.attempts, work.epoch, std::move(sale.table));
        }
    }
}

Verdict Announcer::on_quotes(const NodeId& from, const Quotes& message, Moment now, Effects& out) {
    const Verdict verdict = market_.on_quotes(from, message, now, out);
    award_sales(now, out);
    return verdict;
}

}  // namespace starling::auction
