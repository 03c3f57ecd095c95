#include "cli/causes/traces.hpp"

#include "server/common/json.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/http/traceparent.hpp"

#include <fmt/format.h>

namespace starling::cli {

std::string traceparent_variable(const Value& delivery) {
    const std::string parent = valid_traceparent(text_at(delivery, "traceparent"));
    if (!parent.empty()) return "TRACEPARENT=" + parent;
    return fmt::format("TRACEPARENT=00-{}-{:.16}-01", random_name(), random_name());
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
