#include "base/csv.hpp"
#include "sim/agents/public_world.hpp"
#include <starling/sim_sweep.hpp>
#include <starling/text_file.hpp>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace starling::sim {
inline namespace agents {
namespace {

// The fields of a run under the names of their columns.
using SweepRow = std::vector<std::pair<std::string, std::string>>;

std::string field_of(const Value& value) {
    if (value.is_null()) return {};
    const auto* text = value.as<std::string>();
    return text != nullptr ? csv_text(*text) : csv_quoted(value.json());
}

// To the microsecond. Without samples the field is empty, so that a mean skips it.
std::string milliseconds_field(const Times& times, Duration Times::*which) {
    if (times.count == 0) return {};
    const auto micros = std::chrono::round<std::chrono::microseconds>(times.*which).count();
    return std::to_string(micros / 1000) + '.' + std::to_string(1000 + micros % 1000).substr(1);
}

void add_times(SweepRow& row, const std::string& name, const Times& times) {
    row.emplace_back(name + "_count", std::to_string(times.count));
    row.emplace_back(name + "_p50_ms", milliseconds_field(times, &Times::p50));
    row.emplace_back(name + "_p95_ms", milliseconds_field(times, &Times::p95));
    row.emplace_back(name + "_p99_ms", milliseconds_field(times, &Times::p99));
    row.emplace_back(name + "_max_ms", milliseconds_field(times, &Times::max));
}

void add_times(SweepRow& row, const std::string& name, const PeriodTimes& times) {
    add_times(row, name, times.all);
    row.emplace_back(name + "_healthy_p95_ms", milliseconds_field(times.healthy, &Times::p95));
    row.emplace_back(name + "_faulty_p95_ms", milliseconds_field(times.faulty, &Times::p95));
}

SweepRow sweep_row(const std::string& parameter, const SweepRun& run) {
    std::string broken;
    for (const BrokenRule& rule : run.report.broken)
        broken += (broken.empty() ? "" : "; ") + rule.rule;
    SweepRow row{{parameter, field_of(run.value)},
                 {"seed", std::to_string(run.seed)},
                 {"broken_rules", broken.empty() ? "" : csv_text(broken)}};
    const Figures& figures = run.report.figures;
    for (const auto& [name, value] : figures.own) row.emplace_back(name, field_of(value));
    for (const auto& [name, times] : figures.latencies) add_times(row, name, times);
    add_times(row, "convergence", figures.convergence);
    row.emplace_back("unconverged", std::to_string(figures.unconverged));
    add_times(row, "staleness", figures.staleness);
    add_times(row, "award", figures.award);
    add_times(row, "crash_detection", figures.crash_detection);
    add_times(row, "pause_detection", figures.pause_detection);
    row.emplace_back("membership_errors", std::to_string(figures.membership_errors));
    row.emplace_back("frames", std::to_string(figures.frames));
    row.emplace_back("bytes", std::to_string(figures.bytes));
    row.emplace_back("faults_injected", std::to_string(run.report.faults));
    row.emplace_back("trace_hash", run.report.trace_hash);
    return row;
}

Result<void> check_columns(const SweepRow& row) {
    std::set<std::string> names;
    for (const auto& [name, field] : row) {
        if (names.insert(name).second) continue;
        return failure(ErrorCode::invalid, "bad_option", "two columns have the name " + name,
                       "give the parameter, the figure or the latency another name");
    }
    return {};
}

Result<SweepRun> run_once(const SweepSetup& setup, const Sweep& options, const Value& value,
                          std::uint64_t seed) {
    Scenario scenario = options.scenario ? options.scenario(value) : Scenario{};
    scenario.seed = seed;
    auto plan = plan_of(scenario);
    if (!plan) return tl::unexpected<Error>(plan.error());
    plan->seed = seed;  // a [run] section has its own
    const auto performance = Explorer::perform([&](World& world) { setup(world, value); }, *plan,
                                               Length::whole, Product::figures);
    if (!performance) return tl::unexpected<Error>(performance.error());
    if (performance->bad_note) return tl::unexpected<Error>(*performance->bad_note);
    SweepRun run{value, seed, report_of(*plan, *performance)};
    return check_columns(sweep_row(options.parameter, run)).map([&] { return std::move(run); });
}

}  // namespace

bool Swept::ok() const {
    return std::ranges::all_of(runs, [](const SweepRun& run) { return run.report.ok(); });
}

// A figure that only some runs have is empty in the others.
std::string Swept::csv() const {
    std::vector<std::string> columns;
    std::map<std::string, std::size_t> places;
    std::vector<std::vector<std::string>> lines(1);
    for (const SweepRun& run : runs) {
        auto& line = lines.emplace_back();
        for (auto& [name, field] : sweep_row(parameter, run)) {
            const auto [place, is_new] = places.emplace(name, columns.size());
            if (is_new) columns.push_back(csv_text(name));
            line.resize(columns.size());
            line[place->second] = std::move(field);
        }
    }
    lines.front() = columns;
    std::string text;
    for (auto& line : lines) {
        line.resize(columns.size());
        for (const std::string& field : line) text += field + (&field == &line.back() ? '\n' : ',');
    }
    return text;
}

Result<void> Swept::write(const std::string& path) const {
    return write_text_file(path, csv());
}

Result<Swept> sweep(const SweepSetup& setup, const Sweep& options) {
    const char* missing = options.parameter.empty() ? "parameter"
                          : options.values.empty()  ? "values"
                          : options.seeds == 0      ? "seeds"
                                                    : nullptr;
    if (missing != nullptr) {
        return failure(ErrorCode::invalid, "bad_option", std::string("the sweep has no ") + missing,
                       "name a parameter, and give at least one value and one seed");
    }
    Swept swept{options.parameter};
    for (const Value& value : options.values) {
        for (std::uint64_t number = 0; number < options.seeds; ++number) {
            const std::uint64_t seed = options.first_seed + number;
            auto run = run_once(setup, options, value, seed);
            if (!run) {
                run.error().message = options.parameter + '=' + value.json() + ", seed " +
                                      std::to_string(seed) + ": " + run.error().message;
                return tl::unexpected<Error>(std::move(run.error()));
            }
            swept.runs.push_back(std::move(*run));
        }
    }
    return swept;
}

}  // namespace agents
}  // namespace starling::sim
