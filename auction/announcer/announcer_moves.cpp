// The runner of a task that moves to other custodians.
#include "auction/announcer/announcer.hpp"
#include "base/probes.hpp"

namespace starling::auction {

// The task lives with other custodians now.
void Announcer::move(Work& work, const Record& record, Moment now, Effects& out) {
    if (record.id != work.record.id || !record.home.replaces(work.record.home)) return;
    moved_.push_back(record);
    if (work.intent != Intent::cancel) {
        ++shared_.counters.superseded;
        hand_over(work);
        return;
    }
    take_record(work, record, now.boot_time);
    ask(work, work.intent, now, out);
}

// Too few of the custodians have been there for long: the task moves to others.  From now on, and
// only now, a second acceptance is possible: by the old majority, should it come back unheard.
void Announcer::rehome(Work& work, Moment now, Effects& out) {
    leave_round(work, out);
    Record& record = work.record;
    record.before = record.custodians;
    record.custodians = custodians_for(record.id);
    record.home = {record.home.generation + 1, shared_.members.self(), shared_.members.boot(),
                   work.term, record.home.life};
    work.epoch = next_epoch(work);
    work.homeless_since.reset();
    STARLING_PROBE(task_rehomed);
    ++shared_.counters.rehomed;
    out.trace(Event::task_rehomed, record.id.prefix(), record.home.generation,
              record.custodians.size());
    enter(work, Stage::recording, now.boot_time);
    judge_majority(work, now.boot_time);
    send_ledger(work, now, out);
}

}  // namespace starling::auction
