#include "server/http/message.hpp"

#include "base/bytes.hpp"
#include "base/limits.hpp"
#include "base/memory_room.hpp"
#include "server/common/words.hpp"
#include "server/http/json_meter.hpp"
#include "server/http/traceparent.hpp"

#include <boost/asio/buffer.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/beast/http/message.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/serializer.hpp>
#include <boost/beast/http/span_body.hpp>
#include <boost/beast/http/string_body.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <functional>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

namespace http = boost::beast::http;
using boost::asio::const_buffer;

constexpr unsigned http_1_1 = 11;

template <bool IsRequest, class Content>
std::string serialized(http::message<IsRequest, Content>& message) {
    http::serializer<IsRequest, Content> serializer(message);
    std::string text;
    while (!serializer.is_done()) {
        boost::system::error_code error;
        std::size_t taken = 0;
        serializer.next(error, [&](boost::system::error_code&, const auto& buffers) {
            for (const_buffer each : boost::beast::buffers_range_ref(buffers)) {
                text.append(static_cast<const char*>(each.data()), each.size());
                taken += each.size();
            }
        });
        if (error) break;
        serializer.consume(taken);
    }
    return text;
}

Reading reading_of(const boost::system::error_code& error) {
    if (error == http::error::need_more) return Reading::more;
    if (error == http::error::header_limit) return Reading::headers_too_large;
    if (error == http::error::body_limit) return Reading::body_too_large;
    return Reading::malformed;
}

// Whether the headers in front of `input`, or what came of them, are over the limit; `before` bytes
// of them are taken already.
bool over_limit(std::size_t before, std::string_view input) {
    const std::size_t end = input.find("\r\n\r\n");
    return before + (end == std::string_view::npos ? input.size() : end + 4) > http_header_bytes;
}

// Beast 1.74 asserts that it has all five bytes when it resumes the parsing of the last chunk.
bool may_begin_last_chunk(std::string_view input) {
    return input.size() < 5 && input.starts_with('0');
}

// `headers` counts the bytes of the headers that the parser took so far.
template <class Parser>
Reading put(Parser& parser, std::size_t& headers, std::string& input) {
    if (!parser.is_header_done() && over_limit(headers, input)) return Reading::headers_too_large;
    const bool is_in_chunks = parser.is_header_done() && parser.chunked();
    if (is_in_chunks && may_begin_last_chunk(input)) return Reading::more;
    std::size_t taken = 0;
    boost::system::error_code error;
    while (!error && !parser.is_done() && taken < input.size()) {
        taken += parser.put(const_buffer(input.data() + taken, input.size() - taken), error);
    }
    input.erase(0, taken);
    headers += taken;
    if (error && error != http::error::need_more) return reading_of(error);
    if (parser.is_done()) return Reading::complete;
    // The parser does not limit the size line of a chunk or the trailer, which stay in the input.
    return input.size() > http_header_bytes ? Reading::headers_too_large : Reading::more;
}

std::string query_decoded(std::string text) {
    std::ranges::replace(text, '+', ' ');
    return percent_decoded(text);
}

// Clients that think of a proxy name the host once more: GET http://node/v1/status
std::string_view without_host(std::string_view target) {
    constexpr std::string_view scheme = "http://";
    const std::string_view front = target.substr(0, scheme.size());
    if (!boost::beast::iequals({front.data(), front.size()}, {scheme.data(), scheme.size()})) {
        return target;
    }
    const std::size_t path = target.find_first_of("/?", scheme.size());
    return path == std::string_view::npos ? "/" : target.substr(path);
}

void read_target(std::string_view target, HttpRequest& request) {
    target = without_host(target);
    const std::size_t mark = std::min(target.find('?'), target.size());
    const std::string_view query = target.substr(std::min(mark + 1, target.size()));
    request.has_plus = query.find('+') != std::string_view::npos;
    for (const std::string& pair : split(query, '&')) {
        const std::size_t equals = std::min(pair.find('='), pair.size());
        const std::string value = equals < pair.size() ? pair.substr(equals + 1) : std::string{};
        const std::string name = query_decoded(pair.substr(0, equals));
        const auto [known, is_new] = request.query.try_emplace(name);
        if (!is_new) {
            request.repeated.insert(name);
            known->second += ',';
        }
        known->second += query_decoded(value);
    }
    std::string path(target.substr(0, mark));
    if (request.query.erase("recoded") > 0) {  // see under_prefix()
        for (std::size_t at = path.find("%252"); at != std::string::npos;
             at = path.find("%252", at + 3)) {
            path.erase(at + 1, 2);
        }
    }
    request.path = percent_decoded(path);
    request.shape = percent_decoded(path, '\0');
}

