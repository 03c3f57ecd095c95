// A worker that uses the node of this machine, and connects again when that node restarts.
//
//   starling dev &
//   connected_worker &
//   starling task offer count_bytes '"hello"' --wait
#include <starling/starling.hpp>

#include <chrono>
#include <iostream>
#include <thread>

// Serves tasks until the connection ends.
starling::Result<void> work() {
    auto node = starling::connect();
    if (!node) return tl::unexpected(node.error());
    const auto worker = node->serve({.skills = {"count_bytes"}}, [](starling::Task task) {
        const auto* text = task.payload().as<std::string>();
        static_cast<void>(text != nullptr ? task.finish(text->size())
                                          : task.fail("expected a string", false));
    });
    if (!worker) return tl::unexpected(worker.error());
    node->run();
    return node->close();  // says why the connection ended
}

int main() {
    while (true) {
        const auto ended = work();
        if (ended) return 0;
        std::cerr << ended.error().name << ": " << ended.error().message << "\n";
        if (ended.error().code == starling::ErrorCode::invalid) return 1;
        if (ended.error().name == "version_mismatch") return 1;
        std::this_thread::sleep_for(std::chrono::milliseconds(500));
    }
}
