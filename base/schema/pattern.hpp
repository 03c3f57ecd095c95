// An ECMA-262 regular expression that is matched in time linear in the text.
//
// The source is parsed here and rewritten for RE2, so that \s, the dot and the other constructs
// keep their ECMA-262 meaning. What RE2 cannot express runs on an Automaton.
//
// Invariants:
//   I1  The choice of engine, the size and the steps charged depend only on the pattern and the
//       text, not on the version of RE2.
//
// Errors: a sentence that names the construct. Thread safe.
#pragma once

#include "base/schema/budget.hpp"

#include <tl/expected.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace starling::schemas {

class Pattern {
public:
    static constexpr std::uint64_t terms_max = 20'000;  // with counted repeats written out

    [[nodiscard]] static tl::expected<Pattern, std::string> compile(std::string_view source);

    // Whether some part of the text matches. Meaningless once the budget is spent.
    [[nodiscard]] bool search(std::string_view text, Budget& budget) const;

    [[nodiscard]] const std::string& source() const;
    // An estimate of the compiled size, in instructions.
    [[nodiscard]] std::uint64_t size() const;

private:
    struct Compiled;

    std::shared_ptr<const Compiled> compiled_;
};

}  // namespace starling::schemas
