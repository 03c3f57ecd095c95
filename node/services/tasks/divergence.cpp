#include "node/services/tasks/divergence.hpp"

#include "auction/steps/call_pattern.hpp"
#include "auction/task/view.hpp"
#include "base/characters.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

using auction::Obstacle;

constexpr std::size_t diverged_names_max = 32;
constexpr std::size_t diverged_next_bytes = 2048;

Value list_of_names(const std::vector<std::string>& names) {
    return Value::List(names.begin(), names.end());
}

// A worker of release 0.3.0 may have left the advice to the node.
std::optional<Divergence> shown_stop(const Bytes& stored) {
    if (stored.empty()) return std::nullopt;
    Decoder decoder;
    Reader in = decoder.parse(stored);
    Divergence stop;
    each_field(stop, [&](std::string_view, auto& field) { read_field(in, field); });
    if (!in.ok() || stop.reason.empty()) return std::nullopt;
    if (!stop.next.empty()) return stop;
    std::string name;
    for (const char each : stop.recorded.empty() ? "NAME" : stop.recorded.front())
        name.append(each == '"' || each == '\\' ? "\\" : "").push_back(each);
    stop.next = "roll back, or deploy changed={\"" + name +
                R"(": "reuse"} to take the recorded result, or "repeat" to do the work again)";
    return stop;
}

// The option for a build that the task does not pass to by default. Its quote has named it.
std::string option_for_other_agent(const auction::QuoteTable& bids, const std::string& owner) {
    std::string option;
    for (const auction::Quote& bid : bids.rows) {
        const Obstacle obstacle = obstacle_of(bid);
        if (obstacle.kind != Obstacle::other_build) continue;
        if (bid.worker.agent == owner) return {};
        option = " --to " + shell_word(obstacle.build);
    }
    return option;
}

bool has_obstacle(const auction::QuoteTable& bids, Obstacle::Kind kind,
                  const std::string& agent = {}) {
    return std::ranges::any_of(bids.rows, [&](const auction::Quote& bid) {
        return (agent.empty() || bid.worker.agent == agent) && obstacle_of(bid).kind == kind;
    });
}

}  // namespace

Divergence trimmed_divergence(Divergence given) {
    for (std::string* text : {&given.reason, &given.build, &given.call})
        *text = auction::cut_text(std::move(*text));
    given.next = std::string(text_start(given.next, diverged_next_bytes));
    given.recorded.resize(std::min(given.recorded.size(), diverged_names_max));
    for (std::string& name : given.recorded) name = auction::cut_text(std::move(name));
    return given;
}

Bytes stored_divergence(const Divergence& trimmed) {
    Bytes bytes;
    Writer out(bytes);
    write_field(out, trimmed);
    return bytes;
}

std::string accept_command(const std::string& task, const std::string& options,
                           const std::string& when) {
    return "starling task accept " + task + (options.empty() ? "" : " ") + options + "  # " + when;
}

std::string accept_command(const std::string& task, const std::string& option,
                           const std::string& name, const std::string& when) {
    return accept_command(task, option + ' ' + shell_word(auction::pattern_for_call(name)), when);
}

std::optional<Divergence> shown_divergence(const TaskInfo& task, const auction::Binding& binding,
                                           const auction::QuoteTable& bids, const Bytes& stop) {
    if (task.state != TaskState::waiting || task.why != name_of(auction::WaitReason::diverged))
        return std::nullopt;
    if (task.owner && has_obstacle(bids, Obstacle::declined_records)) {
        return Divergence{
            .reason = "the agent " + printable(task.owner->agent) +
                      " has declined it after an effect, and no other may continue its answers",
            .next = accept_command(task.id, "--afresh", "to start over, and repeat its effects")};
    }
    if (!task.owner || !binding.stopped_by.empty()) return shown_stop(stop);
    const std::string to = option_for_other_agent(bids, task.owner->agent);
    if (has_obstacle(bids, Obstacle::over_limit) &&
        !has_obstacle(bids, Obstacle::other_build, task.owner->agent)) {
        return Divergence{.reason =
                              "it has started afresh four times, and no worker of its last "
                              "agent, " +
                              printable(task.owner->agent) + ", is attached",
                          .next = accept_command(task.id, "--afresh", "to allow one more")};
    }
    const std::string from = to.empty() ? "" : " --from " + shell_word(task.owner->build);
    return Divergence{
        .reason = "it belongs to the build " + task.owner->build +
                  ", and no attached build is accepted for it",
        .next = accept_command(task.id + to, "", "if the new code fits this task") + '\n' +
                accept_command("--skill " + shell_word(task.skill) + from + to, "",
                               "if it fits all such tasks") +
                '\n' +
                accept_command(task.id, "--afresh", "to start over, and repeat its effects")};
}

Value diverged_event_data(const auction::Record& task, const std::string& worker,
                          const Divergence& divergence) {
    return Value::Map{{"task", task.id.hex()},
                      {"key", task.spec.key},
                      {"skill", task.spec.skill},
                      {"worker", worker},
                      {"stopped", true},
                      {"reason", divergence.reason},
                      {"build", divergence.build},
                      {"call", divergence.call},
                      {"recorded", list_of_names(divergence.recorded)},
                      {"next", divergence.next}};
}

}  // namespace starling::node
