#include "node/policy/field_join.hpp"

#include "base/mutant.hpp"
#include "crdt/field_birth.hpp"
#include "crdt/field_stamps.hpp"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

namespace starling::node {
namespace {

using crdt::FieldStamps;
using crdt::ShortDot;

// The field that one version has in a place.
struct FieldSide {
    const Value* value = nullptr;  // null: it has no such field
    const FieldStamps* stamps = nullptr;

    [[nodiscard]] std::span<const ShortDot> dots() const {
        static constexpr ShortDot base{};
        if (value == nullptr) return {};
        return stamps->dots.empty() ? std::span(&base, 1) : std::span(stamps->dots);
    }
};

using FieldSides = std::vector<FieldSide>;  // one for each version

class FieldJoin {
public:
    FieldJoin(std::span<const MapVersion> versions, const FieldRule& rule, crdt::Depth depth)
        : versions_(versions), rule_(rule), depth_(depth) {}

    // `maps` has a null for each version that has no map in this place.
    std::vector<Value::Map> join_maps(const std::vector<const Value::Map*>& maps,
                                      const FieldSides& sides, FieldStamps& stamps) {
        std::set<std::string> names;
        for (const Value::Map* map : maps) {
            if (map == nullptr) continue;
            for (const auto& [name, value] : *map) names.insert(name);
        }
        std::vector<Value::Map> joined(maps.size());
        for (const std::string& name : names) {
            FieldSides below(maps.size());
            for (std::size_t each = 0; each < maps.size(); ++each) {
                if (maps[each] == nullptr) continue;
                const auto found = maps[each]->find(name);
                if (found == maps[each]->end()) continue;
                below[each] = {&found->second, &sides[each].stamps->of(name)};
            }
            FieldStamps field;
            std::vector<Value> values = join_field(below, field);
            if (values.empty()) continue;
            for (std::size_t each = 0; each < values.size(); ++each) {
                if (!has_removed(below, each, field))
                    joined[each].emplace(name, std::move(values[each]));
            }
            stamps.fields.emplace(name, std::move(field));
        }
        return joined;
    }

    [[nodiscard]] bool has_tie() const { return has_tie_; }

private:
    // Whether this version has removed a field that another has changed meanwhile (I1).
    [[nodiscard]] bool has_removed(const FieldSides& sides, std::size_t version,
                                   const FieldStamps& joined) const {
        if (depth_ == crdt::Depth::top || sides[version].value != nullptr) return false;
        const std::vector<ShortDot>& birth = crdt::birth_of(joined);
        return birth.empty() || std::ranges::any_of(birth, [&](const ShortDot& dot) {
                   return versions_[version].ancestry->covers(dot);
               });
    }

    [[nodiscard]] bool is_replaced(const FieldSides& sides, const ShortDot& dot) const {
        for (std::size_t each = 0; each < sides.size(); ++each) {
            if (STARLING_MUTANT(220, !versions_[each].ancestry->covers(dot), true)) continue;
            if (std::ranges::count(sides[each].dots(), dot) == 0) return true;
        }
        return false;
    }

    // The versions whose value in this place is live. Their live dots join `stamps`.
    std::vector<std::size_t> live_sides(const FieldSides& sides,
                                        const std::vector<const Value::Map*>& maps,
                                        FieldStamps& stamps) const {
        std::vector<std::size_t> live;
        std::vector<std::size_t> stamped;  // those with a live dot
        std::set<ShortDot> dots;
        for (std::size_t each = 0; each < sides.size(); ++each) {
            bool is_live = maps[each] != nullptr && !stamps.fields.empty();
            for (const ShortDot& dot : sides[each].dots()) {
                if (is_replaced(sides, dot)) continue;
                is_live = true;
                dots.insert(dot);
                stamped.push_back(each);
            }
            if (is_live) live.push_back(each);
        }
        // A map that stays only for its fields keeps its replaced stamp, so it goes with them.
        if (dots.empty() && !live.empty()) stamps.dots = sides[live.front()].stamps->dots;
        dots.erase(ShortDot{});
        stamps.dots.insert(stamps.dots.end(), dots.begin(), dots.end());
        std::set<ShortDot> births;
        // A map that was removed and created again has only its new birth.
        for (const std::size_t each : stamped.empty() ? live : stamped) {
            const std::vector<ShortDot>& birth = crdt::birth_of(*sides[each].stamps);
            births.insert(birth.begin(), birth.end());
        }
        if (depth_ == crdt::Depth::nested) crdt::set_birth(stamps, {births.begin(), births.end()});
        return live;
    }

