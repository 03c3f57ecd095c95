// How far this node's journal was when it last kept a vote or a grant, as its peers remember it:
// what tells a disk that was put back to an earlier state.
//
//   votes and grants kept ──> mark + 1, on the disk ──MARK──> linked peers, which keep the highest
//   started again         <── what they kept ──RECALLED────── each, when a link to this node is up
//      ├── above the mark that the disk has: put back; what it says of votes and grants is void
//      └── else vouched for, once all voters and neighbours that are present told, or after
//          limits::recalled_within
//
// Invariants:
//   I1  A mark is on the disk before any peer hears of it, and never falls under one journal.
//   I2  A mark proves that the disk was put back if this node signed it for its journal in an
//       earlier boot, and it is above what the disk had at the start.  A mark of this boot or a
//       later one proves it if it is above all that this process told: an earlier process had the
//       same boot, or a higher one. So does a mark of an earlier boot that this disk never had: a
//       copy of it has voted, and the numbers of the two say nothing about each other.
//   I3  Until it is vouched for, nothing that a vote or a grant rests on is asked of this node.
//   I4  A node that grants much tells a mark every limits::mark_period, one that grants nothing
//       tells none.
//   I5  The peers whose responses a start awaits get every mark at once. Any other linked peer gets
//       the newest one with the next frame that waits for the disk, or after mark_wait_max. A mark
//       to each of them in every period would make the traffic of a busy mesh quadratic.
//
// A mark that no present peer heard of cannot be told.  Not thread safe.
#pragma once

#include "base/crypto.hpp"
#include "base/effects.hpp"
#include "base/ids.hpp"
#include "base/moment.hpp"
#include "base/records.hpp"
#include "node/links/messages.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::node {

// In Table::meta; the rest of it stands in runtime/identity/identity.hpp.
inline constexpr std::string_view journal_id_key = "journal";

inline constexpr Duration mark_wait_max = std::chrono::seconds{2};  // I5

// Kinds whose answers rest on what was voted or granted before.
[[nodiscard]] bool asks_for_memory(Kind kind);

class Marks {
public:
    Marks(const JournalId& journal, Boot boot, const RecordSource& records, Moment now);

    // I5. Until this is set, every peer counts as awaited.
    void set_awaited(std::function<bool(const NodeId&)> is_awaited) {
        is_awaited_ = std::move(is_awaited);
    }

    // Whether `peer`'s memory proves that the disk was put back.
    [[nodiscard]] bool on_recalled(const NodeId& peer, const Recalled& recalled, const NodeId& self,
                                   const Verifier& verifier);

    // A peer's own.  What is kept of it outlives a restart, limits::mark_stored_after
    // behind at most.
    void on_mark(const NodeId& peer, const Mark& mark, Moment now, Effects& out);
    [[nodiscard]] Recalled recalled(const NodeId& peer) const;

    [[nodiscard]] bool is_vouched_for() const { return vouched_for_; }

    // The same, for work that waits until it is true. The node then dials the voters, which it
    // does not do at every start, because a voter cannot stay connected to a whole large mesh.
    [[nodiscard]] bool request_vouching() {
        is_requested_ = true;
        return vouched_for_;
    }

    [[nodiscard]] bool is_vouching_requested() const { return is_requested_ && !vouched_for_; }

    // It said in this boot what it remembers.
    [[nodiscard]] bool has_told(const NodeId& peer) const { return told_.contains(peer); }

    // `all_told`: it is known who is present, and all of them have.
    void look(bool all_told, Moment now);

    // From now on the records are of another journal, which this turn writes.
    [[nodiscard]] JournalId replace_journal(Effects& out);

    // At the end of a turn: `out` has its records and frames. `linked` is in ascending order.
    void on_tick(const SigningKey& key, std::span<const NodeId> linked, Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // As the disk had it at the start.
    [[nodiscard]] std::uint64_t start() const { return start_; }

private:
    struct Kept {
        Mark mark;
        std::optional<BootTime> stored;
    };

    void load(ByteView key, ByteView value);
    [[nodiscard]] bool is_of_a_copy(const Mark& mark) const;
    void list_boot(Effects& out);
    void make_mark(const SigningKey& key, std::span<const NodeId> linked, BootTime now,
                   Effects& out);
    void send_delayed(std::span<const NodeId> linked, BootTime now, Effects& out);

    JournalId journal_;
    Boot boot_;
    BootTime began_;
    std::uint64_t start_ = 0;
    std::uint64_t number_ = 0;
    std::vector<Boot> boots_;  // the last ones that made marks, ascending
    bool vouched_for_ = false;
    bool is_requested_ = false;
    bool due_ = false;                // there is something to mark
    std::optional<BootTime> marked_;  // when last
    std::set<NodeId> told_;           // who recalled in this boot
    std::map<NodeId, Kept> kept_;     // of others
    Decoder decoder_;

    std::function<bool(const NodeId&)> is_awaited_;
    Mark newest_;
    std::map<NodeId, BootTime> delayed_;     // peers that lack `newest_`, and when it must leave
    std::optional<BootTime> delayed_until_;  // the earliest of these times
};

}  // namespace starling::node
