#include "node/policy/conflicts.hpp"

#include "base/hash.hpp"
#include "base/json_numbers.hpp"
#include "base/mutant.hpp"
#include "crdt/ancestry.hpp"
#include "node/kit/public_values.hpp"

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

struct Contender {
    crdt::Sibling written;
    Value value;
    crdt::Ancestry ancestry;

    // Null: it has no such field.  REQUIRES: the value is a map.
    [[nodiscard]] const Value* field(const std::string& name) const {
        const Value::Map& fields = *value.as<Value::Map>();
        const auto found = fields.find(name);
        return found == fields.end() ? nullptr : &found->second;
    }
};

using Contenders = std::vector<Contender>;  // the latest first

Contenders contenders_in(const crdt::View& view) {
    Contenders all;
    for (const crdt::Sibling& sibling : view.siblings) {
        Contender each{sibling, detail::unpacked(sibling.value), crdt::Ancestry::in(sibling.value)};
        // A node may write the values of a commit long after it.
        if (each.ancestry.slot != 0) each.written.time = HybridTime::of(each.ancestry.time_ms, 0);
        all.push_back(std::move(each));
    }
    std::ranges::sort(all, std::greater<>(), [](const Contender& each) {
        return std::pair(each.written.time, each.written.version);
    });
    return all;
}

// Names all writes that live under the key.
std::uint64_t imprint_of(const crdt::View& view) {
    if (view.blend != 0) return view.blend;
    Hasher hasher("starling/v1/rows");
    const auto add = [&](const crdt::Dot& dot) {
        hasher.add(crdt::ShortDot::of(dot).origin).add(dot.counter);
    };
    add(view.version);
    for (const crdt::Sibling& each : view.siblings) add(each.version);
    return hasher.finish64();
}

void keep_last_commits(Contenders& all) {
    const auto order = [](const Contender& each) {
        return std::pair(each.ancestry.commit, each.written.version);
    };
    Contenders kept;
    std::ranges::copy_if(all, std::back_inserter(kept), [&](const Contender& each) {
        return each.ancestry.slot == 0 || std::ranges::none_of(all, [&](const Contender& other) {
                   return other.ancestry.slot == each.ancestry.slot && order(other) > order(each);
               });
    });
    all = std::move(kept);
}

void prefer_agent(Contenders& all, const std::string& agent) {
    const auto is_other = [&](const Contender& each) { return each.written.author.agent != agent; };
    if (!agent.empty() && !std::ranges::all_of(all, is_other)) std::erase_if(all, is_other);
}

std::optional<Value> union_of(const std::vector<const Value*>& values) {
    Value::List all;
    std::set<Bytes> known;
    for (auto each = values.rbegin(); each != values.rend(); ++each) {
        const auto* list = (*each)->as<Value::List>();
        if (list == nullptr) return std::nullopt;
        for (const Value& element : *list) {
            if (known.insert(value_bytes(element)).second) all.push_back(element);
        }
    }
    return Value(std::move(all));
}

// Numbers have an order among themselves, and so have texts.
std::partial_ordering rank_of(const Value& a, const Value& b) {
    const auto* one = a.as<std::string>();
    const auto* other = b.as<std::string>();
    if (one != nullptr && other != nullptr) return *one <=> *other;
    return json::order_of(a, b);
}

// Nothing: the rule makes no value of these (I3).
std::optional<Value> by_rule(Merge merge, const std::vector<const Value*>& values) {
    if (merge == Merge::unite) return union_of(values);
    if (merge != Merge::max && merge != Merge::min) return std::nullopt;
    const Value* best = values.front();
    for (const Value* each : values) {
        const auto order = rank_of(*each, *best);
        if (order == std::partial_ordering::unordered) return std::nullopt;
        if (merge == Merge::max ? std::is_gt(order) : std::is_lt(order)) best = each;
    }
    return *best;
}

// Whether one of the writers saw this change of the field, and replaced or removed it.
bool is_replaced(const Contenders& all, const crdt::FieldStamp& stamp) {
    return std::ranges::any_of(all, [&](const Contender& each) {
        if (STARLING_MUTANT(220, !each.ancestry.covers(stamp.dot), true)) return false;
        const auto dots = each.ancestry.dots_of(stamp.field);
        return each.field(stamp.field) == nullptr ||
               std::ranges::find(dots, stamp.dot) == dots.end();
    });
}

