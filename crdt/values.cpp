#include "crdt/values.hpp"

#include "base/assert.hpp"
#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/stored.hpp"
#include "crdt/row_record.hpp"

#include <algorithm>
#include <utility>

namespace starling::crdt {
namespace {

bool leaves_row(Verb verb) {
    return verb != Verb::erase && verb != Verb::clear && verb != Verb::tell;
}

// What a reader of the slot sees of it.
std::optional<Bytes> shown(const SlotKey& key, const PackedSlot& slot) {
    if (slot.empty()) return std::nullopt;
    switch (key.type) {
        case Type::lww:
        case Type::mv:
            return copy_of(winner_of(slot).value);
        case Type::agreed: {
            const PackedRow& winner = winner_of(slot);
            return winner.value.empty() ? std::nullopt : std::optional(copy_of(winner.value));
        }
        case Type::counter:
            return bytes_of_sum(sum_of(slot));
        case Type::set:
            return key.element;
        case Type::any:
        case Type::event:
            break;
    }
    return std::nullopt;
}

// None when nobody won.
Dot version_of(const PackedSlot& slot) {
    return slot.empty() ? Dot{} : winner_of(slot).dot;
}

// Of an agreed value its version.
HybridTime time_of(const PackedSlot& slot) {
    return slot.empty() ? HybridTime{} : winner_of(slot).time;
}

// Wraps: the sum is modulo 2^64, whatever the order.
void count(PackedRow& row, std::int64_t amount) {
    const auto bits = static_cast<std::uint64_t>(amount);
    if (amount >= 0) {
        row.added += bits;
    } else {
        row.taken += ~bits + 1;
    }
}

std::uint64_t hash_of(const SlotKey& key) {
    return Hasher("starling/v1/key").add(key.key).finish64();
}

const Origin& origin_of(const PackedRow& row) {
    return row.dot.origin;
}

}  // namespace

struct Values::Deed {
    const Operation& operation;
    const Dot& dot;
    const Stamp& stamp;
    std::vector<Dot> seen;  // ascending
    Effects& out;
    std::vector<Change>& changes;
};

// The rows of one slot, being changed.
class Values::Edit {
public:
    Edit(Values& values, const SlotKey& key, Effects& out)
        : values_(values),
          key_(key),
          packed_(packed(key)),
          place_(values.slots_.at_least(packed_)),
          is_there_(place_ && equal(place_.key(), packed_)),
          out_(out) {
        if (key.type == Type::agreed && values.before_agreed_) values.before_agreed_(key.key);
        if (is_there_) unpack(place_.value(), key.type, values.names_, rows_);
        rows_before_ = rows_.size();
        before_ = shown(key, rows_);
        version_before_ = version_of(rows_);
        time_before_ = time_of(rows_);
        if (!rows_.empty()) expires_before_ = winner_of(rows_).expires_ms;
    }

    [[nodiscard]] const PackedSlot& rows() const { return rows_; }

    [[nodiscard]] bool is_changed() const { return !gone_.empty() || !came_.empty(); }

    // Whether a reader sees something else.
    [[nodiscard]] bool is_visible() const {
        if (is_register(key_.type)) return is_changed();
        if (key_.type == Type::agreed) {
            return time_of(rows_) != time_before_ && (before_ || shown(key_, rows_));
        }
        return version_of(rows_) != version_before_ || shown(key_, rows_) != before_;
    }

    // Ends the rows for which `over` holds.
    template <class Over>
    void end(Over over) {
        std::erase_if(rows_, [&](const PackedRow& row) {
            if (!over(row)) return false;
            if (STARLING_MUTANT(30, true, false)) {
                out_.erase(Table::values, row_key(packed_, row.dot.origin));
            }
            gone_.push_back(row);
            return true;
        });
    }

    // The row of an origin, or an empty one.
    [[nodiscard]] PackedRow row_of(const Origin& origin) const {
        const auto place = std::ranges::lower_bound(rows_, origin, {}, origin_of);
        return place == rows_.end() || place->dot.origin != origin ? PackedRow{} : *place;
    }

    // Leaves a row in place of its origin's older one.
    void put(PackedRow row, const Author& author) {
        values_.names_.retain(row, author);
        auto place = std::ranges::lower_bound(rows_, row.dot.origin, {}, origin_of);
        if (place == rows_.end() ||
            STARLING_MUTANT(36, place->dot.origin != row.dot.origin, false)) {
            place = rows_.insert(place, row);
        } else {
            gone_.push_back(std::exchange(*place, row));
        }
        came_.push_back(row.dot);
        if (STARLING_MUTANT(31, true, false)) {
            out_.persist(Table::values, row_key(packed_, row.dot.origin),
                         row_record(packed_, row, values_.names_.packed_author(row.author)));
        }
    }

