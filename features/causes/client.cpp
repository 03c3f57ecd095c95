// The requests about causes, and the names of the kinds of steps.
#include "features/causes/calls.hpp"
#include "node/client/questions.hpp"

#include <array>
#include <utility>

namespace starling {

std::string_view name_of(StepKind kind) {
    static constexpr std::array<std::string_view, 27> names = {
        "trace",   "write",    "erase",   "offer",    "bid",      "award",   "attempt",
        "result",  "failure",  "cancel",  "publish",  "handle",   "send",    "receive",
        "act",     "act_end",  "vote",    "ballot",   "decision", "reserve", "settle",
        "release", "conflict", "resolve", "question", "answer",   "read"};
    static_assert(names.size() == static_cast<std::size_t>(last_of(StepKind{})) + 1);
    return names.at(static_cast<std::size_t>(kind));
}

std::string_view name_of(StepSource source) {
    if (source == StepSource::node) return "node";
    return source == StepSource::copy ? "copy" : "record";
}

namespace calls {

Request<TraceContext> begin_trace(TraceStart start) {
    return detail::request_of(node::TraceBeginAsk{std::move(start)});
}

Request<Explanation> why(WhyQuery query) {
    return detail::request_of(node::WhyAsk{std::move(query)});
}

Request<CauseMap> cause_map(MapQuery query) {
    return detail::request_of(node::CauseMapAsk{query});
}

Request<AuditReport> verify_audit() {
    return detail::request_of(node::AuditAsk{});
}

}  // namespace calls
}  // namespace starling
