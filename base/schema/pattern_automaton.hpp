// Matches the patterns that RE2 cannot, chiefly those with lookarounds, in linear time.
//
// Each lookaround gets one pass over the text, which records the positions where it holds: a
// lookbehind runs forwards, and a lookahead runs its reversed body backwards. Later passes read
// those records like anchors. Every pass simulates a Thompson NFA, so nothing backtracks.
//
// Invariants:
//   I1  A search takes at most (states x characters) steps, and charges each one to the budget.
//
// Thread safe once constructed.
#pragma once

#include "base/schema/budget.hpp"
#include "base/schema/pattern_syntax.hpp"

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::schemas {

class Automaton {
public:
    // Whether one character, in UTF-8, has a Unicode property.
    using HasProperty = std::function<bool(const std::string& property, std::string_view text)>;

    // REQUIRES: `root` outlives the automaton.
    Automaton(const Term& root, HasProperty has_property);

    [[nodiscard]] bool search(std::string_view text, Budget& budget) const;

private:
    class Run;

    // State 0 accepts. A state without a term branches to `next` and `other`.
    struct State {
        const Term* term = nullptr;
        std::size_t next = 0;
        std::size_t other = 0;  // of a lookaround: its pass
    };

    struct Pass {
        std::size_t start = 0;
        bool is_backward = false;
    };

    // Returns the state that matches `term` and continues at `next`.
    std::size_t compile(const Term& term, std::size_t next, bool is_backward);
    std::size_t compile_repeat(const Term& term, std::size_t next, bool is_backward);
    std::size_t add(State state);

    std::vector<State> states_{State{}};
    std::vector<Pass> passes_;  // inner lookarounds first, the whole pattern last
    HasProperty has_property_;
};

}  // namespace starling::schemas
