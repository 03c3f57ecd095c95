// Converts numbers, durations, containers, optionals, enums and structs to a Value and back.
//
//   struct Pose { double x; double y; std::optional<std::string> dock; };
//   STARLING_STRUCT(Pose, x, y, dock)              beside the struct, in its namespace
//
//   node.set("pose/7", Pose{1, 2});                {"dock": null, "x": 1.0, "y": 2.0}
//   Result<Pose> pose = value.to<Pose>();          value.x: expected a number, got "far"
//
// Invariants:
//   I1  The form is that of the Python client's dataclasses: plain JSON, without class names.
//   I2  Only a floating-point type rounds a number, and a string never becomes one.
//   I3  Unknown fields are ignored, and only optional fields may be missing.
//
// Error: value_mismatch. Pure functions, thread safe.
#pragma once

#include <starling/calls.hpp>
#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/search.hpp>
#include <starling/value.hpp>
#include <starling/value_stream.hpp>

#include <array>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <ratio>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

namespace starling {

// Specialize this for a type that STARLING_STRUCT cannot describe:
//
//   static Value encode(const T& typed);
//   static Result<T> decode(const Value& value, std::string_view name);
//
// Pass `name` on to Value::to, or begin the message of your own error with it.
template <class T>
struct ValueCodec {};

// Value's constructor does the same, but not for an optional, a pair or a tuple: otherwise, an
// empty std::optional<int> would turn into a std::optional<Value> that holds null.
template <class T>
[[nodiscard]] Value to_value(const T& typed);

namespace detail::typed {

// clang-format off
template <class T> concept Custom = requires(const T& typed) { ValueCodec<T>::encode(typed); };
template <class T> concept Struct = requires { starling_struct(std::type_identity<T>()); };
template <class T> concept NamedEnum = requires { starling_enum(std::type_identity<T>()); };
template <class T> concept Optional = std::same_as<T, std::optional<typename T::value_type>>;
template <class T> concept Duration =
    std::same_as<T, std::chrono::duration<typename T::rep, typename T::period>>;
template <class T> concept Tuple = requires { std::tuple_size<T>::value; };
template <class T> concept Array = Tuple<T> && requires { typename T::value_type; };
template <class T> concept Text = requires { typename T::traits_type; };
template <class T> concept Container = requires { typename T::allocator_type; } && !Text<T> &&
                                       !std::same_as<T, typename T::value_type>;
template <class T> concept Dictionary = Container<T> && requires { typename T::mapped_type; };
// Value has these conversions without this header.
template <class T> concept Native =
    std::is_arithmetic_v<T> || std::derived_from<T, Value> || std::derived_from<T, std::string> ||
    std::derived_from<T, Value::Bytes> || std::derived_from<T, Value::List> ||
    std::derived_from<T, Value::Map> || requires(const T& own) { own.operator Value(); };

// clang-format on

template <class T>
constexpr bool is_supported() {
    if constexpr (Custom<T> || Struct<T> || std::is_enum_v<T> || Native<T> || Duration<T>) {
        return true;
    } else if constexpr (Dictionary<T>) {
        return is_supported<typename T::mapped_type>();
    } else if constexpr (Container<T> || Optional<T> || Array<T>) {
        return is_supported<typename T::value_type>();
    } else {
        return Tuple<T>;
    }
}

// clang-format off
template <class T> concept Implicit =
    Custom<T> || Struct<T> || std::is_enum_v<T> || Duration<T> ||
    ((Container<T> || Array<T>) && !Native<T> && is_supported<T>());

// clang-format on

// The way from the root of a value to one of its parts. Its text is made only for an error.
struct STARLING_EXPORT Path {
    const Path* outer = nullptr;
    std::string_view field{};
    std::optional<std::size_t> index{};

