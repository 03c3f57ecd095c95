// Takes the open votes to their end. Each vote's record names one node as its coordinator.
//
//   coordinator:  consult the electors ──> write their answers and the end of the round
//                 open the human's question ──> wait for its end ──> write the outcome
//   other nodes:  the coordinator is dead, or overdue ──> write themselves in as the coordinator
//
// Answers are written together with the end of the round, or 50 ms after the first of them arrived.
// A successor asks only the electors whose answers are not stored. It gives them a whole round,
// measured by its own monotonic clock. A new vote is a draft in memory for its first 5 ms, so a
// vote of quick electors takes a single write.
//
// Invariants:
//   I1  A change applies only in the epoch for which it was made, so it is idempotent, and a
//       replaced coordinator changes nothing.
//   I2  A node that was replaced takes a vote back only when its successor is overdue. Two nodes
//       that consider each other dead therefore do not take turns forever.
//   I3  A draft is handed to its `Store` exactly once. Its answers count only in its own record,
//       never in one that another request has created under the same id.
//
// Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "node/kit/position.hpp"
#include "node/kit/step_timers.hpp"
#include "node/kit/strict_records.hpp"
#include "node/services/votes/vote_record.hpp"
#include "node/services/votes/vote_steps.hpp"
#include <starling/question.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

class VoteCoordinator {
public:
    // Creates the record of a vote, unless its id has one.
    using Store = std::function<void(VoteRecord record, const Turn& turn)>;

    // `records` and `ballots` outlive this object.
    VoteCoordinator(const Cores& cores, StrictRecords& records, BallotSteps& ballots);

    // Starts a vote that has no replica at this node.
    void begin(const std::string& id, VoteRecord record, Store store, const Turn& turn);
    // Stores the draft of this vote now, if there is one.
    void store_draft(const std::string& id, const Turn& turn);
    // The draft's record could not be created.
    void drop_draft(const std::string& id);

    // The replica of an open vote has changed.
    void follow(const std::string& id, const VoteRecord& record, BootTime now);
    // The vote has closed.
    void forget(const std::string& id);

    void on_member(const NodeId& member);
    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::size_t open_count() const { return open_.size(); }

private:
    // One epoch of an open vote, as this node knows it.
    struct OpenVote {
        std::uint64_t epoch = 0;
        NodeId coordinator{};
        BootTime since{};
        BootTime overdue{};
        bool was_replaced = false;  // I2

        // The coordinator's work.
        bool has_started = false;
        bool is_writing = false;
        std::vector<CallId> calls{};
        std::vector<VoteAnswer> answers{};
        std::optional<BootTime> write_at{};               // the answers that are not stored yet
        std::optional<BootTime> close_at{};               // without the pending electors
        std::optional<Result<HumanQuestion>> question{};  // as it ended

        std::optional<VoteRecord> draft{};  // until the replica arrives
        Store store{};                      // until the draft is written
    };

    using Edit = std::function<void(VoteRecord& record, std::uint64_t now_ms)>;

    void schedule(const std::string& id, const OpenVote& vote);
    void take_over(const std::string& id, const Turn& turn);
    void step(const std::string& id, const Turn& turn);
    void consult(const std::string& id, const VoteRecord& record);
    void count(const std::string& id, VoteRecord record, const Turn& turn);
    void ask_human(const std::string& id, const VoteRecord& record);
    void on_question(const std::string& id, const Result<HumanQuestion>& question, BootTime now);
    void write(const std::string& id, Edit edit, const Turn& turn);

    const gossip::Gossip& gossip_;
    const quorum::Quorum& quorum_;
    const StandingRules& rules_;
    ServiceCalls& calls_;
    StrictRecords& records_;
    BallotSteps& ballots_;
    Position position_;
    std::map<std::string, OpenVote> open_;
    Timers<std::string> steps_;  // of the votes that this node coordinates
    StepTimers takeovers_;       // of the others
};

}  // namespace starling::node
