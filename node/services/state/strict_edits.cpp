#include "node/services/state/strict_edits.hpp"

#include "base/condition.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/undecodable.hpp"
#include "node/services/state/expiry.hpp"

#include <algorithm>
#include <charconv>

namespace starling::node {
namespace {

constexpr std::size_t act_id_max = 200;

std::optional<std::uint64_t> version_in(const std::string& text) {
    if (text.empty()) return 0;
    std::uint64_t version = 0;
    const char* last = text.data() + text.size();
    const auto [end, error] = std::from_chars(text.data(), last, version);
    if (error != std::errc() || end != last) return std::nullopt;
    return version;
}

Error refused_edit(std::string name, std::string message, std::string hint) {
    return {ErrorCode::invalid, std::move(name), std::move(message), std::move(hint), Changed::no};
}

// The voters keep the deadline for a patch or an act, but they cannot tell that a put is derived.
std::uint64_t strict_deadline(const WriteStep& step, crdt::Store& store, const StandingRules& rules,
                              const Turn& turn) {
    const std::uint64_t deadline = deadline_of(step, rules.policy(), turn.now.mesh_time());
    const bool replaces = step.action == WriteAction::put && !step.derived;
    if (step.ttl || replaces || (deadline == 0 && !step.derived)) return deadline;
    const auto views = store.read(step.key, turn.out, wall_ms(turn.now.mesh_time()));
    return std::max(deadline, views.empty() ? 0 : views.back().expires_ms);
}

}  // namespace

quorum::ActStep act_step_of(WriteAction action) {
    if (action == WriteAction::begin) return quorum::ActStep::begin;
    if (action == WriteAction::end) return quorum::ActStep::end;
    return action == WriteAction::fail ? quorum::ActStep::fail : quorum::ActStep::none;
}

std::optional<Error> fault_in_strict_step(const WriteStep& step) {
    const bool acts = act_step_of(step.action) != quorum::ActStep::none;
    const bool is_plain = step.action == WriteAction::put || step.action == WriteAction::patch ||
                          step.action == WriteAction::erase;
    if (!acts && !is_plain) {
        return refused_edit(
            "strict_key",
            "'" + step.key +
                "' is a strict key: it holds one value, and cannot be a counter or a set",
            "change its value with an update or an act");
    }
    if (acts && (step.act.empty() || step.act.size() > act_id_max)) {
        return refused_edit("act_malformed",
                            "invalid act id: " + std::to_string(step.act.size()) +
                                " bytes, expected 1 to " + std::to_string(act_id_max),
                            "pass the same id to begin and end");
    }
    if (step.if_version == undecodable_version && step.key.starts_with(group_prefix)) {
        return record_undecodable(step.key);
    }
    if (step.if_version && !version_in(*step.if_version)) {
        return refused_edit("version_malformed",
                            "'" + *step.if_version + "' is not a valid strict key version",
                            "use the version that starling get prints");
    }
    if (!step.condition) return std::nullopt;
    const auto condition = Condition::parse(*step.condition);
    return condition ? std::nullopt : std::optional(condition.error());
}

Error strict_key_in_batch(const std::string& key) {
    return refused_edit(
        "strict_key",
        "'" + key +
            "' is a strict key: it holds one value, and cannot be written together with other keys",
        "write each strict key separately, or use a transaction");
}

quorum::Edit strict_edit_of(const WriteStep& step, const WriteOptions& options, crdt::Store& store,
                            const StandingRules& rules, const Turn& turn) {
    const quorum::ActStep act = act_step_of(step.action);
    const bool merges = step.action == WriteAction::patch || act != quorum::ActStep::none;
    quorum::Edit edit{.condition = step.condition.value_or(""),
                      .merges = merges && !step.replace,
                      .step = act,
                      .act = step.act,
                      .began_ms = wall_ms(turn.now.mesh_time()),
                      .key = step.key,
                      .agent = options.agent,
                      .waited = std::max<Duration>(options.waited, Duration{}),
                      .node = store.origin().node,
                      .rules = &rules};
    if (step.if_version) edit.expected = version_in(*step.if_version);
    if (step.action != WriteAction::erase && !step.only_checks) {
        edit.next = {step.value, options.agent, options.reason, options.trace, options.id};
        edit.next->expires_ms = strict_deadline(step, store, rules, turn);
    }
    return edit;
}

}  // namespace starling::node
