#include "runtime/api/task_path.hpp"

#include "base/limits.hpp"
#include "node/calls/asked.hpp"

#include <algorithm>
#include <utility>

namespace starling::detail {
namespace {

std::string kind_of_wait(const TaskWait* wait) {
    if (wait == nullptr) return "step";
    if (wait->kind != TaskStepKind::owned) return std::string(name_of(wait->kind));
    if (wait->key) return "lock";
    return wait->reservation ? "reservation" : "vote";
}

}  // namespace

Value mark_of(const TaskWait& wait) {
    const auto question = [](const std::string& text, const std::vector<std::string>& options) {
        return Value::Map{{"question", text},
                          {"options", Value::List(options.begin(), options.end())}};
    };
    Value::Map asked;
    if (wait.question) asked = question(wait.question->text, wait.question->options);
    if (wait.question) asked["to"] = wait.question->to;
    if (wait.motion) asked = question(wait.motion->question, wait.motion->options);
    if (wait.key) asked["key"] = *wait.key;
    if (const auto& wanted = wait.reservation)
        asked = {{"limit", wanted->limit}, {"amount", wanted->amount.text()}};
    return node::mark_of_asked(std::move(asked));
}

TaskPath::TaskPath(const Assignment& assignment) {
    if (!assignment.replay) return;
    const TaskReplay& replay = *assignment.replay;
    for (const RecordedCall& call : replay.path) {
        known_.insert(call.name);
        if (call.owed) left_.emplace(call.name, left_.size());
        if (!call.inside.empty()) inside_[call.name] = call.inside;
        if (call.kind != TaskStepKind::step && !call.has_result) open_waits_.insert(call.name);
        records_[call.name] = call;
    }
    for (const TaskStep& step : assignment.steps) known_.insert(step.name);
    for (const TaskChoice& choice : replay.choices) known_.insert(choice.name);
    for (const StepKey& key : replay.keys) known_.insert(key.name);
    for (const CallAlias& alias : replay.aliases) aliases_[alias.name] = alias.recorded;
}

std::string TaskPath::recorded_name(const std::string& name) {
    const std::scoped_lock held(lock_);
    const auto alias = aliases_.find(name);
    return alias == aliases_.end() ? name : alias->second;
}

std::optional<HeldCall> TaskPath::reach(const std::string& name, const TaskWait* wait) {
    const std::scoped_lock held(lock_);
    HeldCall call{.name = recorded_name(name), .kind = kind_of_wait(wait)};
    call.key_read = keys_read_.contains(name);
    if (!known_.contains(call.name)) return left_.empty() ? std::nullopt : std::optional(call);
    left_.erase(call.name);
    const auto found = records_.extract(call.name);
    if (found.empty()) return std::nullopt;
    const RecordedCall& record = found.mapped();
    const std::string kind =
        record.owned.empty() ? std::string(name_of(record.kind)) : record.owned;
    call.differs = node::difference_from_record(
        {call.name, call.kind, wait == nullptr ? Value() : mark_of(*wait)}, kind, record.mark);
    return call.differs.empty() ? std::nullopt : std::optional(call);
}

std::vector<std::string> TaskPath::unreached() const {
    std::map<std::size_t, std::string> ordered;
    for (const auto& [name, position] : left_) ordered[position] = name;
    std::vector<std::string> names;
    for (auto& [position, name] : ordered) {
        if (names.size() < limits::page_items) names.push_back(std::move(name));
    }
    return names;
}

// A C++ handler has one branch, so it has settled whenever it makes a call.
HeldCalls TaskPath::request_for(HeldCall call) {
    const std::scoped_lock held(lock_);
    HeldCalls request;
    request.calls.push_back(std::move(call));
    request.unreached = unreached();
    request.settled = true;
    return request;
}

void TaskPath::admit(const std::string& name, const std::string& recorded) {
    const std::scoped_lock held(lock_);
    aliases_[name] = recorded;
    known_.insert(recorded);
}

bool TaskPath::is_open_wait(const std::string& recorded) {
    const std::scoped_lock held(lock_);
    return open_waits_.contains(recorded);
}

void TaskPath::note_read(const std::string& recorded) {
    const std::scoped_lock held(lock_);
    left_.erase(recorded);
}

void TaskPath::note_key_read(const std::string& name) {
    const std::scoped_lock held(lock_);
    keys_read_.insert(name);
}

void TaskPath::note_saved_read() {
    const std::scoped_lock held(lock_);
    std::erase_if(left_, [&](const auto& each) { return records_.at(each.first).unless_saved; });
}

void TaskPath::note_all_read() {
    const std::scoped_lock held(lock_);
    left_.clear();
}

void TaskPath::note_failed(const std::string& step) {
    const std::scoped_lock held(lock_);
    for (std::vector<std::string> outer{step}; !outer.empty();) {
        const std::string around = std::move(outer.back());
        outer.pop_back();
        std::erase_if(inside_, [&](const auto& each) {
            if (each.second != around) return false;
            left_.erase(each.first);
            outer.push_back(each.first);
            return true;
        });
    }
}

std::optional<Divergence> TaskPath::stop_at_return() {
    const std::scoped_lock held(lock_);
    if (left_.empty()) return std::nullopt;
    Divergence stop{.recorded = unreached()};
    stop.reason = node::reason_of_early_return(stop.recorded.front());
    return stop;
}

}  // namespace starling::detail
