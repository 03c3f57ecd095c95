#include "node/services/tokens/call_check.hpp"

#include "base/characters.hpp"
#include "base/hash.hpp"
#include "base/limits.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/token_grant.hpp"
#include <starling/claim.hpp>

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::string_view write_scope = "write:";
constexpr std::string_view act_leases = "act/";
constexpr std::string_view claim_leases = "claim/";
constexpr std::string_view task_lock_leases = "starling/task-lock/";

std::string shown_in_refusal(std::string_view name) {
    return "'" + printable(name.substr(0, limits::name_bytes)) + "'";
}

}  // namespace

Error foreign_to_token(const std::string& agent, const std::string& what) {
    return {ErrorCode::invalid, "agent_mismatch",
            "the token is for the agent " + agent + ", but " + printable(what.substr(0, 600)) +
                " belongs to another agent",
            "use the token of that agent, or an admin token", Changed::no};
}

void CallCheck::refuse(Error error) {
    if (!refusal_) refusal_ = std::move(error);
}

void CallCheck::needs(Scopes scopes, std::string_view what) {
    if (auto missing = missing_scope(token_, scopes, what)) refuse(std::move(*missing));
}

void CallCheck::acts_as(std::string& name) {
    if (!name.empty() && name != agent()) {
        refuse({ErrorCode::invalid, "agent_mismatch",
                "the token is for the agent " + agent() + ", but the request names " +
                    shown_in_refusal(name),
                "name the token's agent or none, or use a token of that agent", Changed::no});
    }
    name = agent();
}

void CallCheck::begins_session(std::string& session) const {
    if (!session.empty()) names_session(session);
}

void CallCheck::names_session(std::string& session) const {
    const Hash256 hash = Hasher("starling/v1/token-session").add(agent()).finish();
    const std::string suffix = "." + hash.hex().substr(0, 16);
    if (!session.ends_with(suffix)) session += suffix;
}

// A prefix covers a reserved key only if it is reserved itself.
bool CallCheck::covers(std::string_view key) const {
    return std::ranges::any_of(token_.allow, [&](std::string_view word) {
        if (scope_of(word) != scope::write) return false;
        const std::string_view prefix = word.substr(std::min(word.size(), write_scope.size()));
        return key.starts_with(prefix) &&
               (!key.starts_with(reserved_prefix) || prefix.starts_with(reserved_prefix));
    });
}

void CallCheck::reads(std::string_view key) {
    // A question's record holds the values that it cites, which may be those of reserved keys.
    if (covers(key) && !key.starts_with(question_scope_prefix)) return;
    const bool is_open = !key.starts_with(reserved_prefix) || key == policy_scope_prefix ||
                         key == claims_key || key.starts_with(contract_scope_prefix);
    needs(is_open ? scope::read : scope::admin, "reading " + shown_in_refusal(key));
}

void CallCheck::writes(std::string_view key) {
    if (is_admin() || covers(key)) return;
    refuse(scope_refusal(token_, "write with a prefix of it", "changing " + shown_in_refusal(key)));
}

void CallCheck::reads_lease(std::string_view name) {
    if (name.starts_with(claim_leases)) return needs(scope::read | scope::work, "a claim");
    if (name.starts_with(task_lock_leases)) return reads(name.substr(task_lock_leases.size()));
    reads(name.starts_with(act_leases) ? name.substr(act_leases.size()) : name);
}

void CallCheck::writes_lease(std::string_view name) {
    if (name.starts_with(claim_leases)) return needs(scope::work, "a claim");
    if (name.starts_with(task_lock_leases)) {
        needs(scope::work, "the lease of a task's lock");
        return writes(name.substr(task_lock_leases.size()));
    }
    const std::string_view key =
        name.starts_with(act_leases) ? name.substr(act_leases.size()) : name;
    if (key.starts_with(reserved_prefix)) return needs(scope::admin, "a reserved lease");
    writes(key);
}

void CallCheck::presents(Handle handle) {
    if (!is_admin() && !handle.id.empty()) handles_.push_back(std::move(handle));
}

bool CallCheck::allows(ByteView request) const {
    Decoder decoder;
    return check_call(token_, decoder, request).has_value();
}

Result<CheckedCall> CallCheck::result(Bytes request) {
    if (refusal_) return tl::unexpected(*refusal_);
    return CheckedCall{std::move(request), std::move(handles_)};
}

}  // namespace starling::node
