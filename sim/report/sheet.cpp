#include "sim/report/sheet.hpp"

#include "base/hash.hpp"
#include "sim/plan/fields.hpp"
#include "sim/plan/text.hpp"
#include "sim/report/charts.hpp"
#include "sim/report/lanes.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration staleness_goal = 50ms;
constexpr Duration decision_goal = 200ms;

// The target applies to healthy periods.
SheetFigure p95_figure(const SheetTime& time) {
    SheetFigure figure{time.name + ", p95", "–", "", "No healthy samples", ""};
    if (time.samples.empty()) figure.note = "No samples";
    if (time.goal > Duration{}) figure.note += "; the target is " + brief(time.goal);
    if (const auto p95 = percentile(time.samples.healthy, 95)) {
        const std::string text = brief(*p95);
        const std::size_t blank = text.find(' ');
        figure.value = text.substr(0, blank);
        figure.unit = blank == std::string::npos ? "" : text.substr(blank + 1);
        figure.note = "While healthy";
        if (time.goal > Duration{}) {
            const bool is_within = *p95 <= time.goal;
            figure.note =
                fmt::format("{} target of {}", is_within ? "Within" : "Over", brief(time.goal));
            figure.tone = is_within ? "ok" : "bad";
        }
    }
    if (const auto p95 = percentile(time.samples.faulty, 95))
        figure.note += "; " + brief(*p95) + " during faults";
    return figure;
}

std::vector<SheetTime> sheet_times(const ToldRun& run, std::vector<SheetTime> times) {
    times.push_back({"Decision latency", "From a call of a register to its response.",
                     run.story.by_period(run.report.register_calls), decision_goal});
    times.push_back({"Time to award", "From the moment a task is stored to its first award.",
                     run.story.awards_by_period, decision_goal});
    times.push_back({"Context staleness", "From a commit until another node has applied it.",
                     run.story.staleness_by_period, staleness_goal});
    return times;
}

std::vector<SheetFigure> sheet_figures(const ToldRun& run, const std::vector<SheetTime>& times) {
    const std::uint64_t violations = run.report.violations();
    std::vector<SheetFigure> figures{{"Violations", with_commas(violations), "",
                                      violations == 0 ? "Meets target of 0" : "Over target of 0",
                                      violations == 0 ? "ok" : "bad"}};
    for (const SheetTime& time : times) figures.push_back(p95_figure(time));
    figures.push_back({"Faults injected", std::to_string(run.story.strikes.size()), "",
                       "Targets apply between faults", ""});
    return figures;
}

std::vector<std::string> sheet_violations(const Report& report) {
    std::vector<std::string> lines;
    for (const auto& [name, result] : report.invariants) {
        if (!result.first) continue;
        lines.push_back(fmt::format("{}, first at {} on node {}: {} ({} in total)", name,
                                    brief(result.first->at), result.first->host + 1,
                                    result.first->what, result.violations));
    }
    for (const std::string& name : report.missing) lines.push_back("This run had no " + name);
    return lines;
}

SheetChart spread_chart(const Story& story) {
    constexpr std::array<std::string_view, 4> names = {"half of the nodes", "90 %", "99 %",
                                                       "all nodes"};
    const std::uint64_t updates = story.spread.times[0].size();
    std::vector<Curve> curves;
    for (std::size_t i = 0; i < names.size(); ++i) {
        // In a small mesh 90 % of the nodes are all of them.
        const bool last = i + 1 == names.size();
        if (!last && Spread::share_of(story.nodes, i) == story.nodes) continue;
        curves.push_back({names[i], story.spread.times[i], updates});
    }
    return {"Convergence",
            fmt::format("How soon updates reached the nodes; {} had not by the end.",
                        story.spread.unfinished),
            false, distribution_chart("Time since the commit", "Share of updates", curves, 0s)};
}

SheetChart period_chart(const SheetTime& time) {
    std::vector<Curve> curves;
    if (!time.samples.healthy.empty()) curves.push_back({"healthy", time.samples.healthy, 0});
    if (!time.samples.faulty.empty()) curves.push_back({"during faults", time.samples.faulty, 0});
    return {time.name, time.about, false,
            distribution_chart(time.name, "Share of samples", curves, time.goal)};
}