    [[nodiscard]] std::string text() const;
    [[nodiscard]] tl::unexpected<Error> mismatch(std::string_view expected, const Value& got) const;
    [[nodiscard]] tl::unexpected<Error> missing() const;
};

[[nodiscard]] STARLING_EXPORT Result<std::int64_t> integer_in(const Value& value, const Path& path,
                                                              std::int64_t min, std::uint64_t max);
[[nodiscard]] STARLING_EXPORT Result<double> number_in(const Value& value, const Path& path,
                                                       double max);
// The integer that a key of a map spells, or else the key itself.
[[nodiscard]] STARLING_EXPORT Value numeric_key(const std::string& key);

// The unit of a duration has `nanoseconds / per` nanoseconds.
struct Tick {
    std::int64_t nanoseconds = 1;
    std::int64_t per = 1;
};

template <class T>
constexpr Tick tick_of() {
    using Ratio = std::ratio_divide<typename T::period, std::nano>;
    static_assert(Ratio::num >= Ratio::den, "a Value has no duration finer than nanoseconds");
    return {Ratio::num, Ratio::den};
}

// A duration is written as in ISO 8601, such as "P1DT1.5S". These two throw std::out_of_range for
// one that is not finite, or has 2^63 days or more.
[[nodiscard]] STARLING_EXPORT Value duration_of_ticks(std::int64_t count, Tick tick);
[[nodiscard]] STARLING_EXPORT Value duration_of_seconds(double seconds);
[[nodiscard]] STARLING_EXPORT Result<std::int64_t> ticks_in(const Value& value, const Path& path,
                                                            Tick tick, std::int64_t min,
                                                            std::uint64_t max);
[[nodiscard]] STARLING_EXPORT Result<double> seconds_in(const Value& value, const Path& path);

template <class T>
Result<T> decode(const Value& value, const Path& path);

template <class T>
Result<T> decode_duration(const Value& value, const Path& path) {
    using Count = typename T::rep;
    if constexpr (std::floating_point<Count>) {
        return seconds_in(value, path).map([](double seconds) {
            return std::chrono::duration_cast<T>(std::chrono::duration<double>(seconds));
        });
    } else {
        using Range = std::numeric_limits<Count>;
        const auto ticks = ticks_in(value, path, tick_of<T>(), Range::min(), Range::max());
        return ticks.map([](std::int64_t count) { return T(static_cast<Count>(count)); });
    }
}

template <class T>
Value encode_duration(T time) {
    if constexpr (std::floating_point<typename T::rep>) {
        return duration_of_seconds(std::chrono::duration<double>(time).count());
    } else {
        const Value count = time.count();
        return duration_of_ticks(*count.as<std::int64_t>(), tick_of<T>());
    }
}

template <class T>
Result<void> decode_into(T& part, const Value& value, const Path& path) {
    return decode<T>(value, path).map([&](T&& decoded) { part = std::move(decoded); });
}

template <class T>
Result<T> decode_struct(const Value& value, const Path& path) {
    const auto* map = value.as<Value::Map>();
    if (map == nullptr) return path.mismatch("an object", value);
    T whole{};
    Result<void> status;
    const auto take = [&]<class Field>(std::string_view name, Field& field) {
        const Path inner{&path, name};
        if (const auto found = map->find(name); found != map->end()) {
            status = decode_into(field, found->second, inner);
        } else if constexpr (!Optional<Field>) {
            status = inner.missing();
        }
        return status.has_value();
    };
    std::apply([&](const auto&... each) { return (take(each.first, whole.*each.second) && ...); },
               starling_struct(std::type_identity<T>()));
    if (!status) return tl::unexpected<Error>(status.error());
    return whole;
}

template <class T>
Result<T> decode_enum(const Value& value, const Path& path) {
    const auto* text = value.as<std::string>();
    const auto members = starling_enum(std::type_identity<T>());
    for (const auto& [name, member] : members) {
        if (text != nullptr && *text == name) return member;
    }
    std::string names;
    for (const auto& each : members) names.append(names.empty() ? "one of " : ", ") += each.first;
    return path.mismatch(names, value);
}

template <class T>
Result<T> decode_tuple(const Value& value, const Path& path) {
    const auto* list = value.as<Value::List>();
    if (list == nullptr || list->size() != std::tuple_size_v<T>)
        return path.mismatch("an array of length " + std::to_string(std::tuple_size_v<T>), value);
    T whole{};
    Result<void> status;
    std::size_t index = 0;
    const auto take = [&](auto& part) {
        if (status) status = decode_into(part, (*list)[index], {&path, {}, index});
        ++index;
    };
    if constexpr (Array<T>) {
        for (auto& part : whole) take(part);
    } else {
        std::apply([&](auto&... parts) { (take(parts), ...); }, whole);
    }
    if (!status) return tl::unexpected<Error>(status.error());
    return whole;
}

template <class T>
Result<T> decode_dictionary(const Value& value, const Path& path) {
    using Key = typename T::key_type;
    constexpr bool is_numeric = std::integral<Key> || (std::is_enum_v<Key> && !NamedEnum<Key>);
    const auto* map = value.as<Value::Map>();
    if (map == nullptr) return path.mismatch("an object", value);
    T whole;
    for (const auto& [name, item] : *map) {
        auto key = decode<Key>(is_numeric ? numeric_key(name) : Value(name), {&path, name});
        if (!key) return tl::unexpected<Error>(key.error());
        auto mapped = decode<typename T::mapped_type>(item, {&path, name});
        if (!mapped) return tl::unexpected<Error>(mapped.error());
        whole.try_emplace(std::move(*key), std::move(*mapped));
    }
    return whole;
}

template <class T>
Result<T> decode_container(const Value& value, const Path& path) {
    if constexpr (std::same_as<T, Value::Bytes>) {
        if (const auto* bytes = value.as<T>()) return *bytes;
    }
    const auto* list = value.as<Value::List>();
    if (list == nullptr) return path.mismatch("an array", value);
    T whole;
    for (std::size_t index = 0; index < list->size(); ++index) {
        auto item = decode<typename T::value_type>((*list)[index], {&path, {}, index});
        if (!item) return tl::unexpected<Error>(item.error());
        whole.insert(whole.end(), std::move(*item));
    }
    return whole;
}

template <class T>
Result<T> decode(const Value& value, const Path& path) {
    static_assert(is_supported<T>(), "declare this type with STARLING_STRUCT or ValueCodec");
    [[maybe_unused]] const auto cast = [](auto number) { return static_cast<T>(number); };
    if constexpr (Custom<T>) {
        return ValueCodec<T>::decode(value, path.text());
    } else if constexpr (Struct<T>) {
        return decode_struct<T>(value, path);
    } else if constexpr (std::same_as<T, Value>) {
        return value;
    } else if constexpr (std::same_as<T, bool> || std::same_as<T, std::string>) {
        if (const auto* same = value.as<T>()) return *same;
        return path.mismatch(std::same_as<T, bool> ? "a boolean" : "a string", value);
    } else if constexpr (std::integral<T>) {
        using Range = std::numeric_limits<T>;
        return integer_in(value, path, Range::min(), Range::max()).map(cast);
    } else if constexpr (std::floating_point<T>) {
        return number_in(value, path, std::numeric_limits<T>::max()).map(cast);
    } else if constexpr (Duration<T>) {
        return decode_duration<T>(value, path);
    } else if constexpr (NamedEnum<T>) {
        return decode_enum<T>(value, path);
    } else if constexpr (std::is_enum_v<T>) {
        return decode<std::underlying_type_t<T>>(value, path).map(cast);
    } else if constexpr (Optional<T>) {
        if (value.is_null()) return T();
        return decode<typename T::value_type>(value, path).map([](auto&& inner) {
            return T(std::forward<decltype(inner)>(inner));
        });
    } else if constexpr (Dictionary<T>) {
        return decode_dictionary<T>(value, path);
    } else if constexpr (Container<T>) {
        return decode_container<T>(value, path);
    } else {
        return decode_tuple<T>(value, path);
    }
}

// A member without a name travels as its number, which the reader then reports.
template <class T>
Value encode_enum(T typed) {
    if constexpr (NamedEnum<T>) {
        for (const auto& [name, member] : starling_enum(std::type_identity<T>())) {
            if (member == typed) return name;
        }
    }
    return static_cast<std::underlying_type_t<T>>(typed);
}

template <class T>
Value encode_dictionary(const T& typed) {
    using Key = typename T::key_type;
    constexpr bool has_unique_keys = requires(const Key& key) {
        typed.at(key);
    };
    static_assert(has_unique_keys && (Text<Key> || std::is_enum_v<Key> ||
                                      (std::integral<Key> && !std::same_as<Key, bool>)),
                  "the keys of a map must be unique strings, integers or enums");
    Value::Map map;
    for (const auto& [key, item] : typed) {
        const Value name = starling::to_value(key);
        const auto* text = name.as<std::string>();
        map.emplace(text == nullptr ? name.json() : *text, starling::to_value(item));
    }
    return map;
}

}  // namespace detail::typed

template <class T>
Value to_value(const T& typed) {
    namespace kinds = detail::typed;
    if constexpr (kinds::Custom<T>) {
        return ValueCodec<T>::encode(typed);
    } else if constexpr (kinds::Struct<T>) {
        Value::Map map;
        std::apply(
            [&](const auto&... each) {
                (map.emplace(each.first, starling::to_value(typed.*each.second)), ...);
            },
            starling_struct(std::type_identity<T>()));
        return map;
    } else if constexpr (std::is_enum_v<T>) {
        return kinds::encode_enum(typed);
    } else if constexpr (kinds::Duration<T>) {
        return kinds::encode_duration(typed);
    } else if constexpr (kinds::Native<T> || !kinds::is_supported<T>()) {
        static_assert(std::convertible_to<const T&, Value>,
                      "declare this type with STARLING_STRUCT or ValueCodec");
        return typed;
    } else if constexpr (kinds::Optional<T>) {
        return typed ? starling::to_value(*typed) : Value();
    } else if constexpr (kinds::Dictionary<T>) {
        return kinds::encode_dictionary(typed);
    } else if constexpr (kinds::Container<T> || kinds::Array<T>) {
        Value::List list;
        for (const auto& item : typed) list.push_back(starling::to_value(item));
        return list;
    } else {
        Value::List list;
        std::apply([&](const auto&... each) { (list.push_back(starling::to_value(each)), ...); },
                   typed);
        return list;
    }
}

namespace detail {

template <typed::Implicit T>
Value typed_to_value(IncludeTypedHpp /*tag*/, const T& whole) {
    return starling::to_value(whole);
}

template <class T>
Result<T> value_to_typed(IncludeTypedHpp /*tag*/, std::type_identity<T> /*type*/,
                         const Value& value, std::string_view name) {
    return typed::decode<T>(value, {nullptr, name});
}

// Empty if the key has no value.
[[nodiscard]] STARLING_EXPORT calls::Request<std::optional<Value>> get_value(
    const std::string& key, std::optional<KeyType> type);

}  // namespace detail

namespace calls {

// Reads Entry::value() of a key as a T, or nothing if the key has no value. A name that has values
// of several types needs `type`. Error: value_mismatch.
template <class T>
[[nodiscard]] Request<std::optional<T>> get(const std::string& key,
                                            std::optional<KeyType> type = {}) {
    auto request = detail::get_value(key, type);
    const auto convert = [key](const std::optional<Value>& value) -> Result<std::optional<T>> {
        if (!value) return std::optional<T>();
        return value->to<T>(key).map([](T&& typed) { return std::optional<T>(std::move(typed)); });
    };
    return {std::move(request.call),
            [read = std::move(request.read), convert](std::span<const std::uint8_t> body,
                                                      std::chrono::nanoseconds now) {
                return read(body, now).and_then(convert);
            }};
}

// With this header, a container of floats would fit both overloads of search.hpp.
template <std::convertible_to<std::span<const float>> Floats>
[[nodiscard]] Request<SearchHits> search(const std::string& prefix, const Floats& vector,
                                         const SearchOptions& options = {}) {
    return search(prefix, std::span<const float>(vector), options);
}

}  // namespace calls
}  // namespace starling

