#include "sim/agents/stage.hpp"

#include "base/hash.hpp"
#include "sim/agents/agent_load.hpp"
#include "sim/agents/figures.hpp"
#include "sim/plan/text.hpp"
#include "sim/report/charts.hpp"
#include "sim/report/page.hpp"
#include "sim/report/sheet.hpp"
#include "sim/world/world.hpp"
#include <starling/typed.hpp>

#include <algorithm>
#include <numeric>

namespace starling::sim {
namespace {

constexpr Duration slice = std::chrono::milliseconds{100};

std::uint64_t struck(const FaultCounts& faults) {
    return std::accumulate(faults.begun.begin(), faults.begun.end(), std::uint64_t{0});
}

// Of the mesh and of its agents.
std::string hash_of(const World& world, const AgentGround& ground) {
    TraceHash hash;
    hash.add_bytes(view_of(world.trace_hash()));
    hash.add_bytes(view_of(ground.hash.digest()));
    return hash.digest();
}

Result<Duration> time_in(const agents::Note& note) {
    if (note.value.as<std::string>() != nullptr) {
        const auto time = note.value.to<Duration>();
        if (time && *time >= Duration{}) return *time;
    }
    return note.value.to<std::uint32_t>("the milliseconds of the note " + note.name)
        .map([](std::uint32_t ms) { return Duration(std::chrono::milliseconds{ms}); });
}

std::vector<SheetTime> noted_times(const Stage& stage, const Story& story,
                                   Performance& performance) {
    std::vector<SheetTime> times;
    for (const auto& [name, target] : stage.latencies) {
        std::vector<Interval> intervals;
        for (const agents::Note& note : performance.notes) {
            if (note.name != name) continue;
            const auto took = time_in(note);
            if (took) {
                intervals.push_back({note.at - *took, note.at});
                continue;
            }
            ++performance.counts.unhandled[took.error().name];
            if (!performance.bad_note) performance.bad_note = took.error();
        }
        times.push_back({name, "As the agents have noted it.", story.by_period(intervals), target});
    }
    return times;
}

std::string page_of_agents(const Stage& stage, const Performance& performance, const Rules& rules,
                           const std::vector<SheetTime>& times, Story story) {
    ToldRun run{{}, std::move(story)};
    run.report.plan = stage.plan;
    run.report.trace_hash = performance.trace_hash;
    auto& invariants = run.report.invariants;
    for (const char* each : {"agents_do_not_throw", "agents_let_time_pass"})
        invariants[each].checks = performance.counts.handlers;
    for (std::size_t rule = 0; rule < stage.rules.size(); ++rule)
        invariants[stage.rules[rule].name].checks += rules.looks_at(rule);
    for (const Breach& breach : rules.breaches()) {
        InvariantResult& result = invariants[breach.rule];
        result.checks = std::max(result.checks, ++result.violations);
    }
    Sheet sheet = sheet_of(run, "starling::sim::replay(setup, scenario)", times);
    sheet.scenario += agents_mark;
    // It follows the violations and the noted times, and only the built-in clients measure it.
    const auto decision_latency = std::next(sheet.figures.begin(), 1 + std::ssize(times));
    sheet.figures.erase(decision_latency);
    for (const Breach& breach : rules.breaches())
        sheet.violations.push_back(breach.rule + ", first at " + brief(breach.at) + ": " +
                                   breach.what);
    sheet.counts.clear();
    for (const Figure& figure : stage.figures) {
        const Value& value = performance.figures.own.at(figure.name);
        sheet.counts.emplace_back(figure.name, value.to<std::string>().value_or(value.json()));
    }
    sheet.counts.emplace_back("Calls to nodes", with_commas(performance.counts.calls));
    sheet.counts.emplace_back("External calls", with_commas(performance.counts.externals));
    for (const auto& [error, count] : performance.counts.unhandled)
        sheet.counts.emplace_back("Unhandled " + error, with_commas(count));
    return page_of(sheet);
}

// Runs the world until the end, or until the first breach if the stage asks for that.
Result<void> play(const Stage& stage, World& world, Witness& witness, Rules& rules,
                  Steering& steering) {
    const bool whole = stage.length == Length::whole;
    for (Duration until{}; until < stage.plan.duration && (whole || rules.breaches().empty());) {
        until = std::min({until + slice, steering.next_time(), stage.plan.duration});
        world.run_until(until);
        if (const auto& broken = world.states().first) {
            rules.report(StateCheck::invariant, broken->at, bug_in_node(*broken));
        }
        if (until < steering.next_time() || until == stage.plan.duration) continue;
        witness.tick(until);
        const auto healed_before = steering.healed_at();
        if (auto stepped = steering.step(witness); !stepped) return stepped;
        if (steering.healed_at() != healed_before) rules.set_healed_at(steering.healed_at());
    }
    return {};
}

}  // namespace

Result<Performance> perform(const Stage& stage) {
    AgentGround ground(stage.plan.seed, stage.plan.nodes);
    ground.outsides = stage.outsides;
    Rules rules(stage.rules, stage.plan.healed_at);
    World* shown = nullptr;
    AgentLoad load(ground, stage.actors, rules, [&](std::uint32_t host) {
        const Host& machine = shown->host(host);
        return ProcessShown{machine.ready(), machine.counts().starts, machine.core()};
    });
    World world(stage.plan);
    shown = &world;
    for (const Identity& identity : world.identities().nodes) load.add_host(identity.key.id());
    world.engage(load);
    Steering steering(stage.steps, stage.plan,
                      {[&](Fault cut) { return world.inject(std::move(cut)); },
                       [&](std::uint32_t number) { world.lift(number); }});
    Chronicle chronicle(ids_of(world.identities()), stage.product == Product::page);
    Timings timings(ids_of(world.identities()));
    if (stage.product != Product::verdict) {
        world.watch(chronicle);
        world.watch(timings);
    }

    if (auto played = play(stage, world, ground.witness, rules, steering); !played) {
        return tl::unexpected(played.error());
    }
    if (stage.length == Length::whole || rules.breaches().empty()) load.conclude(world.now());
    Performance performance{rules.breaches(),       hash_of(world, ground), ground.counts,
                            struck(world.faults()), rules.looks(),          ground.witness.notes()};
    if (stage.product == Product::verdict) return performance;
    const Duration end = stage.plan.duration;
    Story story = chronicle.finish(steering.healed_at().value_or(end), end);
    const std::vector<SheetTime> noted = noted_times(stage, story, performance);
    performance.figures = figures_of(story, timings.times());
    for (const SheetTime& time : noted)
        performance.figures.latencies[time.name] = period_times_of(time.samples);
    for (const Figure& figure : stage.figures)
        performance.figures.own[figure.name] = figure.compute(ground.witness);
    if (stage.product == Product::page)
        performance.page = page_of_agents(stage, performance, rules, noted, std::move(story));
    return performance;
}

}  // namespace starling::sim
