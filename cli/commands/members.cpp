
#include "cli/client/asking.hpp"
#include "cli/client/follow.hpp"
#include "cli/commands.hpp"
#include "cli/commands/policy.hpp"
#include "cli/local_nodes.hpp"
#include "cli/terminal.hpp"
#include "cli/texts.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/http/client.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>

namespace starling::cli {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

constexpr milliseconds listens_again{50};

Result<HttpClient> client_of(const Invocation& call) {
    auto socket = node_socket(call);
    if (!socket) return tl::unexpected(socket.error());
    return HttpClient(*socket, call.timeout);
}

// A node announces itself on this machine only once it has a mesh.
Result<HttpClient> client_once_announced(const Invocation& call, Clock::time_point until) {
    while (true) {
        auto client = client_for(call);
        if (client || until - Clock::now() <= listens_again) return client;
        const std::string& name = client.error().name;
        if (name != "no_node" && name != "node_not_found" && name != "dev_not_running")
            return client;
        std::this_thread::sleep_for(listens_again);
    }
}

// A node that has just started may not listen yet.
Result<Value> status_once_ready(const HttpClient& client, Clock::time_point until) {
    while (true) {
        const auto left = std::chrono::duration_cast<milliseconds>(until - Clock::now());
        auto answer = client.get(
            fmt::format("/v1/ready?timeout_ms={}", std::max<std::int64_t>(0, left.count())));
        if (answer || answer.error().name != "node_unreachable" || left <= listens_again) {
            return answer;
        }
        std::this_thread::sleep_for(listens_again);
    }
}

Result<Exit> show_status(const Invocation& call, Terminal& terminal) {
    const Clock::time_point until = Clock::now() + call.timeout;
    const auto client = call.has("wait") ? client_once_announced(call, until) : client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto answer =
        call.has("wait") ? status_once_ready(*client, until) : client->get("/v1/status");
    return print(answer, terminal, [&](const Value& status) {
        const auto policy = standing_policy(*client);
        return status_text(status, policy ? rules_text(policy->version, policy->rules) : "unknown");
    });
}

Result<Exit> show_members(const Invocation& call, Terminal& terminal) {
    const auto client = client_of(call);
    if (!client) return tl::unexpected(client.error());
    if (call.has("watch")) return follow_members(call, *client, terminal);
    const auto status = client->get("/v1/status");
    if (!status) return tl::unexpected(status.error());
    auto all = all_members(*client);
    if (!all) return tl::unexpected(all.error());
    const Value::List items = std::move(*all);
    terminal.result({{"items", items},
                     {"mesh", text_at(*status, "mesh")},
                     {"mesh_name", text_at(*status, "mesh_name")},
                     {"node", text_at(*status, "id")}},
                    [&] { return members_text(items, *status); });
    return Exit::ok;
}

// starling_links_up 2, or starling_events_total{event="node.ready"} 1.
Value sample_of(const std::string& line) {
    const std::size_t space = line.rfind(' ');
    const auto number = json_value(line.substr(space + 1));
    return Value::Map{{"name", line.substr(0, space)}, {"value", number.value_or(Value())}};
}

Result<Exit> show_metrics(const Invocation& call, Terminal& terminal) {
    const auto client = client_of(call);
    if (!client) return tl::unexpected(client.error());
    const auto text = client->text("/metrics");
    if (!text) return tl::unexpected(text.error());
    Value::List items;
    for (const std::string& line : split(*text, '\n')) {
        if (!line.starts_with('#')) items.push_back(sample_of(line));
    }
    terminal.result({{"items", std::move(items)}}, [&] { return *text; });
    return Exit::ok;
}

Result<Exit> show_agents(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    bool partial = false;
    const auto agents = all_pages(
        *client,
        [](const std::string& after) {
            return "/v1/agents" + query_of({{"after", after}});
        },
        [&](const Value& page) { partial = partial || flag_at(page, "partial"); });
    if (!agents) return tl::unexpected(agents.error());
    const auto members = all_members(*client);
    if (!members) return tl::unexpected(members.error());
    terminal.result({{"items", *agents}, {"partial", partial}},
                    [&] { return agents_text(*agents, *members); });
    if (partial) terminal.note("some agents may be missing: a node did not respond");
    return Exit::ok;
}

// The active tokens that the node has signed.
Result<Value::List> own_tokens(const HttpClient& client) {
    const auto status = client.get("/v1/status");
    if (!status) return tl::unexpected(status.error());
    auto tokens = all_pages(client, [](const std::string& after) {
        return "/v1/tokens" + query_of({{"after", after}});
    });
    if (!tokens) return tokens;
    std::erase_if(*tokens, [&](const Value& token) {
        return text_at(token, "issuer") != text_at(*status, "id") ||
               text_at(token, "state") != "active";
    });
    return tokens;
}

std::string departure_text(const Value& left, const Value::List& tokens, bool are_kept) {
    std::string text = text_at(left, "id").substr(0, 8) +
                       " left its mesh for ever; you can delete its data directory\n";
    if (tokens.empty()) return text;
    text += are_kept ? "these tokens of the node stay valid:\n"
                     : "these tokens ended with the node; --keep-tokens would have kept them:\n";
    for (const Value& token : tokens) {
        text += "  " + text_at(token, "id") + "  " + printable(text_at(token, "agent")) + '\n';
    }
    return text;
}

// After its work, the node has at least 10 s for its reservations, and 10 s for its farewell.
Result<Exit> ask_to_leave_forever(Invocation call, Terminal& terminal) {
    if (!call.timeout_given) call.timeout = std::chrono::minutes{2};
    const bool keeps_tokens = call.has("keep-tokens");
    Value::Map request{{"timeout_ms", timeout_value(call)}};
    if (keeps_tokens) request["keep_tokens"] = true;
    call.timeout += std::chrono::seconds{21};
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto tokens = own_tokens(*client);
    if (!tokens) return tl::unexpected(tokens.error());
    terminal.note("handing over the node's vote, work and reservations");
    const auto left = client->post("/v1/leave/forever", request);
    if (!left) return tl::unexpected(left.error());
    Value::Map document = map_of(*left);
    document[keeps_tokens ? "tokens_kept" : "tokens_ended"] = *tokens;
    terminal.result(document, [&] { return departure_text(*left, *tokens, keeps_tokens); });
    return Exit::ok;
}

Result<Exit> ask_to_leave(const Invocation& call, Terminal& terminal) {
    if (call.has("forever")) return ask_to_leave_forever(call, terminal);
    if (call.has("keep-tokens")) {
        return failure(ErrorCode::invalid, "missing_argument", "--keep-tokens needs --forever",
                       "a node that only stops keeps its tokens");
    }
    const auto client = client_of(call);
    if (!client) return tl::unexpected(client.error());
    const auto answer = client->post("/v1/leave", Value(Value::Map{}));
    if (!answer) return tl::unexpected(answer.error());
    terminal.result(map_of(*answer),
                    [&] { return text_at(*answer, "id").substr(0, 8) + " left its mesh\n"; });
    return Exit::ok;
}

const std::vector<Command> member_table{
    {.name = "leave",
     .group = "run",
     .summary = "make a node leave its mesh and exit",
     .options = {{"forever", "", "hand over the node's vote and work, and end its membership", "",
                  0, false, true},
                 {"keep-tokens", "",
                  "with --forever: the tokens that the node has signed stay valid", "", 0, false,
                  true}},
     .examples = {"starling leave", "starling leave --node dev-2", "starling leave --forever"},
     .notes = "This is equivalent to Ctrl-C or SIGTERM on the node. Other nodes mark it as left "
              "rather than dead, and take over its work. It rejoins the mesh when it is restarted. "
              "With --forever, it can never rejoin. The handover needs a quorum if the node is a "
              "voter or has reservations, and may take as long as --timeout (default 2m).",
     .run = ask_to_leave},
    {.name = "members",
     .group = "look",
     .summary = "list the members of the mesh, as one node sees them",
     .options = {{"watch", "", "keep printing changes until interrupted", "", 'w'}, once_option},
     .examples = {"starling members", "starling members --json | jq -r '.items[].state'",
                  "starling members --watch --node dev-2"},
     .run = show_members},
    {.name = "status",
     .group = "look",
     .summary = "show the status of a node",
     .options = {{"wait", "", "wait until the node is ready or --timeout expires"}},
     .examples = {"starling status", "starling status --node dev-2 --json",
                  "starling status --wait --timeout 1m"},
     .notes = "A node is ready once it has joined its mesh and has the mesh's state.",
     .run = show_status},
    {.name = "metrics",
     .group = "look",
     .summary = "print a node's metrics in Prometheus format",
     .examples = {"starling metrics", "starling metrics | promtool check metrics",
                  "starling metrics --json | jq '.items[] | select(.name == "
                  "\"starling_links_up\").value'"},
     .notes = "Prometheus can scrape them from /metrics on the node's HTTP API.",
     .run = show_metrics},
    {.name = "agents",
     .group = "look",
     .summary = "list connected agents with their nodes and skills",
     .examples = {"starling agents", "starling agents --json | jq -r '.items[].agent'"},
     .notes = "An agent is a client that is connected to a node, such as a Python program or "
              "starling run. It is removed from the list when it exits.",
     .run = show_agents},
};

}  // namespace

std::span<const Command> member_commands() {
    return member_table;
}

}  // namespace starling::cli
