// Grants reservations from this node's shares, and keeps those shares at a useful size.
//
//   reserve ──fits the share──> granted
//      └──> waits ──> change the record: draw ──fits──> granted
//                       ^          └── inquiry: the others release their unused shares
//                       └───────────────────┘ ──still too little──> limit_reached or share_used
//
// Invariants:
//   I1  One change or inquiry per limit is in flight.
//   I2  limit_reached rests on reports that were made after the request arrived.
//   I3  Other nodes are asked to release their shares only after a quorum has responded, so nodes
//       without a quorum keep theirs.
//   I4  The node says nothing about its shares until its peers have vouched for its disk.
//
// Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "node/kit/strict_records.hpp"
#include "node/services/limits/ledger.hpp"
#include "node/services/limits/limit_inquiries.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class ShareKeeper {
public:
    using Covered = std::function<void(const Turn& turn)>;

    // The share of a node that has handed its bookings to this one (bequests.hpp).
    struct Legacy {
        NodeId node;
        std::uint64_t generation = 0;
        std::uint64_t share = 0;
        std::uint64_t period = 0;
        Millionths rest = 0;
        Covered then;
    };

    // All arguments outlive it.
    ShareKeeper(const Cores& cores, StrictRecords& records, LimitLedger& ledger,
                LimitInquiries& inquiries);

    // REQUIRES: the request is valid and has an id.
    void reserve(CallId call, ReserveAsk ask, const Turn& turn);
    // Runs `then` once the share belongs to the current period, or no quorum can tell that period.
    void in_current_period(const std::string& limit, Covered then, const Turn& turn);
    // Runs `then` once the record covers what this node has used, or cannot be changed.
    void after_settlement(const std::string& limit, Covered then, const Turn& turn);

    // Replaces that share in the record. `then` runs only if that succeeds.
    void succeed(const std::string& limit, Legacy legacy);

    [[nodiscard]] bool has_job(const std::string& limit) const { return jobs_.contains(limit); }

    void on_inquiry(const NodeId& from, const LimitInquiry& inquiry, const Turn& turn);
    void on_slice_stored(const LimitSliceStored& stored);
    void on_replica(const std::string& limit, const std::optional<LimitRecord>& record);
    void on_call_ended(CallId call);

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // Releases every share, because the node is about to stop.
    void drain();

    [[nodiscard]] bool is_busy() const { return !jobs_.empty(); }

    void measure(Metrics& metrics) const;

private:
    using Round = std::shared_ptr<const LimitRound>;

    // How soon a job that cannot start is looked at again.
    static constexpr Duration job_pause = std::chrono::milliseconds{50};

    struct Waiter {
        CallId call;
        ReserveAsk ask;
        BootTime deadline{};
        bool is_looked_up = false;  // the other holders do not have its id
        bool is_short = false;      // the last change found too little for it
        bool is_recalled = false;   // the last inquiry released shares for it
    };

    struct Job {
        std::vector<Waiter> waiters;
        std::vector<Covered> covered;
        std::vector<Covered> undated;  // they wait for the clocks of the voters
        std::vector<std::pair<NodeId, LimitInquiry>> deferred;  // until the change has ended
        std::vector<Legacy> legacies;
        bool is_working = false;
        bool is_changing = false;
        bool wants_change = false;
        bool wants_spare = false;
        bool wants_release = false;
        int fruitless = 0;  // changes in a row that ended no waiter
        BootTime paused_until{};
    };

    // One change of the record.
    struct Attempt {
        Round round;
        std::vector<Covered> covered;
        bool wants_spare = false;
        BootTime began{};
        std::optional<ShareStatement> drawn{};
        std::vector<Legacy> legacies{};
        bool is_current = false;  // the account was, so that the change could take the legacies
    };

    // Whether the request has been answered.
    [[nodiscard]] bool serve(LimitAccount& account, CallId call, const ReserveAsk& ask,
                             const Turn& turn);
    void grant(LimitAccount& account, CallId call, const ReserveAsk& ask, const Turn& turn);
    // A repeated step that finds its reservation cancelled makes another, under the next id of a
    // series that is the same in each execution. Returns whether it has changed the id.
    static bool skips_cancelled(ReserveAsk& ask, const Reservation& first);
    static void repeat(CallId call, const ReserveAsk& ask, Reservation first, const Turn& turn);
    void refuse(const Waiter& waiter, Error error, LimitState state, const Turn& turn);
    void refuse_unreached(const Waiter& waiter, const Turn& turn);
    void report(const NodeId& to, const LimitInquiry& inquiry, const Turn& turn);
    void touch(LimitAccount& account, BootTime now);
    void look_after(const std::string& limit, const Turn& turn);

    // share_draws.cpp
    void start(const std::string& limit, Job& job, const Turn& turn);
    void change(const std::string& limit, const Round& round, const Turn& turn);
    [[nodiscard]] bool remove_legacies(const std::string& limit, LimitRecord& record,
                                       const Attempt& attempt);
    void plan(const std::string& limit, LimitRecord& record, Attempt& attempt, BootTime now);
    void on_changed(const std::string& limit, const Result<Value>& value, const Attempt& attempt,
                    const Turn& turn);
    void on_failed(const std::string& limit, const Error& error, const Turn& turn);
    void absorb(const std::string& limit, const LimitRecord& record, const Attempt& attempt,
                const Turn& turn);
    void refuse_short(const LimitAccount& account, const LimitRecord& record,
                      const LimitRound& round, const Turn& turn);
    void go_on(const std::string& limit, const LimitRecord& record, const Turn& turn);
    void inquire(LimitInquiry inquiry, std::set<NodeId> nodes, const Turn& turn);
    void take_found(const LimitRound& round, const Turn& turn);
    [[nodiscard]] bool needs_lookup(const Waiter& waiter, const LimitRecord& record) const;
    [[nodiscard]] std::optional<LimitRecord> replica(const std::string& limit, const Turn& turn);

    const gossip::Gossip& gossip_;
    const quorum::Quorum& quorum_;
    Marks& marks_;
    Boot boot_;
    StrictRecords& records_;
    LimitLedger& ledger_;
    LimitInquiries& inquiries_;
    std::map<std::string, Job> jobs_;
    Timers<std::string> idle_;
    BootTime ticked_at_{};
    std::uint64_t granted_ = 0;
    std::uint64_t refused_ = 0;
};

}  // namespace starling::node
