#include "node/services/groups/management/group_survey.hpp"

#include "crdt/twin_events.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/agreed_records.hpp"
#include "node/services/groups/records/dead_letters.hpp"
#include "node/services/groups/records/departed_floors.hpp"

#include <algorithm>
#include <numeric>

namespace starling::node {
namespace {

constexpr std::size_t records_at_once = 256;

bool requeues_some(const Checkpoint& checkpoint, const EventSeries& series) {
    return std::ranges::any_of(checkpoint.again, [&](const Floor& at) { return series.spans(at); });
}

bool surely_has_all(const Checkpoint& checkpoint, const EventSeries& series) {
    if (requeues_some(checkpoint, series)) return false;
    if (series.newest_ms < checkpoint.since_ms) return true;
    const Floor origin{series.last.node, series.last.boot, 0};
    return checkpoint.is_below_floor(series.last) &&
           std::ranges::none_of(checkpoint.held, [&](const SubjectPlace& from) {
               return origin <= from.place && from.place <= series.last;
           });
}

bool surely_has_none(const Checkpoint& checkpoint, const EventSeries& series) {
    return series.oldest_ms >= checkpoint.since_ms && !checkpoint.is_below_floor(series.first) &&
           std::ranges::none_of(checkpoint.done,
                                [&](const SubjectPlace& each) { return series.spans(each.place); });
}

}  // namespace

GroupList groups_without_lags(crdt::Store& store, const gossip::Gossip& gossip, Effects& out) {
    return GroupSurvey(store, gossip, nullptr, out, GroupSurvey::Mailboxes::skipped).list({});
}

void GroupSurvey::read_records(crdt::Store& store, Mailboxes mailboxes, Effects& out) {
    const std::string mail_keys = std::string(group_prefix) + mail_group(mail_types);
    std::string after;
    while (true) {
        const auto views = store.list(group_prefix, after, records_at_once, out);
        for (const crdt::View& view : views) {
            const auto place = group_place(view.key);
            if (!place || view.type != crdt::Type::agreed) continue;
            if (place->slot) {
                auto slot = record_in<SlotRecord>(view, out);
                if (!slot) undecodable_ = view.key;
                groups_[place->group].slots[*place->slot] = std::move(slot).value_or(SlotRecord());
            } else if (const auto record = record_in<GroupRecord>(view, out)) {
                groups_[place->group].record = *record;
                groups_[place->group].changed_ms = view.time.ms();
            } else {
                undecodable_ = view.key;
            }
        }
        if (views.size() < records_at_once) break;
        after = views.back().key;
        const bool skips = mailboxes == Mailboxes::skipped && after.starts_with(mail_keys);
        if (skips) after = mail_keys + '\xff';
    }
}

GroupSurvey::GroupSurvey(crdt::Store& store, const gossip::Gossip& gossip, DepartedFloors* departed,
                         Effects& out, Mailboxes mailboxes) {
    if (departed != nullptr) departed->refresh(out);
    read_records(store, mailboxes, out);
    std::erase_if(groups_, [](const auto& each) { return each.second.record.is_removed(); });
    for (auto& [name, group] : groups_) {
        group.record.begin.departed_floors = departed;
        GroupInfo& info = group.info;
        info.group = name;
        info.type = group.record.type;
        info.ordered = group.record.ordered;
        info.members = static_cast<std::uint32_t>(std::ranges::count_if(
            group.record.members,
            [&](const GroupMember& member) { return is_there(member, gossip); }));
        for (std::uint32_t number = 0; number < group_slots; ++number) {
            SlotRecord& slot = group.slots[number];
            info.repeated += slot.repeated;
            const DeadLetters letters(store, slot_key(name, number), out);
            letters.follow_reset(slot, group.record);
            slot.checkpoint.departed_floors = departed;
            info.dropped += slot.dropped;
            if (slot.reset == group.record.reset) info.lost += slot.lost;
            for (DeadEvent& each : letters.all(slot)) {
                if (each.is_requeued)
                    group.requeued.insert(each.place);
                else
                    group.dead[each.place] = std::move(each.why);
            }
        }
        info.dead = group.dead.size();
    }
}

// `subject` is the one that the event has in an ordered group.
bool GroupSurvey::is_done(const Group& group, std::uint64_t subject,
                          const crdt::StoredEvent& event) {
    const Floor place = floor_at(event.dot);
    const std::uint64_t own =
        group.record.subject_for(subject, crdt::spread_in(event.contents), place);
    return !group.requeued.contains(place) &&
           is_acknowledged(group.record, group.slots[slot_for(own)], {place, own}, event.time.ms());
}

bool GroupSurvey::is_done(const std::string& group, const crdt::StoredEvent& event) const {
    const auto found = groups_.find(group);
    return found != groups_.end() &&
           is_done(found->second, subject_of(detail::unpacked(event.contents)), event);
}

void GroupSurvey::Group::count(std::uint64_t events, Wait wait) {
    info.lag += events;
    info.alarm = info.alarm || wait.is_overdue;
    oldest_ms = oldest_ms == 0 ? wait.since_ms : std::min(oldest_ms, wait.since_ms);
}

// This is is_done() for a whole series.
std::optional<std::uint64_t> GroupSurvey::Group::open_in(const EventSeries& series) const {
    const auto letter = requeued.lower_bound(series.first);
    if (letter != requeued.end() && series.spans(*letter)) return std::nullopt;
    const bool skips_all = surely_has_all(record.begin, series);
    const bool skips_none = surely_has_none(record.begin, series);
    std::uint64_t open = 0;
    for (std::uint32_t number = 0; number < group_slots; ++number) {
        const std::uint64_t events = (record.ordered ? series.ordered : series.unordered)[number];
        if (events == 0) continue;
        const Checkpoint& checkpoint = slots[number].checkpoint;
        const bool is_current = slots[number].reset == record.reset;
        if (requeues_some(checkpoint, series)) return std::nullopt;
        if (skips_all || (is_current && surely_has_all(checkpoint, series))) continue;
        if (!skips_none || (is_current && !surely_has_none(checkpoint, series)))
            return std::nullopt;
        open += events;
    }
    return open;
}

bool GroupSurvey::can_count(const EventSeries& series, Wait wait, bool is_whole) const {
    const auto all = std::accumulate(series.ordered.begin(), series.ordered.end(), 0ULL);
    for (const auto& [name, group] : groups_) {
        if (!is_for_group(name, group.record.type, series.type)) continue;
        const auto open = group.open_in(series);
        if (open == 0U) continue;
        // If only some slots are open, the oldest event may be in another one.
        const bool is_wait_known = group.info.lag > 0 && group.oldest_ms <= wait.since_ms &&
                                   (group.info.alarm || !wait.is_overdue);
        if (!open || !is_whole || (*open < all && !is_wait_known)) return false;
    }
    return true;
}

bool GroupSurvey::look(const EventSeries& series, Wait wait) {
    bool is_open = false;
    for (auto& [name, group] : groups_) {
        if (!is_for_group(name, group.record.type, series.type)) continue;
        const std::uint64_t open = group.open_in(series).value_or(0);
        if (open > 0) group.count(open, wait);
        is_open = is_open || open > 0;
    }
    return is_open;
}

bool GroupSurvey::may_have_rejected(const EventSummary& summary) const {
    for (const auto& [name, group] : groups_) {
        if (group.dead.empty()) continue;
        if (summary.has_twins || is_mail(group.record.type)) return true;
        for (const EventSeries& series : summary.series) {
            const auto letter = group.dead.lower_bound(series.first);
            if (letter != group.dead.end() && series.spans(letter->first)) return true;
        }
    }
    return false;
}

bool GroupSurvey::look(const crdt::StoredEvent& event, Wait wait) {
    bool is_open = false;
    std::optional<std::uint64_t> subject;
    for (auto& [name, group] : groups_) {
        if (!is_for_group(name, group.record.type, event.type)) continue;
        if (!subject) subject = subject_of(detail::unpacked(event.contents));
        if (is_done(group, *subject, event)) continue;
        group.count(1, wait);
        is_open = is_open || !is_mail(group.record.type);
    }
    return is_open;
}

std::uint64_t GroupSurvey::imprint() const {
    Hasher hasher("starling/v1/groups");
    for (const auto& [name, group] : groups_) {
        if (is_mail(group.record.type)) continue;
        hasher.add(std::string_view(name)).add(group.record.reset);
        for (const Floor& place : group.requeued) hasher.add(encoded(place));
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

std::vector<EventClaim> GroupSurvey::claims(const EventFacts& event, WallTime now) const {
    std::vector<EventClaim> all;
    for (const auto& [name, group] : groups_) {
        const GroupRecord& record = group.record;
        if (is_mail(record.type) || !is_for_group(name, record.type, event.type)) continue;
        const std::uint64_t subject = record.subject_for(event.subject, event.spread, event.place);
        const std::uint32_t number = slot_for(subject);
        const SlotRecord& slot = group.slots[number];
        const bool is_dead = group.dead.contains(event.place) ||
                             group.requeued.contains(event.place) ||
                             slot.checkpoint.is_again(event.place);
        if (!is_dead && (is_acknowledged(record, slot, {event.place, subject}, event.time_ms) ||
                         unsettled(Loss::of(event, number), slot, record.reset) == 0)) {
            continue;
        }
        all.push_back({&name, record.reset, number, is_dead, group.is_live(now), &record.type});
    }
    return all;
}

void GroupSurvey::add_unfound(const crdt::EventGap& gap, WallTime now,
                              EventLosses::Groups& lost) const {
    const Floor last = floor_at(gap.last);
    const bool is_one_boot = gap.first.origin == gap.last.origin;
    const std::uint64_t first = is_one_boot ? std::max<std::uint64_t>(gap.first.counter, 1) : 1;
    if (last.counter < first) return;
    for (const auto& [name, group] : groups_) {
        if (is_mail(group.record.type) || group.record.begin.is_below_floor(last)) continue;
        Loss loss{0, 0, first, last, {last.counter - first + 1, 0, wall_ms(now)}};
        const std::uint64_t reset = group.record.reset;
        const auto left_in = [&](const SlotRecord& slot) { return unsettled(loss, slot, reset); };
        const auto* furthest = std::ranges::max_element(group.slots, {}, left_in);
        if (left_in(*furthest) == 0) continue;
        loss.slot = static_cast<std::uint32_t>(furthest - group.slots.data());
        EventLosses::collect(lost, name, reset, loss);
    }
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

GroupList GroupSurvey::list(WallTime now) const {
    GroupList list;
    for (const auto& [name, group] : groups_) {
        if (is_mail(group.record.type)) continue;
        list.groups.push_back(group.info);
        if (group.oldest_ms == 0) continue;
        const std::uint64_t now_ms = wall_ms(now);
        list.groups.back().oldest =
            std::chrono::milliseconds(now_ms - std::min(now_ms, group.oldest_ms));
    }
    return list;
}

}  // namespace starling::node
