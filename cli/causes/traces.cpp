#include "cli/causes/traces.hpp"

#include "server/common/json.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/http/traceparent.hpp"

#include <fmt/format.h>

namespace starling::cli {

std::string traceparent_variable(const Value& delivery) {
    std::string parent = valid_traceparent(text_at(delivery, "traceparent"));
    const auto under = [](const std::string& trace) {
        return valid_traceparent(fmt::format("00-{}-{:.16}-01", trace, random_name()));
    };
    // The delivery names no step if it comes from a node of an earlier release.
    if (parent.empty()) parent = under(text_at(delivery, "trace"));
    return "TRACEPARENT=" + (parent.empty() ? under(random_name()) : parent);
}

std::string traceparent_variable() {
    return "TRACEPARENT=" + process_traceparent();
}

Result<Value> begin_process_trace(const HttpClient& client, const std::string& agent,
                                  const std::string& reason) {
    auto begun = client.post(
        "/v1/traces",
        Value::Map{{"agent", agent}, {"reason", reason}, {"trace", process_traceparent()}});
    if (begun) process_traceparent() = valid_traceparent(text_at(*begun, "traceparent"));
    return begun;
}

void trace_command(const HttpClient& client, const std::string& agent, const std::string& reason) {
    constexpr std::size_t reason_bytes = 250;
    static_cast<void>(begin_process_trace(client, agent, shortened(reason, reason_bytes)));
}

}  // namespace starling::cli
