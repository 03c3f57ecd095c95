#include "server/routes/routes.hpp"

#include "base/field_error.hpp"
#include "server/common/moments.hpp"
#include "server/common/words.hpp"
#include "server/http/headers.hpp"
#include "server/http/traceparent.hpp"
#include "server/routes/events/cloud_events.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/requests/request_headers.hpp"
#include <starling/trace.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <set>
#include <string>

namespace starling::cli {
namespace {

// The parts of a path: of "/v1/leases/{lease}/renew" "/v1/leases/", "lease" and "/renew".
struct PathParts {
    std::string_view front;
    std::string_view name{};
    std::string_view tail{};
};

PathParts parts_of(const Route& route) {
    const std::string_view path = route.path;
    const auto open = path.find('{');
    if (open == std::string_view::npos) return {path};
    const auto close = path.find('}', open);
    return {path.substr(0, open), path.substr(open + 1, close - open - 1), path.substr(close + 1)};
}

// Whether the path, of which HttpRequest::shape tells the slashes, is this one, whatever its tail.
bool leads_to(const PathParts& parts, std::string_view path) {
    if (parts.name.empty()) return path == parts.front;
    return path.size() > parts.front.size() && path.starts_with(parts.front);
}

// Rules out most rows within a few characters, which is cheaper than to find their parts.
bool may_match(const Route& route, std::string_view path) {
    if (!route.path.ends_with('}') && !path.ends_with(route.path.back())) return false;
    const auto is_same = [](char own, char other) { return own == other && own != '{'; };
    const auto* rest = std::ranges::mismatch(route.path, path, is_same).in1;
    return rest == route.path.end() || *rest == '{';
}

// HEAD gets what GET would, without the body.
bool takes_method(const Route& route, const HttpRequest& request) {
    return route.method == request.method || (request.method == "HEAD" && route.method == "GET");
}

std::string one_after_the_other(const std::vector<std::string_view>& words,
                                std::string_view before_last) {
    std::string text;
    for (std::size_t i = 0; i < words.size(); ++i) {
        if (i > 0) text += i + 1 == words.size() ? before_last : ", ";
        text += words[i];
    }
    return text;
}

bool has_path(std::span<const Route> rows, std::string_view shape) {
    return std::ranges::any_of(
        rows, [shape](const Route& route) { return leads_to(parts_of(route), shape); });
}

// Names the right path if the request only has the prefix /v1 wrong.
Error unknown_path(std::span<const Route> rows, const HttpRequest& request) {
    const std::string prefix = "/v1";
    const std::string path = printable(request.path);
    Error error{ErrorCode::not_found, "route_unknown", "there is no path " + path,
                "starling explain E802", Changed::no};
    if (has_path(rows, prefix + request.shape)) {
        error.message += ": the prefix /v1 is missing";
        error.hint = "use " + prefix + path;
    } else if (request.shape.starts_with(prefix) &&
               has_path(rows, request.shape.substr(prefix.size()))) {
        error.message += ": this route does not have the prefix /v1";
        error.hint = "use " + path.substr(prefix.size());
    }
    return error;
}

// Why no row fits: the path, the method, or what follows the name.
HttpResponse refusal(std::span<const Route> rows, const HttpRequest& request) {
    std::set<std::string_view> methods;
    std::vector<std::string_view> tails;
    std::string_view name;
    for (const Route& route : rows) {
        const PathParts parts = parts_of(route);
        if (!leads_to(parts, request.shape)) continue;
        methods.insert(route.method);
        if (route.method == "GET") methods.insert("HEAD");
        if (!takes_method(route, request)) continue;
        name = parts.name;
        tails.push_back(parts.tail.substr(1));
    }
    if (methods.empty()) return problem(unknown_path(rows, request));
    if (!tails.empty()) {
        return problem({ErrorCode::not_found, "route_unknown",
                        fmt::format("a {} takes {}", name, one_after_the_other(tails, " or ")),
                        "starling explain E802", Changed::no});
    }
    const std::string allowed = one_after_the_other({methods.begin(), methods.end()}, ", ");
    HttpResponse response = problem({ErrorCode::invalid, "method_not_allowed",
                                     request.path + " takes " + allowed, "", Changed::no});
    response.headers.emplace_back("Allow", allowed);
    return response;
}

Error malformed(const std::string& field, std::string message) {
    return field_error("query_malformed", printable(field), std::move(message));
}

// What nobody would read: a field that the row does not have, or that stands in the wrong place.
// Handlers look at the fields of bodies themselves, where their row has any.
std::optional<Error> stray_field(const Route& route, const HttpRequest& request) {
    const bool is_get = route.method == "GET";
    const bool has_query = is_get || (route.method == "DELETE" && request.body.empty());
    for (const auto& [name, value] : request.query) {
        const auto field = std::ranges::find(route.fields, name, &Field::name);
        const bool is_known = field != route.fields.end();
        const bool is_twice = request.repeated.contains(name) && is_known &&
                              field->kind != Field::texts;  // skill=a&skill=b is skill=a,b
        if (is_known && has_query && !is_twice) continue;
        if (takes_cloud_events(route) && content_mode(request) != ContentMode::none) {
            return malformed(name,
                             name != "agent"
                                 ? "a CloudEvent takes no query; remove " + printable(name)
                                 : "a CloudEvent takes no query; send agent as an attribute (in "
                                   "binary mode, the header ce-agent)");
        }
        return malformed(name, !is_known    ? "unknown field " + printable(name)
                               : !has_query ? printable(name) + " belongs in the body"
                                            : printable(name) + " appears twice");
    }
    const bool is_read = !is_get && !route.fields.empty();
    return is_read ? std::nullopt : Fields::of_body(request).error();
}

// Handlers find it, too; HEAD of a stream reaches none.
std::optional<Error> missing_field(const Route& route, const HttpRequest& request) {
    Fields in = Fields::of_query(request);
    for (const Field& field : route.fields) {
        const bool is_required = field.need == Field::required;
        static_cast<void>(is_required ? in.required(field.name) : in.text(field.name));
    }
    return in.error();
}

std::uint64_t wall_clock_ms() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(now / std::chrono::milliseconds(1));
}

void run_handler(const Route& route, const Served& served, const HttpRequest& request,
                 const Exchange& exchange) {
    const TraceScope cause({valid_traceparent(header_in(request, "traceparent").value_or("")),
                            {},
                            step_header_in(request),
                            std::string(header_in(request, "starling-act").value_or(""))});
    route.handler(served, request, exchange);
}

}  // namespace

