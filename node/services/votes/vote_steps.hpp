// Records the steps of a vote, at its coordinator.
//
// Invariants:
//   I1  A ballot has the time at which it arrived, unless another node has taken the vote over.
//   I2  The ballots of a sealed vote are not recorded before its electors have finished.
//
// Not thread safe.
#pragma once

#include "node/kit/cause_log.hpp"
#include "node/services/votes/vote_record.hpp"

#include <map>
#include <string>

namespace starling::node {

[[nodiscard]] Cause step_of_vote(const std::string& id, const VoteRecord& record);

void record_vote_opened(CauseLog& causes, const std::string& id, const VoteRecord& record,
                        Moment now);
void record_vote_closed(CauseLog& causes, const std::string& id, const VoteRecord& record,
                        Moment now);

class BallotSteps {
public:
    explicit BallotSteps(CauseLog& causes) : causes_(causes) {}

    void on_cast(const std::string& id, const VoteRecord& record, const VoteAnswer& answer,
                 Moment now);

    // Records all ballots of a vote whose electors have finished. A query keeps the earliest step
    // of each, so this adds only the sealed ones and those that a lost coordinator had.
    void on_counted(const std::string& id, const VoteRecord& record, Moment now);

    void forget(const std::string& id) { sealed_.erase(id); }

private:
    CauseLog& causes_;
    std::map<std::string, std::map<StepId, Moment>> sealed_;  // by vote: when each arrived
};

}  // namespace starling::node
