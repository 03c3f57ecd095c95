#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_connect() {
    auto node = starling::connect({.node = "ann"});
    use(node->ask(starling::calls::status()));
    static_cast<void>(node->follow(starling::calls::watch("prefix"), [](const auto&) {}));
}

}  // namespace consumer
