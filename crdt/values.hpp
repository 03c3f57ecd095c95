// What lives: the present value of every key, made of live dots.
//
//   (key, type, element)  ──>  slot: at most one row per origin, newest first come
//        "price"  lww  -         [ann:4 "12"]  [bob:2 "11"]       two rows: concurrent writes
//        "hits"   counter -      [ann:7 +9 -1] [bob:3 +2 -0]      the sum is 10
//        "tags"   set  "red"     [bob:5]                          present
//
//   An operation ends the rows it saw and, unless it deletes, leaves one row of its own.  Rows it
//   did not see stay: that makes writes concurrent, and adds win over removes.  The delete of a
//   register or a counter leaves tombstones for a while (tombstones.hpp).
//
// Invariants:
//   I1  The same operations give the same rows, whatever their order, if each origin's come in
//       order and each comes after what it saw.
//   I2  A slot has one row per origin at most: an origin's newer row replaces its older one.
//   I3  A slot without rows does not exist.
//   I4  Table::values holds exactly the rows.
//   I5  A deadline changes no row. Reads that are given a time leave out the expired rows, and an
//       ordinary operation removes them.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/hlc.hpp"
#include "base/invariants.hpp"
#include "base/records.hpp"
#include "crdt/deadlines.hpp"
#include "crdt/dot.hpp"
#include "crdt/operation.hpp"
#include "crdt/packed_map.hpp"
#include "crdt/packed_row.hpp"
#include "crdt/row.hpp"
#include "crdt/tombstones.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::crdt {

// One live value with its history in a line.
struct Sibling {
    Bytes value;
    Dot version;
    HybridTime time;
    Author author;
    std::uint64_t expires_ms = 0;

    friend bool operator==(const Sibling&, const Sibling&) = default;
};

// A key as a reader sees it.
struct View {
    std::string key;
    Type type{};
    Bytes value;  // lww, mv: of the winner; counter: the sum; set: empty
    Dot version;  // of the newest live write
    HybridTime time;
    Author author;
    std::uint64_t agreed = 0;       // agreed: its version
    bool conflicted = false;        // lww, mv: concurrent writes
    bool undecided = false;         // lww: their clocks are too far apart to say which came last
    std::vector<Sibling> siblings;  // if conflicted: all, with tombstones; the winner first
    std::vector<Bytes> elements;    // set: ascending
    std::uint64_t blend = 0;        // names the concurrent writes, once a reader made this of them
    std::uint64_t expires_ms = 0;   // lww, mv, agreed: of the winner
    bool is_deleted = false;        // a reader's rule has decided a conflict for the delete

    friend bool operator==(const View&, const View&) = default;
};

enum class Cause : std::uint8_t { write, remote };

// What an operation did to a key here.
struct Change {
    std::string key;
    Type type{};
    Bytes element;                // set: which element; empty: all were removed
    std::optional<Bytes> before;  // set: the element itself when it was there
    std::optional<Bytes> after;
    Dot version;  // of the operation
    HybridTime time;
    Author author;
    Cause cause{};
    std::uint64_t agreed = 0;       // agreed: its version
    bool conflicted = false;        // lww, mv: concurrent writes remain
    std::vector<Bytes> lost;        // lww: values that lost against a concurrent one just now
    std::optional<View> contest{};  // lww, mv: the key with its concurrent writes
    bool ends_batch = false;        // the last change of an atomic batch
    std::uint64_t expires_ms = 0;   // of the value `after`; without one, of the value `before`
    bool expired = false;           // the operation is an expiry

    friend bool operator==(const Change&, const Change&) = default;
};

// One type of one key, without copies. It is valid while the visitor of Values::scan runs.
struct Glance {
    std::string_view key;
    Type type{};
    // The only live row of a register, or the newest copy of an agreed value. It is null for
    // counters, sets and concurrent values, which need Values::read.
    const PackedRow* row = nullptr;
    ByteView author{};  // of that row: agent, reason and trace as packed texts
};

// What the operations of one batch have in common.
struct Stamp {
    HybridTime time;
    std::shared_ptr<const Author> author;
    Cause cause{};
};

