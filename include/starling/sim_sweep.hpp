// An experiment: simulated runs for each value of a parameter and each seed, as data and as CSV.
//
//     const auto fleet = [](World& world, const Value& robots) {
//         world.spawn<Robot>(robots.to<std::uint32_t>().value());
//     };
//     const auto swept = sweep(fleet, {.parameter = "robots", .values = {5, 10, 20}, .seeds = 30});
//     if (!swept || !swept->write("robots.csv")) return 1;
//
// Every value runs with the same seeds. A broken rule does not end the sweep. Not thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/sim.hpp>
#include <starling/value.hpp>

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace starling::sim {
inline namespace agents {

struct Sweep {
    std::string parameter{};  // the name of its column
    std::vector<Value> values{};
    std::uint64_t first_seed = 1;
    std::uint64_t seeds = 10;
    // The scenario for a value; empty: Scenario{}. The sweep replaces its seed, also in a plan.
    std::function<Scenario(const Value& value)> scenario{};
};

struct SweepRun {
    Value value;
    std::uint64_t seed = 0;
    Report report;  // its plan repeats the run, with replay() or write_report()
};

struct Swept {
    std::string parameter;
    std::vector<SweepRun> runs{};  // by value, then by seed

    [[nodiscard]] bool ok() const;  // every rule held in every run

    // A header and a row for each run: see docs/guides/experiments.md.
    [[nodiscard]] std::string csv() const;

    // Writes csv(). Error: file_unwritable.
    [[nodiscard]] Result<void> write(const std::string& path) const;
};

// Fills a world for one value, as a Setup does.
using SweepSetup = std::function<void(World& world, const Value& value)>;

// Errors: bad_option if the parameter, the values or the seeds are missing, or two columns have one
// name; otherwise those of a single run, with the value and the seed in the message.
[[nodiscard]] Result<Swept> sweep(const SweepSetup& setup, const Sweep& options);

}  // namespace agents
}  // namespace starling::sim
