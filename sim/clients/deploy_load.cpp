#include "sim/clients/deploy_load.hpp"

#include "auction/task/view.hpp"
#include "sim/plan/deadlines.hpp"

#include <algorithm>
#include <utility>

namespace starling::sim {
namespace {

constexpr const char* builds_own_tasks = "builds_own_tasks";
constexpr const char* renames_pay_once = "renames_pay_once";
constexpr const char* deployed_tasks_end = "deployed_tasks_end";
constexpr const char* deploy_skill = "deployed";

constexpr std::uint64_t deploy_pace_stream = 0x64706c01ULL << 32U;
constexpr std::uint64_t deploy_draw_stream = 0x64706c02ULL << 32U;
constexpr Duration deploy_period = std::chrono::milliseconds{700};
constexpr Duration deploy_sleep_max = std::chrono::seconds{4};

WorkerCode code_of_version(std::size_t version) {
    return {std::to_string(version), "shop"};
}

std::string payment_of_version(std::size_t version) {
    return "pay-" + std::to_string(version);
}

std::vector<HeldCall> calls_of_version(std::size_t version) {
    return {{"audit-" + std::to_string(version), "step"},
            {payment_of_version(version), "step"},
            {"rest", "sleep"},
            {"ship", "step"}};
}

Differences differences_of_version(std::size_t version, const std::string& earlier_payment) {
    return {.add = {"audit-*"},
            .drop = {"audit-*"},
            .rename = {{earlier_payment, payment_of_version(version)}}};
}

}  // namespace

DeployLoad::DeployLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : WorkerLoad(setup, findings, Pace(setup, deploy_pace_stream),
                 Rng(setup.seed, deploy_draw_stream), {}),
      patience_(resumed_within(plan)),
      has_clock_steps_(std::ranges::count(plan.faults, FaultKind::step_clock, &Fault::kind) > 0) {
    if (setup.rate == 0) return;
    expect({builds_own_tasks, renames_pay_once, deployed_tasks_end});
    after(setup.from, [this] { operate(); });
    after(setup.from, [this] { replace_workers(); });
}

// --------------------------------------------------------------------------------------- operator

// The first acceptance shows that the mesh has reached the level of these rules.
void DeployLoad::add_task(std::uint64_t number) {
    if (!accepted_) return;
    const TaskOffer offer{
        .skill = deploy_skill, .key = "deployed-" + std::to_string(number), .attempts = 32};
    ask(any_host(), node::TaskOfferAsk{offer}, [this](const Result<TaskInfo>& info) {
        if (info) tasks_.try_emplace(info->id);
    });
}

// A survey may miss an owner during a fault, so the last acceptance is repeated afterwards.
void DeployLoad::operate() {
    after(deploy_period, [this] { operate(); });
    for (auto& [id, task] : tasks_) {
        if (!task.remedy) continue;
        ask(any_host(), node::TasksAcceptAsk{*task.remedy}, [this, stopped = id](const auto& done) {
            if (done) tasks_[stopped].remedy.reset();
        });
    }
    if (is_accepting_) return;
    if (accepted_ == version_ && now_ < setup_.healed_at) {
        ++version_;
        return;
    }
    Acceptance acceptance{.skill = deploy_skill, .to = code_of_version(proposed_ = version_)};
    if (version_ > 0)
        acceptance.differences = differences_of_version(version_, payment_of_version(version_ - 1));
    is_accepting_ = true;
    ask(any_host(), node::TasksAcceptAsk{acceptance}, [this](const Result<AcceptedTasks>& done) {
        is_accepting_ = false;
        if (done) accepted_ = version_;
    });
}

void DeployLoad::replace_workers() {
    after(workers_return, [this] { replace_workers(); });
    for (std::uint32_t host = 0; host < clients_->hosts(); ++host) {
        if (const auto server = servers_.find(host); server != servers_.end()) {
            if (server->second.version == version_ || !rng_.chance(1, 4)) continue;
            unfollow(server->second.stream);
            servers_.erase(server);
        }
        if (!accepted_ || clients_->state_of(host) != ProcessState::running) continue;
        node::WorkerOptions options({deploy_skill}, 8, "shop");
        options.build = code_of_version(version_).build;
        const auto on_item = [this, host, version = version_](ByteView item, bool last) {
            if (last) servers_.erase(host);
            auto news = node::answer_from<node::AssignmentNews>(decoder_, item);
            if (news && news->stop == TaskStop::none) start({host, version, news->assignment});
        };
        if (const auto stream = follow(host, node::TaskServeAsk{options}, on_item))
            servers_[host] = {*stream, version_};
    }
}

void DeployLoad::survey(Duration /*now*/, Clients& /*clients*/) {
    for (const auto& each : tasks_) {
        ask(any_host(), node::TaskShowAsk{each.first}, [this, id = each.first](const auto& info) {
            const bool may_sleep = info && has_clock_steps_ && info->why == "sleep";
            if (info && !auction::is_final(info->state) && !may_sleep)
                tasks_[id].unfinished = std::string(name_of(info->state)) + " (" + info->why + ")";
        });
    }
}

void DeployLoad::conclude(Duration /*now*/) {
    if (std::max(progress_at_, setup_.healed_at) + patience_ > setup_.survey_at) return;
    for (const auto& [id, task] : tasks_)
        check(deployed_tasks_end, task.unfinished.empty(), 0, id + " is " + task.unfinished);
}

// ------------------------------------------------------------------------------------------- runs

void DeployLoad::start(Run run) {
    const TaskReplay& replay = run.assignment.replay.value();
    if (replay.owner) {
        const std::size_t owner = std::stoul(replay.owner->build);
        const bool may_run =
            owner == run.version || (owner < run.version && run.version <= proposed_);
        check(builds_own_tasks, may_run, run.host,
              run.assignment.key + " of the build " + replay.owner->build + " went to the build " +
                  std::to_string(run.version));
    }
    for (const RecordedCall& call : replay.path) {
        if (call.owed) run.unreached.push_back(call.name);
    }
    run.next_choice = replay.next_choice;
    go_on(std::move(run));
}

void DeployLoad::go_on(Run run) {
    const std::vector<HeldCall> calls = calls_of_version(run.version);
    const TaskReplay& replay = *run.assignment.replay;
    for (; run.calls_made < calls.size(); ++run.calls_made) {
        HeldCall call = calls[run.calls_made];
        const auto alias = std::ranges::find(replay.aliases, call.name, &CallAlias::name);
        if (alias != replay.aliases.end()) call.name = alias->recorded;
        std::erase(run.unreached, call.name);
        if (std::ranges::count(run.assignment.steps, call.name, &TaskStep::name) > 0) continue;
        return run.unreached.empty() ? make(std::move(run), call) : admit(run, {call});
    }
    if (!run.unreached.empty()) return admit(run, {});
    ask(run.host, node::TaskFinishAsk{run.assignment.award, {}, RunChoices{}}, [](const auto&) {});
}

void DeployLoad::admit(const Run& run, const std::vector<HeldCall>& held) {
    const Award& award = run.assignment.award;
    const auto on_report = [this, run, held, award](const Result<AdmitReport>& report) {
        if (!report || !report->counts) return give_back(run);
        if (!report->stop) return make(run, held.at(0));
        const auto paid = std::ranges::find_if(
            run.unreached, [](const std::string& name) { return name.starts_with("pay-"); });
        const auto& owner = run.assignment.replay->owner;
        if (paid != run.unreached.end() && owner) {
            tasks_[award.task].remedy = {.task = award.task,
                                         .differences = differences_of_version(run.version, *paid),
                                         .from = {owner->build},
                                         .to = code_of_version(run.version)};
        }
        const RunChoices stop{.diverged = report->stop};
        ask(run.host, node::TaskDeclineAsk{award, report->stop->reason, stop}, [](const auto&) {});
    };
    ask(run.host, node::CallsAdmitAsk{award, {held, run.unreached, true}}, on_report);
}

void DeployLoad::make(Run run, const HeldCall& call) {
    const Award award = run.assignment.award;
    const TaskStepKind kind = call.kind == "step" ? TaskStepKind::step : TaskStepKind::sleep;
    const RunChoices began{{{run.next_choice++, ChoiceKind::began, call.name, kind}}, true};
    if (kind == TaskStepKind::sleep) {
        const TaskWait rest = TaskWait::sleep(call.name, rng_.between({}, deploy_sleep_max));
        return ask(run.host, node::TaskSuspendAsk{award, {}, rest, began}, [](const auto&) {});
    }
    const node::StepRecordAsk step{award, call.name, ++values_, began};
    ++run.calls_made;
    ask(run.host, step, [this, run, step](const Result<TaskReport>& report) {
        if (!report || !report->counts) return give_back(run);
        progress_at_ = now_;
        if (step.step.starts_with("pay-")) {
            const bool has_paid = std::exchange(tasks_[step.award.task].has_paid, true);
            check(renames_pay_once, !has_paid, run.host,
                  run.assignment.key + " has paid again, as " + step.step);
        }
        go_on(run);
    });
}

// Frees the slot, and uses no attempt if the run still counts.
void DeployLoad::give_back(const Run& run) {
    ask(run.host, node::TaskFailAsk{run.assignment.award, "it stopped", true, workers_return},
        [](const auto&) {});
}

}  // namespace starling::sim
