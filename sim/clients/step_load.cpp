#include "sim/clients/step_load.hpp"

#include "auction/task/task.hpp"
#include "node/calls/state.hpp"
#include "sim/network/liar.hpp"
#include "sim/plan/deadlines.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* durable_tasks_end = "durable_tasks_end";
constexpr const char* subtasks_end_with_parents = "subtasks_end_with_parents";

constexpr std::uint64_t step_pace_stream = 0x73746500ULL << 32U;
constexpr std::uint64_t step_choice_stream = 0x73746501ULL << 32U;
constexpr std::uint64_t step_task_stream = 0x73746502ULL << 32U;
constexpr Duration step_call_again = 500ms;
constexpr Duration step_meddling_within = 5s;  // events, cancellations and requeues
constexpr std::size_t predecessors_among = 4;  // the latest tasks

}  // namespace

bool StepLoad::Task::has_ended() const {
    return shown && *shown && (*shown)->state >= TaskState::done;
}

StepLoad::StepLoad(const LoadSetup& setup, const Plan& plan, const EpochWatch& watch,
                   Findings& findings)
    : WorkerLoad(setup, findings, Pace(setup, step_pace_stream),
                 Rng(setup.seed, step_choice_stream), {skill, check_skill}),
      watch_(watch),
      account_(findings),
      patience_(resumed_within(plan)),
      majority_clock_error_(wall_clock_error(plan, fewest_voters(plan) / 2 + 1)),
      clock_error_(wall_clock_error(plan, 1)) {
    if (setup.rate == 0) return;
    account_.expect();
    expect({order_invariant, time_invariant, once_invariant, subtasks_end_with_parents,
            durable_tasks_end});
}

TaskOffer StepLoad::offer_of(std::size_t program) {
    return {.skill = skill,
            .payload = program,
            .attempts = 3,
            .agent = "load",
            .backoff_min = 20ms,
            .backoff_max = 300ms};
}

void StepLoad::add_task(std::uint64_t number) {
    Rng rng(setup_.seed, step_task_stream + number);
    const std::size_t first = programs_.size();
    draw_step_programs(programs_, rng);
    for (std::size_t program = first; program < programs_.size(); ++program) {
        for (std::uint32_t i = 0; i < programs_[program].events; ++i) {
            const Duration delay = rng.between({}, step_meddling_within);
            after(rng.chance(1, 3) ? Duration{} : delay, [this, program] { publish(program); });
        }
    }
    const std::string key = "durable-" + std::to_string(number);
    const TaskId id = auction::keyed_id(key);
    Task& task = tasks_[id];
    task.program = first;
    task.offer = offer_of(first);
    task.offer.key = key;
    if (rng.chance(1, 6)) task.offer.check = check_skill;
    if (rng.chance(1, 6)) {
        task.busy_until = now_ + rng.between(Duration{}, Duration{3s});
        task.offer.at_ms = static_cast<std::uint64_t>(count_ms(plan_epoch + task.busy_until));
    }
    const std::size_t candidates = std::min(acknowledged_.size(), predecessors_among);
    for (std::size_t back = 1; back <= candidates; ++back) {
        if (!rng.chance(1, 10)) continue;
        task.offer.after.push_back(acknowledged_[acknowledged_.size() - back]);
        if (rng.chance(1, 3))
            task.offer.when = rng.chance(1, 3) ? TaskWhen::failed : TaskWhen::ended;
    }
    task.may_be_cancelled = task.offer.when == TaskWhen::failed;
    offer(id);
}

void StepLoad::offer(const TaskId& id) {
    const std::uint32_t host = any_host();
    if (clients_->state_of(host) != ProcessState::down) ++tasks_[id].offers;
    ask(host, node::TaskOfferAsk{tasks_[id].offer}, [this, id](const Result<TaskInfo>& info) {
        if (!info) return after(step_call_again, [this, id] { offer(id); });
        Task& task = tasks_[id];
        task.exists = true;
        note_progress(id, "offered");
        acknowledged_.push_back(task.offer.key);
        if (rng_.chance(1, 10)) {
            after(rng_.between({}, step_meddling_within), [this, id] { cancel(id); });
        }
        if (!task.offer.after.empty() || rng_.chance(1, 8)) requeue_later(id);
    });
}

// A publication that is repeated is another event.
void StepLoad::publish(std::size_t program) {
    const Publication event{
        .type = event_type, .data = padded(++numbers_), .subject = std::to_string(program)};
    const std::uint32_t host = any_host();
    ask(host, node::WriteAsk{{WriteStep::publish(event)}},
        [this, program, host](const Result<Written>& written) {
            if (!written) return after(step_call_again, [this, program] { publish(program); });
            published_[program].push_back({host, written->version, now_});
        });
}

void StepLoad::cancel(const TaskId& id) {
    tasks_[id].may_be_cancelled = true;
    ask(any_host(), node::TaskCancelAsk{id.hex(), "not wanted any more"}, [](const auto&) {});
}

// The task may well not be a dead letter then, and the node refuses.
void StepLoad::requeue_later(const TaskId& id) {
    after(rng_.between({}, step_meddling_within), [this, id] {
        if (now_ >= setup_.healed_at) return;
        if (rng_.chance(1, 2)) {
            ask(any_host(), node::GraphRequeueAsk{id.hex()}, [](const auto&) {});
        } else {
            ask(any_host(), node::DeadLetterRequeueAsk{id.hex()}, [](const auto&) {});
        }
    });
}

