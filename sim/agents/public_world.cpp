#include "sim/agents/public_world.hpp"

#include "sim/plan/flaw.hpp"
#include "sim/plan/quantity.hpp"
#include "sim/plan/swarm.hpp"
#include "sim/plan/text.hpp"

#include <algorithm>
#include <utility>

namespace starling::sim {
namespace {

// Agents are the only clients.
Load no_load() {
    Load load;
    for (const LoadRow& row : load_rows) load.*row.rate = 0;
    load.workers = {};
    return load;
}

std::string time_text(Duration time) {
    return text_of(Quantity::time, static_cast<std::uint64_t>(time.count()));
}

// Lines stand in any order: what is added behind them moves none.
Result<Plan> plan_from_text(const agents::Scenario& scenario) {
    std::string text = scenario.plan;
    if (text.find("[run]") == std::string::npos) {
        text += "\n[run] seed=" + std::to_string(scenario.seed) +
                " nodes=" + std::to_string(scenario.nodes) +
                " duration=" + time_text(scenario.duration) + "\n";
    }
    return plan_from(text);
}

Result<Plan> plan_from_faults(const agents::Scenario& scenario) {
    if (scenario.faults == agents::Faults::swarm) {
        return swarm_plan({scenario.nodes, scenario.seed, scenario.duration});
    }
    auto plan = default_plan({scenario.nodes, scenario.seed, scenario.duration, no_load(), {}});
    if (plan && scenario.faults == agents::Faults::none) {
        plan->faults.clear();
        plan->healed_at = Duration{0};
    }
    return plan;
}

}  // namespace

Result<Plan> plan_of(const agents::Scenario& scenario) {
    auto plan = scenario.plan.empty() ? plan_from_faults(scenario) : plan_from_text(scenario);
    if (!plan) return plan;
    plan->load = no_load();
    // Agents are written for one network, so the swarm's graphs are not for them.
    if (scenario.plan.empty()) plan->graph = {};
    if (scenario.graph.empty()) return plan;
    if (plan->graph.shape != GraphShape::full) {
        return failure(ErrorCode::invalid, "plan_invalid",
                       "the scenario has a graph, and its plan has another",
                       "leave Scenario::graph empty, or remove [graph] from the plan");
    }
    const auto shaped = plan_from("[graph] shape=" + scenario.graph, "Scenario::graph");
    if (!shaped) return tl::unexpected(shaped.error());
    plan->graph = shaped->graph;
    return plan;
}

agents::Report report_of(const Plan& plan, const Performance& performance) {
    agents::Report report;
    for (const Breach& breach : performance.breaches) {
        report.broken.push_back({breach.rule, breach.at, breach.what});
    }
    report.plan = text_of(plan) + agents_mark;
    report.trace_hash = performance.trace_hash;
    report.handlers = performance.counts.handlers;
    report.calls = performance.counts.calls;
    report.externals = performance.counts.externals;
    report.faults = performance.faults;
    report.looks = performance.looks;
    report.notes = performance.notes;
    report.unhandled = performance.counts.unhandled;
    report.figures = performance.figures;
    return report;
}

namespace agents {

std::string Report::text() const {
    std::string text = ok() ? "every rule held\n" : "";
    for (const BrokenRule& rule : broken) {
        text += "broken: " + rule.rule + ", after " + std::to_string(count_ms(rule.at)) + " ms, " +
                rule.what + "\n";
    }
    text += std::to_string(handlers) + " handlers, " + std::to_string(calls) + " calls, " +
            std::to_string(externals) + " external calls, " + std::to_string(faults) + " faults, " +
            std::to_string(looks) + " rule checks; trace hash " + trace_hash + "\n";
    for (const auto& [error, count] : unhandled)
        text += "unhandled failures with " + error + ": " + std::to_string(count) + "\n";
    return text + "plan:\n" + plan;
}

World::World(Scenario scenario) : parts_(std::make_unique<Parts>()) {
    parts_->plan = plan_of(scenario);
}

World::~World() = default;

std::uint32_t World::nodes() const {
    return parts_->plan ? parts_->plan->nodes : 0;
}

void World::add(std::uint32_t node, Make make) {
    if (nodes() > 0) parts_->stage.actors.push_back({node % nodes(), std::move(make)});
}

void World::external(const std::string& name, AnswerTime time, Share errors, External answer) {
    parts_->stage.outsides.insert_or_assign(
        name, std::make_shared<ModelledOutside>(time, errors, std::move(answer)));
}

void World::external(const Cassette& cassette) {
    for (const CassetteCall& call : cassette.calls()) {
        auto& recorded = parts_->recorded[call.name];
        if (!recorded) recorded = std::make_shared<RecordedOutside>();
        recorded->add(call);
        parts_->stage.outsides.insert_or_assign(call.name, recorded);
    }
}

void World::always(const std::string& rule, Condition condition) {
    parts_->stage.rules.push_back(
        {rule, std::nullopt, [condition = std::move(condition)](const Witness& seen) {
             return condition(View(seen));
         }});
}

void World::eventually(const std::string& rule, std::chrono::nanoseconds within,
                       Condition condition) {
    always(rule, std::move(condition));
    parts_->stage.rules.back().within = within;
}

void World::every(std::chrono::nanoseconds period,
                  std::function<void(const View& view, Links& links)> step) {
    parts_->stage.steps.push_back({period, std::move(step)});
}

void World::figure(const std::string& name, std::function<Value(const View& view)> compute) {
    parts_->stage.figures.push_back({name, [compute = std::move(compute)](const Witness& seen) {
                                         return compute(View(seen));
                                     }});
}

void World::latency(const std::string& note, std::chrono::nanoseconds target) {
    parts_->stage.latencies.emplace_back(note, target);
}

Result<Report> World::run() {
    auto stage = Explorer::stage_of(*this);
    if (!stage) return tl::unexpected<Error>(std::move(stage.error()));
    stage->product = Product::figures;
    return perform(*stage).map(
        [&](const Performance& performance) { return report_of(stage->plan, performance); });
}

Result<Stage> Explorer::stage_of(World& world) {
    World::Parts& parts = *world.parts_;
    if (!parts.plan) return tl::unexpected<Error>(parts.plan.error());
    if (std::exchange(parts.ran, true)) {
        return failure(ErrorCode::invalid, "ran_before", "this world has already run",
                       "create a new one: agents and rules keep their state");
    }
    if (auto fine = check_plan(*parts.plan); !fine) return tl::unexpected<Error>(fine.error());
    const Duration left = parts.plan->duration - parts.plan->healed_at;
    for (const Rule& rule : parts.stage.rules) {
        if (!rule.within || *rule.within <= left) continue;
        return failure(ErrorCode::invalid, "rule_too_late",
                       rule.name + " must hold " + time_text(*rule.within) +
                           " after the last repair, but the run ends after " + time_text(left),
                       "give the scenario a longer duration, or the rule a shorter time");
    }
    for (const LinkStep& step : parts.stage.steps) {
        if (step.period >= Steering::period_min) continue;
        return failure(ErrorCode::invalid, "duration_out_of_range",
                       "the period of every() is " + std::to_string(step.period.count()) +
                           " ns, expected at least " + time_text(Steering::period_min),
                       "pass a longer period");
    }
    parts.stage.plan = *parts.plan;
    return parts.stage;
}

Result<Stage> Explorer::stage_of(const Setup& setup, const Plan& plan) {
    World world;
    world.parts_->plan = plan;
    setup(world);
    return stage_of(world);
}

Result<Performance> Explorer::perform(const Setup& setup, const Plan& plan, Length length,
                                      Product product) {
    auto stage = stage_of(setup, plan);
    if (!stage) return tl::unexpected<Error>(std::move(stage.error()));
    stage->length = length;
    stage->product = product;
    return sim::perform(*stage);
}

}  // namespace agents
}  // namespace starling::sim
