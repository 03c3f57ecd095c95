#include "sim/clients/choice_load.hpp"

#include "auction/task/task.hpp"
#include "node/calls/state.hpp"
#include "sim/plan/deadlines.hpp"

#include <algorithm>
#include <utility>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* subtasks_resume = "subtasks_resume";
constexpr const char* step_keys_stay = "step_keys_stay";
constexpr const char* replayed_tasks_end = "replayed_tasks_end";
constexpr const char* replay_skill = "replayed";
constexpr const char* replay_event_type = "replayed/event";
constexpr const char* replay_lock_key = "customer";

constexpr std::uint64_t replay_pace_stream = 0x73746503ULL << 32U;
constexpr std::uint64_t replay_draw_stream = 0x73746504ULL << 32U;
constexpr Duration replay_work_max = 40ms;
constexpr Duration long_replay_work_max = 2s;
constexpr Duration replay_meddling_within = 3s;

TaskOffer replay_offer(std::size_t handler) {
    return {.skill = replay_skill,
            .payload = handler,
            .attempts = 4,
            .agent = "load",
            .backoff_min = 20ms,
            .backoff_max = 300ms};
}

}  // namespace

void ChoiceLoad::Run::choose(ChoiceKind how, const std::string& name, TaskStepKind kind) {
    if (has(how, name)) return;
    choices.push_back({.number = next_choice++, .how = how, .name = name, .kind = kind});
    if (how != ChoiceKind::failed) return;
    choices.back().value = Value::Map{{"message", "by chance"}, {"type", "Refused"}};
}

bool ChoiceLoad::Run::has(ChoiceKind how, const std::string& name) const {
    const TaskChoice* last = last_choice(choices, name);
    return last != nullptr && last->how == how;
}

RunChoices ChoiceLoad::Run::unsent() const {
    RunChoices tail{choices, true};
    std::erase_if(tail.choices, [&](const TaskChoice& each) { return each.number < acknowledged; });
    return tail;
}

ChoiceLoad::ChoiceLoad(const LoadSetup& setup, const Plan& plan, const EpochWatch& watch,
                       Findings& findings)
    : WorkerLoad(setup, findings, Pace(setup, replay_pace_stream),
                 Rng(setup.seed, replay_draw_stream), {replay_skill}),
      watch_(watch),
      steps_(findings),
      account_(findings,
               [&watch](const TaskId& id) {
                   return watch.may_have_ended(id) || watch.ended_at(id) != Duration{};
               }),
      patience_(resumed_within(plan)) {
    if (setup.rate == 0) return;
    account_.expect();
    expect({subtasks_resume, step_keys_stay, replayed_tasks_end});
}

// ----------------------------------------------------------------------------------------- client

// The offer is not repeated, because a second one could start a dead letter over.
void ChoiceLoad::add_task(std::uint64_t number) {
    const std::string key = "replayed-" + std::to_string(number);
    const TaskId id = auction::keyed_id(key);
    TaskOffer offer = replay_offer(draw_handler(id, 0));
    offer.key = key;
    ask(any_host(), node::TaskOfferAsk{offer}, [this, id](const Result<TaskInfo>& info) {
        if (info) note_progress(id, "offered");
    });
    if (!disturbs(10)) return;
    after(rng_.between({}, replay_meddling_within), [this, id] {
        ask(any_host(), node::TaskCancelAsk{id.hex(), "not wanted any more"}, [](const auto&) {});
    });
}

// Only a root takes the lock, and at most once, because it may never release it.
std::size_t ChoiceLoad::draw_handler(const TaskId& root, std::uint64_t depth) {
    const std::size_t number = handlers_.size();
    handlers_.push_back({root});
    std::vector<Block> blocks(1 + rng_.below(3));
    for (std::size_t i = 0; i < blocks.size(); ++i) {
        blocks[i] = {static_cast<BlockKind>(rng_.below(depth < 2 ? 3 : 2)), std::to_string(i)};
        if (blocks[i].kind == BlockKind::subtask) blocks[i].subtask = draw_handler(root, depth + 1);
    }
    if (depth == 0 && rng_.chance(2, 3)) {
        blocks.insert(rng_.chance(1, 2) ? blocks.begin() : blocks.end(),
                      Block{BlockKind::lock, "lock"});
    }
    handlers_[number].blocks = std::move(blocks);
    return number;
}

