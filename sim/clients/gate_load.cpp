#include "sim/clients/gate_load.hpp"

#include "node/calls/state.hpp"
#include "node/policy/policy.hpp"
#include "node/services/gates/permit_frames.hpp"
#include "sim/plan/deadlines.hpp"
#include "sim/world/voter_policy.hpp"

#include <algorithm>
#include <array>
#include <iterator>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* max_running_holds = "max_running_holds";
constexpr const char* skill_rates_hold = "skill_rates_hold";
constexpr const char* held_tasks_start = "held_tasks_start";

constexpr std::uint64_t gate_stream = 0x67617400ULL << 32U;

}  // namespace

GateLoad::GateLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : WorkerLoad(setup, findings, Pace(setup, gate_stream), Rng(setup.seed, gate_stream - 1),
                 {capped_skill, short_rate_skill, long_rate_skill}) {
    if (setup.rate == 0) return;
    expect({max_running_holds, skill_rates_hold, held_tasks_start});
    std::ranges::copy_if(plan.faults, std::back_inserter(freezes_),
                         [](const Fault& fault) { return fault.kind == FaultKind::freeze; });
    clocks_agree_ = wall_clock_error(plan, 1) < 4900ms;  // all clocks have some skew
    patience_ = setup.handled_within + node::permit_memory;
    after(setup.from, [this] {
        apply_policy();
        probe_hosts();
    });
}

// If the plan changes its voters, that policy has the same limits, and replaces this one.
void GateLoad::apply_policy() {
    WriteStep step = WriteStep::set(std::string(node::policy_key), limited_skills_policy());
    step.if_version = "";
    ask(any_host(), node::WriteAsk{{step}}, [this](const Result<Written>& written) {
        if (!written && written.error().name != "conflict")
            after(200ms, [this] { apply_policy(); });
    });
}

void GateLoad::probe_hosts() {
    after(workers_return, [this] { probe_hosts(); });
    for (std::uint32_t host = 0; host < clients_->hosts(); ++host) {
        if (clients_->state_of(host) != ProcessState::running) continue;
        ask(host, node::GetAsk{std::string(node::policy_key), {}},
            [this, host, sent = now_](const Result<EntryPage>& page) {
                if (page && !page->entries.empty()) probed_at_[host] = sent;
            });
    }
}

void GateLoad::add_task(std::uint64_t number) {
    constexpr std::array skills{capped_skill, short_rate_skill, capped_skill, short_rate_skill,
                                long_rate_skill};
    const TaskOffer task{.skill = skills.at(number % skills.size()),
                         .payload = Value::Map{{"customer", rng_.below(2)}},
                         .key = "limited-" + std::to_string(number),
                         .attempts = 16,
                         .backoff_max = 300ms};
    ++counts_.tasks;
    ask(any_host(), node::TaskOfferAsk{task}, [this, task](const Result<TaskInfo>& info) {
        ++(info ? counts_.answered : counts_.failed);
        if (!info || started_.contains(task.key)) return;
        Skill& skill = limited_[task.skill];
        if (skill.waiting.empty()) skill.progress_at = now_;
        skill.waiting.insert(task.key);
    });
}

void GateLoad::on_news(std::uint32_t host, const node::AssignmentNews& news) {
    const Assignment& task = news.assignment;
    const RunKey run{host, task.award.task, task.award.epoch};
    if (news.stop != TaskStop::none) return after({}, [this, run] { end_run(run); });
    started_.insert(task.key);
    limited_[task.skill].waiting.erase(task.key);
    limited_[task.skill].progress_at = now_;
    runs_[run] = {now_};
    const bool is_long = now_ < setup_.healed_at && rng_.chance(1, 4);
    after(is_long ? setup_.healed_at - now_ : rng_.between(0s, 3s), [this, run] { end_run(run); });
    if (!counts_start(host)) return;
    if (task.skill != capped_skill) return check_rate(host, task.skill);
    check_running(host, task.payload["customer"]);
    runs_[run].customer = task.payload["customer"];
}

void GateLoad::end_run(const RunKey& run) {
    if (runs_.erase(run) == 0) return;
    const auto& [host, task, epoch] = run;
    ask(host, node::TaskFinishAsk{{task, epoch}, true}, [](const auto&) {});
}

void GateLoad::drop_runs(std::uint32_t host) {
    probed_at_.erase(host);
    std::erase_if(runs_, [&](const auto& each) { return std::get<0>(each.first) == host; });
}

bool GateLoad::counts_start(std::uint32_t host) const {
    const auto has_just_thawed = [&](const Fault& fault) {
        const Duration since = now_ - fault.at - fault.lasts;
        return since >= 0s && since <= node::gatekeeper_lease + node::permit_start_within;
    };
    return probed_at_.contains(host) && std::ranges::none_of(freezes_, has_just_thawed);
}

// Whether the host responds promptly, and its clock has run since that time.
bool GateLoad::can_stop(std::uint32_t host, Duration since) const {
    if (now_ > probed_at_.at(host) + 1s) return false;
    return std::ranges::none_of(freezes_, [&](const Fault& fault) {
        return fault.host == host && fault.at <= now_ && fault.at + fault.lasts >= since;
    });
}

void GateLoad::check_running(std::uint32_t host, const Value& customer) {
    if (!can_stop(host, now_)) return;
    findings_.looked(max_running_holds);
    for (const auto& [key, run] : runs_) {
        const std::uint32_t other = std::get<0>(key);
        if (run.customer != customer || !can_stop(other, run.since)) continue;
        findings_.violated(max_running_holds,
                           {now_, host,
                            "another handler has run on node " + std::to_string(other + 1) +
                                " for " + std::to_string(count_ms(now_ - run.since)) + " ms"});
    }
}

void GateLoad::check_rate(std::uint32_t host, const std::string& skill) {
    std::vector<Duration>& starts = limited_[skill].starts;
    starts.push_back(probed_at_.at(host));
    std::ranges::sort(starts);
    if (starts.size() <= starts_per_window || (skill == long_rate_skill && !clocks_agree_)) return;
    const Duration window = now_ - starts[starts.size() - 1 - starts_per_window];
    check(skill_rates_hold, window >= rate_window_of(skill), host,
          skill + " exceeds its rate within " + std::to_string(count_ms(window)) + " ms");
}

void GateLoad::conclude(Duration now) {
    now_ = now;
    const Duration calm_from = setup_.survey_at - patience_;
    if (calm_from < setup_.healed_at) return;
    for (const auto& [name, skill] : limited_) {
        if (name == long_rate_skill) continue;
        check(held_tasks_start, skill.waiting.empty() || skill.progress_at >= calm_from, 0,
              name + " holds " + std::to_string(skill.waiting.size()) + " tasks and starts none");
    }
}

}  // namespace starling::sim