// Hears of rows that go.  It must not change the values.
class Departures {
public:
    Departures() = default;
    Departures(const Departures&) = delete;
    Departures& operator=(const Departures&) = delete;
    virtual ~Departures() = default;

    // The row is about to end, or to give way to a newer one of its origin.
    virtual void on_row_gone(const SlotKey& key, const Row& row) = 0;
};

class Values {
public:
    // Reads Table::values back.  `scramble` keeps others from choosing names that collide.
    explicit Values(const RecordSource& records, std::uint64_t scramble = 0);

    // Appends what became different to `changes`.
    void apply(const Operation& operation, const Dot& dot, const Stamp& stamp, Effects& out,
               std::vector<Change>& changes);

    // Makes these the rows of a slot, whatever operations led to them.  Appends a change when a
    // reader sees something else; its version is that of the value that is shown, and none when
    // nothing is left.  REQUIRES: one row per origin.
    void replace(const SlotKey& key, Slot next, const Stamp& stamp, Effects& out,
                 std::vector<Change>& changes);

    // Who hears of rows that go from now on; null: nobody.
    void tell(Departures* departures) { departures_ = departures; }

    // The hook runs before an agreed value may change. It must not change the values.
    using KeyHook = std::function<void(const std::string& key)>;

    void before_agreed(KeyHook hook) { before_agreed_ = std::move(hook); }

    // One view per type that lives under the key, types ascending. Here and below, values that
    // have expired at `now_ms` are left out.
    [[nodiscard]] std::vector<View> read(std::string_view key, std::uint64_t now_ms = 0) const;

    // Views of the keys that begin with `prefix` and come after `after`, ascending: at least `max`
    // of them if there are so many, and all types of a key together.
    [[nodiscard]] std::vector<View> list(std::string_view prefix, std::string_view after,
                                         std::size_t max, std::uint64_t now_ms = 0) const;

    // The same for the keys below `before`, descending. An empty `before` starts at the last key.
    [[nodiscard]] std::vector<View> list_back(std::string_view prefix, std::string_view before,
                                              std::size_t max, std::uint64_t now_ms = 0) const;

    // Calls `visit` for each type of each key from this name on, until it gives false. It skips
    // removed agreed values, and must not change the values.
    void scan(std::string_view first, std::uint64_t now_ms,
              const std::function<bool(const Glance&)>& visit) const;

    // Empty when nothing lives there.
    [[nodiscard]] Slot slot(const SlotKey& key) const;

    // Calls visit(const SlotKey&, const Slot&) for this slot and those behind it, ascending, until
    // it gives false.  It must not change the values.
    template <class Visit>
    void each_from(const SlotKey& first, Visit visit) const {
        for (auto place = slots_.at_least(packed(first)); place; place.next()) {
            const SlotKey key = unpacked_key(place.key());
            if (!visit(key, slot_at(place))) return;
        }
    }

    // The same with visit(const SlotKey&).
    template <class Visit>
    void each_key_from(const SlotKey& first, Visit visit) const {
        for (auto place = slots_.at_least(packed(first)); place; place.next()) {
            if (!visit(unpacked_key(place.key()))) return;
        }
    }

    // Calls `visit` for each type of each key from this name on, until it gives false. `record` is
    // the newest copy of an agreed value. The views stay valid until the values change.
    using NameVisit = std::function<bool(std::string_view key, Type type, ByteView record)>;
    void each_name_from(std::string_view first, const NameVisit& visit,
                        std::uint64_t now_ms = 0) const;

    // The shared types that readers see under the key. It reads one element of a set.
    [[nodiscard]] std::set<Type> types_of(std::string_view key, std::uint64_t now_ms = 0) const;

    // Of the counter or set under the key; 0 if it never expires.
    [[nodiscard]] std::uint64_t deadline_of(std::string_view key) const;

    // The rows of a slot, with tombstones. They are valid until the values change.
    [[nodiscard]] PackedSlot find(const SlotKey& key) const;

    // The last dot of each origin among the elements of a set.
    [[nodiscard]] std::map<Origin, std::uint64_t> last_inserts(std::string_view key) const;