// The values of a field that nobody replaced.  Their stamps join `stamps`.
std::vector<const Value*> live_values(const Contenders& all, const std::string& field,
                                      std::set<crdt::FieldStamp>& stamps) {
    std::vector<const Value*> live;
    for (const Contender& each : all) {
        if (each.field(field) == nullptr) continue;
        for (const crdt::ShortDot& dot : each.ancestry.dots_of(field)) {
            if (is_replaced(all, {field, dot})) continue;
            live.push_back(each.field(field));
            if (dot != crdt::ShortDot{}) stamps.insert({field, dot});
        }
    }
    return live;
}

bool have_one_base(const Contenders& all) {
    return std::ranges::all_of(all, [&](const Contender& each) {
        return !each.ancestry.clock.empty() && each.ancestry.base == all.front().ancestry.base &&
               each.value.as<Value::Map>() != nullptr;
    });
}

// Each gets the changes of the others, and keeps its own value of a field that is contested.
void join_fields(Contenders& all, Merge merge) {
    crdt::Ancestry joined{.base = all.front().ancestry.base};
    std::set<std::string> fields;
    for (const Contender& each : all) {
        for (const crdt::ShortDot& dot : each.ancestry.clock) joined.cover(dot);
        for (const auto& [field, value] : *each.value.as<Value::Map>()) fields.insert(field);
    }
    std::set<crdt::FieldStamp> stamps;
    std::vector<Value::Map> records(all.size());
    for (const std::string& field : fields) {
        const auto live = live_values(all, field, stamps);
        if (live.empty()) continue;
        const bool are_equal =
            std::ranges::all_of(live, [&](const Value* each) { return *each == *live.front(); });
        const auto ruled = are_equal ? std::nullopt : by_rule(merge, live);
        for (std::size_t place = 0; place < all.size(); ++place) {
            const auto own = std::ranges::find(live, all[place].field(field));
            records[place][field] = ruled.value_or(own == live.end() ? *live.front() : **own);
        }
    }
    joined.stamps.assign(stamps.begin(), stamps.end());
    for (std::size_t place = 0; place < all.size(); ++place) {
        all[place].value = std::move(records[place]);
        all[place].written.value = joined.behind(all[place].value);
    }
}

void join_values(Contenders& all, Merge merge) {
    std::vector<const Value*> values;
    for (const Contender& each : all) values.push_back(&each.value);
    const auto ruled = by_rule(merge, values);
    if (!ruled) return;
    const auto same = std::ranges::find(all, *ruled, &Contender::value);
    Contender left = same == all.end() ? all.front() : *same;
    left.written.value = value_bytes(*ruled);
    all = {std::move(left)};
}

}  // namespace

bool settle_conflict(crdt::View& view, const ConflictRule& rule) {
    if (view.type != crdt::Type::lww || !view.conflicted) return false;
    Contenders all = contenders_in(view);
    keep_last_commits(all);
    prefer_agent(all, rule.owner);
    const bool joins = all.size() > 1 && have_one_base(all);
    if (joins) join_fields(all, rule.merge);
    if (!joins && all.size() > 1) join_values(all, rule.merge);
    prefer_agent(all, rule.winner);
    for (const std::string& agent : rule.priority) prefer_agent(all, agent);
    const bool is_same =
        all.size() == view.siblings.size() && all.front().written.version == view.version;
    if (is_same && !joins) return false;
    std::vector<crdt::Sibling> left;
    for (Contender& each : all) {
        if (each.written.value.size() > limits::encoded_value_bytes) return false;
        const auto equal = std::ranges::find(left, each.written.value, &crdt::Sibling::value);
        if (equal == left.end()) left.push_back(std::move(each.written));
    }
    view.blend = imprint_of(view);  // I2
    view.value = left.front().value;
    view.version = left.front().version;
    view.time = left.front().time;
    view.author = left.front().author;
    view.conflicted = left.size() > 1;
    view.undecided = view.undecided && view.conflicted;
    if (!view.conflicted) left.clear();
    view.siblings = std::move(left);
    return true;
}

Bytes changed_fields(const crdt::View* view, const Value& next, const crdt::Dot& dot) {
    const Value before = view == nullptr ? Value(Value::Map{}) : detail::unpacked(view->value);
    const auto* old = before.as<Value::Map>();
    const auto* fields = next.as<Value::Map>();
    if (old == nullptr || fields == nullptr) return value_bytes(next);
    crdt::Ancestry ancestry;
    if (view != nullptr) {
        ancestry = crdt::Ancestry::in(view->value);
        const bool is_full = ancestry.clock.size() >= crdt::Ancestry::origins_max ||
                             ancestry.stamps.size() >= crdt::Ancestry::stamps_max;
        if (ancestry.clock.empty() || is_full) ancestry = {.base = imprint_of(*view)};
    }
    ancestry.change(*old, *fields, crdt::ShortDot::of(dot));
    return ancestry.behind(next);
}

}  // namespace starling::node
