#include "sim/clients/budget_load.hpp"

#include "auction/task/view.hpp"
#include "sim/plan/deadlines.hpp"

#include <algorithm>
#include <utility>

namespace starling::sim {
namespace {

constexpr const char* holds_stay_within_limits = "holds_stay_within_limits";
constexpr const char* holds_are_awaited = "holds_are_awaited";
constexpr const char* budget_tasks_end = "budget_tasks_end";
constexpr const char* holds_end_settled = "holds_end_settled";
constexpr const char* charges_count_once = "charges_count_once";

constexpr const char* budget_skill = "budgeted";
constexpr const char* held_budget = "budget-held";
constexpr const char* charged_budget = "budget-charged";
constexpr std::int64_t budget_size = 1'000'000;
constexpr std::int64_t budget_part = budget_size / 10;  // the smallest hold

constexpr std::uint64_t budget_pace_stream = 0x62646701ULL << 32U;
constexpr std::uint64_t budget_draw_stream = 0x62646702ULL << 32U;
constexpr Duration budget_work_max = std::chrono::milliseconds{1500};

const TaskStep* recorded_step(const Assignment& task, const std::string& name) {
    const auto step = std::ranges::find(task.steps, name, &TaskStep::name);
    return step == task.steps.end() ? nullptr : &*step;
}

bool may_strand_holds(const Plan& plan) {
    return forgets_a_disk(plan) || has_upgrade(plan) ||
           std::ranges::any_of(plan.faults, [](const Fault& fault) {
               return fault.kind == FaultKind::step_clock || fault.kind == FaultKind::retire;
           });
}

}  // namespace

BudgetLoad::BudgetLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : WorkerLoad(setup, findings, Pace(setup, budget_pace_stream),
                 Rng(setup.seed, budget_draw_stream), {budget_skill}),
      patience_(resumed_within(plan)),
      is_exact_(!may_strand_holds(plan)) {
    if (setup.rate == 0) return;
    expect({holds_stay_within_limits, holds_are_awaited, budget_tasks_end, holds_end_settled,
            charges_count_once});
    for (const char* name : {held_budget, charged_budget})
        after(setup.from / 2, [this, name] { set_limit(name); });
}

void BudgetLoad::set_limit(const std::string& name) {
    ask(any_host(), node::LimitSetAsk{name, LimitAmount::whole(budget_size)},
        [this, name](const Result<LimitState>& state) {
            if (!state) return after(workers_return, [this, name] { set_limit(name); });
            ++limits_set_;
        });
}

// Tasks arrive in pairs, so that they meet even at a low rate.
void BudgetLoad::add_task(std::uint64_t number) {
    if (limits_set_ < 2) return;
    for (const std::uint64_t each : {2 * number, 2 * number + 1}) {
        const TaskOffer offer{.skill = budget_skill,
                              .payload = each,
                              .key = "budgeted-" + std::to_string(each),
                              .attempts = 32};
        ask(any_host(), node::TaskOfferAsk{offer}, [this](const Result<TaskInfo>& info) {
            if (info) tasks_.try_emplace(info->id);
        });
    }
}

void BudgetLoad::survey(Duration /*now*/, Clients& /*clients*/) {
    for (const auto& each : tasks_) {
        ask(any_host(), node::TaskShowAsk{each.first}, [this, id = each.first](const auto& info) {
            if (info && !auction::is_final(info->state))
                tasks_[id].unfinished = std::string(name_of(info->state)) + " (" + info->why + ")";
        });
    }
    confirmed_at_survey_ = charges_confirmed_;
    for (const char* name : {held_budget, charged_budget}) {
        ask(any_host(), node::LimitShowAsk{name, setup_.last_timeout},
            [this](const Result<LimitState>& state) {
                if (state && !state->stale) shown_[state->name] = *state;
            });
    }
}

void BudgetLoad::conclude(Duration /*now*/) {
    if (!is_exact_) return;
    if (const auto charged = shown_.find(charged_budget); charged != shown_.end()) {
        const std::int64_t spent = charged->second.spent.millionths / LimitAmount::one;
        check(charges_count_once, confirmed_at_survey_ <= spent && spent <= charges_sent_, 0,
              std::to_string(spent) + " is spent of " + std::to_string(confirmed_at_survey_) +
                  " confirmed and " + std::to_string(charges_sent_) + " sent");
    }
    if (std::max(progress_at_, setup_.healed_at) + patience_ > setup_.survey_at) return;
    for (const auto& [id, task] : tasks_)
        check(budget_tasks_end, task.unfinished.empty(), 0, id + " is " + task.unfinished);
    if (const auto held = shown_.find(held_budget); held != shown_.end()) {
        const LimitState& state = held->second;
        check(holds_end_settled,
              state.held == LimitAmount{} && state.spent < LimitAmount::whole(budget_part), 0,
              state.held.text() + " is held, and " + state.spent.text() + " is spent");
    }
}

// ------------------------------------------------------------------------------------------- runs

void BudgetLoad::on_news(std::uint32_t host, const node::AssignmentNews& news) {
    if (news.stop == TaskStop::none) go_on({host, news.assignment});
}

void BudgetLoad::go_on(const Run& run) {
    const Assignment& task = run.assignment;
    const std::size_t number = number_in(task.payload);
    if (recorded_step(task, "work") != nullptr || run.refused.contains("first")) return finish(run);
    if (recorded_step(task, "first") == nullptr) {
        const auto parts = static_cast<std::int64_t>(1 + number * 3 % 8);
        return open(
            run, TaskWait::reserve("first", held_budget, LimitAmount::whole(parts * budget_part)));
    }
    if (number % 3 == 0 && recorded_step(task, "more") == nullptr && run.refused.empty()) {
        TaskWait more = TaskWait::reserve("more", held_budget, LimitAmount::whole(5 * budget_part));
        if (number % 4 == 1) more.duration = budget_work_max / 2;
        return open(run, more);
    }
    after(rng_.between({}, budget_work_max), [this, run] {
        const std::string id = "charge-" + std::to_string(++charges_sent_);
        charge(run, {charged_budget, LimitAmount::whole(1), id});
    });
}

void BudgetLoad::open(const Run& run, const TaskWait& wait) {
    ask(run.host, node::WaitOpenAsk{run.assignment.award, wait},
        [this, run, wait](const Result<WaitReport>& report) { on_report(run, wait, report); });
}

void BudgetLoad::on_report(Run run, const TaskWait& wait, const Result<WaitReport>& report) {
    const Award award = run.assignment.award;
    if (!report && report.error().name == "wait_unknown") return open(run, wait);
    const bool is_refused = !report && report.error().name == "limit_reached";
    if (!is_refused && (!report || !report->counts)) return give_back(run);
    if (!is_refused && report->steps.empty()) {
        if (rng_.chance(1, 2)) {
            return ask(run.host, node::TaskSuspendAsk{award, {wait.name}}, [](const auto&) {});
        }
        return ask(run.host, node::WaitsAwaitAsk{award, {wait.name}},
                   [this, run, wait](const auto& next) { on_report(run, wait, next); });
    }
    progress_at_ = now_;
    if (is_exact_ && wait.name == "first") {
        check(holds_are_awaited, !is_refused, run.host,
              run.assignment.key + ": " + (is_refused ? report.error().message : ""));
    }
    if (is_refused) {
        run.refused.insert(wait.name);
        return go_on(run);
    }
    Task& task = tasks_[award.task];
    const std::int64_t amount =
        wait.reservation.value_or(TaskReservation{}).amount.millionths / LimitAmount::one;
    if (!task.has_released && task.held.emplace(wait.name, amount).second) held_ += amount;
    if (is_exact_) {
        check(holds_stay_within_limits, held_ <= budget_size, run.host,
              run.assignment.key + " brings the holds to " + std::to_string(held_));
    }
    run.assignment.steps.push_back(report->steps.front());
    go_on(run);
}

// It repeats the request until its node has confirmed it, and sometimes once more.
void BudgetLoad::charge(const Run& run, const TaskCharge& charged) {
    const node::TaskChargeAsk request{run.assignment.award, charged};
    ask(run.host, request, [this, run, request](const auto& done) {
        if (!done)
            return after(workers_return, [this, run, request] { charge(run, request.charge); });
        ++charges_confirmed_;
        if (rng_.chance(1, 4)) ask(run.host, request, [](const auto&) {});
        ask(run.host, node::StepRecordAsk{request.award, "work", 1},
            [this, run](const Result<TaskReport>& report) {
                return report && report->counts ? finish(run) : give_back(run);
            });
    });
}

void BudgetLoad::finish(const Run& run) {
    const Assignment& assignment = run.assignment;
    Task& task = tasks_[assignment.award.task];
    task.has_released = true;
    for (const auto& [name, amount] : std::exchange(task.held, {})) held_ -= amount;
    progress_at_ = now_;
    RunChoices sent;
    std::uint32_t number = assignment.replay.value_or(TaskReplay{}).next_choice;
    for (const TaskStep& step : assignment.steps) {
        if (step.kind != TaskStepKind::owned) continue;
        sent.choices.push_back({.number = number++,
                                .how = ChoiceKind::released,
                                .name = step.name,
                                .value = Value::Map{{"spent", "2"}}});
    }
    ask(run.host, node::TaskFinishAsk{assignment.award, {}, sent}, [](const auto&) {});
}

// Frees the slot, and uses no attempt if the run still counts.
void BudgetLoad::give_back(const Run& run) {
    const Award& award = run.assignment.award;
    const auto fail = [this, host = run.host, award](const auto& /*settled*/) {
        ask(host, node::TaskFailAsk{award, "it stopped", true, workers_return}, [](const auto&) {});
    };
    const TaskStep* first = recorded_step(run.assignment, "first");
    const auto* id = first == nullptr ? nullptr : first->details["id"].as<std::string>();
    if (id == nullptr) return fail(false);
    ask(run.host, node::StoppedSettleAsk{award, {held_budget, *id, LimitAmount::whole(1), true}},
        fail);
}

}  // namespace starling::sim
