#include "node/kit/public_values.hpp"

#include "base/encoded_value.hpp"
#include "base/limits.hpp"
#include "base/value_codec.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <string_view>

namespace starling::detail {
namespace {

std::optional<std::size_t> length_of(const Value& value) {
    if (const auto* text = value.as<std::string>()) return text->size();
    if (const auto* raw = value.as<Value::Bytes>()) return raw->size();
    return std::nullopt;
}

// Of a text the contents count against the limit, not how they are written.
std::size_t size_of(const Value& value, const Bytes& bytes) {
    return length_of(value).value_or(bytes.size());
}

template <class Number>
bool take_number(std::string_view& text, Number& number) {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc{}) return false;
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    return true;
}

bool take_dot(std::string_view& text) {
    if (!text.starts_with('.')) return false;
    text.remove_prefix(1);
    return true;
}

bool take_node(std::string_view& text, NodeId& node) {
    const auto parsed = NodeId::from_hex(text.substr(0, 2 * NodeId::size));
    if (!parsed) return false;
    node = *parsed;
    text.remove_prefix(2 * NodeId::size);
    return true;
}

constexpr std::size_t head_bytes = limits::encoded_value_bytes - limits::value_bytes;
constexpr std::size_t levels_max = limits::codec_depth - 1;  // it is written in a list of its own

// Whether more than `depth` lists and maps stand in each other.
bool is_deeper(const Value& value, std::size_t depth) {
    if (const ValueEncoding* encoding = encoding_of(value)) return encoding->extent.levels > depth;
    const auto* list = value.as<Value::List>();
    const auto* map = value.as<Value::Map>();
    if (list == nullptr && map == nullptr) return false;
    if (depth == 0) return true;
    const auto goes_on = [&](const Value& inner) { return is_deeper(inner, depth - 1); };
    if (list != nullptr) return std::any_of(list->begin(), list->end(), goes_on);
    return std::any_of(map->begin(), map->end(),
                       [&](const auto& entry) { return goes_on(entry.second); });
}

// As the decoder counts them: a map has two for each entry.
// NOLINTNEXTLINE(misc-no-recursion): the depth is checked before
std::size_t items_in(const Value& value) {
    if (const ValueEncoding* encoding = encoding_of(value)) return encoding->extent.items;
    std::size_t items = 1;
    if (const auto* list = value.as<Value::List>()) {
        for (const Value& inner : *list) items += items_in(inner);
    } else if (const auto* map = value.as<Value::Map>()) {
        for (const auto& [name, inner] : *map) items += 1 + items_in(inner);
    }
    return items;
}

constexpr std::size_t item_head_max = 9;  // bytes, in msgpack

// An upper bound of its encoding, which shows that most values fit without encoding them.
// NOLINTNEXTLINE(misc-no-recursion): the depth is checked before
std::size_t bytes_at_most(const Value& value) {
    if (const ValueEncoding* encoding = encoding_of(value))  // it must bound the items too
        return std::max(encoding->stored.size(), item_head_max * encoding->extent.items);
    std::size_t bytes = item_head_max + length_of(value).value_or(0);
    if (const auto* list = value.as<Value::List>()) {
        for (const Value& inner : *list) bytes += bytes_at_most(inner);
    } else if (const auto* map = value.as<Value::Map>()) {
        for (const auto& [name, inner] : *map)
            bytes += item_head_max + name.size() + bytes_at_most(inner);
    }
    return bytes;
}

}  // namespace

bool is_within(const Value& value, const Bytes& bytes, std::size_t most) {
    return size_of(value, bytes) <= most && bytes.size() <= most + head_bytes;
}

Result<Bytes> packed(const Value& value, std::size_t most) {
    if (is_deeper(value, levels_max)) {
        return failure(ErrorCode::invalid, "value_too_deep",
                       "the value has more than " + std::to_string(levels_max) +
                           " levels of nested lists and maps",
                       "flatten the value, or store the inner part as a string");
    }
    Bytes bytes = value_bytes(value);
    const std::size_t size = size_of(value, bytes);
    if (!is_within(value, bytes, most)) {
        return failure(ErrorCode::invalid, "value_too_long",
                       "the value has " + std::to_string(size) + " bytes, at most " +
                           std::to_string(most) + " are allowed",
                       "store the data elsewhere and save a reference to it");
    }
    if (bytes.size() >= limits::codec_items && items_in(value) >= limits::codec_items) {
        return failure(ErrorCode::invalid, "value_too_long",
                       "the value has " + std::to_string(items_in(value)) + " items, at most " +
                           std::to_string(limits::codec_items - 1) + " are allowed",
                       "store long lists of numbers as bytes");
    }
    return bytes;
}

std::optional<Error> fault_in(const Value& value, std::size_t most) {
    static_assert(limits::call_bytes / item_head_max < limits::codec_items);
    const auto length = length_of(value);
    if (length ? *length <= most : !is_deeper(value, levels_max) && bytes_at_most(value) < most) {
        return std::nullopt;
    }
    auto bytes = packed(value, most);
    if (bytes) return std::nullopt;
    return std::move(bytes.error());
}

Value unpacked(const Bytes& bytes) {
    auto value = value_from(bytes);
    return value ? std::move(*value) : Value(bytes);
}

std::vector<Value> unpacked(const std::vector<Bytes>& values) {
    std::vector<Value> all;
    for (const Bytes& bytes : values) all.push_back(unpacked(bytes));
    return all;
}

std::string text_of(const VersionToken& version) {
    return version.node.hex() + "." + std::to_string(version.boot.value) + "." +
           std::to_string(version.counter);
}

std::string text_of(const EpochToken& epoch) {
    return std::to_string(epoch.round) + "." + epoch.granter.hex() + "." +
           std::to_string(epoch.boot.value) + "." + std::to_string(epoch.term);
}

std::optional<VersionToken> version_of(const std::string& text) {
    VersionToken version;
    std::string_view rest = text;
    const bool fine = take_node(rest, version.node) && take_dot(rest) &&
                      take_number(rest, version.boot.value) && take_dot(rest) &&
                      take_number(rest, version.counter) && rest.empty();
    if (!fine) return std::nullopt;
    return version;
}

Result<EpochToken> epoch_of(const std::string& text) {
    EpochToken epoch;
    std::string_view rest = text;
    const bool fine = take_number(rest, epoch.round) && take_dot(rest) &&
                      take_node(rest, epoch.granter) && take_dot(rest) &&
                      take_number(rest, epoch.boot.value) && take_dot(rest) &&
                      take_number(rest, epoch.term) && rest.empty();
    if (fine) return epoch;
    return failure(ErrorCode::invalid, "award_malformed", "invalid task epoch",
                   "pass the epoch that came with the assignment");
}

Result<TaskId> task_of(const std::string& text) {
    if (const auto id = TaskId::from_hex(text)) return *id;
    return failure(
        ErrorCode::invalid, "task_malformed",
        "invalid task id: expected " + std::to_string(2 * TaskId::size) + " hexadecimal digits",
        "list the ids with starling task ls");
}

Result<NodeId> node_of(const std::string& text) {
    if (const auto id = NodeId::from_hex(text)) return *id;
    return failure(ErrorCode::invalid, "node_malformed",
                   "invalid node id: expected 64 hexadecimal digits",
                   "list the ids with starling members --json");
}

std::string text_or_nothing(const NodeId& node) {
    return node.is_zero() ? std::string{} : node.hex();
}

}  // namespace starling::detail
