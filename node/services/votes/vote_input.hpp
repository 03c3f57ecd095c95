// Validates what askers and electors send, and what other nodes have stored.
//
// Pure functions, thread safe.
#pragma once

#include "features/consults/calls.hpp"
#include "node/services/votes/vote_record.hpp"

#include <cstdint>
#include <optional>

namespace starling::node {

// Errors: invalid and no_such_option, whose messages name the argument.
[[nodiscard]] Result<VoteTerms> vote_terms_of(const Motion& motion);

// The elector's vote in the present round. Without a valid one, the elector is missing, and the
// reason names the mistake. A long reason is shortened.
[[nodiscard]] VoteAnswer vote_answer_of(const VoteRecord& record, std::uint32_t elector,
                                        const Consulted& consulted);

// Nothing: the value is absent or malformed. All indexes of the result are in range.
[[nodiscard]] std::optional<VoteRecord> vote_record_in(const Value& value);

}  // namespace starling::node
