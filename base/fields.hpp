// The fields of a struct, named once: every visitor (msgpack here, JSON in cli/) goes through this
// one list.
//
//   struct LeaseShow { std::string name;  STARLING_FIELDS(name) };     a message of our own
//   STARLING_DESCRIBE(Lease, outcome, held, mine, ..)                  a public struct, from
//   outside
//
// A struct that has been released grows at its end. Its first fields go into parentheses, and the
// later fields follow them:
//
//   STARLING_FIELDS_LATER((name), timeout)
//   STARLING_DESCRIBE_LATER(Lease, (outcome, held, mine, ..), reason)
//
// Invariants:
//   I1  Writing and reading treat the fields in the same order: it is one argument list.
//   I2  A struct with a field that its list leaves out does not compile.
//   I3  Reading hostile bytes fails the Reader; lists are bounded by most_listed.
//   I4  Trailing later fields are not written while they have the struct's default values, and
//       reading leaves a missing one as it is. Old values therefore keep their bytes, and the
//       default of a released later field must never change.
//
// On the wire a struct is a list of its fields.  A field is a number, flag, text, bytes, id,
// ordinal, duration, Value, enumeration (last_of gives its last value), a struct with fields, or an
// optional or vector of those.  Pure, thread safe.
#pragma once

#include "base/codec.hpp"
#include "base/limits.hpp"
#include "base/value_codec.hpp"

#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

// NOLINTBEGIN(bugprone-macro-parentheses)
// The functions are templates, so that only the sources that call them compile the codec.
#define STARLING_FIELDS(...)                      \
    STARLING_FIELD_LIST(__VA_ARGS__)              \
    template <class = void>                       \
    void encode(starling::Writer& out) const {    \
        match_fields(*this);                      \
        starling::write_fields(out, __VA_ARGS__); \
    }                                             \
    template <class = void>                       \
    void read(starling::Reader& in) {             \
        starling::read_fields(in, __VA_ARGS__);   \
    }

#define STARLING_FIELDS_LATER(first, ...)                                                 \
    STARLING_APPLY(STARLING_FIELD_LIST, STARLING_LEADING first __VA_ARGS__)               \
    template <class Self>                                                                 \
    static auto later_fields(const Self& /*whole*/) {                                     \
        return starling::LaterFields<Self STARLING_EACH(STARLING_MEMBER, __VA_ARGS__)>{}; \
    }                                                                                     \
    template <class = void>                                                               \
    void encode(starling::Writer& out) const {                                            \
        match_fields(*this);                                                              \
        starling::write_all_but(later_fields(*this).omitted(*this), out,                  \
                                STARLING_LEADING first __VA_ARGS__);                      \
    }                                                                                     \
    template <class = void>                                                               \
    void read(starling::Reader& in) {                                                     \
        starling::read_with_later(later_fields(*this).count, in,                          \
                                  STARLING_LEADING first __VA_ARGS__);                    \
    }

#define STARLING_FIELD_LIST(...)                                              \
    [[maybe_unused]] static constexpr const char* field_names = #__VA_ARGS__; \
    template <class Self>                                                     \
    static void match_fields(const Self& whole) { /* I2 */                    \
        [[maybe_unused]] const auto& [__VA_ARGS__] = whole;                   \
    }                                                                         \
    template <class Visit>                                                    \
    void each(const Visit& visit) const {                                     \
        starling::visit_all(visit, __VA_ARGS__);                              \
    }                                                                         \
    template <class Message>                                                  \
    static bool decode(starling::Reader& in, Message& message) {              \
        message.read(in);                                                     \
        return in.ok();                                                       \
    }

// A message without fields.
#define STARLING_NO_FIELDS                                         \
    template <class Visit>                                         \
    void each(const Visit& /*visit*/) const {}                     \
    void encode(starling::Writer& out) const {                     \
        out.list(0);                                               \
    }                                                              \
    template <class Message>                                       \
    static bool decode(starling::Reader& in, Message& /*empty*/) { \
        return in.ok();                                            \
    }

// Gives a struct each_field(value, visit), which calls visit("name", field) for each.  Belongs into
// the struct's namespace.
#define STARLING_DESCRIBE(Struct, ...)                       \
    inline void match_fields(const Struct& whole) { /* I2 */ \
        [[maybe_unused]] const auto& [__VA_ARGS__] = whole;  \
    }                                                        \
    template <class Visit>                                   \
    void each_field(const Struct& value, Visit&& visit) {    \
        STARLING_EACH(STARLING_VISIT, __VA_ARGS__)           \
    }                                                        \
    template <class Visit>                                   \
    void each_field(Struct& value, Visit&& visit) {          \
        STARLING_EACH(STARLING_VISIT, __VA_ARGS__)           \
    }
#define STARLING_VISIT(field) visit(std::string_view(#field), value.field);

