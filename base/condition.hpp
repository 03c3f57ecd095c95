// A condition on a value, as programs and rules write it:
//
//   .reorder                        the field is there, and neither null nor false
//   .left < 10 and .plan.price == "keep"
//
//   condition = term ("and" term)*
//   term = path [("==" | "!=" | "<" | "<=" | ">" | ">=") JSON | "in" "[" JSON ("," JSON)* "]"]
//   path = "." | ("." name)+            name: letters, digits, _ and -, or a JSON string
//
// Numbers compare with numbers and texts with texts, byte by byte; other pairs are unequal and in
// no order.  A field that is missing is null.
//
// Values, thread safe to read.
#pragma once

#include <starling/error.hpp>
#include <starling/value.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

class Condition {
public:
    // condition_malformed, which says where.
    [[nodiscard]] static Result<Condition> parse(std::string_view text);

    [[nodiscard]] bool holds(const Value& value) const;

    // Returns the text of the first term that is false or names a missing field. Terms about the
    // top-level field `skipped` are not tested.
    [[nodiscard]] std::optional<std::string> unmet_term(
        const Value& value, std::optional<std::string_view> skipped = {}) const;

    // Whether it is one path without a comparison, such as .plan.price.
    [[nodiscard]] bool is_path() const;

    // What the path selects; null if the field is missing. REQUIRES: is_path().
    [[nodiscard]] Value field_in(const Value& value) const;

private:
    enum class Test : std::uint8_t { is_true, equal, unequal, less, at_most, more, at_least, in };

    struct Term {
        std::vector<std::string> path;
        Test test{};
        Value wanted{};  // a list for Test::in
        std::string text{};

        [[nodiscard]] bool holds(const Value& value) const;
    };

    class Parser;

    std::vector<Term> terms_;
};

}  // namespace starling
