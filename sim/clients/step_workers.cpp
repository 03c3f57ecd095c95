// The workers of StepLoad. A callback names its run by number, because the run may have ended.
#include "auction/task/task.hpp"
#include "base/limits.hpp"
#include "sim/clients/step_load.hpp"

#include <algorithm>
#include <string_view>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration step_work_max = 40ms;
constexpr Duration long_step_work_max = 2s;
constexpr Duration await_timeout_max = 1500ms;
constexpr Duration mesh_time_error = 1s + 100ms;  // as documented, and wall clocks differ a little
constexpr std::string_view subtask_key_prefix = "starling/subtask/";

}  // namespace

void StepLoad::drop_runs(std::uint32_t host) {
    std::erase_if(runs_, [&](const auto& each) { return each.second.host == host; });
}

void StepLoad::on_news(std::uint32_t host, const node::AssignmentNews& news) {
    const Assignment& assignment = news.assignment;
    if (news.stop != TaskStop::none) {
        const auto stopped = std::ranges::find_if(runs_, [&](const auto& each) {
            const Run& run = each.second;
            return run.host == host && run.award.task == assignment.award.task &&
                   run.award.epoch == assignment.award.epoch;
        });
        if (stopped != runs_.end() && !stopped->second.is_stubborn) give_up(stopped->first);
        return;
    }
    const auto id = TaskId::from_hex(assignment.award.task);
    if (!id) return;
    tasks_[*id].exists = true;
    note_progress(*id, "assigned");
    if (assignment.skill == check_skill) return review(host, *id, assignment);
    start(host, *id, assignment);
}

void StepLoad::start(std::uint32_t host, const TaskId& id, const Assignment& assignment) {
    const std::size_t program = number_in(assignment.payload);
    STARLING_ASSERT(program < programs_.size());
    const auction::Epoch epoch = epoch_in(assignment.award);
    Task& task = tasks_[id];
    task.program = program;
    if (const std::string& key = assignment.key; key.starts_with(subtask_key_prefix)) {
        const std::size_t from = subtask_key_prefix.size();
        task.parent = TaskId::from_hex(key.substr(from, key.find('/', from) - from));
        findings_.looked(once_invariant);
        const std::string life = key.substr(0, key.rfind('/'));
        if (subtasks_.try_emplace({program, life}, id).first->second != id) {
            findings_.violated(once_invariant, {now_, host, life + " has two subtasks for a wait"});
        }
    }
    check_start(host, task, assignment);

    const std::uint64_t number = ++numbers_;
    Run& run = runs_[number];
    run.host = host;
    run.award = assignment.award;
    run.log = {id, task.offers > 1 ? epoch.life() : 0};
    run.saved = assignment.saved.is_null() ? 0 : number_in(assignment.saved);
    run.is_stubborn = now_ < setup_.healed_at && rng_.chance(1, 2);
    account_.on_assigned({run.log, epoch, host, now_}, assignment.steps, run.saved);
    for (const TaskStep& step : assignment.steps) take_step(run, step);
    go_on(number);
}

// A check rejects one result in three while there are faults, and so may use up the attempts.
void StepLoad::review(std::uint32_t host, const TaskId& id, const Assignment& assignment) {
    const Value& request = assignment.payload;
    const auto checked = std::ranges::find_if(tasks_, [&](const auto& each) {
        return each.second.program == number_in(request["data"]);
    });
    STARLING_ASSERT(checked != tasks_.end());
    tasks_[id].parent = checked->first;
    const bool accepts = now_ >= setup_.healed_at || !rng_.chance(1, 3);
    if (!accepts) checked->second.has_failed = true;
    if (accepts && request["worker"] != Value(worker_name(host))) {
        account_.on_accepted(number_in(request["result"]));
    }
    const Value::Map verdict{{"accept", accepts}, {"reason", "by chance"}};
    ask(host, node::TaskFinishAsk{assignment.award, verdict}, [](const auto&) {});
}

void StepLoad::check_start(std::uint32_t host, const Task& task, const Assignment& assignment) {
    if (task.offer.at_ms != 0) {
        const Duration due = std::chrono::milliseconds{task.offer.at_ms} - plan_epoch;
        check_time(task.offer.key + " started", host, due, majority_clock_error_);
    }
    for (const std::string& key : task.offer.after) {
        const TaskId predecessor = auction::keyed_id(key);
        const auto input = std::ranges::find(assignment.inputs, key, &TaskStep::name);
        const bool has_input = input != assignment.inputs.end();
        if (has_input) note_result(predecessor, input->value, host);
        findings_.looked(order_invariant);
        if (watch_.may_have_ended(predecessor) &&
            (has_input || task.offer.when != TaskWhen::done)) {
            continue;
        }
        findings_.violated(order_invariant,
                           {now_, host, task.offer.key + " started without the end of " + key});
    }
}

