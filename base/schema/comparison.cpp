// Comparison: the search, the combining keywords, numbers and strings.
#include "base/schema/comparison.hpp"

#include "base/json_numbers.hpp"

#include <algorithm>

namespace starling::schemas {
namespace {

constexpr std::size_t comparison_depth_max = 200;

// Whether keywords that the comparison does not reason about make the set smaller than it appears.
bool has_hidden_limits(const ValueSet& set) {
    return !set.excluded.empty() || std::ranges::any_of(set.parts, [](Link part) {
        return part->condition != nullptr || !part->dependent_schemas.empty() ||
               part->unevaluated_fields != nullptr || part->unevaluated_items != nullptr;
    });
}

bool restricts_text(Link part) {
    return part->pattern || part->format != nullptr;
}

bool has_divisor(Link part) {
    return part->multiple_of.has_value();
}

bool is_multiple_of(const ValueSet& set, const Value& divisor) {
    if ((set.types & type::fraction) == 0 && json::is_multiple(1, divisor)) return true;
    return std::ranges::any_of(set.parts, [&](Link part) {
        return part->multiple_of && json::is_multiple(*part->multiple_of, divisor);
    });
}

}  // namespace

std::optional<Breach> Comparison::run(const Subschema& writer, const Subschema& reader) {
    if (prover_.is_same(&writer, &reader)) return std::nullopt;
    const bool is_proved = fits(prover_.narrowed({}, &writer), &reader, {});
    if (prover_.is_exhausted()) {
        return Breach{{}, "the schemas are too complex to compare", is_forward_, true};
    }
    return is_proved ? std::nullopt : std::optional(breach_);
}

bool Comparison::broken(Place rule, const std::string& one, const std::string& other) {
    const std::string writer = is_forward_ ? "the new schema " : "the old schema ";
    breach_ = {rule, writer + one + (is_forward_ ? ", the old one " : ", the new one ") + other,
               is_forward_};
    return false;
}

bool Comparison::undecided(Place rule, const std::string& one, const std::string& other) {
    broken(rule, one, other);
    return doubted(true);
}

bool Comparison::doubted(bool has_doubt) {
    breach_.is_undecided = breach_.is_undecided || has_doubt;
    return false;
}

bool Comparison::child_fits(const ValueSet& from, Link reader, Place parent) {
    return reader == nullptr || fits(from, reader, parent + reader->step);
}

bool Comparison::fits(const ValueSet& from, Link reader, Place place) {
    const Subschema& to = *reader->target;
    if (to.accepts_all) return true;
    if (std::ranges::any_of(from.parts, [&](Link part) { return prover_.is_same(part, &to); })) {
        return true;
    }
    if (depth_ == comparison_depth_max) prover_.budget().exhaust();
    if (!prover_.spend(8 + from.parts.size() + from.possible.size() + place.size() / 64)) {
        return false;
    }
    const auto [goal, is_new] = assumed_.emplace(from.key(), &to);
    if (!is_new) return true;
    const std::size_t proved_before = trail_.size();
    trail_.push_back(goal);
    ++depth_;
    const bool is_proved = prove(from, to, place);
    --depth_;
    // What was proved meanwhile may rest on this goal.
    for (; !is_proved && trail_.size() > proved_before; trail_.pop_back()) {
        assumed_.erase(trail_.back());
    }
    return is_proved;
}

bool Comparison::prove(const ValueSet& from, const Subschema& to, Place place) {
    if (const auto values = prover_.values_of(from)) {
        return std::ranges::all_of(*values, [&](const Value& value) {
            const auto fault = first_fault(to, value, prover_.budget());
            return !fault ||
                   broken(place + fault->rule, "accepts " + json::in_short(value), "does not");
        });
    }
    if (keywords_fit(from, to, place)) return true;
    if (const Links* cases = from.open_union()) return cases_fit(from, *cases, to, place);
    return prover_.is_empty(from) || doubted(has_hidden_limits(from));
}

bool Comparison::cases_fit(const ValueSet& from, const Links& cases, const Subschema& to,
                           Place place) {
    const bool is_one_of = cases.front()->step.starts_with("/oneOf");
    ValueSet rest = from;
    rest.decided.push_back(&cases);
    for (const Link each : cases) {
        const ValueSet chosen = prover_.narrowed(rest, each);
        ValueSet one = chosen;
        for (const Link other : cases) {
            if (other == each || prover_.excludes(chosen, other)) continue;
            one.possible.push_back(other);
            if (is_one_of) one.excluded.push_back(other);
        }
        if (!fits(one, &to, place)) return false;
    }
    return true;
}

bool Comparison::keywords_fit(const ValueSet& from, const Subschema& to, Place place) {
    Types types = Prover::types_in(from);
    if ((types & type::fraction) != 0 && is_multiple_of(from, 1)) types &= ~type::fraction;
    if (to.types == type::nothing) return broken(place, "accepts values", "accepts none");
    if ((types & ~to.types) != 0) {
        return broken(place + "/type", "accepts " + names_of(types),
                      "accepts " + names_of(to.types));
    }
    if (to.choices || to.constant) {
        broken(place + (to.choices ? "/enum" : "/const"), "accepts other values too",
               to.choices ? "lists the allowed values"
                          : "accepts " + json::in_short(*to.constant) + " only");
        const bool is_range =
            bound_of(from.parts, Side::lower) && bound_of(from.parts, Side::upper);
        return doubted(is_range || std::ranges::any_of(from.parts, restricts_text));
    }
    const auto reference_fits = [&](Link each) { return fits(from, each, place); };
    const auto member_fits = [&](Link each) { return child_fits(from, each, place); };
    return std::ranges::all_of(to.references, reference_fits) &&
           std::ranges::all_of(to.all_of, member_fits) &&
           ((types & type::number) == 0 || numbers_fit(from, to, place)) &&
           ((types & type::string) == 0 || strings_fit(from, to, place)) &&
           ((types & type::array) == 0 || arrays_fit(from, to, place)) &&
           ((types & type::object) == 0 || objects_fit(from, to, place)) &&
           union_fits(from, to, false, place) && union_fits(from, to, true, place) &&
           negation_fits(from, to, place) && condition_fits(from, to, place);
}

bool Comparison::union_fits(const ValueSet& from, const Subschema& to, bool is_one_of,
                            Place place) {
    const Links& all = is_one_of ? to.one_of : to.any_of;
    const auto has_same_union = [&](Link part) {
        return prover_.are_same(is_one_of ? part->one_of : part->any_of, all);
    };
    if (all.empty() || std::ranges::any_of(from.parts, has_same_union)) return true;
    if (from.open_union() != nullptr) return false;  // prove() tries each case, and sets the breach
    for (const Types kind : {type::null, type::boolean, type::number, type::string, type::array,
                             type::object, type::bytes}) {
        ValueSet some = from;
        some.types &= kind;
        if (!prover_.is_empty(some) && !alternative_fits(some, all, is_one_of, place)) return false;
    }
    return true;
}

// One alternative must cover the whole set. In a oneOf, the others must exclude it.
bool Comparison::alternative_fits(const ValueSet& from, const Links& all, bool is_one_of,
                                  Place place) {
    const std::string rule = place + (is_one_of ? "/oneOf" : "/anyOf");
    const std::string accepted = "accepts " + names_of(from.types);
    Links candidates;
    std::ranges::copy_if(all, std::back_inserter(candidates),
                         [&](Link each) { return !prover_.excludes(from, each); });
    if (candidates.empty()) {
        return broken(rule, accepted, "has no alternative that covers all of it");
    }
    if (candidates.size() == 1) return fits(from, candidates.front(), place);
    for (const Link each : candidates) {
        if (!fits(from, each, place)) continue;
        if (!is_one_of) return true;
        const ValueSet matched = prover_.narrowed(from, each);
        const auto is_ruled_out = [&](Link other) {
            return other == each || prover_.excludes(matched, other);
        };
        return std::ranges::all_of(candidates, is_ruled_out) ||
               undecided(rule, accepted, "has several alternatives that may match it");
    }
    return undecided(rule, accepted, "has no single alternative that covers all of it");
}

bool Comparison::negation_fits(const ValueSet& from, const Subschema& to, Place place) {
    if (to.negation == nullptr || prover_.excludes(from, to.negation)) return true;
    // A list of forbidden values can be tried one by one.
    const ValueSet forbidden = prover_.narrowed(from, to.negation);
    const auto values = prover_.values_of(forbidden);
    if (values && !values->empty()) {
        return broken(place + "/not", "accepts " + json::in_short(values->front()), "does not");
    }
    return undecided(place + "/not", "may accept values", "excludes them with not");
}

bool Comparison::condition_fits(const ValueSet& from, const Subschema& to, Place place) {
    if (to.condition == nullptr) return true;
    ValueSet when_true = from;
    ValueSet when_false = from;
    for (const Link part : from.parts) {
        if (!prover_.is_same(part->condition, to.condition)) continue;
        if (prover_.is_same(part->then, to.then) &&
            prover_.is_same(part->otherwise, to.otherwise)) {
            return true;
        }
        when_true = prover_.narrowed(prover_.narrowed(when_true, part->condition), part->then);
        when_false = prover_.narrowed(when_false, part->otherwise);
    }
    return ((prover_.excludes(from, to.condition) || child_fits(when_true, to.then, place)) &&
            child_fits(when_false, to.otherwise, place)) ||
           doubted(true);
}

bool Comparison::numbers_fit(const ValueSet& from, const Subschema& to, Place place) {
    const bool only_integers = is_multiple_of(from, 1);
    for (const Side side : {Side::lower, Side::upper}) {
        const auto needed = bound_of({&to}, side);
        const auto given = bound_of(from.parts, side);
        if (!needed || implies(given, *needed, side, only_integers)) continue;
        const auto words = [](const Bound& bound) {
            return "has " + std::string(bound.keyword) + ' ' + json::in_short(bound.at);
        };
        broken(pointer_to(place, needed->keyword), given ? words(*given) : "has no such bound",
               words(*needed));
        return doubted(given && std::ranges::any_of(from.parts, has_divisor));
    }
    if (!to.multiple_of || is_multiple_of(from, *to.multiple_of)) return true;
    return broken(place + "/multipleOf", "accepts other numbers too",
                  "accepts only multiples of " + json::in_short(*to.multiple_of));
}

bool Comparison::strings_fit(const ValueSet& from, const Subschema& to, Place place) {
    const bool is_restricted = std::ranges::any_of(from.parts, restricts_text);
    if (!counts_fit(from.count(&Subschema::length), to.length, place, "Length")) {
        return doubted(is_restricted);
    }
    const auto has_format = [&](Link part) { return part->format == to.format; };
    if (to.format != nullptr && std::ranges::none_of(from.parts, has_format)) {
        broken(place + "/format", "does not assert the format " + std::string(to.format->name),
               "does");
        return doubted(is_restricted);
    }
    const auto has_pattern = [&](Link part) {
        return part->pattern && part->pattern->source() == to.pattern->source();
    };
    if (!to.pattern || std::ranges::any_of(from.parts, has_pattern)) return true;
    return undecided(place + "/pattern",
                     is_restricted ? "restricts the string in another way" : "has no pattern",
                     "has the pattern " + json::in_short(to.pattern->source()));
}

bool Comparison::counts_fit(const Count& from, const Count& to, Place place,
                            std::string_view keyword) {
    const auto told = [&](std::string_view end, std::uint64_t one, std::uint64_t other,
                          std::uint64_t unbounded) {
        const std::string name = std::string(end) + std::string(keyword);
        return broken(
            pointer_to(place, name),
            one == unbounded ? "has no " + name : "has " + name + ' ' + std::to_string(one),
            "has " + name + ' ' + std::to_string(other));
    };
    constexpr Count every;
    if (from.min < to.min) return told("min", from.min, to.min, every.min);
    return from.max <= to.max || told("max", from.max, to.max, every.max);
}

}  // namespace starling::schemas
