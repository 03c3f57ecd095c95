#include "base/schema/pattern_automaton.hpp"

#include "base/characters.hpp"

#include <algorithm>
#include <utility>

namespace starling::schemas {

// One search. Positions are byte offsets at the boundaries of characters.
class Automaton::Run {
public:
    Run(const Automaton& automaton, std::string_view text, Budget& budget)
        : automaton_(automaton), text_(text), budget_(budget), visited_(automaton.states_.size()) {}

    bool matches() {
        for (const Pass& pass : automaton_.passes_) {
            if (!budget_.spend(text_.size() + 1)) return false;
            accepted_.emplace_back(text_.size() + 1);
            scan(pass);
        }
        return std::find(accepted_.back().begin(), accepted_.back().end(), true) !=
               accepted_.back().end();
    }

private:
    // Starts a match at every position, and records the positions where one ends.
    void scan(const Pass& pass) {
        std::size_t at = pass.is_backward ? text_.size() : 0;
        const std::size_t end = text_.size() - at;
        pending_.clear();
        while (!budget_.is_spent()) {
            pending_.push_back(pass.start);
            follow_empty_moves(at);
            if (at == end) return;
            const std::string_view character = step(at, pass.is_backward);
            std::size_t length = 0;
            const char32_t code = next_code_point(character, length);
            for (const State* state : waiting_) {
                if (contains(state->term->set, code, character)) pending_.push_back(state->next);
            }
        }
    }

    std::string_view step(std::size_t& at, bool is_backward) const {
        const std::size_t from = at;
        do {
            at = is_backward ? at - 1 : at + 1;
        } while (at > 0 && is_inside_character(text_, at));
        return is_backward ? text_.substr(at, from - at) : text_.substr(from, at - from);
    }

    void follow_empty_moves(std::size_t at) {
        ++round_;
        waiting_.clear();
        while (!pending_.empty()) {
            const std::size_t index = pending_.back();
            pending_.pop_back();
            if (std::exchange(visited_[index], round_) == round_) continue;
            budget_.spend(1);
            const State& state = automaton_.states_[index];
            if (index == 0) {
                accepted_.back()[at] = true;
            } else if (state.term == nullptr) {
                pending_.push_back(state.next);
                pending_.push_back(state.other);
            } else if (state.term->kind == Term::Kind::set) {
                waiting_.push_back(&state);
            } else if (holds(state, at)) {
                pending_.push_back(state.next);
            }
        }
    }

    [[nodiscard]] bool holds(const State& state, std::size_t at) const {
        const Term& term = *state.term;
        if (term.kind == Term::Kind::begin) return at == 0;
        if (term.kind == Term::Kind::end) return at == text_.size();
        if (term.kind == Term::Kind::look) return accepted_[state.other][at] != term.is_negated;
        return ((at > 0 && is_word(at - 1)) != is_word(at)) != term.is_negated;
    }

    [[nodiscard]] bool is_word(std::size_t at) const {
        const char c = at < text_.size() ? text_[at] : ' ';
        return c == '_' || (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') ||
               (c >= 'A' && c <= 'Z');
    }

    bool contains(const CharSet& set, char32_t code, std::string_view character) {
        constexpr std::uint64_t property_steps = 8;
        const auto range = std::ranges::lower_bound(set.ranges, code, {}, &CodeRange::second);
        if (range != set.ranges.end() && range->first <= code) return !set.is_negated;
        for (const std::string& property : set.properties) {
            if (!budget_.spend(property_steps)) return false;
            if (automaton_.has_property_(property, character)) return !set.is_negated;
        }
        return set.is_negated;
    }

    const Automaton& automaton_;
    std::string_view text_;
    Budget& budget_;
    std::vector<std::vector<bool>> accepted_;  // by pass and position
    std::vector<std::uint64_t> visited_;       // by state: the last round that reached it
    std::uint64_t round_ = 0;
    std::vector<std::size_t> pending_;
    std::vector<const State*> waiting_;  // for the next character
};

Automaton::Automaton(const Term& root, HasProperty has_property)
    : has_property_(std::move(has_property)) {
    const std::size_t start = compile(root, 0, false);
    passes_.push_back({start, false});
}

bool Automaton::search(std::string_view text, Budget& budget) const {
    constexpr std::uint64_t setup_steps = 16;
    return budget.spend(setup_steps + states_.size() / 16) && Run(*this, text, budget).matches();
}

std::size_t Automaton::add(State state) {
    states_.push_back(state);
    return states_.size() - 1;
}

std::size_t Automaton::compile(const Term& term, std::size_t next, bool is_backward) {
    const std::size_t count = term.parts.size();
    if (term.kind == Term::Kind::repeat) return compile_repeat(term, next, is_backward);
    if (term.kind == Term::Kind::sequence) {
        for (std::size_t done = 0; done < count; ++done) {
            next = compile(term.parts[is_backward ? done : count - 1 - done], next, is_backward);
        }
        return next;
    }
    if (term.kind == Term::Kind::choice) {
        std::size_t start = compile(term.parts[0], next, is_backward);
        for (std::size_t index = 1; index < count; ++index) {
            start = add({nullptr, start, compile(term.parts[index], next, is_backward)});
        }
        return start;
    }
    if (term.kind != Term::Kind::look) return add({&term, next});
    const std::size_t start = compile(term.parts[0], 0, !term.is_behind);
    passes_.push_back({start, !term.is_behind});
    return add({&term, next, passes_.size() - 1});
}

std::size_t Automaton::compile_repeat(const Term& term, std::size_t next, bool is_backward) {
    std::size_t start = next;
    if (term.max == Term::unbounded) {
        start = add({nullptr, next});
        const std::size_t body = compile(term.parts[0], start, is_backward);
        states_[start].other = body;
    } else {
        for (std::uint32_t copy = term.min; copy < term.max; ++copy) {
            start = add({nullptr, next, compile(term.parts[0], start, is_backward)});
        }
    }
    for (std::uint32_t copy = 0; copy < term.min; ++copy) {
        start = compile(term.parts[0], start, is_backward);
    }
    return start;
}

}  // namespace starling::schemas
