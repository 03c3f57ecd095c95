#include "sim/clients/upgrade_load.hpp"

#include "features/marks/calls.hpp"
#include "node/calls/upgrade.hpp"
#include "sim/plan/deadlines.hpp"

#include <algorithm>
#include <string>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* feature_follows_level = "feature_follows_level";
constexpr const char* nodes_agree_on_level = "nodes_agree_on_level";
constexpr const char* upgrade_finishes = "upgrade_finishes";

constexpr Duration new_feature_period = 300ms;
constexpr Duration upgrade_finish_period = 1s;
constexpr Duration upgrade_finishes_within = 10s;  // of the last fault
// No request is sent later than this before the survey, so that its effects reach all hosts.
constexpr Duration upgrade_settles_within = 5s;

}  // namespace

UpgradeLoad::UpgradeLoad(World& world, UpgradeCheck& check, Findings& findings)
    : world_(world),
      check_(check),
      findings_(findings),
      last_request_at_(survey_time(world.plan()) - upgrade_settles_within),
      feature_due_(2s) {
    for (const Fault& fault : world.plan().faults) {
        if (!is_part_of_upgrade(fault.kind) || changes_release(fault.kind)) continue;
        lines_.push_back(fault);
        if (fault.kind != FaultKind::cancel_upgrade) finish_due_ = world.plan().healed_at;
    }
    for (const char* each : {feature_follows_level, nodes_agree_on_level, upgrade_finishes}) {
        findings_.expect(each);
    }
}

std::optional<Duration> UpgradeLoad::next_time() const {
    std::optional<Duration> next;
    if (!lines_.empty()) next = lines_.front().at;
    const Duration due = std::min(feature_due_, finish_due_);
    if (due <= last_request_at_) next = std::min(due, next.value_or(due));
    return next;
}

void UpgradeLoad::act(Duration now, Clients& clients) {
    for (; !lines_.empty() && lines_.front().at <= now; lines_.pop_front()) {
        operate(lines_.front(), clients);
    }
    if (now > last_request_at_) return;
    if (now >= feature_due_) {
        feature_due_ = now + new_feature_period;
        use_feature(feature_turns_++ % clients.hosts(), clients);
    }
    if (now >= finish_due_) {
        finish_due_ = now + upgrade_finish_period;
        if (!is_finished_) finish(finish_turns_++ % clients.hosts(), true, clients);
    }
}

void UpgradeLoad::operate(const Fault& line, Clients& clients) {
    if (line.kind != FaultKind::cancel_upgrade) {
        return finish(line.host, line.kind == FaultKind::finish_without, clients);
    }
    if (clients.call(line.host, node::request_bytes(node::UpgradeCancelAsk{}))) {
        check_.on_cancel_requested();
    }
}

bool UpgradeLoad::can_leave_out(std::uint32_t host) const {
    const Host& machine = world_.host(host);
    return machine.state() == ProcessState::down && machine.counts().starts > 0 &&
           world_.electorates().latest().seat_of(machine.id()) == nullptr;
}

void UpgradeLoad::finish(std::uint32_t host, bool leaves_out, Clients& clients) {
    if (clients.state_of(host) == ProcessState::down) return;
    node::UpgradeFinishAsk ask;
    for (std::uint32_t other = 0; other < clients.hosts(); ++other) {
        const bool is_left_out = leaves_out && can_leave_out(other);
        if (is_left_out) ask.options.without.push_back(world_.host(other).id().hex());
        const bool joins_later = world_.host(other).counts().starts == 0;
        if (is_left_out || joins_later) world_.releases().keep_new(other);
    }
    const auto call = clients.call(host, node::request_bytes(ask));
    if (!call) return;
    requests_[{host, *call}] = {.is_finish = true};
    check_.on_finish_requested();
}

void UpgradeLoad::use_feature(std::uint32_t host, Clients& clients) {
    if (!world_.releases().runs_new(host)) return;
    const node::MarkAddAsk ask{"upgraded/" + std::to_string(host), 1, {30 * 24h}};
    if (const auto call = clients.call(host, node::request_bytes(ask))) {
        requests_[{host, *call}] = {.level = world_.host(host).level()};
    }
}

void UpgradeLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                            Duration now) {
    const auto request = requests_.extract({host, call});
    if (!request) return;
    if (request.mapped().is_finish) return on_finish_response(host, body, now);
    on_feature_response(host, request.mapped(), body, now);
}

void UpgradeLoad::on_finish_response(std::uint32_t host, ByteView body, Duration now) {
    const auto status = node::answer_from<UpgradeStatus>(decoder_, body);
    if (status && status->level == second_level) {
        is_finished_ = true;
        check_.on_level_used(host, "it reported the second level", now);
    } else if (status || status.error().name == "upgrade_blocked" ||
               status.error().name == "node_not_found") {
        check_.on_finish_refused(host, now);
    }
}

void UpgradeLoad::on_feature_response(std::uint32_t host, const Request& request, ByteView body,
                                      Duration now) {
    const auto mark = node::answer_from<MarkStrength>(decoder_, body);
    if (!mark && mark.error().name != "upgrade_needed") return;
    findings_.looked(feature_follows_level);
    if (mark) check_.on_level_used(host, "it accepted the new feature", now);
    if (mark && world_.host(host).level() != second_level) {
        findings_.violated(feature_follows_level,
                           {now, host, "it was accepted at the first level"});
    } else if (!mark && request.level == second_level) {
        findings_.violated(feature_follows_level,
                           {now, host, "it was refused at the second level"});
    }
}

bool UpgradeLoad::must_finish() const {
    const Plan& plan = world_.plan();
    if (finish_due_ == Duration::max()) return false;  // the scenario has no finish
    if (plan.healed_at + upgrade_finishes_within > last_request_at_) return false;
    // The operator would name a removed host, which is no longer a member.
    if (std::ranges::any_of(plan.faults, ends_membership, &Fault::kind)) return false;
    for (std::uint32_t host = 0; host < plan.nodes; ++host) {
        const bool is_down = world_.host(host).state() == ProcessState::down;
        if (is_down ? !can_leave_out(host) : !world_.releases().runs_new(host)) return false;
    }
    return true;
}

void UpgradeLoad::conclude(Duration now) {
    if (must_finish()) {
        findings_.looked(upgrade_finishes);
        if (!is_finished_) findings_.violated(upgrade_finishes, {now, 0, "no finish succeeded"});
    }
    if (world_.plan().healed_at > last_request_at_) return;
    std::optional<std::uint8_t> expected;
    if (is_finished_) expected = second_level;
    for (std::uint32_t host = 0; host < world_.plan().nodes; ++host) {
        if (world_.host(host).state() != ProcessState::running) continue;
        const std::uint8_t level = world_.host(host).level();
        if (!expected) expected = level;
        findings_.looked(nodes_agree_on_level);
        if (level == *expected) continue;
        findings_.violated(nodes_agree_on_level, {now, host,
                                                  "it is at level " + std::to_string(level) +
                                                      ", expected " + std::to_string(*expected)});
    }
}

}  // namespace starling::sim
