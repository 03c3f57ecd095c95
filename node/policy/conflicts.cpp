#include "node/policy/conflicts.hpp"

#include "base/blob_ref.hpp"
#include "base/hash.hpp"
#include "base/json_numbers.hpp"
#include "crdt/ancestry.hpp"
#include "node/kit/public_values.hpp"
#include "node/policy/field_join.hpp"

#include <algorithm>
#include <array>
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

    [[nodiscard]] bool is_delete() const { return crdt::is_tombstone(written.value); }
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

// Whether one of them has a conditional write that another has not seen.
bool has_concurrent_test(const Contenders& all) {
    return std::ranges::any_of(all, [&](const Contender& one) {
        return std::ranges::any_of(all, [&](const Contender& other) {
            return !other.ancestry.covers(one.ancestry.tested);
        });
    });
}

// `tied`: they are joined, but equal values are still a conflict. Two updates that each lower a
// stock from 5 to 4 have sold two items.
enum class Joining : std::uint8_t { impossible, joined, tied };

Joining join_changes(Contenders& all, Merge merge) {
    std::vector<MapVersion> versions;
    for (const Contender& each : all) versions.push_back({&each.value, &each.ancestry});
    auto joined = join_fields(versions, [&](const auto& live) { return by_rule(merge, live); });
    if (!joined) return Joining::impossible;
    for (std::size_t place = 0; place < all.size(); ++place)
        all[place].written.value = std::move(joined->values[place]);
    return joined->has_tie && has_concurrent_test(all) ? Joining::tied : Joining::joined;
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

// A delete is joined as the change that removes every field.
void drop_deleted_fields(Contender& write, const Contender& deletion) {
    const Value nothing{Value::Map{}};
    const auto ancestry = crdt::Ancestry::in(crdt::emptied_in(deletion.written.value));
    const std::array versions{MapVersion{&write.value, &write.ancestry},
                              MapVersion{&nothing, &ancestry}};
    auto joined = join_fields(versions, [](const auto& /*live*/) { return std::nullopt; });
    if (!joined) return;
    write.written.value = std::move(joined->values.front());
    write.value = detail::unpacked(write.written.value);
    write.ancestry = crdt::Ancestry::in(write.written.value);
}

// Takes the deletes out of `all`, and lets them act on the writes that are left.
Contenders take_deletes(Contenders& all, Merge merge) {
    const bool delete_is_latest = all.front().is_delete();
    Contenders deletes;
    std::ranges::copy_if(all, std::back_inserter(deletes), &Contender::is_delete);
    std::erase_if(all, [](const Contender& each) { return each.is_delete(); });
    for (const Contender& deletion : deletes) {
        for (Contender& write : all) drop_deleted_fields(write, deletion);
    }
    if (merge == Merge::latest) (delete_is_latest ? all : deletes).clear();
    return deletes;
}

}  // namespace

bool settle_conflict(crdt::View& view, const ConflictRule& rule) {
    if (view.type != crdt::Type::lww || !view.conflicted) return false;
    Contenders all = contenders_in(view);
    keep_last_commits(all);
    prefer_agent(all, rule.owner);
    Contenders deletes = take_deletes(all, rule.merge);
    const Joining joining = all.size() > 1 ? join_changes(all, rule.merge) : Joining::impossible;
    const bool joins = joining != Joining::impossible;
    if (!joins && all.size() > 1) join_values(all, rule.merge);
    const bool has_deletes = !deletes.empty();
    std::ranges::move(deletes, std::back_inserter(all));  // I4
    prefer_agent(all, rule.winner);
    for (const std::string& agent : rule.priority) prefer_agent(all, agent);
    const bool is_same =
        all.size() == view.siblings.size() && all.front().written.version == view.version;
    if (is_same && !joins && !has_deletes) return false;
    std::vector<crdt::Sibling> left;
    for (Contender& each : all) {
        if (each.written.value.size() > limits::encoded_value_bytes) return false;
        if (each.is_delete() && !left.empty() && crdt::is_tombstone(left.back().value)) continue;
        const auto equal = std::ranges::find(left, each.written.value, &crdt::Sibling::value);
        if (equal == left.end() || joining == Joining::tied)
            left.push_back(std::move(each.written));
    }
    view.blend = imprint_of(view);  // I2
    view.value = left.front().value;
    view.version = left.front().version;
    view.time = left.front().time;
    view.author = left.front().author;
    view.is_deleted = crdt::is_tombstone(view.value);
    view.conflicted = left.size() > 1;
    view.undecided = view.undecided && view.conflicted;
    if (!view.conflicted) left.clear();
    view.siblings = std::move(left);
    return true;
}

Bytes changed_fields(const crdt::View* view, const Value& next, const crdt::Dot& dot,
                     bool is_tested) {
    const Value before = view == nullptr ? Value(Value::Map{}) : detail::unpacked(view->value);
    const auto* old = before.as<Value::Map>();
    const auto* fields = next.as<Value::Map>();
    const crdt::ShortDot own = crdt::ShortDot::of(dot);
    if (old == nullptr || fields == nullptr) {
        if (!is_tested || BlobRef::from_value(next)) return value_bytes(next);
        return crdt::Ancestry{.tested = own}.behind(next);
    }
    crdt::Ancestry ancestry;
    std::optional<crdt::FieldStamps> stamps;
    if (view != nullptr) {
        ancestry = crdt::Ancestry::in(view->value);
        if (ancestry.clock.size() < crdt::Ancestry::origins_max)
            stamps = crdt::FieldStamps::in(ancestry, *old, crdt::Depth::nested);
        if (!stamps) ancestry = {.base = imprint_of(*view)};
    }
    if (!stamps) stamps.emplace();
    stamps->change(*old, *fields, own);
    ancestry.cover(own);
    if (is_tested) ancestry.tested = own;
    stamps->store_in(ancestry, *fields, crdt::Depth::nested);
    return ancestry.behind(next);
}

// A value on disk is a reference here, but a concurrent patch of it has the same base.
Bytes tombstone_of(const crdt::View* view, const crdt::Dot& dot) {
    const Value nothing{Value::Map{}};
    if (view == nullptr) return crdt::tombstone_with(value_bytes(nothing));
    crdt::View deleted = *view;
    if (crdt::Ancestry::in(view->value).clock.empty()) deleted.value = value_bytes(nothing);
    return crdt::tombstone_with(changed_fields(&deleted, nothing, dot));
}

}  // namespace starling::node
