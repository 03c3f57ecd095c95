#include "server/routes/access/remote_access.hpp"

#include "base/hash.hpp"
#include "server/common/json.hpp"
#include "server/routes/access/console_access.hpp"
#include "server/routes/access/port.hpp"
#include "server/routes/requests/fields.hpp"
#include <starling/mail.hpp>
#include <starling/token.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

bool follows_own_mail(const Route& route, const HttpRequest& request, const TokenInfo& token) {
    if (route.path != "/v1/events/stream") return false;
    const auto type = request.query.find("type");
    return type != request.query.end() && type->second == mail_type(token.agent);
}

std::optional<Error> refusal_of_route(const Route& route, const HttpRequest& request,
                                      const TokenInfo& token) {
    if (node::is_console_token(token.allow)) {  // I4
        auto foreign = request.is_remote ? std::nullopt : refusal_of_origin(request);
        if (foreign) return foreign;
        const bool may_act = (node::scopes_of(token.allow) & node::scope::console) != 0;
        return refusal_for_console(route, !may_act);
    }
    if (request.from_web_page) return origin_refusal();
    if (follows_own_mail(route, request, token)) {
        return node::missing_scope(token, node::scope::work, "waiting for messages");
    }
    const RouteAccess access = route.access;
    const std::string name = fmt::format("{} {}", route.method, route.path);
    if (access.kind == RouteAccess::scoped) return node::missing_scope(token, access.scopes, name);
    return Error{ErrorCode::invalid, "scope_missing", name + " is not available with a token",
                 "send the request to the node's Unix socket, on its machine", Changed::no};
}

// The author of a cancellation travels in the call's context, where the node replaces it with the
// token's agent. Another name would therefore be ignored.
std::optional<Error> refusal_of_canceller(const Route& route, const HttpRequest& request,
                                          const std::string& agent) {
    if (route.method != "DELETE" || route.path != "/v1/tasks/{task}") return std::nullopt;
    Fields in = request.body.empty() ? Fields::of_query(request) : Fields::of_body(request);
    const std::string named = in.text("agent");
    if (named.empty() || named == agent) return std::nullopt;
    return Error{ErrorCode::invalid, "agent_mismatch",
                 "the token is for the agent " + agent + ", but the request names another agent",
                 "name the token's agent or none, or use a token of that agent", Changed::no};
}

// The node fills in the token's agent, but these handlers need the name before they call it.
std::optional<HttpRequest> with_token_agent(const Route& route, const HttpRequest& request,
                                            const std::string& agent) {
    const auto field = std::ranges::find(route.fields, "agent", &Field::name);
    if (field == route.fields.end()) return std::nullopt;
    if (field->need != Field::required && route.path != "/v1/tools/{tool}") return std::nullopt;
    HttpRequest named = request;
    if (route.method == "GET") {
        std::string& given = named.query["agent"];
        if (given.empty()) given = agent;
        return named;
    }
    const auto body = request.body.empty() ? Result<Value>(Value::Map{}) : json_value(request.body);
    const auto* fields = body ? body->as<Value::Map>() : nullptr;
    if (fields == nullptr) return std::nullopt;  // the handler refuses it
    Value::Map whole = *fields;
    Value& given = whole["agent"];
    if (!given.is_null() && given != Value("")) return std::nullopt;
    given = agent;
    named.body = json_text(whole);
    return named;
}

}  // namespace

class TokenHolders {
public:
    void serve(const Served& base, const std::string& token, const HttpRequest& request,
               const Exchange& exchange) {
        const Hash256 key = Hasher("starling/v1/presented-token").add(token).finish();
        const auto [found, is_new] = holders_.try_emplace(key);
        Holder& holder = found->second;
        if (holder.served.token) return holder.serve(request, exchange);
        holder.waiting.emplace_back(request, exchange);
        if (!is_new) return;
        holder.served = {base.node, base.left, base.trials, base.cut};
        auto watch =
            base.node->follow(calls::use_token(token), [this, key](const Result<TokenInfo>& info) {
                if (!info) return end(key, info.error());
                accept(key, *info);
            });
        if (!watch) return end(key, watch.error());
        holder.watch = std::move(*watch);
    }

private:
    struct Holder {
        Served served;
        std::optional<Watch> watch;
        std::vector<std::pair<HttpRequest, Exchange>> waiting;  // until the token is verified
        std::vector<std::pair<Exchange, Changed>> open;
        std::size_t prune_at = 0;

