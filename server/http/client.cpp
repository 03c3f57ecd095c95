#include "server/http/client.hpp"

#include "server/common/json.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"
#include "server/http/remote_mesh.hpp"
#include "server/http/server.hpp"
#include "server/http/traceparent.hpp"

#include <fmt/format.h>
#include <poll.h>

#include <chrono>
#include <optional>
#include <thread>
#include <utility>

namespace starling::cli {

Result<HttpReply> HttpClient::exchange(const std::string& request,
                                       const std::function<void()>& on_sent) const {
    using Clock = HttpChannel::Clock;
    std::optional<Result<HttpReply>> answer;
    HttpChannel channel(path_);
    channel.begin(
        request, [&](const Result<HttpReply>& reply) { answer = reply; }, Clock::time_point::max());
    if (on_sent) on_sent();
    // A node may hold a write that differs from those of an earlier try of its step.
    const std::chrono::seconds held{process_step().empty() ? 0 : 11};
    auto deadline = Clock::now() + timeout_ + held;  // without the choice of a remote node
    bool may_grow = is_default_;
    while (!answer) {
        if (Clock::now() >= deadline && std::exchange(may_grow, false)) {
            deadline += grown_timeout() - timeout_;
        }
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now());
        if (left.count() <= 0) return tl::unexpected(timed_out());
        poll_once({&channel}, left);
    }
    return *answer;
}

std::chrono::milliseconds HttpClient::grown_timeout() const {
    constexpr std::chrono::milliseconds margin{500};
    const Value page = HttpClient(path_, margin).get("/v1/members").value_or(Value());
    std::int64_t farthest_us = 0;
    for (const Value& member : list_at(page, "items")) {
        farthest_us = std::max(farthest_us, number_at(member, "round_trip_us"));
    }
    const std::chrono::milliseconds round_trips{std::min<std::int64_t>(farthest_us / 100, 60'000)};
    return std::max(timeout_, round_trips + margin);
}

// Nodes hide a second event or message with the same id, but two of them could both apply a write.
HttpClient::Repeats HttpClient::repeats_of(std::string_view target, const Value& body) {
    if (target.starts_with("/v1/leases/") && !target.ends_with("/acquire")) {
        return Repeats::anywhere;
    }
    if (text_at(body, "id").empty()) return Repeats::never;
    if (target == "/v1/events" || target == "/v1/mail") return Repeats::anywhere;
    const bool writes = target == "/v1/state" || target.starts_with("/v1/marks/");
    return writes ? Repeats::if_informed : Repeats::never;
}

// A node that leaves sends its writes before it announces that.
std::optional<HttpClient> HttpClient::informed_client(const std::string& node,
                                                      const std::string& address) const {
    const auto endpoints =
        document_of(exchange(http_request_text("GET", "/v1/endpoints?max=1000", {})));
    if (!endpoints) return std::nullopt;
    for (const Value& item : list_at(*endpoints, "items")) {
        if (text_at(item, "node") == node && text_at(item, "state") == "left") return *this;
    }
    ConnectionString url = RemoteMesh::at_path(path_)->url();
    url.addresses = {address};
    const auto path = RemoteMesh::open(url.text());
    if (!path) return std::nullopt;
    RemoteMesh& first = *RemoteMesh::at_path(*path);
    if (!first.connect() || first.node() != node) return std::nullopt;
    return HttpClient(*path, timeout_);
}

Result<HttpReply> HttpClient::exchange(const std::string& request, Repeats repeats) const {
    const RemoteMesh* mesh = RemoteMesh::at_path(path_);
    if (mesh == nullptr || repeats == Repeats::never) return exchange(request);
    std::string node;
    std::string address;
    auto first = exchange(request, [&] {
        node = mesh->node();
        address = mesh->address();
    });
    if (first || first.error().name != "connection_lost") return first;
    const auto until = HttpChannel::Clock::now() + timeout_;
    for (Pauses pauses; HttpChannel::Clock::now() < until;) {
        std::this_thread::sleep_for(pauses.next());
        const auto client = repeats == Repeats::anywhere ? *this : informed_client(node, address);
        if (!client) continue;
        auto again = client->exchange(request);
        const auto document = document_of(again);
        if (document || !passes(document.error())) return again;
        const bool has_other_receiver = document.error().changed != Changed::no;
        if (repeats == Repeats::if_informed && has_other_receiver) break;
    }
    return first;
}

Error HttpClient::timed_out() const {
    return Error{ErrorCode::unknown, "timed_out",
                 fmt::format("the node at {} did not respond within {} ms", node_text(path_),
                             timeout_.count()),
                 "retry with --timeout 30s, and check that its process is not paused",
                 Changed::unknown};
}

Result<Value> HttpClient::get(std::string_view target) const {
    return document_of(exchange(http_request_text("GET", target, {}), Repeats::anywhere));
}

Result<Value> HttpClient::post(std::string_view target, const Value& body) const {
    return document_of(
        exchange(http_request_text("POST", target, json_text(body)), repeats_of(target, body)));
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
