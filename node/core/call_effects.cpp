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

}  // namespace starling::node
