#include "node/services/steps/block_choices.hpp"

#include "base/characters.hpp"
#include "node/services/steps/wait_release.hpp"

namespace starling::node {
namespace {

constexpr Duration block_choice_retried_after = std::chrono::milliseconds{500};

Error wrong_block(std::string message, std::string hint) {
    Error error = step_malformed(std::move(message));
    error.hint = std::move(hint);
    return error;
}

}  // namespace

std::optional<Error> fault_in_block_choice(RunSteps& run, const TaskChoice& choice) {
    if (!is_about_block(choice)) return std::nullopt;
    const NamedStep* step = run.find(choice.name);
    const bool is_held =
        step == nullptr
            ? choice.how == ChoiceKind::reserved || run.history.blocks().all().contains(choice.name)
            : step->kind == TaskStepKind::owned && choice.how != ChoiceKind::reserved;
    const std::string name = printable(choice.name);
    if (!is_held) {
        return wrong_block("the task has no lock or reservation named '" + name + "'",
                           "pass the name under which the task has locked or reserved, and not "
                           "the key or the limit");
    }
    const bool is_lock = step != nullptr && step->wait && step->wait->owned == auction::Owned::lock;
    if (choice.value["kind"] == Value("lock") && !is_lock) {
        return wrong_block("'" + name + "' is not a lock, so it cannot be unlocked",
                           "pass the name of a lock; a reservation ends with a settlement");
    }
    const auto* fields = choice.value.as<Value::Map>();
    const bool is_release = fields != nullptr && choice.how == ChoiceKind::released;
    for (const auto& [field, value] : is_release ? *fields : Value::Map()) {
        if (field == "spent" || field == "kind" || field == "raised" || field == "calls") continue;
        return step_malformed("the end of '" + name + "' has the unknown field '" + field +
                              R"('; expected a value such as {"spent": "12.5"})");
    }
    const bool is_map = choice.value.is_null() || fields != nullptr;
    if (is_map && choice.value["spent"].is_null()) return std::nullopt;
    if (step != nullptr && step->wait && step->wait->owned != auction::Owned::reservation) {
        return wrong_block("'" + name + "' is not a reservation, so it cannot be settled",
                           "pass the name of a reservation; a lock ends when it is unlocked");
    }
    if (spent_in(choice)) return std::nullopt;
    return step_malformed("the settlement of '" + name +
                          R"(' is not valid; expected a value such as {"spent": "12.5"})");
}

void BlockChoices::apply(RunSteps& run, const TaskChoice& choice, const Turn& turn) {
    const NamedStep* step = run.find(choice.name);
    std::deque<Job>& queue = queues_[run.award.task];
    queue.push_back({choice, step == nullptr ? std::nullopt : step->wait, owned_.run_of(run)});
    if (queue.size() == 1) due_.set(run.award.task, turn.now.boot_time);
}

void BlockChoices::settle(const TaskHoldRecord& record, const Turn& turn) {
    std::deque<Job>& queue = queues_[record.run.task];
    queue.push_back({{}, {}, record.run, record});
    if (queue.size() == 1) due_.set(record.run.task, turn.now.boot_time);
}

void BlockChoices::catch_up(RunSteps& run, const Turn& turn) {
    for (const auto& [name, block] : run.history.blocks().all()) {
        const NamedStep* step = run.find(name);
        if (!block.last || (step != nullptr && block.end == 0)) continue;
        const auction::Wait* wait = step != nullptr && step->wait ? &*step->wait : nullptr;
        if (owned_.may_lack(*block.last, wait, owned_.run_of(run), turn))
            apply(run, *block.last, turn);
    }
}

void BlockChoices::end_leftovers(RunSteps& run, const std::vector<Leftover>& left,
                                 const Turn& turn) {
    const OwningRun owner = owned_.run_of(run);
    for (const auto& [choice, wait] : left) {
        const bool is_block = choice.how == ChoiceKind::released;
        if (is_block && !owned_.may_lack(choice, wait ? &*wait : nullptr, owner, turn)) continue;
        std::deque<Job>& queue = queues_[run.award.task];
        queue.push_back({choice, wait, owner});
        if (queue.size() == 1) due_.set(run.award.task, turn.now.boot_time);
    }
}

void BlockChoices::after(const TaskId& task, Then then, const Turn& turn) {
    if (!is_applying(task)) return then(turn);
    queues_.at(task).back().waiting.push_back(std::move(then));
}

void BlockChoices::on_tick(const Turn& turn) {
    while (const auto task = due_.take_due(turn.now.boot_time)) {
        const Job job = queues_.at(*task).front();
        const auto done = [this, task = *task](bool is_done, const Turn& later) {
            on_applied(task, is_done, later);
        };
        if (job.settlement) {
            owned_.settle(*job.settlement, done, turn);
        } else if (job.choice.how != ChoiceKind::gave_up || !job.wait) {
            owned_.apply(job.choice, job.wait ? &*job.wait : nullptr, job.run, done, turn);
        } else if (job.wait->kind == TaskStepKind::owned) {
            owned_.abandon(*job.wait, job.run, done, turn);
        } else {
            release_wait(calls_, *job.wait, done);
        }
    }
}

void BlockChoices::on_applied(const TaskId& task, bool is_done, const Turn& turn) {
    if (!is_done) return due_.set(task, turn.now.boot_time + block_choice_retried_after);
    std::deque<Job>& queue = queues_.at(task);
    const std::vector<Then> waiting = std::move(queue.front().waiting);
    queue.pop_front();
    if (queue.empty()) {
        queues_.erase(task);
    } else {
        due_.set(task, turn.now.boot_time);
    }
    for (const Then& then : waiting) then(turn);
}

}  // namespace starling::node
