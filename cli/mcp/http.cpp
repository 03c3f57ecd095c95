#include "base/base64.hpp"
#include "cli/mcp/lock_sessions.hpp"
#include "cli/mcp/protocol.hpp"
#include "cli/mcp/serve.hpp"
#include "cli/signals.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/http/server.hpp"
#include "server/routes/access/port.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <deque>
#include <filesystem>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view mcp_path = "/mcp";
constexpr std::size_t sessions_max = 1024;
constexpr unsigned no_content = 204;
constexpr unsigned accepted = 202;
constexpr unsigned bad_request = 400;
constexpr unsigned unauthorized = 401;
constexpr unsigned forbidden = 403;
constexpr unsigned nothing_there = 404;
constexpr unsigned not_allowed = 405;
constexpr unsigned not_acceptable = 406;
constexpr unsigned not_json = 415;

std::string header(const HttpRequest& request, std::string_view name) {
    const auto found = request.headers.find(name);
    return found == request.headers.end() ? std::string() : found->second;
}

HttpResponse response_of(unsigned status, const Value::Map& document) {
    return {status, "application/json", json_text(Value(document)), {}};
}

HttpResponse web_refusal(unsigned status, const std::string& why,
                         RpcCode code = RpcCode::invalid_request, const Value& id = {}) {
    return response_of(status, rpc_error(id, code, why));
}

HttpResponse token_required() {
    HttpResponse response = web_refusal(
        unauthorized,
        "missing or wrong token: a client that does not run as the server's Unix user must send "
        "Authorization: Bearer TOKEN; the server prints the path of the token file when it starts");
    response.headers.emplace_back("WWW-Authenticate", "Bearer");
    return response;
}

// Whether HOST or HOST:PORT is a name of this machine that no server of names can point elsewhere.
bool is_local(std::string_view host) {
    const std::size_t colon = host.rfind(':');
    const bool has_port = colon != std::string_view::npos && !host.ends_with(']');
    if (has_port && !parse_number(host.substr(colon + 1))) return false;
    const std::string_view name = has_port ? host.substr(0, colon) : host;
    if (name == "localhost" || name == "[::1]") return true;
    const auto parts = split(name, '.');
    return parts.size() == 4 && parts.front() == "127" &&
           std::ranges::all_of(parts, [](const auto& part) {
               const auto number = parse_number(part);
               return number && *number <= UINT8_MAX;
           });
}

bool is_local_page(std::string_view origin) {
    for (const std::string_view scheme : {"http://", "https://"}) {
        if (origin.starts_with(scheme)) return is_local(origin.substr(scheme.size()));
    }
    return false;
}

// A header that stands for a text that is no plain ASCII: "=?base64?..?=".
std::string decoded(const std::string& header) {
    constexpr std::string_view front = "=?base64?";
    constexpr std::string_view back = "?=";
    if (header.size() < front.size() + back.size() || !header.starts_with(front) ||
        !header.ends_with(back)) {
        return header;
    }
    const auto bytes =
        base64_bytes(header.substr(front.size(), header.size() - front.size() - back.size()));
    return bytes ? std::string(bytes->begin(), bytes->end()) : header;
}

// The clients that began with a handshake.
class Sessions {
public:
    std::string begin(std::string client) {
        if (all_.size() >= sessions_max) all_.pop_front();
        all_.push_back({random_name(), std::move(client)});
        return all_.back().name;
    }

    // The client's name for itself; nothing when there is no such session.
    [[nodiscard]] std::optional<std::string> client_of(const std::string& name) const {
        const auto found = std::ranges::find(all_, name, &Session::name);
        return found == all_.end() ? std::nullopt : std::optional(found->client);
    }

    bool end(const std::string& name) {
        return std::erase_if(all_, [&](const Session& each) { return each.name == name; }) > 0;
    }

private:
    struct Session {
        std::string name;
        std::string client;
    };

    std::deque<Session> all_;
};

class WebServer {
public:
    explicit WebServer(const McpOptions& options)
        : agent_(options.agent),
          allow_policy_(options.allow_policy),
          calls_(options.find, options.patience),
          server_(calls_, options.tools),
          locks_(options.find) {}

    // Until this is called, only the owner's clients are served.
    void accept_token(TokenFile file) { file_ = std::move(file); }

