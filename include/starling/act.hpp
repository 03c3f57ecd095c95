// Acts: exclusive sections on a strict key, for work that has effects outside Starling.
//
//   auto watch = node.follow(calls::act("customer/acme", {.agent = "sales", .what = "offer"}),
//                            [&](const Result<ActState>& act) {
//       if (!won(act)) return;
//       send_offer(act->record);
//       const ActEnd end{.changes = Value::Map{{"sent", true}}};
//       node.ask(calls::end_act("customer/acme", act->id, end)).then(report);
//   });
//
// A write of the act's agent through the same Node is the act's own, and the end may replace it.
// To keep the threads or agents of one Node apart, give the act a scope: CallContext::act.
//
// Invariants:
//   I1  At most one act runs on a key.
//   I2  An act whose stream reported lease_lost writes nothing, unless that error has
//       Changed::unknown: then an earlier end_act got no response from a quorum.
//   I3  An act that was acquired and never ended appears in `unfinished` of the next act.
//
// Values, thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/lock.hpp>
#include <starling/request.hpp>
#include <starling/state.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

namespace starling {

struct ActOptions {
    std::string agent{};
    std::string what{};  // for people; at most 256 bytes
    std::string trace{};
    std::chrono::nanoseconds wait = std::chrono::seconds(30);    // for another act to end
    std::chrono::nanoseconds timeout = std::chrono::seconds(4);  // for a quorum to respond

    // A map of the fields that the act intends to replace. The act is refused if another agent owns
    // one of them. They are not written: pass them to end_act.
    Value fields{};

    std::string id{};  // unique, at most 200 bytes; empty: the node generates one

    // Resumes the act that has this `id` and fencing token, within 5 s after a restart of the node.
    std::uint64_t fence = 0;
};

struct ActState {
    LockPhase phase{};
    std::string id{};
    std::uint64_t fence = 0;  // a fencing token, which increases with each act on the key
    std::chrono::nanoseconds remaining{};  // how long the caller may rely on the act

    // These are set when the act is acquired, and when the policy refuses it.
    Value record{};                 // null if the key has no value
    std::vector<Act> unfinished{};  // interrupted acts, whose external effects may have happened
    Value owners{};  // a map from fields to the agents that own them; "" is the whole record

    // Why it was refused: not_applied (Error::agent runs another act), deferred or not_owner.
    Error refusal{};

    std::string traceparent{};  // the cause of the calls that are made during the act (trace.hpp)

    [[nodiscard]] bool won() const { return phase == LockPhase::acquired; }
};

struct ActEnd {
    Value changes{};      // a map of fields to replace, or null; a null field is removed
    bool merge = false;   // the changes are a JSON merge patch, which also merges nested maps
    bool failed = false;  // nothing happened: write no changes and leave no unfinished act
    std::chrono::nanoseconds timeout = std::chrono::seconds(4);

    // An idempotency key of the changes. A later act on the key with this one ends without writing
    // its own: within an hour, or in any later try of a task's step.
    std::string write_id{};
};

namespace calls {

// Waits until no other act runs on the key, checks the policy and reads the record. The act lasts
// until end_act, or until the stream ends. Errors: key_not_strict, act_malformed, no_quorum,
// lease_lost.
[[nodiscard]] STARLING_EXPORT Stream<ActState> act(const std::string& key,
                                                   const ActOptions& options = {});

// Writes the changes and ends the act. It is idempotent, so repeat it after no_quorum or an unknown
// outcome. Errors: lease_lost; conflict, if a write other than the act's own changed one of these
// fields meanwhile. A transaction is never the act's own.
[[nodiscard]] STARLING_EXPORT Request<Written> end_act(const std::string& key,
                                                       const std::string& id,
                                                       const ActEnd& end = {});

}  // namespace calls
}  // namespace starling
