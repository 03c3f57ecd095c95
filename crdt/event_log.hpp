// Events in the order in which they came here, on the disk alone, cut into volumes: the oldest goes
// when it is too old or the budget is spent. Single events can leave any volume.
//
//   event ──> the next number ──> Table::events                      what is new since I looked?
//                           ├──> Table::event_times, by type and time      what happened, and when?
//                           └──> Table::event_times, by the key that an Indexer gives it, if any
//
//   records   Table::event_volumes   volume -> its first number, how long the log was then, when,
//                                              the bytes that were taken out of it, and
//                                              those of each type and mailbox
//                                    end    -> the next number, how long the log is, mixed_end(),
//                                              indexed_from()
//
// Invariants:
//   I1  Numbers rise and none is given twice, over restarts too.
//   I2  Events of one origin have rising numbers, but for those that were missed (event_gaps.hpp)
//       or moved.  These lie before mixed_end().
//   I3  No memory for an event: a volume takes some bytes.
//   I4  The current volume stays.
//   I5  After ask_first(), no event is deleted but by drop() and drop_oldest().
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/moment.hpp"
#include "base/records.hpp"
#include "crdt/event_types.hpp"
#include "crdt/stored_event.hpp"

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

namespace starling::crdt {

struct NumberedEvent {
    std::uint64_t number = 0;
    StoredEvent event;
};

class EventLog {
public:
    using Types = std::set<std::string, std::less<>>;

    // An age of 0 does not matter.
    struct Budget {
        std::uint64_t bytes = 0;
        Duration age{};
    };

    EventLog(const RecordSource& records, const Budget& budget);

    // Returns a further key by which an event can be found, or no bytes.
    using Indexer = Bytes (*)(const StoredEvent& event);

    // REQUIRES: nothing was added yet.
    void index_by(Indexer indexer) { indexer_ = indexer; }

    // An older version stored the events before this number, without such keys. index() adds the
    // key of one, and mark_indexed() records that all have theirs.
    [[nodiscard]] std::uint64_t indexed_from() const { return indexed_from_; }

    void index(std::uint64_t number, const StoredEvent& event, Effects& out) const;
    void mark_indexed(Effects& out);

    void add(const StoredEvent& event, Effects& out);

    // One that belongs before events that are here already.
    void add_late(const StoredEvent& event, Effects& out) {
        add(event, out);
        mixed_end_ = end_;
    }

    // After a restore: the next event gets this number.  The skipped ones may have been given to
    // events that are lost.
    void skip_to(std::uint64_t number, Effects& out);

    // If this cursor lies among skipped numbers, the last valid one before it.
    [[nodiscard]] std::optional<std::uint64_t> restored_before(std::uint64_t cursor) const;

    // Keeps how far the log goes.  Belongs into the commit of what was added.
    void keep_end(Effects& out);

    void keep_to_budget(WallTime now, Effects& out);

    [[nodiscard]] Duration age() const { return budget_.age; }

    // Volumes stay for this time, if it is longer than the budget's.
    void keep_for(Duration age) { longest_ = age; }

    [[nodiscard]] std::uint64_t budget() const { return budget_.bytes; }

    void set_budget(std::uint64_t bytes) { budget_.bytes = bytes; }

    // Takes single events out.  REQUIRES: they are here.
    void drop(std::span<const NumberedEvent> events, Effects& out);

    // Counts those calls. Events that were read before it changed may be gone.
    [[nodiscard]] std::uint64_t drops() const { return drops_; }

    struct Stretch {
        std::uint64_t first = 0;
        std::uint64_t end = 0;
        std::uint64_t began_ms = 0;
    };

    // REQUIRES: the number is first() or higher.
    [[nodiscard]] Stretch volume_of(std::uint64_t number) const;

    [[nodiscard]] std::uint64_t volume_number(std::uint64_t number) const {
        return volumes_[place_of(number)].number;
    }

    // From now on somebody calls drop_oldest() when the log is_due().
    void ask_first() { asks_first_ = true; }

    // Whether the oldest volume is to go, for any of the three reasons below.
    [[nodiscard]] bool is_due(WallTime now) const;

    [[nodiscard]] bool is_full() const;
    [[nodiscard]] bool is_expired(WallTime now) const;
    [[nodiscard]] bool has_too_many_volumes() const;

    // All events of the oldest volume have left it one by one.
    [[nodiscard]] bool is_oldest_empty() const;

    [[nodiscard]] bool is_twice_full() const { return event_bytes() > 2 * budget_.bytes; }

    // `last` has the highest number of each type in it.  REQUIRES: it has a second volume.
    void drop_oldest(const TypeNumbers& last, Effects& out);

    [[nodiscard]] const DeletedEvents& deleted() const { return deleted_; }

    [[nodiscard]] const TypeBytes& types() const { return types_; }

    // By mailbox. Receipts and small mailboxes count under mail_event_types.
    [[nodiscard]] const TypeBytes& mail() const { return mail_; }

