#include "server/routes/requests/request_headers.hpp"

#include "base/field_error.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/http/headers.hpp"
#include "server/routes/events/cloud_events.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view key_path = "/v1/state/{key}";
constexpr std::string_view if_match = "If-Match";
constexpr std::string_view if_none_match = "If-None-Match";
constexpr std::string_view idempotency_key = "Idempotency-Key";
constexpr std::string_view last_event_id = "Last-Event-ID";
constexpr unsigned http_not_modified = 304;

// The field that makes a write to this path idempotent.
constexpr auto idempotent_paths = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"/v1/state", "id"},
    {"/v1/transactions", "id"},
    {key_path, "id"},
    {"/v1/events", "id"},
    {"/v1/mail", "id"},
    {"/v1/marks/{key}", "id"},
    {"/v1/limits/{limit}/reserve", "id"},
    {"/v1/reservations/{reservation}/return", "id"},
    {"/v1/tasks", "key"},
    {"/v1/registers/{register}", "operation"},
});

// A header that is refused unless headers_of() lists it for the route.
struct Guarded {
    std::string_view name;
    bool passes_on_reads;  // a complete, current response is correct whatever it says
    std::string_view hint;
};

constexpr std::string_view version_hint =
    "If-Match and If-None-Match work on /v1/state/KEY; a register has the field expected";
constexpr std::string_view date_hint = "compare versions, not dates: send If-Match with the ETag";
constexpr std::string_view range_hint = "send the whole body, without this header";
constexpr std::string_view method_hint = "send the request with that method";

constexpr auto guarded_headers = std::to_array<Guarded>({
    {if_match, false, version_hint},
    {if_none_match, true, version_hint},
    {"If", false, version_hint},
    {"If-Unmodified-Since", false, date_hint},
    {"If-Modified-Since", true, date_hint},
    {"If-Range", true, range_hint},
    {"Range", true, range_hint},
    {"Content-Range", false, range_hint},
    {idempotency_key, true, "send it without the header; starling openapi lists where it works"},
    {"X-Idempotency-Key", true, "send Idempotency-Key"},
    {last_event_id, false,
     "only /v1/events/stream, /v1/mail/receipts and /v1/watch/output can be resumed"},
    {"X-HTTP-Method-Override", false, method_hint},
    {"X-HTTP-Method", false, method_hint},
    {"X-Method-Override", false, method_hint},
});

// What HTTP clients label a JSON body with when their user names no type.
constexpr auto default_types = std::to_array<std::string_view>(
    {"", "*/*", "text/plain", "application/x-www-form-urlencoded", "application/octet-stream"});

Error unsupported_header(std::string message, std::string_view hint) {
    return {ErrorCode::invalid, "header_unsupported", std::move(message), std::string(hint),
            Changed::no};
}

Error unsupported_type(std::string message, std::string_view hint) {
    return {ErrorCode::invalid, "media_type_unsupported", std::move(message), std::string(hint),
            Changed::no};
}

// The first element of a list header that is not the one supported; empty if there is none.
std::string other_than(const HttpRequest& request, std::string_view name,
                       std::string_view supported) {
    for (const std::string& each : elements_of(header_in(request, name).value_or(""))) {
        if (lower_case(each) != supported) return printable(each);
    }
    return {};
}

std::optional<Error> fault_in_headers(const Route& route, const HttpRequest& request,
                                      const std::vector<HeaderUse>& uses) {
    for (const Guarded& each : guarded_headers) {
        const auto value = header_in(request, lower_case(each.name));
        if (!value || std::ranges::find(uses, each.name, &HeaderUse::name) != uses.end()) continue;
        if (route.method == "GET" && each.passes_on_reads && *value != "*") continue;
        return unsupported_header(fmt::format("{} {} does not support the header {}", route.method,
                                              route.path, each.name),
                                  each.hint);
    }
    if (const auto other = other_than(request, "expect", "100-continue"); !other.empty()) {
        return unsupported_header("Expect: " + other + " is not supported", "remove the header");
    }
    constexpr std::string_view hint = "send the body uncompressed";
    if (const auto other = other_than(request, "transfer-encoding", "chunked"); !other.empty()) {
        return unsupported_header("Transfer-Encoding: " + other + " is not supported", hint);
    }
    const auto coding = other_than(request, "content-encoding", "identity");
    if (coding.empty() || request.body.empty()) return std::nullopt;
    return unsupported_type("Content-Encoding: " + coding + " is not supported", hint);
}

