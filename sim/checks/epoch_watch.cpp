#include "sim/checks/epoch_watch.hpp"

#include <algorithm>

namespace starling::sim {

void EpochWatch::on_traced(std::uint32_t /*host*/, const TraceRecord& record, Duration now) {
    const bool ends = record.event == Event::task_accepted ||
                      record.event == Event::task_dead_lettered ||
                      record.event == Event::task_cancelled;
    if (listens_ && ends) tasks_[record.fields[0]].ended_at = now;
}

void EpochWatch::on_said(const Told& frame) {
    if (frame.kind == Kind::granted || frame.kind == Kind::recorded) {
        const auto vote = decoded<auction::GrantAnswer>(decoder_, frame.body);
        if (vote) on_vote(frame.host, *vote);
    } else if (frame.kind == Kind::cancel) {
        const auto message = decoded<auction::Cancel>(decoder_, frame.body);
        if (message && message->purpose == auction::CancelPurpose::withdraw) on_withdrawn(*message);
    } else if (frame.kind == Kind::store_result) {
        const auto message = decoded<auction::StoreResult>(decoder_, frame.body);
        if (message) tasks_[message->task.prefix()].has_outcome = true;
    } else if (frame.kind == Kind::inform) {
        const auto message = decoded<auction::Inform>(decoder_, frame.body);
        if (message) tasks_[message->task.prefix()].has_outcome = true;
    }
}

void EpochWatch::on_heard(const Told& frame) {
    if (frame.kind != Kind::accept_proposal) return;
    const auto award = decoded<auction::AcceptProposal>(decoder_, frame.body);
    if (!award) return;
    auction::Epoch& highest = tasks_[award->record.id.prefix()].awarded[frame.host];
    highest = std::max(highest, award->epoch);
}

void EpochWatch::on_vote(std::uint32_t host, const auction::GrantAnswer& vote) {
    const quorum::Electorate* electorate = electorates_.of(vote.electorate);
    if (vote.verdict != auction::GrantVerdict::granted || electorate == nullptr) return;
    Seen& seen = tasks_[vote.task.prefix()];
    if (vote.epoch <= seen.granted || seen.withdrawn.contains(vote.epoch)) return;
    std::set<std::uint32_t>& voters = seen.votes[{vote.epoch, vote.electorate}];
    voters.insert(host);
    if (voters.size() >= electorate->majority()) seen.granted = vote.epoch;
}

// A node that gives way to another offer of the same key takes its record back. The voters then
// forget that they granted its epoch, under which nothing was awarded.
void EpochWatch::on_withdrawn(const auction::Cancel& message) {
    Seen& seen = tasks_[message.task.prefix()];
    seen.withdrawn.insert(message.epoch);
    if (seen.granted == message.epoch) seen.granted = {};
}

auction::Epoch EpochWatch::awarded_to(std::uint32_t host, const TaskId& task) const {
    const auto& awarded = of(task).awarded;
    const auto found = awarded.find(host);
    return found == awarded.end() ? auction::Epoch{} : found->second;
}

const EpochWatch::Seen& EpochWatch::of(const TaskId& task) const {
    const auto found = tasks_.find(task.prefix());
    return found == tasks_.end() ? unseen_ : found->second;
}

}  // namespace starling::sim
