#include "node/services/groups/records/group_records.hpp"

#include "base/hlc.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/value_codec.hpp"
#include "crdt/event_streams.hpp"
#include "crdt/operation.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/groups/records/departed_floors.hpp"

#include <algorithm>
#include <charconv>
#include <tuple>

namespace starling::node {
namespace {

const Value* field_of(const Value& contents, std::string_view name) {
    const auto* map = contents.as<Value::Map>();
    if (map == nullptr) return nullptr;
    const auto found = map->find(name);
    return found == map->end() ? nullptr : &found->second;
}

}  // namespace

bool Checkpoint::is_again(const Floor& place) const {
    return std::ranges::find(again, place) != again.end();
}

bool Checkpoint::has(const Floor& place, std::uint64_t published_ms, std::uint64_t subject) const {
    if (is_again(place)) return false;
    if (published_ms < since_ms) return true;
    if (is_below_floor(place) && STARLING_MUTANT(263, !is_held(place, subject), true)) return true;
    return std::ranges::find(done, place, &SubjectPlace::place) != done.end();
}

bool Checkpoint::is_held(const Floor& place, std::uint64_t subject) const {
    return std::ranges::any_of(held, [&](const SubjectPlace& from) {
        return from.subject == subject && from.place.node == place.node &&
               from.place.boot == place.boot && from.place.counter <= place.counter;
    });
}

void Checkpoint::finish(const Floor& place, std::uint64_t subject) {
    std::erase(again, place);
    done.push_back({place, subject});
}

bool Checkpoint::is_below_floor(const Floor& place) const {
    return is_below(floors, place) || is_departed(place);
}

bool Checkpoint::is_departed(const Floor& place) const {
    return departed > 0 && departed_floors != nullptr && departed_floors->covers(place, departed);
}

bool is_below(const std::vector<Floor>& floors, const Floor& place) {
    const auto floor = std::ranges::lower_bound(floors, place);
    if (floor == floors.end() || floor->node != place.node) return false;
    const bool is_first = floor == floors.begin() || (floor - 1)->node != place.node;
    return is_first || floor->boot == place.boot;
}

// Fields that are read only if they remain came with journal format 6.
void SubjectPlace::encode(Writer& out) const {
    write_fields(out, place.node, place.boot, place.counter, subject);
}

void SubjectPlace::read(Reader& in) {
    place.read(in);
    if (in.remaining() > 0) read_fields(in, subject);
}

void Checkpoint::encode(Writer& out) const {
    write_all_but(departed == 0 ? 1U : 0U, out, since_ms, floors, done, again, held, departed);
}

void Checkpoint::read(Reader& in) {
    read_fields(in, since_ms, floors, done, again);
    if (in.remaining() > 0) read_fields(in, held);
    if (in.remaining() > 0) read_fields(in, departed);
}

void GroupMember::encode(Writer& out) const {
    write_fields(out, node, boot, call, agent, avoids);
}

void GroupMember::read(Reader& in) {
    read_fields(in, node, boot, call, agent);
    if (in.remaining() > 0) read_fields(in, avoids);
}

void GroupRecord::encode(Writer& out) const {
    write_all_but(keeps_from == 0 ? 1U : 0U, out, type, reset, begin, members, ordered, keeps_from);
}

bool GroupRecord::decode(Reader& in, GroupRecord& record) {
    read_fields(in, record.type, record.reset, record.begin, record.members);
    if (in.remaining() > 0) read_fields(in, record.ordered);
    if (in.remaining() > 0) read_fields(in, record.keeps_from);
    return in.ok();
}

void DeadEvent::encode(Writer& out) const {
    write_all_but(published_ms == 0 ? 1U : 0U, out, place, why, is_requeued, published_ms);
}

void DeadEvent::read(Reader& in) {
    read_fields(in, place, why);
    if (in.remaining() > 0) read_fields(in, is_requeued);
    if (in.remaining() > 0) read_fields(in, published_ms);
}

std::uint64_t GroupRecord::subject_for(std::uint64_t subject, std::uint32_t spread,
                                       const Floor& place) const {
    static const std::uint64_t no_subject = subject_of(Value());
    if (ordered || subject != no_subject) return subject;
    if (spread != 0) return spread;
    return Hasher("starling/v1/unordered")
        .add(place.node)
        .add(place.boot.value)
        .add(place.counter)
        .finish64();
}

bool is_acknowledged(const GroupRecord& group, const SlotRecord& slot, const SubjectPlace& event,
                     std::uint64_t published_ms) {
    const bool is_current = slot.reset == group.reset;
    if (group.keeps_letters_of(slot.reset) && slot.checkpoint.is_again(event.place)) return false;
    return group.begin.has(event.place, published_ms, event.subject) ||
           (is_current && slot.checkpoint.has(event.place, published_ms, event.subject));
}

void SlotRecord::begin_again(std::uint64_t next) {
    reset = next;
    checkpoint = {};
    deaths = 0;
    dead.clear();
    dropped = 0;
    tries.clear();
    pages.clear();
    ++pages_epoch;
    lost = 0;
    reported.clear();
}

void SlotRecord::add_output(GroupOutput output) {
    const bool begins_mailbox = next_output() == 1 && output.type.starts_with(receipt_types);
    if (begins_mailbox) stream = output.time_ms;
    last_ms = std::max(last_ms, output.time_ms);
    const auto skew_ms = static_cast<std::uint64_t>(count_ms(HybridClock::ahead_max));
    const bool keeps_time = last_ms - output.time_ms > skew_ms;
    (keeps_time ? output.behind_ms : output.time_ms) = last_ms;
    outputs.push_back(std::move(output));
}

void SlotRecord::encode(Writer& out) const {
    const std::size_t without_stream = lost == 0 ? 3U : 1U;
    const std::size_t without_discarded = 1 + (stream == 0 ? without_stream : 0U);
    write_all_but(discarded_ms == 0 ? without_discarded : 0U, out, reset, owner, deaths, repeated,
                  checkpoint, dead, last_ms, first_output, outputs, sets, dropped, gathered, tries,
                  pages, pages_epoch, lost, reported, stream, discarded_ms);
}

bool SlotRecord::decode(Reader& in, SlotRecord& record) {
    read_fields(in, record.reset, record.owner, record.deaths, record.repeated, record.checkpoint,
                record.dead, record.last_ms, record.first_output, record.outputs);
    if (in.remaining() > 0) read_fields(in, record.sets, record.dropped);  // since protocol 7
    if (in.remaining() > 0) read_fields(in, record.gathered);
    if (in.remaining() > 0) read_fields(in, record.tries, record.pages, record.pages_epoch);
    if (in.remaining() > 0) read_fields(in, record.lost, record.reported);
    if (in.remaining() > 0) read_fields(in, record.stream);
    if (in.remaining() > 0) read_fields(in, record.discarded_ms);  // since level 16
    return in.ok();
}

std::string group_key(std::string_view group) {
    return std::string(group_prefix) + std::string(group);
}

std::string slot_key(std::string_view group, std::uint32_t slot) {
    return group_key(group) + '/' + std::to_string(slot);
}

std::optional<GroupPlace> group_place(std::string_view key) {
    if (!key.starts_with(group_prefix)) return std::nullopt;
    key.remove_prefix(group_prefix.size());
    const auto slash = key.find('/');
    if (slash == std::string_view::npos) return GroupPlace{std::string(key), std::nullopt};
    const std::string_view digits = key.substr(slash + 1);
    std::uint32_t slot = 0;
    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), slot);
    const bool is_slot =
        error == std::errc() && end == digits.data() + digits.size() && slot < group_slots;
    if (!is_slot) return std::nullopt;
    return GroupPlace{std::string(key.substr(0, slash)), slot};
}

