#include "cli/client/retry_options.hpp"

#include "base/durations.hpp"
#include "base/limits.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <string>

namespace starling::cli {

Result<void> add_backoff(const Invocation& call, Value::Map& body) {
    if (!call.has("backoff")) return {};
    const std::string text = call.text("backoff");
    const auto dots = text.find("..");
    const auto least = parse_duration(text.substr(0, dots));
    const auto most = dots == std::string::npos ? least : parse_duration(text.substr(dots + 2));
    if (!least || !most || *most < *least) {
        return failure(ErrorCode::invalid, "bad_option",
                       "--backoff: must be two durations such as 1s..5m",
                       fmt::format("starling help {}", call.command->name));
    }
    body["backoff_min_ms"] = std::int64_t{least->count()};
    if (dots != std::string::npos) body["backoff_max_ms"] = std::int64_t{most->count()};
    return {};
}

Result<void> add_retries(const Invocation& call, Value::Map& body) {
    if (call.has("attempts")) {
        const auto attempts = call.number("attempts", 1, limits::task_failures);
        if (!attempts) return tl::unexpected(attempts.error());
        body["attempts"] = static_cast<std::int64_t>(*attempts);
    }
    if (call.has("retry-for")) {
        const auto time = parse_duration(call.text("retry-for"));
        if (!time || time->count() <= 0) {
            return failure(ErrorCode::invalid, "bad_option",
                           "--retry-for: must be a positive duration such as 10m",
                           fmt::format("starling help {}", call.command->name));
        }
        body["retry_for_ms"] = std::int64_t{time->count()};
    }
    return add_backoff(call, body);
}

}  // namespace starling::cli
