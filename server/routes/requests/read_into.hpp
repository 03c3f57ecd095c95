// A public struct from what a request says: each field of its list (node/calls/) under the name
// that documents give it, so that a field that is added there is taken here.
//
//   read_into(in, task, {{.field = "skill", .is_required = true}, {.field = "slots", .max = 9}});
//
// A field that the request leaves out keeps its value.  Not thread safe, as fields.hpp.
#pragma once

#include "base/assert.hpp"
#include "base/fields.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/requests/fields.hpp"

#include <initializer_list>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {

// A field that is not read as its type alone says.
struct Special {
    std::string_view field;
    std::string_view called{};  // in requests; empty: as in documents
    std::uint64_t min = 0;
    std::uint64_t max = 0;      // 0: what its type can hold
    bool is_required = false;   // a text that is not empty
    bool is_elsewhere = false;  // the path says it, or the handler reads it in its own way
};

// The enumerator of this name, which the field `key` gave; nothing if the name is empty or wrong.
template <Closed T>
[[nodiscard]] std::optional<T> enumerator_named(const std::string& name, Fields& in,
                                                std::string_view key) {
    std::string names;
    for (int number = 0; number <= static_cast<int>(last_of(T{})); ++number) {
        const T each{static_cast<std::underlying_type_t<T>>(number)};
        if (name_of(each) == name) return each;
        const bool is_last = each == last_of(T{});
        names += (names.empty() ? "" : is_last ? " or " : ", ") + std::string(name_of(each));
    }
    if (!name.empty()) in.fault(key, std::string(key) + " must be " + names);
    return std::nullopt;
}

// One of an enumeration's names; nothing when the request says none.
template <Closed T>
[[nodiscard]] std::optional<T> named_in(Fields& in, std::string_view key) {
    return enumerator_named<T>(in.text(key), in, key);
}

// The same for several names, separated by commas.
template <Closed T>
[[nodiscard]] std::vector<T> all_named_in(Fields& in, std::string_view key) {
    std::vector<T> all;
    for (const std::string& name : in.texts(key)) {
        if (const auto each = enumerator_named<T>(name, in, key)) all.push_back(*each);
    }
    return all;
}

template <class T>
void read_shown(Fields& in, const std::string& name, const Special& how, T& field) {
    if constexpr (IsOptional<T>::value) {
        using Held = typename T::value_type;
        if constexpr (Closed<Held>) {
            field = named_in<Held>(in, name);
        } else if (in.has(name)) {
            read_shown(in, name, how, field.emplace());
        }
    } else if constexpr (Closed<T>) {
        field = named_in<T>(in, name).value_or(field);
    } else if constexpr (std::same_as<T, std::string>) {
        field = how.is_required ? in.required(name) : in.text(name);
    } else if constexpr (std::same_as<T, std::vector<std::string>>) {
        field = in.texts(name);
    } else if constexpr (std::same_as<T, Value>) {
        field = in.value(name);
    } else if constexpr (std::same_as<T, bool>) {
        field = in.flag(name, field);
    } else if constexpr (std::same_as<T, std::chrono::nanoseconds>) {
        using std::chrono::milliseconds;
        field = in.duration(name, std::chrono::duration_cast<milliseconds>(field));
    } else if constexpr (Described<T>) {
        STARLING_ASSERT(how.is_elsewhere);
    } else {
        static_assert(std::unsigned_integral<T>, "such a field is read by its handler");
        constexpr auto held = static_cast<std::uint64_t>(std::numeric_limits<T>::max());
        constexpr std::uint64_t most = std::min<std::uint64_t>(held, INT64_MAX);
        const Range range{how.min, how.max == 0 ? most : how.max};
        field = static_cast<T>(in.number(name, field, range));
    }
}

template <Described T>
void read_into(Fields& in, T& whole, std::initializer_list<Special> special = {}) {
    each_field(whole, [&]<class Field>(std::string_view name, Field& field) {
        Special how{name};
        for (const Special& each : special) {
            if (each.field == name) how = each;
        }
        if (how.is_elsewhere) return;
        read_shown(in, how.called.empty() ? shown_name<Field>(name) : std::string(how.called), how,
                   field);
    });
}

}  // namespace starling::cli
