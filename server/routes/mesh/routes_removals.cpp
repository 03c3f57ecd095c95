// Removing members, and replacing the key that admits them.
#include "node/calls/removals.hpp"
#include "node/calls/tokens.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/access/port.hpp"
#include "server/routes/handlers.hpp"

#include <string>

namespace starling::cli {
namespace {

Value::Map authority_document(const MeshAuthority& authority) {
    return document_of(authority);
}

void get_mesh_authority(Node& node, const HttpRequest&, const Exchange& exchange) {
    answer_with(node.ask(calls::authority()), exchange, authority_document);
}

void rotate_mesh_authority(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string rotation = in.required("rotation");
    const auto timeout = in.duration("timeout_ms", std::chrono::seconds{4});
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::rotate_authority(rotation, timeout)), exchange, authority_document);
}

// A client with an admin token need not be able to sign: its token contains the key.
Result<std::string> removal_by_bearer(const HttpRequest& request, const std::string& id) {
    const std::string token(bearer_token(request));
    if (token.starts_with(node::access_token_prefix)) return sign_removal(id, {{}, token});
    return failure(ErrorCode::invalid, "scope_missing",
                   "removing a member by its id needs an admin token",
                   "use starling member remove with --root-key or --secret-file");
}

void remove_mesh_member(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string id = in.text("id");
    const std::string given = in.text("removal");
    const RemovalOptions options{in.flag("force"),
                                 in.duration("timeout_ms", std::chrono::seconds{30})};
    if (!in.error() && id.empty() == given.empty()) {
        in.fault("exactly one of id and removal is required");
    }
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto removal = id.empty() ? Result<std::string>(given) : removal_by_bearer(request, id);
    if (!removal) return exchange.fail(removal.error());
    answer_with(node.ask(calls::remove_member(*removal, options)), exchange,
                [](const MemberRemoval& removed) { return document_of(removed); });
}

void leave_mesh_forever(const Served& served, const HttpRequest& request,
                        const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const auto timeout = in.duration("timeout_ms", std::chrono::minutes{2});
    const LeaveOptions options{in.flag("keep_tokens")};
    if (const auto error = in.error()) return exchange.fail(*error);
    Node& node = served;
    node.ask(calls::leave_forever(timeout, options))
        .then([id = node.id(), left = served.left, exchange](const Result<Unit>& result) {
            if (!result) return exchange.fail(result.error());
            exchange.reply(Value(Value::Map{{"id", id}}));
            if (left) left();
        });
}

const std::vector<Route> removal_route_table{
    {"POST",
     "/v1/members/remove",
     needs(scope::admin),
     "MemberRemoval",
     "removes another member for ever",
     remove_mesh_member,
     {{"id", "the member's id; the request's admin token signs the removal"},
      {"removal", "instead of id: a signed removal in hexadecimal"},
      {"force", "also remove a voter without which there is never a quorum again", Field::flag},
      {"timeout_ms", "how long to wait for the replacement of another voter", Field::duration}},
     Answer::late},
    {"POST",
     "/v1/leave/forever",
     needs(scope::admin),
     "Left",
     "makes the node hand over its vote, work and reservations, remove itself and exit",
     leave_mesh_forever,
     {{"timeout_ms", "how long the handover may take", Field::duration},
      {"keep_tokens", "the active tokens that the node has signed stay valid", Field::flag}},
     Answer::late},
    {"GET", "/v1/mesh/authority", needs(scope::admin), "Authority",
     "describes the key that admits and removes members", get_mesh_authority},
    {"POST",
     "/v1/mesh/authority",
     needs(scope::admin),
     "Authority",
     "replaces the key that admits and removes members",
     rotate_mesh_authority,
     {{"rotation", "the rotation in hexadecimal, signed by the old and the new key", Field::text,
       Field::required},
      {"timeout_ms", "how long to wait for a quorum", Field::duration}},
     Answer::late},
};

}  // namespace

std::span<const Route> removal_routes() {
    return removal_route_table;
}

}  // namespace starling::cli
