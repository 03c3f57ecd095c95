#include "features/overview/service/attention.hpp"

#include "base/characters.hpp"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

using AttentionItems = std::vector<AttentionItem>;

constexpr std::size_t attention_max = 20;
constexpr std::size_t attention_of_one_name_max = 5;
constexpr std::size_t attention_quote_bytes = 160;

std::string plural_of(std::uint64_t count, const std::string& noun) {
    return std::to_string(count) + " " + noun + (count == 1 ? "" : "s");
}

// "340 ms", "1.4 s", "12 s", "1 min 56 s", "14 min", "3 h" or "2 days".
std::string rough_time(std::uint64_t ms) {
    constexpr std::uint64_t minute = 60'000;
    constexpr std::uint64_t hour = 60 * minute;
    if (ms < 1000) return std::to_string(ms) + " ms";
    if (ms < 10'000) {
        const std::uint64_t tenths = (ms + 50) / 100;
        return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " s";
    }
    const std::string seconds = std::to_string(ms % minute / 1000) + " s";
    if (ms < minute) return seconds;
    if (ms < 10 * minute && ms % minute >= 1000)
        return std::to_string(ms / minute) + " min " + seconds;
    if (ms < 2 * hour) return std::to_string(ms / minute) + " min";
    if (ms < 48 * hour) return std::to_string(ms / hour) + " h";
    return std::to_string(ms / (24 * hour)) + " days";
}

std::string rough_time(Duration time) {
    return rough_time(static_cast<std::uint64_t>(count_ms(time + std::chrono::microseconds{500})));
}

std::string excerpt_of(const std::string& text) {
    return printable(shortened(text, attention_quote_bytes));
}

// A word that begins with a dash would be taken for an option.
std::string command_about(const std::string& command, const std::string& word) {
    return command + (word.starts_with('-') ? " -- " : " ") + shell_word(word);
}

std::string voters_sentence(const OverviewQuorum& quorum) {
    return "Voters available: " + std::to_string(quorum.available) + " of " +
           std::to_string(quorum.voters) + "; a quorum is " + std::to_string(quorum.needed) + ".";
}

void attend_to_node(AttentionItems& items, const OverviewNode& node, const OverviewQuorum& quorum,
                    bool is_stalled) {
    const std::string title = "Node " + excerpt_of(node.name);
    std::string detail = node.last_heard ? "Last heard " + rough_time(*node.last_heard) + " ago."
                                         : "This node has not heard from it directly.";
    if (node.voter) detail += " " + voters_sentence(quorum);
    if (is_stalled) {
        items.push_back({"node_disk", Severity::problem, "node", node.name,
                         "The disk of node " + excerpt_of(node.name) + " has stalled",
                         "The node has paused itself until a write completes. " + detail,
                         "starling doctor"});
    } else if (node.state == MemberState::dead) {
        items.push_back({"node_dead", Severity::problem, "node", node.name, title + " is dead",
                         detail, "starling doctor"});
    } else if (node.state == MemberState::suspect) {
        items.push_back({"node_suspect", Severity::warning, "node", node.name,
                         title + " does not respond", detail, "starling doctor"});
    } else if (node.state != MemberState::alive && node.voter) {
        items.push_back({"voter_stopped", Severity::warning, "node", node.name,
                         title + " is a voter and is not running", detail, "starling doctor"});
    }
}

void attend_to_nodes(AttentionItems& items, const Overview& overview, const MeshSurvey& survey) {
    for (const OverviewNode& node : overview.nodes) {
        attend_to_node(items, node, overview.quorum, survey.stalled.contains(node.id));
        const auto found = survey.reports.find(NodeId::from_hex(node.id).value_or(NodeId{}));
        if (found == survey.reports.end() || !found->second.report.is_disk_full) continue;
        items.push_back({"node_disk", Severity::problem, "node", node.name,
                         "The disk of node " + excerpt_of(node.name) + " is full",
                         "The node refuses writes until 64 MiB are free.", "starling doctor"});
    }
}

