// The request for similarity search.
#include "base/vectors.hpp"
#include "features/search/calls.hpp"
#include "node/client/questions.hpp"

namespace starling::calls {

Request<SearchHits> search(const std::string& prefix, std::span<const float> vector,
                           const SearchOptions& options) {
    return search(prefix, value_of_vector(vector), options);
}

Request<SearchHits> search(const std::string& prefix, const Value& vector,
                           const SearchOptions& options) {
    return detail::request_of(node::SearchAsk{prefix, vector, options});
}

}  // namespace starling::calls
