#include "node/services/state/state_operations.hpp"

#include "base/blob_ref.hpp"
#include "base/condition.hpp"
#include "base/merge_patch.hpp"
#include "base/value_codec.hpp"
#include "crdt/stamped_id.hpp"
#include "node/kit/public_values.hpp"
#include "node/policy/conflicts.hpp"
#include "node/services/state/state_values.hpp"
#include "node/services/state/strict_keys.hpp"

#include <algorithm>

namespace starling::node {
namespace {

// A value that is set over the version that was read is an update, too.
bool changes_fields(const WriteStep& step) {
    const bool sets = step.action == WriteAction::put && step.type == KeyType::last_writer;
    return step.action == WriteAction::patch || (sets && step.if_version);
}

// A patch writes each field that it names, also if the field has that value already. This makes
// such fields differ from the patch, so that they get its stamp.
Value without_named_values(const Value& value, const Value& patch) {
    const auto* named = patch.as<Value::Map>();
    if (named == nullptr) return value == patch ? Value() : value;
    const auto* stored = value.as<Value::Map>();
    if (stored == nullptr) return value;
    Value::Map fields = *stored;
    for (const auto& [name, change] : *named) {
        const auto field = fields.find(name);
        if (field != fields.end()) field->second = without_named_values(field->second, change);
    }
    return fields;
}

// The bytes that a patch or an update makes of `view`, which is null for an absent key.
Bytes changed_value(const WriteStep& step, const crdt::View* view, const Value& here,
                    const Value& next, const StepSetting& setting) {
    const bool is_tested = step.if_version || step.condition;
    const bool is_patch = step.action == WriteAction::patch;
    if (is_tested && view == nullptr && !is_patch && !step.derived && !BlobRef::from_value(next)) {
        // Two creations of one key conflict as wholes.
        return crdt::Ancestry{.tested = crdt::ShortDot::of(setting.dot)}.behind(next);
    }
    std::optional<crdt::View> before;
    if (view == nullptr && !setting.tombstone.empty()) {
        // The new value descends from the delete, so a concurrent patch brings back no old field.
        const ByteView emptied = crdt::emptied_in(setting.tombstone);
        if (has_trailer(emptied)) before.emplace().value = copy_of(emptied);
    } else if (view != nullptr && is_patch) {
        if (const Value cleared = without_named_values(here, step.value); cleared != here)
            before.emplace(*view).value = crdt::Ancestry::in(view->value).behind(cleared);
    }
    return changed_fields(before ? &*before : view, next, setting.dot, is_tested);
}

}  // namespace

crdt::Operation operation_of(const WriteStep& step) {
    switch (step.action) {
        case WriteAction::put:
            return crdt::Operation::assign(step.key, value_bytes(step.value), type_of(step.type));
        case WriteAction::erase:
            return crdt::Operation::clear(step.key);
        case WriteAction::add:
            return crdt::Operation::increment(step.key, step.amount);
        case WriteAction::insert:
            return crdt::Operation::insert(step.key, value_bytes(step.value));
        case WriteAction::remove:
            return crdt::Operation::erase(step.key, value_bytes(step.value));
        case WriteAction::patch:
        case WriteAction::begin:
        case WriteAction::end:
        case WriteAction::fail:
            return crdt::Operation::assign(step.key, value_bytes(step.value));
        case WriteAction::publish:
            return crdt::Operation::publish(step.key, value_bytes(step.value));
    }
    return crdt::Operation::clear(step.key);
}

std::string stamped_id(const std::string& id, std::span<const WriteStep> steps) {
    if (id.empty()) return id;
    Hasher request("starling/v1/write-request");
    for (const WriteStep& step : steps) {
        request.add(static_cast<std::uint64_t>(step.action))
            .add(static_cast<std::uint64_t>(step.derived || step.replace ? 1 : step.amount))
            .add(std::string_view(step.act))
            .add(value_bytes(step.derived ? Value() : step.value));
        if (step.ttl) request.add(static_cast<std::uint64_t>(step.ttl->count()));
    }
    return crdt::stamped(id, request.finish());
}

void hold_id_of(const std::string& id, std::span<const WriteStep> steps, const WriteHooks& hooks,
                const Turn& turn) {
    if (id.empty() || turn.context == nullptr || turn.context->traceparent.empty()) return;
    // The name of a write depends neither on its values nor on its stamp, and only the id of a
    // write of keys has a stamp.
    std::vector<crdt::Operation> keys;
    bool has_stamp = false;
    for (const WriteStep& step : steps) {
        keys.push_back(crdt::Operation::publish(step.key, {}));
        has_stamp = has_stamp || step.action != WriteAction::publish;
    }
    hooks.hold_id(crdt::IdentifiedWrite::of(has_stamp ? crdt::stamped(id, {}) : id, keys), turn);
}

bool reads_its_key(const WriteStep& step) {
    return step.condition || step.derived || changes_fields(step);
}

Result<crdt::Operation> operation_on(const WriteStep& step, const std::vector<crdt::View>& views,
                                     std::span<const crdt::Operation> earlier,
                                     const StepSetting& setting) {
    StepSetting own = setting;
    const auto found = std::ranges::find(views, crdt::Type::lww, &crdt::View::type);
    const crdt::View* view = found == views.end() ? nullptr : &*found;
    crdt::View made;  // I1
    made.version = setting.dot;
    for (const crdt::Operation& each : earlier) {
        if (each.key != step.key) continue;
        // A resolution deletes the key's other types first.
        const bool is_plain = each.type == crdt::Type::any || each.type == crdt::Type::lww;
        if (each.verb == crdt::Verb::clear && is_plain) {
            view = nullptr;
            own.tombstone = each.value;
        }
        if (each.verb != crdt::Verb::assign) continue;
        made.value = each.value;
        made.expires_ms = each.expires_ms;
        view = &made;
    }
    const Value here = view == nullptr ? Value() : detail::unpacked(view->value);
    const bool replaces =
        step.action != WriteAction::patch || step.value.as<Value::Map>() == nullptr;
    const bool tests_value = step.condition && *step.condition != impossible_condition;
    if (BlobRef::from_value(here) && (tests_value || !replaces)) {
        return failure(ErrorCode::invalid, "value_too_long",
                       step.key +
                           ": a patch or a condition needs a value of at most 64 KiB, but "
                           "the key holds a larger one",
                       "read the value, and set the changed one with if_version");
    }
    if (step.condition) {
        const auto condition = Condition::parse(*step.condition);
        if (!condition) return tl::unexpected(condition.error());
        if (!condition->holds(here))
            return tl::unexpected(condition_false(step.key, views, setting.now));
    }
    const bool keeps_deadline = step.action == WriteAction::patch || step.derived;
    const auto with_deadline = [&](crdt::Operation operation) {
        if (keeps_deadline && view != nullptr) operation.expires_ms = view->expires_ms;
        return operation;
    };
    if (!changes_fields(step)) return with_deadline(operation_of(step));
    const Value next = step.action == WriteAction::patch ? merged(here, step.value) : step.value;
    if (const auto fault = detail::fault_in(next)) return tl::unexpected(*fault);
    return with_deadline(
        crdt::Operation::assign(step.key, changed_value(step, view, here, next, own)));
}

}  // namespace starling::node
