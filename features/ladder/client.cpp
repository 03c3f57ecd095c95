// The requests about escalated conflicts, and the names of their enumerations.
#include "features/ladder/calls.hpp"
#include "node/client/questions.hpp"

#include <array>

namespace starling {

std::string_view name_of(ConflictRung rung) {
    constexpr std::array<std::string_view, 4> names{"negotiation", "arbiter", "human", "manual"};
    return names.at(static_cast<std::size_t>(rung));
}

std::string_view name_of(EscalationState state) {
    constexpr std::array<std::string_view, 4> names{"open", "resolved", "superseded", "unresolved"};
    return names.at(static_cast<std::size_t>(state));
}

namespace calls {

Request<EscalationPage> escalations(const EscalationQuery& query) {
    return detail::request_of(node::EscalationsAsk{query});
}

Request<Written> resolve_conflict(const std::string& key, const ConflictChoice& choice) {
    return detail::request_of(node::ConflictResolveAsk{key, choice});
}

}  // namespace calls
}  // namespace starling
