// The requests for acts.
#include "node/calls/locks.hpp"
#include "node/client/questions.hpp"

namespace starling::calls {

Stream<ActState> act(const std::string& key, const ActOptions& options) {
    return detail::as_stream(detail::request_of(node::ActAsk{key, options}));
}

Request<Written> end_act(const std::string& key, const std::string& id, const ActEnd& end) {
    return detail::request_of(node::ActEndAsk{key, id, end});
}

}  // namespace starling::calls