// The node refuses if the task is not a dead letter then, or has not reached the step.
void ChoiceLoad::requeue_later(const TaskId& id) {
    after(rng_.between({}, replay_meddling_within), [this, id] {
        if (now_ >= setup_.healed_at) return;
        node::DeadLetterRequeueAsk requeue{id.hex()};
        if (rng_.chance(1, 5)) {
            requeue.from_step = rng_.chance(1, 2) ? "0" : "lock";
            tasks_[id].may_be_restarted = true;
        }
        ask(any_host(), requeue, [](const auto&) {});
    });
}

// Only the first time counts, so that a task that runs in circles makes no progress.
void ChoiceLoad::note_progress(const TaskId& id, const std::string& what) {
    Task& task = tasks_[id];
    if (now_ >= setup_.healed_at && task.progress.insert(what).second) progress_at_ = now_;
}

void ChoiceLoad::survey(Duration /*now*/, Clients& clients) {
    std::vector<std::uint32_t> running;
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        if (clients.state_of(host) == ProcessState::running) running.push_back(host);
    }
    if (running.empty()) return;
    for (const auto& each : tasks_) {
        ask(running[rng_.below(running.size())], node::TaskShowAsk{each.first.hex()},
            [this, id = each.first](const Result<TaskInfo>& info) {
                if (!info) return;
                std::string& state = tasks_[id].unfinished;
                state = std::string(name_of(info->state)) + " (" + info->why + ")";
                if (auction::is_final(info->state)) state.clear();
            });
    }
}

void ChoiceLoad::conclude(Duration now) {
    Duration since = std::max(progress_at_, setup_.healed_at);
    for (const auto& each : tasks_) since = std::max(since, watch_.ended_at(each.first));
    if (since + patience_ > setup_.survey_at) return;
    for (const auto& [id, task] : tasks_) {
        account_.require(task.unfinished.empty(), replayed_tasks_end, {{id, 0}, {}, 0, now},
                         "it is " + task.unfinished + ", and no task has made progress since " +
                             std::to_string(count_ms(since)) + " ms");
    }
}

// --------------------------------------------------------------------------------------- requests

template <class Then>
void ChoiceLoad::later(const Run& run, Then then) {
    after(rng_.between({}, disturbs(6) ? long_replay_work_max : replay_work_max),
          [this, then, number = run.number] {
              if (const auto found = runs_.find(number); found != runs_.end()) then(found->second);
          });
}

// A run has one request at a time. It sometimes sends its choices again, as after a lost response.
template <class Ask, class Then>
void ChoiceLoad::request(Run& run, Ask message, Then then) {
    message.choices = run.unsent();
    account_.on_sending(witness(run), run.choices);
    ask(run.host, message, [this, then, number = run.number](const auto& report) {
        const auto found = runs_.find(number);
        if (found == runs_.end()) return;
        Run& sender = found->second;
        if (!report || !report->counts) return stop(sender);
        if (!rng_.chance(1, 4)) sender.acknowledged = sender.next_choice;
        then(sender, *report);
    });
}

template <class Then>
void ChoiceLoad::begin(Run& run, const TaskWait& call, Then then) {
    // A requeued task takes its lock again, which is no new choice.
    if (!run.has(ChoiceKind::got, call.name)) run.choose(ChoiceKind::began, call.name, call.kind);
    run.begun.insert(call.name);
    node::CallsBeginAsk message{run.award};
    if (call.kind == TaskStepKind::step) {
        message.steps = {call.name};
    } else {
        message.waits = {call};
    }
    request(run, message, [this, then](Run& sender, const BeginReport& report) {
        std::vector<TaskChoice> urgent = sender.choices;
        std::erase_if(urgent, [](const TaskChoice& each) { return each.how == ChoiceKind::got; });
        account_.on_confirmed(witness(sender), urgent);
        Task& task = tasks_[sender.log.first];
        for (const StepKey& key : report.keys) {
            const std::string& first = task.keys.try_emplace(key.name, key.key).first->second;
            account_.require(first == key.key || task.may_be_restarted, step_keys_stay,
                             witness(sender), "the key " + first + " became " + key.key);
        }
        // A requeued task is refused a lock that another task has held meanwhile.
        if (!report.refused.empty()) return fail(sender, report.refused.front().name, false);
        take(sender, report.steps);
        then(sender);
    });
}

void ChoiceLoad::take(Run& run, const std::vector<TaskStep>& steps) {
    for (const TaskStep& step : steps) {
        run.results[step.name] = step;
        note_progress(run.log.first, step.name);
        if (step.details["kind"] != Value("lock")) continue;
        account_.on_locked(witness(run), step.name, replay_lock_key);
    }
}

