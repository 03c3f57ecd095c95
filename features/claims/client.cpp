// The requests for claims.
#include "features/claims/calls.hpp"
#include "node/client/questions.hpp"

namespace starling::calls {

Stream<ClaimState> claim(const Claim& wish, const ClaimOptions& options) {
    return detail::as_stream(detail::request_of(node::ClaimAsk{wish, options}));
}

Request<ClaimState> add_claim(const Claim& wish) {
    return detail::request_of(node::ClaimAddAsk{wish});
}

Request<Written> end_claim(const std::string& id) {
    return detail::request_of(node::ClaimEndAsk{id});
}

Request<ClaimList> claims(const ClaimQuery& query) {
    return detail::request_of(node::ClaimListAsk{query});
}

}  // namespace starling::calls
