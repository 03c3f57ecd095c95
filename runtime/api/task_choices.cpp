#include "runtime/api/task_choices.hpp"

namespace starling::detail {

TaskChoices::TaskChoices(const Assignment& assignment) {
    if (!assignment.replay) return;
    unsent_.emplace();
    next_ = assignment.replay->next_choice;
    for (const TaskChoice& choice : assignment.replay->choices) {
        made_.emplace(choice.how, choice.name);
        if (choice.how == ChoiceKind::failed) earlier_[choice.name].push_back(choice);
    }
    for (const RecordedCall& call : assignment.replay->path) {
        if (call.built_on) built_on_.insert(call.name);
    }
}

void TaskChoices::note(TaskChoice choice) {
    const std::scoped_lock held(lock_);
    if (!unsent_) return;
    if (choice.how == ChoiceKind::began) {
        last_failure_ = {};
        built_on_.erase(choice.name);
    }
    choice.number = next_++;
    // The node may refuse a release, and the handler can then correct it.
    if (choice.how != ChoiceKind::released) made_.emplace(choice.how, choice.name);
    unsent_->choices.push_back(std::move(choice));
}

void TaskChoices::note_once(TaskChoice choice) {
    const std::scoped_lock held(lock_);
    if (!made_.contains({choice.how, choice.name})) note(std::move(choice));
}

void TaskChoices::note_outcome(const TaskStep& step) {
    const std::scoped_lock held(lock_);
    const Value error = stored_failure(step);
    last_failure_ = {error.is_null() ? "" : step.name};
    // A stored result without a choice needs none, and there may be more than fit into a request.
    if (!made_.contains({ChoiceKind::began, step.name})) return;
    const ChoiceKind how = error.is_null() ? ChoiceKind::got : ChoiceKind::failed;
    note_once({.how = how, .name = step.name, .value = error});
}

void TaskChoices::note_failure(const std::string& name, bool is_final) {
    const std::scoped_lock held(lock_);
    last_failure_ = {name, is_final};
}

void TaskChoices::note_raised(const std::string& name, bool is_final) {
    const std::scoped_lock held(lock_);
    if (last_failure_.name == name) return;
    built_on_.erase(name);
    last_failure_ = {.name = name, .is_final = is_final, .is_raised = true};
}

void TaskChoices::note_replay(bool has_read_saved) {
    const std::scoped_lock held(lock_);
    has_read_saved_ = has_read_saved_ || has_read_saved;
    if (unsent_) unsent_->replayed = true;
}

std::optional<TaskChoice> TaskChoices::take_earlier(const std::string& name) {
    const std::scoped_lock held(lock_);
    const auto found = earlier_.find(name);
    while (found != earlier_.end() && !found->second.empty()) {
        TaskChoice choice = std::move(found->second.front());
        found->second.pop_front();
        if (has_read_saved_ && choice.before_save) continue;
        note_replay();
        return choice;
    }
    return std::nullopt;
}

// A step with its own attempts is not tried again inside a run, so it has nothing to repeat.
void TaskChoices::pass(const TaskChoice& failure) {
    const std::scoped_lock held(lock_);
    if (!failure.retries) passed_.push_back(failure);
}

std::size_t TaskChoices::passed_count() {
    const std::scoped_lock held(lock_);
    return passed_.size();
}

void TaskChoices::rewind(std::size_t count, const std::vector<TaskChoice>& struck) {
    const std::scoped_lock held(lock_);
    for (; passed_.size() > count; passed_.pop_back()) {
        earlier_[passed_.back().name].push_front(passed_.back());
    }
    for (const TaskChoice& each : struck) {
        if (each.how == ChoiceKind::failed) earlier_.erase(each.name);
    }
}

std::optional<RunChoices> TaskChoices::take() {
    const std::scoped_lock held(lock_);
    if (!unsent_) return std::nullopt;
    return RunChoices{std::exchange(unsent_->choices, {}), unsent_->replayed};
}

std::optional<RunChoices> TaskChoices::take_last() {
    const std::scoped_lock held(lock_);
    return made_.empty() ? std::nullopt : take();
}

TaskChoices::LastFailure TaskChoices::last_failure() {
    const std::scoped_lock held(lock_);
    LastFailure last = last_failure_;
    last.has_fallback = built_on_.contains(last.name);
    return last;
}

}  // namespace starling::detail
