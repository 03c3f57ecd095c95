// The output of a task: chunks that its handler emits while it runs, such as a model's tokens.
//
//   handler ──emit──> its node ──> the nodes of readers
//                        └─ before each step, wait and result ──> a quorum of voters
//
// A run that repeats the chunks of an earlier run adds nothing. From the first chunk that differs,
// the earlier ones of that step are void, and so are all chunks of a step that fails.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/task.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

// These limit the output of one task. Only the data of a chunk counts towards the bytes.
inline constexpr std::size_t output_bytes_max = std::size_t{4} * 1024 * 1024;
inline constexpr std::size_t output_chunks_max = std::size_t{256} * 1024;

// These limit a task that is read with its subtasks. The first counts subtasks, questions and votes
// at any depth. A cursor of this length has room for about 200 unfinished tasks with chunks.
inline constexpr std::size_t output_tree_max = 1000;
inline constexpr std::size_t output_cursor_max = 4096;

struct EmittedChunk {
    Value data{};        // at most 64 KiB
    std::string step{};  // empty: the step inside which the call is made, or the handler itself

    // `step` names a part of the work that the handler checkpoints by itself, such as the node of a
    // graph. Its chunks stay although no such step is recorded.
    bool is_part = false;
    bool restarts = false;  // voids the step, or moves it here if recorded; null is no chunk
};

// A worker says how its run relates to earlier runs by restarting one of these parts, without data.
namespace output_notice {

// The run restarts each recorded step that it skips. With its result, the steps of a rejected
// result that no run has reached since then lose their chunks.
inline constexpr std::string_view lists_steps = "starling/lists-steps";
// The run has not read its saved value, so it repeats what earlier runs emitted before a save.
inline constexpr std::string_view from_start = "starling/from-start";
// The run has read its saved value, and continues from there. This is the default.
inline constexpr std::string_view from_saved = "starling/from-saved";

}  // namespace output_notice

struct Emission {
    Award award{};
    std::vector<EmittedChunk> chunks{};
    std::uint64_t number = 0;  // rises within a run, so that a repetition has no effect; 0: none
};

struct EmitReport {
    bool counts = false;           // false: the run is over
    std::optional<Error> error{};  // needs_key, output_full or step_malformed
};

struct EmitReports {
    std::vector<EmitReport> items{};  // one for each emission
};

// A question on which a task waits, directly or through a vote.
struct OutputQuestion {
    std::string id{};
    std::string text{};
    std::vector<std::string> options{};
    std::string to{};
    bool is_open = false;  // false: the task no longer waits for it

    friend bool operator==(const OutputQuestion&, const OutputQuestion&) = default;
};

// A chunk, or a marker. A reader keeps its first `index` chunks, and appends `data` unless
// `is_void`.
struct OutputChunk {
    std::uint64_t index = 0;
    Value data{};
    std::string step{};
    std::string cursor{};  // resumes after this item, at any node
    bool is_void = false;  // the chunks from `index` on no longer count

    // Only task_tree_output() sets these. There, `index` counts the chunks of `task`, and a marker
    // without a task voids all earlier items.
    std::string task{};
    std::string skill{};
    std::string agent{};  // of the task's last run; empty if that is unknown
    // An item with one of these is no chunk, and its data is an empty string.
    std::optional<OutputQuestion> question{};
    std::string failure{};  // of a subtask: dead_lettered, task_cancelled or output_gone
};

struct OutputPage {
    std::vector<OutputChunk> items{};
    std::string last{};  // the cursor for the next page
    bool ended = false;  // the task is done, and nothing follows
};

namespace calls {

// Returns without waiting for a disk. Errors: those of EmitReport.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> emit_output(const Award& award,
                                                              const Value& data);

// The chunks of several runs in one call.
[[nodiscard]] STARLING_EXPORT Request<EmitReports> emit_outputs(const std::vector<Emission>& runs);

// The items after a cursor, of the task with this id or key. It waits up to `wait` for the first.
// Errors: task_not_found, output_gone, no_quorum, and after the last chunk dead_lettered or
// task_cancelled.
[[nodiscard]] STARLING_EXPORT Request<OutputPage> task_output(
    const std::string& task, const std::string& after = {},
    std::chrono::nanoseconds wait = std::chrono::seconds(20));

// The same with the items of its subtasks at any depth, and with cursors of its own. The chunks of
// a subtask precede those that its parent has emitted after its result. Further error:
// tree_too_large.
[[nodiscard]] STARLING_EXPORT Request<OutputPage> task_tree_output(
    const std::string& task, const std::string& after = {},
    std::chrono::nanoseconds wait = std::chrono::seconds(20));

}  // namespace calls
}  // namespace starling