    void handle(const HttpRequest& request, const Exchange& exchange) {
        const bool is_authorized =
            (file_ && has_bearer_token(request, file_->token_for(request))) ||
            exchange.peer_user() == ::geteuid();
        if (!is_authorized) return exchange.reply(token_required());
        if (const auto refused = unfit(request)) return exchange.reply(*refused);
        const std::string session = header(request, "mcp-session-id");
        if (request.method == "DELETE") {
            const bool ended = sessions_.end(session);
            if (ended) cancel(session, std::nullopt);
            if (ended) locks_.end(session);
            return exchange.reply(ended ? HttpResponse{no_content, "text/plain", "", {}}
                                        : web_refusal(nothing_there, "there is no such session"));
        }
        const McpMessage message = read_message(request.body);
        if (message.kind == McpMessage::broken) {
            const bool is_result = !error_code_of(message.refusal);
            return exchange.reply(response_of(is_result ? http_ok : bad_request, message.refusal));
        }
        if (message.kind != McpMessage::request) {
            if (message.method == "notifications/cancelled" && !session.empty()) {
                cancel(session, at(message.params, "requestId"));
            }
            return exchange.reply({accepted, "text/plain", "", {}});
        }
        std::string client = client_in(message);
        const bool stateless = !version_in(message).empty();
        const auto refused =
            stateless ? mismatch(request, message) : out_of_session(request, message, client);
        if (refused) return exchange.reply(*refused);
        const std::string& agent = agent_.empty() ? client : agent_;
        answer(message, agent, stateless ? "agent " + agent : session,
               header(request, "traceparent"), exchange);
    }

    // Drops the calls of clients that have disconnected, so that they take no lock and no task.
    void turn(HttpServer& server) {
        std::vector<Pollable*> polled;
        calls_.add_to(polled);
        locks_.add_to(polled);
        server.turn(std::min(calls_.until_due(), locks_.until_due()), polled);
        calls_.turn();
        locks_.turn();
        std::erase_if(under_way_, [this](const UnderWay& each) {
            if (each.exchange.is_open() && calls_.has(each.call)) return false;
            calls_.drop(each.call);
            return true;
        });
    }

private:
    struct UnderWay {
        Exchange exchange;
        std::uint64_t call = 0;  // of NodeCalls
        std::string sender;
        Value id;
    };

    // Cancels one request of a session, or all. MCP gives a cancelled request no response.
    void cancel(const std::string& session, const std::optional<Value>& id) {
        for (const UnderWay& each : under_way_) {
            if (each.sender != session || (id && each.id != *id)) continue;
            calls_.drop(each.call);
            each.exchange.reply({accepted, "text/plain", "", {}});
        }
    }

    // `sender` is the MCP session. Clients without one are told apart by their agent names.
    void answer(const McpMessage& message, const std::string& agent, const std::string& sender,
                const std::string& traceparent, const Exchange& exchange) {
        if (!exchange.be_patient()) return;
        const bool stateless = !version_in(message).empty();
        const std::string session =
            !stateless && message.method == "initialize" ? sessions_.begin(client_in(message)) : "";
        const std::string tool =
            message.method == "tools/call" ? text_at(message.params, "name") : "";
        const bool locks = tool == "act_begin" || tool == "claim_acquire";
        locks_.on_request(sender);
        // A write is an act's own if it has the act's session.
        const bool uses_locks = tool.starts_with("state_") || is_unlocking_tool(tool);
        const std::string at_node = locks        ? locks_.attach(sender, agent)
                                    : uses_locks ? locks_.session_of(sender)
                                                 : "";
        const std::uint64_t call = server_.take(
            message,
            {agent, at_node, allow_policy_, traceparent,
             at_node.empty() ? nullptr : locks_.locks_of(sender)},
            [exchange, session, stateless](const Value::Map& response) {
                const auto code = error_code_of(response);
                const bool unknown = code == static_cast<std::int64_t>(RpcCode::method_unknown);
                const unsigned failed = unknown ? nothing_there : bad_request;
                HttpResponse reply = response_of(code && stateless ? failed : http_ok, response);
                if (!session.empty()) reply.headers.emplace_back("Mcp-Session-Id", session);
                exchange.reply(reply);
            });
        if (call != 0) under_way_.push_back({exchange, call, sender, message.id});
    }

    // A fault that no message can mend.
    [[nodiscard]] static std::optional<HttpResponse> unfit(const HttpRequest& request) {
        if (!is_local(header(request, "host"))) {
            return web_refusal(forbidden, "the header Host must name this machine: localhost");
        }
        const std::string origin = header(request, "origin");
        if (request.from_web_page && !is_local_page(origin)) {
            return web_refusal(forbidden, "a page from " + printable(origin) + " may not use this");
        }
        if (request.path != mcp_path) return web_refusal(nothing_there, "the path is /mcp");
        if (request.method == "DELETE") return std::nullopt;
        if (request.method != "POST") {
            HttpResponse response = web_refusal(not_allowed, "/mcp takes POST and DELETE");
            response.headers.emplace_back("Allow", "POST, DELETE");
            return response;
        }
        if (!header(request, "content-type").starts_with("application/json")) {
            return web_refusal(not_json, "Content-Type must be application/json");
        }
        const std::string accept = header(request, "accept");
        const bool takes_json = accept.empty() ||
                                accept.find("application/") != std::string::npos ||
                                accept.find("*/*") != std::string::npos;
        if (takes_json) return std::nullopt;
        return web_refusal(not_acceptable, "Accept must have application/json");
    }

