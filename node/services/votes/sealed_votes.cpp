#include "node/services/votes/sealed_votes.hpp"

#include "node/kit/reserved.hpp"
#include "node/services/votes/vote_input.hpp"

#include <algorithm>
#include <string>

namespace starling::node {

bool is_sealed_vote(std::string_view key, const Value& value) {
    if (!key.starts_with(vote_prefix)) return false;
    const auto record = vote_record_in(value);
    return record && record->terms.sealed && record->phase == VotePhase::voting;
}

bool is_sealed_vote(const Entry& entry) {
    return std::ranges::any_of(
        entry.values, [&](const Value& value) { return is_sealed_vote(entry.key, value); });
}

bool may_list_votes(std::string_view prefix) {
    return prefix.starts_with(reserved_prefix) &&
           (prefix.starts_with(vote_prefix) || vote_prefix.starts_with(prefix));
}

void hide_sealed_vote(Entry& entry) {
    if (is_sealed_vote(entry)) entry.values.assign(1, Value());
}

Error vote_sealed(std::string_view key) {
    const std::string id(key.substr(vote_prefix.size()));
    return {ErrorCode::conflict, "vote_sealed",
            "the vote '" + id + "' is sealed until its electors have finished",
            "wait for the outcome: starling decide show " + id + " --wait", Changed::no};
}

}  // namespace starling::node
