#include "node/services/agreement/agreement_answers.hpp"

#include "base/mutant.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"

#include <algorithm>
#include <array>
#include <string_view>

namespace starling::node {
namespace {

using quorum::Outcome;
using quorum::Reason;

// The key of a feature's value is a hash that means nothing to the client that gets the message.
std::string subject_of_error(const std::string& name) {
    return name.starts_with(feature_value_prefix) ? "" : name + ": ";
}

Error quorum_error(const std::string& name, Outcome outcome, const quorum::Registers& registers) {
    const bool sent = outcome == Outcome::unknown;
    const Changed changed = sent ? Changed::unknown : Changed::no;
    const std::string reachable = subject_of_error(name) + std::to_string(registers.able()) +
                                  " of " + std::to_string(registers.voters()) +
                                  " voters are reachable, ";
    const std::string needed = std::to_string(registers.needed());
    if (registers.able() >= registers.needed()) {
        return {ErrorCode::no_quorum, "no_quorum",
                reachable + "but fewer than " + needed + " responded in time",
                "retry with a longer timeout; starling doctor checks the links and disks", changed};
    }
    const char* hint =
        registers.needs_recovery()
            ? "too many voters lost or restored their disks: run starling mesh recover"
            : "check starling members, and retry when a quorum of voters is online; if they are "
              "lost for good, run starling mesh recover";
    return {ErrorCode::no_quorum, "no_quorum", reachable + needed + " are needed", hint, changed};
}

// Why nothing can be shown, and what to do.
struct Refusal {
    Reason reason{};
    ErrorCode code{};
    const char* cause = "";
    const char* hint = "";
};

constexpr auto refusals = std::to_array<Refusal>({
    {Reason::wrong_content, ErrorCode::invalid,
     "the name is in use by a different kind of object: a register, a lease or a decision",
     "use another name"},
    {Reason::table_full, ErrorCode::overloaded,
     "the voters have no space for a new or larger value",
     "starling doctor shows what fills it; raise storage.registers in the policy"},
    {Reason::overloaded, ErrorCode::overloaded, "too many requests are waiting for the voters",
     "wait, then retry"},
    {Reason::deadline, ErrorCode::unknown, "the voters did not respond in time",
     "retry with a longer --timeout"},
    {Reason::expired, ErrorCode::unknown,
     "the operation is too old for its outcome to be looked up",
     "read the register, then retry if needed"},
    {Reason::bad_name, ErrorCode::invalid, "invalid name: expected 1 to 256 bytes",
     "use a name of that length"},
    {Reason::too_large, ErrorCode::invalid, "the value exceeds 64 KiB",
     "store the data elsewhere and save a reference to it"},
    {Reason::not_found, ErrorCode::not_found, "there is no decision with this name",
     "starling decide ls --all lists the decisions of the last 400 days"},
    {Reason::not_elector, ErrorCode::invalid,
     "neither this node nor the agent is an elector of the decision",
     "vote as an elector with --as, or through an elector node with --node"},
    {Reason::no_such_option, ErrorCode::invalid, "the decision has no such option",
     "starling decide show lists them"},
    {Reason::invalid, ErrorCode::invalid, "a duration, a string or a list exceeds its limit",
     "a lease lasts 100ms to 1h; a decision lasts at most 24h and has at most 16 options and 64 "
     "electors; agent names and reasons have at most 256 bytes"},
});

}  // namespace

RegisterOutcome outcome_of(Outcome outcome) {
    switch (outcome) {
        case Outcome::applied:
            return RegisterOutcome::applied;
        case Outcome::not_applied:
            return RegisterOutcome::not_applied;
        case Outcome::unknown:
            return RegisterOutcome::unknown;
    }
    return RegisterOutcome::unknown;
}

bool shows_contents(const quorum::CallEnded& ended) {
    if (ended.outcome != Outcome::not_applied) return true;
    switch (ended.reason) {
        case Reason::none:
        case Reason::version_mismatch:
        case Reason::cancelled:
        case Reason::held:
        case Reason::not_holder:
        case Reason::closed:
        case Reason::already_voted:
        case Reason::exists:
            return true;
        case Reason::wrong_content:
        case Reason::no_quorum:
        case Reason::deadline:
        case Reason::overloaded:
        case Reason::table_full:
        case Reason::expired:
        case Reason::bad_name:
        case Reason::too_large:
        case Reason::invalid:
        case Reason::not_found:
        case Reason::not_elector:
        case Reason::no_such_option:
            return false;
        case Reason::condition_false:
        case Reason::deferred:
        case Reason::not_owner:
        case Reason::act_over:
        case Reason::broken_contract:
            return true;
    }
    return false;
}

LeaseAnswer lease_answer(const quorum::CallEnded& ended, const NodeId& self, BootTime now) {
    LeaseAnswer answer;
    Lease& shown = answer.lease;
    shown.outcome = outcome_of(ended.outcome);
    if (const auto* lease = std::get_if<quorum::Lease>(&ended.snapshot.contents)) {
        shown.held = !lease->released;
        shown.node = detail::text_or_nothing(lease->holder.node);
        shown.holder = lease->holder.agent;
        shown.fence = lease->fence;
        shown.term = lease->term;
        if (!lease->holder.session.is_zero()) shown.session = lease->holder.session.hex();
        answer.boot = lease->holder.boot;
        // Of two programs of one node, only that which the answer gave the lease has it.
        const bool has_it = STARLING_MUTANT(181, ended.outcome == Outcome::applied, true);
        shown.mine = has_it && shown.held && lease->holder.node == self && ended.valid_until > now;
    }
    if (shown.mine) answer.until = Duration(ended.valid_until->time_since_epoch());
    return answer;
}

bool may_pass(Reason reason) {
    return reason == Reason::no_quorum || reason == Reason::deadline ||
           reason == Reason::overloaded || reason == Reason::table_full;
}

Result<quorum::SessionId> session_of(const std::string& text) {
    if (text.empty()) return quorum::SessionId{};
    const auto session = quorum::SessionId::from_hex(text);
    if (session && !session->is_zero()) return *session;
    return failure(ErrorCode::invalid, "session_malformed", "invalid session id",
                   "pass 32 random hexadecimal digits");
}

std::optional<Error> fault_in_term(const std::string& lease, Duration term) {
    if (quorum::is_term(term)) return std::nullopt;
    const auto ms = std::chrono::floor<std::chrono::milliseconds>(term).count();
    return Error{ErrorCode::invalid, "invalid",
                 "invalid duration of lease '" + lease + "': " + std::to_string(ms) +
                     " ms, expected 100 ms to 1 h",
                 "pass a term in that range, such as --term 10s", Changed::no};
}

Error error_of(Reason reason, Outcome outcome, const std::string& name,
               const quorum::Registers& registers) {
    if (reason == Reason::no_quorum) return quorum_error(name, outcome, registers);
    const auto* found = std::ranges::find(refusals, reason, &Refusal::reason);
    const Refusal& why = found == refusals.end() ? refusals.back() : *found;
    const std::string_view word =
        reason == Reason::deadline ? "timed_out" : quorum::name_of(reason);
    const bool is_open = (why.code == ErrorCode::unknown && reason != Reason::deadline) ||
                         (reason == Reason::table_full && outcome == Outcome::unknown);
    return {why.code, std::string(word), subject_of_error(name) + why.cause, why.hint,
            is_open ? Changed::unknown : Changed::no};
}

}  // namespace starling::node
