// What the mesh agrees on about a consumer group, as strict keys:
//
//   starling/group/NAME         who shares the events of which type, and since when
//   starling/group/NAME/SLOT    one share of the subjects: who has it, how far it is, what came out
//
//   event ──hash of partitionkey, else of subject──> slot ──> its owner ──> handler
//
// A group begins anew with each reset: the checkpoint of a slot counts for one reset only.
//
// Invariants:
//   I1  Only the owner of a slot moves its checkpoint, and only from the version that it knows.
//   I2  An event is done once the agreed checkpoint has it: checkpoint and outputs are one value.
//
// Values: thread safe to read.  Pure functions.
#pragma once

#include "base/fields.hpp"
#include "base/hash.hpp"
#include "base/ids.hpp"
#include "crdt/dot.hpp"
#include <starling/value.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

inline constexpr std::uint32_t group_slots = 16;
inline constexpr std::size_t dead_kept = 128;  // of a slot, the latest

// The events of one boot of a node up to a counter.  A node is named by the beginning of its id.
struct Floor {
    std::uint64_t node = 0;
    Boot boot;
    std::uint64_t counter = 0;

    friend auto operator<=>(const Floor&, const Floor&) = default;

    STARLING_FIELDS(node, boot, counter)
};

[[nodiscard]] inline Floor floor_at(const crdt::Dot& dot) {
    return {dot.origin.node.prefix(), dot.origin.boot, dot.counter};
}

// Which events are done.
struct Checkpoint {
    std::uint64_t since_ms = 0;  // those published earlier are
    // Ascending.  The first floor of a node also covers all its earlier boots.  Recent boots have
    // floors of their own, because events from before a lost disk can arrive after newer ones.
    std::vector<Floor> floors;
    std::vector<Floor> done;   // single ones beyond
    std::vector<Floor> again;  // single ones that are not, after all

    [[nodiscard]] bool has(const Floor& place, std::uint64_t published_ms) const;
    [[nodiscard]] bool is_again(const Floor& place) const;
    [[nodiscard]] bool is_below_floor(const Floor& place) const;

    STARLING_FIELDS(since_ms, floors, done, again)
};

// A program that handles events of a group.
struct GroupMember {
    NodeId node;
    Boot boot;
    std::uint64_t call = 0;  // at its node
    std::string agent;

    friend bool operator==(const GroupMember&, const GroupMember&) = default;

    // The same program, whatever it calls itself.
    [[nodiscard]] bool is(const GroupMember& other) const {
        return node == other.node && boot == other.boot && call == other.call;
    }

    [[nodiscard]] bool is_nobody() const { return node.is_zero(); }

    STARLING_FIELDS(node, boot, call, agent)
};

struct GroupRecord {
    std::string type;  // of its events, or the beginning of several types and *
    std::uint64_t reset = 1;
    Checkpoint begin;  // what it leaves out
    std::vector<GroupMember> members;

    STARLING_FIELDS(type, reset, begin, members)
};

// What a handler gave out.
struct GroupOutput {
    std::string type;
    Bytes contents;  // as of any event
    std::string agent;
    std::string trace;
    std::uint64_t time_ms = 0;

    STARLING_FIELDS(type, contents, agent, trace, time_ms)
};

struct DeadEvent {
    Floor place;
    std::string why;

    STARLING_FIELDS(place, why)
};

struct GroupSet {
    std::string key;
    Bytes value;

    STARLING_FIELDS(key, value)
};

// The shared keys that handlers set (group_sets.hpp).
struct SlotSets {
    std::uint64_t commit = 0;        // counts the commits that set any
    std::vector<GroupSet> values{};  // of the last one; empty: another commit followed
    std::string agent{};
    std::uint64_t time_ms = 0;

    STARLING_FIELDS(commit, values, agent, time_ms)
};

struct SlotRecord {
    std::uint64_t reset = 0;     // which the checkpoint counts for
    GroupMember owner;           // nobody: it is free
    std::uint32_t deaths = 0;    // of owners with events in hand, since the last one was done
    std::uint64_t repeated = 0;  // events that may have been handled twice
    Checkpoint checkpoint;
    std::vector<DeadEvent> dead;       // the latest ones that were rejected
    std::uint64_t last_ms = 0;         // of all outputs: those of a slot have rising times
    std::uint64_t first_output = 1;    // the number of the first one below
    std::vector<GroupOutput> outputs;  // of the last commit, and of those that may be unknown
    SlotSets sets{};
    std::uint64_t dropped = 0;   // rejected events that `dead` had no room for
    std::uint64_t gathered = 0;  // events of the last commit

    [[nodiscard]] std::uint64_t next_output() const { return first_output + outputs.size(); }

    // The checkpoint counts for this reset from now on: all events are handled again.
    void begin_again(std::uint64_t next);

    void encode(Writer& out) const;
    static bool decode(Reader& in, SlotRecord& record);
};

[[nodiscard]] std::string group_key(std::string_view group);
[[nodiscard]] std::string slot_key(std::string_view group, std::uint32_t slot);

struct GroupPlace {
    std::string group;
    std::optional<std::uint32_t> slot;  // nothing: the group itself
};

// Nothing: no key of a group.
[[nodiscard]] std::optional<GroupPlace> group_place(std::string_view key);

// Records as the values of their keys.
template <class Record>
[[nodiscard]] Value value_of_record(const Record& record) {
    return Value(encoded(record));
}

template <class Record>
[[nodiscard]] std::optional<Record> record_in(const Value& value) {
    const auto* bytes = value.as<Value::Bytes>();
    if (bytes == nullptr) return std::nullopt;
    Decoder decoder;
    return decoded<Record>(decoder, *bytes);
}

// Of an event whose contents these are.
[[nodiscard]] std::uint32_t slot_of(const Value& contents);
[[nodiscard]] std::uint64_t subject_of(const Value& contents);

// Who has a slot while these are the members: each keeps most of his when another comes or goes.
[[nodiscard]] const GroupMember* owner_of(const GroupRecord& group, std::uint32_t slot);

// The place of an output: the slot stands for a node.
[[nodiscard]] crdt::Dot output_dot(std::string_view group, std::uint32_t slot,
                                   std::uint64_t number);

}  // namespace starling::node
