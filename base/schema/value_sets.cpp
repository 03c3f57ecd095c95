#include "base/schema/value_sets.hpp"

#include "base/json_numbers.hpp"

#include <algorithm>

namespace starling::schemas {
namespace {

// More than 0 is at least 1, if only integers count.
Bound closed_for_integers(Bound bound, Side side) {
    const auto* at = bound.at.as<std::int64_t>();
    constexpr std::int64_t edge = std::int64_t{1} << 62U;
    if (!bound.is_open || at == nullptr || *at >= edge || *at <= -edge) return bound;
    return {Value(*at + (side == Side::lower ? 1 : -1)), false, bound.keyword};
}

bool has_same_shape(const Subschema& one, const Subschema& other) {
    const auto is_same_assertion = [](const auto& a, const auto& b) {
        return a.first == b.first && json::equal(a.second, b.second);
    };
    return one.references.size() == other.references.size() &&
           std::ranges::equal(one.children, other.children, {}, &Subschema::step,
                              &Subschema::step) &&
           std::ranges::equal(one.assertions, other.assertions, is_same_assertion);
}

// The in-place subschemas of a part, without the alternatives that were decided.
Links undecided_below(const Subschema& part, const ValueSet& set) {
    Links all = part.in_place();
    for (const Links* alternatives : {&part.any_of, &part.one_of}) {
        if (std::ranges::count(set.decided, alternatives) == 0) continue;
        const auto first = std::ranges::find(all, alternatives->front());
        all.erase(first, first + static_cast<std::ptrdiff_t>(alternatives->size()));
    }
    return all;
}

}  // namespace

const Links* ValueSet::open_union() const {
    for (const Link part : parts) {
        for (const Links* alternatives : {&part->any_of, &part->one_of}) {
            if (alternatives->empty()) continue;
            if (std::ranges::count(decided, alternatives) == 0) return alternatives;
        }
    }
    return nullptr;
}

Count ValueSet::count(Count Subschema::*member) const {
    Count all;
    for (const Link part : parts) {
        all = {std::max(all.min, (part->*member).min), std::min(all.max, (part->*member).max)};
    }
    return all;
}

std::set<std::string> ValueSet::required() const {
    std::set<std::string> names;
    for (const Link part : parts) names.insert(part->required.begin(), part->required.end());
    return names;
}

std::set<std::string> ValueSet::required(const std::string& given) const {
    std::set<std::string> names = required();
    names.insert(given);
    for (const Link part : parts) {
        for (const Dependency& each : part->dependencies) {
            if (each.field == given) names.insert(each.required.begin(), each.required.end());
        }
    }
    return names;
}

std::optional<Bound> bound_of(const Links& parts, Side side) {
    std::optional<Bound> tightest;
    const auto consider = [&](const std::optional<Value>& at, bool is_open, const char* keyword) {
        if (!at) return;
        const Bound bound{*at, is_open, keyword};
        if (!implies(tightest, bound, side, false)) tightest = bound;
    };
    for (const Link part : parts) {
        if (side == Side::lower) {
            consider(part->minimum, false, "minimum");
            consider(part->above, true, "exclusiveMinimum");
        } else {
            consider(part->maximum, false, "maximum");
            consider(part->below, true, "exclusiveMaximum");
        }
    }
    return tightest;
}

bool implies(const std::optional<Bound>& inner, const Bound& outer, Side side, bool only_integers) {
    if (!inner) return false;
    const Bound one = only_integers ? closed_for_integers(*inner, side) : *inner;
    const Bound other = only_integers ? closed_for_integers(outer, side) : outer;
    const auto order = json::order_of(one.at, other.at);
    if (order == 0) return one.is_open || !other.is_open;
    return side == Side::lower ? order > 0 : order < 0;
}

ValueSet Prover::narrowed(ValueSet set, Link schema) {
    if (schema == nullptr || !spend(1 + set.parts.size() / 32)) return set;
    const Subschema& part = *schema->target;
    if (std::ranges::count(set.parts, &part) > 0) return set;
    set.parts.push_back(&part);
    set.types &= part.admits;
    if (part.negation != nullptr) set.excluded.push_back(part.negation);
    for (const Link each : part.references) set = narrowed(std::move(set), each);
    for (const Link each : part.all_of) set = narrowed(std::move(set), each);
    return set;
}

ValueSet Prover::members(const ValueSet& set, const Select& select) {
    ValueSet inner;
    if (!spend(1 + set.parts.size() / 2)) return inner;
    for (const Link part : set.parts) {
        for (const Link each : select(*part)) inner = narrowed(std::move(inner), each);
    }
    return inner;
}

Links Prover::reachable(const ValueSet& set) {
    Links all = set.parts;
    const auto add = [&](const Links& more) {
        for (const Link each : more) {
            if (!spend(1 + all.size() / 32)) return;
            if (std::ranges::count(all, each->target) == 0) all.push_back(each->target);
        }
    };
    add(set.possible);
    for (std::size_t next = 0; next < all.size(); ++next) add(undecided_below(*all[next], set));
    return all;
}

Types Prover::types_in(const ValueSet& set) {
    Types types = set.types;
    const auto drop_if_empty = [&](Types kind, Count Subschema::*member) {
        if ((types & kind) == 0) return;
        const Count count = set.count(member);
        if (count.min > count.max) types &= ~kind;
    };
    drop_if_empty(type::string, &Subschema::length);
    drop_if_empty(type::array, &Subschema::items_count);
    drop_if_empty(type::object, &Subschema::fields_count);
    if ((types & type::number) == 0) return types;
    const auto low = bound_of(set.parts, Side::lower);
    const auto high = bound_of(set.parts, Side::upper);
    if (!low || !high) return types;
    const auto order = json::order_of(low->at, high->at);
    const bool has_none = order > 0 || (order == 0 && (low->is_open || high->is_open));
    return has_none ? types & ~type::number : types;
}

std::optional<Value::List> Prover::values_of(const ValueSet& set) {
    std::optional<Value::List> all;
    if ((types_in(set) & ~(type::null | type::boolean)) == 0) {
        all = Value::List{Value(), Value(false), Value(true)};
    }
    for (const Link part : set.parts) {
        if (all || (!part->constant && !part->choices)) continue;
        all = part->constant ? Value::List{*part->constant} : *part->choices;
        spend(part->literal_steps / 4);
    }
    if (!all) return all;
    std::erase_if(*all, [&](const Value& value) {
        const auto is_accepted = [&](Link each) { return accepts(*each, value, budget_); };
        return (type_of(value) & set.types) == 0 || !std::ranges::all_of(set.parts, is_accepted) ||
               std::ranges::any_of(set.excluded, is_accepted);
    });
    return all;
}

bool Prover::is_empty(const ValueSet& set, int depth) {
    if (!spend(1 + set.parts.size() / 2)) return false;
    const Types types = types_in(set);
    if (types == type::nothing) return true;
    if (std::ranges::any_of(set.excluded, [](Link each) { return each->accepts_all; })) return true;
    if (const auto values = values_of(set)) return values->empty();
    if (depth == 0) return false;
    if (types == type::object && has_no_object(set, depth)) return true;
    const Links* alternatives = set.open_union();
    if (alternatives == nullptr) return false;
    ValueSet rest = set;
    rest.decided.push_back(alternatives);
    return std::ranges::all_of(
        *alternatives, [&](Link each) { return is_empty(narrowed(rest, each), depth - 1); });
}

// Some required field can have no value. This is what separates the members of a tagged union.
bool Prover::has_no_object(const ValueSet& set, int depth) {
    const auto is_impossible = [&](const std::string& name) {
        const Select select = [&](const Subschema& part) { return part.for_field(name, budget_); };
        return is_empty(members(set, select), depth - 1);
    };
    return std::ranges::any_of(
        set.parts, [&](Link part) { return std::ranges::any_of(part->required, is_impossible); });
}

bool Prover::excludes(const ValueSet& set, Link schema) {
    return is_empty(narrowed(set, schema)) ||
           std::ranges::any_of(set.excluded, [&](Link each) { return is_same(each, schema); });
}

// Two recursive schemas are the same unless some pair of corresponding subschemas differs.
bool Prover::is_same(Link one, Link other) {
    if (one == nullptr || other == nullptr) return one == other;
    using Pair = std::pair<Link, Link>;
    const Pair start(one->target, other->target);
    std::vector<Pair> pending{start};
    std::set<Pair> seen;
    while (!pending.empty()) {
        const Pair pair(pending.back().first->target, pending.back().second->target);
        pending.pop_back();
        const auto known = same_.find(pair);
        if (known != same_.end() && known->second) continue;
        if (!spend(1) || known != same_.end()) return same_[start] = false;
        if (!seen.insert(pair).second) continue;
        const auto& [a, b] = pair;
        budget_.spend(a->literal_steps + a->required.size() + a->children.size());
        if (!has_same_shape(*a, *b)) return same_[start] = false;
        for (const auto links : {&Subschema::children, &Subschema::references}) {
            std::ranges::transform(a->*links, b->*links, std::back_inserter(pending),
                                   [](Link x, Link y) { return Pair(x, y); });
        }
    }
    for (const Pair& pair : seen) same_[pair] = true;
    return true;
}

bool Prover::are_same(const Links& one, const Links& other) {
    return std::ranges::equal(one, other, [&](Link a, Link b) { return is_same(a, b); });
}

}  // namespace starling::schemas