bool takes_large_values(std::string_view target) {
    constexpr auto paths =
        std::to_array<std::string_view>({"/v1/state", "/v1/events", "/v1/mail", "/v1/tasks",
                                         "/v1/ask", "/v1/ask-all", "/v1/bids", "/v1/import"});
    constexpr auto actions = std::to_array<std::string_view>(
        {"/finish", "/step", "/save", "/wait", "/await", "/suspend"});
    const std::string_view path = without_host(target.substr(0, target.find('?')));
    const auto is_action = [path](std::string_view action) { return path.ends_with(action); };
    return path.starts_with("/v1/state/") || std::ranges::any_of(actions, is_action) ||
           std::ranges::find(paths, path) != paths.end();
}

bool takes_batch(std::string_view target) {
    const std::string_view path = without_host(target.substr(0, target.find('?')));
    return path == "/v1/state" || path == "/v1/import";
}

// Only the data of a CloudEvent in binary mode may be something else.
bool is_json_body(const http::request_header<>& head) {
    return head.find("ce-specversion") == head.end() ||
           head[http::field::content_type].find("json") != boost::beast::string_view::npos;
}

// Beast takes a request with an unknown coding for one without a body, and would then read that
// body as the next request (RFC 9112, section 6.3).
bool has_known_framing(const http::request_header<>& head) {
    const std::size_t codings = head.count(http::field::transfer_encoding);
    return codings == 0 || (codings == 1 && head.version() >= http_1_1 &&
                            boost::beast::iequals(head[http::field::transfer_encoding], "chunked"));
}

// A header that a client sends twice stands here once, with a comma between.
template <class Headers>
void read_headers(const Headers& fields, HttpRequest& request) {
    for (const auto& field : fields) {
        std::string name(field.name_string());
        for (char& letter : name) {
            if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
        }
        std::string& value = request.headers[std::move(name)];
        if (!value.empty()) value += ", ";
        value += std::string_view(field.value().data(), field.value().size());
    }
}

}  // namespace

struct RequestReader::Parser : http::request_parser<http::string_body> {
    Parser() {
        header_limit(static_cast<std::uint32_t>(http_header_bytes));
        body_limit(http_result_bytes);
        eager(true);
        on_chunk_header(on_chunk);
    }

    // Most requests have a lower limit than the parser, which has to know it before it reads them.
    [[nodiscard]] bool is_too_large() const {
        const auto target = get().target();
        return length() > http_body_bytes && !takes_large_values({target.data(), target.size()});
    }

    [[nodiscard]] std::uint64_t length() const {
        return std::max<std::uint64_t>(content_length().value_or(0),
                                       discarded + get().body().size());
    }

    void measure_body() {
        if (length() <= limits::value_bytes) return;
        std::string& body = get().body();
        const auto target = get().target();
        if (!meter) meter.emplace(takes_batch({target.data(), target.size()}));
        if (is_json_body(get())) meter->feed(std::string_view(body).substr(measured));
        if (is_discarding) discarded += std::exchange(body, {}).size();
        measured = body.size();
    }

    std::optional<JsonMeter> meter;  // of a large body
    std::size_t measured = 0;
    std::uint64_t discarded = 0;
    bool is_discarding = false;
    std::size_t headers = 0;
    // The parser adds the fields of a trailer to the headers, which RFC 9110 forbids.
    std::optional<http::request_header<>> head_without_trailer;
    std::function<void(std::uint64_t, boost::beast::string_view, boost::system::error_code&)>
        on_chunk = [this](std::uint64_t size, auto, auto&) {
            if (size == 0) head_without_trailer = get().base();
        };
};

RequestReader::RequestReader() : parser_(std::make_unique<Parser>()) {}

