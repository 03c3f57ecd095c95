// What the mesh agrees on about a consumer group, as strict keys:
//
//   starling/group/NAME         who shares the events of which type, and since when
//   starling/group/NAME/SLOT    one share of the subjects: who has it, how far it is, what came out
//   starling/group/NAME/SLOT/.. pages of older dead letters (dead_letters.hpp)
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

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

inline constexpr std::uint32_t group_slots = 16;
inline constexpr std::uint32_t all_slots = (1U << group_slots) - 1;  // a bit for each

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

// An event and the hash of its subject. Journal formats up to 5 have no subject: it reads as 0.
struct SubjectPlace {
    Floor place;
    std::uint64_t subject = 0;

    friend auto operator<=>(const SubjectPlace&, const SubjectPlace&) = default;

    void encode(Writer& out) const;
    void read(Reader& in);
};

// Whether ascending floors cover an event. The first floor of a node covers its earlier boots too.
[[nodiscard]] bool is_below(const std::vector<Floor>& floors, const Floor& place);

class DepartedFloors;

// Which events are done.
struct Checkpoint {
    std::uint64_t since_ms = 0;  // those published earlier are
    // Ascending.  The first floor of a node also covers all its earlier boots.  Recent boots have
    // floors of their own, because events from before a lost disk can arrive after newer ones.
    std::vector<Floor> floors{};
    std::vector<SubjectPlace> done{};  // single events that no floor covers
    std::vector<Floor> again{};        // requeued events, which are not done although covered
    // A floor does not cover the events of this subject and boot from this place on. One entry thus
    // lets the floor pass a blocked subject, however many events it has.
    std::vector<SubjectPlace> held{};
    // The floors of so many pages count as its own (departed_floors.hpp).
    std::uint64_t departed = 0;
    const DepartedFloors* departed_floors = nullptr;  // not stored; without it no page counts

    [[nodiscard]] bool has(const Floor& place, std::uint64_t published_ms,
                           std::uint64_t subject) const;
    [[nodiscard]] bool is_again(const Floor& place) const;
    [[nodiscard]] bool is_below_floor(const Floor& place) const;
    [[nodiscard]] bool is_departed(const Floor& place) const;
    [[nodiscard]] bool is_held(const Floor& place, std::uint64_t subject) const;

    void finish(const Floor& place, std::uint64_t subject);

    void encode(Writer& out) const;
    void read(Reader& in);
};

// A consumer of a group.
struct GroupMember {
    NodeId node;
    Boot boot;
    std::uint64_t call = 0;  // at its node
    std::string agent;
    std::uint32_t avoids = 0;  // a bit for each slot that another consumer should own

    friend bool operator==(const GroupMember&, const GroupMember&) = default;

    // The same consumer, whatever it calls itself.
    [[nodiscard]] bool is(const GroupMember& other) const {
        return node == other.node && boot == other.boot && call == other.call;
    }

    [[nodiscard]] bool is_nobody() const { return node.is_zero(); }

    void encode(Writer& out) const;
    void read(Reader& in);
};

struct GroupRecord {
    // An event type or a pattern. A removed group has none: its records stay, because the outputs
    // of a later group of that name must go on with their numbers.
    std::string type;
    std::uint64_t reset = 1;
    Checkpoint begin;  // what it leaves out
    std::vector<GroupMember> members;
    bool ordered = true;
    // Slots of this reset or a later one keep the dead letters that are not replayed.
    // Earlier slots are those of a removed group or of a reset before 0.2.0. 0: no slot keeps any.
    std::uint64_t keeps_from = 0;

    [[nodiscard]] bool keeps_letters_of(std::uint64_t slot_reset) const {
        return slot_reset == reset || (keeps_from != 0 && slot_reset >= keeps_from);
    }

    [[nodiscard]] bool is_removed() const { return type.empty(); }

    // The hash that orders an event and selects its slot. `subject` is subject_of(its contents),
    // and `spread` is crdt::spread_in(them).
    [[nodiscard]] std::uint64_t subject_for(std::uint64_t subject, std::uint32_t spread,
                                            const Floor& place) const;

    void encode(Writer& out) const;
    static bool decode(Reader& in, GroupRecord& record);
};

// What a handler gave out.
struct GroupOutput {
    std::string type;
    Bytes contents;  // as of any event
    std::string agent;
    std::string trace;
    std::uint64_t time_ms = 0;
    std::uint64_t behind_ms = 0;  // orders it after outputs that were dated far in the future

    STARLING_FIELDS_LATER((type, contents, agent, trace, time_ms), behind_ms)
};

struct DeadEvent {
    Floor place;
    std::string why;
    bool is_requeued = false;        // the owner of the slot will move it to Checkpoint::again
    std::uint64_t published_ms = 0;  // 0: unknown

