// The parts of starling/typed.hpp that need no template: numbers, keys and mismatches.
#include "base/characters.hpp"
#include "base/field_error.hpp"
#include <starling/typed.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>

namespace starling::detail::typed {
namespace {

constexpr std::size_t quoted_bytes_max = 60;

std::string described(const Value& value) {
    if (const auto* list = value.as<Value::List>())
        return fmt::format("an array of length {}", list->size());
    if (value.as<Value::Map>() != nullptr) return "an object";
    if (value.as<Value::Bytes>() != nullptr) return "bytes";
    const auto* text = value.as<std::string>();
    if (text == nullptr || text->size() <= quoted_bytes_max) return value.json();
    return fmt::format("a string of {} bytes", text->size());
}

tl::unexpected<Error> value_mismatch(const std::string& path, const std::string& what) {
    return tl::unexpected(field_error("value_mismatch", path, path + ": " + what,
                                      "correct the value, or read it as another type"));
}

std::optional<std::int64_t> exact_integer(const Value& value) {
    if (const auto* integer = value.as<std::int64_t>()) return *integer;
    const auto* number = value.as<double>();
    if (number == nullptr || std::trunc(*number) != *number) return std::nullopt;
    if (*number < -0x1p63 || *number >= 0x1p63) return std::nullopt;
    return static_cast<std::int64_t>(*number);
}

}  // namespace

std::string Path::text() const {
    if (outer == nullptr) return std::string(field);
    return outer->text() + (index ? fmt::format("[{}]", *index) : '.' + printable(field));
}

tl::unexpected<Error> Path::mismatch(std::string_view expected, const Value& got) const {
    return value_mismatch(text(), fmt::format("expected {}, got {}", expected, described(got)));
}

tl::unexpected<Error> Path::missing() const {
    return value_mismatch(text(), "the field is missing");
}

Result<std::int64_t> integer_in(const Value& value, const Path& path, std::int64_t min,
                                std::uint64_t max) {
    const auto integer = exact_integer(value);
    const auto* number = value.as<double>();
    const bool is_huge = number != nullptr && std::abs(*number) >= 0x1p63;
    if (!integer && !is_huge) return path.mismatch("an integer", value);
    max = std::min<std::uint64_t>(max, INT64_MAX);
    if (integer && *integer >= min && std::cmp_less_equal(*integer, max)) return *integer;
    return path.mismatch(fmt::format("an integer from {} to {}", min, max), value);
}

Result<double> number_in(const Value& value, const Path& path, double max) {
    if (const auto* integer = value.as<std::int64_t>()) return static_cast<double>(*integer);
    const auto* number = value.as<double>();
    if (number == nullptr) return path.mismatch("a number", value);
    if (!std::isfinite(*number)) return *number;
    // The usual decimal spelling of the largest float is a little above it.
    if (std::abs(*number) - max < max * 0x1p-25) return std::clamp(*number, -max, max);
    return path.mismatch(fmt::format("a number from {:g} to {:g}", -max, max), value);
}

// Only one spelling counts, because "7" and "07" would otherwise become the same key.
Value numeric_key(const std::string& key) {
    std::int64_t integer = 0;
    std::from_chars(key.data(), key.data() + key.size(), integer);
    return std::to_string(integer) == key ? Value(integer) : Value(key);
}

}  // namespace starling::detail::typed

namespace starling::detail {

calls::Request<std::optional<Value>> get_value(const std::string& key,
                                               std::optional<KeyType> type) {
    const auto only_value = [key](const EntryPage& page) -> Result<std::optional<Value>> {
        if (page.entries.empty()) return std::optional<Value>();
        if (page.entries.size() == 1) return std::optional(page.entries.front().value());
        return failure(ErrorCode::invalid, "value_mismatch",
                       printable(key) + ": the name has values of several types",
                       "pass the KeyType of the value that you want");
    };
    auto request = calls::get(key, type);
    return {std::move(request.call),
            [read = std::move(request.read), only_value](std::span<const std::uint8_t> body,
                                                         std::chrono::nanoseconds now) {
                return read(body, now).and_then(only_value);
            }};
}

}  // namespace starling::detail
