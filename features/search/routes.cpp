// Similarity search (starling/search.hpp).
#include "features/search/calls.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"

namespace starling::cli {
namespace {

Value::Map search_document(const SearchHits& hits) {
    Value::List items;
    for (const SearchHit& hit : hits.items) {
        Value::Map item = document_of(hit.entry);
        item["score"] = hit.score;
        items.emplace_back(std::move(item));
    }
    Value::Map document{{"exact", hits.exact}, {"as_of_ms", shown("as_of", hits.as_of)}};
    document["items"] = std::move(items);
    return document;
}

void search_vectors(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string prefix = in.required("prefix");
    const Value vector = in.required_value("vector");
    const SearchOptions options{
        .k = static_cast<std::uint32_t>(in.number("k", 10, {1, limits::page_items})),
        .where = in.text("where"),
        .exact = in.flag("exact"),
        .with_vectors = in.flag("with_vectors")};
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_while_connected(node, calls::search(prefix, vector, options), exchange, search_document);
}

const std::vector<Route> search_route_table{
    {"POST",
     "/v1/search",
     needs(scope::read | scope::write),
     "SearchHits",
     "finds the keys whose vectors are most similar to a vector",
     search_vectors,
     {{"prefix", "a prefix with a vector rule in the policy, or a longer one", Field::text,
       Field::required},
      {"vector", "the query, a list of numbers", Field::value, Field::required},
      {"k", "the number of hits, 1 to 1,000; the default is 10", Field::number},
      {"where", "a condition on the value, applied before the top k are chosen"},
      {"exact", "do not use the approximate index", Field::flag},
      {"with_vectors", "keep the vector field in the returned values", Field::flag}},
     Answer::late},
};

}  // namespace

std::span<const Route> search_routes() {
    return search_route_table;
}

}  // namespace starling::cli
