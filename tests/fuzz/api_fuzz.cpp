// The protocols above HTTP framing: headers, CloudEvents, cursors, bids, and MCP and ACP messages.
// Also HTTP responses, which the command line reads. No check runs a route's handler.
#include "base/assert.hpp"
#include "cli/acp/lenient_json.hpp"
#include "cli/acp/turn.hpp"
#include "cli/mcp/protocol.hpp"
#include "server/http/headers.hpp"
#include "server/http/message.hpp"
#include "server/http/traceparent.hpp"
#include "server/routes/events/cloud_events.hpp"
#include "server/routes/events/portable_cursor.hpp"
#include "server/routes/requests/request_headers.hpp"
#include "server/routes/routes.hpp"
#include "server/routes/tasks/bids.hpp"
#include "tests/fuzz/parsers.hpp"

#include <string>

namespace starling::fuzz {
namespace {

// The head of a request, an empty line and the body. Lines end with LF, and Content-Length is added
// here, so that a mutation can change the length of the body.
void check_request(std::string_view text) {
    std::string bytes;
    for (auto line = take_line(text); !line.empty(); line = take_line(text)) {
        bytes.append(line).append("\r\n");
    }
    bytes.append("Content-Length: " + std::to_string(text.size()) + "\r\n\r\n").append(text);
    cli::RequestReader reader;
    if (reader.feed(bytes) != cli::Reading::complete) return;
    const cli::HttpRequest request = reader.take();
    if (const cli::Route* route = cli::route_of(cli::routes(), request)) {
        ignore(cli::translated(*route, request));
    }
    ignore(cli::conditional_response(request, "7", "{}"));
    if (cli::content_mode(request) != cli::ContentMode::none) ignore(cli::publications_in(request));
}

void check_response(std::string_view text) {
    std::string bytes(text);
    cli::ResponseReader reader;
    if (reader.feed(bytes) == cli::Reading::more) ignore(reader.end());
    ignore(reader.status(), reader.take_body());
}

void check_header_value(std::string_view text) {
    ignore(cli::unquoted(text), cli::MediaType::of(text).has_format("json"));
    for (const std::string& element : cli::elements_of(text)) STARLING_ASSERT(!element.empty());
}

void check_traceparent(std::string_view text) {
    const std::string valid = cli::valid_traceparent(text);
    STARLING_ASSERT(cli::valid_traceparent(valid) == valid);
}

void check_cursor(std::string_view text) {
    EventQuery query;
    query.after = text;
    query.since_ms = 1;  // without it, an empty cursor reads the clock
    const cli::PortableCursor cursor("0123456789abcdef", query);
    cursor.apply_to(query);
    ignore(cursor.text());
}

void check_bid(std::string_view text) {
    ignore(Value::from_json(text).and_then(cli::bid_from));
}

void check_mcp_message(std::string_view text) {
    const cli::McpMessage message = cli::read_message(text);
    if (message.kind == cli::McpMessage::broken) {
        STARLING_ASSERT(cli::error_code_of(message.refusal).has_value());
    }
    ignore(cli::agreed_version(cli::version_in(message)), cli::client_in(message));
}

// The output of a coding agent, one message on each line.
void check_acp_turn(std::string_view text) {
    cli::AcpTurn turn({.prompt = "hello", .folder = "/", .allow = cli::AcpTurn::Allow::tools});
    ignore(turn.begin());
    while (!text.empty()) {
        const std::string_view line = take_line(text);
        ignore(cli::lenient_json(line));
        const bool has_ended = turn.end().has_value();
        const cli::AcpTurn::Lines replies = turn.take(line);
        STARLING_ASSERT(!has_ended || replies.empty());
    }
}

}  // namespace
}  // namespace starling::fuzz

STARLING_FUZZ_PARSERS({'q', check_request}, {'r', check_response}, {'h', check_header_value},
                      {'t', check_traceparent}, {'c', check_cursor}, {'b', check_bid},
                      {'m', check_mcp_message}, {'a', check_acp_turn})