// Without names, the run is handed over.
void ChoiceLoad::suspend(Run& run, const std::vector<std::string>& names) {
    account_.on_sending(witness(run), run.choices);
    const Run ended = std::move(runs_.extract(run.number).mapped());
    ask(ended.host, node::TaskSuspendAsk{ended.award, names, {}, ended.unsent()},
        [this, ended](const Result<TaskReport>& report) {
            if (!report || !report->counts) return stop(ended);
            account_.on_confirmed(witness(ended), ended.choices);
        });
}

void ChoiceLoad::fail(Run& run, const std::string& escaped, bool retry) {
    node::TaskFailAsk failure{run.award, "the handler failed", retry};
    if (!escaped.empty()) {
        run.choose(ChoiceKind::failed, escaped);
        failure.where = {{escaped}, escaped, "a traceback"};
    }
    failure.choices = run.unsent();
    account_.on_failing(witness(run), run.choices, escaped);
    if (!retry && handlers_[run.handler].root == run.log.first) requeue_later(run.log.first);
    const Run ended = std::move(runs_.extract(run.number).mapped());
    ask(ended.host, failure, [this, ended, escaped](const Result<TaskReport>& report) {
        const bool is_step = tasks_[ended.log.first].keys.contains(escaped);
        if (!report || !report->counts || !is_step) return;
        account_.on_escaped(witness(ended), *last_choice(ended.choices, escaped));
    });
}

// Frees the slot, and uses no attempt if the run still counts.
void ChoiceLoad::stop(const Run& run) {
    ask(run.host, node::TaskFailAsk{run.award, "the handler stopped", true, workers_return},
        [](const auto&) {});
    runs_.erase(std::uint64_t{run.number});
}

// ------------------------------------------------------------------------------------------- runs

void ChoiceLoad::drop_runs(std::uint32_t host) {
    std::erase_if(runs_, [&](const auto& each) { return each.second.host == host; });
}

// A run ignores its stop notice, so the node has to refuse its next request.
void ChoiceLoad::on_news(std::uint32_t host, const node::AssignmentNews& news) {
    const Assignment& assignment = news.assignment;
    const auto id = TaskId::from_hex(assignment.award.task);
    if (news.stop != TaskStop::none || !id) return;
    note_progress(*id, "assigned");
    start(host, *id, assignment);
}

void ChoiceLoad::start(std::uint32_t host, const TaskId& id, const Assignment& assignment) {
    STARLING_ASSERT(assignment.replay);
    const auction::Epoch epoch = epoch_in(assignment.award);
    const std::uint64_t number = ++numbers_;
    Run& run = runs_[number];
    run = {.number = number,
           .host = host,
           .award = assignment.award,
           .log = {id, tasks_[id].may_be_restarted ? epoch.life() : 0},
           .handler = number_in(assignment.payload),
           .choices = assignment.replay->choices,
           .next_choice = assignment.replay->next_choice,
           .acknowledged = assignment.replay->next_choice};
    const StepAccount::Witness by{run.log, epoch, host, now_};
    Handler& handler = handlers_.at(run.handler);
    if (handler.task && handler.root != id && !tasks_[handler.root].may_be_restarted) {
        account_.require(handler.task == id, subtasks_resume, by, "it replaces another subtask");
    }
    if (!handler.task) handler.task = id;
    std::vector<TaskStep> steps = assignment.steps;
    std::erase_if(steps, [](const TaskStep& each) { return each.kind != TaskStepKind::step; });
    steps_.on_assigned(by, steps, 0);
    account_.on_assigned(by, run.choices, assignment.steps);
    take(run, assignment.steps);
    go_on(run);
}

// Replays the handler from the top, as far as its first call without an outcome.
void ChoiceLoad::go_on(Run& run) {
    if (disturbs(12)) return suspend(run, {});
    if (disturbs(24)) return fail(run, {}, rng_.chance(1, 3));
    for (const Block& block : handlers_[run.handler].blocks) {
        if (!pass(run, block)) return;
    }
    account_.on_sending(witness(run), run.choices);
    ask(run.host, node::TaskFinishAsk{run.award, {}, run.unsent()}, [](const auto&) {});
    runs_.erase(std::uint64_t{run.number});
}

bool ChoiceLoad::pass(Run& run, const Block& block) {
    const std::string& name = block.name;
    switch (block.kind) {
        case BlockKind::fallback:
            return pass_step(run, name, true) &&
                   (run.results.contains(name) || pass_step(run, name + "-else", false));
        case BlockKind::race:
            return pass_race(run, name);
        case BlockKind::subtask:
            return pass_wait(run, TaskWait::subtask(name, replay_offer(block.subtask)));
        case BlockKind::lock:
            break;
    }
    if (run.has(ChoiceKind::released, name)) return true;
    if (!pass_wait(run, TaskWait::lock(name, replay_lock_key))) return false;
    if (run.has(ChoiceKind::gave_up, name)) return true;
    if (!pass_step(run, name + "-inside", false)) return false;
    if (run.handler % 4 == 0) return true;  // the end of the task has to release it
    account_.on_releasing(run.log.first, name);
    run.choose(ChoiceKind::released, name);
    return true;
}