// The longest tail wins: "/v1/registers/a/settle" settles a; the register "a/settle" is a%2Fsettle.
const Route* route_of(std::span<const Route> rows, const HttpRequest& request) {
    const Route* found = nullptr;
    for (const Route& route : rows) {
        if (!may_match(route, request.shape)) continue;
        const PathParts parts = parts_of(route);
        if (!takes_method(route, request) || !leads_to(parts, request.shape)) continue;
        if (!std::string_view(request.shape).substr(parts.front.size()).ends_with(parts.tail)) {
            continue;
        }
        if (found == nullptr || parts.tail.size() > parts_of(*found).tail.size()) found = &route;
    }
    return found;
}

std::optional<std::uint64_t> moment_in(Fields& in, std::string_view key) {
    const std::string from = in.text(key);
    if (from.empty() || from == "now") return std::nullopt;
    if (from == "start") return 0;
    const auto moment = parse_moment(from, wall_clock_ms());
    if (!moment) {
        in.fault(key, fmt::format("{} must be start, now or a time such as {}", key, moment_forms));
    }
    return moment;
}

std::uint64_t time_ms_in(Fields& in, std::string_view key, Tense tense) {
    const Value given = in.value(key);
    const auto* text = given.as<std::string>();
    if (text == nullptr || parse_number(*text)) return in.number(key, 0);
    if (*text == "start") return 0;
    const std::uint64_t now = wall_clock_ms();
    if (*text == "now") return now;
    const bool is_past = tense == Tense::past;
    const auto moment = is_past ? parse_moment(*text, now) : parse_coming_moment(*text, now);
    if (!moment) {
        in.fault(key, fmt::format("{} must be milliseconds since 1970, now or a time such as {}",
                                  key, is_past ? moment_forms : coming_moment_forms));
    }
    return moment.value_or(0);
}

std::span<const Route> routes() {
    static const std::vector<Route> all = [] {
        std::vector<Route> joined;
        for (const auto table :
             {node_routes(),     removal_routes(),   state_routes(),    conflict_routes(),
              console_routes(),  policy_routes(),    contract_routes(), token_routes(),
              transfer_routes(), agreement_routes(), vote_routes(),     hold_routes(),
              cause_routes(),    claim_routes(),     question_routes(), event_routes(),
              group_routes(),    mail_routes(),      limit_routes(),    listing_routes(),
              task_routes(),     bid_routes(),       ask_routes(),      consult_routes(),
              feature_routes(),  agent_routes(),     tool_routes(),     connect_routes(),
              search_routes(),   mark_routes(),      watch_routes(),    output_routes(),
              endpoint_routes(), doctor_routes(),    overview_routes(), sql_routes(),
              recovery_routes(), schedule_routes(),  pause_routes(),    step_routes(),
              build_routes(),    cost_routes(),      upgrade_routes()}) {
            joined.insert(joined.end(), table.begin(), table.end());
        }
        return joined;
    }();
    return all;
}

std::string_view route_paths() {
    static const std::string text = [] {
        std::vector<std::string_view> paths;
        for (const Route& route : routes()) {
            std::string_view path = parts_of(route).front;
            if (path.ends_with('/')) path.remove_suffix(1);
            if (std::ranges::find(paths, path) == paths.end()) paths.push_back(path);
        }
        return one_after_the_other(paths, ", ");
    }();
    return text;
}

void dispatch(std::span<const Route> rows, const Served& served, const HttpRequest& request,
              const Exchange& exchange) {
    const Route* route = route_of(rows, request);
    if (route == nullptr) return exchange.reply(refusal(rows, request));
    const auto rewritten = translated(*route, request);
    if (!rewritten) return exchange.fail(rewritten.error());
    const HttpRequest& whole = *rewritten ? **rewritten : request;
    if (const auto error = stray_field(*route, whole)) return exchange.fail(*error);
    if (request.method == "HEAD" && route->answer == Answer::events) {
        if (const auto error = missing_field(*route, request)) return exchange.fail(*error);
        return exchange.reply_stream_head();
    }
    if (request.has_plus) {
        exchange.remark_when_empty("a + in a query is a space: write %2B for a plus");
    }
    if (route->answer == Answer::late && !exchange.be_patient()) return;
    if (served.long_bodies && served.long_bodies->takes(whole)) {
        return served.long_bodies->parse(whole, exchange, [=](const HttpRequest& parsed) {
            run_handler(*route, served, parsed, exchange);
        });
    }
    run_handler(*route, served, whole, exchange);
}

}  // namespace starling::cli
