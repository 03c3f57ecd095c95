// The history of a task as its next run gets it: the path of its calls, and their keys.
#include "node/kit/reserved.hpp"
#include "node/services/tasks/call_history.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace starling::node {
namespace {

// The mesh comes last, because workers append this text to the name of a step.
std::string key_suffix(std::uint64_t mesh, std::uint32_t life) {
    const std::string restart = life == 0 ? std::string() : "/restart-" + std::to_string(life);
    if (mesh == 0) return restart;
    std::array<std::uint8_t, 8> bytes{};
    store_u64(bytes, mesh);
    return restart + '@' + to_hex(bytes);
}

std::string owned_name_of(const CallRecord& call) {
    if (call.kind != TaskStepKind::owned || call.opening == nullptr) return {};
    Decoder decoder;
    const auto wait = decoded<auction::Wait>(decoder, call.opening->value);
    return wait ? std::string(name_of(wait->owned)) : std::string();
}

}  // namespace

StepKey CallHistory::key_of(const TaskId& task, const auction::KeyScope& scope,
                            const std::string& name) const {
    const auto restarted = restarted_.find(name);
    const std::uint32_t life =
        restarted == restarted_.end() ? scope.life.value_or(0) : restarted->second;
    const CallRecord* call = find(name);
    return {name, task.hex() + '/' + name + key_suffix(scope.mesh, life),
            call == nullptr ? 0 : call->failures};
}

// A client may name any step as the outer one, so the walk must survive a cycle.
bool CallHistory::is_inside_ended_step(const CallRecord& call) const {
    constexpr std::size_t depth_max = 64;
    const CallRecord* inner = &call;
    for (std::size_t depth = 0; depth < depth_max && !inner->inside.empty(); ++depth) {
        const CallRecord* outer = find(inner->inside);
        if (outer == nullptr) break;
        if (outer->result != nullptr || failed_.contains(inner->inside)) return true;
        inner = outer;
    }
    return false;
}

std::vector<RecordedCall> CallHistory::path() const {
    const std::size_t built = built_until();
    std::map<std::size_t, RecordedCall> ordered;
    for (const auto& [name, call] : calls_) {
        const bool has_result = result_of(call) != nullptr;
        const bool is_known = has_result || call.opening != nullptr || !call.choices.empty();
        if (!is_known || name.starts_with(reserved_prefix) || is_inside_ended_step(call)) continue;
        const auto failure = failed_.find(name);
        const bool has_failed = failure != failed_.end();
        // A log without choices does not show where its saves were.
        ordered[call.first] = {.name = name,
                               .kind = call.kind,
                               .owned = owned_name_of(call),
                               .inside = call.inside,
                               .mark = call.mark.value,
                               .build = call.mark.build,
                               .left = call.first > last_rejection_,
                               .before_save = call.first < last_save_ || predates_choices_,
                               .has_result = has_result,
                               .failed = has_failed,
                               .built_on = has_failed && failure->second < built};
    }
    std::vector<RecordedCall> calls;
    calls.reserve(ordered.size());
    for (auto& [place, call] : ordered) calls.push_back(std::move(call));
    const auto newest = std::find_if(calls.rbegin(), calls.rend(), [](const RecordedCall& call) {
        return call.left && call.inside.empty();
    });
    if (newest != calls.rend()) newest->newest = true;
    return calls;
}

TaskReplay CallHistory::replay(const TaskId& task, const auction::KeyScope& scope) const {
    TaskReplay replay{.next_choice = next_choice_,
                      .key_suffix = key_suffix(scope.mesh, scope.life.value_or(0)),
                      .predates_choices = predates_choices_,
                      .rules = rules_,
                      .saved_at = saved_at_,
                      .build = build_,
                      .path = path()};
    for (const auto& [place, choice] : choices_) {
        const bool is_skipped =
            choice.how == ChoiceKind::failed || choice.how == ChoiceKind::gave_up;
        replay.choices.emplace_back(choice).before_save = is_skipped && place < last_save_;
    }
    std::set<std::string> listed;
    for (const auto& [name, life] : restarted_) listed.insert(name);
    for (const auto& [name, call] : calls_) {
        if (call.failures > 0) listed.insert(name);
    }
    for (const std::string& name : listed) replay.keys.push_back(key_of(task, scope, name));
    for (const std::string& name : unfit_) {
        if (replay.unfit.size() < limits::page_items) replay.unfit.push_back(name);
    }
    return replay;
}

}  // namespace starling::node