bool ChoiceLoad::pass_step(Run& run, const std::string& name, bool may_fail) {
    if (run.results.contains(name)) {
        run.choose(ChoiceKind::got, name);
        return true;
    }
    if (may_fail && run.has(ChoiceKind::failed, name)) return true;
    begin(run, TaskWait{name, TaskStepKind::step}, [this, name, may_fail](Run& begun) {
        later(begun, [this, name, may_fail](Run& worker) { work_on(worker, name, may_fail); });
    });
    return false;
}

void ChoiceLoad::work_on(Run& run, const std::string& name, bool may_fail) {
    if (disturbs(6)) return fail(run, name, rng_.chance(1, 2));
    if (may_fail && rng_.chance(1, 2)) {
        run.choose(ChoiceKind::failed, name);
        return go_on(run);
    }
    const TaskStep step{name, TaskStepKind::step, ++numbers_};
    request(run, node::StepRecordAsk{run.award, name, step.value},
            [this, step](Run& sender, const TaskReport& /*report*/) {
                steps_.on_step(witness(sender), step);
                account_.on_confirmed(witness(sender), sender.choices);
                take(sender, {step});
                go_on(sender);
            });
}

// Neither wait is awaited, because the event may be lost with its node.
bool ChoiceLoad::pass_race(Run& run, const std::string& name) {
    const std::string second = name + "-again";
    if (run.results.contains(second) && !run.has(ChoiceKind::gave_up, second)) {
        run.choose(ChoiceKind::got, second);
    }
    if (run.has(ChoiceKind::got, second) || run.has(ChoiceKind::gave_up, second)) return true;
    const std::string subject = std::to_string(run.handler) + "/" + name;
    if (!run.has(ChoiceKind::gave_up, name) && !run.results.contains(name) &&
        !run.begun.contains(name)) {
        const Publication event{.type = replay_event_type, .data = ++numbers_, .subject = subject};
        ask(run.host, node::WriteAsk{{WriteStep::publish(event)}}, [](const auto&) {});
        later(run, [this, wait = TaskWait::event(name, {replay_event_type}, subject)](Run& racer) {
            begin(racer, wait, [this](Run& begun) { go_on(begun); });
        });
        return false;
    }
    const bool is_here = run.begun.contains(name) && run.results.contains(name);
    run.choose(ChoiceKind::gave_up, name);
    begin(run, TaskWait::event(second, {replay_event_type}, subject),
          [this, second, is_here](Run& begun) {
              const bool has_event = begun.results.contains(second);
              if (is_here && !setup_.has_dropped_events()) {
                  account_.require(has_event, ChoiceAccount::events_invariant, witness(begun),
                                   second + " did not get the event that was given up");
              }
              if (!has_event) begun.choose(ChoiceKind::gave_up, second);
              go_on(begun);
          });
    return false;
}

bool ChoiceLoad::pass_wait(Run& run, const TaskWait& wait) {
    const std::string& name = wait.name;
    if (run.has(ChoiceKind::gave_up, name)) return true;
    if (const auto ended = run.results.find(name); ended != run.results.end()) {
        if (wait.task && ended->second.details["state"] != Value("done")) {
            fail(run, name, false);
            return false;
        }
        run.choose(ChoiceKind::got, name);
        return true;
    }
    if (!run.begun.contains(name)) {
        begin(run, wait, [this](Run& begun) { later(begun, [this](Run& same) { go_on(same); }); });
    } else if (!run.has(ChoiceKind::got, name) && disturbs(8)) {
        account_.on_releasing(run.log.first, name);
        run.choose(ChoiceKind::gave_up, name);
        return true;
    } else if (rng_.chance(1, 2)) {
        suspend(run, {name});
    } else {
        request(run, node::WaitsAwaitAsk{run.award, {name}, {.idle = true}},
                [this](Run& sender, const WaitReport& report) {
                    take(sender, report.steps);
                    go_on(sender);
                });
    }
    return false;
}

bool ChoiceLoad::disturbs(std::uint32_t one_in) {
    return now_ < setup_.healed_at && rng_.chance(1, one_in);
}

StepAccount::Witness ChoiceLoad::witness(const Run& run) const {
    return {run.log, watch_.awarded_to(run.host, run.log.first), run.host, now_};
}

}  // namespace starling::sim
