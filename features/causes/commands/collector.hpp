// Sends spans to an OpenTelemetry collector, with OTLP over HTTP or HTTPS.
//
// Not thread safe.
#pragma once

#include <starling/error.hpp>

#include <chrono>
#include <string>
#include <string_view>

namespace starling::cli {

struct Collector {
    bool has_tls = false;
    std::string host{};
    std::string address{};  // HOST:PORT
    std::string path{};     // /v1/traces unless the URL has another, and the URL's query

    // Error: bad_option.
    [[nodiscard]] static Result<Collector> at_url(std::string_view url);

    // Blocks until the collector has accepted all spans. Error: collector_failed.
    [[nodiscard]] Result<void> send(const std::string& otlp_json,
                                    std::chrono::milliseconds timeout) const;
};

}  // namespace starling::cli
