// starling console: opens the console's port for a local or remote mesh.
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/console/gateway.hpp"
#include "cli/local_nodes.hpp"
#include "cli/signals.hpp"
#include "cli/terminal.hpp"
#include "node/calls/tokens.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/console/page.hpp"
#include "server/http/remote_mesh.hpp"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <csignal>
#include <utility>

namespace starling::cli {
namespace {

// The selected node, and then the other nodes of its mesh that run on this machine.
std::vector<std::string> local_console_nodes(const std::string& first,
                                             const std::vector<std::string>& members) {
    std::vector<std::string> sockets{first};
    for (const DevMesh& mesh : detail::running_devs()) {
        if (std::ranges::find(mesh.nodes, first, &DevNode::socket) == mesh.nodes.end()) continue;
        for (const DevNode& each : mesh.nodes) sockets.push_back(each.socket);
        return sockets;
    }
    for (const std::string& id : members) {
        if (auto socket = detail::find_node(id, "--node")) sockets.push_back(std::move(*socket));
    }
    return sockets;
}

Result<ConsoleOptions> local_console(const Invocation& call, const HttpClient& client) {
    const auto agent = console_viewer_name(call);
    if (!agent) return tl::unexpected(agent.error());
    const auto members = all_members(client);
    if (!members) return tl::unexpected(members.error());
    std::vector<std::string> ids;
    for (const Value& member : *members) ids.push_back(text_at(member, "id"));
    return ConsoleOptions{*agent, call.has("read-only"), 0,
                          [first = client.path(), ids] { return local_console_nodes(first, ids); }};
}

node::Scopes scopes_in_token(const Value& token) {
    node::Scopes scopes = 0;
    for (const Value& word : list_at(token, "allow")) {
        if (const auto* text = word.as<std::string>()) scopes |= node::scope_of(*text);
    }
    return scopes;
}

// An admin token is too wide to serve a browser, so it is exchanged for a console token.
Result<std::string> path_with_console_token(const HttpClient& client, const RemoteMesh& mesh,
                                            const ConsoleViewer& viewer) {
    const auto created = create_console_token(client, viewer);
    if (!created) return tl::unexpected(created.error());
    ConnectionString url = mesh.url();
    url.token = text_at(*created, "token");
    return RemoteMesh::open(url.text());
}

Result<ConsoleOptions> remote_console(const Invocation& call, const HttpClient& client,
                                      const RemoteMesh& mesh) {
    const auto token = client.get("/v1/token");
    if (!token) return tl::unexpected(token.error());
    const std::string owner = text_at(*token, "agent");
    const node::Scopes scopes = scopes_in_token(*token);
    const bool is_admin = (scopes & node::scope::admin) != 0;
    const bool only_reads = (scopes & ~(node::scope::read | node::scope::metrics)) == 0;
    const ConsoleViewer viewer{call.has("as") ? call.text("as") : owner,
                               call.has("read-only") || only_reads};
    if (!is_admin && (scopes & node::scope::read) == 0) {
        return failure(ErrorCode::invalid, "scope_missing",
                       fmt::format("the console needs the scope console or read, but the token of "
                                   "{} has neither",
                                   printable(owner)),
                       "starling token create --agent NAME --allow console");
    }
    if (!is_admin && viewer.agent != owner) {
        return failure(ErrorCode::invalid, "agent_mismatch",
                       fmt::format("the token is for the agent {}, but --as names {}",
                                   printable(owner), printable(viewer.agent)),
                       "omit --as, or use a token of that agent or an admin token");
    }
    const auto path = is_admin ? path_with_console_token(client, mesh, viewer) : client.path();
    if (!path) return tl::unexpected(path.error());
    return ConsoleOptions{viewer.agent, viewer.read_only, 0,
                          [only = *path] { return std::vector<std::string>{only}; }};
}

Result<Exit> run_console(const Invocation& call, Terminal& terminal) {
    const auto port = call.number("port", 0, UINT16_MAX);
    if (!port) return tl::unexpected(port.error());
    if (const auto missing = console_missing()) return tl::unexpected(*missing);
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const RemoteMesh* remote = RemoteMesh::at_path(client->path());
    auto options =
        remote == nullptr ? local_console(call, *client) : remote_console(call, *client, *remote);
    if (!options) return tl::unexpected(options.error());
    options->port = static_cast<std::uint16_t>(*port);
    const auto signals = Signals::block({SIGINT, SIGTERM});
    if (!signals) return tl::unexpected(signals.error());
    const auto gateway = ConsoleGateway::open(*options);
    if (!gateway) return tl::unexpected(gateway.error());
    const std::string link = (*gateway)->link();
    terminal.item({{"url", link}, {"agent", options->agent}, {"read_only", options->read_only}},
                  [&] { return std::string(link); });
    terminal.note(fmt::format("this link signs in one browser as {}{}; Ctrl-C closes the console",
                              printable(options->agent), options->read_only ? ", read-only" : ""));
    pollfd waiting{signals->fd(), POLLIN, 0};
    while (!signals->take()) ::poll(&waiting, 1, -1);
    return Exit::ok;
}

const std::vector<Command> console_table{
    {.name = "console",
     .group = "look",
     .summary = "serve the web console on a loopback port, and print its link",
     .options = {{"as", "NAME",
                  "the name under which you act (default: $USER, or the agent of the token)"},
                 {"read-only", "", "allow no actions"},
                 {.name = "port",
                  .value = "N",
                  .help = "the port on 127.0.0.1; 0 takes a free one",
                  .fallback = "0",
                  .only_flag = true}},
     .examples = {"starling console", "starling console --as dana --port 7980",
                  "starling console --read-only --url mesh.url"},
     .notes =
         "It runs until it is interrupted. The link works once, and signs the browser in for "
         "12 hours. When the node dies, the console continues at another node of this machine, "
         "or of the connection string. From another machine, forward the port with ssh -L.",
     .run = run_console},
};

}  // namespace

std::span<const Command> console_commands() {
    return console_table;
}

}  // namespace starling::cli
