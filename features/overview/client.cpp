// The requests behind `starling overview` and `starling feed`.
#include "features/overview/calls.hpp"
#include "node/client/questions.hpp"

#include <algorithm>

namespace starling {

std::string_view name_of(GaugeState state) {
    if (state == GaugeState::no_data) return "no_data";
    return state == GaugeState::ok ? "ok" : "over";
}

std::string_view name_of(AgentHealth health) {
    if (health == AgentHealth::healthy) return "healthy";
    if (health == AgentHealth::slow) return "slow";
    return health == AgentHealth::gone ? "gone" : "detached";
}

namespace calls {

Request<Overview> overview(std::chrono::nanoseconds window) {
    return detail::request_of(node::OverviewAsk{std::max(window, Duration{0})});
}

Stream<FeedItem> feed(const std::vector<std::string>& topics) {
    const node::FeedAsk ask{topics};
    const auto fault = ask.fault();
    return detail::as_stream(fault ? detail::refused_request<FeedItem>(*fault)
                                   : detail::request_of(ask));
}

}  // namespace calls
}  // namespace starling
