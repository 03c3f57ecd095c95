#include "crdt/draft.hpp"

#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>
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
            return asked.is_expiry || !asked.seen.empty() ? expire(std::move(asked)) : clear(asked);
        case Verb::tell:
        case Verb::publish:
            return add_ending(std::move(asked), {});
    }
    return {};
}

std::vector<Dot>& Draft::live(const SlotKey& key) {
    const auto [place, added] = live_.try_emplace(key);
    if (added) place->second = values_.dots_of(key);
    return place->second;
}

void Draft::load(std::string_view key, Type type) {
    for (const SlotKey& slot : values_.slots_of(key, type)) live(slot);
}

// A key's slots stand together; the first that the draft does not empty decides.
bool Draft::is_live(std::string_view key, Type type) const {
    const SlotKey start{std::string(key), type, {}};
    const auto in_range = [&](const SlotKey& slot) { return slot.key == key && slot.type == type; };
    bool found = false;
    values_.each_key_from(start, [&](const SlotKey& slot) {
        if (!in_range(slot)) return false;
        const auto touched = live_.find(slot);
        found = touched == live_.end() || !touched->second.empty();
        return !found;
    });
    if (found) return true;
    for (auto slot = live_.lower_bound(start); slot != live_.end(); ++slot) {
        if (!in_range(slot->first)) break;
        if (!slot->second.empty()) return true;
    }
    return false;
}

std::set<Type> Draft::types_of(std::string_view key) const {
    std::set<Type> types;
    bool is_known = false;
    auto touched = live_.lower_bound({std::string(key), Type::any, {}});
    for (; !is_known && touched != live_.end() && touched->first.key == key; ++touched) {
        is_known = !touched->second.empty();
    }
    values_.each_name_from(key, [&](std::string_view first, Type /*type*/, ByteView /*record*/) {
        is_known = is_known || first == key;
        return false;
    });
    if (!is_known) return types;
    for (const Type type : {Type::lww, Type::mv, Type::counter, Type::set}) {
        if (is_live(key, type)) types.insert(type);
    }
    return types;
}

// A name gets a second type only by concurrent creation; then both can be written.
Result<void> Draft::check_type(const Operation& asked) const {
    // The callers have found no live row in the slot, and only a set has several slots.
    if (asked.type == Type::set && is_live(asked.key, asked.type)) return {};
    const std::set<Type> types = types_of(asked.key);
    if (types.empty()) return {};
    return failure(ErrorCode::invalid, "type_mismatch",
                   "'" + asked.key + "' is a " + noun_for(*types.begin()) +
                       " on this node, not a " + noun_for(asked.type),
                   "use another key, or delete it first");
}

Result<void> Draft::add_ending(Operation operation, std::vector<Dot> seen) {
    if (seen.size() > limits::dots_per_operation) {
        return failure(ErrorCode::invalid, "too_many_elements",
                       "'" + operation.key + "' holds " + std::to_string(seen.size()) +
                           " values, but one operation can remove at most " +
                           std::to_string(limits::dots_per_operation),
                       "remove elements in several steps first");
    }
    operation.seen = std::move(seen);
    operations_.push_back(std::move(operation));
    return {};
}

Result<void> Draft::write(Operation asked) {
    // Whether a key is strict is not for the values under it to say.
    const bool is_agreed = asked.type == Type::agreed;
    std::vector<Dot>& dots = live(slot_key_of(asked));
    if (!is_agreed && dots.empty()) {
        if (auto fits = check_type(asked); !fits) return fits;
    }
    if (is_agreed && is_overtaken(asked)) {  // an origin has one row, which would go back
        STARLING_PROBE(agreed_version_overtaken);
        asked.verb = Verb::tell;
        return add_ending(std::move(asked), {});
    }
    std::vector<Dot> seen = std::move(dots);
    // The own origin's row gives way by itself.
    std::erase_if(seen, [&](const Dot& dot) { return dot.origin == first_.origin; });
    dots = {{first_.origin, first_.counter + operations_.size()}};
    return add_ending(std::move(asked), std::move(seen));
}

bool Draft::is_overtaken(const Operation& asked) const {
    const auto version = static_cast<std::uint64_t>(asked.amount);
    const std::uint64_t here = values_.agreed_version(asked.key);
    return STARLING_MUTANT(150, version < here, false);
}

Result<void> Draft::count(Operation asked) {
    std::vector<Dot>& dots = live(slot_key_of(asked));
    if (dots.empty()) {
        if (auto fits = check_type(asked); !fits) return fits;
    }
    const auto place = sums_.try_emplace(asked.key, values_.sum_of(asked.key)).first;
    if (__builtin_add_overflow(place->second, asked.amount, &place->second)) {
        return failure(ErrorCode::invalid, "counter_overflow",
                       "'" + asked.key + "' would overflow a 64-bit integer");
    }
    dots.push_back({first_.origin, first_.counter + operations_.size()});
    return add_ending(std::move(asked), {});
}

Result<void> Draft::erase(Operation asked) {
    std::vector<Dot> seen = std::exchange(live(slot_key_of(asked)), {});
    if (seen.empty()) {
        return failure(ErrorCode::not_found, "element_missing",
                       "the set '" + asked.key + "' does not contain this element on this node");
    }
    return add_ending(std::move(asked), std::move(seen));
}

Result<void> Draft::clear(const Operation& asked) {
    if (asked.type != Type::any) return clear_type(asked.key, asked.type);
    const std::set<Type> types = types_of(asked.key);
    if (types.contains(Type::counter) && types.size() > 1) {
        return failure(
            ErrorCode::invalid, "counter_not_deletable",
            "'" + asked.key +
                "' holds a counter and a value of another type, and a counter cannot be deleted",
            "write the value that you want to a new key, and stop using this one");
    }
    if (types.contains(Type::counter)) {
        return checked(Operation::clear(asked.key, Type::counter));
    }
    if (types.empty()) return clear_type(asked.key, Type::lww);
    for (const Type type : types) {
        if (auto cleared = clear_type(asked.key, type); !cleared) return cleared;
    }
    return {};
}

// It names its rows itself, so it ends no other write of the key.
Result<void> Draft::expire(Operation asked) {
    std::vector<Dot> seen = std::move(asked.seen);
    std::erase_if(live(slot_key_of(asked)),
                  [&](const Dot& dot) { return std::ranges::find(seen, dot) != seen.end(); });
    return add_ending(std::move(asked), std::move(seen));
}

Result<void> Draft::clear_type(const std::string& key, Type type) {
    load(key, type);
    std::vector<Dot> seen;
    auto place = live_.lower_bound(SlotKey{key, type, {}});
    for (; place != live_.end() && place->first.key == key; ++place) {
        if (place->first.type != type) break;
        seen.insert(seen.end(), place->second.begin(), place->second.end());
        place->second.clear();
    }
    if (seen.empty()) {
        return failure(ErrorCode::not_found, "key_missing",
                       "there is no value under '" + key + "' here");
    }
    return add_ending(Operation::clear(key, type), std::move(seen));
}

}  // namespace starling::crdt
