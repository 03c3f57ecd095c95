// The console's login at a node's own socket or loopback port. The gateway of `starling console`
// has its own codes, so that its links outlive a node.
#include "node/calls/tokens.hpp"
#include "server/console/page.hpp"
#include "server/documents/fields.hpp"
#include "server/routes/access/console_access.hpp"
#include "server/routes/access/console_secrets.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include <starling/token.hpp>

namespace starling::cli {
namespace {

void post_console_code(const Served& served, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const ConsoleViewer viewer{in.required("agent"), in.flag("read_only")};
    if (const auto error = in.error()) return exchange.fail(*error);
    if (const auto fault = node::fault_in_token_agent(viewer.agent)) return exchange.fail(*fault);
    if (const auto missing = console_missing()) return exchange.fail(*missing);
    const std::string code = served.console_codes->add(viewer);
    exchange.reply(Value(Value::Map{{"code", code}, {"path", "/console/#code=" + code}}));
}

void post_console_login(const Served& served, const HttpRequest& request,
                        const Exchange& exchange) {
    const auto reply = [exchange](HttpResponse response) {
        exchange.reply(with_console_headers(std::move(response)));
    };
    if (const auto refusal = refusal_of_origin(request)) return reply(problem(*refusal));
    Fields in = Fields::of_body(request);
    const std::string code = in.required("code");
    if (const auto error = in.error()) return reply(problem(*error));
    const auto found = served.console_codes->find(code);
    if (!found) return reply(problem(console_code_refusal()));
    served.console_codes->remove(code);
    const ConsoleViewer& viewer = *found;
    served.node->ask(calls::create_token(viewer.token_spec()))
        .then([reply, viewer](const Result<CreatedToken>& created) {
            if (!created) return reply(problem(created.error()));
            const Value expiry = time_value(created->info.expires_ms);
            reply({.body = json_text(viewer.login_document(created->token, expiry))});
        });
}

const std::vector<Route> console_route_table{
    {"POST",
     "/v1/console/codes",
     local_route,
     "ConsoleCode",
     "creates a one-time code for the console on this node's loopback port",
     post_console_code,
     {{"agent", "the name under which the viewer acts", Field::text, Field::required},
      {"read_only", "allow no actions", Field::flag}}},
    {"POST",
     "/v1/console/login",
     open_route,
     "ConsoleLogin",
     "exchanges the one-time code of a console link for a token of 12 hours",
     post_console_login,
     {{"code", "the code after # in the link", Field::text, Field::required}}},
};

}  // namespace

std::span<const Route> console_routes() {
    return console_route_table;
}

}  // namespace starling::cli
