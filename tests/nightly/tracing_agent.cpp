// The C++ agent of test_tracing.py. It books a credit note, and passes no cause on by hand.
#include <starling/starling.hpp>

#include <iostream>

int main() {
    auto node = starling::connect();
    if (!node) {
        std::cerr << node.error().message << "\n";
        return 1;
    }
    const auto book = [&node](starling::Task task) {
        static_cast<void>(node->set("invoice/o-17", task.payload(),
                                    {.agent = "billing", .reason = "retention offer"}));
        static_cast<void>(task.finish(true));
    };
    const auto worker = node->serve({.skills = {"book"}, .agent = "billing"}, book);
    if (!worker) return 1;
    node->run();
    return 0;
}
