#include "runtime/json/json_forms.hpp"

#include "base/base64.hpp"
#include "base/bytes.hpp"

#include <limits>
#include <string>
#include <utility>

namespace starling::io {
namespace {

std::optional<Value> double_named(const std::string& name) {
    using Limits = std::numeric_limits<double>;
    if (name == "NaN") return Limits::quiet_NaN();
    if (name == "Infinity") return Limits::infinity();
    if (name == "-Infinity") return -Limits::infinity();
    return std::nullopt;
}

// A map from a list of pairs; nothing when it is none.
std::optional<Value> map_of_pairs(const Value& inner) {
    const auto* pairs = inner.as<Value::List>();
    if (pairs == nullptr) return std::nullopt;
    Value::Map map;
    for (const Value& each : *pairs) {
        const auto* pair = each.as<Value::List>();
        if (pair == nullptr || pair->size() != 2) return std::nullopt;
        const auto* key = pair->front().as<std::string>();
        if (key == nullptr || !map.emplace(*key, pair->back()).second) return std::nullopt;
    }
    return map;
}

}  // namespace

std::optional<Value> meant_by(const Value::Map& map) {
    if (map.size() != 1) return std::nullopt;
    const auto& [key, inner] = *map.begin();
    if (key == json_map_form) return map_of_pairs(inner);
    const auto* text = inner.as<std::string>();
    if (text == nullptr) return std::nullopt;
    if (key == json_double_form) return double_named(*text);
    if (key != json_bytes_form && key != json_text_form) return std::nullopt;
    auto bytes = base64_bytes(*text);
    if (!bytes) return std::nullopt;
    if (key == json_text_form) return Value(std::string(bytes->begin(), bytes->end()));
    return Value(std::move(*bytes));
}

bool is_broken_form(const Value::Map& map) {
    if (map.size() != 1 || map.begin()->first != json_bytes_form) return false;
    return map.begin()->second.as<std::string>() != nullptr && !meant_by(map);
}

std::size_t unescaped_length(std::string_view text) {
    constexpr std::uint64_t ones = 0x0101'0101'0101'0101;
    const auto has_byte_below = [](std::uint64_t word, std::uint64_t bound) {
        return ((word - ones * bound) & ~word & ones * 0x80) != 0;
    };
    ByteView rest = view_of(text);
    for (; rest.size() >= sizeof ones; rest = rest.subspan(sizeof ones)) {
        const std::uint64_t word = load_u64(rest);
        if (has_byte_below(word, ' ') || has_byte_below(word ^ ones * '"', 1) ||
            has_byte_below(word ^ ones * '\\', 1)) {
            break;
        }
    }
    while (!rest.empty() && rest[0] >= ' ' && rest[0] != '"' && rest[0] != '\\')
        rest = rest.subspan(1);
    return text.size() - rest.size();
}

}  // namespace starling::io
