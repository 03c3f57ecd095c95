// Records the steps of a vote. The ballots are recorded when it closes, because a sealed vote shows
// none before that.
//
// Not thread safe.
#pragma once

#include "node/kit/cause_log.hpp"
#include "node/services/votes/vote_record.hpp"

#include <string>

namespace starling::node {

[[nodiscard]] Cause step_of_vote(const std::string& id, const VoteRecord& record);

void record_vote_opened(CauseLog& causes, const std::string& id, const VoteRecord& record,
                        Moment now);
void record_vote_closed(CauseLog& causes, const std::string& id, const VoteRecord& record,
                        Moment now);

}  // namespace starling::node
