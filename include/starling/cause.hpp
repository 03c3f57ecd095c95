// Causes: why something happened, which agents affect which, and the audit of a node's disk.
//
//   auto trace = node.ask(calls::begin_trace({.agent = "support", .reason = "complaint"})).wait();
//   // Pass trace->traceparent as the `trace` of the calls that follow from it.
//   auto story = node.ask(calls::why({.thing = "invoice/o-17"})).wait();
//
// A step is a span of W3C Trace Context: its id has 16 hexadecimal digits, and its trace has 32.
//
// Values and pure functions, thread safe.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

// The numbers are stored. New kinds go to the end.
enum class StepKind : std::uint8_t {
    trace,
    write,
    erase,
    offer,
    bid,
    award,
    attempt,
    result,
    failure,
    cancel,
    publish,
    handle,
    send,
    receive,
    act,
    act_end,
    vote,
    ballot,
    decision,
    reserve,
    settle,
    release,
    conflict,
    resolve,
    question,
    answer,
    read,
};

enum class StepSource : std::uint8_t {
    node,    // the node that recorded the step
    copy,    // another node's copy
    record,  // rebuilt from the live value of a key
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(StepKind kind);
[[nodiscard]] STARLING_EXPORT std::string_view name_of(StepSource source);

// A write that a node had not received when it ran a step. `key`, `agent`, `detail` and `at_us` are
// empty if no member has the step of that write.
struct LackedWrite {
    std::string step;
    std::string node;  // of the writer
    std::string node_name;
    std::string version;
    std::string key;
    std::string agent;
    std::string detail;
    std::uint64_t at_us = 0;
};

struct CauseStep {
    std::string id;
    std::string trace;
    std::uint64_t at_us = 0;  // microseconds since 1970, by the clock of its node
    std::string agent;
    std::string node;
    std::string node_name;
    StepKind kind{};
    std::string what;                 // for people, such as "set invoice/o-17"
    std::string subject;              // a key, or the id of a task, event, vote or reservation
    std::string name;                 // a skill, event type, limit or recipient
    std::vector<std::string> others;  // further subjects, such as the other keys of one write
    std::string reason;
    std::string detail;
    std::vector<std::string> causes;  // the ids of its direct causes
    bool main = false;                // it is the target, or one of the target's ancestors
    bool behind = false;              // its node lacked state that the sender had seen
    std::vector<LackedWrite> lacked;
    StepSource source{};
};

struct SilentMember {
    std::string node;
    std::string name;
};

struct WhyQuery {
    // A key; the id of a task, event, message, vote, decision, reservation, step or trace; or a
    // traceparent.
    std::string thing{};
    std::string version{};      // selects one write of a key; empty: the newest
    std::uint32_t limit = 500;  // steps, from 1 to 1,000
};

struct Explanation {
    std::string thing;
    std::string target;                // the id of the newest step about the thing
    std::vector<CauseStep> steps;      // causes before their effects; empty if nothing is known
    std::vector<std::string> missing;  // causes that no member has: the chain ends there
    bool truncated = false;            // a limit was reached
    std::uint64_t since_ms = 0;        // the oldest step that a member keeps; 0: there is none
    std::vector<SilentMember> unanswered;

    [[nodiscard]] bool is_complete() const { return missing.empty() && !truncated; }
};

struct MapQuery {
    std::chrono::nanoseconds window = std::chrono::hours(1);
};

// Steps of `to` with this kind and name, whose direct cause is a step of `from`.
struct Influence {
    std::string from;
    std::string to;
    StepKind kind{};
    std::string name;
    std::uint64_t count = 0;
    std::uint64_t median_us = 0;  // from cause to effect, by the clocks of the two nodes
    std::uint64_t max_us = 0;
};

struct AgentSteps {
    std::string agent;
    std::uint64_t steps = 0;
};

// Two agents that wrote the same keys, for which the policy has no rule.
struct SharedRecords {
    std::string first;
    std::string second;
    std::uint64_t count = 0;        // of keys
    std::vector<std::string> keys;  // up to five of them
};

struct CauseMap {
    std::vector<Influence> influences;  // the most frequent first
    std::vector<AgentSteps> agents;
    std::vector<SharedRecords> shared;
    std::uint64_t steps = 0;     // from which the map is drawn
    std::uint64_t since_ms = 0;  // the oldest of them; 0: there is none
    bool truncated = false;      // the window has more steps, and the newest were used
    std::vector<SilentMember> unanswered;
};

struct TraceStart {
    std::string agent{};   // each at most 256 bytes
    std::string reason{};  // required
    std::string trace{};   // a traceparent or trace id to join; empty: a new trace
};

struct TraceContext {
    std::string trace;
    std::string step;
    std::string traceparent;
};

// The stored batches that one node wrote between a start and the next.
struct AuditedChain {
    std::string node;
    std::string node_name;
    std::string oldest;  // the version of the oldest stored batch
    std::string head;
    std::uint64_t batches = 0;
    std::uint64_t since_ms = 0;  // when the oldest was written
};

struct AuditReport {
    std::string node;  // whose disk was checked
    std::uint64_t batches = 0;
    std::vector<AuditedChain> chains;
    std::uint64_t steps = 0;
    std::uint64_t steps_since_ms = 0;
    std::uint64_t steps_bytes = 0;
    std::vector<std::string> problems;  // the first 100; empty if everything is intact
};

namespace calls {

// Records the first step of a trace. Errors: invalid.
[[nodiscard]] STARLING_EXPORT Request<TraceContext> begin_trace(TraceStart start);

// Both ask the other members, need no quorum, and name the members that did not answer within 2 s.
// Errors: invalid.
[[nodiscard]] STARLING_EXPORT Request<Explanation> why(WhyQuery query);
[[nodiscard]] STARLING_EXPORT Request<CauseMap> cause_map(MapQuery query = {});

// Checks the signatures and hash chains of the batches that this node stores, and the checksums of
// its steps.
[[nodiscard]] STARLING_EXPORT Request<AuditReport> verify_audit();

}  // namespace calls
}  // namespace starling