#define STARLING_DESCRIBE_LATER(Struct, first, ...)                                       \
    STARLING_DESCRIBE(Struct, STARLING_LEADING first __VA_ARGS__)                         \
    inline auto later_fields(const Struct& /*whole*/) {                                   \
        using Self = Struct;                                                              \
        return starling::LaterFields<Self STARLING_EACH(STARLING_MEMBER, __VA_ARGS__)>{}; \
    }
#define STARLING_MEMBER(field) , &Self::field
#define STARLING_LEADING(...) __VA_ARGS__ __VA_OPT__(, )
#define STARLING_APPLY(macro, ...) macro(__VA_ARGS__)

// macro(first) macro(second) .., up to 53 arguments.
#define STARLING_EACH(macro, ...) __VA_OPT__(STARLING_AGAIN(STARLING_NEXT_OF(macro, __VA_ARGS__)))
#define STARLING_NEXT_OF(macro, first, ...) \
    macro(first) __VA_OPT__(STARLING_NEXT STARLING_PARENS(macro, __VA_ARGS__))
#define STARLING_NEXT() STARLING_NEXT_OF
#define STARLING_PARENS ()
#define STARLING_AGAIN(...) \
    STARLING_AGAIN_16(STARLING_AGAIN_16(STARLING_AGAIN_16(STARLING_AGAIN_16(__VA_ARGS__))))
#define STARLING_AGAIN_16(...) STARLING_AGAIN_4(STARLING_AGAIN_4(STARLING_AGAIN_4(__VA_ARGS__)))
#define STARLING_AGAIN_4(...) STARLING_ONCE(STARLING_ONCE(STARLING_ONCE(__VA_ARGS__)))
#define STARLING_ONCE(...) __VA_ARGS__

// NOLINTEND(bugprone-macro-parentheses)

namespace starling {

// Has STARLING_FIELDS.
template <class T>
concept Message = requires(const T& value, T& target, Writer& out, Reader& in) {
    value.encode(out);
    target.read(in);
};

// Takes any field: for concepts and for counting.
struct AnyField {
    template <class T>
    void operator()(std::string_view /*name*/, T& /*field*/) const {}
};

// Has STARLING_DESCRIBE.
template <class T>
concept Described = requires(const T& value, AnyField visit) {
    each_field(value, visit);
};

// Has STARLING_DESCRIBE_LATER.
template <class T>
concept DescribedLater = requires(const T& value) {
    later_fields(value);
};

template <class T>
struct IsVector : std::false_type {};

template <class T>
struct IsVector<std::vector<T>> : std::true_type {};

template <class T>
struct IsOptional : std::false_type {};

template <class T>
struct IsOptional<std::optional<T>> : std::true_type {};

template <class T>
struct IsOrdinal : std::false_type {};

template <class Tag, class Number>
struct IsOrdinal<Ordinal<Tag, Number>> : std::true_type {};

template <class T>
struct IsId : std::false_type {};

template <class Tag, std::size_t Size>
struct IsId<Id<Tag, Size>> : std::true_type {};

// The largest enumerator, found by argument: `constexpr Phase last_of(Phase) { return
// Phase::lagged; }`.
template <class T>
concept Closed = std::is_enum_v<T> && requires(T value) {
    { last_of(value) } -> std::same_as<T>;
};

// ---- writing

template <class T>
void write_field(Writer& out, const T& value);

template <class Visit, class... Ts>
void visit_all(const Visit& visit, const Ts&... fields) {
    (visit(fields), ...);
}

template <class... Ts>
void write_fields(Writer& out, const Ts&... values) {
    out.list(sizeof...(Ts));
    (write_field(out, values), ...);
}

template <class... Ts>
void write_all_but(std::size_t omitted, Writer& out, const Ts&... values) {
    const std::size_t count = sizeof...(Ts) - omitted;
    out.list(count);
    std::size_t number = 0;
    ((number++ < count ? write_field(out, values) : void()), ...);
}

// Whether both have the same encoding. Most structs have no operator==.
template <class T>
bool is_same_field(const T& one, const T& other) {
    if constexpr (std::integral<T> || std::is_enum_v<T> || std::same_as<T, std::string> ||
                  std::same_as<T, Duration>) {
        return one == other;
    } else {
        if constexpr (IsOptional<T>::value) {
            if (!one || !other) return !one && !other;
        } else if constexpr (IsVector<T>::value) {
            if (one.empty() || other.empty()) return one.empty() && other.empty();
        }
        const auto encoding = [](const T& value) {
            Bytes bytes;
            Writer out(bytes);
            write_field(out, value);
            return bytes;
        };
        return encoding(one) == encoding(other);
    }
}

template <class T, auto... Members>
struct LaterFields {
    std::size_t count = sizeof...(Members);