// Of the items with one name only the first are kept, so each kind is added worst first.
template <typename Thing, typename Measure>
std::vector<Thing> worst_first(std::vector<Thing> things, Measure measure) {
    std::ranges::stable_sort(things, std::ranges::greater{}, measure);
    return things;
}

bool is_unserved_group(const GroupInfo& group) {
    return group.members == 0 && group.lag > 0;
}

void attend_to_groups(AttentionItems& items, const std::vector<GroupInfo>& groups) {
    for (const GroupInfo& group : worst_first(groups, &GroupInfo::oldest)) {
        const std::string title = "Group " + excerpt_of(group.group);
        const std::string backlog = "It has " + plural_of(group.lag, "unhandled event") +
                                    "; the oldest has waited " +
                                    rough_time(group.oldest.value_or(Duration{0})) + ".";
        if (is_unserved_group(group)) {
            items.push_back({"group_unserved", Severity::problem, "group", group.group,
                             title + " has no consumer", backlog, "starling group ls"});
        } else if (group.alarm) {
            items.push_back({"group_lagging", Severity::problem, "group", group.group,
                             title + " lags by more than the policy allows", backlog,
                             "starling group ls"});
        }
    }
    for (const GroupInfo& group : worst_first(groups, &GroupInfo::dead)) {
        if (group.dead == 0) break;
        items.push_back({"group_dead_events", Severity::warning, "group", group.group,
                         "Group " + excerpt_of(group.group) + " has " +
                             plural_of(group.dead, "dead-lettered event"),
                         "The group does not handle them until they are requeued.",
                         "starling dead ls"});
    }
}

AttentionItem attention_for(const HumanQuestion& question, std::uint64_t now_ms) {
    const std::string asker = question.agent.empty() ? "a client" : excerpt_of(question.agent);
    const auto* fallback = question.default_answer.as<std::string>();
    const std::string end =
        fallback == nullptr ? "expires" : "becomes '" + excerpt_of(*fallback) + "'";
    const std::string left = rough_time(question.until_ms - std::min(question.until_ms, now_ms));
    return {"question_open",
            Severity::warning,
            "question",
            question.id,
            excerpt_of(question.text),
            "Asked by " + asker + ". Without an answer it " + end + " in " + left + ".",
            command_about("starling inbox show", question.id)};
}

// Names at most three different writers.
std::string writers_of_conflict(const Contest& conflict) {
    std::vector<std::string> names;
    for (const Rival& rival : conflict.values) {
        std::string name = rival.agent.empty() ? "a client" : excerpt_of(rival.agent);
        if (std::ranges::find(names, name) == names.end()) names.push_back(std::move(name));
        if (names.size() == 3) return names[0] + ", " + names[1] + " and " + names[2];
    }
    if (names.empty()) return "clients";
    return names.size() == 1 ? names[0] : names[0] + " and " + names[1];
}

AttentionItem attention_for(const Contest& conflict) {
    const bool is_past = std::ranges::any_of(conflict.values, &Rival::overwritten);
    return {"conflict_open",
            Severity::warning,
            "conflict",
            conflict.key,
            plural_of(conflict.values.size(), "value") + " for " + excerpt_of(conflict.key),
            is_past ? "A write lost a conflict and was overwritten."
                    : "They were written concurrently by " + writers_of_conflict(conflict) + ".",
            command_about("starling conflict show", conflict.key)};
}

