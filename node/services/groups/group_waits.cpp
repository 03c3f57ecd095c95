// Waits for groups to handle an event. A checkpoint also passes events that no handler got, so it
// counts only for an event of the group's type that is newer than all which the group left out.
#include "node/kit/public_values.hpp"
#include "node/services/groups/group_service.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/dead_letters.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

Error event_rejected(const std::string& group, const std::string& why) {
    return {ErrorCode::failed, "event_rejected",
            "the group " + group + " has dead-lettered the event: " + why,
            "fix the cause, and run starling dead requeue " + group + " --all", Changed::yes};
}

Error left_out_by(const std::string& group, const std::string& why) {
    return {ErrorCode::unknown, "not_seen",
            "the group " + group + " has no record of handling the event, because " + why,
            "waiting does not help; if the event had no effect, publish it again with a new id",
            Changed::yes};
}

}  // namespace

void GroupService::on(CallId call, const GroupSeenAsk& ask, const Turn& turn) {
    const auto version = detail::version_of(ask.version);
    if (!version) {
        return turn.out.answer(
            call, Failed{Error{ErrorCode::invalid, "invalid",
                               "'" + ask.version + "' is not a valid version",
                               "pass the version that publish returned", Changed::no}});
    }
    const crdt::Dot dot{{version->node, version->boot}, version->counter};
    Seeing seeing{call,
                  {floor_at(dot), subject_of(ask.contents)},
                  ask.groups,
                  turn.now.boot_time + ask.within,
                  ask.spread};
    if (const auto* type = ask.contents["type"].as<std::string>()) seeing.type = *type;
    if (look(seeing, turn)) seeing_.push_back(std::move(seeing));
}

Result<bool> GroupService::has_handled(const std::string& name, Seeing& seeing, Effects& out) {
    const auto fail = [&](const std::string& why) {
        return tl::unexpected(left_out_by(name, why));
    };
    const auto group = context_.departed.group(group_key(name), out).first;
    if (!group || group->is_removed()) return false;
    if (!seeing.type.empty() && !is_for_group(name, group->type, seeing.type))
        return fail("it receives only events of the type " + group->type);
    const Floor& place = seeing.event.place;
    const std::uint64_t subject = group->subject_for(seeing.event.subject, seeing.spread, place);
    const std::string key = slot_key(name, slot_for(subject));
    auto slot = context_.departed.slot(key, out).first.value_or(SlotRecord());
    if (slot.reset > group->reset) return false;  // the group's replica is on its way
    const DeadLetters letters(store_, key, out);
    letters.follow_reset(slot, *group);

    if (group->begin.since_ms != 0 || slot.discarded_ms != 0) {
        if (seeing.search.tag == 0) seek(seeing, out);
        if (!seeing.search.is_over) return false;
    }
    const std::uint64_t published_ms = seeing.published_ms.value_or(UINT64_MAX);
    if (!is_acknowledged(*group, slot, {place, subject}, published_ms)) {
        seeing.pages_epochs[name] = slot.pages_epoch;
        return false;
    }
    const auto known = seeing.pages_epochs.find(name);
    if (known != seeing.pages_epochs.end() && known->second == slot.pages_epoch) slot.pages.clear();
    const auto dead = letters.all(slot);
    if (const auto own = std::ranges::find(dead, place, &DeadEvent::place); own != dead.end()) {
        if (own->is_requeued) return false;
        return tl::unexpected(event_rejected(name, own->why));
    }
    if (group->begin.has(place, published_ms, subject))
        return fail("it was created after the event, or reset to a later time");
    if (group->begin.since_ms == 0 && slot.discarded_ms == 0) return true;
    if (!seeing.published_ms) return fail("it has left out events, and this one is not in the log");
    if (published_ms > slot.discarded_ms) return true;
    return fail("this event or a later one was deleted unhandled, or dropped as a dead letter");
}

bool GroupService::look(Seeing& seeing, const Turn& turn) {
    std::optional<Error> fault;
    std::erase_if(seeing.groups, [&](const std::string& name) {
        const Result<bool> is_handled = has_handled(name, seeing, turn.out);
        if (!is_handled) fault = is_handled.error();
        return is_handled.value_or(false);
    });
    if (fault) {
        turn.out.answer(seeing.call, Failed{std::move(*fault)});
        return false;
    }
    if (!seeing.groups.empty() && turn.now.boot_time < seeing.until) return true;
    turn.out.answer(seeing.call, Ok{GroupsUnseen{seeing.groups}});
    return false;
}

}  // namespace starling::node
