// One node's part of a filtered listing of tasks: its first matches in order, and its counts.
//
// A search scans a compact row for each finished task (retention/finished_tasks.hpp). It reads
// the task itself only for a filter by names.
//
// Invariants:
//   I1  A result has all of the node's matches between `after` and `through`.
//   I2  Only its runner knows the state of an unfinished task. A custodian counts it, or returns it
//       for a filter of states, only if the runner is gone, or it is suspended.
//   I3  A search for dead letters also returns the tasks that were requeued or dropped, because a
//       replica that missed this still has the dead letter.
//   I4  A search leaves out archived tasks. Its counts are not exact if one of them may match.
//   I5  A task that is being taken over is `waiting` at its new runner, and still `open` at some
//       custodians. Its id makes it count once, and counts without ids are not exact meanwhile.
//
// Values: thread safe to read.
#pragma once

#include "auction/listing/tally.hpp"
#include "auction/task/view.hpp"
#include "base/fields.hpp"

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::auction {

// The position of a task in a listing. The default is before all tasks.
struct ListPlace {
    static constexpr std::uint64_t latest_ms = 1ULL << 62U;

    std::uint64_t rank = 0;  // newest first: latest_ms minus the time of the offer; otherwise 0
    TaskId id{};

    [[nodiscard]] static ListPlace of(bool newest, std::uint64_t offered_ms, const TaskId& id);

    friend auto operator<=>(const ListPlace&, const ListPlace&) = default;

    STARLING_FIELDS(rank, id)
};

// An empty member selects all tasks.
struct TaskFilter {
    std::uint8_t states = 0;  // one bit for each TaskState
    std::string skill{};
    std::string agent{};
    std::string trace{};
    std::vector<NodeId> nodes{};
    std::string text{};
    std::vector<NodeId> text_nodes{};  // those whose names contain `text`
    bool is_stuck = false;
    TaskId follows{};  // their parent, or one of their predecessors
    bool is_diverged = false;
    // With a value: only tasks that have a log, and whose hash_of_owner() is not listed.
    std::optional<std::vector<std::uint64_t>> except_owners{};

    [[nodiscard]] static std::uint8_t bit_of(TaskState state) {
        return static_cast<std::uint8_t>(1U << static_cast<unsigned>(state));
    }

    // A dropped dead letter is in no state that can be selected.
    [[nodiscard]] bool selects(TaskState state, bool dropped) const {
        return states == 0 || ((states & bit_of(state)) != 0 && !dropped);
    }

    STARLING_FIELDS_LATER((states, skill, agent, trace, nodes, text, text_nodes, is_stuck, follows),
                          is_diverged, except_owners)
};

struct SearchRequest {
    TaskFilter filter{};
    bool newest = false;
    ListPlace after{};
    std::uint32_t limit = 0;
    bool counts = false;

    STARLING_FIELDS(filter, newest, after, limit, counts)
};

// A view without its attempts, result and bids, as a field of a message.
struct FoundTask {
    TaskView view{};

    void encode(Writer& out) const { view.encode(out); }

    void read(Reader& in) { TaskView::decode(in, view); }
};

// The tallies of a result: one for each TaskState, and these.
inline constexpr std::size_t tally_of_dropped = 7;
inline constexpr std::size_t tally_of_earlier_lives = 8;
inline constexpr std::size_t tally_count = 9;

struct SearchResult {
    std::vector<FoundTask> tasks{};
    std::optional<ListPlace> through{};  // nothing: there are no further matches
    std::vector<PackedTally> tallies{};

    STARLING_FIELDS(tasks, through, tallies)
};

// Whether `part` occurs in `text`, ignoring ASCII case.
[[nodiscard]] bool contains_folded(std::string_view text, std::string_view part);

// Whether the hexadecimal form of an id begins with `digits`, ignoring case.
[[nodiscard]] bool begins_in_hex(ByteView id, std::string_view digits);

}  // namespace starling::auction
