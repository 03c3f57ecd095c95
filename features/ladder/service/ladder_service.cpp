#include "features/ladder/service/ladder_service.hpp"

#include "crdt/store.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/write_hook.hpp"
#include "node/policy/standing_rules.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

constexpr std::size_t lane_slots = 16;
constexpr std::size_t keys_reviewed_per_tick = 128;

// After a partition the values arrive one by one, and a busy key is soon overwritten anyway.
constexpr Duration escalation_delay = std::chrono::milliseconds{250};
constexpr Duration resolution_fallback = std::chrono::seconds{2};
constexpr Duration unseen_rows_patience = std::chrono::hours{1};
constexpr Duration ladder_retry = std::chrono::seconds{1};
constexpr Duration lane_pause = std::chrono::milliseconds{250};  // after a step has failed
constexpr Duration escalation_kept = std::chrono::hours{7 * 24};

// A wrong clock leaves at least an hour.
Duration retention_left(const Escalation& ended, WallTime now) {
    const Duration age =
        Duration(now.time_since_epoch()) - std::chrono::milliseconds(ended.ended_ms);
    return std::clamp(escalation_kept - age, unseen_rows_patience, escalation_kept);
}

}  // namespace

LadderService::LadderService(const Cores& cores)
    : gossip_(cores.gossip),
      store_(cores.store),
      rules_(cores.rules),
      calls_(cores.calls),
      causes_(cores.causes),
      self_{cores.gossip.id(), cores.setup.boot},
      position_(cores.store),
      records_(cores, escalation_prefix, is_record<LadderRecord>,
               [this](const StrictRecord& stored, bool /*is_live*/, const Turn& turn) {
                   on_record(stored, turn);
               }),
      runner_(cores, {[this](const std::string& name) { release(items_.at(name)); },
                      [this](const std::string& name, std::optional<RungVerdict> verdict,
                             const Turn& turn) {
                          const bool has_failed = !verdict;
                          items_.at(name).verdict = std::move(verdict);
                          end_step(name, has_failed, turn);
                      }}),
      timers_(cores.gossip),
      expiries_(cores.gossip) {
    const auto on_change = [this](const crdt::Change& change, const Turn& /*turn*/) {
        counts_.on_change(change, self_.node, rules_.policy());
        const bool may_escalate =
            change.contest && rules_.policy().conflict_rule(change.key).has_ladder();
        if (may_escalate || names_.contains(change.key)) changed_.insert(change.key);
    };
    cores.hooks.changes.push_back({"", on_change});
    cores.hooks.describe_conflict = [this](Contest& contest, const Turn& turn) {
        describe(contest, turn);
    };
}

void LadderService::on_record(const StrictRecord& stored, const Turn& turn) {
    const std::string& name = stored.name;
    auto record = unpacked_record<LadderRecord>(stored.value);
    if (!record) {
        expiries_.clear(name);
        return forget(name);
    }
    const auto [found, is_new] = items_.try_emplace(name, Item{record->shown.key});
    Item& item = found->second;
    if (is_new) names_.emplace(item.key, name);
    if (item.version == stored.version) return;
    if (item.record && item.record->is_open() && !record->is_open() && record->driver == self_) {
        counts_.on_ended(record->shown);
    }
    changed_.insert(item.key);
    if (record->is_closed) {
        expiries_.set(name, turn.now.boot_time + retention_left(record->shown, turn.now.wall));
        return forget(name);
    }
    if (runner_.is_running(name)) release(item);
    runner_.stop(name);
    item.verdict.reset();
    item.record = std::move(record);
    item.version = stored.version;
}

void LadderService::forget(const std::string& name) {
    const auto found = items_.find(name);
    if (found == items_.end()) return;
    release(found->second);
    runner_.stop(name);
    timers_.clear(name);
    auto entry = names_.lower_bound(found->second.key);
    while (entry->second != name) ++entry;
    names_.erase(entry);
    items_.erase(found);
}

void LadderService::on_member(const gossip::MemberChange& change, const Turn& /*turn*/) {
    for (const auto& [name, item] : items_) {
        if (item.record && item.record->driver.node == change.node) changed_.insert(item.key);
    }
}

void LadderService::review(const std::string& key, const Turn& turn) {
    const auto conflict = conflict_at(key, turn);
    std::string unopened;
    if (conflict && escalates(*conflict, rules_.policy().conflict_rule(key))) {
        if (Current current = current_of(*conflict, turn); !current.record) {
            unopened = std::move(current.name);
            if (items_.try_emplace(unopened, Item{key}).second) names_.emplace(key, unopened);
        }
    }
    std::vector<std::string> names;
    for (auto [each, end] = names_.equal_range(key); each != end; ++each) {
        names.push_back(each->second);
    }
    for (const std::string& name : names) {
        Item& item = items_.at(name);
        if (item.record || name == unopened) {
            schedule(name, item, turn);
        } else {
            forget(name);
        }
    }
}

LadderService::Plan LadderService::plan_for(const Item& item, const Turn& turn) {
    if (!item.record) return {Step::open, escalation_delay};
    const LadderRecord& record = *item.record;
    const Rows rows = rows_of(record, turn);
    if (record.is_open()) {
        if (rows == Rows::same) return plan_for_open(item, record, turn);
        return {Step::supersede, rows == Rows::unseen ? unseen_rows_patience : Duration{0}};
    }
    if (record.shown.state != EscalationState::resolved) return {Step::close};
    if (rows == Rows::unseen) return {Step::close, unseen_rows_patience};
    if (rows == Rows::same) return {Step::write, resolution_fallback};
    if (!item.has_written || gossip_.alive_count() == 1) return {Step::close};
    return {Step::close, 5 * resolution_fallback, StepRank::fallback};  // I2
}

