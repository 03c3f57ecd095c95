// Claims on many things at once (starling/claim.hpp), for programs that hold their leases.
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/fields.hpp"
#include "server/routes/handlers.hpp"
#include <starling/claim.hpp>

#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view claims_path = "/v1/claims/";

Value::Map claim_document(const Claim& claim) {
    return {{"id", claim.id},
            {"agent", claim.agent},
            {"patterns", texts_value(claim.patterns)},
            {"reason", claim.reason},
            {"in", claim.project},
            {"under", claim.under},
            {"since_at", time_value(static_cast<std::uint64_t>(claim.since_ms))}};
}

void refuse_for(const Exchange& exchange, const Error& error, const Claim& rival) {
    Value::Map current = claim_document(rival);
    current["holder"] = rival.agent;
    current["pattern"] = error.rule;
    current["since"] = current["since_at"];
    refuse(exchange, error, std::move(current));
}

void add_claim(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    Claim wish{in.required("id"), in.text("agent"), in.texts("patterns"),
               in.text("reason"), in.text("in"),    in.text("under")};
    if (const auto error = in.error()) return exchange.fail(*error);
    claim_as_holder(node, std::move(wish), [=](const Result<Claim>& claim, const Claim& rival) {
        if (claim) return exchange.reply(Value(claim_document(*claim)));
        Error error = claim.error();
        error.message = printable(error.message);
        if (error.name == "claimed") return refuse_for(exchange, error, rival);
        exchange.fail(error);
    });
}

void end_claim(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(starling::end_claim(node, path_rest(request, claims_path)), exchange,
                shown_document);
}

void list_claims(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string name = in.text("of");
    const std::string project = in.text("in");
    if (const auto error = in.error()) return exchange.fail(*error);
    starling::list_claims(node, project, name, [=](const Result<std::vector<Claim>>& claims) {
        if (!claims) return exchange.fail(claims.error());
        Value::List items;
        for (const Claim& claim : *claims) items.emplace_back(claim_document(claim));
        exchange.reply(Value(Value::Map{{"items", std::move(items)}}));
    });
}

const std::vector<Route> claim_route_table{
    {"GET",
     "/v1/claims",
     "lists claims",
     list_claims,
     {{"of", "only claims that cover this name"}, {"in", "only claims in this project"}}},
    {"POST",
     "/v1/claims",
     "claims all patterns or none, for the holder of the lease claim/ID",
     add_claim,
     {{"id", "32 random hexadecimal digits", Field::text, Field::required},
      {"patterns", "names, or FOLDER/** for a directory tree", Field::texts, Field::required},
      {"agent", "the agent that holds the claim"},
      {"reason", "a human-readable reason"},
      {"in", "the project that the paths belong to"},
      {"under", "the id of the parent claim"}},
     Answer::late},
    {"DELETE", "/v1/claims/{claim}", "releases a claim", end_claim},
};

}  // namespace

std::span<const Route> claim_routes() {
    return claim_route_table;
}

}  // namespace starling::cli
