// The requests about whole limits: set, show, list, remove and reconcile.
//
// Each reads or changes the record, and then asks the holders of shares, because the record knows
// only their last reports.
//
// Invariants:
//   I1  When a limit has been lowered or removed, no node that responds grants beyond it.
//
// Not thread safe.
#pragma once

#include "node/kit/strict_records.hpp"
#include "node/services/limits/ledger.hpp"
#include "node/services/limits/limit_inquiries.hpp"

#include <functional>
#include <string>
#include <vector>

namespace starling::node {

class LimitAdmin {
public:
    // All arguments outlive it.
    LimitAdmin(const gossip::Gossip& gossip, StrictRecords& records, LimitLedger& ledger,
               LimitInquiries& inquiries)
        : gossip_(gossip), records_(records), ledger_(ledger), inquiries_(inquiries) {}

    void set(CallId call, const LimitSetAsk& ask, const Turn& turn);
    void show(CallId call, const LimitShowAsk& ask, const Turn& turn);
    void list(CallId call, const LimitListAsk& ask, const Turn& turn);
    void remove(CallId call, const LimitRemoveAsk& ask, const Turn& turn);
    void reconcile(CallId call, const LimitReconcileAsk& ask, const Turn& turn);

private:
    using Shown = std::function<void(const Result<LimitState>& state, const Turn& turn)>;

    // Without a quorum, it shows the replica.
    void look(const std::string& name, Duration timeout, const Shown& then, const Turn& turn);
    void after_set(CallId call, const std::string& name, const LimitRecord& record,
                   const Turn& turn);
    // The shares that the request may end. Errors: share_missing, share_in_use.
    [[nodiscard]] Result<std::vector<ShareStatement>> ended_shares(const LimitReconcileAsk& ask,
                                                                   const LimitRecord& record,
                                                                   const LimitRound& round) const;
    void end_shares(CallId call, const LimitReconcileAsk& ask,
                    const std::vector<ShareStatement>& ended, const Turn& turn);
    [[nodiscard]] bool is_called(const NodeId& node, const std::string& word) const;
    [[nodiscard]] bool has_stopped(const ShareStatement& share) const;

    const gossip::Gossip& gossip_;
    StrictRecords& records_;
    LimitLedger& ledger_;
    LimitInquiries& inquiries_;
};

}  // namespace starling::node
