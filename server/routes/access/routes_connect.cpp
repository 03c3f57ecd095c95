// Hands the connection of a C++ client (starling::connect) over to the node.
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include <starling/local_nodes.hpp>

namespace starling::cli {
namespace {

void connect_client(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string layout = in.required("layout");
    if (const auto error = in.error()) return exchange.fail(*error);
    if (request.is_from_port) {  // it would escape the port's limit on connections
        return exchange.fail({ErrorCode::invalid, "address_unsupported",
                              "/v1/connect is not available on the TCP port",
                              "connect to the node's Unix socket", Changed::no});
    }
    const auto same = detail::check_client_layout(layout);
    if (!same) return exchange.fail(same.error());
    Descriptor socket = exchange.upgrade("starling");
    if (!socket.is_open()) return;
    detail::serve_client(node, socket.get());
    socket.release();
}

const std::vector<Route> connect_route_table{
    {"POST",
     "/v1/connect",
     local_route,
     "101 none The frames of the C++ library follow.",
     "upgrades the connection to the binary protocol of starling::connect() in C++",
     connect_client,
     {{"layout", "identifies the client library's encoding of calls", Field::text,
       Field::required}}},
};

}  // namespace

std::span<const Route> connect_routes() {
    return connect_route_table;
}

}  // namespace starling::cli