void attend_to_gauges(AttentionItems& items, const Overview& overview) {
    const auto add = [&](const char* key, const std::string& title, const OverviewGauge& gauge) {
        if (gauge.state != GaugeState::over) return;
        const auto text = [&](std::uint64_t figure) {
            const std::uint64_t thousands = (figure + 500) / 1000;
            if (gauge.unit == GaugeUnit::microseconds) return rough_time(thousands);
            return std::to_string(thousands / 10) + "." + std::to_string(thousands % 10) + " %";
        };
        items.push_back({"gauge_over", Severity::warning, "gauge", key,
                         title + " is over its target",
                         "It is " + text(gauge.value.value_or(0)) + ", and the target is " +
                             text(gauge.target.value_or(0)) + ".",
                         "starling overview"});
    };
    add("decision_latency", "Decision latency", overview.gauges.decision_latency);
    add("staleness", "Staleness", overview.gauges.staleness);
    add("conflict_rate", "The conflict rate", overview.gauges.conflict_rate);
    for (const OverviewAgent& agent : worst_first(overview.agents, &OverviewAgent::decision_p95)) {
        if (agent.health != AgentHealth::slow || agent.agent.empty()) continue;
        items.push_back({"agent_slow", Severity::warning, "agent", agent.agent,
                         "Agent " + excerpt_of(agent.agent) + " waits long for decisions",
                         "The 95th percentile of " + plural_of(agent.decisions, "decision") +
                             " is " + rough_time(agent.decision_p95.value_or(Duration{0})) + ".",
                         "starling overview"});
    }
}

// I2
void keep_worst_items(Overview& overview, AttentionItems items) {
    std::ranges::stable_sort(items, std::ranges::greater{}, &AttentionItem::severity);
    std::map<std::string, std::size_t> kept;
    for (AttentionItem& item : items) {
        if (overview.attention.size() == attention_max) return;
        if (++kept[item.name] > attention_of_one_name_max) continue;
        overview.attention.push_back(std::move(item));
    }
}

}  // namespace

void add_attention(Overview& overview, const MeshSurvey& survey, std::uint64_t dead_tasks) {
    AttentionItems items;
    attend_to_nodes(items, overview, survey);
    overview.counts.nodes_troubled = items.size();
    if (!overview.quorum.holds) {
        items.insert(items.begin(),
                     {"no_quorum", Severity::problem, "mesh", "", "There is no quorum",
                      voters_sentence(overview.quorum), "starling doctor"});
    }
    if (survey.groups) {
        attend_to_groups(items, survey.groups->groups);
        for (const GroupInfo& group : survey.groups->groups) {
            if (is_unserved_group(group) || group.alarm || group.dead > 0) {
                ++overview.counts.groups_troubled;
            }
        }
    }
    const std::vector<HumanQuestion>& questions = survey.questions.questions;
    for (const HumanQuestion& each : questions) items.push_back(attention_for(each, survey.now_ms));
    for (const Contest& each : survey.conflicts.contests) items.push_back(attention_for(each));
    if (dead_tasks > 0) {
        items.push_back({"tasks_dead", Severity::warning, "tasks", "dead",
                         plural_of(dead_tasks, "task") + " failed for the last time",
                         "They were dead-lettered within the last " + rough_time(overview.window) +
                             ", and may have been requeued since.",
                         "starling dead ls"});
    }
    if (const std::uint64_t stuck = survey.stuck.counts.value_or(TaskCounts{}).total; stuck > 0) {
        items.push_back({"tasks_stuck", Severity::warning, "tasks", "stuck",
                         plural_of(stuck, "task") + (stuck == 1 ? " is stuck" : " are stuck"),
                         "A stuck task has made no progress, or has waited for a lock or a "
                         "reservation, for longer than its skill's stuck_after.",
                         "starling task ls --stuck"});
    }
    if (const std::uint64_t count = survey.diverged.counts.value_or(TaskCounts{}).total;
        count > 0) {
        items.push_back(
            {"tasks_diverged", Severity::warning, "tasks", "diverged",
             plural_of(count, "task") + (count == 1 ? " waits" : " wait") + " for an acceptance",
             "No attached build may continue such a task. It goes on after a rollback, "
             "or after the starling task accept that its page shows.",
             "starling task ls --diverged"});
    }
    attend_to_gauges(items, overview);
    const std::uint64_t listed = std::min<std::uint64_t>(survey.questions.open, questions.size());
    overview.attention_total = items.size() + survey.questions.open - listed;
    keep_worst_items(overview, std::move(items));
}

}  // namespace starling::node