RequestReader::RequestReader(RequestReader&&) noexcept = default;
RequestReader& RequestReader::operator=(RequestReader&&) noexcept = default;
RequestReader::~RequestReader() = default;

Reading RequestReader::feed(std::string& input) {
    const Reading reading = put(*parser_, parser_->headers, input);
    const bool is_read = reading == Reading::more || reading == Reading::complete;
    if (!is_read || !parser_->is_header_done()) return reading;
    if (!has_known_framing(parser_->head_without_trailer ? *parser_->head_without_trailer
                                                         : parser_->get().base())) {
        return Reading::malformed;
    }
    if (parser_->is_too_large()) return Reading::body_too_large;
    parser_->measure_body();
    return parser_->meter && parser_->meter->is_too_long() ? Reading::value_too_long : reading;
}

// Items take memory only when the whole body is parsed.
std::uint64_t RequestReader::cost() const {
    if (!parser_->meter) return 0;
    return transfer_cost(parser_->length(), parser_->is_done() ? parser_->meter->items() : 0);
}

std::size_t RequestReader::body_bytes() const {
    return parser_->get().body().size();
}

void RequestReader::discard_body() {
    parser_->is_discarding = true;
}

bool RequestReader::is_asked_to_go_ahead(const std::string& input) const {
    if (!parser_->is_header_done() || parser_->is_done()) return false;
    const auto& head = parser_->get();
    return head.version() == http_1_1 && input.empty() && head.body().empty() &&
           parser_->discarded == 0 &&
           boost::beast::iequals(head[http::field::expect], "100-continue");
}

HttpRequest RequestReader::take() {
    auto message = parser_->release();
    if (parser_->head_without_trailer) message.base() = std::move(*parser_->head_without_trailer);
    parser_ = std::make_unique<Parser>();
    HttpRequest request;
    request.method = std::string(message.method_string());
    read_target({message.target().data(), message.target().size()}, request);
    request.body = std::move(message.body());
    read_headers(message, request);
    request.from_web_page = message.find(http::field::origin) != message.end();
    request.keep_alive = message.version() >= http_1_1 && message.keep_alive();
    return request;
}

struct ResponseReader::Parser : http::response_parser<http::string_body> {
    Parser() {
        header_limit(static_cast<std::uint32_t>(http_header_bytes));
        body_limit(http_answer_bytes);
        eager(true);
    }

    std::size_t headers = 0;
};

ResponseReader::ResponseReader() : parser_(std::make_unique<Parser>()) {}

ResponseReader::~ResponseReader() = default;

Reading ResponseReader::feed(std::string& input) {
    return put(*parser_, parser_->headers, input);
}

Reading ResponseReader::end() {
    if (!parser_->got_some()) return Reading::malformed;
    boost::system::error_code error;
    if (!parser_->is_done()) parser_->put_eof(error);
    return error || !parser_->is_done() ? Reading::malformed : Reading::complete;
}

bool ResponseReader::has_head() const {
    return parser_->is_header_done();
}

bool ResponseReader::keeps_alive() const {
    return has_head() && parser_->keep_alive();
}

unsigned ResponseReader::status() const {
    return has_head() ? parser_->get().result_int() : 0;
}

// The limit starts again, because a stream may carry any number of bytes over time.
std::string ResponseReader::take_body() {
    parser_->body_limit(http_answer_bytes);
    return std::exchange(parser_->get().body(), {});
}

std::string http_text(const HttpResponse& response, Connection connection, Body body) {
    const bool is_usual = response.status == static_cast<unsigned>(http::status::ok) &&
                          response.headers.empty() && connection == Connection::keep;
    if (is_usual && body != Body::none) {  // the serializer is several times slower
        const bool is_long = response.body.size() > http_read_bytes;  // fmt would copy it twice
        std::string text = fmt::format(
            "HTTP/1.1 200 OK\r\nContent-Type: {}\r\nCache-Control: no-store\r\n"
            "Content-Length: {}\r\n\r\n{}",
            response.type, response.body.size(), is_long ? std::string_view() : response.body);
        if (is_long) text += response.body;
        return text;
    }
    http::response<http::span_body<const char>> message(static_cast<http::status>(response.status),
                                                        http_1_1);
    const bool has_content = message.result() != http::status::no_content &&
                             message.result() != http::status::not_modified;
    if (has_content) message.set(http::field::content_type, response.type);
    message.set(http::field::cache_control, "no-store");
    for (const auto& [name, value] : response.headers) message.set(name, value);
    message.keep_alive(connection == Connection::keep);
    message.body() = {response.body.data(), response.body.size()};
    if (has_content) message.prepare_payload();  // RFC 9110 forbids a length of 0 in the others
    std::string text = serialized(message);
    if (body == Body::none) text.resize(text.size() - response.body.size());
    return text;
}

