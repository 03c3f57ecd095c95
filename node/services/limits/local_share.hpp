// This node's share of one limit: what it may grant without asking another node.
//
//   draw() ──a quorum accepts──> confirm() ──> take(), adjust() ──> release()
//
// A busy share opens a slice: it stores in advance that some more will be granted. Grants within a
// durable slice need not wait for the disk, and a crash makes the rest of the slice count as spent.
//
// Invariants:
//   I1  The usable size is at most the size in every statement that the record may yet accept. It
//       is 0 after a restart.
//   I2  After a crash, `used` covers every grant that a client has received.
//
// Pure, not thread safe.
#pragma once

#include "node/services/limits/limit_record.hpp"

#include <cstdint>
#include <optional>

namespace starling::node {

// The part of a share that outlives a restart.
struct StoredShare {
    std::uint64_t generation = 0;  // of the limit
    std::uint64_t id = 0;
    JournalId journal{};
    std::uint64_t period = 0;
    bool is_listed = false;  // the record has had it
    Millionths used = 0;
    Millionths slice = 0;  // what is left of the open slice
    NodeId heir{};         // not zero: the share is frozen, and goes to this node (bequests.hpp)

    STARLING_FIELDS_LATER((generation, id, journal, period, is_listed, used, slice), heir)
};

class LocalShare {
public:
    LocalShare(const NodeId& node, Boot boot, const StoredShare& stored);

    [[nodiscard]] const StoredShare& stored() const { return stored_; }

    [[nodiscard]] bool is_frozen() const { return !stored_.heir.is_zero(); }

    // From now on it grants nothing, and makes no statement.
    void freeze(const NodeId& heir);

    // Takes a period that a quorum has confirmed to another node.
    void begin_period(std::uint64_t period);

    // ---- the record
    // Whether the record continues this share. If not, the node has to start a new one.
    [[nodiscard]] bool belongs_to(const LimitRecord& record) const;

    [[nodiscard]] bool is_current_in(const LimitRecord& record) const {
        return belongs_to(record) && record.period == stored_.period;
    }

    // Takes the period of a record that a quorum has confirmed. REQUIRES: belongs_to(record).
    void adopt(const LimitRecord& record);
    // Takes note of a replica, which can only restrict the share. Null: there is none.
    void observe(const LimitRecord* record);

    void set_period_end(BootTime end) { ends_ = end; }

    // Whether the period is known to last, by this node's boot-time clock.
    [[nodiscard]] bool is_in_period(BootTime now) const { return now < ends_; }

    // ---- statements
    // How much could be granted after drawing the whole pool. It may be negative.
    [[nodiscard]] Millionths available_in(const LimitRecord& record) const;
    // A spare amount for about ten seconds of recent demand, and at most a quarter of `available`.
    [[nodiscard]] Millionths spare_for(Millionths request, Millionths available,
                                       BootTime now) const;
    [[nodiscard]] ShareStatement draw(const LimitRecord& record, Millionths wanted);
    void confirm(const ShareStatement& statement, BootTime now);
    // Gives up all that is unused. The statement must be durable before it leaves the node.
    [[nodiscard]] ShareStatement release();
    [[nodiscard]] ShareStatement report() const;

    // ---- grants
    [[nodiscard]] bool can_take(Millionths amount, BootTime now) const;
    void take(Millionths amount);

    // A settlement, a return, or the end of a hold.
    void adjust(Millionths used, Millionths held);

    [[nodiscard]] Millionths unused() const { return std::max<Millionths>(size_ - used(), 0); }

    [[nodiscard]] Millionths used() const { return stored_.used; }

    [[nodiscard]] bool is_overspent() const { return used() > size_; }

    // True once after each draw, when half of its spare amount is gone.
    [[nodiscard]] bool take_low_mark();

    // ---- slices
    // Whether a durable slice covers this grant. If so, the grant uses it up.
    [[nodiscard]] bool take_from_slice(Millionths amount);
    // Opens or refills the slice if the share is busy, and returns the number to await.
    [[nodiscard]] std::optional<std::uint64_t> extend_slice(Millionths amount, BootTime now);
    void on_slice_stored(std::uint64_t number);
    void close_slice();

private:
    [[nodiscard]] ShareStatement statement(std::uint64_t number, Millionths size) const;

    NodeId node_;
    Boot boot_;
    StoredShare stored_;
    Millionths limit_ = 0;
    Millionths size_ = 0;
    Millionths held_ = 0;
    Millionths overdraft_ = 0;  // by how much all shares together exceed the limit
    bool is_outdated_ = true;
    BootTime ends_{};
    std::uint64_t statements_ = 0;

    BootTime drawn_at_{};
    Millionths taken_since_draw_ = 0;
    Millionths low_mark_ = 0;

    BootTime counted_since_{};
    int recent_grants_ = 0;
    std::uint64_t slices_ = 0;
    Millionths slice_unstored_ = 0;  // the part of the slice that may not be durable yet
};

}  // namespace starling::node