LadderService::Plan LadderService::plan_for_open(const Item& item, const LadderRecord& record,
                                                 const Turn& turn) {
    const auto conflict = conflict_at(item.key, turn);
    if (!conflict || !escalates(*conflict, rules_.policy().conflict_rule(item.key))) {
        return {Step::supersede};
    }
    if (record.driver == self_)
        return {item.verdict ? Step::decide : Step::run, {}, StepRank::first};
    const auto driver = gossip_.member(record.driver.node);
    const bool is_there = driver && record.driver.node != self_.node &&
                          gossip_.is_present(driver->id) && driver->boot() <= record.driver.boot;
    return {is_there ? Step::none : Step::take_over};
}

void LadderService::schedule(const std::string& name, Item& item, const Turn& turn) {
    const Plan plan = plan_for(item, turn);
    if (plan.step != Step::run && runner_.is_running(name)) {
        runner_.stop(name);
        release(item);
    }
    if (plan.step != item.planned) {
        item.planned = plan.step;
        item.since = turn.now.boot_time;
        item.queued_in.clear();
    }
    const bool is_under_way =
        !item.running_in.empty() || !item.queued_in.empty() || runner_.is_running(name);
    if (plan.step == Step::none || is_under_way) return timers_.clear(name);
    timers_.set(name, std::max(item.since + plan.delay, item.retry_at), plan.rank);
}

std::string LadderService::lane_of(const Item& item) const {
    if (!item.record) return "open";
    if (item.planned != Step::run) return "record";
    const ConflictRung rung = item.record->shown.rung;
    if (rung != ConflictRung::arbiter) return std::string(name_of(rung));
    return "arbiter " + rules_.policy().conflict_rule(item.key).arbiter;
}

void LadderService::run_lane(const std::string& name, Lane& lane, const Turn& turn) {
    if (turn.now.boot_time < lane.paused_until) return;
    while (lane.running < lane_slots && !lane.waiting.empty()) {
        const std::string next = std::move(lane.waiting.front());
        lane.waiting.pop_front();
        const auto found = items_.find(next);
        if (found == items_.end() || found->second.queued_in != name) continue;
        Item& item = found->second;
        item.queued_in.clear();
        if (changed_.contains(item.key)) continue;  // its review plans it again
        item.running_in = name;
        ++lane.running;
        take_step(next, item, turn);
    }
}

void LadderService::release(Item& item) {
    if (!item.running_in.empty()) --lanes_.at(std::exchange(item.running_in, {})).running;
}

void LadderService::end_step(const std::string& name, bool has_failed, const Turn& turn) {
    // The record may have reached the replica without having been reported yet.
    if (const StrictRecord stored = records_.read(name, turn); stored.version != 0) {
        on_record(stored, turn);
    }
    const auto found = items_.find(name);
    if (found == items_.end()) return;
    Item& item = found->second;
    if (has_failed && !item.running_in.empty()) {
        lanes_.at(item.running_in).paused_until = turn.now.boot_time + lane_pause;
    }
    if (has_failed) item.retry_at = turn.now.boot_time + ladder_retry;
    release(item);
    changed_.insert(item.key);
}

void LadderService::on_tick(const Turn& turn) {
    records_.on_tick(turn);
    if (!records_.is_loaded()) return;
    rules_.refresh(store_, turn.out);
    if (std::exchange(policy_, rules_.version()) != rules_.version()) {
        for (const auto& [key, type] : store_.values().contested()) changed_.insert(key);
        for (const auto& [key, name] : names_) changed_.insert(key);
    }
    for (std::size_t left = keys_reviewed_per_tick; left > 0 && !changed_.empty(); --left) {
        review(changed_.extract(changed_.begin()).value(), turn);
    }
    for (const std::string& name : timers_.take_due(turn.now.boot_time)) {
        timers_.clear(name);
        Item& item = items_.at(name);
        item.queued_in = lane_of(item);
        lanes_[item.queued_in].waiting.push_back(name);
    }
    for (auto& [name, lane] : lanes_) run_lane(name, lane, turn);
    const auto remove = [](const Value& stored, const Turn& /*turn*/) -> Result<Value> {
        const auto record = unpacked_record<LadderRecord>(stored);
        return record && !record->is_closed ? stored : Value();
    };
    for (const std::string& name : expiries_.take_due(turn.now.boot_time)) {
        if (!records_.is_changing(name)) records_.change(name, remove, {}, turn);
    }
}

std::optional<BootTime> LadderService::next_deadline() const {
    if (!records_.is_loaded()) return records_.next_deadline();
    if (!changed_.empty()) return BootTime{};
    std::optional<BootTime> next = earlier(timers_.next_deadline(), expiries_.next_deadline());
    for (const auto& [name, lane] : lanes_) {
        if (!lane.waiting.empty() && lane.running < lane_slots) {
            next = earlier(next, lane.paused_until);
        }
    }
    return next;
}

void LadderService::measure(Metrics& metrics) const {
    counts_.measure(metrics);
    const auto open = std::ranges::count_if(items_, [](const auto& each) {
        const std::optional<LadderRecord>& record = each.second.record;
        return record && record->is_open();
    });
    metrics.gauges.push_back({"conflicts_escalated", static_cast<std::uint64_t>(open)});
}

STARLING_REGISTER_SERVICE(LadderService)

}  // namespace starling::node
