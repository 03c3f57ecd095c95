#include "server/http/client.hpp"

#include "server/common/json.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"
#include "server/http/server.hpp"

#include <fmt/format.h>
#include <poll.h>

#include <chrono>
#include <optional>

namespace starling::cli {

Result<HttpReply> HttpClient::exchange(const std::string& request) const {
    using Clock = HttpChannel::Clock;
    std::optional<Result<HttpReply>> answer;
    HttpChannel channel(path_);
    channel.begin(
        request, [&](const Result<HttpReply>& reply) { answer = reply; }, Clock::time_point::max());
    const auto deadline = Clock::now() + timeout_;  // the choice of a remote node does not count
    while (!answer) {
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now());
        if (left.count() <= 0) return tl::unexpected(timed_out());
        poll_once({&channel}, left);
    }
    return *answer;
}

Error HttpClient::timed_out() const {
    return Error{ErrorCode::unknown, "timed_out",
                 fmt::format("the node at {} did not respond within {} ms", node_text(path_),
                             timeout_.count()),
                 "retry with --timeout 30s, and check that its process is not paused",
                 Changed::unknown};
}

Result<Value> HttpClient::get(std::string_view target) const {
    return document_of(exchange(http_request_text("GET", target, {})));
}

Result<Value> HttpClient::post(std::string_view target, const Value& body) const {
    return document_of(exchange(http_request_text("POST", target, json_text(body))));
}

Result<Value> HttpClient::remove(std::string_view target, const Value& body) const {
    return document_of(exchange(http_request_text("DELETE", target, json_text(body))));
}

Result<std::string> HttpClient::text(std::string_view target) const {
    auto answer = exchange(http_request_text("GET", target, {}));
    if (!answer) return tl::unexpected(answer.error());
    if (answer->status != http_ok) return tl::unexpected(error_of_problem(answer->body));
    return std::move(answer->body);
}

Result<unsigned> HttpClient::probe(std::string_view target) const {
    const auto answer = exchange(http_request_text("GET", target, {}));
    if (!answer) return tl::unexpected(answer.error());
    return answer->status;
}

Result<void> HttpClient::stream(std::string_view target, const Take& take, int stop,
                                const Value& body) const {
    Result<void> end;
    LastingStream stream(path_, std::string(target), timeout_, LastingStream::Lasts::once,
                         {.take =
                              [&](std::string_view event, const Value& document) {
                                  if (!take(event, document)) stream.close();
                              },
                          .ended = [&](const Error& why) { end = tl::unexpected(why); }});
    Polled stopped(stop, POLLIN, [&] { stream.close(); });
    if (!body.is_null()) stream.set_body(json_text(body));
    stream.open();
    while (!stream.is_closed()) poll_streams({&stream}, {&stopped});
    return end;
}

}  // namespace starling::cli