std::optional<Error> fault_in_type(const Route& route, const MediaType& type,
                                   const std::string& body) {
    const bool has_own_meaning = type.name.find("patch") != std::string::npos ||
                                 type.name.starts_with("application/cloudevents");
    const bool is_json = (type.has_format("json") && !has_own_meaning) ||
                         std::ranges::find(default_types, type.name) != default_types.end();
    if (!is_json && !(type.name == merge_patch_type && takes_merge_patch(route))) {
        return unsupported_type(fmt::format("{} {} does not accept Content-Type: {}", route.method,
                                            route.path, printable(type.name)),
                                takes_merge_patch(route)
                                    ? "send application/json or application/merge-patch+json"
                                    : "send application/json");
    }
    // JSON is UTF-8 whatever its label says, so the charset matters only if the body is not.
    if (type.charset.empty() || type.charset == "utf-8") return std::nullopt;
    const auto text = utf8_text(body);
    if (text) return std::nullopt;
    return unsupported_type("the charset " + printable(type.charset) + " is not supported",
                            text.error().hint);
}

// The value of the field that a header stands for.
Result<std::string> field_value(std::string_view name, const std::string& value) {
    if (name == if_none_match && value == "*") return std::string();
    std::string text = unquoted(value);
    const bool is_one_tag = text != "*" && text.find_first_of("\",") == std::string::npos;
    if (!text.empty() && (name == idempotency_key || (name == if_match && is_one_tag))) return text;
    return tl::unexpected(unsupported_header(
        fmt::format("{}: {} is not supported on a write", name, printable(value)),
        name == idempotency_key ? "send a key of 1 to 256 bytes"
                                : "send If-Match with the one ETag that a read returned, or "
                                  "If-None-Match: * to create the key"));
}

// The fields that the request has itself. With a merge patch as its body, they are in the query.
Result<Value> own_fields(const HttpRequest& request, bool is_merge_patch, bool in_query) {
    Value::Map fields;
    if (in_query) fields.insert(request.query.begin(), request.query.end());
    if (request.body.empty() && !is_merge_patch) return Value(std::move(fields));
    auto body = json_value(request.body);
    if (!body || !is_merge_patch) return body;
    if (fields.emplace("value", std::move(*body)).second) return Value(std::move(fields));
    return tl::unexpected(field_error("query_malformed", "value",
                                      "the query has a value, but the body is the merge patch",
                                      "remove it"));
}

Result<std::optional<HttpRequest>> with_fields(const HttpRequest& request,
                                               const std::vector<HeaderUse>& uses,
                                               bool is_merge_patch) {
    const bool in_query = is_merge_patch || (request.method == "DELETE" && request.body.empty());
    if (in_query && !request.repeated.empty()) {
        const std::string field = printable(*request.repeated.begin());
        return tl::unexpected(
            field_error("query_malformed", field, "the query has " + field + " twice"));
    }
    const auto own = own_fields(request, is_merge_patch, in_query);
    if (!own) return tl::unexpected(own.error());
    if (own->as<Value::Map>() == nullptr) return std::nullopt;  // the handler refuses it
    Value::Map fields = *own->as<Value::Map>();
    for (const HeaderUse& use : uses) {
        const auto value =
            field_value(use.name, header_in(request, lower_case(use.name)).value_or(""));
        if (!value) return tl::unexpected(value.error());
        Value& field = fields[std::string(use.field)];
        const bool is_unset =
            field.is_null() || (use.name == idempotency_key && field == Value(""));
        if (!is_unset && field != Value(*value)) {
            return tl::unexpected(unsupported_header(
                fmt::format("the header {} contradicts {}, which is {}", use.name, use.field,
                            shortened(json_text(field), 100)),
                "send only one of them"));
        }
        field = *value;
    }
    HttpRequest whole = request;
    if (in_query) whole.query.clear();
    whole.body = json_text(fields);
    return whole;
}

