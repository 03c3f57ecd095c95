#include "node/kit/decision_metrics.hpp"

#include "base/limits.hpp"
#include "node/kit/latency.hpp"

namespace starling::node {
namespace {

constexpr auto decision_kind_names =
    std::to_array<std::string_view>({"strict_write", "act", "vote", "ask", "award"});

}  // namespace

void DecisionMetrics::begin(CallId call, DecisionKind kind, const std::string& agent,
                            BootTime now) {
    if ((call.value & internal_calls) == 0) open_.try_emplace(call, Open{kind, agent, now});
}

void DecisionMetrics::end(CallId call, BootTime now) {
    const auto open = open_.extract(call);
    if (open) record(open.mapped().kind, open.mapped().agent, now - open.mapped().since);
}

void DecisionMetrics::record(DecisionKind kind, const std::string& agent, Duration latency) {
    const bool has_room = counts_.size() < agents_max || counts_.contains(agent);
    const bool is_named = has_room && agent.size() <= limits::name_bytes;
    count_latency(counts_[is_named ? agent : std::string(other_agents)][kind], latency);
    activity_.current().decisions.count(latency);
    activity_.agent(agent).decisions.count(latency);
}

void DecisionMetrics::count_rollbacks(Rollback kind, std::uint64_t count) {
    if (count == 0) return;
    rollbacks_.at(static_cast<std::size_t>(kind)) += count;
    StepTally& tally = activity_.current();
    (kind == Rollback::event ? tally.repeated_events : tally.unfinished_acts) += count;
}

void DecisionMetrics::on_answers(const Effects& out, BootTime now) {
    if (open_.empty()) return;
    for (const Answer& answer : out.answers()) end(answer.call, now);
}

void DecisionMetrics::measure(Metrics& metrics, std::uint64_t lost_attempts) const {
    metrics.counters.insert(metrics.counters.end(), {{"rollbacks/attempt", lost_attempts},
                                                     {"rollbacks/event", rollbacks_[0]},
                                                     {"rollbacks/act", rollbacks_[1]}});
    for (const auto& [agent, kinds] : counts_) {
        for (const auto& [kind, counts] : kinds) {
            std::string name = "agent_decision/";
            name.append(decision_kind_names.at(static_cast<std::size_t>(kind))).append("/");
            metrics.histograms.push_back(histogram_of(name + agent, counts));
        }
    }
}

}  // namespace starling::node
