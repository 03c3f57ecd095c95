#include "cli/client/remote.hpp"
#include "cli/commands.hpp"
#include "cli/local_nodes.hpp"
#include "cli/mcp/serve.hpp"
#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"

#include <algorithm>
#include <array>
#include <filesystem>
#include <iterator>
#include <system_error>

namespace starling::cli {
namespace {

Result<ToolChoice> chosen_tools(const Invocation& call) {
    ToolChoice choice{.read_only = call.has("read-only")};
    for (const auto& [option, names] :
         {std::pair{"tools", &choice.groups}, std::pair{"skill", &choice.skills}}) {
        for (const std::string& given : call.texts(option)) {
            std::ranges::copy(split(given, ','), std::back_inserter(*names));
        }
        if (call.has(option) && names->empty()) {
            return failure(ErrorCode::invalid, "bad_option",
                           "--" + std::string(option) + " is empty",
                           "give a name, or omit the option");
        }
    }
    if (const auto error = choice.fault()) return tl::unexpected(*error);
    return choice;
}

Result<Exit> serve_models(const Invocation& call, Terminal& terminal) {
    const auto choice = chosen_tools(call);
    if (!choice) return tl::unexpected(choice.error());
    const McpOptions options{call.text("as"), [&call] { return node_socket(call); }, call.timeout,
                             call.has("allow-policy"), *choice};
    if (call.has("http")) return serve_http(options, call.text("http"), terminal);
    return serve_stdio(options, terminal);
}

// Where a program keeps its list of servers, and what the list is called there.
struct Client {
    std::string_view name;
    std::string_view list;
    std::string_view file;
    bool is_typed = false;  // each entry says its transport
};

constexpr auto clients = std::to_array<Client>({
    {"claude", "mcpServers",
     ".mcp.json in your project (Claude Code), or claude_desktop_config.json (Claude Desktop)"},
    {"vscode", "servers", ".vscode/mcp.json in your project", true},
    {"cursor", "mcpServers", ".cursor/mcp.json in your project, or ~/.cursor/mcp.json"},
});

// The arguments that start the server with the options of this call.
std::vector<std::string> server_arguments(const Invocation& call) {
    std::vector<std::string> arguments{"mcp"};
    for (const std::string_view option : {"http", "as", "node"}) {
        if (!call.has(option) || (option == "node" && !url_option(call).empty())) continue;
        arguments.push_back("--" + std::string(option));
        arguments.push_back(call.text(option));
    }
    for (const std::string_view option : {"tools", "skill"}) {
        for (const std::string& names : call.texts(option)) {
            arguments.push_back("--" + std::string(option));
            arguments.push_back(names);
        }
    }
    if (call.has("read-only")) arguments.emplace_back("--read-only");
    if (call.has("allow-policy")) arguments.emplace_back("--allow-policy");
    return arguments;
}

// How the client reaches a server that runs with --http.
Result<Value::Map> http_entry(const std::string& address) {
    const auto port = parse_number(address.substr(address.rfind(':') + 1));
    if (address.find(':') == std::string::npos || !port || *port == 0 || *port > UINT16_MAX) {
        return failure(ErrorCode::invalid, "bad_address",
                       "--http: expected HOST:PORT with a fixed port, got " + printable(address),
                       "--http 127.0.0.1:7900");
    }
    return Value::Map{{"type", "http"}, {"url", "http://" + address + "/mcp"}};
}

void explain_http(const Invocation& call, Terminal& terminal) {
    std::string command = "start the server with: starling";
    for (const std::string& word : server_arguments(call)) command += ' ' + shell_word(word);
    terminal.note(command);
    terminal.note(
        "a client that runs as another Unix user than the server also needs \"headers\": "
        "{\"Authorization\": \"Bearer TOKEN\"}, with the token that the server writes to " +
        mcp_token_file().value_or("starling/mcp/http.token in its state directory"));
}

// How the client starts this program.
Result<Value::Map> entry_for(const Client& client, const Invocation& call) {
    std::error_code cause;
    const auto program = std::filesystem::read_symlink("/proc/self/exe", cause);
    if (cause) {
        return failure(ErrorCode::failed, "file_unreadable", "/proc/self/exe: " + cause.message());
    }
    const std::vector<std::string> words = server_arguments(call);
    Value::List arguments(words.begin(), words.end());
    Value::Map entry{{"command", program.string()}, {"args", std::move(arguments)}};
    if (client.is_typed) entry["type"] = "stdio";
    // Editors hand on few variables; this one says where `starling dev` keeps its sockets.
    const auto runtime = environment_value("XDG_RUNTIME_DIR");
    if (runtime) entry["env"] = Value::Map{{"XDG_RUNTIME_DIR", *runtime}};
    const std::string url = url_option(call);
    const bool is_file = url.find("://") == std::string::npos;
    if (!url.empty()) {
        entry["env"] = Value::Map{
            {"STARLING_URL", is_file ? std::filesystem::absolute(url, cause).string() : url}};
    }
    return entry;
}

Result<Exit> print_config(const Invocation& call, Terminal& terminal) {
    const auto client = std::ranges::find(clients, call.words[0], &Client::name);
    if (client == clients.end()) {
        return failure(ErrorCode::invalid, "invalid",
                       "there is no configuration for " + printable(call.words[0]),
                       "starling mcp config claude, vscode or cursor");
    }
    if (const auto choice = chosen_tools(call); !choice) return tl::unexpected(choice.error());
    const auto entry = call.has("http") ? http_entry(call.text("http")) : entry_for(*client, call);
    if (!entry) return tl::unexpected(entry.error());
    const Value config =
        Value::Map{{std::string(client->list), Value::Map{{"starling", Value(*entry)}}}};
    terminal.note("paste this into " + std::string(client->file));
    if (call.has("http")) explain_http(call, terminal);
    terminal.result({{"config", config}, {"file", std::string(client->file)}},
                    [&] { return json_pages(config); });
    return Exit::ok;
}

constexpr Option agent_option{"as", "NAME",
                              "the agent name (default the name that the client reports)"};
constexpr Option policy_option{"allow-policy", "", "let the model write the policy and contracts"};
constexpr Option tool_groups_option{.name = "tools",
                                    .value = "GROUP,..",
                                    .help = "serve these groups or single tools, or all",
                                    .repeats = true,
                                    .only_flag = true};
constexpr Option tool_skill_option{.name = "skill",
                                   .value = "SKILL",
                                   .help = "serve this skill as a tool; repeatable",
                                   .repeats = true,
                                   .only_flag = true};
constexpr Option read_only_option{"read-only", "", "serve only tools that change nothing"};

const std::vector<Command> mcp_table{
    {.name = "mcp",
     .group = "models",
     .summary = "run a Model Context Protocol (MCP) server",
     .options = {agent_option,
                 tool_groups_option,
                 tool_skill_option,
                 read_only_option,
                 policy_option,
                 {"http", "HOST:PORT",
                  "serve local clients at http://HOST:PORT/mcp instead of standard input"}},
     .examples = {"starling mcp --as sales", "starling mcp --tools default,sql --read-only",
                  "starling mcp --skill research", "starling mcp --http 127.0.0.1:7900"},
     .notes =
         "Editors and agents start this server themselves; starling mcp config prints their "
         "configuration. The server looks up the node on each call, so the node may start later or "
         "restart. With --http, clients of the same Unix user need no token; all others must send "
         "Authorization: Bearer TOKEN, with the token in STATE/starling/mcp/http.token. The "
         "default groups are state, acts, claims, tasks, work, mail, mesh, leases, events and why; "
         "with --skill there are none. The others are sql, search, marks, features, ask, human, "
         "votes, limits, schedules, pauses, transactions and output.",
     .run = serve_models},
    {.name = "mcp config",
     .group = "models",
     .summary = "print the MCP configuration for an editor",
     .usage = "claude|vscode|cursor",
     .options = {agent_option,
                 tool_groups_option,
                 tool_skill_option,
                 read_only_option,
                 policy_option,
                 {"http", "HOST:PORT", "connect to a server that runs with this --http"}},
     .examples = {"starling mcp config claude --as ann", "starling mcp config vscode --node dev-2",
                  "starling mcp config cursor --http 127.0.0.1:7900"},
     .notes = "A server that the editor starts needs no token. With --http, a client that runs as "
              "another Unix user than the server needs the server's token.",
     .run = print_config},
};

}  // namespace

std::span<const Command> mcp_commands() {
    return mcp_table;
}

}  // namespace starling::cli