    // How many fields at the end of the struct are not written (I4).
    [[nodiscard]] std::size_t omitted(const T& whole) const {
        static const T defaults{};
        std::size_t run = 0;
        ((run = is_same_field(whole.*Members, defaults.*Members) ? run + 1 : 0), ...);
        return run;
    }
};

template <class T>
void write_many(Writer& out, const T& values) {
    out.list(values.size());
    for (const auto& each : values) write_field(out, each);
}

template <Described T>
void write_described(Writer& out, const T& value) {
    std::size_t count = 0;
    each_field(value, [&](std::string_view, const auto&) { ++count; });
    if constexpr (DescribedLater<T>) {
        count -= later_fields(value).omitted(value);
        out.list(count);
        std::size_t number = 0;
        each_field(value, [&](std::string_view, const auto& field) {
            if (number++ < count) write_field(out, field);
        });
    } else {
        out.list(count);
        each_field(value, [&](std::string_view, const auto& field) { write_field(out, field); });
    }
}

template <class T>
void write_field(Writer& out, const T& value) {
    if constexpr (std::same_as<T, bool>)
        out.boolean(value);
    else if constexpr (std::same_as<T, Bytes>)
        out.bytes(value);
    else if constexpr (std::same_as<T, std::string>)
        out.text(value);
    else if constexpr (std::same_as<T, Duration>)
        out.duration(value);
    else if constexpr (std::same_as<T, Value>)
        write_value(out, value);
    else if constexpr (std::same_as<T, double>)
        out.real(value);
    else if constexpr (Closed<T>)
        out.uint(static_cast<std::uint64_t>(value));
    else if constexpr (std::signed_integral<T>)
        out.sint(value);
    else if constexpr (std::unsigned_integral<T>)
        out.uint(value);
    else if constexpr (IsOrdinal<T>::value)
        out.ordinal(value);
    else if constexpr (IsId<T>::value)
        out.id(value);
    else if constexpr (IsOptional<T>::value)
        value ? write_field(out, *value) : out.nil();
    else if constexpr (IsVector<T>::value)
        write_many(out, value);
    else if constexpr (Described<T>)
        write_described(out, value);
    else
        value.encode(out);
}

// ---- reading

template <class T>
void read_field(Reader& in, T& value);

template <class... Ts>
void read_fields(Reader& in, Ts&... values) {
    (read_field(in, values), ...);
}

// The last `later` values may be missing.
template <class... Ts>
void read_with_later(std::size_t later, Reader& in, Ts&... values) {
    std::size_t left = sizeof...(Ts);
    ((left-- > later || in.remaining() > 0 ? read_field(in, values) : void()), ...);
}

// Like each_field, but without the later fields that the entered list lacks.
template <Described T, class Read>
void each_sent_field(const Reader& in, T& value, const Read& read) {
    if constexpr (DescribedLater<T>) {
        std::size_t left = 0;
        each_field(value, [&](std::string_view, const auto&) { ++left; });
        each_field(value, [&](std::string_view name, auto& field) {
            if (left-- > later_fields(value).count || in.remaining() > 0) read(name, field);
        });
    } else {
        each_field(value, read);
    }
}

// The longest list of T that is read. A type with longer lists specializes it.
template <class T>
inline constexpr std::size_t most_listed = limits::page_items;

template <class T>
void read_many(Reader& in, std::vector<T>& values) {
    Reader items = in.list(most_listed<T>);
    values.clear();
    while (items.remaining() > 0) read_field(items, values.emplace_back());
}

template <class T>
void read_optional(Reader& in, std::optional<T>& value) {
    value.reset();
    if (in.shape() == Shape::nil) return in.nil();
    read_field(in, value.emplace());
}

// The fields of a struct whose list was entered.
template <class T>
void read_struct(Reader& in, T& value) {
    if constexpr (Described<T>)
        each_sent_field(in, value, [&](std::string_view, auto& field) { read_field(in, field); });
    else
        value.read(in);
}

template <class T>
void read_field(Reader& in, T& value) {
    if constexpr (std::same_as<T, bool>)
        value = in.boolean();
    else if constexpr (std::same_as<T, Bytes>)
        value = copy_of(in.bytes());
    else if constexpr (std::same_as<T, std::string>)
        value = std::string(in.text());
    else if constexpr (std::same_as<T, Duration>)
        value = in.duration();
    else if constexpr (std::same_as<T, Value>)
        read_value(in, value);
    else if constexpr (std::same_as<T, double>)
        value = in.real();
    else if constexpr (Closed<T>) {
        value = static_cast<T>(in.uint(static_cast<std::uint64_t>(last_of(T{}))));
    } else if constexpr (std::signed_integral<T>)
        value = in.sint();
    else if constexpr (std::unsigned_integral<T>)
        value = static_cast<T>(in.uint(static_cast<T>(~T{})));
    else if constexpr (IsOrdinal<T>::value)
        value = in.ordinal<T>();
    else if constexpr (IsId<T>::value)
        value = in.id<T>();
    else if constexpr (IsOptional<T>::value)
        read_optional(in, value);
    else if constexpr (IsVector<T>::value)
        read_many(in, value);
    else {
        Reader fields = in.list(limits::codec_array);
        read_struct(fields, value);
    }
}

}  // namespace starling