void StepLoad::check_time(const std::string& what, std::uint32_t host, Duration due,
                          Duration error) {
    findings_.looked(time_invariant);
    if (now_ + error + mesh_time_error >= due) return;
    findings_.violated(
        time_invariant,
        {now_, host, what + " " + std::to_string(count_ms(due - now_)) + " ms early"});
}

void StepLoad::take_step(Run& run, const TaskStep& step) {
    const TaskId id = run.log.first;
    run.recorded.insert(step.name);
    std::erase(run.open, step.name);
    note_progress(id, step.name);
    const auto* subtask = step.details["id"].as<std::string>();
    if (step.kind == TaskStepKind::subtask) {
        if (subtask == nullptr || step.details["state"] != Value("done")) return;
        note_result(TaskId::from_hex(*subtask).value_or(TaskId{}), step.value, run.host);
    }
    run.steps[step.name] = step_digest(step.value);
    const auto& due = tasks_[id].due;
    const auto timer = due.find(step.name);
    if (timer == due.end() || !step.value.is_null()) return;
    // A node that reaches no majority of the clocks has only its own to begin a wait by.
    check_time("wait " + step.name + " of task " + std::to_string(id.prefix()) + " ended", run.host,
               timer->second, clock_error_);
}

void StepLoad::go_on(std::uint64_t number) {
    const auto run = runs_.find(number);
    if (run == runs_.end() || run->second.calls > 0) return;
    if (!run->second.open.empty()) {
        return rng_.chance(1, 2) ? await(number) : suspend(number, std::nullopt);
    }
    const bool is_long = now_ < setup_.healed_at && rng_.chance(1, 6);
    after(rng_.between({}, is_long ? long_step_work_max : step_work_max),
          [this, number] { begin_stage(number); });
}

void StepLoad::begin_stage(std::uint64_t number) {
    const auto found = runs_.find(number);
    if (found == runs_.end()) return;
    Run& run = found->second;
    const auto& stages = programs_[*tasks_[run.log.first].program].stages;
    const auto is_recorded = [&](const StepOperation& each) {
        return run.recorded.contains(each.name);
    };
    while (run.stage < stages.size() && std::ranges::all_of(stages[run.stage], is_recorded)) {
        ++run.stage;
    }
    if (now_ < setup_.healed_at && rng_.chance(1, 16)) return fail(number, !rng_.chance(1, 4));
    if (run.stage == stages.size()) return finish(number);
    const std::vector<StepOperation>& stage = stages[run.stage++];
    for (const StepOperation& operation : stage) {
        if (is_recorded(operation)) continue;
        if (operation.kind == TaskStepKind::step) {
            write(number, operation.name);
        } else {
            open(number, operation, stage.size() == 1 && operation.is_awaited && rng_.chance(1, 3));
        }
    }
}

// One value in fifty is a blob, and one more is a blob only if it is saved.
Value StepLoad::padded(std::size_t number) {
    const std::uint64_t sort = rng_.below(50);
    if (sort > 1) return number;
    const std::size_t bytes = 1 + (sort == 0 ? limits::encoded_value_bytes : limits::saved_in_head);
    return Value::List{number, Value::Bytes(bytes, static_cast<std::uint8_t>(number))};
}

// Records a step, or saves if `name` is empty.
void StepLoad::write(std::uint64_t number, const std::string& name) {
    Run& run = runs_.at(number);
    ++run.calls;
    if (name.empty()) run.saved = account_.add_save(run.saved);
    const TaskStep step{name, TaskStepKind::step, padded(name.empty() ? run.saved : ++numbers_)};
    if (!name.empty()) run.steps[name] = step_digest(step.value);
    const auto then = [this, number, step, log = run.log, host = run.host,
                       granted = watch_.granted(run.log.first)](const Result<TaskReport>& report) {
        if (report && report->counts) {
            const StepAccount::Witness by = witness(log, host);
            account_.on_written(by, granted);
            if (step.name.empty()) {
                account_.on_saved(by, number_in(step.value));
            } else {
                account_.on_step(by, step);
                note_progress(log.first, step.name);
            }
        }
        on_waits(number, report.map([](TaskReport each) { return WaitReport{each.counts}; }));
    };
    if (name.empty()) return ask(run.host, node::TaskSaveAsk{run.award, step.value}, then);
    ask(run.host, node::StepRecordAsk{run.award, name, step.value}, then);
}