// Without X-Accel-Buffering, nginx holds events back until its buffer is full.
std::string http_stream_head(Connection connection) {
    return fmt::format(
        "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nCache-Control: no-store\r\n"
        "X-Accel-Buffering: no\r\n{}\r\n\r\n",
        connection == Connection::keep ? "Transfer-Encoding: chunked" : "Connection: close");
}

std::string http_chunk(std::string_view text) {
    return fmt::format("{:x}\r\n{}\r\n", text.size(), text);
}

std::string http_event(std::string_view name, std::string_view text, std::string_view id) {
    constexpr std::size_t field_names_bytes = 32;
    std::string event;
    event.reserve(field_names_bytes + name.size() + text.size() + id.size());
    event.append("event: ").append(name).append("\n");
    while (true) {  // a line feed would end the field
        const std::size_t end = text.find('\n');
        event.append("data: ").append(text.substr(0, end)).append("\n");
        if (end == std::string_view::npos) break;
        text.remove_prefix(end + 1);
    }
    if (!id.empty()) event += "id: " + std::string(id) + "\n";
    return std::move(event) + "\n";
}

std::string http_request_text(std::string_view method, std::string_view target,
                              std::string_view body) {
    http::request<http::string_body> message(http::verb::get, {target.data(), target.size()},
                                             http_1_1);
    message.method_string({method.data(), method.size()});
    message.set(http::field::host, "localhost");
    if (!process_traceparent().empty()) message.set("traceparent", process_traceparent());
    if (!process_step().empty()) message.set("Starling-Step", percent_encoded(process_step()));
    if (!process_acts().empty()) message.set("Starling-Act", process_acts());
    if (!body.empty()) message.set(http::field::content_type, "application/json");
    message.body() = std::string(body);
    message.prepare_payload();
    return serialized(message);
}

std::string under_prefix(std::string_view prefix, std::string_view request) {
    std::string text(request);
    if (prefix.empty()) return text;
    const std::size_t begin = text.find(' ') + 1;
    const std::size_t end = text.find_first_of("? ", begin);
    std::string path = text.substr(begin, end - begin);
    for (std::size_t at = path.find("/."); at != std::string::npos; at = path.find("/.", at)) {
        path.replace(at + 1, 1, "%2E");  // the proxy would resolve the names . and ..
    }
    for (std::size_t at = path.find("%2"); at != std::string::npos; at = path.find("%2", at + 3)) {
        path.insert(at + 1, "25");
    }
    if (path.size() > end - begin) {
        path += "?recoded=true";
        if (text[end] == '?') text[end] = '&';
    }
    return text.replace(begin, end - begin, std::string(prefix) + path);
}

std::string step_header_in(const HttpRequest& request) {
    const auto found = request.headers.find("starling-step");
    if (found == request.headers.end()) return {};
    std::string context = percent_decoded(found->second);
    const auto code = request.headers.find("starling-code");
    const std::size_t border = context.find(';', context.find(';') + 1);
    if (code != request.headers.end() && !code->second.empty() && border != std::string::npos)
        context.insert(border, ',' + code->second);
    return context;
}

std::string percent_encoded(std::string_view text) {
    constexpr std::string_view kept = "-._~:";
    std::string encoded;
    for (const char letter : text) {
        const auto byte = static_cast<unsigned char>(letter);
        const bool plain = (byte >= '0' && byte <= '9') || (byte >= 'a' && byte <= 'z') ||
                           (byte >= 'A' && byte <= 'Z') ||
                           kept.find(letter) != std::string_view::npos;
        if (plain)
            encoded += letter;
        else
            encoded += fmt::format("%{:02X}", byte);
    }
    return encoded;
}

}  // namespace starling::cli
