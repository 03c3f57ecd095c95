// The keys under volatile prefixes: a bounded table in memory, of which only current values travel.
//
//   set ──> table ──> every live member, or the neighbours, who then pass it on (volatile_rows.hpp)
//
// Invariants:
//   I1  Nothing here reaches the journal.
//   I2  The write with the highest hybrid time wins, and then the one of the highest node id.
//   I3  A value travels with its remaining lifetime, so expiry needs no agreement of clocks.
//   I4  Marks tell each peer which writes it has, so that tasks and events can wait for them.
//
// Errors: invalid, id_differs, value_too_long, overloaded, and those of contracts. Not thread safe.
#pragma once

#include "base/hlc.hpp"
#include "base/timers.hpp"
#include "crdt/store.hpp"
#include "node/calls/state.hpp"
#include "node/kit/service.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/state/volatile_rows.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class VolatileKeys {
public:
    explicit VolatileKeys(const Cores& cores)
        : gossip_(cores.gossip),
          rules_(cores.rules),
          order_(cores.store.volatile_order()),
          boot_(cores.setup.boot) {}

    [[nodiscard]] bool concerns(const WriteAsk& ask) const;
    // REQUIRES: concerns(ask).
    void write(CallId call, const WriteAsk& ask, const Turn& turn);

    [[nodiscard]] std::vector<crdt::View> read(const std::string& key, BootTime now) const;
    [[nodiscard]] std::size_t count(const std::string& prefix) const;

    // Merges the volatile keys into what the store has listed with the same arguments.
    [[nodiscard]] std::vector<crdt::View> merged(std::vector<crdt::View> stored,
                                                 const ListAsk& range, BootTime now) const;

    void on(const NodeId& from, const VolatileRows& frame, const Turn& turn);
    void on(const NodeId& from, const VolatileAck& ack, const Turn& turn);
    void on_member(const gossip::MemberChange& change);

    // Ends and sends what is due, and returns the changes since the last tick.
    [[nodiscard]] std::vector<crdt::Change> on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Held {
        VolatileRow row;
        BootTime until{};
        std::uint64_t expires_ms = 0;  // the same by this node's wall clock, for readers
    };

    struct Inflow {
        std::uint64_t sequence = 0;
        bool has_missed = false;
    };

    [[nodiscard]] bool answers_repeat(CallId call, const WriteAsk& ask, const Turn& turn);
    void answer(CallId call, std::uint64_t number, const Turn& turn) const;
    [[nodiscard]] std::optional<BootTime> next_id_expiry() const;
    void follow_policy(BootTime now);
    [[nodiscard]] std::optional<Error> refusal_of(const WriteAsk& ask) const;
    [[nodiscard]] static crdt::View shown(const Held& held);
    [[nodiscard]] crdt::Change change_of(const Held& held) const;
    void store(VolatileRow row, const NodeId& from, const Turn& turn);
    void pass_on(const VolatileRow& row, const NodeId& from, const Turn& turn);
    void spread_own_rows(const Turn& turn);
    void take_row(VolatileRow row, const NodeId& from, const Turn& turn);
    void take_mark(const VolatileMark& mark, const NodeId& from, const Turn& turn);
    void begin_round(VolatilePeer& peer, BootTime now) const;
    [[nodiscard]] const std::vector<NodeId>& readers();
    [[nodiscard]] bool reaches_all(const Turn& turn);
    void update_peers(const Turn& turn);
    void owe_all(VolatilePeer& peer) const;
    void send_owed(const NodeId& node, VolatilePeer& peer, const Turn& turn) const;

    const gossip::Gossip& gossip_;
    const StandingRules& rules_;
    crdt::VolatileOrder& order_;
    Boot boot_;
    HybridClock clock_;
    std::uint64_t written_ = 0;
    BootTime writes_until_{};    // this node's last write lives until then
    BootTime unspread_until_{};  // the same for the last one that others do not pass on
    std::map<std::string, Held> table_;
    crdt::IdTable ids_;  // with the time since the boot, and the number of the write as its counter
    std::uint64_t policy_version_ = 0;
    BootTime warn_at_{};
    Timers<std::string> expiries_;
    std::vector<crdt::Change> changes_;
    std::map<NodeId, VolatilePeer> peers_;
    std::map<NodeId, Inflow> inflows_;
    std::vector<NodeId> readers_;  // the live peers, if they are few enough to write to each
    std::optional<std::uint64_t> readers_of_;  // the root of the member table
};

}  // namespace starling::node
