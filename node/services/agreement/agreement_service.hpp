// Serves local programs from the quorum: registers, leases, decisions.
//
//   ask ──> Quorum ──take_ended()──> answer: what is there now, or an error that says why not
//
// Invariants:
//   I1  Every call is answered once, at the latest at its deadline (quorum/quorum.hpp, I1).
//   I2  An outcome that is not known is answered as unknown, never as success or failure.
//
// Not thread safe.
#pragma once

#include "node/calls/agreement.hpp"
#include "node/kit/service.hpp"
#include "node/kit/turn.hpp"
#include "node/services/agreement/lease_holds.hpp"
#include "node/services/agreement/watches.hpp"
#include "quorum/quorum.hpp"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace starling::node {

class AgreementService final : public Service {
public:
    using Asks = AgreementAsks;

    explicit AgreementService(const Cores& cores)
        : quorum_(cores.quorum),
          store_(cores.store),
          rules_(cores.rules),
          calls_(cores.calls),
          self_(cores.gossip.id()),
          holds_(cores),
          lookouts_(cores.quorum, cores.calls, self_) {}

    void on(CallId call, const RegisterGetAsk& ask, const Turn& turn);
    void on(CallId call, const RegisterCasAsk& ask, const Turn& turn);
    void on(CallId call, const RegisterSettleAsk& ask, const Turn& turn);
    void on(CallId call, const LeaseAcquireAsk& ask, const Turn& turn);
    void on(CallId call, const LeaseRenewAsk& ask, const Turn& turn);
    void on(CallId call, const LeaseReleaseAsk& ask, const Turn& turn);
    void on(CallId call, const LeaseShowAsk& ask, const Turn& turn);

    void on(CallId call, const LeaseHoldAsk& ask, const Turn& turn) {
        holds_.begin(call, ask, turn);
    }

    void on(CallId call, const RegisterWatchAsk& ask, const Turn& turn) {
        lookouts_.begin(call, {ask.name, Lookouts::Subject::plain}, turn);
    }

    void on(CallId call, const LeaseWatchAsk& ask, const Turn& turn) {
        lookouts_.begin(call, {ask.name, Lookouts::Subject::lease}, turn);
    }

    void on(CallId call, const DecideProposeAsk& ask, const Turn& turn);
    void on(CallId call, const DecideVoteAsk& ask, const Turn& turn);
    void on(CallId call, const DecideShowAsk& ask, const Turn& turn);

    void on(CallId call, const RegisterListAsk& ask, const Turn& turn) {
        list(call, ask.query, quorum::Holding::value, turn);
    }

    void on(CallId call, const LeaseListAsk& ask, const Turn& turn) {
        list(call, ask.query, quorum::Holding::lease, turn);
    }

    void on(CallId call, const DecideListAsk& ask, const Turn& turn) {
        list(call, ask.query, quorum::Holding::decision, turn, ask.all);
    }

    void on_call_ended(CallId call) override;

    // Answers what has ended since the last call.
    void on_tick(const Turn& turn) override;

    // The quorum has deadlines of its own.
    [[nodiscard]] std::optional<BootTime> next_deadline() const override {
        return earlier(holds_.next_deadline(), lookouts_.next_deadline());
    }

    // From the call to its answer, of changes that were applied.
    [[nodiscard]] const std::vector<std::uint64_t>& latency_counts() const { return latency_; }

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::quorum; }

private:
    struct Asked {
        std::string name;
        BootTime since{};
        std::optional<DecideVoteAsk> vote;  // until the decision's options are known
        BootTime deadline{};
        std::optional<Bytes> writes;  // of a cas; nothing: it removes
        quorum::Holding lists{};      // of a listing
    };

    [[nodiscard]] quorum::Caller caller(CallId call, const std::string& name, Duration timeout,
                                        const Turn& turn);
    [[nodiscard]] bool may_use_any_node(CallId call, const Turn& turn) const;
    void list(CallId call, const NameQuery& query, quorum::Holding holding, const Turn& turn,
              bool all = false);
    void answer(const quorum::CallEnded& ended, const Asked& asked, const Turn& turn);
    void answer_list(const quorum::CallEnded& ended, const Asked& asked, const Turn& turn);
    void answer_register(const quorum::CallEnded& ended, const Asked& asked, const Turn& turn);
    void answer_decision(const quorum::CallEnded& ended, const Asked& asked, const Turn& turn);
    [[nodiscard]] bool cast_vote(const quorum::CallEnded& ended, Asked& asked, const Turn& turn);

    quorum::Quorum& quorum_;
    crdt::Store& store_;
    StandingRules& rules_;
    const ServiceCalls& calls_;
    NodeId self_;
    Holds holds_;
    Lookouts lookouts_;
    std::map<CallId, Asked> asked_;
    std::vector<std::uint64_t> latency_ = std::vector<std::uint64_t>(16);
};

}  // namespace starling::node
