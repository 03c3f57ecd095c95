// The change of one slot, which keeps the journal and the indexes of Values in step with its rows.
// Only the sources of Values include this.
//
// Not thread safe.
#pragma once

#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "crdt/row_record.hpp"
#include "crdt/values.hpp"

#include <algorithm>
#include <utility>

namespace starling::crdt {

// The value that a reader of the slot sees.
[[nodiscard]] std::optional<Bytes> shown(const SlotKey& key, const PackedSlot& slot);

// None when nobody won.
inline Dot version_of(const PackedSlot& slot) {
    return slot.empty() || winner_of(slot).is_tombstone ? Dot{} : winner_of(slot).dot;
}

// Of an agreed value its version.
inline HybridTime time_of(const PackedSlot& slot) {
    return slot.empty() ? HybridTime{} : winner_of(slot).time;
}

inline const Origin& origin_of(const PackedRow& row) {
    return row.dot.origin;
}

inline bool is_contested(Type type, const PackedSlot& slot) {
    return is_register(type) && slot.size() > 1 && !winner_of(slot).is_tombstone;
}

// Rules out most keys without an allocation. No shared type sorts after a set.
inline bool may_have_several_types(const PackedMap& slots, ByteView slot) {
    const std::string_view name = name_in(slot);
    auto place = slots.at_least(slot.first(name.size() + 1));
    if (!place || type_in(place.key()) == Type::set) return false;
    place.next();
    return place && name_in(place.key()) == name;
}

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
        had_tombstones_ = std::ranges::any_of(rows_, &PackedRow::is_tombstone);
        before_ = shown(key, rows_);
        was_shown_ = before_.has_value();
        version_before_ = version_of(rows_);
        time_before_ = time_of(rows_);
        if (!rows_.empty()) expires_before_ = winner_of(rows_).expires_ms;
    }

    [[nodiscard]] const PackedSlot& rows() const { return rows_; }

    [[nodiscard]] bool is_changed() const { return !gone_.empty() || !came_.empty(); }

    // Whether a reader sees something else.
    [[nodiscard]] bool is_visible() const {
        if (!was_shown_ && !is_shown()) return false;
        if (is_register(key_.type)) return is_changed();
        if (key_.type == Type::agreed) return time_of(rows_) != time_before_;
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
        mark_tombstone(row, key_.type);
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

    // Reports the operation unless no reader could notice it, and closes the edit.
    void finish(const Deed& deed) {
        const bool is_quiet = key_.type == Type::agreed || deed.operation.verb == Verb::forget;
        if (is_quiet ? is_visible() : is_changed() && (was_shown_ || is_shown())) {
            report(deed.dot, deed.stamp, deed.changes);
            deed.changes.back().expired = deed.operation.is_expiry;
        }
        close();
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
        if (is_collection(key_.type)) change.expires_ms = values_.deadline_of(key_.key);
        change.conflicted = is_contested(key_.type, rows_);
        if (change.conflicted && key_.type == Type::lww) add_lost(change);
        if (change.conflicted) change.contest = contest();
        if (change.contest) change.expires_ms = change.contest->expires_ms;
        changes.push_back(std::move(change));
    }

    // Makes the rows those of the slot.
    void close() {
        if (!is_changed()) return;
        for (const PackedRow& row : gone_) {
            // A deduction keeps the row's dot.
            if (values_.departures_ == nullptr || row_of(row.dot.origin).dot == row.dot) continue;
            values_.departures_->on_row_gone(key_, values_.row_of(row));
        }
        if (is_contested(key_.type, rows_)) {
            values_.contested_.emplace(key_.key, key_.type);
        } else if (rows_before_ > 1) {
            values_.contested_.erase({key_.key, key_.type});
        }
        values_.rows_ += rows_.size() - rows_before_;
        PackedSlot stored;
        if (is_there_ && (had_tombstones_ || !values_.deadlines_.empty())) {
            unpack(place_.value(), key_.type, values_.names_, stored);
            values_.deadlines_.remove(packed_, stored);
        }
        values_.deadlines_.add(packed_, rows_);
        if (had_tombstones_ || std::ranges::any_of(rows_, &PackedRow::is_tombstone))
            values_.tombstones_.update(packed_, stored, rows_);
        const bool is_new = !was_shown_ && is_shown();
        const bool is_gone = was_shown_ && !is_shown();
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
        if (is_new ? may_have_several_types(values_.slots_, packed_)
                   : is_gone && !values_.contested_.empty()) {
            values_.note_types(key_.key);
        }
    }

private:
    [[nodiscard]] bool is_shown() const {
        if (rows_.empty() || key_.type == Type::deadline) return false;
        const PackedRow& winner = winner_of(rows_);
        return !winner.is_tombstone && (key_.type != Type::agreed || !winner.value.empty());
    }

    [[nodiscard]] View contest() const {
        View view;
        view.key = key_.key;
        view.type = key_.type;
        PackedSlot rows = rows_;
        share_deadlines(key_.type, rows);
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
            if (row.is_tombstone) continue;
            if (&row == &winner || !(came || row.dot == version_before_)) continue;
            STARLING_PROBE(write_lost);
            change.lost.push_back(copy_of(row.value));
            out_.trace(Event::values_conflicted, Hasher("starling/v1/key").add(key_.key).finish64(),
                       winner.dot.origin.node.prefix(), row.dot.origin.node.prefix());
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
    bool had_tombstones_ = false;
    bool was_shown_ = false;
    std::optional<Bytes> before_;
    Dot version_before_;
    HybridTime time_before_;
    std::uint64_t expires_before_ = 0;
};

// The delete of a whole counter or set at level 16 (values_clear.cpp).
class Values::WholeClear {
public:
    WholeClear(Values& values, const Deed& deed) : values_(values), deed_(deed) {}

    void run();

private:
    [[nodiscard]] bool has_seen(const PackedRow& row) const;
    void clear_counter();
    void clear_set();
    void clear_large_set();

    Values& values_;
    const Deed& deed_;
};

}  // namespace starling::crdt
