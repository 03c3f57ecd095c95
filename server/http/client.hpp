// Requests to a node over its Unix socket or TLS (remote_mesh.hpp);
// blocking, with one deadline for each.
//
// A node that is not there is an error within milliseconds: node_unreachable with path and cause.
// If a remote node goes during a request, the request is repeated where that has no second effect.
// Not thread safe.
#pragma once

#include "server/http/channel.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace starling::cli {

class HttpClient {
public:
    // Like the node's own, a default timeout grows to ten of the node's longest round trips.
    HttpClient(std::string socket_path, std::chrono::milliseconds timeout, bool is_default = false)
        : path_(std::move(socket_path)), timeout_(timeout), is_default_(is_default) {}

    // The document of a 2xx answer, or the error that the node sent, or why there is no answer.
    [[nodiscard]] Result<Value> get(std::string_view target) const;
    [[nodiscard]] Result<Value> post(std::string_view target, const Value& body) const;

    [[nodiscard]] Result<Value> remove(std::string_view target, const Value& body) const;

    // The body of a 2xx answer that is no JSON.
    [[nodiscard]] Result<std::string> text(std::string_view target) const;

    // The status of GET; what the body says is ignored.
    [[nodiscard]] Result<unsigned> probe(std::string_view target) const;

    // Hands every event of a stream to `take`, its name and text, until it returns false or the
    // descriptor `stop` is readable; an error when the stream ends.  No deadline once it began.
    // With a `body` the request is a POST.
    using Take = std::function<bool(std::string_view event, const Value& document)>;
    [[nodiscard]] Result<void> stream(std::string_view target, const Take& take, int stop = -1,
                                      const Value& body = {}) const;

    [[nodiscard]] const std::string& path() const { return path_; }

private:
    // Which node may get a request again: none, one that knows the first attempt, or any.
    enum class Repeats : std::uint8_t { never, if_informed, anywhere };

    [[nodiscard]] static Repeats repeats_of(std::string_view target, const Value& body);
    [[nodiscard]] Result<HttpReply> exchange(const std::string& request, Repeats repeats) const;
    // Returns nothing while no node is known to have what that node has stored.
    [[nodiscard]] std::optional<HttpClient> informed_client(const std::string& node,
                                                            const std::string& address) const;
    // `on_sent` runs when the node has been chosen.
    [[nodiscard]] Result<HttpReply> exchange(const std::string& request,
                                             const std::function<void()>& on_sent = {}) const;
    [[nodiscard]] Error timed_out() const;
    [[nodiscard]] std::chrono::milliseconds grown_timeout() const;

    std::string path_;
    std::chrono::milliseconds timeout_;
    bool is_default_;
};

}  // namespace starling::cli