    // Tells what became of the slot.
    void report(const Dot& version, const Stamp& stamp, std::vector<Change>& changes) {
        Change change;
        change.key = key_.key;
        change.type = key_.type;
        change.element = key_.element;
        change.before = std::move(before_);
        change.after = shown(key_, rows_);
        change.version = version;
        change.time = stamp.time;
        change.author = *stamp.author;
        change.cause = stamp.cause;
        if (key_.type == Type::agreed && !rows_.empty()) {
            change.agreed = winner_of(rows_).time.packed;
            change.time = HybridTime::of(winner_of(rows_).added, 0);
        }
        change.expires_ms = change.after ? winner_of(rows_).expires_ms : expires_before_;
        change.conflicted = is_register(key_.type) && rows_.size() > 1;
        if (change.conflicted && key_.type == Type::lww) add_lost(change);
        if (change.conflicted) change.contest = contest();
        if (change.contest) change.expires_ms = change.contest->expires_ms;
        changes.push_back(std::move(change));
    }

    // Makes the rows those of the slot.
    void close() {
        if (!is_changed()) return;
        if (values_.departures_ != nullptr) {
            for (const PackedRow& row : gone_) {
                values_.departures_->on_row_gone(key_, values_.row_of(row));
            }
        }
        if (is_register(key_.type) && rows_.size() > 1)
            values_.contested_.emplace(key_.key, key_.type);
        if (rows_before_ > 1 && rows_.size() <= 1) values_.contested_.erase({key_.key, key_.type});
        values_.rows_ += rows_.size() - rows_before_;
        if (is_there_ && !values_.deadlines_.empty()) {
            PackedSlot stored;
            unpack(place_.value(), key_.type, values_.names_, stored);
            values_.deadlines_.remove(packed_, stored);
        }
        values_.deadlines_.add(packed_, rows_);
        if (key_.key == values_.asked_key_) values_.asked_version_.reset();
        constexpr std::size_t usual_row_bytes = 256;
        Bytes rows;
        rows.reserve(usual_row_bytes);
        for (const PackedRow& row : rows_) pack(rows, row, key_.type);
        if (rows_.empty()) {
            values_.slots_.erase(place_);  // I3
        } else if (is_there_) {
            values_.slots_.assign(place_, rows);
        } else {
            values_.slots_.insert(place_, packed_, rows);
        }
        for (const PackedRow& row : gone_) values_.names_.release(row);
    }

private:
    [[nodiscard]] View contest() const {
        View view;
        view.key = key_.key;
        view.type = key_.type;
        PackedSlot rows = rows_;
        share_deadlines(rows);
        values_.show_register(view, rows);
        view.version = view.siblings.front().version;
        view.time = view.siblings.front().time;
        view.author = view.siblings.front().author;
        return view;
    }

    // The values that just lost: those that came, and the one that was shown, behind the winner.
    void add_lost(Change& change) {
        const PackedRow& winner = winner_of(rows_);
        for (const PackedRow& row : rows_) {
            const bool came = std::ranges::find(came_, row.dot) != came_.end();
            if (&row == &winner || !(came || row.dot == version_before_)) continue;
            STARLING_PROBE(write_lost);
            change.lost.push_back(copy_of(row.value));
            out_.trace(Event::values_conflicted, hash_of(key_), winner.dot.origin.node.prefix(),
                       row.dot.origin.node.prefix());
            ++values_.losses_;
        }
    }