    // Without mail, which the budget does not cover.
    [[nodiscard]] std::uint64_t event_bytes() const { return bytes() - mail_.sum(); }

    // The oldest closed volume with mail that begins at this number or later.
    [[nodiscard]] std::optional<Stretch> oldest_with_mail(std::uint64_t from) const;

    // Of the mesh's other events, of types that a volume had no entry left for, and of the last
    // events before a restart.
    [[nodiscard]] std::uint64_t untyped_bytes() const { return event_bytes() - types_.sum(); }

    // The oldest closed volume that has one of the types.
    [[nodiscard]] std::optional<Stretch> oldest_with(const Types& types) const;
    [[nodiscard]] bool oldest_has_only(const Types& types) const;

    struct Contents {
        Stretch volume;
        const TypeBytes* types = nullptr;  // until the log changes
        bool has_untyped = false;
        bool is_newest = false;  // of the closed volumes
    };

    // Of the volume with this event; nothing: it is the current one. REQUIRES: as volume_of().
    [[nodiscard]] std::optional<Contents> closed_volume(std::uint64_t number) const;

    // Counts what is left of these types in a volume as untyped, such as undecodable events.
    void forget_types(std::uint64_t number, const Types& types);

    // The number behind the last event of the oldest volume.
    [[nodiscard]] std::uint64_t oldest_end() const {
        return volumes_.size() > 1 ? volumes_[1].first : end_;
    }

    // Of a full volume.
    [[nodiscard]] std::uint64_t volume_bytes() const;

    // Numbers of the events that are here: from the first to before the end.
    [[nodiscard]] std::uint64_t first() const { return volumes_.front().first; }

    [[nodiscard]] std::uint64_t end() const { return end_; }

    // From this number on no event stands behind one that it caused.
    [[nodiscard]] std::uint64_t mixed_end() const { return mixed_end_; }

    [[nodiscard]] std::uint64_t bytes() const { return bytes_ - volumes_.front().bytes - freed_; }

    // No event that came at this time or later has a lower number.
    [[nodiscard]] std::uint64_t number_at(std::uint64_t ms) const;

    // Volumes from the oldest to the current one.
    [[nodiscard]] std::pair<std::uint64_t, std::uint64_t> volumes() const {
        return {volumes_.front().number, volumes_.back().number};
    }

private:
    struct Volume {
        std::uint64_t number = 0;
        std::uint64_t first = 0;     // event
        std::uint64_t bytes = 0;     // of all events that came before it, dropped ones too
        std::uint64_t began_ms = 0;  // then the one before was closed
        std::uint64_t freed = 0;     // bytes of single events that went
        TypeBytes types{};
        TypeBytes mail{};
    };

    [[nodiscard]] static std::deque<Volume> volumes_in(const RecordSource& records);
    void store(Volume& volume, Effects& out);
    void subtract_mail(Volume& volume, std::string_view type, std::uint64_t bytes);
    [[nodiscard]] bool has_untyped(std::size_t place) const;
    [[nodiscard]] std::size_t place_of(std::uint64_t number) const;
    // Returns the room that the key takes.
    std::uint64_t add_key(std::uint64_t number, const StoredEvent& event, Effects& out) const;

    Budget budget_;
    std::deque<Volume> volumes_;  // the last one is current
    DeletedEvents deleted_;
    TypeBytes types_;  // this and the next are the sums of the volumes'
    TypeBytes mail_;
    std::uint64_t end_ = 0;
    std::uint64_t mixed_end_ = 0;
    Bytes skips_;  // as Table::meta has them: from which number to which, eight bytes each
    std::uint64_t indexed_from_ = 0;
    Indexer indexer_ = nullptr;
    std::uint64_t bytes_ = 0;  // of all events that ever came
    std::uint64_t freed_ = 0;  // of all volumes that are here
    std::uint64_t drops_ = 0;
    Duration longest_{};
    bool has_moved_ = false;          // since its end was kept
    bool has_new_types_ = false;      // in the current volume, since it was stored
    std::uint64_t stored_bytes_ = 0;  // `bytes_` at that time
    bool asks_first_ = false;
};

// Records of Table::event_times: of the events of a type in a volume, by their writers' clocks,
// then by dot.  `after`: the tail of the record that the first one comes behind; empty: none.
[[nodiscard]] Bytes event_times_begin(std::uint64_t volume, std::string_view type, ByteView after);
[[nodiscard]] Bytes event_times_end(std::uint64_t volume, std::string_view type);

// The record of an Indexer's key. It sorts after those of all types.
[[nodiscard]] Bytes event_index_key(std::uint64_t volume, ByteView key);

// The part behind the type, by which earlier events sort first.
[[nodiscard]] ByteView event_time_tail(ByteView record_key);
[[nodiscard]] Bytes event_time_tail(HybridTime since);

// The event's number; nothing: these bytes are no such record.
[[nodiscard]] std::optional<std::uint64_t> event_number(ByteView record);

}  // namespace starling::crdt
