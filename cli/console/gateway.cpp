#include "cli/console/gateway.hpp"

#include "node/calls/tokens.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/console/page.hpp"
#include "server/documents/fields.hpp"
#include "server/http/client.hpp"
#include "server/http/remote_mesh.hpp"
#include "server/routes/access/console_access.hpp"
#include "server/routes/access/port.hpp"
#include "server/routes/requests/fields.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <deque>
#include <system_error>
#include <utility>

namespace starling::cli {
namespace {

// Half of a node's 256 connections, so that the gateway cannot lock out local clients.
constexpr std::size_t console_relays_max = 128;
constexpr std::chrono::seconds console_probe_patience{1};
constexpr std::chrono::seconds console_probe_period{2};
constexpr std::chrono::seconds console_login_patience{20};

bool is_ready_for_console(const std::string& socket) {
    return HttpClient(socket, console_probe_patience).probe("/readyz") == http_ok;
}

HttpResponse gateway_problem(const Error& error) {
    HttpResponse response = with_console_headers(problem(error));
    if (error.name == "node_unreachable") response.status = 503;
    return response;
}

}  // namespace

Result<std::string> console_viewer_name(const Invocation& call) {
    if (!call.has("as")) {
        const std::string user = environment_value("USER").value_or("");
        return node::fault_in_token_agent(user) ? "operator" : user;
    }
    if (const auto fault = node::fault_in_token_agent(call.text("as"))) {
        return tl::unexpected(*fault);
    }
    return call.text("as");
}

Result<std::unique_ptr<ConsoleGateway>> ConsoleGateway::open(ConsoleOptions options) {
    if (const auto missing = console_missing()) return tl::unexpected(*missing);
    const std::string address = fmt::format("127.0.0.1:{}", options.port);
    auto gateway = std::make_unique<ConsoleGateway>(std::move(options));
    ConsoleGateway* const self = gateway.get();
    auto server = HttpServer::listen_tcp(
        address, [self](const auto& request, const auto& to) { self->handle(request, to); });
    if (!server) return tl::unexpected(server.error());
    auto stop = make_pipe();
    if (!stop) return tl::unexpected(system_error("pipe", "for the console", errno));
    self->stop_ = std::move(*stop);
    self->address_ = server->path();
    self->server_ = std::make_unique<HttpServer>(std::move(*server));
    const std::vector<std::string> nodes = self->options_.nodes();
    if (!nodes.empty()) self->node_ = nodes.front();
    self->is_remote_ = RemoteMesh::at_path(self->node_) != nullptr;
    try {
        self->thread_ = std::thread([self] { self->serve(); });
    } catch (const std::system_error& error) {
        return tl::unexpected(system_error("thread", "for the console", error.code().value()));
    }
    return gateway;
}

ConsoleGateway::~ConsoleGateway() {
    stop_.in = Descriptor();
    if (thread_.joinable()) thread_.join();
}

std::string ConsoleGateway::link() {
    const std::scoped_lock held(codes_lock_);
    return fmt::format("http://{}/console/#code={}", address_,
                       codes_.add({options_.agent, options_.read_only}));
}

void ConsoleGateway::serve() {
    bool is_stopping = false;
    while (!is_stopping) {
        std::deque<Polled> polled;
        polled.emplace_back(stop_.out.get(), POLLIN, [&] { is_stopping = true; });
        for (Relay& each : relays_) each.add_polled(polled);
        std::vector<Pollable*> others;
        others.reserve(polled.size());
        for (Polled& each : polled) others.push_back(&each);
        server_->turn(std::chrono::hours(1), others);
        relays_.remove_if([](const Relay& each) { return each.is_done(); });
    }
}

void ConsoleGateway::handle(const HttpRequest& request, const Exchange& exchange) {
    if (request.path == "/" || asks_for_page(request)) {
        return exchange.reply(page_response(request));
    }
    if (const auto refusal = refusal_of_origin(request)) {
        return exchange.reply(gateway_problem(*refusal));
    }
    const Route* route = route_of(routes(), request);
    if (route == nullptr) {
        return exchange.reply(gateway_problem(
            {ErrorCode::not_found, "route_unknown",
             "the console has no route " + printable(request.method + " " + request.path),
             "open /console/", Changed::no}));
    }
    if (route->path == "/v1/console/login") {
        const auto login = log_in(request);
        return exchange.reply(login ? with_console_headers({.body = json_text(*login)})
                                    : gateway_problem(login.error()));
    }
    const auto relayed = relay(*route, request, exchange);
    if (!relayed) exchange.reply(gateway_problem(relayed.error()));
}

Result<Value> ConsoleGateway::log_in(const HttpRequest& request) {
    Fields in = Fields::of_body(request);
    const std::string code = in.required("code");
    if (const auto error = in.error()) return tl::unexpected(*error);
    const std::scoped_lock held(codes_lock_);
    const auto viewer = codes_.find(code);
    if (!viewer) return tl::unexpected(console_code_refusal());
    auto login = new_login(*viewer);
    if (login) codes_.remove(code);  // I3
    return login;
}

Result<Value> ConsoleGateway::new_login(const ConsoleViewer& viewer) {
    if (is_remote_) {  // I2
        const auto expiry = std::chrono::system_clock::now().time_since_epoch() + console_lifetime;
        const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(expiry).count();
        return Value(viewer.login_document(sessions_.add(viewer),
                                           time_value(static_cast<std::uint64_t>(ms))));
    }
    choose_node();
    const auto created = create_console_token(HttpClient(node_, console_login_patience), viewer);
    if (!created) return tl::unexpected(created.error());
    return Value(viewer.login_document(text_at(*created, "token"), at(*created, "expires_at")));
}

Result<Value> create_console_token(const HttpClient& client, const ConsoleViewer& viewer) {
    const TokenSpec spec = viewer.token_spec();
    return client.post("/v1/tokens", Value::Map{{"agent", spec.agent},
                                                {"allow", texts_value(spec.allow)},
                                                {"expires_ms", ms_value(spec.lifetime)}});
}

// A local node checks the token itself (I1).
std::optional<Error> ConsoleGateway::refusal_of(const Route& route,
                                                const HttpRequest& request) const {
    if (route.access.kind == RouteAccess::open) return std::nullopt;
    const std::string_view token = bearer_token(request);
    if (!is_remote_ && token.starts_with(node::access_token_prefix)) return std::nullopt;
    const auto viewer = sessions_.find(token);
    if (viewer) return refusal_for_console(route, viewer->read_only);
    return Error{ErrorCode::invalid, "token_refused",
                 "the Authorization header does not have a token of this console",
                 "run starling console for a new link", Changed::no};
}

Result<void> ConsoleGateway::relay(const Route& route, const HttpRequest& request,
                                   const Exchange& exchange) {
    if (const auto refusal = refusal_of(route, request)) return tl::unexpected(*refusal);
    if (relays_.size() >= console_relays_max) {
        return failure(ErrorCode::overloaded, "too_many_connections",
                       "the console has reached its limit of 128 open requests",
                       "close some of its windows");
    }
    auto node = connect();
    if (!node) return tl::unexpected(node.error());
    const std::string local_headers =  // I1
        fmt::format("Origin: http://localhost\r\nAuthorization: Bearer {}\r\n",
                    bearer_token(request));
    node->put(relayed_request(request, is_remote_ ? "" : local_headers));
    Descriptor browser = exchange.take_socket();
    if (browser.is_open()) relays_.emplace_back(std::move(browser), std::move(*node));
    return {};
}

Result<Wire> ConsoleGateway::connect() {
    Wire wire;
    if (!is_remote_ && (Clock::now() >= check_node_at_ || !wire.connect(node_))) choose_node();
    if (wire.is_open()) return wire;
    const auto connected = wire.connect(node_);  // a RemoteMesh chooses its node itself
    if (!connected) return tl::unexpected(connected.error());
    return wire;
}

// The probe also passes over a node that is paused or still joining. If no node is ready, any that
// runs is better than none.
void ConsoleGateway::choose_node() {
    if (!is_ready_for_console(node_)) {
        std::vector<std::string> others = options_.nodes();
        std::erase(others, node_);
        auto next = std::ranges::find_if(others, is_ready_for_console);
        if (next == others.end() && !connect_unix(node_)) {
            next = std::ranges::find_if(
                others, [](const std::string& each) { return connect_unix(each).has_value(); });
        }
        if (next != others.end()) node_ = *next;
    }
    check_node_at_ = Clock::now() + console_probe_period;
}

}  // namespace starling::cli