// NOLINTBEGIN(bugprone-macro-parentheses)
// Lists up to 64 public fields of a struct that has a default constructor.
#define STARLING_STRUCT(Type, ...)                                                       \
    [[maybe_unused]] constexpr auto starling_struct(std::type_identity<Type> /*type*/) { \
        return std::make_tuple(STARLING_SCAN_64(STARLING_PAIRS(&Type, __VA_ARGS__)));    \
    }

// Lists up to 64 members of an enum, which then travel as names instead of numbers.
#define STARLING_ENUM(Type, ...)                                                       \
    [[maybe_unused]] constexpr auto starling_enum(std::type_identity<Type> /*type*/) { \
        return std::to_array({STARLING_SCAN_64(STARLING_PAIRS(Type, __VA_ARGS__))});   \
    }

// The preprocessor has no loop, so each scan expands one more name.
#define STARLING_PAIRS(scope, name, ...)            \
    std::pair(std::string_view(#name), scope::name) \
        __VA_OPT__(, STARLING_PAIRS_AGAIN STARLING_CALL(scope, __VA_ARGS__))
#define STARLING_PAIRS_AGAIN() STARLING_PAIRS
#define STARLING_CALL ()
#define STARLING_SCAN(...) __VA_ARGS__
#define STARLING_SCAN_4(...) STARLING_SCAN(STARLING_SCAN(STARLING_SCAN(STARLING_SCAN(__VA_ARGS__))))
#define STARLING_SCAN_16(...) \
    STARLING_SCAN_4(STARLING_SCAN_4(STARLING_SCAN_4(STARLING_SCAN_4(__VA_ARGS__))))
#define STARLING_SCAN_64(...) \
    STARLING_SCAN_16(STARLING_SCAN_16(STARLING_SCAN_16(STARLING_SCAN_16(__VA_ARGS__))))
// NOLINTEND(bugprone-macro-parentheses)
