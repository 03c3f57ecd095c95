// Shared by the handlers of routes.
//
// Not thread safe, as routes.hpp.
#pragma once

#include "server/common/catalogue.hpp"
#include "server/common/json.hpp"
#include "server/routes/fields.hpp"
#include "server/routes/routes.hpp"
#include <starling/listing.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

namespace starling::cli {

// Answers the exchange with what the call gives, made into a document.
template <class T, class Show>
void answer_with(Pending<T> pending, const Exchange& exchange, Show show) {
    pending.then([exchange, show](Result<T> result) {
        if (result)
            exchange.reply(Value(show(*result)));
        else
            exchange.fail(result.error());
    });
}

// A change that did not happen, or may have: an error that carries what is there as `current`.
inline void refuse(const Exchange& exchange, const Error& error, Value::Map current) {
    HttpResponse response = problem(error);
    Value::Map document = document_of(error);
    document["current"] = std::move(current);
    response.body = json_text(document);
    exchange.reply(response);
}

// The path behind `prefix`, without `suffix` when it ends so.
[[nodiscard]] inline std::string path_rest(const HttpRequest& request, std::string_view prefix,
                                           std::string_view suffix = {}) {
    std::string rest = request.path.substr(prefix.size());
    if (!suffix.empty() && rest.ends_with(suffix)) rest.resize(rest.size() - suffix.size());
    return rest;
}

// The response of /v1/state with a delimiter (routes_listings.cpp).
void answer_with_prefixes(Node& node, const PrefixQuery& query, const Exchange& exchange);

// A moment that a request names: start, or a time such as 10:00.  Nothing for now, or without it.
[[nodiscard]] std::optional<std::uint64_t> moment_in(Fields& in, std::string_view key);

// A stream of events, as fast as the client reads them. It resumes after the request's
// Last-Event-ID (routes_events.cpp).
void push_events(Node& node, EventQuery query, const HttpRequest& request,
                 const Exchange& exchange);

}  // namespace starling::cli
