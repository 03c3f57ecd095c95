// The requests that add and list marks.
#include "features/marks/calls.hpp"
#include "node/client/questions.hpp"

namespace starling::calls {

Request<MarkStrength> mark(const std::string& key, double amount, const MarkOptions& options) {
    return detail::request_of(node::MarkAddAsk{key, amount, options});
}

Request<MarkList> marks(const std::string& prefix, std::uint32_t top) {
    return detail::request_of(node::MarkListAsk{prefix, top});
}

}  // namespace starling::calls
