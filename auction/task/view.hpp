// A task as `show` and `ls` present it: put together from what custodians and runner say.
//
// Values: thread safe to read.
#pragma once

#include "auction/steps/step_log.hpp"
#include "auction/task/task.hpp"
#include <starling/task_state.hpp>

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace starling::auction {

[[nodiscard]] bool is_final(TaskState state);
[[nodiscard]] TaskState state_of(const Outcome& outcome);

// Why a task is not with a worker.
enum class WaitReason : std::uint8_t {
    none,
    recording,     // too few custodians have it yet
    no_agent,      // no node that is alive advertises the skill
    no_worker,     // all workers with the skill are busy
    all_declined,  // those who were asked refused
    backoff,       // it failed and is tried again after a while
    no_majority,   // too few of its custodians are reachable
    settling,      // an epoch is being granted, or an outcome stored
    no_match,      // no worker meets the task's `require`
    no_bid,        // there is no valid bid, and some bids were late or failed
    max_running,   // its skill has as many running handlers as the policy allows
    rate,          // its skill has had as many starts as the policy allows
    paused,        // its skill is paused
    sleep,         // these say what a suspended task waits for first
    event,
    human,
    subtask,
    dependency,
    check,
    lock,
    reservation,
    vote,
    order,
    diverged,  // no worker has a build that may continue the task
};
[[nodiscard]] std::string_view name_of(WaitReason reason);

enum class ListFilter : std::uint8_t { all, unfinished, dead };

// Who says so.
enum class Source : std::uint8_t { custodian, runner };

struct TaskView {
    TaskId id;
    std::string skill;
    std::string key;
    TaskState state{};
    WaitReason reason{};
    Source source{};
    NodeId announcer;
    std::uint64_t offered_ms = 0;
    std::uint64_t finished_ms = 0;
    std::uint8_t priority = 0;
    std::uint32_t generation = 1;
    Epoch epoch;
    NodeId winner;               // zero: none
    std::uint32_t permille = 0;  // progress of a running task
    std::uint32_t executions = 0;
    std::uint32_t refused = 0;  // results refused as stale
    std::string text;           // progress note, or why it is dead or cancelled
    std::vector<NodeId> custodians;
    Attempts attempts;  // only when one task was asked for
    Bytes result;       // only when one task was asked for
    std::string agent;  // who offered it
    std::string trace;
    Duration deadline_left{};  // of an unfinished task; zero: none
    bool dropped = false;      // a dead letter that nobody needs any more
    std::string worker{};      // the agent at `winner`
    Bytes bids{};              // of a waiting task; otherwise its attempts have the table
    bool is_stuck = false;
    std::vector<Predecessor> after{};
    std::vector<Wait> waits{};  // only when one task was asked for
    LogTip log{};
    bool is_shelved = false;  // see Outcome

    // These two are not encoded.
    std::string local_key{};       // a listing shows it as the key
    std::uint64_t blocked_ms = 0;  // since when it is suspended and is_blocked(); zero: it is not

    void encode(Writer& out) const;
    static bool decode(Reader& in, TaskView& view);
};

// Whether one of these waits is for something that others hold, which they may never release.
[[nodiscard]] bool is_blocked(std::span<const Wait> waits);

// Whether a task of the skill is stuck by now, if it has been blocked since this time of day.
using StuckTest =
    std::function<bool(std::string_view skill, std::uint64_t blocked_ms, BootTime now)>;

// What a record, an outcome and attempts show.
[[nodiscard]] TaskView view_of(const Record& record, const Epoch& epoch, const Attempts& attempts);
void show_suspended(TaskView& view, const LogHead& head);
void show_outcome(TaskView& view, const Outcome& outcome);
// REQUIRES: the task has ended.
[[nodiscard]] Outcome outcome_of(const TaskView& view);

// Joins what two nodes say of one task.  A later life goes before an earlier one, final before
// unfinished, a later generation and epoch before earlier ones, the runner before a custodian.
// Attempts are united.
void merge(TaskView& into, TaskView other);

// Removes the parts that a listing leaves out.
void shorten_for_listing(TaskView& view);

[[nodiscard]] bool passes(const TaskView& view, ListFilter filter);

}  // namespace starling::auction
