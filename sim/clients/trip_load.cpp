#include "sim/clients/trip_load.hpp"

#include "node/calls/state.hpp"
#include "node/policy/policy.hpp"
#include "sim/plan/deadlines.hpp"

#include <algorithm>
#include <utility>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* silence_is_no_crash = "silence_is_no_crash";
constexpr const char* oldest_runs_go_on = "oldest_runs_go_on";
constexpr const char* one_run_goes_on = "one_run_goes_on";
constexpr const char* kept_runs_stay = "kept_runs_stay";
constexpr const char* trips_end = "trips_end";
constexpr const char* trip_skill = "trip";

constexpr std::uint64_t trip_stream = 0x74726970ULL << 32U;

bool is_outage_fault(const Fault& fault) {
    return fault.kind == FaultKind::cut || fault.kind == FaultKind::pause;
}

bool is_outage_or_restart(const Fault& fault) {
    return is_outage_fault(fault) || fault.kind == FaultKind::crash ||
           fault.kind == FaultKind::leave;
}

// Whether no worker can be silent for `keep_worker`, and none can seem to have crashed.
bool are_runs_kept(const std::vector<Fault>& faults, bool may_fake_refusals, Duration keep_worker,
                   Duration settled_at) {
    return keep_worker > settled_at && !may_fake_refusals &&
           std::ranges::all_of(faults, is_outage_or_restart);
}

bool may_fake_refusal(const Fault& fault) {
    const bool alters_frames = fault.kind >= FaultKind::flip && fault.kind <= FaultKind::equivocate;
    return alters_frames || changes_address(fault.kind) || fault.kind == FaultKind::join;
}

}  // namespace

TripLoad::TripLoad(const LoadSetup& setup, const Plan& plan, std::vector<NodeId> ids,
                   Findings& findings)
    : WorkerLoad(setup, findings, Pace(setup, trip_stream), Rng(setup.seed, trip_stream - 1),
                 {trip_skill}),
      ids_(std::move(ids)),
      faults_(plan.faults),
      keep_worker_(plan.load.keep_worker),
      settles_within_(progress_within(plan)),
      may_fake_refusals_(plan.network.guests > 0 || std::ranges::any_of(faults_, may_fake_refusal)),
      has_only_outages_(plan.network.guests == 0 && plan.network.loss == 0 && !plan.buggify &&
                        plan.graph.shape == GraphShape::full &&
                        std::ranges::all_of(faults_, is_outage_fault)) {
    if (setup.rate == 0) return;
    expect({silence_is_no_crash, oldest_runs_go_on, one_run_goes_on, kept_runs_stay, trips_end});
    if (keep_worker_ > 0s) after(setup.from, [this] { apply_policy(); });
    if (has_only_outages_) after(plan.healed_at + settles_within_, [this] { check_single_runs(); });
}

// An offer copies the rule from its own node, so tasks wait until the policy has spread.
void TripLoad::apply_policy() {
    const Value::Map rules{{"keep_worker", std::to_string(count_ms(keep_worker_)) + "ms"}};
    const Value::Map policy{{"skills", Value::Map{{trip_skill, rules}}}};
    WriteStep step = WriteStep::set(std::string(node::policy_key), policy);
    step.if_version = "";
    ask(any_host(), node::WriteAsk{{step}}, [this](const Result<Written>& written) {
        if (written) return after(1s, [this] { has_policy_ = true; });
        if (written.error().name != "conflict") after(200ms, [this] { apply_policy(); });
    });
}

void TripLoad::add_task(std::uint64_t number) {
    if (keep_worker_ > 0s && !has_policy_) return;
    const TaskOffer task{.skill = trip_skill, .key = "trip-" + std::to_string(number)};
    ++counts_.tasks;
    ask(any_host(), node::TaskOfferAsk{task}, [this](const Result<TaskInfo>& info) {
        ++(info ? counts_.answered : counts_.failed);
        if (info) acknowledged_.insert(info->id);
    });
}

