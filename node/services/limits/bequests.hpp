// Hands the reservations of a node that leaves for ever to a voter, its heir.
//
//   freeze a share ──> its bookings, in parts ──> the rest ──> the heir changes the record
//
// That one change removes the old share, and lets the heir's share cover what it has inherited.
//
// Invariants:
//   I1  The old share counts in full until that change, because a frozen share makes no statement.
//   I2  A share stays frozen over a restart, and goes to the same heir. If that heir is removed,
//       the share stays in the record at its full size.
//   I3  A booking that the heir has confirmed counts only there. One that it has refused is part
//       of the rest, which the record counts as spent.
//
// Not thread safe.
#pragma once

#include "node/services/limits/share_keeper.hpp"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

class Bequests {
public:
    // All arguments outlive it.
    Bequests(const Cores& cores, StrictRecords& records, LimitLedger& ledger, ShareKeeper& keeper);

    // Freezes the shares that can be handed over now. Returns whether nothing is left to hand over.
    bool hand_over(const Turn& turn);

    void on_bequest(const NodeId& from, const LimitBequest& bequest, const Turn& turn);
    void on_inherited(const NodeId& from, const LimitInherited& inherited, const Turn& turn);

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Transfer {
        NodeId heir;
        std::vector<BookingKey> unsent{};  // the last one is next
        std::optional<LimitBequest> sent{};
        BootTime send_at{};
    };

    using Keys = std::map<std::uint64_t, std::vector<BookingKey>>;  // by generation

    [[nodiscard]] Keys keys_to_hand_over() const;
    [[nodiscard]] std::optional<NodeId> heir() const;
    [[nodiscard]] LimitBequest next_part(const std::string& limit, Transfer& transfer);
    [[nodiscard]] bool is_void(const LimitBequest& bequest, const Turn& turn);

    const gossip::Gossip& gossip_;
    const quorum::Quorum& quorum_;
    Marks& marks_;
    StrictRecords& records_;
    LimitLedger& ledger_;
    ShareKeeper& keeper_;
    std::uint64_t serial_;
    std::map<std::string, Transfer> transfers_;  // by limit; the first few are in flight
    BootTime look_at_{};
    bool has_sent_returns_ = false;
};

}  // namespace starling::node