void StepLoad::open(std::uint64_t number, const StepOperation& operation, bool suspends) {
    Run& run = runs_.at(number);
    const TaskId id = run.log.first;
    Task& task = tasks_[id];
    TaskWait wait{operation.name, operation.kind};
    const Duration duration = operation.duration.value_or(Duration{});
    if (operation.kind == TaskStepKind::human) {
        wait.question = QuestionRequest{.text = "go on?",
                                        .options = {"yes", "no", "later"},
                                        .default_answer = "later",
                                        .within = duration};
        after(rng_.between({}, 2 * duration), [this, id] { answer_questions(id); });
    } else if (operation.kind == TaskStepKind::subtask) {
        wait.task = offer_of(operation.subtask);
    } else if (operation.duration) {
        wait.duration = duration;
        task.due.try_emplace(operation.name, now_ + duration);
    }
    if (operation.kind == TaskStepKind::event) {
        wait.types = {event_type};
        wait.subject = operation.name == "never" ? operation.name : std::to_string(*task.program);
    }
    // An open that was lost in a fault is repeated once the mesh has healed, and begins anew.
    note_progress(id, (now_ < setup_.healed_at ? "open " : "reopen ") + wait.name, duration);
    if (suspends) return suspend(number, wait);
    if (operation.is_awaited) run.open.push_back(wait.name);
    ++run.calls;
    ask(run.host, node::WaitOpenAsk{run.award, wait},
        [this, number](const Result<WaitReport>& report) { on_waits(number, report); });
}

// Workers whose slots all wait for subtasks would deadlock, so those waits are idle.
void StepLoad::await(std::uint64_t number) {
    Run& run = runs_.at(number);
    ++run.calls;
    const auto& due = tasks_[run.log.first].due;
    const auto has_timer = [&](const std::string& name) { return due.contains(name); };
    AwaitOptions options;
    options.idle = !std::ranges::all_of(run.open, has_timer) || rng_.chance(1, 2);
    if (!options.idle || rng_.chance(1, 2)) options.timeout = rng_.between(1ms, await_timeout_max);
    ask(run.host, node::WaitsAwaitAsk{run.award, run.open, options},
        [this, number](const Result<WaitReport>& report) { on_waits(number, report); });
}

void StepLoad::suspend(std::uint64_t number, const std::optional<TaskWait>& wait) {
    Run& run = runs_.at(number);
    ++run.calls;
    run.is_stubborn = true;  // the stop notice of a suspension needs no reply
    ask(run.host, node::TaskSuspendAsk{run.award, run.open, wait},
        [this, number](const Result<TaskReport>& report) {
            const auto found = runs_.find(number);
            if (found == runs_.end()) return;
            if (report && report->counts) return static_cast<void>(runs_.erase(found));
            if (!report) tasks_[found->second.log.first].has_failed = true;
            if (!report) check_error(found->second, report.error());
            give_up(number);
        });
}

void StepLoad::on_waits(std::uint64_t number, const Result<WaitReport>& report) {
    const auto found = runs_.find(number);
    if (found == runs_.end()) return;
    Run& run = found->second;
    --run.calls;
    if (!report) check_error(run, report.error());
    if (!report || (!report->counts && !run.is_stubborn)) return give_up(number);
    run.is_replaced = run.is_replaced || !report->counts;
    if (run.is_replaced) run.open.clear();
    for (const TaskStep& step : report->steps) {
        account_.on_step(witness(run.log, run.host), step);
        take_step(run, step);
    }
    go_on(number);
}

// The calls are well formed. So the node's log differs from what the worker was told of it.
void StepLoad::check_error(const Run& run, const Error& error) {
    if (error.code != ErrorCode::invalid && error.code != ErrorCode::conflict) return;
    findings_.violated(
        StepAccount::values_invariant,
        {now_, run.host, "task " + std::to_string(run.log.first.prefix()) + ": " + error.message});
}

void StepLoad::finish(std::uint64_t number) {
    Run run = std::move(runs_.extract(number).mapped());
    const TaskId id = run.log.first;
    const bool needs_check = !tasks_[id].offer.check.empty();
    const Value result = padded(account_.add_result(run.log, std::move(run.steps), needs_check));
    if (now_ >= setup_.healed_at) note_progress(id, "finished");
    ask(run.host, node::TaskFinishAsk{run.award, result},
        [this, id, result, needs_check, host = run.host](const Result<TaskReport>& report) {
            if (report && report->counts && !needs_check) note_result(id, result, host);
        });
}

void StepLoad::fail(std::uint64_t number, bool retry) {
    const Run run = std::move(runs_.extract(number).mapped());
    Task& task = tasks_[run.log.first];
    task.has_failed = true;
    if (!retry && !task.parent) requeue_later(run.log.first);
    ask(run.host, node::TaskFailAsk{run.award, "the handler failed", retry}, [](const auto&) {});
}

// Frees the slot, and uses no attempt if the run still counts.
void StepLoad::give_up(std::uint64_t number) {
    const Run run = std::move(runs_.extract(number).mapped());
    const node::TaskFailAsk request{run.award, "the handler stopped", true, workers_return};
    ask(run.host, request, [](const auto&) {});
}

StepAccount::Witness StepLoad::witness(const StepAccount::Log& log, std::uint32_t host) const {
    return {log, watch_.awarded_to(host, log.first), host, now_};
}

}  // namespace starling::sim
