#include "node/services/groups/group_survey.hpp"

#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/groups/agreed_records.hpp"
#include "node/services/groups/mail.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::size_t records_at_once = 256;

bool is_there(const GroupMember& member, const gossip::Gossip& gossip) {
    const auto view = gossip.member(member.node);
    return view && gossip.is_present(member.node) && view->boot() <= member.boot;
}

}  // namespace

GroupSurvey::GroupSurvey(crdt::Store& store, const gossip::Gossip& gossip, Effects& out) {
    std::string after;
    while (true) {
        const auto views = store.list(group_prefix, after, records_at_once, out);
        for (const crdt::View& view : views) {
            const auto place = group_place(view.key);
            if (!place) continue;
            if (place->slot) {
                groups_[place->group].slots[*place->slot] =
                    record_in<SlotRecord>(view).value_or(SlotRecord());
            } else if (const auto record = record_in<GroupRecord>(view)) {
                groups_[place->group].record = *record;
                groups_[place->group].changed_ms = view.time.ms();
            }
        }
        if (views.size() < records_at_once) break;
        after = views.back().key;
    }
    for (auto& [name, group] : groups_) {
        GroupInfo& info = group.info;
        info.group = name;
        info.type = group.record.type;
        info.members = static_cast<std::uint32_t>(std::ranges::count_if(
            group.record.members,
            [&](const GroupMember& member) { return is_there(member, gossip); }));
        for (const SlotRecord& slot : group.slots) {
            info.repeated += slot.repeated;
            if (slot.reset != group.record.reset) continue;
            info.dead += slot.dead.size();
            info.dropped += slot.dropped;
            for (const DeadEvent& each : slot.dead) group.dead[each.place] = each.why;
        }
    }
}

bool GroupSurvey::is_done(const Group& group, std::uint32_t slot, const crdt::StoredEvent& event) {
    const SlotRecord& record = group.slots[slot];
    const Floor place = floor_at(event.dot);
    const std::uint64_t ms = event.time.ms();
    const bool is_current = record.reset == group.record.reset;
    if (is_current && record.checkpoint.is_again(place)) return false;
    return group.record.begin.has(place, ms) || (is_current && record.checkpoint.has(place, ms));
}

bool GroupSurvey::is_done(const std::string& group, const crdt::StoredEvent& event) const {
    const auto found = groups_.find(group);
    return found != groups_.end() && !found->second.record.type.empty() &&
           is_done(found->second, slot_of(detail::unpacked(event.contents)), event);
}

bool GroupSurvey::look(const crdt::StoredEvent& event, bool is_overdue) {
    bool is_open = false;
    std::optional<std::uint32_t> slot;
    for (auto& [name, group] : groups_) {
        if (!is_for_group(name, group.record.type, event.type)) continue;
        if (!slot) slot = slot_of(detail::unpacked(event.contents));
        if (is_done(group, *slot, event)) continue;
        const std::uint64_t ms = event.time.ms();
        ++group.info.lag;
        group.info.alarm = group.info.alarm || is_overdue;
        is_open = is_open || !is_mail(group.record.type);
        group.oldest_ms = group.oldest_ms == 0 ? ms : std::min(group.oldest_ms, ms);
        group.newest_ms = std::max(group.newest_ms, ms);
    }
    return is_open;
}

std::uint64_t GroupSurvey::imprint() const {
    Hasher hasher("starling/v1/groups");
    for (const auto& [name, group] : groups_) {
        if (group.record.type.empty() || is_mail(group.record.type)) continue;
        hasher.add(std::string_view(name)).add(group.record.reset);
        for (const SlotRecord& slot : group.slots) {
            for (const Floor& place : slot.checkpoint.again) hasher.add(encoded(place));
        }
    }
    return hasher.finish64();
}

bool GroupSurvey::Group::is_live(WallTime now) const {
    constexpr std::uint64_t week_ms = 7ULL * 24 * 3600 * 1000;
    return !record.members.empty() || changed_ms + week_ms > wall_ms(now);
}

bool GroupSurvey::needs(const crdt::StoredEvent& event, WallTime now) const {
    return std::ranges::any_of(groups_, [&](const auto& each) {
        const auto& [name, group] = each;
        if (!group.is_live(now) || !is_for_group(name, group.record.type, event.type)) return false;
        return group.dead.contains(floor_at(event.dot)) || !is_done(name, event);
    });
}

bool GroupSurvey::has_dead() const {
    return std::ranges::any_of(groups_, [](const auto& each) { return !each.second.dead.empty(); });
}

std::map<std::string, std::string> GroupSurvey::rejections(const crdt::StoredEvent& event) const {
    std::map<std::string, std::string> all;
    for (const auto& [name, group] : groups_) {
        const auto found = group.dead.find(floor_at(event.dot));
        if (found != group.dead.end()) all[name] = found->second;
    }
    return all;
}

std::vector<MissedEvents> GroupSurvey::missed(WallTime now) const {
    std::vector<MissedEvents> missed;
    for (const auto& [name, group] : groups_) {
        if (!group.is_live(now) || group.info.lag == 0 || is_mail(group.record.type)) continue;
        missed.push_back({name, group.info.lag, group.oldest_ms, group.newest_ms});
    }
    return missed;
}

GroupList GroupSurvey::list(WallTime now) const {
    GroupList list;
    for (const auto& [name, group] : groups_) {
        if (group.record.type.empty() || is_mail(group.record.type)) continue;
        list.groups.push_back(group.info);
        if (group.oldest_ms == 0) continue;
        const std::uint64_t now_ms = wall_ms(now);
        list.groups.back().oldest =
            std::chrono::milliseconds(now_ms - std::min(now_ms, group.oldest_ms));
    }
    return list;
}

}  // namespace starling::node
