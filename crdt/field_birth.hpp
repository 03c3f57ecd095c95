// The write that created a field. A version that has seen it and lacks the field has removed the
// field, so a concurrent change conflicts with that version. Without the birth, such a change would
// look like the creation of a new field.
//
// Until a field is replaced, its stamps are its birth. Afterwards the birth is stored among the
// stamps below the field, under a name that no field can have.
//
// Pure functions, thread safe.
#pragma once

#include "crdt/field_stamps.hpp"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::crdt {

inline constexpr std::string_view birth_name = "\xff";  // invalid in UTF-8

// Empty: the field is in the base.
[[nodiscard]] inline const std::vector<ShortDot>& birth_of(const FieldStamps& field) {
    const auto found = field.fields.find(birth_name);
    return found == field.fields.end() ? field.dots : found->second.dots;
}

inline void set_birth(FieldStamps& field, std::vector<ShortDot> birth) {
    if (birth != field.dots) field.fields[std::string(birth_name)].dots = std::move(birth);
}

}  // namespace starling::crdt