// Whether the header lists the ETag. Only If-None-Match accepts a weak one.
bool lists_etag(const std::string& header, const std::string& version, bool accepts_weak) {
    return std::ranges::any_of(elements_of(header), [&](std::string_view tag) {
        if (accepts_weak && tag.starts_with("W/")) tag.remove_prefix(2);
        return tag == "*" || (!version.empty() && unquoted(tag) == version);
    });
}

}  // namespace

bool has_etag(const Route& route) {
    return route.method == "GET" && route.path == key_path;
}

bool takes_merge_patch(const Route& route) {
    return route.method == "PATCH" && route.path == key_path;
}

bool takes_cloud_events(const Route& route) {
    return route.method == "POST" && route.path == "/v1/events";
}

std::vector<HeaderUse> headers_of(const Route& route) {
    if (has_etag(route)) {
        return {{if_match, "", "respond with 412 unless the key has one of these ETags"},
                {if_none_match, "", "respond with 304 if the key has one of these ETags"}};
    }
    if (route.path == "/v1/events/stream" || route.path == "/v1/mail/receipts") {
        return {{last_event_id, "", "resume after this event; it replaces `after` and `from`"}};
    }
    if (route.path == "/v1/watch/output/{task}") {
        return {{last_event_id, "", "resume after this chunk; it replaces `after`"}};
    }
    std::vector<HeaderUse> uses;
    if (route.method == "GET") return uses;
    if (route.path == key_path) {
        uses = {{if_match, "if_version", "one ETag: write only if the key has this version"},
                {if_none_match, "if_version", "*: write only if the key has no value"}};
    }
    for (const auto& [path, field] : idempotent_paths) {
        if (route.path != path) continue;
        uses.push_back({idempotency_key, field, "makes the request idempotent"});
    }
    return uses;
}

Result<std::optional<HttpRequest>> translated(const Route& route, const HttpRequest& request) {
    std::vector<HeaderUse> uses = headers_of(route);
    if (auto fault = fault_in_headers(route, request, uses)) return tl::unexpected(*fault);
    if (takes_cloud_events(route) && content_mode(request) != ContentMode::none) {
        return std::nullopt;
    }
    const MediaType type = MediaType::of(header_in(request, "content-type").value_or(""));
    if (!request.body.empty()) {
        if (auto fault = fault_in_type(route, type, request.body)) return tl::unexpected(*fault);
    }
    std::erase_if(uses, [&](const HeaderUse& use) {
        return use.field.empty() || !request.headers.contains(lower_case(use.name));
    });
    const bool is_merge_patch = type.name == merge_patch_type && takes_merge_patch(route);
    if (uses.empty() && !is_merge_patch) return std::nullopt;
    return with_fields(request, uses, is_merge_patch);
}

HttpResponse conditional_response(const HttpRequest& request, const std::string& version,
                                  std::string body) {
    HttpResponse response{.body = std::move(body)};
    const auto wanted = header_in(request, "if-match");
    const auto known = header_in(request, "if-none-match");
    if (wanted && !lists_etag(*wanted, version, false)) {
        response = problem({ErrorCode::conflict, "conflict",
                            "the key does not match If-Match: " + printable(*wanted),
                            "read it without the header", Changed::no});
    } else if (known && lists_etag(*known, version, true)) {
        response = {.status = http_not_modified};
    }
    if (!version.empty()) response.headers.emplace_back("ETag", '"' + version + '"');
    return response;
}

}  // namespace starling::cli
