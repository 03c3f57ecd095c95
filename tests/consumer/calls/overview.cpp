// Uses the calls behind `starling overview` and `starling feed`, so that the linker needs them.
#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_overview(starling::Node& node) {
    use(node.ask(starling::calls::overview()));
    static_cast<void>(
        node.follow(starling::calls::feed(), [](const starling::Result<starling::FeedItem>&) {}));
    static_cast<void>(name_of(starling::GaugeState::over));
    static_cast<void>(name_of(starling::AgentHealth::slow));
}

}  // namespace consumer
