// Keeps messages within their own room in the event log, which is three times that of events.
//
//   above a third of the room ──> read and expired messages go, with their receipts, oldest first
//   full ──> a mailbox above its fair share refuses messages, and a little later every mailbox
//
// Invariants:
//   I1  An unread message goes only when peers with more room have overfilled this node by a third,
//       and only from a mailbox above its fair share.
//   I2  A volume of unread messages is read again only when a mailbox has got past its first
//       message in it, when a message expires, or after an hour.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/kit/pools.hpp"
#include "node/kit/service.hpp"
#include "node/services/groups/retention/event_losses.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>

namespace starling::node {

class MailKeeper {
public:
    explicit MailKeeper(const Cores& cores)
        : store_(cores.store),
          departed_(cores.departed),
          follows_policy_(!cores.setup.own_events_bytes()) {}

    void on_tick(const Turn& turn);
    // While it refuses messages, it looks for read ones even if nothing else wakes the node.
    [[nodiscard]] std::optional<BootTime> next_deadline() const;
    // False when the tag is not of this.
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);

    // The error mailbox_full.  REQUIRES: is_mail(type).
    [[nodiscard]] std::optional<Error> refusal(std::string_view type) const;

    [[nodiscard]] PoolUse use() const;
    void measure(Metrics& metrics) const;

private:
    // What is left in a volume that has been read.
    struct Unread {
        std::map<std::string, EventFacts> first;  // by mailbox
        BootTime until{};
    };

    struct Pass {
        crdt::EventLog::Stretch volume;
        std::uint64_t next = 0;
        Unread unread{};
    };

    [[nodiscard]] std::uint64_t room() const { return 3 * store_.events().budget(); }

    [[nodiscard]] bool is_overfull() const;
    [[nodiscard]] bool is_above_share(std::string_view type) const;
    [[nodiscard]] bool is_read(const EventFacts& message, Effects& out) const;
    [[nodiscard]] bool may_have_read(std::uint64_t volume, const Turn& turn) const;
    [[nodiscard]] bool goes(const crdt::StoredEvent& event, const Turn& turn);
    void read_on(const Turn& turn);

    crdt::Store& store_;
    DepartedFloors& departed_;
    bool follows_policy_;
    std::map<std::uint64_t, Unread> unread_;  // by the first number of the volume
    std::optional<Pass> pass_;
    std::uint64_t from_ = 0;  // this round has been through the volumes before it
    BootTime next_round_{};
    std::uint64_t evicted_ = 0;
    std::uint64_t lost_ = 0;
};

}  // namespace starling::node
