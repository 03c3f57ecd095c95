#include "sim/clients/rival_load.hpp"

#include "auction/task/view.hpp"
#include "node/calls/builds.hpp"
#include "sim/plan/deadlines.hpp"

#include <vector>

namespace starling::sim {
namespace {

constexpr const char* answers_stay_with_agents = "answers_stay_with_agents";
constexpr const char* effects_bind_builds = "effects_bind_builds";
constexpr const char* rival_tasks_end = "rival_tasks_end";
constexpr const char* rival_skill = "contested";

constexpr std::uint64_t rival_pace_stream = 0x72766c01ULL << 32U;
constexpr std::uint64_t rival_draw_stream = 0x72766c02ULL << 32U;
constexpr std::uint32_t rival_runs_given_up = 8;  // more than the fresh starts that are allowed

std::vector<WorkerCode> rival_codes() {
    return {{"shared", "small"}, {"shared", "large"}, {"own", "other"}};
}

std::vector<std::string> rival_steps(const Value& pays) {
    if (pays == Value(true)) return {"draft", "answer", "pay", "summary"};
    return {"draft", "answer"};
}

}  // namespace

RivalLoad::RivalLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : WorkerLoad(setup, findings, Pace(setup, rival_pace_stream),
                 Rng(setup.seed, rival_draw_stream), {}),
      patience_(resumed_within(plan)) {
    if (setup.rate == 0) return;
    expect({answers_stay_with_agents, effects_bind_builds, rival_tasks_end});
    after(setup.from, [this] { attach_workers(); });
}

void RivalLoad::add_task(std::uint64_t number) {
    if (!has_level_) return;
    const TaskOffer offer{.skill = rival_skill,
                          .payload = number % 2 == 1,
                          .key = "contested-" + std::to_string(number),
                          .attempts = 32,
                          .backoff_min = workers_return / 4,
                          .backoff_max = workers_return};
    ask(any_host(), node::TaskOfferAsk{offer}, [this](const Result<TaskInfo>& info) {
        if (info) tasks_.try_emplace(info->id);
    });
}

// An acceptance shows that the mesh has reached the level of these rules. This one passes no task.
void RivalLoad::attach_workers() {
    after(workers_return, [this] { attach_workers(); });
    if (!has_level_) {
        const Acceptance probe{.skill = rival_skill, .to = {"unused", "nobody"}};
        return ask(any_host(), node::TasksAcceptAsk{probe},
                   [this](const auto& done) { has_level_ = has_level_ || done.has_value(); });
    }
    for (std::uint32_t host = 0; host < clients_->hosts(); ++host) {
        if (clients_->state_of(host) != ProcessState::running) continue;
        for (const WorkerCode& code : rival_codes()) {
            if (servers_.contains({host, code.agent})) continue;
            node::WorkerOptions options({rival_skill}, 4, code.agent);
            options.build = code.build;
            const auto on_item = [this, host, code](ByteView item, bool last) {
                if (last) servers_.erase({host, code.agent});
                auto news = node::answer_from<node::AssignmentNews>(decoder_, item);
                if (news && news->stop == TaskStop::none) start({host, code, news->assignment});
            };
            if (follow(host, node::TaskServeAsk{options}, on_item))
                servers_.emplace(host, code.agent);
        }
    }
}

void RivalLoad::drop_runs(std::uint32_t host) {
    std::erase_if(servers_, [&](const auto& each) { return each.first == host; });
}

void RivalLoad::check_answers(const Value::Map& values, const std::string& agent,
                              std::uint32_t host, const std::string& task) {
    if (values.contains("pay")) return;
    for (const auto& [step, value] : values) {
        check(
            answers_stay_with_agents, value == Value(agent), host,
            std::string(agent).append(" has another's ").append(step).append(" of ").append(task));
    }
}

void RivalLoad::survey(Duration /*now*/, Clients& /*clients*/) {
    for (const auto& each : tasks_) {
        const auto on_shown = [this, id = each.first](const Result<TaskInfo>& info) {
            if (!info) return;
            if (!auction::is_final(info->state))
                tasks_[id].unfinished = std::string(name_of(info->state)) + " (" + info->why + ")";
            const auto* values = info->result ? info->result->as<Value::Map>() : nullptr;
            if (values != nullptr) check_answers(*values, info->worker, 0, id);
        };
        ask(any_host(), node::TaskShowAsk{each.first}, on_shown);
    }
}

void RivalLoad::conclude(Duration /*now*/) {
    if (std::max(progress_at_, setup_.healed_at) + patience_ > setup_.survey_at) return;
    for (const auto& [id, task] : tasks_)
        check(rival_tasks_end, task.unfinished.empty(), 0, id + " is " + task.unfinished);
}

void RivalLoad::start(Run run) {
    const std::string& key = run.assignment.key;
    for (const TaskStep& step : run.assignment.steps) run.values[step.name] = step.value;
    check_answers(run.values, run.code.agent, run.host, key);
    if (const auto paid = run.values.find("pay"); paid != run.values.end()) {
        check(effects_bind_builds, paid->second == Value(run.code.build), run.host,
              key + " has paid, and went to the build " + run.code.build);
    }
    run.next_choice = run.assignment.replay.value().next_choice;
    go_on(run);
}

void RivalLoad::go_on(const Run& run) {
    if (gives_up(run)) return;
    for (const std::string& step : rival_steps(run.assignment.payload)) {
        if (!run.values.contains(step)) return record(run, step);
    }
    const node::TaskFinishAsk finish{run.assignment.award, run.values, RunChoices{}};
    ask(run.host, finish, [](const auto&) {});
}

// A decline lasts a minute, so only the first run makes one, while any rival can take the task.
bool RivalLoad::gives_up(const Run& run) {
    if (run.assignment.attempt > rival_runs_given_up || !rng_.chance(1, 4)) return false;
    const Award& award = run.assignment.award;
    const auto ignore = [](const auto&) {};
    progress_at_ = now_;
    if (run.assignment.attempt == 1 && !run.values.contains("pay") && rng_.chance(1, 2)) {
        ask(run.host, node::TaskDeclineAsk{award, "too hard", {}, rng_.chance(1, 2)}, ignore);
    } else if (rng_.chance(1, 4)) {
        ask(run.host, node::TaskFailAsk{award, "a bad answer"}, ignore);
    } else {
        ask(run.host, node::TaskFailAsk{award, "an outage", true, workers_return}, ignore);
    }
    return true;
}

void RivalLoad::record(Run run, const std::string& step) {
    const bool pays = step == "pay";
    const Award award = run.assignment.award;
    TaskChoice began{run.next_choice++, ChoiceKind::began, step};
    began.value = Value::Map{{"repeatable", !pays}};
    const Value value = run.values[step] = pays ? run.code.build : run.code.agent;
    const auto on_recorded = [this, run, award, pays](const Result<TaskReport>& report) {
        if (!report || !report->counts) {
            const node::TaskFailAsk stopped{award, "it stopped", true, workers_return};
            return ask(run.host, stopped, [](const auto&) {});
        }
        progress_at_ = now_;
        if (pays) {
            check(effects_bind_builds, !std::exchange(tasks_[award.task].has_paid, true), run.host,
                  run.assignment.key + " has paid again");
        }
        go_on(run);
    };
    ask(run.host, node::StepRecordAsk{award, step, value, RunChoices{{began}}}, on_recorded);
}

}  // namespace starling::sim