    // The value of each version; empty if the field is gone.
    std::vector<Value> join_field(const FieldSides& sides, FieldStamps& stamps) {
        std::vector<const Value::Map*> maps;
        for (const FieldSide& side : sides)
            maps.push_back(side.value == nullptr ? nullptr : stamped_fields(*side.value, depth_));
        std::vector<Value::Map> joined = join_maps(maps, sides, stamps);
        const std::vector<std::size_t> live = live_sides(sides, maps, stamps);
        if (live.empty()) return {};
        std::vector<const Value*> wholes;
        for (const std::size_t each : live) {
            if (maps[each] == nullptr) wholes.push_back(sides[each].value);
        }
        const auto differs = [&](const Value* each) { return *each != *wholes.front(); };
        const auto is_other_write = [&](std::size_t each) {
            return !std::ranges::equal(sides[each].dots(), sides[live.front()].dots());
        };
        if (wholes.size() == live.size()) {  // I2
            const bool is_equal = std::ranges::none_of(wholes, differs);
            const bool is_tie = is_equal && std::ranges::any_of(live, is_other_write);
            const auto ruled = is_equal && !is_tie ? std::nullopt : rule_(wholes);
            if (ruled && !is_equal) return std::vector<Value>(sides.size(), *ruled);
            has_tie_ = has_tie_ || (is_tie && !ruled);
        }
        std::vector<Value> values;
        for (std::size_t each = 0; each < sides.size(); ++each) {
            const std::size_t from =
                std::ranges::count(live, each) > 0 ? each : live.front();  // I1
            values.push_back(maps[from] == nullptr ? *sides[from].value
                                                   : Value(std::move(joined[each])));
        }
        return values;
    }

    std::span<const MapVersion> versions_;
    const FieldRule& rule_;
    crdt::Depth depth_;
    bool has_tie_ = false;
};

}  // namespace

std::optional<JoinedFields> join_fields(std::span<const MapVersion> versions,
                                        const FieldRule& rule) {
    const auto is_nested = [](const MapVersion& each) { return !each.ancestry->runs.empty(); };
    const auto depth =
        std::ranges::any_of(versions, is_nested) ? crdt::Depth::nested : crdt::Depth::top;  // I3
    crdt::Ancestry ancestry{.base = versions.front().ancestry->base};
    std::vector<const Value::Map*> maps;
    std::vector<FieldStamps> read;
    for (const MapVersion& each : versions) {
        const auto* map = each.value->as<Value::Map>();
        if (map == nullptr || each.ancestry->base != ancestry.base) return std::nullopt;
        auto stamps = FieldStamps::in(*each.ancestry, *map, depth);
        if (!stamps) return std::nullopt;
        maps.push_back(map);
        read.push_back(std::move(*stamps));
        for (const ShortDot& dot : each.ancestry->clock) ancestry.cover(dot);
        ancestry.tested = std::max(ancestry.tested, each.ancestry->tested);
    }
    FieldSides sides;
    for (std::size_t each = 0; each < versions.size(); ++each)
        sides.push_back({versions[each].value, &read[each]});
    FieldStamps stamps;
    FieldJoin join(versions, rule, depth);
    JoinedFields joined;
    for (Value::Map& map : join.join_maps(maps, sides, stamps)) {
        stamps.store_in(ancestry, map, depth);
        joined.values.push_back(ancestry.behind(std::move(map)));
    }
    joined.has_tie = join.has_tie();
    return joined;
}

}  // namespace starling::node