        void serve(const HttpRequest& request, const Exchange& exchange);
    };

    void accept(const Hash256& key, const TokenInfo& info) {
        Holder& holder = holders_.at(key);
        holder.served.node =
            &views_.emplace_back(detail::node_for_token(*holder.served.node, info.id));
        holder.served.token = std::make_shared<const TokenInfo>(info);
        for (const auto& [request, exchange] : std::exchange(holder.waiting, {})) {
            if (exchange.is_open()) holder.serve(request, exchange);
        }
    }

    // I2
    void end(const Hash256& key, Error why) {
        const auto ended = holders_.extract(key);
        const Holder& holder = ended.mapped();
        for (const auto& [request, exchange] : holder.waiting) exchange.fail(why);
        if (!holder.served.token) return;
        for (const auto& [exchange, changed] : holder.open) {
            why.changed = changed;
            exchange.fail(why);
            exchange.end_stream(why);
        }
        *holder.served.taken = {};
        *holder.served.acts = {};
        static_cast<void>(holder.served.node->close());
    }

    // The timers of handlers may still refer to a view, so a closed one stays.
    std::deque<Node> views_;
    std::map<Hash256, Holder> holders_;
};

void TokenHolders::Holder::serve(const HttpRequest& request, const Exchange& exchange) {
    const Route* route = route_of(routes(), request);
    if (route == nullptr) return dispatch(routes(), served, request, exchange);
    if (const auto refusal = refusal_of_route(*route, request, *served.token))
        return exchange.fail(*refusal);
    if (const auto refusal = refusal_of_canceller(*route, request, served.token->agent))
        return exchange.fail(*refusal);
    if (open.size() >= prune_at) {
        std::erase_if(open, [](const auto& each) { return !each.first.is_open(); });
        prune_at = 2 * open.size() + 16;
    }
    open.emplace_back(exchange, route->method == "GET" ? Changed::no : Changed::unknown);
    const auto named = with_token_agent(*route, request, served.token->agent);
    dispatch(routes(), served, named ? *named : request, exchange);
}

std::shared_ptr<TokenHolders> make_token_holders() {
    return std::make_shared<TokenHolders>();
}

void dispatch_remote(const Served& served, const HttpRequest& request, const Exchange& exchange) {
    if (const auto foreign = request.from_web_page ? refusal_of_origin(request) : std::nullopt) {
        return exchange.fail(*foreign);
    }
    const Route* route = route_of(routes(), request);
    if (route != nullptr && route->access.kind == RouteAccess::open) {
        return dispatch(routes(), served, request, exchange);
    }
    const std::string token(bearer_token(request));
    if (token.starts_with(node::access_token_prefix)) {
        return served.tokens->serve(served, token, request, exchange);
    }
    exchange.fail({ErrorCode::invalid, "token_refused",
                   "the Authorization header does not have an access token",
                   "send Authorization: Bearer TOKEN, with a token from starling token create",
                   Changed::no});
}

void dispatch_on_socket(const Served& served, const HttpRequest& request,
                        const Exchange& exchange) {
    if (request.from_web_page || bearer_token(request).starts_with(node::access_token_prefix)) {
        return dispatch_remote(served, request, exchange);
    }
    dispatch(routes(), served, request, exchange);
}

void dispatch_on_port(const Served& served, const std::string& port_token,
                      const HttpRequest& request, const Exchange& exchange) {
    const auto refusal = refusal_on_port(request, port_token);
    if (!refusal) return dispatch(routes(), served, request, exchange);
    const Route* route = route_of(routes(), request);
    const bool is_open = route != nullptr && route->access.kind == RouteAccess::open;
    if (is_open || bearer_token(request).starts_with(node::access_token_prefix)) {
        return dispatch_remote(served, request, exchange);
    }
    exchange.fail(*refusal);
}

}  // namespace starling::cli