std::uint64_t subject_of(const Value& contents) {
    Hasher hasher("starling/v1/subject");
    for (const std::string_view name : {"partitionkey", "subject"}) {
        const Value* field = field_of(contents, name);
        if (field != nullptr) return hasher.add(ByteView(value_bytes(*field))).finish64();
    }
    return hasher.finish64();
}

std::uint32_t slot_of(const Value& contents) {
    return slot_for(subject_of(contents));
}

const GroupMember* owner_of(const GroupRecord& group, std::uint32_t slot) {
    const auto weight = [&](const GroupMember& member) {
        const std::uint64_t hash = Hasher("starling/v1/slot-owner")
                                       .add(member.node.view())
                                       .add(member.boot.value)
                                       .add(member.call)
                                       .add(std::uint64_t{slot})
                                       .finish64();
        return std::tuple((member.avoids >> slot & 1U) == 0, member.avoids != all_slots, hash);
    };
    const auto heaviest = std::ranges::max_element(group.members, {}, weight);
    return heaviest == group.members.end() ? nullptr : &*heaviest;
}

crdt::Dot output_dot(std::string_view group, std::uint32_t slot, std::uint64_t number,
                     std::uint64_t stream) {
    Hasher hasher("starling/v1/group-output");
    hasher.add(group).add(std::uint64_t{slot});
    if (stream != 0) hasher.add(stream);
    return {{*NodeId::from_bytes(hasher.finish().view()), crdt::stream_boot}, number};
}

}  // namespace starling::node
