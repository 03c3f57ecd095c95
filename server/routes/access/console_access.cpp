#include "server/routes/access/console_access.hpp"

#include "server/common/words.hpp"
#include "server/http/headers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <utility>

namespace starling::cli {
namespace {

// The node checks their calls too (node/services/tokens/console_rights.hpp).
constexpr auto console_action_routes = std::to_array<std::string_view>({
    "POST /v1/dead-letters/{task}/requeue",
    "POST /v1/dead-letters/{task}/requeue-graph",
    "POST /v1/groups/{group}/requeue",
    "POST /v1/groups/{group}/reset",
    "POST /v1/questions/{id}/answer",
    "POST /v1/reservations/{reservation}/settle",
    "POST /v1/resolutions/{key}",
    "POST /v1/skills/{skill}/accept",
    "PUT /v1/state/{key}",
    "POST /v1/tasks",
    "POST /v1/tasks/{task}/accept",
    "POST /v1/tasks/{task}/wake",
    "DELETE /v1/tasks/{task}",
});

// The scope read allows these, but one starts a computation and the other attaches an agent.
constexpr auto gets_with_effects = std::to_array<std::string_view>({
    "GET /v1/features/{feature}/value",
    "GET /v1/session",
});

bool is_loopback_host(std::string_view host) {
    const std::size_t last = host.find_last_not_of("0123456789");
    if (last != std::string_view::npos && host[last] == ':') host = host.substr(0, last);
    return host == "127.0.0.1" || host == "[::1]" || host == "localhost";
}

Error foreign_page(std::string message) {
    return {ErrorCode::invalid, "origin_refused", std::move(message),
            "open the link that starling console prints; from another machine, use ssh -L",
            Changed::no};
}

}  // namespace

std::optional<Error> refusal_of_origin(const HttpRequest& request) {
    if (request.is_remote) return foreign_page("the console is not served on the TLS port");
    if (!request.is_from_port && !request.from_web_page) return std::nullopt;
    const std::string host = lower_case(header_in(request, "host").value_or(""));
    if (!is_loopback_host(host)) {
        return foreign_page(
            fmt::format("the Host header is '{}', but the console needs 127.0.0.1, [::1] or "
                        "localhost",
                        printable(host)));
    }
    const std::string origin = lower_case(header_in(request, "origin").value_or(""));
    if (!request.from_web_page || origin == "http://" + host) return std::nullopt;
    // A proxy replaces Host. The browser has made the same comparison, and no page can forge this.
    if (header_in(request, "sec-fetch-site") == "same-origin") return std::nullopt;
    return foreign_page(fmt::format(
        "the Origin header is '{}', but only http://{} may use this API", printable(origin), host));
}

std::optional<Error> refusal_for_console(const Route& route, bool read_only) {
    const std::string name = fmt::format("{} {}", route.method, route.path);
    const bool reads = route.method == "GET" && (route.access.scopes & node::scope::read) != 0 &&
                       std::ranges::find(gets_with_effects, name) == gets_with_effects.end();
    if (name == "POST /v1/sql") return std::nullopt;  // it only reads
    const bool acts = std::ranges::find(console_action_routes, name) != console_action_routes.end();
    if (reads || (acts && !read_only)) return std::nullopt;
    if (acts) {
        return Error{ErrorCode::invalid, "scope_missing",
                     name + " is not available to a read-only console",
                     "run starling console without --read-only", Changed::no};
    }
    return Error{ErrorCode::invalid, "scope_missing", name + " is not available to the console",
                 "use the command line, or a token from starling token create", Changed::no};
}

}  // namespace starling::cli
