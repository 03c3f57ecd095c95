// Proposer: the operations that wait.
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "quorum/names.hpp"
#include "quorum/proposer.hpp"

#include <algorithm>

namespace starling::quorum {

void Proposer::expire(Moment now, Effects& out) {
    const Reason reason =
        heard_.count() < desk_->electorate.majority() ? Reason::no_quorum : Reason::deadline;
    std::erase_if(queue_, [&](const Waiting& waiting) {
        if (now.boot_time < waiting.deadline) return false;
        end(waiting, reason, now, out);
        return true;
    });
    if (queue_.empty()) phase_ = Phase::idle;
}

// I3
void Proposer::end(const Waiting& waiting, Reason reason, Moment now, Effects& out) {
    const Operation& operation = waiting.operation;
    const bool may_have_happened = waiting.first_accept != 0 || operation.retried;
    const Outcome outcome =
        STARLING_MUTANT(9, may_have_happened, false) ? Outcome::unknown : Outcome::not_applied;
    desk_->finished.push_back(
        {waiting.ticket, outcome, reason, 0, {}, {operation.id, waiting.after()}});
    if (outcome != Outcome::unknown) return;
    STARLING_PROBE(outcome_unknown);
    out.trace(Event::outcome_unknown, trace_name(name_), ballot_.round);
    if (operation.id.stream == desk_->stream) {
        unresolved_.push_back({operation.id.seq, now.boot_time + limits::operation_lifetime});
    }
}

std::optional<BootTime> Proposer::next_deadline() const {
    std::optional<BootTime> next = turns_.next_deadline();
    if (phase_ != Phase::idle) next = earlier(next, until_);
    for (const Waiting& waiting : queue_) next = earlier(next, waiting.deadline);
    return next;
}

Waiting* Proposer::find(Ticket ticket) {
    const auto found = std::ranges::find(queue_, ticket, &Waiting::ticket);
    return found == queue_.end() ? nullptr : &*found;
}

bool Proposer::withdraw(Ticket ticket) {
    const Waiting* waiting = find(ticket);
    if (waiting == nullptr || waiting->first_accept != 0) return false;
    drop(ticket);
    if (queue_.empty()) phase_ = Phase::idle;
    return true;
}

void Proposer::drop(Ticket ticket) {
    queue_.erase(std::ranges::find(queue_, ticket, &Waiting::ticket));
}

std::uint64_t Proposer::own_done_below() const {
    std::uint64_t lowest = desk_->first_away(name_);
    for (const Waiting& waiting : queue_) {
        if (waiting.operation.id.stream != desk_->stream) continue;
        lowest = std::min(lowest, waiting.operation.id.seq);
    }
    for (const Unresolved& each : unresolved_) lowest = std::min(lowest, each.seq);
    return lowest;
}

}  // namespace starling::quorum