void TripLoad::on_news(std::uint32_t host, const node::AssignmentNews& news) {
    const Award award = news.assignment.award;
    if (news.stop != TaskStop::none) return on_stop(host, award);
    if (are_runs_kept(faults_, may_fake_refusals_, keep_worker_,
                      setup_.healed_at + settles_within_)) {
        check(kept_runs_stay, runs_[award.task].empty(), host,
              "task " + award.task + " got a second run");
    }
    runs_[award.task].push_back({host, award.epoch, now_});
    last_start_ = now_;
    after(rng_.between(trip_max / 2, trip_max), [this, host, award] {
        if (end_run(award)) ask(host, node::TaskFinishAsk{award, true}, [](const auto&) {});
    });
}

// A newer run that has finished is no longer listed, and may well have won.
void TripLoad::on_stop(std::uint32_t host, const Award& award) {
    const std::vector<Run>& runs = runs_[award.task];
    if (has_only_outages_ && runs.size() > 1) {
        const bool is_wronged =
            runs.front().epoch == award.epoch && is_calm_around(runs.front().since);
        // Only the first run outranks all others, and only while the task has not ended.
        const auto on_shown = [this, host, is_wronged, award](const Result<TaskInfo>& info) {
            if (!info || info->state != TaskState::running || info->attempts.empty()) return;
            check(oldest_runs_go_on, !is_wronged || info->attempts.front().epoch != award.epoch,
                  host, "the first run of " + info->key + " was stopped");
        };
        after({}, [this, host, award, on_shown] {
            ask(host, node::TaskShowAsk{award.task}, on_shown);
        });
    }
    if (!end_run(award)) return;
    after({}, [this, host, award] {
        ask(host, node::TaskFailAsk{award, "it was stopped", true, 0s}, [](const auto&) {});
    });
}

bool TripLoad::end_run(const Award& award) {
    return std::erase_if(runs_[award.task],
                         [&](const Run& run) { return run.epoch == award.epoch; }) > 0;
}

void TripLoad::drop_runs(std::uint32_t host) {
    crashed_.insert(ids_.at(host).hex());
    for (auto& each : runs_)
        std::erase_if(each.second, [&](const Run& run) { return run.host == host; });
}

// The replicas know of such a run.
bool TripLoad::is_calm_around(Duration time) const {
    return std::ranges::none_of(faults_, [&](const Fault& fault) {
        return fault.at <= time + 2s && time <= fault.at + fault.lasts + 5s;
    });
}

void TripLoad::check_single_runs() {
    for (const auto& [task, runs] : runs_)
        check(one_run_goes_on, runs.size() <= 1, 0, "task " + task + " still has several runs");
}

void TripLoad::survey(Duration /*now*/, Clients& /*clients*/) {
    for (const std::string& task : acknowledged_) {
        ask(any_host(), node::TaskShowAsk{task}, [this](const Result<TaskInfo>& info) {
            if (info) judge(*info);
        });
    }
}

void TripLoad::judge(const TaskInfo& task) {
    const bool is_kept = are_runs_kept(faults_, may_fake_refusals_, keep_worker_,
                                       setup_.healed_at + settles_within_);
    for (const TaskAttempt& attempt : task.attempts) {
        if (!may_fake_refusals_) {
            check(silence_is_no_crash,
                  attempt.outcome != "crashed" || crashed_.contains(attempt.node), 0,
                  task.key + " blames a node that has never crashed");
        }
        if (is_kept)
            check(kept_runs_stay, attempt.outcome != "lease_lost", 0, task.key + " was moved");
    }
    const Duration ends_by = std::max(last_start_ + trip_max, setup_.healed_at) + settles_within_;
    if (!has_only_outages_ || ends_by > setup_.survey_at) return;
    check(trips_end, task.state == TaskState::done, 0,
          task.key + " is " + std::string(name_of(task.state)));
}

}  // namespace starling::sim
