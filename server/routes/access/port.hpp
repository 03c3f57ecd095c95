// The node's port for programs that cannot use a Unix socket: off by default, of this machine
// alone, and only for who has the token.
//
//   Authorization: Bearer TOKEN ──is the one in DIR/http.token──> the routes
//                                 └── no, or the page of a browser ──> refused
//
// Invariants:
//   I1  The token is made at random if there is none at the start, and its file has mode 0600.
//   I2  How long a comparison takes tells nothing about the token.
//
// Thread safe: pure but for the file.
#pragma once

#include "server/http/message.hpp"
#include <starling/error.hpp>

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace starling::cli {

[[nodiscard]] std::string token_path(const std::string& directory);

// That of this data directory, made when it is missing.  Errors of reading and writing a file.
[[nodiscard]] Result<std::string> port_token(const std::string& directory);

// The token that a file holds now. While the file is missing, invalid or open to other users, there
// is none, so that a failed rotation does not leave the old token valid. Not thread safe.
class TokenFile {
public:
    using Warn = std::function<void(const std::string& message)>;

    TokenFile(std::string path, Warn warn) : path_(std::move(path)), warn_(std::move(warn)) {}

    // Reads the file once a second, and at once if the request may have a newer token.
    [[nodiscard]] const std::string& token_for(const HttpRequest& request);

private:
    std::string path_;
    Warn warn_;
    std::string token_;
    bool has_warned_ = false;
    std::chrono::steady_clock::time_point stale_at_{};
};

// The token in the header Authorization; empty if there is none.
[[nodiscard]] std::string_view bearer_token(const HttpRequest& request);

[[nodiscard]] Error origin_refusal();

// Whether the request has `Authorization: Bearer TOKEN`. An empty token matches no request.
[[nodiscard]] bool has_bearer_token(const HttpRequest& request, const std::string& token);

// Why a request on the port is not heard: origin_refused, token_refused.
[[nodiscard]] std::optional<Error> refusal_on_port(const HttpRequest& request,
                                                   const std::string& token);

}  // namespace starling::cli
