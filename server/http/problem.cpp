// Errors as application/problem+json, and back.
#include "server/common/catalogue.hpp"
#include "server/common/json.hpp"
#include "server/http/server.hpp"

namespace starling::cli {
namespace {

unsigned status_of(const Error& error) {
    if (error.name == "route_unknown") return 404;
    if (error.name == "method_not_allowed") return 405;
    if (error.name == "body_too_large") return 413;
    if (error.name == "media_type_unsupported") return 415;
    if (error.name == "token_refused") return 401;
    if (error.name == "token_expired" || error.name == "token_revoked") return 401;
    if (error.name == "origin_refused") return 403;
    if (error.name == "scope_missing" || error.name == "agent_mismatch") return 403;
    if (error.name == "timed_out") return 504;
    switch (error.code) {
        case ErrorCode::invalid:
            return 400;
        case ErrorCode::not_found:
            return 404;
        case ErrorCode::conflict:
            return 412;
        case ErrorCode::no_quorum:
        case ErrorCode::overloaded:
            return 503;
        case ErrorCode::unknown:
            return 504;
        case ErrorCode::would_deadlock:
        case ErrorCode::failed:
            return 500;
    }
    return 500;
}

}  // namespace

HttpResponse problem(const Error& error) {
    return {status_of(error), "application/problem+json", json_text(document_of(error)), {}};
}

Error error_of_problem(std::string_view body) {
    const auto document = json_value(body);
    if (!document || text_at(*document, "name").empty()) {
        return Error{ErrorCode::failed, "answer_malformed",
                     "the response is not from a Starling node", "", Changed::no};
    }
    Error error{ErrorCode::failed,
                text_at(*document, "name"),
                text_at(*document, "message"),
                text_at(*document, "hint"),
                Changed::no,
                text_at(*document, "agent"),
                text_at(*document, "rule")};
    error.code = entry_of(error).kind;  // the document has only the name
    error.field = text_at(*document, "field");
    const std::string changed = text_at(*document, "changed");
    if (changed == "yes") error.changed = Changed::yes;
    if (changed == "unknown") error.changed = Changed::unknown;
    for (const Value& task : list_at(*document, "cycle")) {
        if (const auto* id = task.as<std::string>()) error.cycle.push_back(*id);
    }
    return error;
}

}  // namespace starling::cli
