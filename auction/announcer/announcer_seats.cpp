// The runner of a task with a key, whose custodians are the voters of the current electorate.
#include "auction/announcer/announcer.hpp"

namespace starling::auction {

void Announcer::take_record(Work& work, const Record& record, BootTime now) const {
    work.record = Record(record);  // it may be a part of the work
    if (!work.record.spec.key.empty()) {
        work.record.custodians = shared_.members.custodians_of_key(work.record.id);
    }
    judge_majority(work, now);
}

// I9
void Announcer::on_seats(Moment now, Effects& out) {
    for (auto& [task, work] : works_) {
        if (work.record.spec.key.empty()) continue;
        take_record(work, work.record, now.boot_time);
        if (!talks_to_ledger(work.stage)) continue;
        work.proposer.forget_answers();
        work.repetitions = std::min<std::size_t>(work.repetitions, 1);
        send_ledger(work, now, out);
    }
}

bool Announcer::counts_vote(Work& work, const NodeId& from, std::uint64_t electorate, Moment now,
                            Effects& out) {
    if (work.record.spec.key.empty()) return work.record.rank_of(from).has_value();
    if (shared_.members.counts(from, electorate)) return true;
    widen(work, now, out);
    return false;
}

// A recorded task with a key is always on a majority.  If no voter knows it, it has ended long ago.
void Announcer::on_unknown(Work& work, const NodeId& from, BootTime now, Effects& out) {
    // Its only replica has found its disk rolled back, so the task may have finished since.
    if (work.record.spec.local_key) return hand_over(work);
    if (!work.record.spec.key.empty()) work.proposer.on_unknown(from);
    if (work.proposer.is_unknown_to_all(work.record)) return hand_over(work);
    requests_.send_record(work, from, now, out);
}

void Announcer::on_forgotten(Work& work, const Epoch& ended, Moment now, Effects& out) {
    const bool is_offered =
        work.stage == Stage::recording && !work.acknowledged && !work.offers.empty();
    if (!is_offered || ended.life() < work.record.home.life || ended.life() == Epoch::last_life) {
        return hand_over(work);
    }
    requests_.withdraw(work, out);
    begin_next_life(work, ended, now, out);
}

void Announcer::begin_next_life(Work& work, const Epoch& ended, Moment now, Effects& out) {
    work.record.home.life = ended.next_life();
    work.record.first_life = work.record.home.life;
    work.head.reset();
    work.has_seen_outcome = false;
    work.proposer.adopt(work.record.first_epoch());
    enter(work, Stage::recording, now.boot_time);
    send_ledger(work, now, out);
}

}  // namespace starling::auction
