// The rights of an access token over each call: its scopes, its write prefixes and its agent name.
//
//   call ──check_call──> refusal
//                   └──> the call with the token's agent, and the handles that it presents
//
// A handle names something that belongs to one agent, such as a running task or a lease. Only the
// services know its owner, so node/core/token_requests.cpp checks the handles.
//
// Invariants:
//   I1  A call without a row (rights_table.hpp) needs the scope admin.
//   I2  A field that names the acting agent is empty or the token's agent, and becomes the latter.
//       This also holds for an admin token.
//   I3  A session gets a suffix that depends on the agent, so no token can name another's session.
//   I4  No scope but admin reads or writes under starling/, except for the policy, contracts,
//       claims (to read) and the token's own messages.
//   I5  What a service does for a client passes the rule of the call that does it directly. A rule
//       names such calls with on_behalf(), because stored work outlives the token. A call that
//       arises while the client waits comes here through ServiceCalls::ask_for(), and a response
//       loses the parts that the token could not request (response_rights.hpp).
//
// Errors: scope_missing, agent_mismatch, call_malformed. Pure functions, thread safe.
#pragma once

#include "node/calls/tokens.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace starling::node {

struct Handle {
    enum class Kind : std::uint8_t {
        // This node knows their owners.
        award,  // `detail` is its epoch
        running_task,
        bid_request,
        delivery,
        consumer,
        mail_delivery,
        consultation,
        computation,
        // These need a lookup, in which other nodes may take part.
        lease,          // whoever holds it
        lease_fence,    // its holder with the fencing token `fence`
        lease_session,  // its holder with the session `detail`
        offered_task,
        owned_task,  // the agent that last recorded for it
        question,
        message,  // to the agent `detail`, if that is not empty
        ballot,   // in the decision `id`
    };

    Kind kind{};
    std::string id;
    std::string detail{};
    std::uint64_t fence = 0;
    Duration timeout = std::chrono::seconds{4};
};

struct UnfilteredResponse {
    CallId call;
    ByteView body;
    bool is_last = true;
};

// Answers the call with the part of the response that the token may read.
using ResponseFilter = void (*)(const TokenInfo& token, Decoder& decoder,
                                const UnfilteredResponse& response, Effects& out);

struct CheckedCall {
    Bytes request;
    std::vector<Handle> handles{};
    ResponseFilter filter = nullptr;
};

[[nodiscard]] Result<CheckedCall> check_call(const TokenInfo& token, Decoder& decoder,
                                             ByteView request);

// The error agent_mismatch. `what` belongs to another agent than the token's.
[[nodiscard]] Error foreign_to_token(const std::string& agent, const std::string& what);

}  // namespace starling::node
