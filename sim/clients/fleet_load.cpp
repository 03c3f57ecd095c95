#include "sim/clients/fleet_load.hpp"

#include "node/calls/listings.hpp"
#include "node/calls/members.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* poses_are_current = "poses_are_current";
constexpr const char* poses_expire = "poses_expire";
constexpr const char* local_tasks_end = "local_tasks_end";
constexpr const char* local_tasks_count_once = "local_tasks_count_once";
constexpr const char* ephemeral_is_removed = "ephemeral_is_removed";

constexpr std::uint64_t fleet_stream = 0x666c7400ULL << 32U;
constexpr Duration pose_period = 100ms;   // of the whole fleet
constexpr Duration removal_margin = 15s;  // until the voters have met again

}  // namespace

FleetLoad::FleetLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : WorkerLoad(setup, findings, Pace(setup, fleet_stream), Rng(setup.seed, fleet_stream - 1),
                 {"errand"}),
      robots_(plan.nodes) {
    if (setup.rate == 0) return;
    expect({poses_are_current, poses_expire, local_tasks_end, local_tasks_count_once,
            ephemeral_is_removed});
    for (const Fault& fault : plan.faults) {
        if (forgets(fault.kind) || fault.kind == FaultKind::retire) losers_.insert(fault.host);
    }
    const Duration ephemeral = plan.process.ephemeral;
    awaits_removal_ =
        ephemeral > Duration{} && setup.healed_at + removal_margin + ephemeral <= setup.survey_at;
    after(setup.from, [this] {
        apply_policy();
        move_robots();
    });
}

void FleetLoad::apply_policy() {
    const auto rule = [](const char* ttl) { return Value::Map{{"volatile", true}, {"ttl", ttl}}; };
    const Value::Map records{{"fleet/pose/", rule("1h")}, {"fleet/blip/", rule("1s")}};
    const auto step = node::policy_replacement(Value::Map{{"records", records}});
    ask(any_host(), node::WriteAsk{{step}}, [this](const Result<Written>& written) {
        if (!written) after(500ms, [this] { apply_policy(); });
    });
}

// A robot waits for the rule, because its node would otherwise store the key.
void FleetLoad::move_robots() {
    if (now_ < setup_.until) after(pose_period, [this] { move_robots(); });
    const std::uint32_t host = writer_at(setup_, any_host(), now_);
    if (robots_[host].has_rule) return write_pose(host);
    ask(host, node::KeyRuleAsk{pose_key(host)}, [this, host](const Result<KeyRule>& rule) {
        if (rule && rule->is_volatile) robots_[host].has_rule = true;
    });
}

std::string FleetLoad::pose_key(std::uint32_t host) const {
    return "fleet/pose/" + std::to_string(host + 1) + '/' + std::to_string(robots_[host].process);
}

void FleetLoad::write_pose(std::uint32_t host) {
    const std::int64_t pose = ++last_number_;
    const node::WriteAsk write{
        {WriteStep::set(pose_key(host), pose), WriteStep::set("fleet/blip/all", pose)}};
    ask(host, write, [this, host, pose](const Result<Written>& written) {
        if (written) robots_[host].pose = std::max(robots_[host].pose.value_or(0), pose);
    });
}

void FleetLoad::drop_runs(std::uint32_t host) {
    robots_[host] = {robots_[host].process + 1};
}

void FleetLoad::add_task(std::uint64_t /*number*/) {
    ++counts_.tasks;
    errands_.push_back({any_host()});
    offer(errands_.size() - 1);
}

// Some offers are repeated although they succeeded, as after a lost response.
void FleetLoad::offer(std::size_t errand) {
    const TaskOffer task{.skill = "errand",
                         .payload = errand,
                         .key = "errand-" + std::to_string(errand),
                         .quorum = false};
    ask(errands_[errand].host, node::TaskOfferAsk{task, false},
        [this, errand](const Result<TaskInfo>& info) {
            ++(info ? counts_.answered : counts_.failed);
            if (info) errands_[errand].id = info->id;
            if (losers_.contains(errands_[errand].host)) return;  // a repeat could be a new task
            const Duration pause = rng_.between(100ms, 8s);
            if (now_ + pause < setup_.until && rng_.chance(1, 2))
                after(pause, [this, errand] { offer(errand); });
        });
}

void FleetLoad::on_news(std::uint32_t host, const node::AssignmentNews& news) {
    if (news.stop != TaskStop::none) return;
    const std::size_t errand = number_in(news.assignment.payload);
    after(rng_.between(0ms, 500ms),
          [this, host, errand, award = news.assignment.award, process = robots_[host].process] {
              if (process != robots_[host].process) return;
              const std::int64_t result = ++last_number_;
              ask(host, node::TaskFinishAsk{award, result},
                  [this, errand, result](const Result<TaskReport>& report) {
                      if (report && report->counts) errands_.at(errand).accepted.insert(result);
                  });
          });
}

void FleetLoad::survey(Duration /*now*/, Clients& clients) {
    for (Errand& errand : errands_) {
        if (errand.id.empty()) continue;
        ask(errand.host, node::TaskShowAsk{errand.id}, [&errand](const Result<TaskInfo>& info) {
            if (info) errand.shown = *info;
        });
    }
    const bool is_gone = clients.state_of(clients.hosts() - 1) == ProcessState::down;
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        if (clients.state_of(host) != ProcessState::running) continue;
        ask(host, node::ListAsk{"fleet/", {}}, [this, host](const Result<EntryPage>& page) {
            check_poses(host, page.value_or(EntryPage()));
        });
        if (!awaits_removal_ || !is_gone) continue;
        ask(host, node::MembersAsk{}, [this, host](const Result<MemberPage>& page) {
            const auto remains = [](const Member& member) { return member.ephemeral.has_value(); };
            check(ephemeral_is_removed, page && std::ranges::none_of(page->members, remains), host,
                  "it still lists the ephemeral node");
        });
    }
}

void FleetLoad::check_poses(std::uint32_t host, const EntryPage& page) {
    std::map<std::string, Value> shown;
    for (const Entry& entry : page.entries) shown[entry.key] = entry.values.at(0);
    check(poses_expire, !shown.contains("fleet/blip/all"), host, "it shows fleet/blip/all");
    for (std::uint32_t writer = 0; writer < robots_.size(); ++writer) {
        const auto pose = robots_[writer].pose;
        if (!pose) continue;
        const Value& value = shown[pose_key(writer)];
        const std::string text = value.is_null() ? "missing" : std::to_string(number_in(value));
        check(poses_are_current, value == Value(*pose), host,
              pose_key(writer) + " is " + text + ", expected " + std::to_string(*pose));
    }
}

void FleetLoad::conclude(Duration now) {
    now_ = now;
    for (const Errand& errand : errands_) {
        if (errand.id.empty() || losers_.contains(errand.host)) continue;
        const TaskInfo task = errand.shown.value_or(TaskInfo());
        const std::string state(errand.shown ? name_of(task.state) : "not shown");
        check(local_tasks_end, task.state == TaskState::done || task.state == TaskState::dead,
              errand.host, errand.id + " is " + state + ' ' + task.why);
        for (const std::int64_t result : errand.accepted) {
            check(local_tasks_count_once, task.result == Value(result), errand.host,
                  errand.id + " lacks the accepted result " + std::to_string(result));
        }
    }
}

}  // namespace starling::sim
