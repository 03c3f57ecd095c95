// Limits (starling/limit.hpp): a strict record per limit, and a share of it at each node.
//
//   limit_record     the record, and who may change a share        pure
//   local_share      what this node may grant                      pure
//   bookings         its reservations, by id                       pure
//   ledger           both of them, in the journal
//   share_keeper     reserve, draw and release
//   limit_admin      set, show, list, remove, reconcile
//   limit_inquiries  requests to the other holders
//   id_exchange      ids that two nodes have granted
//   bequests         the reservations of a node that leaves for ever
//
// Invariants:
//   I1  Only the node that has a reservation changes it. Other nodes forward settlements.
//
// Not thread safe.
#pragma once

#include "node/calls/diagnosis.hpp"
#include "node/services/limits/bequests.hpp"
#include "node/services/limits/id_exchange.hpp"
#include "node/services/limits/limit_admin.hpp"
#include "node/services/limits/share_keeper.hpp"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

namespace starling::node {

class LimitService final : public Service {
public:
    using Asks = std::tuple<LimitSetAsk, LimitShowAsk, LimitListAsk, LimitRemoveAsk,
                            LimitReconcileAsk, ReserveAsk, SettleAsk>;
    using Frames = std::tuple<LimitInquiry, LimitReport, LimitIds, LimitSliceStored, LimitBequest,
                              LimitInherited>;

    explicit LimitService(const Cores& cores);

    void on(CallId call, const LimitSetAsk& ask, const Turn& turn) { admin_.set(call, ask, turn); }

    void on(CallId call, const LimitShowAsk& ask, const Turn& turn) {
        admin_.show(call, ask, turn);
    }

    void on(CallId call, const LimitListAsk& ask, const Turn& turn) {
        admin_.list(call, ask, turn);
    }

    void on(CallId call, const LimitRemoveAsk& ask, const Turn& turn) {
        admin_.remove(call, ask, turn);
    }

    void on(CallId call, const LimitReconcileAsk& ask, const Turn& turn) {
        admin_.reconcile(call, ask, turn);
    }

    void on(CallId call, const ReserveAsk& ask, const Turn& turn);
    void on(CallId call, const SettleAsk& ask, const Turn& turn);

    void on_call_ended(CallId call) override { keeper_.on_call_ended(call); }

    void on(const NodeId& from, const LimitInquiry& inquiry, const Turn& turn);
    void on(const NodeId& from, const LimitReport& report, const Turn& turn);
    void on(const NodeId& from, const LimitIds& ids, const Turn& turn);
    void on(const NodeId& from, const LimitSliceStored& stored, const Turn& turn);
    void on(const NodeId& from, const LimitBequest& bequest, const Turn& turn);

    void on(const NodeId& from, const LimitInherited& inherited, const Turn& turn) {
        bequests_.on_inherited(from, inherited, turn);
    }

    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    void drain() override { keeper_.drain(); }

    [[nodiscard]] bool is_busy() const override { return keeper_.is_busy(); }

    void measure(Metrics& metrics) const override;

    // Adds the limits that a clock has moved into the future, for `starling doctor`.
    void find_ahead(std::vector<Finding>& found, const Turn& turn);

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input_before_deadline; }

private:
    using Settled = std::function<void(const Result<Reservation>& result, const Turn& turn)>;

    void follow(const StrictRecord& replica);
    void charge(CallId call, const SettleAsk& ask, const Turn& turn);
    void settle_here(const std::string& limit, const Settlement& settlement, const Settled& then,
                     const Turn& turn);
    void settle_excess(const std::string& limit, const Settlement& settlement, const Settled& then,
                       const Turn& turn);
    void locate(CallId call, const SettleAsk& ask, const Turn& turn);
    void search_on(CallId call, const SettleAsk& ask, const LimitRound& so_far, const Turn& turn);
    void forward(CallId call, const SettleAsk& ask, const LimitRound& round, const Turn& turn);
    [[nodiscard]] std::string fresh_id();

    const gossip::Gossip& gossip_;
    const StandingRules& rules_;
    LimitLedger ledger_;
    StrictRecords records_;
    LimitInquiries inquiries_;
    IdExchange exchange_;
    ShareKeeper keeper_;
    LimitAdmin admin_;
    Bequests bequests_;
    std::map<std::string, std::set<NodeId>> holders_;  // by limit, as the replicas list them
    std::string id_prefix_;
    std::uint64_t ids_ = 0;
};

}  // namespace starling::node
