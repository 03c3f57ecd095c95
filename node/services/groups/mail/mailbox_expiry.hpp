// Forgets the mailboxes that are empty and have not been used for 30 to 37 days.
//
//   every hour, on one node: old records ──the voters' time agrees──> no message in the log
//              ──the streams of outputs are listed (records/departed_floors.hpp)
//              ──> the records are deleted
//
// Invariants:
//   I1  A record is deleted only at the version that was found old, so a reader that returns
//       meanwhile keeps what it has committed.
//   I2  A mailbox that begins again numbers its outputs in a new stream (SlotRecord::stream).
//
// After a failure, the next round tries again. Not thread safe.
#pragma once

#include "node/kit/service.hpp"
#include "node/services/groups/mail/mail_index.hpp"
#include "node/services/groups/records/group_records.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class MailboxExpiry {
public:
    // `index` outlives it.
    MailboxExpiry(const Cores& cores, MailIndex& index)
        : store_(cores.store),
          gossip_(cores.gossip),
          clock_(cores.clock),
          calls_(cores.calls),
          departed_(cores.departed),
          index_(index) {}

    void on_tick(const Turn& turn);

private:
    struct Unused {
        std::string type;
        std::uint64_t changed_ms = 0;
        std::vector<std::pair<std::string, std::string>> records{};  // keys and versions
        std::vector<Floor> streams{};
    };

    [[nodiscard]] std::optional<Unused> unused(const crdt::View& group, const Turn& turn);
    void find_unused(const Turn& turn);
    void keep_empty(std::size_t from, const Turn& turn);
    void forget(const Turn& turn);

    crdt::Store& store_;
    const gossip::Gossip& gossip_;
    VoterClock& clock_;
    ServiceCalls& calls_;
    DepartedFloors& departed_;
    MailIndex& index_;
    std::optional<BootTime> next_round_;
    std::string after_;  // the last key that this round has looked at; empty: none is on
    std::vector<Unused> found_;
    bool is_examining_ = false;  // or listing them
    std::size_t deleting_ = 0;   // records
};

}  // namespace starling::node
