#include "node/services/groups/group_records.hpp"

#include "base/limits.hpp"
#include "base/value_codec.hpp"
#include "crdt/event_streams.hpp"
#include "crdt/operation.hpp"
#include "node/kit/reserved.hpp"

#include <algorithm>
#include <charconv>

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

bool Checkpoint::has(const Floor& place, std::uint64_t published_ms) const {
    if (is_again(place)) return false;
    if (published_ms < since_ms) return true;
    return is_below_floor(place) || std::ranges::find(done, place) != done.end();
}

bool Checkpoint::is_below_floor(const Floor& place) const {
    const auto floor = std::ranges::lower_bound(floors, place);
    if (floor == floors.end() || floor->node != place.node) return false;
    const bool is_first = floor == floors.begin() || (floor - 1)->node != place.node;
    return is_first || floor->boot == place.boot;
}

void SlotRecord::begin_again(std::uint64_t next) {
    reset = next;
    checkpoint = {};
    deaths = 0;
    dead.clear();
    dropped = 0;
}

void SlotRecord::encode(Writer& out) const {
    write_fields(out, reset, owner, deaths, repeated, checkpoint, dead, last_ms, first_output,
                 outputs, sets, dropped, gathered);
}

bool SlotRecord::decode(Reader& in, SlotRecord& record) {
    read_fields(in, record.reset, record.owner, record.deaths, record.repeated, record.checkpoint,
                record.dead, record.last_ms, record.first_output, record.outputs);
    if (in.remaining() > 0) read_fields(in, record.sets, record.dropped);  // since protocol 7
    if (in.remaining() > 0) read_fields(in, record.gathered);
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
    return static_cast<std::uint32_t>(subject_of(contents) % group_slots);
}

const GroupMember* owner_of(const GroupRecord& group, std::uint32_t slot) {
    const auto weight = [&](const GroupMember& member) {
        return Hasher("starling/v1/slot-owner")
            .add(member.node.view())
            .add(member.boot.value)
            .add(member.call)
            .add(std::uint64_t{slot})
            .finish64();
    };
    const auto heaviest = std::ranges::max_element(group.members, {}, weight);
    return heaviest == group.members.end() ? nullptr : &*heaviest;
}

crdt::Dot output_dot(std::string_view group, std::uint32_t slot, std::uint64_t number) {
    const Hash256 hash =
        Hasher("starling/v1/group-output").add(group).add(std::uint64_t{slot}).finish();
    return {{*NodeId::from_bytes(hash.view()), crdt::stream_boot}, number};
}

}  // namespace starling::node
