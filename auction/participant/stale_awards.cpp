#include "auction/participant/stale_awards.hpp"

#include "auction/task/timing.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {

StaleAwards::StaleAwards(const Roster& roster, Quoter& quoter, AwaitsTask awaits_task)
    : roster_(roster), quoter_(quoter), awaits_task_(std::move(awaits_task)) {}

bool StaleAwards::is_stale(const AcceptProposal& award) const {
    if (!award.chosen || !award.chosen->basis) return false;
    const AgentId id = award.chosen->worker;
    const RosterEntry* worker = roster_.find(award.record.spec.skill, id);
    return worker != nullptr && (worker->workload != award.chosen->basis->workload ||
                                 queues_.contains(id) || awaits_task_(id));
}

void StaleAwards::add(const AcceptProposal& award, BootTime now) {
    const TaskId& task = award.record.id;
    awards_.emplace(task, Waiting{{award}, now});
    queues_[award.chosen->worker].push_back(task);
    deadlines_.set(task, now + bid_time(award.record.spec));
    has_news_ = true;
}

std::optional<Epoch> StaleAwards::epoch_of(const TaskId& task) const {
    const auto waiting = awards_.find(task);
    return waiting == awards_.end() ? std::nullopt : std::optional(waiting->second.award.epoch);
}

void StaleAwards::remove(const TaskId& task) {
    const auto queue = queues_.find(awards_.at(task).award.chosen->worker);
    std::erase(queue->second, task);
    if (queue->second.empty()) queues_.erase(queue);
    deadlines_.clear(task);
    awards_.erase(task);
    has_news_ = !awards_.empty();
}

bool StaleAwards::on_bid(const BidTicket& ticket, BidOutcome outcome, const Price& price) {
    const auto queue = queues_.find(ticket.worker);
    if (queue == queues_.end()) return false;
    Waiting& first = awards_.at(queue->second.front());
    if (first.ticket == 0 || first.ticket != ticket.number) return false;
    first.ticket = 0;
    has_news_ = true;
    Chosen& chosen = *first.award.chosen;
    const Preference preference = first.award.record.spec.prefer.value_or(cheapest);
    const auto score = score_of(price, chosen.basis->reliability, preference);
    if (outcome != BidOutcome::lost) {
        first.refusal = "the worker won another task, and then made no bid for this one";
    } else if (chosen.basis->ceiling && (!score || *score > *chosen.basis->ceiling)) {
        first.refusal = "the worker won another task, and then bid worse for this one";
    }
    chosen.price = price;
    return true;
}

// Returns whether the award is decided.
bool StaleAwards::advance(Waiting& first) {
    const Record& record = first.award.record;
    Chosen& chosen = *first.award.chosen;
    const RosterEntry* worker = roster_.find(record.spec.skill, chosen.worker);
    if (worker == nullptr) first.refusal = "the worker disconnected";
    if (worker == nullptr || !first.refusal.empty()) return true;
    if (first.ticket != 0 || awaits_task_(chosen.worker)) return false;
    if (std::exchange(chosen.basis->workload, worker->workload) == worker->workload) return true;
    first.ticket = quoter_.call_again(chosen.worker, {.task = record.id,
                                                      .epoch = first.award.epoch,
                                                      .spec = record.spec,
                                                      .within = bid_time(record.spec)});
    return false;
}

StaleAwards::Decided StaleAwards::take_out(TaskId task, BootTime now) {
    const Waiting& waiting = awards_.at(task);
    Decided decided{waiting.award, waiting.refusal};
    Duration& left = decided.award.deadline_left;
    if (left > Duration{0}) left = left_until(waiting.since + left, now);
    remove(task);
    return decided;
}

std::optional<StaleAwards::Decided> StaleAwards::take_decided(BootTime now) {
    has_news_ = false;
    if (const auto task = deadlines_.take_due(now)) {  // I3
        awards_.at(*task).refusal = "the worker won another task, and did not bid again in time";
        return take_out(*task, now);
    }
    for (const auto& [worker, queue] : queues_) {
        if (advance(awards_.at(queue.front()))) return take_out(queue.front(), now);
    }
    return std::nullopt;
}

void StaleAwards::check(Invariants& invariants) const {
    std::size_t queued = 0;
    for (const auto& [worker, queue] : queues_) {
        queued += queue.size();
        invariants.require(!queue.empty(), "StaleAwards: no queue is empty");
        for (const TaskId& task : queue) {
            const auto waiting = awards_.find(task);
            const bool waits = waiting != awards_.end() && deadlines_.has(task);
            invariants.require(waits && (waiting->second.ticket == 0 || task == queue.front()),
                               "StaleAwards: an award has a deadline, and bids in its turn (I2)");
        }
    }
    invariants.require(queued == awards_.size() && queued == deadlines_.size(),
                       "StaleAwards: each award is in one queue");
}

}  // namespace starling::auction
