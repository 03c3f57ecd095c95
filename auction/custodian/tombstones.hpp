// A voter that missed the end of a task with a key would run it again if the others had forgotten
// it.  So when its retention ends, such a task leaves a tombstone until all voters know.
//
//   retention ends ──> tombstone ──tasks_ended──> all seated voters ──ends_confirmed──> deleted
//                                                   └ each deletes it if it is unfinished there
//
// Invariants:
//   I1  A tombstone is deleted only after all seated voters confirmed it in one short round, and in
//       one electorate.
//   I2  A voter that deleted an unfinished task confirms nothing for longer than a round: another
//       voter may have copied the task from it after that one confirmed.
//   I3  Nothing is sent while a voter is offline.
//
// Not thread safe.
#pragma once

#include "auction/messages/seat_messages.hpp"
#include "auction/messages/verdict.hpp"
#include "auction/task/members.hpp"
#include "auction/task/timing.hpp"
#include "base/effects.hpp"
#include "base/records.hpp"

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

namespace starling::auction {

class Tombstones {
public:
    Tombstones(const Members& members, const Timing& timing, std::uint64_t seed);

    void load(const RecordSource& records, BootTime now);

    void add(const Tombstone& tombstone, Effects& out);
    void erase_all(Effects& out);

    [[nodiscard]] bool covers(const Tombstone& other) const;

    // Of all offers of this key.
    [[nodiscard]] std::optional<std::uint32_t> last_life_of(const TaskId& task) const;

    // Adds to a reply those of its task, or of its page, which it shortens if they are too many.
    void add_to(TasksGiven& given) const;

    // I2
    void note_deleted_task(BootTime now) { confirms_from_ = now + timing_.duty; }

    // REQUIRES: this node has none of these tasks as unfinished.
    void confirm(const NodeId& to, const TasksEnded& message, BootTime now, Effects& out) const;

    Verdict on_confirmed(const NodeId& from, const EndsConfirmed& message, BootTime now,
                         Effects& out);

    void on_tick(BootTime now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::size_t size() const { return all_.size(); }

private:
    void erase(const Tombstone& tombstone, Effects& out);

    const Members& members_;
    const Timing& timing_;
    std::set<Tombstone> all_;
    TasksEnded round_;  // the latest
    std::set<NodeId> confirmed_;
    BootTime round_ends_{};  // and the next one begins
    BootTime confirms_from_{};
};

}  // namespace starling::auction
