// The giving side of a snapshot (snapshot.hpp): others read the state part by part while this node
// goes on writing, and get it as it stood when they began.
//
//   first part ──> how far every origin is now: the moment
//   next parts ──> slots behind the cursor: rows of the moment that are there,
//                                         + rows of the moment that have gone since, kept aside
//
// Invariants:
//   I1  The rows of all parts are exactly those that lived at the moment.
//   I2  A row is kept aside only if it lived then and its slot was not told yet.
//   I3  One snapshot a taker, snapshots_given in all; one that nobody reads on ends after
//       snapshot_patience.
//   I4  A snapshot has one moment: the first question for it counts once, however often it comes.
//   I5  A request that cannot start at once waits, in order of arrival, for as long as its sender
//       does: snapshot_patience.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/moment.hpp"
#include "crdt/given_ids.hpp"
#include "crdt/snapshot.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

namespace starling::crdt {

class GivenSnapshots final : public Departures {
public:
    // All outlive this.
    GivenSnapshots(const Origins& origins, const Values& values, const GivenIds& ids)
        : origins_(origins), values_(values), ids_(ids) {}

    // Answers with the next part; not at all when the question fits to no snapshot.  A request
    // for the first part waits for start_waiting().
    void on_wanted(const NodeId& from, const SnapshotWanted& wanted, Moment now, Effects& out);

    // Whether a request waits and a place is free.
    [[nodiscard]] bool can_start() const { return next_to_start().has_value(); }

    // Sends the first part for as many waiting requests as there are free places.
    void start_waiting(Moment now, Effects& out);

    void on_row_gone(const SlotKey& key, const Row& row) override;

    void on_peer_lost(const NodeId& peer) {
        given_.erase(peer);
        requests_.erase(peer);
    }

    void on_tick(BootTime now);

    // Until when one may last that nobody reads on.
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] bool empty() const { return given_.empty(); }

private:
    struct Given {
        std::uint64_t number = 0;
        std::uint64_t part = 0;  // the next one
        HeadMap moment;
        std::optional<Origin> head_told;  // the last one
        bool heads_told = false;
        std::optional<SlotKey> next;   // where to read on; nothing: all was read
        std::map<SlotKey, Slot> gone;  // kept aside
        std::deque<Bytes> ready;       // read, not yet sent
        std::size_t ready_bytes = 0;
        std::size_t room = 0;  // for the slots of the next part, unless the first is larger
        GivenIds::Cursor ids;
        BootTime expires{};

        [[nodiscard]] bool covers(const Dot& dot) const;
        void add_heads(Snapshot& part);
        // Encodes slots behind the cursor until a part is full.
        void read_on(const Values& values);
        void read(const SlotKey& key, const Slot* present);
        void encode(const SlotKey& key, Slot rows);
        [[nodiscard]] std::vector<Bytes> take_slots();
    };

    struct Request {
        std::uint64_t number = 0;             // a taker's numbers rise
        std::optional<BootTime> waits_until;  // nothing: it has started or expired
    };

    [[nodiscard]] std::optional<NodeId> next_to_start() const;
    void send_part(const NodeId& taker, Moment now, Effects& out);

    const Origins& origins_;
    const Values& values_;
    const GivenIds& ids_;
    std::map<NodeId, Given> given_;
    std::map<NodeId, Request> requests_;  // the latest of each taker
};

}  // namespace starling::crdt
