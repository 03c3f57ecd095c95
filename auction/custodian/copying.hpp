// How a voter gets the tasks with a key from the other voters.
//
//   new memory ──> deletes what it had ──pages of each voter──> enough are complete ──> votes
//   a runner's record of a task that is missing here ──> that task is requested from the voters
//
// Invariants:
//   I1  A new memory does not vote before it has merged all tasks of enough voters, which vote and
//       know the same electorate.  It then has every epoch and outcome that a quorum had.
//   I2  A page is complete only with its large tasks and their results in pieces.
//   I3  After its offer, a task comes only from a voter, never from a runner: the runner may have
//       missed that the task ended.
//   I4  Which memory the stored tasks belong to, and whether it has copied, is stored with them.
//
// Not thread safe.
#pragma once

#include "auction/custodian/custodian.hpp"
#include "auction/messages/seat_messages.hpp"
#include "auction/results/long_results.hpp"
#include "auction/task/members.hpp"
#include "auction/task/timing.hpp"
#include "base/effects.hpp"
#include "base/fields.hpp"
#include "base/records.hpp"
#include "base/timers.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::auction {

// In Table::meta (I4).
inline constexpr std::string_view task_memory_key = "task_memory";

class Copying {
public:
    Copying(Members& members, const Timing& timing, Custodian& custodian,
            const LongResults& long_results, std::uint64_t seed);

    // Without a stored record, the tasks belong to the memory in this node's seat.  They are
    // complete unless the node `may_have_forgotten` them with a disk.
    void load(const RecordSource& records, bool may_have_forgotten);

    // Members has new seats.
    void on_seats(Effects& out);

    // After a forced recovery, the stored tasks belong to the memory that the next seats name.
    void begin_complete(const JournalId& memory, std::uint64_t electorate, Effects& out);

    // I3.  The message comes back through take_ready() when the task is here.
    Verdict request(const TaskId& task, std::optional<Waiting> asked, BootTime now, Effects& out);

    Verdict on_given(const NodeId& from, const TasksGiven& message, Moment now, Effects& out);

    [[nodiscard]] std::vector<std::pair<TaskId, Waiting>> take_ready() {
        return std::exchange(ready_, {});
    }

    // The disk is nearly full.
    void pause(bool pauses) { pauses_ = pauses; }

    void on_tick(BootTime now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // The electorate of the last complete copy.
    [[nodiscard]] std::uint64_t copied_in() const { return memory_.copied_in; }

private:
    struct Memory {
        JournalId id{};
        bool is_complete = false;
        std::uint64_t copied_in = 0;

        STARLING_FIELDS(id, is_complete, copied_in)
    };

    // The copy from one voter.
    struct Source {
        TasksWanted page{};
        bool has_page = false;
        std::optional<TaskId> through{};
        std::set<TaskId> large{};           // of the page, and not here yet
        std::vector<ContentsKey> pieces{};  // results of the page that are being collected
        std::size_t repetitions = 0;
        BootTime ask_at{};
    };

    [[nodiscard]] bool is_wanted() const;
    void update_vote();
    void begin();
    void go_on(const NodeId& node, Source& source, BootTime now, Effects& out);
    void finish(Effects& out);
    bool merge_all(const NodeId& from, const TasksGiven& message, Moment now, Effects& out);
    void on_page(Source& source, const TasksGiven& message) const;
    void on_large(Source& source, const TasksGiven& message) const;
    void on_requested(const TaskId& task);

    Members& members_;
    const Timing& timing_;
    Custodian& custodian_;
    const LongResults& long_results_;
    Memory memory_;
    std::uint64_t last_request_;
    std::optional<std::uint64_t> begun_in_;  // the electorate of the copy that is under way
    std::map<NodeId, Source> sources_;       // those that are not complete
    std::size_t sources_left_ = 0;           // so many more must be
    std::map<TaskId, std::uint64_t> requests_;
    std::map<TaskId, Waiting> waiting_;  // of some of these
    Timers<TaskId> request_timers_;
    std::vector<std::pair<TaskId, Waiting>> ready_;
    bool pauses_ = false;
};

}  // namespace starling::auction