void StepLoad::answer_questions(const TaskId& id) {
    const std::uint32_t host = any_host();
    const node::QuestionListAsk list{{.prefix = "task-" + id.hex() + "-"}};
    ask(host, list, [this, host](const Result<QuestionPage>& page) {
        if (!page) return;
        for (const HumanQuestion& question : page->questions) {
            const QuestionReply reply{rng_.chance(1, 2) ? "yes" : "no", "eva"};
            ask(host, node::QuestionAnswerAsk{question.id, reply}, [](const auto&) {});
        }
    });
}

// Only the first time counts, so that a task that runs in circles makes no progress.
void StepLoad::note_progress(const TaskId& id, const std::string& what, Duration lasts) {
    Task& task = tasks_[id];
    if (!task.progress.insert(what).second) return;
    task.busy_until = std::max(task.busy_until, now_ + lasts);
}

// A member that lies about a result may be believed.
void StepLoad::note_result(const TaskId& id, const Value& result, std::uint32_t host) {
    if (value_bytes(result) == Liar::made_up_result()) return;
    account_.on_result(id, number_in(result), host, now_);
}

void StepLoad::survey(Duration /*now*/, Clients& clients) {
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        if (clients.state_of(host) != ProcessState::running) gone_.insert(host);
    }
    if (gone_.size() == clients.hosts()) return;
    for (const auto& [id, task] : tasks_) {
        if (!task.exists) continue;
        std::uint32_t host = any_host();
        while (gone_.contains(host)) host = any_host();
        ask(host, node::TaskShowAsk{id.hex()},
            [this, key = id, host](const Result<TaskInfo>& info) {
                Task& shown = tasks_[key];
                shown.shown = info;
                if (shown.program && info && info->result) note_result(key, *info->result, host);
            });
    }
}

void StepLoad::conclude(Duration now) {
    now_ = now;
    for (const auto& [id, task] : tasks_) {
        if (!task.exists) continue;
        if (task.parent && tasks_.at(*task.parent).has_ended()) {
            check_ended(subtasks_end_with_parents, id, watch_.ended_at(*task.parent));
        }
        if (task.has_ended()) {
            check_reason(id, task);
        } else if (const auto since = unblocked_at(id, task)) {
            check_ended(durable_tasks_end, id, *since);
        }
    }
}

void StepLoad::check_reason(const TaskId& id, const Task& task) {
    findings_.looked(durable_tasks_end);
    const TaskInfo& info = **task.shown;
    const auto is_unfetched = [](const TaskAttempt& attempt) {
        return attempt.reason.find("could not fetch") != std::string::npos;
    };
    const bool is_spent = info.state == TaskState::dead &&
                          task_cause(info.why) == TaskCause::attempts &&
                          std::ranges::none_of(info.attempts, is_unfetched);
    const bool is_cancelled = info.state == TaskState::cancelled;
    const bool is_orphan = task.parent && watch_.may_have_ended(*task.parent);
    if ((!is_spent || task.has_failed) && (!is_cancelled || task.may_be_cancelled || is_orphan)) {
        return;
    }
    findings_.violated(durable_tasks_end,
                       {now_, 0,
                        "task " + std::to_string(id.prefix()) + " is " +
                            std::string(name_of(info.state)) + " without a cause: " + info.why});
}

void StepLoad::check_ended(const char* invariant, const TaskId& id, Duration since) {
    if (std::max(since, setup_.healed_at) + patience_ > setup_.survey_at) return;
    findings_.looked(invariant);
    const Task& task = tasks_.at(id);
    if (task.has_ended()) return;
    std::string state = "not shown";
    if (task.shown && !*task.shown) state += ": " + task.shown->error().name;
    if (task.shown && *task.shown) {
        const TaskInfo& info = **task.shown;
        state = std::string(name_of(info.state)) + " (" + info.why + ") after " +
                std::to_string(info.step_count) + " steps";
    }
    findings_.violated(
        invariant, {now_, 0,
                    "task " + std::to_string(id.prefix()) + " is " + state +
                        ", and was free to go on at " + std::to_string(count_ms(since)) + " ms"});
}

// Since when the task has had no reason to stand still. Empty: it may have one.
std::optional<Duration> StepLoad::unblocked_at(const TaskId& id, const Task& task) const {
    Duration since = std::max(task.busy_until, watch_.ended_at(id));
    std::vector<TaskId> awaited;
    for (const std::string& key : task.offer.after) awaited.push_back(auction::keyed_id(key));
    for (const auto& [other, each] : tasks_) {
        const bool is_endless = each.program && programs_[*each.program].is_endless;
        if (each.parent == id && !is_endless) awaited.push_back(other);
    }
    for (const TaskId& other : awaited) {
        if (!tasks_.at(other).has_ended()) return std::nullopt;
        since = std::max(since, watch_.ended_at(other));
    }
    if (!task.program) return since;
    const StepProgram& program = programs_[*task.program];
    const auto published = events_at(*task.program);
    if (program.is_endless || !published) return std::nullopt;
    if (program.reads_clocks || task.offer.at_ms != 0) since += majority_clock_error_;
    return std::max(since, *published);
}

// When the last event of the program was acknowledged. Empty: one of them may be missing.
std::optional<Duration> StepLoad::events_at(std::size_t program) const {
    if (programs_[program].events == 0) return Duration{};
    const auto sent = published_.find(program);
    if (sent == published_.end() || sent->second.size() < programs_[program].events) {
        return std::nullopt;
    }
    for (const Sent& event : sent->second) {
        if (!setup_.must_be_kept(event.version) || gone_.contains(event.host)) return std::nullopt;
    }
    return sent->second.back().at;
}

}  // namespace starling::sim
