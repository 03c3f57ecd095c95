#include "cli/client/node_release.hpp"

#include "cli/client/asking.hpp"
#include "server/http/remote_mesh.hpp"
#include <starling/local_nodes.hpp>

#include <algorithm>
#include <array>

namespace starling::cli {
namespace {

constexpr auto serving_commands =
    std::to_array<std::string_view>({"acp", "console", "feature serve", "mcp", "run"});
constexpr auto misunderstandings = std::to_array<std::string_view>(
    {"answer_malformed", "method_not_allowed", "query_malformed", "route_unknown"});

// A node that does not respond passes, because the command itself reports that, or waits for it.
Result<void> check_release_of_node(const Invocation& call) {
    const auto client = client_for(call);
    if (!client) return {};
    const auto status = client->get("/v1/status");
    if (!status) return {};
    return detail::check_node_release(*status, node_text(client->path()));
}

}  // namespace

Result<Exit> carry_out_with_release_check(const Invocation& call, Terminal& terminal) {
    if (!call.help && std::ranges::count(serving_commands, call.command->name) > 0) {
        const auto supported = check_release_of_node(call);
        if (!supported) return tl::unexpected(supported.error());
    }
    auto exit = carry_out(call, terminal);
    if (exit || std::ranges::count(misunderstandings, exit.error().name) == 0) return exit;
    auto supported = check_release_of_node(call);
    if (supported) return exit;
    supported.error().changed = exit.error().changed;
    return tl::unexpected(supported.error());
}

}  // namespace starling::cli
