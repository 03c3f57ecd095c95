// Access tokens (starling/token.hpp).
#include "server/documents/fields.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include <starling/token.hpp>

#include <chrono>
#include <utility>

namespace starling::cli {
namespace {

Value::Map token_document(const TokenInfo& token) {
    return {{"id", token.id},
            {"agent", token.agent},
            {"allow", texts_value(token.allow)},
            {"issuer", text_or_null(token.issuer)},
            {"parent", text_or_null(token.parent)},
            {"created_at", time_value(token.created_ms)},
            {"expires_at", time_value(token.expires_ms)},
            {"state", text_value(name_of(token.state))}};
}

void record_signed_token(Node& node, Fields& in, const Exchange& exchange) {
    const std::string grant = in.text("grant");
    if (in.has("agent") || in.has("allow") || in.has("expires_ms")) {
        in.fault("agent, allow and expires_ms have no effect with grant, which contains them");
    }
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::record_token(grant)), exchange, token_document);
}

void post_token(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    if (in.has("grant")) return record_signed_token(node, in, exchange);
    TokenSpec spec{in.text("agent"), in.texts("allow")};
    spec.lifetime = in.duration(
        "expires_ms", std::chrono::duration_cast<std::chrono::milliseconds>(spec.lifetime));
    if (!in.error() && spec.agent.empty()) in.fault("either agent or grant is required");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::create_token(spec)), exchange, [](const CreatedToken& created) {
        Value::Map document = token_document(created.info);
        document["token"] = created.token;
        return document;
    });
}

void get_tokens(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string after = in.text("after");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::list_tokens(after)), exchange, [](const TokenPage& page) {
        Value::List items;
        for (const TokenInfo& token : page.tokens) items.emplace_back(token_document(token));
        return Value::Map{
            {"items", std::move(items)}, {"more", page.more}, {"last", text_or_null(page.last)}};
    });
}

void delete_token(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(node.ask(calls::revoke_token(path_rest(request, "/v1/tokens/"))), exchange,
                token_document);
}

void get_own_token(const Served& served, const HttpRequest&, const Exchange& exchange) {
    if (served.token) return exchange.reply(Value(token_document(*served.token)));
    exchange.fail({ErrorCode::not_found, "token_missing", "this request has no access token",
                   "a local client needs none; starling token ls lists the tokens of the mesh",
                   Changed::no});
}

const std::vector<Route> token_route_table{
    {"POST",
     "/v1/tokens",
     needs(scope::admin),
     "CreatedToken|AccessToken",
     "creates an access token, or records one that was signed elsewhere",
     post_token,
     {{"agent", "the agent that the token's holder acts as"},
      {"allow", "scopes: read, write, write:PREFIX, work, events, metrics, console", Field::texts},
      {"expires_ms", "how long the token is valid (default 30 days, at most 366)", Field::duration},
      {"grant",
       "instead of these: the public part of a token that the root key or an admin token "
       "signed"}}},
    {"GET",
     "/v1/tokens",
     needs(scope::admin),
     "AccessTokenPage",
     "lists access tokens without their secrets, paginated",
     get_tokens,
     {{"after", "pagination cursor: the `last` of the previous page"}}},
    {"DELETE", "/v1/tokens/{token}", needs(scope::admin), "AccessToken",
     "revokes the access token with this id", delete_token},
    {"GET", "/v1/token", needs(scope::any), "AccessToken",
     "describes the access token of this request", get_own_token},
};

}  // namespace

std::span<const Route> token_routes() {
    return token_route_table;
}

}  // namespace starling::cli