    // At most, when it is encoded.
    [[nodiscard]] std::size_t bytes() const { return 41 + why.size(); }

    void encode(Writer& out) const;
    void read(Reader& in);
};

// Names a page of dead letters.
struct DeadPageRef {
    std::uint64_t epoch = 0;
    std::uint64_t hash = 0;
    std::uint32_t count = 0;
    std::uint32_t requeued = 0;     // if it equals `count`, it overrides the flags in the page
    std::uint64_t replayed_ms = 0;  // letters published since then are void; 0: none

    STARLING_FIELDS_LATER((epoch, hash, count, requeued), replayed_ms)
};

// The history of an event that was delivered and is not done (delivery/group_retries.hpp).
struct EventTries {
    Floor place;
    std::uint32_t attempts = 0;  // deliveries that have ended
    std::uint32_t failures = 0;
    std::uint32_t crashes = 0;
    std::uint32_t batch = 0;  // the largest batch that it may be part of; 0: any
    bool in_flight = false;   // stored before the delivery, in case the node dies
    bool is_alone = false;    // and the consumer has no other delivery

    STARLING_FIELDS(place, attempts, failures, crashes, batch, in_flight, is_alone)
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

// A gap event has counted the deleted events of one type and origin up to this one.
struct ReportedLoss {
    std::uint64_t type = 0;  // its hash
    Floor last;

    STARLING_FIELDS(type, last)
};

struct SlotRecord {
    std::uint64_t reset = 0;     // which the checkpoint counts for
    GroupMember owner;           // nobody: it is free
    std::uint32_t deaths = 0;    // of owners' nodes, since a handler last returned
    std::uint64_t repeated = 0;  // events that may have been handled twice
    Checkpoint checkpoint;
    std::vector<DeadEvent> dead;       // the latest dead letters; `pages` has the others
    std::uint64_t last_ms = 0;         // the highest time of all outputs
    std::uint64_t first_output = 1;    // the number of the first one below
    std::vector<GroupOutput> outputs;  // of the last commit, and of those that may be unknown
    SlotSets sets{};
    std::uint64_t dropped = 0;   // dead letters that were lost to retention or to a limit
    std::uint64_t gathered = 0;  // events of the last commit
    std::vector<EventTries> tries{};
    std::vector<DeadPageRef> pages{};      // the oldest first
    std::uint64_t pages_epoch = 0;         // rises with every change of the set of pages
    std::uint64_t lost = 0;                // the events that its gap events have counted
    std::vector<ReportedLoss> reported{};  // of those, the ones that no floor has passed yet
    // A mailbox can be forgotten and begin again, so the time of its first output tells
    // its stream of outputs from the earlier ones. 0 for other groups.
    std::uint64_t stream = 0;
    // No event that the slot has given up unhandled, in any reset, was published after this time.
    // The checkpoint covers such events too, so it proves only that later ones were handled.
    std::uint64_t discarded_ms = 0;

    [[nodiscard]] std::uint64_t next_output() const { return first_output + outputs.size(); }

    // The slot gives up events that were published by this time, and that it has not handled.
    void note_discarded(std::uint64_t published_ms) {
        discarded_ms = std::max(discarded_ms, published_ms);
    }

    // Appends it so that consumers order it last, whatever its time.
    void add_output(GroupOutput output);

    // The checkpoint counts for this reset from now on: all events are handled again.
    void begin_again(std::uint64_t next);

    void encode(Writer& out) const;
    static bool decode(Reader& in, SlotRecord& record);
};

// Whether the group has acknowledged or skipped an event of this slot.
[[nodiscard]] bool is_acknowledged(const GroupRecord& group, const SlotRecord& slot,
                                   const SubjectPlace& event, std::uint64_t published_ms);

// A record that is to be committed, if its key still has this version.
struct GroupWrite {
    std::string key;
    Value record;
    std::string version;
    bool is_page = false;       // of dead letters: a step before the write that is wanted
    std::uint64_t repeats = 0;  // events that this write records as repeated
    std::string trace{};        // for the keys that the commit sets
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

[[nodiscard]] constexpr std::uint32_t slot_for(std::uint64_t subject) {
    return static_cast<std::uint32_t>(subject % group_slots);
}

// Of an event with these contents, in an ordered group.
[[nodiscard]] std::uint32_t slot_of(const Value& contents);
[[nodiscard]] std::uint64_t subject_of(const Value& contents);

// The consumer that should own a slot. Each keeps most of its slots when another joins or leaves.
[[nodiscard]] const GroupMember* owner_of(const GroupRecord& group, std::uint32_t slot);

// The place of an output: the slot stands for a node.
[[nodiscard]] crdt::Dot output_dot(std::string_view group, std::uint32_t slot, std::uint64_t number,
                                   std::uint64_t stream = 0);

}  // namespace starling::node
