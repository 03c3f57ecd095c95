// Strict keys: the errors of writes that the voters refused or did not decide.
#include "node/services/agreement/agreement_answers.hpp"
#include "node/services/state/state_values.hpp"
#include "node/services/state/strict_keys.hpp"

#include <algorithm>

namespace starling::node {
namespace {

using quorum::Outcome;
using quorum::Reason;

// Nothing unless the edit is the end of an act that would overwrite a change that is not its own.
std::optional<Error> act_conflict(const quorum::Snapshot& snapshot, const quorum::Edit& edit) {
    const Bytes* bytes = std::get_if<Bytes>(&snapshot.contents);
    const auto record = bytes == nullptr ? std::nullopt : quorum::Record::without_value(*bytes);
    const auto field = record ? quorum::overwritten_field(*record, edit) : std::nullopt;
    if (!field) return std::nullopt;
    const std::string what = field->empty() ? "the record" : "the field '" + *field + "'";
    return Error{
        ErrorCode::conflict, "conflict",
        "'" + edit.key + "': another agent, another process or a transaction changed " + what +
            " during the act; the act wrote nothing and stays unfinished",
        "begin a new act and decide again; starling history " + edit.key + " shows who changed it",
        Changed::no};
}

}  // namespace

Error conflict_about(const std::string& key, const std::vector<crdt::View>& views, WallTime now) {
    const auto newest =
        std::ranges::max_element(views, {}, [](const crdt::View& view) { return view.time; });
    std::string what = "'" + key + "' has no value on this node";
    if (newest != views.end()) {
        const auto& [agent, reason, trace] = newest->author;
        const auto age =
            std::chrono::duration_cast<std::chrono::milliseconds>(age_of(newest->time, now));
        what = "'" + key + "' was written" + (agent.empty() ? "" : " by " + agent) + " " +
               std::to_string(age.count()) + " ms ago" +
               (reason.empty() ? "" : " (" + reason + ")") + ": " + version_text(*newest);
    }
    return {ErrorCode::conflict, "conflict", what, "read the current value, then retry if needed",
            Changed::no};
}

Error condition_false(const std::string& key, const std::vector<crdt::View>& views, WallTime now) {
    Error error = conflict_about(key, views, now);
    error.name = "condition_false";
    error.message = "the condition is false; " + error.message;
    return error;
}

// What the rules say, from what stood there when they were asked.
Error StrictKeys::refusal_by_rules(const Told& told) const {
    if (auto fault = rules_.foreign_agent(told.agent, store_.origin().node)) return *fault;
    const std::string key = "'" + told.key + "'";
    const Bytes* stands = std::get_if<Bytes>(&told.ended.snapshot.contents);
    const auto record = stands == nullptr ? std::nullopt : quorum::Record::from(*stands);
    const Value value = record ? record->value : Value();
    Error error{ErrorCode::conflict, std::string(quorum::name_of(told.ended.reason)),
                key + ": the policy rejects the write", "starling policy show", Changed::no};
    if (told.ended.reason == Reason::deferred) {
        const auto* rule = rules_.policy().deferral(told.key, told.agent, value);
        if (rule == nullptr) return error;  // they changed meanwhile
        error.message = key + ": the policy gives priority to " + rule->to + " while " + rule->text;
        error.hint = "retry when that no longer holds: starling watch " + told.key;
        error.agent = rule->to;
        error.rule = rule->text;
    } else if (told.ended.reason == Reason::broken_contract) {
        const auto after = told.edit ? quorum::value_after(value, *told.edit) : Value();
        error.message = key + ": the node that validates the write does not have its contract yet";
        error.hint = "try again";
        return rules_.fault_in(Governed::records, told.key, after).value_or(error);
    } else if (told.edit) {
        const auto foreign = rules_.policy().foreign_change(
            told.key, told.agent, value, quorum::value_intended(value, *told.edit));
        if (!foreign) return error;
        const auto& [field, owner] = *foreign;
        error.message = key + ": " + (field.empty() ? "it" : field) + " belongs to " + owner;
        error.hint = "ask " + owner + " to change it";
        error.agent = owner;
        error.rule = field;
    }
    return error;
}

Error StrictKeys::error_of(const Told& told, const Turn& turn) {
    const Reason reason = told.ended.reason;
    if (reason == Reason::deferred || reason == Reason::not_owner ||
        reason == Reason::broken_contract) {
        return refusal_by_rules(told);
    }
    if (reason == Reason::act_over) {
        return {ErrorCode::conflict, "act_over",
                "'" + told.key +
                    "': this act is not running: it never began, has already ended, or was "
                    "superseded by another act",
                "read the record, then begin again", Changed::no};
    }
    if (told.ended.outcome == Outcome::unknown && reason != Reason::no_quorum &&
        reason != Reason::table_full) {
        return {ErrorCode::unknown, "unknown",
                "it is not known whether '" + told.key + "' was changed",
                "repeat the write under the same id, or read the key", Changed::unknown};
    }
    const Bytes* stands = std::get_if<Bytes>(&told.ended.snapshot.contents);
    const bool acts = told.edit && told.edit->step != quorum::ActStep::none;
    if (reason == Reason::invalid && acts && (stands == nullptr || quorum::Record::from(*stands))) {
        return {ErrorCode::invalid, "type_mismatch",
                "cannot set a field of '" + told.key + "': its value is not a map",
                "store a map under the key first", Changed::no};
    }
    if (reason == Reason::invalid) {
        return {ErrorCode::invalid, "wrong_content",
                "'" + told.key + "': the register of this name does not hold a strict key",
                "use another key", Changed::no};
    }
    if (reason == Reason::too_large) {
        return {ErrorCode::invalid, "too_large",
                "'" + told.key +
                    "': after this write the value, its author and its acts would take "
                    "more than 64 KiB",
                "store the data elsewhere and save a reference to it", Changed::no};
    }
    const bool conflicts = reason == Reason::version_mismatch ||
                           reason == Reason::condition_false || reason == Reason::cancelled;
    if (!conflicts) {
        return node::error_of(reason, told.ended.outcome, told.key, quorum_.registers());
    }
    if (told.edit) {
        if (auto error = act_conflict(told.ended.snapshot, *told.edit)) return *error;
    }
    const auto views = store_.read(told.key, turn.out, wall_ms(turn.now.mesh_time()));
    return reason == Reason::condition_false
               ? condition_false(told.key, views, turn.now.mesh_time())
               : conflict_about(told.key, views, turn.now.mesh_time());
}

}  // namespace starling::node
