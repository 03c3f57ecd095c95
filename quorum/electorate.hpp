// The voters of the mesh: a list of seats, each of which belongs to one node.
//
//   seated ──its node is offline, or its disk is lost──> vacant ──every name is settled──> seated
//   (node, memory)                              (this node or a spare)        (node, new memory)
//
// A vacant seat counts and does not vote: three seats need two votes, whoever is there.  What the
// register `electorate_name` holds is the electorate; epochs number its values.  Before it was
// written the genesis voters sit, in epoch 0.  docs/internals/design/voters.md argues why each
// change is safe.
//
// Invariants:
//   I1  A majority of all seats is seated.
//   I2  A vote counts only from the memory that sits.  Who takes a seat begins a memory of its own,
//       whose id no other memory had, on whatever disk.
//   I3  Every quorum of an epoch intersects every quorum of the next one.
//
// Values: thread safe to read.
#pragma once

#include "base/codec.hpp"
#include "base/ids.hpp"
#include "base/mutant.hpp"

#include <bit>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace starling::quorum {

// No program's name: those have other letters (names.hpp).
inline constexpr std::string_view electorate_name = "s/electorate";

// In Table::meta: the latest that this node knows.
inline constexpr std::string_view electorate_key = "electorate";

struct Seat {
    Voter voter;              // its memory is zero: the seat is vacant
    std::uint64_t since = 0;  // epoch in which this memory took it; 0: the genesis

    friend bool operator==(const Seat&, const Seat&) = default;

    [[nodiscard]] bool is_vacant() const { return voter.journal.is_zero(); }

    // Whether the memory in this seat belongs to that journal.
    [[nodiscard]] bool is_of(const JournalId& journal) const;
};

// Of the memory that takes a seat in this epoch, from this journal.
[[nodiscard]] JournalId memory_id(const JournalId& journal, std::uint64_t since);

// The forced recovery that an electorate descends from (recovery.hpp).  A later one wins.
struct Recovery {
    std::uint64_t floor = 0;  // also the first epoch; 0: there was none
    NodeId node;
    std::uint64_t wall_ms = 0;

    friend auto operator<=>(const Recovery&, const Recovery&) = default;
};

class Electorate {
public:
    Electorate() = default;  // of nobody: to decode into

    // REQUIRES: 1 to limits::voters voters, each node once.
    explicit Electorate(std::vector<Voter> voters);

    [[nodiscard]] std::uint64_t epoch() const { return epoch_; }

    // The latest epoch that began with a vacancy or a handover; 0: none did.
    [[nodiscard]] std::uint64_t vacated() const { return vacated_; }

    // Of all seats, vacant ones too.
    [[nodiscard]] std::size_t size() const { return seats_.size(); }

    [[nodiscard]] std::size_t majority() const {
        return seats_.size() / 2 + STARLING_MUTANT(1, 1U, 0U);
    }

    [[nodiscard]] std::span<const Seat> seats() const { return seats_; }

    [[nodiscard]] std::span<const NodeId> nodes() const { return nodes_; }

    // Those who vote.
    [[nodiscard]] std::span<const NodeId> seated() const { return seated_; }

    [[nodiscard]] bool has_vacant() const { return seated_.size() < seats_.size(); }

    // The seat of this voter, if this memory sits there.
    [[nodiscard]] std::optional<std::size_t> index_of(const Voter& voter) const;
    [[nodiscard]] const Seat* seat_of(const NodeId& node) const;

    // A sole voter has been joined by its successor, and one of the two seats is to be removed.
    [[nodiscard]] bool is_in_handover() const { return size() == 2 && vacated_ != 0; }

    // I1
    [[nodiscard]] bool may_vacate() const { return seated_.size() > majority(); }

    // The next six functions return the electorate of the next epoch.

    // Vacates the node's seat.  REQUIRES: it has one, and may_vacate() unless that is vacant.
    [[nodiscard]] Electorate without(const NodeId& node) const { return passed(node, node); }

    // The same, and the vacant seat belongs to the successor, which has no other seat.
    [[nodiscard]] Electorate passed(const NodeId& node, const NodeId& successor) const;

    // Seats the node in its vacant seat, with a new memory in this journal.
    [[nodiscard]] Electorate with(const NodeId& node, const JournalId& journal) const;

    // Adds seats up to the next odd size.  The first newcomer sits at once, and a second one gets a
    // vacant seat.  REQUIRES: no seat is vacant, and there are step() newcomers without a seat.
    [[nodiscard]] Electorate grown(std::span<const Voter> newcomers) const;

    // Seats the successor beside the sole voter, which begins a handover.  REQUIRES: size() is 1.
    [[nodiscard]] Electorate paired(const Voter& successor) const;

    // Removes the seats of step() nodes.  REQUIRES: at most one of them is seated.
    [[nodiscard]] Electorate shrunk(std::span<const NodeId> nodes) const;

    // The electorate after a forced recovery: this node alone, with a new memory in its journal.
    [[nodiscard]] Electorate recovered(const Voter& self, std::uint64_t floor,
                                       std::uint64_t wall_ms) const;

    [[nodiscard]] const Recovery& recovery() const { return recovery_; }

    // Whether that node has made this very electorate.
    [[nodiscard]] bool is_recovered_by(const NodeId& node) const {
        return epoch_ != 0 && epoch_ == recovery_.floor && recovery_.node == node;
    }

    // The number of seats before the recovery, until there are as many again; else 0.
    [[nodiscard]] std::size_t former_size() const { return former_size_; }

    // The distance to the nearest other odd size.
    [[nodiscard]] std::size_t step() const { return 1 + seats_.size() % 2; }

    // From how many other voters the memory in this seat must learn before it votes: enough to
    // intersect every quorum of the epoch before it took the seat.
    [[nodiscard]] std::size_t sources_for(const Seat& seat) const;

    [[nodiscard]] bool is_followed_by(const Electorate& other) const {
        if (other.recovery_ == recovery_) return other.epoch_ > epoch_;
        return STARLING_MUTANT(360, other.recovery_ > recovery_, recovery_.floor == 0);
    }

    friend bool operator==(const Electorate&, const Electorate&) = default;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Electorate& electorate);

private:
    void sort();
    void index();

    std::uint64_t epoch_ = 0;
    std::uint64_t vacated_ = 0;
    Recovery recovery_;
    std::size_t former_size_ = 0;
    std::vector<Seat> seats_;  // ascending by node
    std::vector<NodeId> nodes_;
    std::vector<NodeId> seated_;
};

// Which voters said something, each counted once.
class Votes {
public:
    void add(std::size_t voter) { mask_ |= 1U << voter; }

    void remove(std::size_t voter) { mask_ &= ~(1U << voter); }

    [[nodiscard]] bool has(std::size_t voter) const { return (mask_ >> voter & 1U) != 0; }

    [[nodiscard]] std::size_t count() const {
        return static_cast<std::size_t>(std::popcount(mask_));
    }

    void clear() { mask_ = 0; }

private:
    std::uint32_t mask_ = 0;
};

}  // namespace starling::quorum
