// Which write last changed each field of a patched value, and how an Ancestry stores that.
//
// With Depth::nested, every field at any depth has a stamp. A map keeps the stamp of the write that
// created it while its fields change. Lists and scalars are stamped as wholes. The stamps are
// stored in the order of the value's fields and without their names, so they grow with the value,
// by about six bytes for each field that was changed by itself. More than limits::codec_array such
// fields do not decode, so the next change begins a new base.
//
// Invariants:
//   I1  A field without dots is as it was in the base.
//   I2  Stamps that were stored with Depth::top apply to everything below their field.
//
// Pure functions, thread safe.
#pragma once

#include "crdt/ancestry.hpp"
#include <starling/value.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::crdt {

// A write stamps every depth. Values that were stored before level 16 have only top-level stamps.
enum class Depth : std::uint8_t { top, nested };

// The fields of a value below the top level that have their own stamps; null if it is a whole.
[[nodiscard]] inline const Value::Map* stamped_fields(const Value& value, Depth depth) {
    return depth == Depth::nested ? value.as<Value::Map>() : nullptr;
}

struct FieldStamps {
    std::vector<ShortDot> dots{};  // ascending; concurrent changes leave a field several
    std::map<std::string, FieldStamps, std::less<>> fields{};

    // Nothing: the ancestry does not describe this value.
    [[nodiscard]] static std::optional<FieldStamps> in(const Ancestry& ancestry,
                                                       const Value::Map& value, Depth depth);

    // REQUIRES: the clock of the ancestry covers every dot, and does not change afterwards.
    void store_in(Ancestry& ancestry, const Value::Map& value, Depth depth) const;

    [[nodiscard]] const FieldStamps& of(const std::string& field) const;

    [[nodiscard]] bool empty() const { return dots.empty() && fields.empty(); }

    // Stamps the fields that differ.
    void change(const Value::Map& before, const Value::Map& after, const ShortDot& dot);
};

}  // namespace starling::crdt
