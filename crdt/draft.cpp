#include "crdt/draft.hpp"

#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::crdt {
namespace {

SlotKey slot_key_of(const Operation& operation) {
    SlotKey key{operation.key, operation.type, {}};
    if (operation.type == Type::set) key.element = operation.value;
    return key;
}

// The name of a type in an error message.
std::string noun_for(Type type) {
    if (type == Type::lww) return "plain value";
    if (type == Type::mv) return "multi-value register";
    return std::string(name_of(type));
}

}  // namespace

Result<void> Draft::add(Operation asked) {
    if (auto shape = checked(asked); !shape) return shape;
    switch (asked.verb) {
        case Verb::assign:
        case Verb::insert:
            return write(std::move(asked));
        case Verb::increment:
            return count(std::move(asked));
        case Verb::erase:
            return erase(std::move(asked));
        case Verb::clear:
            if ((asked.seen.empty() && !asked.is_expiry) || asked.type == Type::deadline)
                return clear(asked);
            return end_named(std::move(asked));
        case Verb::forget:
            return end_named(std::move(asked));
        case Verb::tell:
        case Verb::publish:
            return add_ending(std::move(asked), {});
    }
    return {};
}

Draft::Touched& Draft::touch(const SlotKey& key) {
    const auto [place, added] = touched_.try_emplace(key);
    if (!added || (key.type == Type::set && cleared_sets_.contains(key.key))) return place->second;
    for (const PackedRow& row : values_.find(key)) {
        place->second.dots.push_back(row.dot);
        if (!row.is_tombstone) place->second.is_live = true;
    }
    return place->second;
}

Draft::Counter& Draft::touch_counter(const std::string& key) {
    const auto [place, added] = counters_.try_emplace(key);
    if (!added) return place->second;
    const PackedSlot rows = values_.find({key, Type::counter, {}});
    place->second.sum = sum_of(rows);
    for (const PackedRow& row : rows) {
        if (row.is_tombstone) continue;
        place->second.totals[row.dot.origin] = {row.dot.counter, row.added - row.taken};
    }
    return place->second;
}

// A set's slots stand together; the first that the draft does not empty decides.
bool Draft::has_element(const std::string& key) const {
    const SlotKey start{key, Type::set, {}};
    const auto in_range = [&](const SlotKey& slot) {
        return slot.key == key && slot.type == Type::set;
    };
    bool found = false;
    values_.each_key_from(start, [&](const SlotKey& slot) {
        if (!in_range(slot) || cleared_sets_.contains(key)) return false;
        const auto touched = touched_.find(slot);
        found = touched == touched_.end() || touched->second.is_live;
        return !found;
    });
    auto slot = touched_.lower_bound(start);
    for (; !found && slot != touched_.end() && in_range(slot->first); ++slot) {
        found = slot->second.is_live;
    }
    return found;
}

std::set<Type> Draft::types_of(const std::string& key) const {
    std::set<Type> types = values_.types_of(key);
    auto slot = touched_.lower_bound({key, Type::any, {}});
    for (; slot != touched_.end() && slot->first.key == key; ++slot) {
        const Type type = slot->first.type;
        if (type == Type::set) types.insert(type);
        if (type >= Type::set) break;
        if (slot->second.is_live) {
            types.insert(type);
        } else {
            types.erase(type);
        }
    }
    if (types.contains(Type::set) && !has_element(key)) types.erase(Type::set);
    return types;
}

// A name gets a second type only by concurrent creation; then both can be written.
Result<void> Draft::check_type(const Operation& asked) const {
    // The callers have found no live row in the slot, and only a set has several slots.
    if (asked.adds_type || (asked.type == Type::set && has_element(asked.key))) return {};
    const std::set<Type> types = types_of(asked.key);
    if (types.empty()) return {};
    return failure(ErrorCode::invalid, "type_mismatch",
                   "'" + asked.key + "' is a " + noun_for(*types.begin()) +
                       " on this node, not a " + noun_for(asked.type),
                   "use another key, or delete it first");
}

// An increment or an insert replaces the deadlines of its key with its own, or with none.
void Draft::replace_deadline(const Operation& asked, std::vector<Dot>& seen) {
    has_set_deadline_ = has_set_deadline_ || asked.expires_ms != 0;
    if (!has_set_deadline_ && values_.deadlines().empty()) return;
    std::vector<Dot>& dots = touch({asked.key, Type::deadline, {}}).dots;
    seen.insert(seen.end(), dots.begin(), dots.end());
    dots.assign(asked.expires_ms == 0 ? 0 : 1, next_dot());
}

Result<void> Draft::add_ending(Operation operation, std::vector<Dot> seen) {
    if (seen.size() > limits::dots_per_operation) {
        return failure(ErrorCode::invalid, "too_many_elements",
                       "'" + operation.key + "' holds " + std::to_string(seen.size()) +
                           " values, but one operation can remove at most " +
                           std::to_string(limits::dots_per_operation),
                       "use another key");
    }
    operation.seen = std::move(seen);
    operation.adds_type = false;
    operations_.push_back(std::move(operation));
    return {};
}

