// The requests for acts and claims.
#include "node/calls/locks.hpp"
#include "node/client/questions.hpp"

namespace starling::calls {

Stream<ActState> act(const std::string& key, const ActOptions& options) {
    return detail::as_stream(detail::request_of(node::ActAsk{key, options}));
}

Request<Written> end_act(const std::string& key, const std::string& id, const ActEnd& end) {
    return detail::request_of(node::ActEndAsk{key, id, end});
}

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
