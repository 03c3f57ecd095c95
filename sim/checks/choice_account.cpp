#include "sim/checks/choice_account.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

constexpr const char* choices_survive = "choices_survive";
constexpr const char* escapes_are_struck = "escapes_are_struck";
constexpr const char* task_locks_exclude = "task_locks_exclude";

// The failure of a call's last try that has ended, or null.
const TaskChoice* last_failure(const std::vector<TaskChoice>& choices, const std::string& name) {
    const auto last = std::find_if(choices.rbegin(), choices.rend(), [&](const TaskChoice& each) {
        return each.name == name && each.how != ChoiceKind::began;
    });
    return last != choices.rend() && last->how == ChoiceKind::failed ? &*last : nullptr;
}

bool is_built_on(const std::vector<TaskChoice>& choices, const TaskChoice& failure) {
    return std::ranges::any_of(choices, [&](const TaskChoice& each) {
        return each.how == ChoiceKind::began && each.number > failure.number &&
               each.kind != TaskStepKind::sleep && last_failure(choices, each.name) == nullptr;
    });
}

}  // namespace

const TaskChoice* last_choice(const std::vector<TaskChoice>& choices, const std::string& name) {
    const auto last = std::find_if(choices.rbegin(), choices.rend(),
                                   [&](const TaskChoice& each) { return each.name == name; });
    return last == choices.rend() ? nullptr : &*last;
}

void ChoiceAccount::expect() {
    for (const char* each :
         {choices_survive, escapes_are_struck, events_invariant, task_locks_exclude}) {
        findings_.expect(each);
    }
}

void ChoiceAccount::on_assigned(const Witness& by, const Choices& choices,
                                const std::vector<TaskStep>& steps) {
    require(std::ranges::is_sorted(choices, {}, &TaskChoice::number), choices_survive, by,
            "its choices are out of order");
    std::set<Key>& start = logs_[by.log].starts[by.epoch];
    for (const TaskChoice& choice : choices) start.insert(key_of(choice));
    on_confirmed(by, choices);
    for (const TaskStep& step : steps) {
        const TaskChoice* last = last_choice(choices, step.name);
        if (step.kind != TaskStepKind::event || last == nullptr) continue;
        require(last->how != ChoiceKind::gave_up, events_invariant, by,
                step.name + " was given up, but has an event");
    }
}

// A cancellation or a takeover can overtake a failure. A later run then gives its own failure the
// same number, possibly before the replaced run reports.
void ChoiceAccount::note_sender(const Witness& by, const Choices& choices) {
    auto& senders = logs_[by.log].senders;
    for (const TaskChoice& choice : choices) {
        if (choice.how == ChoiceKind::failed) senders[key_of(choice)].insert(by.epoch);
    }
}

void ChoiceAccount::on_sending(const Witness& by, const Choices& choices) {
    note_sender(by, choices);
    Told& told = logs_[by.log];
    for (const TaskChoice& choice : choices) {
        if (choice.how != ChoiceKind::failed || is_built_on(choices, choice)) continue;
        told.unused.insert(key_of(choice));
    }
}

void ChoiceAccount::on_confirmed(const Witness& by, const Choices& choices) {
    auto& confirmed = logs_[by.log].confirmed;
    for (const TaskChoice& choice : choices) {
        if (choice.how == ChoiceKind::began) continue;  // the node drops repeated ones
        auction::Epoch& lowest = confirmed.try_emplace(key_of(choice), by.epoch).first->second;
        lowest = std::min(lowest, by.epoch);
    }
    compare(by);
}

void ChoiceAccount::on_failing(const Witness& by, const Choices& choices,
                               const std::string& escaped) {
    note_sender(by, choices);
    for (const TaskChoice& choice : choices) {
        const TaskChoice* failure = last_failure(choices, choice.name);
        if (failure == nullptr) continue;
        if (escaped.empty() || escaped == choice.name || !is_built_on(choices, *failure)) {
            logs_[by.log].strikable.insert(key_of(choice));
        }
    }
}

void ChoiceAccount::on_escaped(const Witness& by, const TaskChoice& failure) {
    logs_[by.log].escaped.emplace(key_of(failure), by.epoch);
    compare(by);
}

void ChoiceAccount::compare(const Witness& by) {
    const Told& told = logs_[by.log];
    const auto is_sent_between = [&](const Key& key, const auction::Epoch& since,
                                     const auction::Epoch& until) {
        const auto senders = told.senders.find(key);
        if (senders == told.senders.end()) return false;
        const auto next = senders->second.upper_bound(since);
        return next != senders->second.end() && *next < until;
    };
    const auto check = [&](const char* invariant, const Key& key, const auction::Epoch& since,
                           bool is_kept) {
        for (auto start = told.starts.upper_bound(since); start != told.starts.end(); ++start) {
            if (start->first.life() > since.life() && told.unused.contains(key)) return;
            if (!is_kept && is_sent_between(key, since, start->first)) return;
            findings_.looked(invariant);
            if (start->second.contains(key) == is_kept) continue;
            require(false, invariant, by,
                    "round " + std::to_string(start->first.round) +
                        (is_kept ? " lacks " : " has ") +
                        std::string(name_of(std::get<ChoiceKind>(key))) + " " +
                        std::get<std::string>(key) + " of round " + std::to_string(since.round));
        }
    };
    for (const auto& [key, epoch] : told.confirmed) {
        if (!told.strikable.contains(key)) check(choices_survive, key, epoch, true);
    }
    for (const auto& [key, epoch] : told.escaped) check(escapes_are_struck, key, epoch, false);
}

void ChoiceAccount::on_locked(const Witness& by, const std::string& name, const std::string& key) {
    const auto may_be_over = [&](const Block& each) {
        return released_.contains(each) || may_have_ended_(each.first);
    };
    const Block block{by.log.first, name};
    if (may_be_over(block)) return;  // a replaced run may learn of its lock at any time
    Block& holder = holders_.try_emplace(key, block).first->second;
    require(
        holder == block || may_be_over(holder), task_locks_exclude, by,
        "it has the lock " + key + ", and so has task " + std::to_string(holder.first.prefix()));
    holder = block;
}

void ChoiceAccount::on_releasing(const TaskId& task, const std::string& name) {
    released_.emplace(task, name);
}

void ChoiceAccount::require(bool holds, const char* invariant, const Witness& by,
                            const std::string& flaw) {
    findings_.looked(invariant);
    if (holds) return;
    const std::string task = std::to_string(by.log.first.prefix());
    findings_.violated(invariant, {by.now, by.host, "task " + task + ": " + flaw});
}

ChoiceAccount::Key ChoiceAccount::key_of(const TaskChoice& choice) {
    return {choice.number, choice.how, choice.name};
}

}  // namespace starling::sim