Result<void> Draft::write(Operation asked) {
    // Whether a key is strict is not for the values under it to say.
    const bool is_agreed = asked.type == Type::agreed;
    Touched& slot = touch(slot_key_of(asked));
    if (!is_agreed && !slot.is_live) {
        if (auto fits = check_type(asked); !fits) return fits;
    }
    if (is_agreed && is_overtaken(asked)) {  // an origin has one row, which would go back
        STARLING_PROBE(agreed_version_overtaken);
        asked.verb = Verb::tell;
        return add_ending(std::move(asked), {});
    }
    std::vector<Dot> seen = std::move(slot.dots);
    // The own origin's row gives way by itself.
    std::erase_if(seen, [&](const Dot& dot) { return dot.origin == first_.origin; });
    slot = {{next_dot()}, true};
    if (asked.type == Type::set) replace_deadline(asked, seen);
    return add_ending(std::move(asked), std::move(seen));
}

bool Draft::is_overtaken(const Operation& asked) const {
    const auto version = static_cast<std::uint64_t>(asked.amount);
    const std::uint64_t here = values_.agreed_version(asked.key);
    return STARLING_MUTANT(150, version < here, false);
}

Result<void> Draft::count(Operation asked) {
    Touched& slot = touch(slot_key_of(asked));
    if (!slot.is_live) {
        if (auto fits = check_type(asked); !fits) return fits;
    }
    Counter& counter = touch_counter(asked.key);
    if (__builtin_add_overflow(counter.sum, asked.amount, &counter.sum)) {
        return failure(ErrorCode::invalid, "counter_overflow",
                       "'" + asked.key + "' would overflow a 64-bit integer");
    }
    // A new row does not depend on the old one, so the purge may free that at any time.
    asked.begins_row = !counter.totals.contains(first_.origin);
    Total& own = counter.totals[first_.origin];
    own = {next_dot().counter, own.total + static_cast<std::uint64_t>(asked.amount)};
    slot.is_live = true;
    std::vector<Dot> seen;
    replace_deadline(asked, seen);
    return add_ending(std::move(asked), std::move(seen));
}

Result<void> Draft::erase(Operation asked) {
    std::vector<Dot> seen = std::exchange(touch(slot_key_of(asked)), {}).dots;
    if (seen.empty()) {
        return failure(ErrorCode::not_found, "element_missing",
                       "the set '" + asked.key + "' does not contain this element on this node");
    }
    return add_ending(std::move(asked), std::move(seen));
}

Result<void> Draft::clear(const Operation& asked) {
    const bool is_deadline = asked.type == Type::deadline;
    std::set<Type> types = types_of(asked.key);
    if (asked.type == Type::agreed && touch(slot_key_of(asked)).is_live) types.insert(asked.type);
    std::erase_if(types, [&](Type type) {
        return is_deadline ? !is_collection(type) : asked.type != Type::any && asked.type != type;
    });
    if (types.empty() && !is_deadline) {
        return failure(ErrorCode::not_found, "key_missing",
                       "there is no value under '" + asked.key + "' here");
    }
    for (const Type type : types) {
        Operation each = Operation::clear(asked.key, type);
        each.is_expiry = asked.is_expiry;
        if (is_register(type)) each.value = asked.value;
        auto cleared = type == Type::counter ? clear_counter(std::move(each))
                       : type == Type::set   ? clear_set(std::move(each))
                                             : clear_register(std::move(each));
        if (!cleared) return cleared;
    }
    return is_deadline ? end_named(Operation::forget(asked.key, asked.type, asked.seen))
                       : Result<void>();
}

Result<void> Draft::clear_register(Operation asked) {
    Touched& slot = touch(slot_key_of(asked));
    std::vector<Dot> seen = std::exchange(slot, {}).dots;
    if (!asked.value.empty()) slot.dots = {next_dot()};
    return add_ending(std::move(asked), std::move(seen));
}

Result<void> Draft::clear_counter(Operation asked) {
    touch(slot_key_of(asked)).is_live = false;
    std::vector<Dot> seen;
    for (const auto& [origin, row] : std::exchange(touch_counter(asked.key), {}).totals) {
        seen.push_back({origin, row.counter});
        append(asked.value, key_of(row.total));
    }
    return add_ending(std::move(asked), std::move(seen));
}

Result<void> Draft::clear_set(Operation asked) {
    std::vector<Dot> seen = std::exchange(touch({asked.key, Type::deadline, {}}), {}).dots;
    auto slot = touched_.lower_bound({asked.key, Type::set, {}});
    for (; slot->first.type == Type::set; ++slot) {  // the key's deadline ends the range
        std::ranges::copy(std::exchange(slot->second, {}).dots, std::back_inserter(seen));
    }
    cleared_sets_.insert(asked.key);
    std::map<Origin, std::uint64_t> last = values_.last_inserts(asked.key);
    for (const Dot& dot : seen) last[dot.origin] = std::max(last[dot.origin], dot.counter);
    seen.clear();
    for (const auto& [origin, counter] : last) seen.push_back({origin, counter});
    asked.value = {1};
    return add_ending(std::move(asked), std::move(seen));
}

// It names its rows itself, so it ends no other write of the key.
Result<void> Draft::end_named(Operation asked) {
    std::vector<Dot> seen = std::move(asked.seen);
    Touched& slot = touch(slot_key_of(asked));
    std::erase_if(slot.dots,
                  [&](const Dot& dot) { return std::ranges::find(seen, dot) != seen.end(); });
    if (slot.dots.empty()) slot.is_live = false;
    return add_ending(std::move(asked), std::move(seen));
}

}  // namespace starling::crdt
