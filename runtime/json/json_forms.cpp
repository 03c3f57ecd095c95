#include "runtime/json/json_forms.hpp"

#include "base/base64.hpp"
#include "base/bytes.hpp"

#include <bit>
#include <cstring>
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

template <bool OnlyAscii>
std::size_t length_before_escape(std::string_view text) {
    static_assert(std::endian::native == std::endian::little);
    std::size_t at = 0;
    for (std::uint64_t word = 0; text.size() - at >= sizeof word; at += sizeof word) {
        std::memcpy(&word, text.data() + at, sizeof word);
        const std::uint64_t marks = OnlyAscii ? unusual_marks(word) : escape_marks(word);
        if (marks != 0) return at + static_cast<std::size_t>(std::countr_zero(marks)) / 8;
    }
    for (; at < text.size(); ++at) {
        const auto byte = static_cast<std::uint8_t>(text[at]);
        if (byte < ' ' || byte == '"' || byte == '\\' || (OnlyAscii && byte >= 0x80)) break;
    }
    return at;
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
    return length_before_escape<false>(text);
}

std::size_t plain_ascii_length(std::string_view text) {
    return length_before_escape<true>(text);
}

}  // namespace starling::io
