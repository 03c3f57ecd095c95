// The output of one run of a local handler: which of its chunks are new, and which old ones are
// void.
//
// Each scope that has not completed is replayed: its chunks are compared with those in the log.
//
//   equal ──> it stays in its place           new ──> what was not repeated is void
//   the scope completes ──> what it has not repeated is void
//
// Invariants:
//   I1  The chunks of a recorded step never change. A result has all of them or none.
//   I2  The log, followed by the unwritten edits, makes output().
//   I3  After its first new chunk, the run moves each recorded step that it reaches to the end. The
//       output therefore has the order of the last run.
//   I4  A step of a rejected result loses its chunks only if the worker lists the steps that it
//       skips. It gets them back when a later run reaches it.
//
// Errors: output_full. Not thread safe.
#pragma once

#include "features/output/service/output.hpp"
#include "features/output/service/rejected_output.hpp"
#include <starling/task_choice.hpp>

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

class RunOutput {
public:
    RunOutput(const auction::LogEntries& log, std::uint32_t life);

    [[nodiscard]] std::optional<Error> add(ScopedChunk chunk);

    // The run has reached the scope again. Its chunks are void unless it is a recorded step.
    [[nodiscard]] std::optional<Error> restart(const std::string& scope);
    void move_restarted();  // I3

    // Returns false if the part is not an output_notice.
    bool take_notice(std::string_view part);

    void on_choices(const RunChoices& sent);
    void on_step(const std::string& name);
    void on_save();
    void on_result();

    [[nodiscard]] auction::LogEntries take_unwritten(std::uint64_t now_ms);

    [[nodiscard]] std::size_t unwritten_bytes() const { return unwritten_bytes_; }

    [[nodiscard]] const Output& output() const { return output_; }

private:
    struct Scope {
        std::uint64_t kept = 0;       // chunks that this run has added or repeated
        std::deque<Bytes> earlier{};  // those after them, of earlier runs
        bool is_recorded = false;     // by an earlier run
    };

    Scope& load_scope(const std::string& name, const CallHistory& history);
    [[nodiscard]] bool repeats_saved(const Bytes& data);
    [[nodiscard]] std::optional<Error> append(ScopedChunk chunk);
    [[nodiscard]] std::set<std::string> with_nested(const std::string& scope) const;
    [[nodiscard]] std::optional<Error> restore(const std::set<std::string>& scopes);
    void end_replays();
    void discard(const std::string& scope);
    void edit(OutputEdit change);
    void end_replay(const std::string& name, Scope& scope);

    Output output_;
    std::map<std::string, Scope> scopes_;
    std::set<std::string> complete_;  // steps that any run has recorded
    std::map<std::string, std::set<std::string>> nested_;
    std::set<std::string> restarted_;
    RejectedOutput rejected_;
    std::deque<Bytes> saved_;  // the handler's saved chunks that this run has not gone past
    bool has_added_ = false;
    bool lists_steps_ = false;
    bool is_from_start_ = false;
    std::vector<OutputEdit> unwritten_;
    std::size_t unwritten_bytes_ = 0;
    std::uint32_t next_choice_ = 0;
};

}  // namespace starling::node
