// Asking: a request with a time budget to one agent that has a skill, or to several different ones.
//
//   node.ask(calls::ask("price", sku, {.within = 200ms, .max_age = 1min, .fallback = 99}));
//   node.ask(calls::ask_all("research", topic, {.n = 3, .merge = AnswerMerge::majority}));
//
// Workers see an ask as a task. Its tasks are never dead-lettered: they are cancelled when they
// fail, when the budget ends, when they are no longer needed, or when the caller disconnects.
//
// Values: thread safe to read.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

enum class AnswerSource : std::uint8_t { live, cached, fallback };

enum class AnswerMerge : std::uint8_t {
    none,
    first,     // the first answer; the other tasks are cancelled
    majority,  // the answer of more than half of the agents wanted
    median,    // of numbers
    best,      // the answer whose `field`, by default "confidence", is highest
    united,    // "union": the distinct items of lists, or the fields of maps
    weighted,  // the weighted mean of numbers; else the answer with the most weight
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(AnswerSource source);
[[nodiscard]] STARLING_EXPORT std::string_view name_of(AnswerMerge merge);

struct AskOptions {
    std::chrono::nanoseconds within = std::chrono::minutes{1};  // above zero, at most 30 days
    // Without a live answer, use this node's last answer to the same ask if it is this young.
    std::optional<std::chrono::nanoseconds> max_age{};
    std::optional<Value> fallback{};  // used if there is neither a live nor a cached answer
    // The id of the task whose handler asks. The ask gets less than that task has left, and the
    // task lends its slot meanwhile.
    std::string parent{};
    std::string require{};  // as in TaskOffer
    Value prefer{};         // as in TaskOffer
    // An idempotency key: for a day, no agent answers this ask twice. The tasks of such an ask
    // continue until the end of its budget if the caller disconnects.
    std::string id{};
    std::string agent{};  // who asks
    std::string trace{};
};

struct AskResult {
    Value value{};
    AnswerSource source{};
    std::optional<std::chrono::nanoseconds> age{};  // since this node got it; none for a fallback
    std::string agent{};                            // who answered; empty for a fallback
    std::string reason{};                           // why the value is not live
    bool behind = false;                            // as in TaskInfo
};

struct AskAllOptions {
    // Ask `n` different agents (at most 256), or the named ones. With neither, ask all.
    std::uint32_t n = 0;
    std::vector<std::string> agents{};
    std::chrono::nanoseconds within = std::chrono::minutes{1};
    AnswerMerge merge{};
    std::string field{};  // merge this field of each answer; for `best`, rank by it
    // For `weighted`: a map from agent to weight, in which a missing agent counts 1. If it is null,
    // each answer is a map with its weight in "confidence" and its value in `field` or "value".
    Value weights{};
    std::optional<Value> fallback{};  // used if `merge` gives no value
    // The rest is as in AskOptions.
    std::string parent{};
    std::string require{};
    Value prefer{};
    std::string id{};
    std::string agent{};
    std::string trace{};
};

struct AgentAnswer {
    std::string agent;
    Value value{};
};

struct MissingAnswer {
    std::string agent;
    std::string reason{};
};

struct AskAllResult {
    std::vector<AgentAnswer> answers{};    // of different agents, in the order of their arrival
    std::vector<MissingAnswer> missing{};  // asked in vain, even if another agent stood in
    std::uint32_t wanted = 0;              // the number of answers in a complete result
    bool partial = false;                  // there are fewer answers than that
    std::string reason{};                  // why it is partial
    std::optional<Value> value{};          // the merged answers, or the fallback
    AnswerSource source{};                 // of `value`
    std::optional<Error> merge_error{};    // not_mergeable, with the cause
    bool behind = false;                   // of any answer, as in TaskInfo
};

namespace calls {

// Asks one agent. If its handler fails, another agent is asked while the budget lasts.
// Errors: no_answer, if there is no live, cached or fallback value; ask_malformed; key_differs;
// overloaded; those of an invalid offer.
[[nodiscard]] STARLING_EXPORT Request<AskResult> ask(const std::string& skill, const Value& payload,
                                                     const AskOptions& options = {});

// Asks several agents at once. Missing answers are no error: see AskAllResult::partial.
[[nodiscard]] STARLING_EXPORT Request<AskAllResult> ask_all(const std::string& skill,
                                                            const Value& payload,
                                                            const AskAllOptions& options = {});

}  // namespace calls
}  // namespace starling
