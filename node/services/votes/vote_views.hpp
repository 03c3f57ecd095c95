// Views of a vote's record for readers, electors and the human.
//
// Pure functions, thread safe.
#pragma once

#include "node/services/votes/vote_record.hpp"
#include <starling/question.hpp>

#include <cstdint>
#include <string>

namespace starling::node {

// A sealed vote shows no answers while its electors vote.
[[nodiscard]] Decision vote_decision(const std::string& id, const VoteRecord& record,
                                     std::uint64_t now_ms);

// The data of the consultation in the present round.
[[nodiscard]] Value elector_request(const std::string& id, const VoteRecord& record);

// The question for the inbox, with the last round as its evidence.
[[nodiscard]] QuestionRequest vote_question(const std::string& id, const VoteRecord& record);

}  // namespace starling::node
