#include "features/causes/service/map_inquiry.hpp"

#include "node/kit/reserved.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string_view>
#include <tuple>

namespace starling::node {
namespace {

// With texts of the greatest length, the three lists of a map still fit into an answer.
constexpr std::size_t influences_max = 150;
constexpr std::size_t map_agents_max = 200;
constexpr std::size_t shared_pairs_max = 30;
constexpr std::size_t shared_keys_shown = 5;
constexpr std::size_t writers_of_key_max = 16;
// A quiet member may hold many copies of a busy one, among which it finds none of its own steps.
constexpr std::uint32_t segments_for_window = 8;
constexpr std::uint32_t segments_for_causes = 3;
constexpr int unnamed_causes_max = 4;

// The cause, or its nearest ancestor if the node took that step without an agent.
const GatheredStep* cause_with_agent(const GatheredSteps& all, StepId cause) {
    const GatheredStep* step = all.find(cause);
    for (int hops = 0; step != nullptr && hops < unnamed_causes_max; ++hops) {
        if (!step->agent.empty()) return step;
        step = step->causes.empty() ? nullptr : all.find(step->causes.front().step);
    }
    return nullptr;
}

// Counters and sets merge concurrent writes by themselves.
bool has_rule_for_writers(std::string_view key, const Policy& policy, const crdt::Values& values) {
    if (needs_voters(policy.storage_of(key)) || policy.has_owners(key)) {
        return true;
    }
    const ConflictRule rule = policy.conflict_rule(key);
    return rule.merge != Merge::none || rule.has_ladder() ||
           std::ranges::any_of(values.read(key), [](const crdt::View& view) {
               return view.type == crdt::Type::counter || view.type == crdt::Type::set;
           });
}

template <class Row>
void keep_largest_rows(std::vector<Row>& rows, std::uint64_t Row::*count, std::size_t limit,
                       bool& truncated) {
    std::ranges::stable_sort(rows, std::greater{}, count);
    truncated = truncated || rows.size() > limit;
    rows.resize(std::min(rows.size(), limit));
}

struct MapTally {
    using Edge = std::tuple<std::string, std::string, StepKind, std::string>;

    std::map<Edge, std::vector<std::uint64_t>> delays;
    std::map<std::string, std::uint64_t> agents;
    std::map<std::string, std::set<std::string>> writers;  // by key

    void add(const GatheredStep& step, const GatheredSteps& all) {
        if (is_transaction_step(step)) return;  // its writes count
        ++agents[step.agent];
        const GatheredStep* cause =
            step.causes.empty() ? nullptr : cause_with_agent(all, step.causes.front().step);
        if (cause != nullptr && cause->agent != step.agent) {
            const std::uint64_t delay = step.at_us - std::min(step.at_us, cause->at_us);
            delays[{cause->agent, step.agent, step.kind, step.name}].push_back(delay);
        }
        if (step.kind != StepKind::write && step.kind != StepKind::erase) return;
        if (step.name == register_step_name) return;  // compare-and-set is its rule
        for (const std::string& key : step.subjects) {
            std::set<std::string>& of_key = writers[key];
            if (of_key.size() < writers_of_key_max) of_key.insert(step.agent);
        }
    }

    [[nodiscard]] std::vector<Influence> influences() {
        std::vector<Influence> rows;
        for (auto& [edge, times] : delays) {
            const auto& [from, to, kind, name] = edge;
            std::ranges::sort(times);
            rows.push_back({shown_step_text(from), shown_step_text(to), kind, shown_step_text(name),
                            times.size(), times[times.size() / 2], times.back()});
        }
        return rows;
    }
};

using SharedByPair = std::map<std::pair<std::string, std::string>, SharedRecords>;

void add_shared_key(SharedByPair& pairs, const std::string& key,
                    const std::set<std::string>& writers) {
    for (auto first = writers.begin(); first != writers.end(); ++first) {
        for (auto second = std::next(first); second != writers.end(); ++second) {
            SharedRecords& shared = pairs[{*first, *second}];
            shared.first = shown_step_text(*first);
            shared.second = shown_step_text(*second);
            if (++shared.count <= shared_keys_shown) shared.keys.push_back(shown_step_text(key));
        }
    }
}

}  // namespace

StepQuery MapInquiry::next(GatheredSteps& all) {
    if (++rounds_ == 1) {
        return {.since_us = since_us_, .absent = absent_, .segments = segments_for_window};
    }
    if (rounds_ > 2) return {};
    std::set<StepId> missing;
    for (const auto& [id, step] : all.steps) {
        window_.push_back(id);
        for (const Cause& cause : step.causes) {
            const bool has_room = missing.size() < limits::page_items;
            if (has_room && all.find(cause.step) == nullptr) missing.insert(cause.step);
        }
    }
    return {.ids = {missing.begin(), missing.end()}, .segments = segments_for_causes};
}

CauseMap MapInquiry::answer(const GatheredSteps& all, const Policy& policy,
                            const crdt::Values& values) const {
    CauseMap map;
    MapTally tally;
    for (const StepId id : window_) {
        const GatheredStep& step = all.steps.at(id);
        const std::uint64_t at_ms = step.at_us / 1000;
        map.since_ms = map.steps++ == 0 ? at_ms : std::min(map.since_ms, at_ms);
        if (!step.agent.empty()) tally.add(step, all);
    }
    map.influences = tally.influences();
    for (const auto& [agent, steps] : tally.agents) {
        map.agents.push_back({shown_step_text(agent), steps});
    }
    SharedByPair pairs;
    for (const auto& [key, writers] : tally.writers) {
        if (writers.size() < 2 || has_rule_for_writers(key, policy, values)) continue;
        add_shared_key(pairs, key, writers);
    }
    for (auto& [agents, shared] : pairs) map.shared.push_back(std::move(shared));
    map.truncated = all.truncated;
    keep_largest_rows(map.influences, &Influence::count, influences_max, map.truncated);
    keep_largest_rows(map.agents, &AgentSteps::steps, map_agents_max, map.truncated);
    keep_largest_rows(map.shared, &SharedRecords::count, shared_pairs_max, map.truncated);
    return map;
}

}  // namespace starling::node