std::string about_faults(const ToldRun& run) {
    std::string text = "After the last fault has ended, the mesh must converge.";
    const Plan& plan = run.report.plan;
    if (plan.network.loss > 0) {
        text += fmt::format(" {} of the packets are lost until {}.",
                            amount_text(Amount::share, plan.network.loss), brief(loss_end(plan)));
    }
    return text + NodeLanes::with_all_faults(run.story).omissions();
}

std::vector<SheetChart> sheet_charts(const ToldRun& run, const std::vector<SheetTime>& times) {
    const Story& story = run.story;
    std::vector<SheetChart> charts;
    const std::string omissions = NodeLanes::bounded(story).omissions();
    charts.push_back({"Faults", about_faults(run), true, ribbon_chart(story)});
    charts.push_back({"Membership errors",
                      "How many members each node wrongly considered alive or dead." + omissions,
                      true, accuracy_chart(story)});
    for (const SheetTime& time : times) {
        if (!time.samples.empty()) charts.push_back(period_chart(time));
    }
    if (!story.spread.times[0].empty()) charts.push_back(spread_chart(story));
    // The traffic fills the row that an odd number of narrow charts leaves half empty.
    const bool is_wide = std::ranges::count(charts, false, &SheetChart::wide) % 2 == 0;
    charts.push_back({"Traffic", "The bytes that each node sent." + omissions, is_wide,
                      traffic_chart(story, is_wide)});
    if (!story.tasks.empty()) {
        charts.push_back({"Tasks", "A sample of the tasks, from the offer to the accepted result.",
                          true, task_chart(story)});
    }
    if (story.nodes <= message_lanes_max && !story.messages.empty()) {
        charts.push_back({"Messages",
                          "From shortly before the first fault. Hover over a line to read it.",
                          true, message_chart(story)});
    }
    return charts;
}

}  // namespace

Sheet sheet_of(const ToldRun& run, const std::string& again, const std::vector<SheetTime>& own) {
    const Report& report = run.report;
    const Plan& plan = report.plan;
    Sheet sheet;
    std::vector<std::string> idle;
    for (const auto& [name, result] : report.invariants) {
        if (result.is_idle())
            idle.push_back(name);
        else
            sheet.invariants.push_back({name, result.checks, result.violations});
    }
    std::stable_partition(sheet.invariants.begin(), sheet.invariants.end(),
                          [](const SheetInvariant& row) { return row.violations > 0; });
    if (!idle.empty()) {
        sheet.idle = fmt::format("Nothing to check in this run: {}.", fmt::join(idle, ", "));
    }
    sheet.title = fmt::format("{} nodes, {}, seed {}", plan.nodes, brief(plan.duration), plan.seed);
    sheet.ok = report.ok();
    sheet.verdict = sheet.ok ? "every invariant held" : "an invariant was violated";
    sheet.scenario = text_of(plan);
    sheet.summary = fmt::format(
        "{} checks of {} invariant{}, {} violated; {} had nothing to check. Scenario {}, trace {}.",
        with_commas(report.checks()), sheet.invariants.size(),
        sheet.invariants.size() == 1 ? "" : "s", report.violations(), idle.size(),
        to_hex(Hasher("starling/sim/plan").add(view_of(sheet.scenario)).finish().view().first(8)),
        report.trace_hash);
    sheet.command = again;
    sheet.violations = sheet_violations(report);
    const std::vector<SheetTime> times = sheet_times(run, own);
    sheet.figures = sheet_figures(run, times);
    const auto p99 = percentile(run.story.staleness, 99);
    sheet.counts = {{"Values written", with_commas(report.load.puts)},
                    {"Tasks offered", with_commas(report.load.tasks)},
                    {"Staleness, p99", p99 ? brief(*p99) : "–"},
                    {"Frames sent", with_commas(report.network.frames)},
                    {"Bytes sent", with_commas(report.network.bytes / 1024) + " KiB"}};
    sheet.charts = sheet_charts(run, times);
    return sheet;
}

}  // namespace starling::sim
