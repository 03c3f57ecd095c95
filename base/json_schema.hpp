// A JSON Schema of draft 2020-12, which nodes validate values against.
//
//   document ──parse──> Schema ──fault_in(value)──> nothing, or where and by which rule
//      └─ an unknown or invalid keyword: contract_malformed names it and its place
//
// References must stay within the document. `format` is an annotation unless the root has
// "assertFormats". Other annotations, and keywords that begin with x-, are accepted and have no
// effect. base/schema/ has the implementation.
//
// Invariants:
//   I1  Validation takes at most steps_max steps. A value that needs more has a fault.
//   I2  The same value and the same schema have the same first fault on every machine, apart from
//       characters that are newer than the Unicode tables of one machine's RE2.
//
// Values, cheap to copy, thread safe to read.
#pragma once

#include <starling/error.hpp>
#include <starling/value.hpp>

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace starling {

namespace schemas {
struct Graph;
struct Subschema;
}  // namespace schemas

class Schema {
public:
    static constexpr std::size_t levels_max = 32;
    static constexpr std::size_t parts_max = 4096;        // subschemas
    static constexpr std::size_t choices_max = 1000;      // of an enum
    static constexpr std::size_t alternatives_max = 128;  // of an anyOf or a oneOf
    static constexpr std::size_t steps_max = 32'000'000;  // some tenths of a second

    struct Fault {
        std::string place;  // in the value: a JSON pointer, empty for all of it
        std::string rule;   // in the schema, with each $ref replaced by its target
        std::string what;   // "it is a string, not an integer"

        // "/percent: it is a string, not an integer"
        [[nodiscard]] std::string text() const {
            return place.empty() ? what : place + ": " + what;
        }
    };

    // Error: contract_malformed.
    [[nodiscard]] static Result<Schema> parse(const Value& document);

    // Set if a $ref has one target by the standard and another by the rules of earlier releases.
    // A stored contract keeps the earlier meaning, and a push is refused with this error.
    [[nodiscard]] const std::optional<Error>& ambiguity() const;

    // The first violation, if there is one.
    [[nodiscard]] std::optional<Fault> fault_in(const Value& value) const;

    [[nodiscard]] const schemas::Subschema& root() const;

private:
    Schema() = default;

    std::shared_ptr<const schemas::Graph> graph_;
};

// Appends one step to a JSON pointer.
[[nodiscard]] std::string pointer_to(std::string_view place, std::string_view step);

}  // namespace starling
