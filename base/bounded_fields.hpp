// A field list for a frame or a record whose fields have bounds of their own.
//
//   STARLING_BOUNDED_FIELDS(task, epoch, up_to(verdict, Verdict::over), up_to(duties, 256))
//
// The bound stands in the list, so that the member keeps its plain type. A message whose fields
// depend on each other, or that has later fields, writes encode() and decode() by hand.
//
// Invariants:
//   I1  A value over its bound fails the Reader before it is copied.
//   I2  Text, bytes, lists and enumerations do not compile without a bound.
//   I3  A nested struct is read by its own decode(), from at most limits::list_entries fields.
//
// Pure, thread safe.
#pragma once

#include "base/fields.hpp"

// NOLINTBEGIN(bugprone-macro-parentheses)
#define STARLING_BOUNDED_FIELDS(...)                             \
    template <class = void>                                      \
    void encode(starling::Writer& out) const {                   \
        starling::write_fields(out, __VA_ARGS__);                \
    }                                                            \
    template <class = void>                                      \
    void read_bounded(starling::Reader& in) {                    \
        starling::read_bounded_fields(in, __VA_ARGS__);          \
    }                                                            \
    template <class Message>                                     \
    static bool decode(starling::Reader& in, Message& message) { \
        message.read_bounded(in);                                \
        return in.ok();                                          \
    }

// NOLINTEND(bugprone-macro-parentheses)

namespace starling {

template <class T>
[[gnu::always_inline]] inline void read_bounded_field(Reader& in, T& field) {
    if constexpr (requires { field.read_within_bound(in); }) {
        field.read_within_bound(in);
    } else if constexpr (requires { T::decode(in, field); }) {
        Reader fields = in.list();
        if (!T::decode(fields, field)) in.fail();
    } else {
        static_assert(std::integral<T> || IsId<T>::value || IsOrdinal<T>::value, "I2");
        read_field(in, field);
    }
}

template <class... Ts>
[[gnu::always_inline]] inline void read_bounded_fields(Reader& in, Ts&&... fields) {
    (read_bounded_field(in, fields), ...);
}

template <class T, class Max, bool IsBinary = false>
struct UpTo {
    T& field;  // const while it is written
    Max max;

    void encode(Writer& out) const {
        if constexpr (IsBinary) {
            out.bytes(view_of(field));
        } else if constexpr (std::is_enum_v<T>) {
            out.uint(static_cast<std::uint64_t>(field));
        } else {
            write_field(out, field);
        }
    }

    [[gnu::always_inline]] void read_within_bound(Reader& in) const {
        if constexpr (std::same_as<T, std::string>) {
            field = IsBinary ? text_of(in.bytes(max)) : in.text(max);
        } else if constexpr (std::same_as<T, Bytes>) {
            field = copy_of(in.bytes(max));
        } else if constexpr (IsVector<T>::value) {
            Reader items = in.list(max);
            field.clear();
            while (items.remaining() > 0) read_bounded_field(items, field.emplace_back());
        } else if constexpr (std::same_as<T, Duration>) {
            field = in.duration();
            if (field > max) in.fail();
        } else {
            static_assert(std::unsigned_integral<T> || std::same_as<T, Max>);
            field = static_cast<T>(in.uint(static_cast<std::uint64_t>(max)));
        }
    }
};

// `max` is the highest number, enumerator or duration, or the length of text, bytes or a list.
template <class T, class Max>
constexpr UpTo<T, Max> up_to(T& field, Max max) {
    return {field, max};
}

// A string that is encoded as bytes, and not as text.
template <class T>
constexpr UpTo<T, std::size_t, true> bytes_up_to(T& field, std::size_t max) {
    return {field, max};
}

}  // namespace starling