    // Why a client that begins with a handshake is not heard; else its name is in `client`.
    [[nodiscard]] std::optional<HttpResponse> out_of_session(const HttpRequest& request,
                                                             const McpMessage& message,
                                                             std::string& client) const {
        const std::string version = header(request, "mcp-protocol-version");
        if (!version.empty() && !is_handshake_version(version)) {
            return web_refusal(bad_request,
                               version == mcp_latest
                                   ? "_meta must have io.modelcontextprotocol/protocolVersion"
                                   : "unsupported protocol version: " + printable(version),
                               RpcCode::invalid_params, message.id);
        }
        if (message.method == "initialize") return std::nullopt;
        const std::string session = header(request, "mcp-session-id");
        if (session.empty()) {
            return web_refusal(bad_request,
                               "the header Mcp-Session-Id is missing: begin with initialize",
                               RpcCode::invalid_request, message.id);
        }
        const auto known = sessions_.client_of(session);
        if (!known) {
            return web_refusal(nothing_there,
                               "the session has ended: begin another with initialize",
                               RpcCode::invalid_request, message.id);
        }
        client = *known;
        return std::nullopt;
    }

    // Headers repeat what the message says, for those who pass it on; both must be the same.
    [[nodiscard]] static std::optional<HttpResponse> mismatch(const HttpRequest& request,
                                                              const McpMessage& message) {
        const auto differs = [&](std::string_view name, const std::string& said) {
            return web_refusal(bad_request,
                               fmt::format("Header mismatch: {} must be {}", name, printable(said)),
                               RpcCode::header_mismatch, message.id);
        };
        const std::string version = version_in(message);
        if (header(request, "mcp-protocol-version") != version) {
            return differs("MCP-Protocol-Version", version);
        }
        if (header(request, "mcp-method") != message.method) {
            return differs("Mcp-Method", message.method);
        }
        const std::string name = text_at(message.params, "name");
        if (message.method != "tools/call" || decoded(header(request, "mcp-name")) == name) {
            return std::nullopt;
        }
        return differs("Mcp-Name", name);
    }

    std::string agent_;
    bool allow_policy_;
    std::optional<TokenFile> file_;
    Sessions sessions_;
    NodeCalls calls_;
    McpServer server_;
    LockSessions locks_;
    std::vector<UnderWay> under_way_;
};

// Reads the token, or creates it on first use.
Result<std::string> token_in(const std::string& file) {
    const std::string directory = std::filesystem::path(file).parent_path();
    return make_private_directories(directory).and_then([&] { return port_token(directory); });
}

}  // namespace

Result<std::string> mcp_token_file() {
    return state_dir("mcp").map([](const std::string& directory) { return token_path(directory); });
}

Result<Exit> serve_http(const McpOptions& options, const std::string& address, Terminal& terminal) {
    const auto signals = Signals::block({SIGINT, SIGTERM});
    if (!signals) return tl::unexpected(signals.error());
    WebServer web(options);
    auto server = HttpServer::listen_tcp(
        address, [&](const auto& request, const auto& exchange) { web.handle(request, exchange); });
    if (!server) return tl::unexpected(server.error());
    bool stopping = false;
    server->watch(signals->fd(), [&] { stopping = stopping || signals->take().has_value(); });
    const std::string url = fmt::format("http://{}{}", server->path(), mcp_path);
    const auto file = mcp_token_file();
    const auto token = file.and_then(token_in);
    if (!token && token.error().name == "key_open") return tl::unexpected(token.error());
    if (token) web.accept_token({*file, [&](const std::string& text) { terminal.note(text); }});
    terminal.result({{"url", url}, {"token_file", token ? Value(*file) : Value()}},
                    [&] { return "serving MCP at " + url; });
    terminal.note(token ? "clients of other Unix users must send the bearer token in " + *file
                        : "clients of other Unix users are refused, because there is no token: " +
                              token.error().message);
    while (!stopping) web.turn(*server);
    return Exit::ok;
}

}  // namespace starling::cli
