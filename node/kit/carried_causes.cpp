#include "node/kit/carried_causes.hpp"

#include "base/blob_ref.hpp"
#include "base/json_numbers.hpp"
#include "node/kit/key_records.hpp"
#include "node/kit/reserved.hpp"
#include "quorum/record.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::size_t carried_bytes = 55;
constexpr std::size_t carried_id_digits = 32;
constexpr std::size_t brief_value_bytes = 96;

bool is_carried(std::string_view text) {
    return text.size() == carried_bytes && (text[0] == 's' || text[0] == 'o') &&
           (text[1] == 'l' || text[1] == 'n') && text[2] == '-' && text[35] == '-';
}

std::string marked_trace(char role, std::string_view before, const Cause& cause) {
    const bool is_id = before.size() == carried_id_digits && is_lower_hex(before);
    const bool is_replaceable = before.empty() || is_id || is_carried(before);
    if (!is_replaceable || cause.step == 0 || cause.trace.is_zero()) return std::string(before);
    std::string text = traceparent_of(cause);
    text[0] = role;
    text[1] = before.empty() || before[1] == 'n' ? 'n' : 'l';
    return text;
}

// A version after 00 may append fields, and ff is invalid.
Cause cause_in_traceparent(std::string_view text) {
    if (text.size() < carried_bytes || text.starts_with("ff")) return {};
    if (text.size() > carried_bytes && (text.starts_with("00") || text[carried_bytes] != '-')) {
        return {};
    }
    if (!is_lower_hex(text.substr(0, 2)) || !is_lower_hex(text.substr(53, 2))) return {};
    const Cause cause = cause_in(text.substr(0, carried_bytes));
    return cause.step == 0 ? Cause{} : cause;
}

void append_in_brief(std::string& text, const Value& value) {
    const auto* map = value.as<Value::Map>();
    const auto* list = value.as<Value::List>();
    if (map == nullptr && list == nullptr) {
        const auto blob = BlobRef::from_value(value);
        text += blob ? std::to_string(blob->bytes) + " bytes" : json::in_short(value);
        return;
    }
    text += map != nullptr ? '{' : '[';
    const std::size_t start = text.size();
    const auto add = [&](const std::string* name, const Value& item) {
        if (text.size() > start) text += ", ";
        const bool has_room = text.size() < brief_value_bytes;
        if (has_room && name != nullptr) text.append(json::in_short(*name)).append(": ");
        if (has_room) append_in_brief(text, item);
        if (!has_room) text += "...";
        return has_room;
    };
    if (map != nullptr) {
        for (const auto& [name, item] : *map) {
            if (!add(&name, item)) break;
        }
    } else {
        for (const Value& item : *list) {
            if (!add(nullptr, item)) break;
        }
    }
    text += map != nullptr ? '}' : ']';
}

}  // namespace

Cause cause_of_call(const Turn& turn) {
    return turn.context == nullptr ? Cause{} : cause_in_traceparent(turn.context->traceparent);
}

std::string_view acting_agent(std::string_view named, const Turn& turn) {
    return named.empty() && turn.context != nullptr ? std::string_view(turn.context->agent) : named;
}

void adopt_cause_of_call(std::string& trace, const Turn& turn) {
    const Cause cause = cause_of_call(turn);
    if (cause.step == 0) return;
    const std::string_view id =
        std::string_view(turn.context->traceparent).substr(3, carried_id_digits);
    if (trace.empty() || trace == id) trace = carried_trace(id, cause);
}

std::string carried_trace(std::string_view before, const Cause& cause) {
    return marked_trace('s', before, cause);
}

std::string own_step_trace(std::string_view before, const Cause& own) {
    return marked_trace('o', before, own);
}

std::string plain_trace(std::string_view stored) {
    if (!is_carried(stored)) return std::string(stored);
    return stored[1] == 'n' ? std::string() : std::string(stored.substr(3, carried_id_digits));
}

Cause step_of_write(std::string_view stored, const crdt::Dot& dot) {
    if (is_carried(stored) && stored[0] == 'o') return cause_in(stored);
    return cause_after(stored, write_step_id(dot));
}

std::string parent_traceparent(std::string_view stored) {
    const Cause cause = cause_in(stored);
    return cause.step == 0 ? std::string() : traceparent_of(cause);
}

Cause step_of_conflict(const crdt::View& view) {
    StepId sum = 0;  // whatever the order of the siblings is
    for (const crdt::Sibling& each : view.siblings) sum += write_step_id(each.version);
    const crdt::Sibling& first =
        *std::ranges::min_element(view.siblings, {}, &crdt::Sibling::version);
    const Cause write = step_of_write(shown_trace(first.author.trace, 0).carried, first.version);
    return {write.trace, step_id(StepKind::conflict, std::string_view(view.key), sum)};
}

bool has_steps(std::string_view key) {
    return !key.starts_with(reserved_prefix) || key == quorum::rules_key ||
           key.starts_with(contract_prefix);
}

std::string value_in_brief(const Value& value) {
    std::string text;
    append_in_brief(text, value);
    return text;
}

}  // namespace starling::node
