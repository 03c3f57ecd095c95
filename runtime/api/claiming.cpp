// The functions of starling/claim.hpp that take a Node and a handler.
#include "features/claims/service/claims.hpp"

#include <utility>

namespace starling {
namespace {

auto as_claim_handler(ClaimHandler handler) {
    return [handler = std::move(handler)](const Result<ClaimState>& state) {
        if (!state) return handler(tl::unexpected(state.error()), {});
        if (state->phase == LockPhase::acquired) handler(state->claim, {});
        if (state->phase == LockPhase::refused)
            handler(tl::unexpected(state->refusal), state->rival);
    };
}

}  // namespace

Result<Watch> claim(Node& node, Claim wish, ClaimHandler handler) {
    if (const auto error = node::normalize_patterns(wish.patterns)) return tl::unexpected(*error);
    return node.follow(calls::claim(wish), as_claim_handler(std::move(handler)));
}

void claim_as_holder(Node& node, Claim wish, ClaimHandler handler) {
    if (const auto error = node::normalize_patterns(wish.patterns)) {
        return handler(tl::unexpected(*error), {});
    }
    node.ask(calls::add_claim(wish)).then(as_claim_handler(std::move(handler)));
}

Pending<Written> end_claim(Node& node, const std::string& id) {
    return node.ask(calls::end_claim(id));
}

void list_claims(Node& node, const std::string& project, const std::string& name,
                 const ClaimsHandler& handler) {
    ClaimQuery query{project};
    if (!name.empty()) query.names.push_back(name);
    node.ask(calls::claims(query)).then([handler](Result<ClaimList> list) {
        if (!list) return handler(tl::unexpected(list.error()));
        handler(std::move(list->claims));
    });
}

}  // namespace starling
