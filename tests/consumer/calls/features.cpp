// Uses every call for features, so that the linker needs them.
#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_all_features(starling::Node& node) {
    namespace calls = starling::calls;
    const auto ignore = [](const auto& /*item*/) {};
    static_cast<void>(node.follow(calls::serve_feature({"clv", 1, "sum"}), ignore));
    use(node.ask(calls::finish_computation("id", 1)));
    use(node.ask(calls::fail_computation("id", "no data")));
    use(node.ask(calls::drain_feature("clv", "session")));
    use(node.ask(calls::get_feature({"clv", "acme", 60s})));
    static_cast<void>(node.follow(calls::await_feature({"clv", "acme"}), ignore));
    use(node.ask(calls::features()));
    use(node.ask(calls::feature_values("clv")));
    use(node.ask(calls::remove_feature_value("clv", "acme")));
    use(node.ask(calls::remove_feature("clv")));
}

}  // namespace consumer
