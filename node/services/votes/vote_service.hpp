// Serves votes to clients (starling/vote.hpp), and shows them among the proposed decisions.
//
//   VoteAsk ──> create the record, or find it under its id ──> wait until the replica is closed
//
// A request opens a vote and waits for it, but does not drive it: see vote_coordinator.hpp. Each
// new vote deletes a few expired ones, so an idle mesh has no timer.
//
// Invariants:
//   I1  A record is created once, and a closed one never changes.
//   I2  A name means a proposed decision if there is one, and otherwise a vote. Each kind refuses a
//       name that the other has, so both have it only if they were opened at the same moment.
//
// Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "node/calls/votes.hpp"
#include "node/kit/position.hpp"
#include "node/kit/service.hpp"
#include "node/kit/strict_records.hpp"
#include "node/services/votes/vote_coordinator.hpp"
#include "node/services/votes/vote_index.hpp"

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>

namespace starling::node {

class VoteService final : public Service {
public:
    using Asks = std::tuple<VoteAsk>;

    explicit VoteService(const Cores& cores);

    void on(CallId call, const VoteAsk& ask, const Turn& turn);

    // These ask the agreement service first, and complete its answer (I2).
    void show(CallId call, const DecideShowAsk& ask, const Turn& turn);
    void list(CallId call, const DecideListAsk& ask);
    void cast(CallId call, const DecideVoteAsk& ask);

    [[nodiscard]] bool has_vote(const std::string& id) const { return index_.contains(id); }

    // Whether this node's replica of the key is a sealed vote (sealed_votes.hpp).
    [[nodiscard]] bool is_sealed(std::string_view key, const Turn& turn);

    // Serves a client's read through another service. `screen` may change each response, or
    // return the error that ends the call.
    template <class Ask, class Screen>
    void read_screened(CallId call, const Ask& ask, Screen screen) {
        const auto then = [this, call, screen](Result<typename Ask::Answer> read, const Turn& at) {
            const auto fault = read ? screen(*read) : read.error();
            if (fault) return answer(call, tl::unexpected(*fault), at);
            if (calls_.is_open(*callers_.at(call).inner)) return at.out.stream(call, Ok{*read});
            at.out.answer(call, Ok{*read});
            callers_.erase(call);
        };
        callers_[call] = {{}, calls_.ask(ask, then)};
    }

    void on_member(const gossip::MemberChange& change, const Turn& /*turn*/) override {
        coordinator_.on_member(change.node);
    }

    void on_call_ended(CallId call) override;
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    struct Caller {
        std::string id;                 // of the vote
        std::optional<CallId> inner{};  // the call to another service
    };

    void on_record(const StrictRecord& stored, bool is_live, const Turn& turn);
    [[nodiscard]] VoteRecord new_record(CallId call, const Motion& motion, VoteTerms terms,
                                        const Turn& turn);
    void begin(CallId call, const std::string& id, VoteRecord record, Duration timeout,
               const Turn& turn);
    void open(CallId call, const std::string& id, VoteRecord record, Duration timeout,
              const Turn& turn);
    void delete_expired(const Turn& turn);
    void show_vote(CallId call, bool waits, BootTime deadline, Error missing, const Turn& turn);
    // Answers when the vote has closed, or at the deadline.
    void wait(CallId call, std::optional<BootTime> deadline, const Turn& turn);
    void answer(CallId call, const Result<Decision>& decision, const Turn& turn);

    const Setup& setup_;
    const quorum::Quorum& quorum_;
    const StandingRules& rules_;
    ServiceCalls& calls_;
    DecisionMetrics& metrics_;
    CauseLog& causes_;
    BallotSteps ballots_{causes_};
    NodeId self_;
    Position position_;
    StrictRecords records_;
    VoteCoordinator coordinator_;
    VoteIndex index_;
    std::map<CallId, Caller> callers_;
    std::map<std::string, std::set<CallId>> waiting_;  // by vote
    Timers<CallId> deadlines_;
};

}  // namespace starling::node