    // Of the rows of a slot.
    [[nodiscard]] std::vector<Dot> dots_of(const SlotKey& key) const;
    // Those whose deadline, as readers see it, is from `first_ms` to `last_ms`.
    [[nodiscard]] std::vector<Dot> dots_expiring(const SlotKey& key, std::uint64_t first_ms,
                                                 std::uint64_t last_ms) const;
    // When the last of them expires; 0 if one never does.
    [[nodiscard]] std::uint64_t last_deadline(const SlotKey& key) const;
    // Elements of a set, or the one slot of another type.
    [[nodiscard]] std::vector<SlotKey> slots_of(std::string_view key, Type type) const;
    [[nodiscard]] std::int64_t sum_of(std::string_view key) const;

    // The highest version of the copies of an agreed value, and whether one has this version.
    [[nodiscard]] std::uint64_t agreed_version(std::string_view key) const;
    [[nodiscard]] bool has_agreed(std::string_view key, std::uint64_t version) const;

    [[nodiscard]] std::size_t rows() const { return rows_; }

    // Registers with concurrent values, and with Type::any the keys that have several types.
    [[nodiscard]] const std::set<std::pair<std::string, Type>>& contested() const {
        return contested_;
    }

    [[nodiscard]] const Deadlines& deadlines() const { return deadlines_; }

    [[nodiscard]] const Tombstones& tombstones() const { return tombstones_; }

    // Different authors of live rows.
    [[nodiscard]] std::size_t authors() const { return names_.authors(); }

    // Concurrent writes of last-writer-wins keys that lost, since the start.
    [[nodiscard]] std::uint64_t losses() const { return losses_; }

    // `is_covered`: whether the operation with this dot has taken effect on this node.
    void check(Invariants& found, const std::function<bool(const Dot&)>& is_covered) const;

private:
    friend struct Tamper<Values>;

    class Edit;
    class WholeClear;
    struct Deed;  // an operation with all that applying it takes

    void apply_to_slot(const SlotKey& key, const Deed& deed);
    void renew_deadline(const Deed& deed);
    void note_types(const std::string& name);

    [[nodiscard]] static bool is_under(const PackedMap::Place& place, ByteView start);
    [[nodiscard]] bool is_shown(const PackedMap::Place& place, std::uint64_t now_ms,
                                PackedSlot& rows) const;
    [[nodiscard]] Row row_of(const PackedRow& row) const;
    [[nodiscard]] Slot slot_at(const PackedMap::Place& place) const;
    void show_register(View& view, const PackedSlot& slot) const;
    void unpack_live(const PackedMap::Place& place, std::uint64_t now_ms, PackedSlot& rows) const;
    void add_view(std::vector<View>& views, PackedMap::Place& place, std::uint64_t now_ms,
                  PackedSlot& scratch) const;
    void skip_type(PackedMap::Place& place) const;

    PackedMap slots_;
    Names names_;
    Deadlines deadlines_;
    Tombstones tombstones_;
    Departures* departures_ = nullptr;
    KeyHook before_agreed_;
    std::size_t rows_ = 0;
    std::uint64_t losses_ = 0;
    std::set<std::pair<std::string, Type>> contested_;
    // The last result of agreed_version(), because every turn asks for that of the policy.
    mutable std::string asked_key_;
    mutable std::optional<std::uint64_t> asked_version_;
};

// The packed key below which a descending listing starts.
[[nodiscard]] Bytes listing_end(std::string_view prefix, std::string_view before);

// Concurrent writes: the later clock wins, then the greater dot. Any write wins over a tombstone.
[[nodiscard]] const PackedRow& winner_of(const PackedSlot& slot);
// lww: the clocks of concurrent writes are too far apart to say which came last.  One that is ahead
// would win over every write that its node did not see.
[[nodiscard]] bool is_undecided(Type type, const PackedSlot& slot);
// A counter's sum, modulo 2^64.
[[nodiscard]] std::int64_t sum_of(const PackedSlot& slot);
// An integer as canonical bytes of a value.
[[nodiscard]] Bytes bytes_of_sum(std::int64_t sum);

}  // namespace starling::crdt
