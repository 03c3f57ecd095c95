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
    if (!blocked_.empty()) next = earlier(next, unblocks_at_);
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

// I10. Returns whether the operation has left the queue.
bool Proposer::block(Waiting& waiting, const Done& done, BootTime now) {
    using namespace std::chrono_literals;
    const Intent* intent = done.snapshot.intent.get();
    if (intent == nullptr) return false;
    const Change& change = waiting.operation.change;
    const IntentEdit* part = intent_edit_of(change);
    if (done.result.reason == Reason::held) desk_->note_contended(name_, now);
    if (const auto* read = std::get_if<Identity>(&change)) {
        const bool is_first = waiting.blocked_by == 0 || waiting.blocked_by == intent->round;
        if (!read->waits || !is_first || intent->version == 0) return false;
    } else if (done.result.reason != Reason::held || std::holds_alternative<FreeName>(change) ||
               (part != nullptr && !part->intent.is_older_than(*intent))) {
        return false;
    }
    // Each try takes the ballot from the transaction, so tries must leave it time for its release.
    const Duration least = std::max<Duration>(4 * desk_->writes.mean(), 2ms);
    const bool is_same = std::exchange(waiting.blocked_by, intent->round) == intent->round;
    waiting.blocked_for =
        is_same ? std::max(least, std::min<Duration>(2 * waiting.blocked_for, 100ms)) : least;
    const BootTime due = std::min(now + waiting.blocked_for, waiting.deadline);
    unblocks_at_ = blocked_.empty() ? due : std::min(due, unblocks_at_);
    blocked_.push_back(std::move(waiting));
    drop(done.ticket);
    return true;
}

void Proposer::unblock() {
    for (Waiting& waiting : blocked_) {
        if (phase_ == Phase::preparing) waiting.joined = ballot_.round;  // I2
    }
    queue_.insert(queue_.begin(), blocked_.begin(), blocked_.end());
    blocked_.clear();
}

std::uint64_t Proposer::own_done_below() const {
    std::uint64_t lowest = desk_->first_away(name_);
    const auto count = [&](const Waiting& waiting) {
        const OpId& id = waiting.operation.id;
        if (id.stream == desk_->stream) lowest = std::min(lowest, id.seq);
    };
    std::ranges::for_each(queue_, count);
    std::ranges::for_each(blocked_, count);
    for (const Unresolved& each : unresolved_) lowest = std::min(lowest, each.seq);
    return lowest;
}

}  // namespace starling::quorum
