// The choices of one program (starling/task_choice.hpp), which its commands and its worker keep in
// their RunLog.
//
//   assignment ──> earlier failures ──> a command repeats one, or notes new choices ──> requests
//
// Invariants:
//   I1  The number of a choice follows from its position in the log, so all commands agree on it.
//   I2  Each request carries all choices that the node has not acknowledged under this award.
//   I3  Under the second rules, each try of a step repeats the nested failures that the node has
//       not struck. The request that begins the try learns which those are.
//
// Not thread safe.
#pragma once

#include "cli/task_steps/run_log.hpp"
#include <starling/value.hpp>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace starling::cli {

// Whether a choice `failed` is about the call itself, and not about a command or an outcome.
[[nodiscard]] bool is_refused_call(const Value& failed);
// The value of the choice `failed` for a wait that has ended without a result; otherwise null.
[[nodiscard]] Value failure_of_wait(const Value& step);

// The try of the step inside which this command runs. Both fields are empty outside steps.
[[nodiscard]] Value enclosing_try();

class ChoiceLog {
public:
    explicit ChoiceLog(RunLog& log) : log_(log) {}

    // The worker calls this before the program starts.
    void start(const Value& task);

    // Whether a later assignment has no choices that another worker has made since the start.
    [[nodiscard]] bool continues(const Value& later);

    // Whether the assignment had a result for this call.
    [[nodiscard]] bool is_recorded(const std::string& name) { return log_.has("recorded", name); }

    // Whether the program has to repeat a `failed` or `gave_up` of this name.
    [[nodiscard]] bool has_earlier(const std::string& name);
    // Takes the next `failed` or `gave_up` of this name that the program has to repeat.
    [[nodiscard]] std::optional<Value> take_earlier(const std::string& name);

    // Whether the last outcome of this call is a replayed failure that an earlier run has built on.
    [[nodiscard]] bool has_fallback(const std::string& name);

    // I4. Notes a `failed` or `gave_up`. `step` is the context of a step's try, or else empty.
    void note_setback(const std::string& name, const Value::Map& choice, const std::string& step);
    // I4. The position of the step's last setback in this run, which that request has to repeat.
    [[nodiscard]] std::optional<std::size_t> last_setback(const std::string& step);
    void take_strikes(const Value& report, std::size_t setback);

    void note(std::string_view how, const std::string& name, Value::Map fields = {});
    // Does nothing if this run or an earlier one has made the choice.
    void note_once(std::string_view how, const std::string& name, Value::Map fields = {});
    void note_replay();
    void note_saved_read();

    // Such a run may have skipped calls of earlier runs.
    [[nodiscard]] bool has_read_saved() { return log_.has("saved_read", {}); }

    [[nodiscard]] bool has_unsent_gave_up(const Value& award);

    // I2. Returns the count to acknowledge when the response counts, or zero.
    std::size_t add_to(Value::Map& body, const Value& award,
                       std::optional<std::size_t> repeated = {});
    void acknowledge(const Value& award, std::size_t count);

    // For the request that ends the run. Only a program that finishes has gone past the calls that
    // it cancelled last: otherwise a trap that kills its jobs would withdraw their questions.
    void add_to_report(Value::Map& body, std::string_view action);

private:
    [[nodiscard]] std::size_t acknowledged(const Value& award);
    [[nodiscard]] std::optional<std::size_t> next_earlier(const std::string& name);
    void mark_taken(const std::string& name, std::size_t index, const Value& choice);

    RunLog& log_;
};

}  // namespace starling::cli
