// HTTP/1.1 messages, read from bytes and written as bytes; no sockets here.
//
//   bytes ──feed──> RequestReader ──complete──> HttpRequest ──handler──> HttpResponse
//   bytes <──────────────────────── http_text ──────────────────────────────┘
//
// Invariants:
//   I1  A reader never holds more than its limits: 16 KiB of headers, 1 MiB of a request's body; of
//       one with a large value http_result_bytes, as JSON may take six bytes for one.
//   I2  Hostile bytes end in a Reading that says why; nothing of such a message is handed out.
//   I3  A body with a value that is far too long ends as soon as that shows (json_meter.hpp).
//
// Not thread safe.
#pragma once

#include <starling/value.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::cli {

inline constexpr std::size_t http_header_bytes = 16 * 1024;
inline constexpr std::size_t http_body_bytes = 1024 * 1024;
inline constexpr std::size_t http_result_bytes = 97 * 1024 * 1024;
inline constexpr std::size_t http_answer_bytes = 128 * 1024 * 1024;  // read by a client
inline constexpr std::size_t http_read_bytes = 64 * 1024;            // at once, by a client

inline constexpr unsigned http_ok = 200;
inline constexpr unsigned http_precondition_failed = 412;

struct HttpRequest {
    std::string method = "GET";
    std::string path;     // percent-decoded, without the query
    std::string shape{};  // the same with a NUL for each %2F: such a slash belongs to a name
    std::map<std::string, std::string, std::less<>> query{};  // percent-decoded
    std::set<std::string, std::less<>> repeated{};  // names in it that stand there again: their
                                                    // values have commas between them
    std::string body{};
    std::map<std::string, std::string, std::less<>> headers{};  // names in lower case
    bool from_web_page = false;                                 // has an Origin header
    bool has_plus = false;  // the query has one, which stands for a space
    bool keep_alive = true;
    bool is_from_port = false;            // it came over TCP: whoever handles it judges who asks
    bool is_remote = false;               // that port is the one with TLS
    std::optional<Result<Value>> json{};  // of `body`, if it has been parsed
    std::shared_ptr<void> claim{};        // of the memory for a large body, while it is handled
};

struct HttpResponse {
    unsigned status = 200;
    std::string type = "application/json";
    std::string body{};
    std::vector<std::pair<std::string, std::string>> headers{};
};

enum class Connection : std::uint8_t { keep, close };

// What answers HEAD has no body, and the headers that GET would get.
enum class Body : std::uint8_t { whole, none };

[[nodiscard]] std::string http_text(const HttpResponse& response, Connection connection,
                                    Body body = Body::whole);

// To who asks before it sends a body: Expect: 100-continue.
inline constexpr std::string_view http_go_ahead = "HTTP/1.1 100 Continue\r\n\r\n";

// The head of a text/event-stream. One that keeps its connection is sent in chunks.
[[nodiscard]] std::string http_stream_head(Connection connection = Connection::close);

// An empty chunk ends the response.
[[nodiscard]] std::string http_chunk(std::string_view text);

// One server-sent event.
[[nodiscard]] std::string http_event(std::string_view name, std::string_view text,
                                     std::string_view id = {});

// A comment line. No blank line follows it, because a client could take that for an empty event.
inline constexpr std::string_view http_heartbeat = ":\n";

// A request of ours; `target` is a path with an encoded query.
[[nodiscard]] std::string http_request_text(std::string_view method, std::string_view target,
                                            std::string_view body);

// The request for a proxy that removes `prefix` from its path. Such a proxy decodes %2F and merges
// slashes, which would name another key. So %20 to %2F, among them the percent sign, are encoded a
// second time, and the parameter `recoded` tells the RequestReader to undo that.
[[nodiscard]] std::string under_prefix(std::string_view prefix, std::string_view request);

// For a name in a path or a value in a query; slashes are encoded, too.
[[nodiscard]] std::string percent_encoded(std::string_view text);

// The decoded header Starling-Step, or an empty string.
[[nodiscard]] std::string step_header_in(const HttpRequest& request);

enum class Reading : std::uint8_t {
    more,
    complete,
    malformed,
    headers_too_large,
    body_too_large,
    value_too_long
};

class RequestReader {
public:
    RequestReader();
    RequestReader(RequestReader&&) noexcept;
    RequestReader& operator=(RequestReader&&) noexcept;
    ~RequestReader();

    // Takes what it can from the front of `input`; bytes behind a complete request stay.
    [[nodiscard]] Reading feed(std::string& input);

    // After Reading::more: the client waits for http_go_ahead.
    [[nodiscard]] bool is_asked_to_go_ahead(const std::string& input) const;

    // The memory that handling this request takes, as far as that is known. 0: it is small.
    [[nodiscard]] std::uint64_t cost() const;

    [[nodiscard]] std::size_t body_bytes() const;

    // From now on the body is only measured, and not kept.
    void discard_body();

    // The complete request; the reader begins anew.
    [[nodiscard]] HttpRequest take();

private:
    struct Parser;
    std::unique_ptr<Parser> parser_;
};

class ResponseReader {
public:
    ResponseReader();
    ~ResponseReader();
    ResponseReader(const ResponseReader&) = delete;
    ResponseReader& operator=(const ResponseReader&) = delete;

    [[nodiscard]] Reading feed(std::string& input);

    // The connection ended: `complete` when that ends the message.
    [[nodiscard]] Reading end();

    [[nodiscard]] bool has_head() const;
    [[nodiscard]] bool keeps_alive() const;
    [[nodiscard]] unsigned status() const;  // 0 before the head
    [[nodiscard]] std::string take_body();  // what came since the last call

private:
    struct Parser;
    std::unique_ptr<Parser> parser_;
};

}  // namespace starling::cli
