#include "base/schema/pattern.hpp"

#include "base/schema/pattern_automaton.hpp"
#include "base/schema/pattern_syntax.hpp"

#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <optional>
#include <utility>

namespace starling::schemas {
namespace {

constexpr std::uint64_t re2_repeats_max = 1000;  // RE2's limit on nested counted repeats
constexpr std::uint64_t re2_size_max = 20'000;   // far below what fits into re2_memory
constexpr std::int64_t re2_memory = std::int64_t{2} << 20U;
constexpr std::uint64_t property_size = 1500;  // the instructions of the largest one, \p{L}
constexpr std::size_t source_bytes_max = 8192;

struct Measures {
    std::uint64_t terms = 1;                  // with repeats written out
    std::uint64_t re2_size = 1;               // an estimate of RE2's instructions
    std::uint64_t repeats = 1;                // the largest product of nested counts
    std::uint64_t sets = 0;                   // the most NFA states that can be active at once
    std::uint64_t width = 0;                  // the same, if all matches start at one position
    std::optional<std::uint64_t> length = 0;  // of every match, if it is fixed
    bool is_anchored = false;
    bool needs_automaton = false;
};

Measures measure(const Term& term);

Measures measure_repeat(const Term& term) {
    const Measures part = measure(term.parts[0]);
    const auto times = [&](std::uint64_t one) {
        return std::min(one * std::max<std::uint64_t>(term.copies(), 1), std::uint64_t{1} << 32U);
    };
    Measures all = part;
    all.terms = times(part.terms + 1);
    all.re2_size = times(part.re2_size + 1);
    all.repeats = times(part.repeats);
    all.sets = times(part.sets);
    all.width = part.length ? part.width : all.sets;
    all.length = std::nullopt;
    if (part.length && term.min == term.max) all.length = term.max == 0 ? 0 : times(*part.length);
    all.is_anchored = false;
    return all;
}

void append_measures(Measures& all, const Measures& part, bool is_choice, bool is_first) {
    all.terms += part.terms;
    all.re2_size += part.re2_size;
    all.repeats = std::max(all.repeats, part.repeats);
    all.sets += part.sets;
    all.needs_automaton = all.needs_automaton || part.needs_automaton;
    if (is_first) all.is_anchored = part.is_anchored;
    if (is_choice) {
        all.is_anchored = all.is_anchored && part.is_anchored;
        all.width += part.width;
        all.length = is_first || all.length == part.length ? part.length : std::nullopt;
    } else {
        all.width = all.length ? std::max(all.width, part.width) : all.width + part.sets;
        all.length =
            all.length && part.length ? std::optional(*all.length + *part.length) : std::nullopt;
    }
}

Measures measure(const Term& term) {
    if (term.kind == Term::Kind::repeat) return measure_repeat(term);
    Measures all;
    if (term.kind == Term::Kind::set) {
        for (const CodeRange& range : term.set.ranges) all.re2_size += range.second < 0x80 ? 1 : 10;
        all.re2_size += property_size * term.set.properties.size();
        all.length = all.sets = all.width = 1;
    }
    all.is_anchored = term.kind == Term::Kind::begin;
    // RE2 would find a \B between the bytes of one character.
    all.needs_automaton = term.kind == Term::Kind::look || term.is_negated;
    for (const Term& part : term.parts) {
        append_measures(all, measure(part), term.kind == Term::Kind::choice,
                        &part == term.parts.data());
    }
    return all;
}

std::string re2_character(char32_t code) {
    std::array<char, 8> digits{};
    char* end = std::to_chars(digits.data(), digits.data() + digits.size(), +code, 16).ptr;
    return "\\x{" + std::string(digits.data(), end) + '}';
}

std::string re2_set(const CharSet& set) {
    if (set.ranges.empty() && set.properties.empty()) return "[^\\x00-\\x{10ffff}]";
    std::string text = set.is_negated ? "[^" : "[";
    for (const auto& [first, last] : set.ranges) {
        text += re2_character(first) + '-' + re2_character(last);
    }
    for (const std::string& property : set.properties) text += property;
    // RE2 turns [Aa] into a case-insensitive literal, and some versions then lose the A of a|[Aa].
    // A surrogate prevents that, and occurs in no valid UTF-8.
    if (!set.is_negated && set.ranges.size() == 2) text += "\\x{d800}";
    return text + ']';
}

std::string re2_syntax(const Term& term) {
    if (term.kind == Term::Kind::set) return re2_set(term.set);
    if (term.kind == Term::Kind::begin) return "\\A";
    if (term.kind == Term::Kind::end) return "\\z";
    if (term.kind == Term::Kind::boundary) return "\\b";
    std::string text = "(?:";
    for (const Term& part : term.parts) {
        if (term.kind == Term::Kind::choice && &part != term.parts.data()) text += '|';
        text += re2_syntax(part);
    }
    text += ')';
    if (term.kind != Term::Kind::repeat) return text;
    const std::string max = term.max == Term::unbounded ? "" : std::to_string(term.max);
    return text + '{' + std::to_string(term.min) + ',' + max + '}';
}

std::unique_ptr<RE2> compile_re2(const std::string& syntax) {
    RE2::Options options;
    options.set_log_errors(false);
    options.set_max_mem(re2_memory);
    auto compiled = std::make_unique<RE2>(syntax, options);
    return compiled->ok() ? std::move(compiled) : nullptr;
}

using PropertyMatchers = std::map<std::string, std::unique_ptr<RE2>>;

void compile_properties(const Term& term, PropertyMatchers& matchers) {
    for (const std::string& property : term.set.properties) {
        if (!matchers.contains(property)) matchers[property] = compile_re2(property);
    }
    for (const Term& part : term.parts) compile_properties(part, matchers);
}

// RE2 normally needs one table lookup for each byte. With many active states its cache of DFA
// states can overflow, and it then visits each of them for each byte.
std::uint64_t steps_per_four_bytes(const Measures& measures) {
    constexpr std::uint64_t cached_width_max = 12;
    const std::uint64_t width = measures.is_anchored ? measures.width : measures.sets;
    return width <= cached_width_max ? 1 : width * 2;
}

}  // namespace

struct Pattern::Compiled {
    std::string source;
    Term tree;
    std::uint64_t steps_per_four_bytes = 0;  // of re2
    PropertyMatchers properties;
    std::unique_ptr<RE2> re2;
    std::optional<Automaton> automaton;  // if there is no re2
    std::uint64_t size = 0;
};

tl::expected<Pattern, std::string> Pattern::compile(std::string_view source) {
    using Refusal = tl::unexpected<std::string>;
    if (source.size() > source_bytes_max) return Refusal("it is longer than 8,192 bytes");
    auto tree = parse_pattern(source);
    if (!tree) return tl::unexpected(tree.error());
    const auto made = std::make_shared<Compiled>();
    made->source = source;
    made->tree = std::move(*tree);
    const Measures measures = measure(made->tree);
    if (measures.terms > terms_max) {
        return Refusal("its repeat counts are too large, so limit the length with maxLength");
    }
    compile_properties(made->tree, made->properties);
    for (const auto& [name, matcher] : made->properties) {
        if (!matcher) return Refusal("the Unicode property " + name + " is not supported");
    }
    made->size = property_size * made->properties.size();
    if (measures.needs_automaton || measures.repeats > re2_repeats_max ||
        measures.re2_size > re2_size_max) {
        made->size += measures.terms;
        made->automaton.emplace(made->tree, [all = &made->properties](const std::string& property,
                                                                      std::string_view text) {
            return RE2::FullMatch({text.data(), text.size()}, *all->at(property));
        });
    } else {
        made->size += measures.re2_size;
        made->steps_per_four_bytes = steps_per_four_bytes(measures);
        made->re2 = compile_re2(re2_syntax(made->tree));
        if (!made->re2) return Refusal("RE2 cannot compile it");
    }
    Pattern pattern;
    pattern.compiled_ = made;
    return pattern;
}

bool Pattern::search(std::string_view text, Budget& budget) const {
    if (compiled_->automaton) return compiled_->automaton->search(text, budget);
    constexpr std::uint64_t call_steps = 8;
    return budget.spend(call_steps + text.size() * compiled_->steps_per_four_bytes / 4) &&
           RE2::PartialMatch({text.data(), text.size()}, *compiled_->re2);
}

const std::string& Pattern::source() const {
    return compiled_->source;
}

std::uint64_t Pattern::size() const {
    return compiled_->size;
}

}  // namespace starling::schemas