    Values& values_;
    const SlotKey& key_;
    Bytes packed_;
    PackedMap::Place place_;
    bool is_there_;
    Effects& out_;
    PackedSlot rows_;
    PackedSlot gone_;
    std::vector<Dot> came_;
    std::size_t rows_before_ = 0;
    std::optional<Bytes> before_;
    Dot version_before_;
    HybridTime time_before_;
    std::uint64_t expires_before_ = 0;
};

Values::Values(const RecordSource& records, std::uint64_t scramble) : names_(scramble) {
    RowReader reader;
    Bytes rows;
    bool has_deadlines = false;
    records.scan(Table::values, [&](ByteView key, ByteView record) {
        if (!reader.read(key, record)) throw UndecodableRecord(Table::values, key);
        PackedRow row = reader.row();
        names_.retain(row, reader.author());
        ++rows_;
        has_deadlines = has_deadlines || row.expires_ms != 0;
        const auto place = slots_.at_least(reader.slot());
        const bool is_there = place && equal(place.key(), reader.slot());
        rows.clear();
        if (STARLING_MUTANT(90, is_there, false)) append(rows, place.value());
        pack(rows, row, type_in(reader.slot()));  // keys ascend, so origins do
        if (is_there) {
            slots_.assign(place, rows);
            const Type type = type_in(reader.slot());
            if (is_register(type)) contested_.emplace(name_in(reader.slot()), type);
        } else {
            slots_.insert(place, reader.slot(), rows);
        }
    });
    PackedSlot slot;
    for (auto place = slots_.at_least({}); has_deadlines && place; place.next()) {
        unpack(place.value(), type_in(place.key()), names_, slot);
        deadlines_.add(place.key(), slot);
    }
}

void Values::apply(const Operation& operation, const Dot& dot, const Stamp& stamp, Effects& out,
                   std::vector<Change>& changes) {
    if (operation.verb == Verb::tell) return;
    Deed deed{operation, dot, stamp, operation.seen, out, changes};
    std::ranges::sort(deed.seen);
    if (operation.verb == Verb::clear) {
        for (const SlotKey& key : slots_of(operation.key, operation.type)) {
            apply_to_slot(key, deed);
        }
        return;
    }
    SlotKey key{operation.key, operation.type, {}};
    if (operation.type == Type::set) key.element = operation.value;
    apply_to_slot(key, deed);
}

void Values::apply_to_slot(const SlotKey& key, const Deed& deed) {
    const Operation& operation = deed.operation;
    Edit edit(*this, key, deed.out);
    edit.end([&](const PackedRow& row) {
        return STARLING_MUTANT(29, std::ranges::binary_search(deed.seen, row.dot),
                               !leaves_row(operation.verb));
    });
    if (leaves_row(operation.verb)) {
        PackedRow row = edit.row_of(deed.dot.origin);
        row.dot = deed.dot;
        row.time = deed.stamp.time;
        row.expires_ms = operation.expires_ms;
        if (is_register(key.type)) row.value = operation.value;
        if (key.type == Type::agreed) {
            row.value = operation.value;
            row.time.packed = static_cast<std::uint64_t>(operation.amount);
            row.added = deed.stamp.time.ms();
        }
        if (key.type == Type::counter) count(row, operation.amount);
        if (STARLING_MUTANT(32, false,
                            key.type == Type::counter && deed.stamp.cause == Cause::remote)) {
            count(row, operation.amount);
        }
        edit.put(row, *deed.stamp.author);
    }
    const bool is_told = key.type == Type::agreed ? edit.is_visible() : edit.is_changed();
    if (is_told) {
        edit.report(deed.dot, deed.stamp, deed.changes);
        deed.changes.back().expired = operation.is_expiry;
    }
    edit.close();
}

void Values::replace(const SlotKey& key, Slot next, const Stamp& stamp, Effects& out,
                     std::vector<Change>& changes) {
    const auto origin = [](const Row& row) -> const Origin& { return row.dot.origin; };
    std::ranges::sort(next, {}, origin);
    Edit edit(*this, key, out);
    edit.end([&](const PackedRow& row) {
        return !std::ranges::binary_search(next, row.dot.origin, {}, origin);
    });
    for (const Row& row : next) {
        const PackedRow here = edit.row_of(row.dot.origin);
        if (here.dot == row.dot && row_of(here) == row) continue;
        edit.put({row.dot, row.time, row.value, row.added, row.taken, row.expires_ms}, row.author);
    }
    if (edit.is_visible()) edit.report(version_of(edit.rows()), stamp, changes);
    edit.close();
}

void Values::check(Invariants& found, const std::function<bool(const Dot&)>& is_covered) const {
    std::size_t rows = 0;
    std::size_t contested = 0;
    Deadlines deadlines;
    PackedSlot slot;
    for (auto place = slots_.at_least({}); place; place.next()) {
        const Type type = type_in(place.key());
        unpack(place.value(), type, names_, slot);
        if (!found.require(!slot.empty(), "Store: no slot is empty")) continue;
        found.require(
            std::ranges::adjacent_find(slot, std::greater_equal(), origin_of) == slot.end(),
            "Store: a slot has one row for each origin, in their order");
        for (const PackedRow& row : slot) {
            found.require(is_covered(row.dot), "Store: each value is from an applied batch (I1)");
        }
        rows += slot.size();
        deadlines.add(place.key(), slot);
        if (!is_register(type) || slot.size() == 1) continue;
        ++contested;
        found.require(contested_.contains({std::string(name_in(place.key())), type}),
                      "Store: a register with concurrent values is listed as contested");
    }
    found.require(rows_ == rows, "Store: it counts its rows");
    found.require(contested_.size() == contested, "Store: no other key is listed as contested");
    found.require(deadlines_.size() == deadlines.size(), "Store: it indexes each deadline once");
    if (!asked_version_) return;
    const PackedSlot copies = find({asked_key_, Type::agreed, {}});
    found.require(*asked_version_ == time_of(copies).packed,
                  "Store: the cached version of a strict key is current");
}

}  // namespace starling::crdt
