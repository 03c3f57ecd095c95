// What a simulated run has measured: the figures of its HTML report, as data.
//
//     const auto report = world.run();
//     std::cout << report->figures.staleness.healthy.p95.count() << " ns\n";
//
// Values: thread safe to read.
#pragma once

#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace starling::sim {
inline namespace agents {

// Percentiles by nearest rank, in virtual time. They are zero if there are no samples. A run keeps
// the first 200,000 samples of each kind.
struct Times {
    std::uint64_t count = 0;
    std::chrono::nanoseconds p50{};
    std::chrono::nanoseconds p95{};
    std::chrono::nanoseconds p99{};
    std::chrono::nanoseconds max{};

    friend bool operator==(const Times&, const Times&) = default;
};

// A sample is faulty if a fault or a cut link was in force at any time during it. The packet loss
// of `[network] loss` is a property of the network, and not a fault.
struct PeriodTimes {
    Times all{};
    Times healthy{};
    Times faulty{};
};

struct Figures {
    // From the commit of an update until as many nodes have it as were running then.
    Times convergence{};
    std::uint64_t unconverged = 0;  // the updates that had not converged by the end
    PeriodTimes staleness{};        // from a commit until each other node has applied it
    PeriodTimes award{};            // from the moment a task is stored to its first award

    // From the kill or the pause of a process until all running nodes consider it dead. An outage
    // that ends sooner is not a sample.
    Times crash_detection{};
    Times pause_detection{};
    // How many members each node wrongly considered alive or dead, summed over every second.
    std::uint64_t membership_errors = 0;

    // The traffic that arrived, without the headers of TCP and the encryption, and without repeats.
    std::uint64_t frames = 0;
    std::uint64_t bytes = 0;
    std::vector<std::uint64_t> bytes_by_node{};  // by sender

    std::map<std::string, PeriodTimes> latencies{};  // of World::latency
    std::map<std::string, Value> own{};              // of World::figure
};

}  // namespace agents
}  // namespace starling::sim
