// The cause of a client's call, and the steps that are known only from a call's response.
//
// Calls with a `trace` field take their cause along in it, and their services record the steps. A
// call about a reservation, register, claim or proposal has no such field, and may be answered in
// many places. So is a cancellation, and the reading of a message. Their step is recorded here,
// when the first response is a success.
//
// Invariants:
//   I1  A call whose client has left before the response has no step.
//
// Not thread safe.
#pragma once

#include "features/causes/calls.hpp"
#include "features/claims/calls.hpp"
#include "node/calls/agreement.hpp"
#include "node/calls/limits.hpp"
#include "node/calls/locks.hpp"
#include "node/calls/mail.hpp"
#include "node/calls/state.hpp"
#include "node/calls/work.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/cause_log.hpp"

#include <concepts>
#include <functional>
#include <map>

namespace starling::node {

template <class Ask, class... Asks>
concept OneOfAsks = (std::same_as<Ask, Asks> || ...);

template <class Ask>
void adopt_cause(Ask& ask, const Turn& turn) {
    std::string& trace = ask.trace_field();
    if constexpr (std::same_as<Ask, TraceBeginAsk>) {
        if (trace.empty()) trace = traceparent_of(cause_of_call(turn));
    } else {
        adopt_cause_of_call(trace, turn);
    }
}

class CallSteps {
public:
    explicit CallSteps(CauseLog& causes) : causes_(causes) {}

    void expect(CallId call, const ReserveAsk& ask, const Turn& turn);
    void expect(CallId call, const SettleAsk& ask, const Turn& turn);
    void expect(CallId call, const TaskCancelAsk& ask, const Turn& turn);
    void expect(CallId call, const DecideProposeAsk& ask, const Turn& turn);
    void expect(CallId call, const DecideVoteAsk& ask, const Turn& turn);
    void expect(CallId call, const RegisterCasAsk& ask, const Turn& turn);
    void expect(CallId call, const ClaimAsk& ask, const Turn& turn);
    void expect(CallId call, const ClaimAddAsk& ask, const Turn& turn);
    void expect(CallId call, const ClaimEndAsk& ask, const Turn& turn);
    void expect(CallId call, const MailReadAsk& ask, const Turn& turn);

    // Returns whether it has seen a response that it expected.
    bool on_answers(const Effects& out, Moment now);

    void on_call_ended(CallId call) { expected_.erase(call); }

private:
    // `record` gets the response, and a step that has the call's cause and agent.
    template <class Ask, class Record>
    void on_success(CallId call, std::string_view agent, const Turn& turn, Record record);

    CauseLog& causes_;
    Decoder decoder_;
    std::map<CallId, std::function<void(ByteView response, Moment now)>> expected_;
};

}  // namespace starling::node
