// A value as programs pass it in and get it back: null, bool, int64, double, string, bytes, list or
// map.
//
//   Value order = Value::Map{{"sku", "42"}, {"left", shelf.size()}};
//   if (const auto* left = order["left"].as<std::int64_t>()) ...
//   std::string text = order.json();                       Value::from_json(text) == order
//
// With <starling/typed.hpp>, containers, enums and your own structs convert to a Value and back.
// The contents of a value never change, so its copies share long strings, lists and maps.
//
// Not thread safe; a const value is.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

namespace starling {

namespace detail {

// Any integer but bool and the two that Value names.
template <class T>
concept OtherInteger = std::integral<T> && sizeof(T) <= sizeof(std::int64_t) &&
                       !std::same_as<T, bool> && !std::same_as<T, int> &&
                       !std::same_as<T, std::int64_t>;

template <class T>
concept TextPointer = std::same_as < std::remove_const_t<std::remove_pointer_t<std::decay_t<T>>>,
char > ;

// What C++ would make a bool of, though it points somewhere: pointers to anything but text, to
// functions and to members, and lambdas.
template <class T>
concept Pointing =
    (std::is_pointer_v<std::decay_t<T>> && !TextPointer<T>) || std::is_member_pointer_v<T> ||
    (std::is_class_v<T> && requires(const T& value) {
        requires std::is_function_v<std::remove_reference_t<decltype(*value)>>;
    });

// The argument by which Value finds the conversions of typed.hpp.
struct IncludeTypedHpp {};

// A list or map that the library decodes when its items are first read.
struct Unopened;

}  // namespace detail

class Value {
public:
    using Bytes = std::vector<std::uint8_t>;
    using List = std::vector<Value>;
    using Map = std::map<std::string, Value, std::less<>>;
    using Alternatives =
        std::variant<std::monostate, bool, std::int64_t, double, std::string, Bytes, List, Map>;

    // NOLINTBEGIN(google-explicit-constructor)
    Value() = default;  // null

    Value(std::nullptr_t /*null*/) {}

    Value(bool value) : alternatives_(value) {}

    Value(int value) : alternatives_(std::int64_t{value}) {}

    Value(std::int64_t value) : alternatives_(value) {}

    // Throws std::out_of_range for a number that no int64 holds: nothing is rounded or turned
    // around.  Keep such a number as a text.
    template <detail::OtherInteger T>
    Value(T value) : alternatives_(static_cast<std::int64_t>(value)) {
        if constexpr (std::unsigned_integral<T> && sizeof(T) == sizeof(std::int64_t)) {
            if (value > static_cast<std::uint64_t>(INT64_MAX)) refuse(value);
        }
    }

    Value(double value) : alternatives_(value) {}

    // A null pointer, as of std::getenv, is null.
    Value(const char* value) {
        if (value != nullptr) alternatives_ = std::string(value);
    }

    template <std::same_as<std::string_view> T>
    Value(T value) : Value(std::string(value)) {}

    STARLING_EXPORT Value(std::string value);
    STARLING_EXPORT Value(Bytes value);
    STARLING_EXPORT Value(List value);
    STARLING_EXPORT Value(Map value);

    template <class T,
              class = decltype(typed_to_value(detail::IncludeTypedHpp(), std::declval<const T&>()))>
    Value(const T& typed) : Value(typed_to_value(detail::IncludeTypedHpp(), typed)) {}

    template <detail::Pointing T>
    Value(const T& pointer) = delete;

    // NOLINTEND(google-explicit-constructor)

    // These are defined in the library, because their code for the recursive variant is long, and
    // every source file would compile it again.
    STARLING_EXPORT Value(const Value& other);
    STARLING_EXPORT Value(Value&& other) noexcept;
    STARLING_EXPORT Value& operator=(const Value& other);
    STARLING_EXPORT Value& operator=(Value&& other) noexcept;
    STARLING_EXPORT ~Value();

    [[nodiscard]] const Alternatives& alternatives() const {
        if (!shared_) return alternatives_;
        return std::holds_alternative<std::monostate>(*shared_) ? opened() : *shared_;
    }

    [[nodiscard]] bool is_null() const {
        return !shared_ && std::holds_alternative<std::monostate>(alternatives_);
    }

    // The value as a T; null when it is of another type.
    template <class T>
    [[nodiscard]] const T* as() const {
        if constexpr (std::same_as<T, List> || std::same_as<T, Map>) {
            return std::get_if<T>(&alternatives());
        } else {
            return std::get_if<T>(shared_ ? shared_.get() : &alternatives_);
        }
    }

    // Converts the value to any type of typed.hpp. Error value_mismatch: its message has the path
    // of the field, which begins with `name`.
    template <class T>
    [[nodiscard]] Result<T> to(std::string_view name = "value") const {
        return value_to_typed(detail::IncludeTypedHpp(), std::type_identity<T>(), *this, name);
    }

    // What a map has under this key, a list at this place; a null Value when there is no such
    // thing.  They change nothing: build a Map or a List to make one.
    [[nodiscard]] STARLING_EXPORT const Value& operator[](std::string_view key) const;
    [[nodiscard]] STARLING_EXPORT const Value& operator[](std::size_t place) const;

    // As JSON, in one line, or over several that are indented by so many blanks.  What JSON has no
    // word for is a map of one key, such as {"$base64": "AP8="}: see docs/reference/values.md.
    [[nodiscard]] STARLING_EXPORT std::string json(int indent = -1) const;

    // The value that json() wrote, or any JSON text.  Errors: json_malformed, which names line and
    // column; number_inexact: neither an int64 nor a double is this number.
    [[nodiscard]] STARLING_EXPORT static Result<Value> from_json(std::string_view text);

    friend STARLING_EXPORT bool operator==(const Value& left, const Value& right);

private:
    friend struct detail::Unopened;

    [[nodiscard]] STARLING_EXPORT const Alternatives& opened() const;

    [[noreturn]] STARLING_EXPORT static void refuse(std::uint64_t number);

    template <class T>
    void hold(T& contents);

    Alternatives alternatives_;
    // If set, it replaces alternatives_. If it holds null, it is a detail::Unopened.
    std::shared_ptr<const Alternatives> shared_;
};

}  // namespace starling
