#include "node/core/call_effects.hpp"

#include "node/core/requests.hpp"

namespace starling::node {
namespace {

template <class... Asks>
bool is_changing_call(const AskList<Asks...>* /*asks*/, ByteView request) {
    return ((Asks::call.effect != Effect::none && is_call<Asks>(request)) || ...);
}

}  // namespace

bool may_change(ByteView request) {
    return is_changing_call(static_cast<const AllAsks*>(nullptr), request);
}

std::optional<Error> refusal_on_departure(const DepartureService& departure, ByteView request) {
    if (!departure.is_closed()) return std::nullopt;
    const bool stores_nothing = !may_change(request) || is_call<BackupPrepareAsk>(request) ||
                                is_call<LeaveForeverAsk>(request) || is_call<LeaveAsk>(request) ||
                                is_call<DrainAsk>(request) || is_call<StopAsk>(request);
    if (departure.is_unconfirmed() && stores_nothing && !is_call<ReadyAsk>(request))
        return std::nullopt;
    return Error{ErrorCode::failed, "node_closed", "this node is leaving its mesh for ever",
                 "connect to another node", Changed::no};
}

}  // namespace starling::node
