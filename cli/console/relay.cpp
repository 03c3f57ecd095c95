#include "cli/console/relay.hpp"

#include "server/common/descriptor.hpp"
#include "server/console/page.hpp"
#include "server/http/headers.hpp"
#include "server/http/server.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>

namespace starling::cli {
namespace {

constexpr auto relayed_headers = std::to_array<std::string_view>(
    {"idempotency-key", "if-match", "if-none-match", "last-event-id", "traceparent", "tracestate"});

// Encodes the parsed path and query, so that the node chooses the route that the gateway checked.
std::string relayed_target(const HttpRequest& request) {
    std::string target;
    for (std::size_t i = 0; i < request.path.size(); ++i) {
        target += request.shape[i] == '/' ? "/" : percent_encoded(request.path.substr(i, 1));
    }
    char separator = '?';
    for (const auto& [name, value] : request.query) {
        target += fmt::format("{}{}={}", separator, percent_encoded(name), percent_encoded(value));
        separator = '&';
    }
    return target;
}

std::string lost_node_response() {
    const Error lost{
        ErrorCode::unknown, "connection_lost", "the node closed the connection before it responded",
        "send the request again; the console continues at another node", Changed::unknown};
    return http_text(with_console_headers(problem(lost)), Connection::close);
}

// A browser sends nothing after its request, so its bytes are dropped.
bool has_browser_left(int socket) {
    std::array<char, 4096> ignored{};
    const auto count = ::recv(socket, ignored.data(), ignored.size(), 0);
    return count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR);
}

}  // namespace

std::string relayed_request(const HttpRequest& request, std::string_view more_headers) {
    std::string headers = "Connection: close\r\n" + std::string(more_headers);
    for (const std::string_view name : relayed_headers) {
        const auto value = header_in(request, name);
        if (value) headers += fmt::format("{}: {}\r\n", name, *value);
    }
    std::string text = http_request_text(request.method, relayed_target(request), request.body);
    text.insert(text.find("\r\n\r\n") + 2, headers);
    return text;
}

void Relay::add_polled(std::deque<Polled>& polled) {
    const auto events = [](bool writes) {
        return static_cast<short>(writes ? POLLIN | POLLOUT : POLLIN);
    };
    polled.emplace_back(browser_.get(), events(!output_.empty()), [this] { on_browser_ready(); });
    if (!node_.is_open() || !output_.empty()) return;  // I2
    polled.emplace_back(node_.fd(), events(node_.has_output()), [this] { on_node_ready(); });
}

void Relay::on_node_ready() {
    if (is_done()) return;
    static_cast<void>(node_.flush());  // a node that refuses early has responded nevertheless
    const Wire::State state = node_.fill();
    take_response();
    if (state == Wire::State::lost) {
        node_.close();
        if (!has_status_line_) output_ = lost_node_response();  // I1
    }
    on_browser_ready();
}

void Relay::take_response() {
    std::string& input = node_.input();
    if (!has_status_line_) {
        const std::size_t end = input.find("\r\n");
        if (end == std::string::npos) return;
        has_status_line_ = true;
        for (const auto& [name, value] : console_headers) {
            input.insert(end, fmt::format("\r\n{}: {}", name, value));
        }
    }
    output_ += input;
    input.clear();
}

void Relay::on_browser_ready() {
    if (is_done()) return;
    const auto sent = send_some(browser_.get(), output_);
    if (sent) output_.erase(0, *sent);
    const bool is_complete = output_.empty() && !node_.is_open();
    if (!sent || has_browser_left(browser_.get()) || is_complete) browser_ = Descriptor();
}

}  // namespace starling::cli
