// Results that left the windows of their registers, as one voter keeps them.
//
//   accept of a state with results that are leaving ──> kept ──two lifetimes of an id──> dropped
//   prepare that asks for an operation ──> its result, or one that says it is past
//
// Invariants:
//   I1  A result is kept, on the disk too, before the voter says that it accepted the state with
//       which it leaves.
//   I2  At most results_kept_max are kept.  While there is no room, such states are refused.
//   I3  What was dropped is told by its round: an operation as old as that is answered `expired`.
//   I4  So is what may have left a window before this memory began.
//
// Not thread safe.
#pragma once

#include "base/bounded_fields.hpp"
#include "base/effects.hpp"
#include "base/moment.hpp"
#include "quorum/messages.hpp"
#include "quorum/state.hpp"

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace starling::quorum {

// Its records stand beside those of the registers, under names that no register has.
inline constexpr std::string_view kept_result_prefix = "o/";

inline constexpr std::size_t results_kept_max = 65'536;  // of all registers

struct KeptResult {
    std::string name;  // of its register
    Entry entry;

    STARLING_BOUNDED_FIELDS(bytes_up_to(name, register_name_bytes), entry)
};

class KeptResults {
public:
    // Reads a record back; false: it is damaged.
    [[nodiscard]] bool load(ByteView value, BootTime now);

    // After a restart nobody knows what was dropped before.
    void note_restart(const std::string& name, const State& state);

    // What left a window up to this round others know, or nobody (I4).
    void begin_above(std::uint64_t round) { unknown_up_to_ = round; }

    [[nodiscard]] std::uint64_t unknown_up_to() const { return unknown_up_to_; }

    // The highest round of a result, of any register, that may be missing here.
    [[nodiscard]] std::uint64_t dropped() const {
        return std::max(highest_dropped_, unknown_up_to_);
    }

    // This process numbers results in the order of their arrival.  Returns the next number.
    [[nodiscard]] std::uint64_t end() const { return first_ + order_.size(); }

    // The results in this range of numbers that are still kept.  REQUIRES: end <= this->end().
    [[nodiscard]] std::vector<KeptResult> between(std::uint64_t first, std::uint64_t end) const;

    // Stores another voter's results.  Returns false, and stores none, if they do not fit.
    [[nodiscard]] bool keep_all(const std::vector<KeptResult>& results, BootTime now, Effects& out);

    [[nodiscard]] bool has_room_for(const std::vector<Entry>& leaving) const;
    void keep(const std::string& name, const std::vector<Entry>& leaving, BootTime now,
              Effects& out);

    [[nodiscard]] Aside find(const std::string& name, const std::vector<OpId>& asked) const;

    // The name came free: nothing is kept of it but what is younger than two lifetimes.
    void forget(const std::string& name);

    void drop_old(BootTime now, Effects& out);
    void erase(Effects& out) const;  // all records

private:
    struct Due {
        BootTime since{};
        std::string name;
        OpId id;
    };

    // Of one register.
    struct Shelf {
        std::map<OpId, Entry> entries;
        std::uint64_t dropped = 0;
        bool freed = false;  // its name came free: gone with its last entry
    };

    void add(const std::string& name, const Entry& entry, BootTime now);
    [[nodiscard]] static const Entry* told_for(const Shelf& shelf, const OpId& id);

    std::map<std::string, Shelf, std::less<>> by_name_;
    std::deque<Due> order_;    // the oldest first
    std::uint64_t first_ = 0;  // the number of the oldest
    std::uint64_t unknown_up_to_ = 0;
    std::uint64_t highest_dropped_ = 0;
};

}  // namespace starling::quorum
