// The level of the mesh, and the end of a rolling upgrade.
#include "node/calls/upgrade.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"

namespace starling::cli {
namespace {

Value::Map upgrade_document(const UpgradeStatus& status) {
    Value::Map document = document_of(status);
    document["items"] = std::move(document.extract("members").mapped());
    return document;
}

void get_upgrade_status(Node& node, const HttpRequest&, const Exchange& exchange) {
    answer_with(node.ask(calls::upgrade_status()), exchange, upgrade_document);
}

void post_upgrade_finish(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const UpgradeOptions options{in.texts("without"),
                                 in.duration("timeout_ms", std::chrono::seconds{10})};
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_while_connected(node, calls::finish_upgrade(options), exchange, upgrade_document);
}

void post_upgrade_cancel(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const auto timeout = in.duration("timeout_ms", std::chrono::seconds{4});
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::cancel_upgrade(timeout)), exchange, upgrade_document);
}

const std::vector<Route> upgrade_route_table{
    {"GET", "/v1/upgrade", needs(scope::read | scope::metrics), "UpgradeStatus",
     "shows the level of the mesh, and the levels that each member supports", get_upgrade_status},
    {"POST",
     "/v1/upgrade/finish",
     needs(scope::admin),
     "UpgradeStatus",
     "raises the level of the mesh to the highest one that all members support",
     post_upgrade_finish,
     {{"without", "the names or ids of members that need not confirm", Field::texts},
      {"timeout_ms", "how long to wait for the members; more than a minute counts as a minute",
       Field::duration}},
     Answer::late},
    {"POST",
     "/v1/upgrade/cancel",
     needs(scope::admin),
     "UpgradeStatus",
     "ends a finish that has not raised the level, so that nodes can be rolled back",
     post_upgrade_cancel,
     {{"timeout_ms", "how long to wait for a quorum", Field::duration}},
     Answer::late},
};

}  // namespace

std::span<const Route> upgrade_routes() {
    return upgrade_route_table;
}

}  // namespace starling::cli
