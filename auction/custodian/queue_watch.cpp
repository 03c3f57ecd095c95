#include "auction/custodian/queue_watch.hpp"

#include "base/limits.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace starling::auction {
namespace {

constexpr Duration queue_look_period = std::chrono::milliseconds{250};
constexpr std::size_t rows_scanned_per_page = 16 * limits::list_entries;

}  // namespace

bool QueueWatch::is_orphan(const TaskRows::Row& row, BootTime now) const {
    return !row.is_suspended && members_.is_gone(rows_.epoch_of(row).granter, row.boot, now);
}

bool QueueWatch::is_vouched(const TaskRows::Row& row) const {
    const auto watched = versions_.find(rows_.epoch_of(row).granter);
    return watched != versions_.end() && watched->second == row.vouched_in;
}

// I3
bool QueueWatch::watch_version(const NodeId& coordinator, std::uint64_t version, BootTime now) {
    const auto [watched, is_new] = versions_.try_emplace(coordinator, version);
    if (is_new) version_timers_.set(coordinator, now + timing_.duty);
    return watched->second == version;
}

// The tasks of this version may have been unchecked for a period, so their pass does not pause.
bool QueueWatch::forget_version(const NodeId& coordinator, std::uint64_t version) {
    const auto watched = versions_.find(coordinator);
    if (watched == versions_.end() || watched->second != version) return false;
    versions_.erase(watched);
    version_timers_.clear(coordinator);
    needs_pass_ = is_pass_urgent_ = true;
    ask_at_ = {};
    return true;
}

std::optional<std::pair<NodeId, std::uint64_t>> QueueWatch::take_due_version(BootTime now) {
    const auto coordinator = version_timers_.take_due(now);
    if (!coordinator) return std::nullopt;
    version_timers_.set(*coordinator, now + timing_.duty);
    return std::pair(*coordinator, versions_.at(*coordinator));
}

// I1
void QueueWatch::seek_orphans(BootTime now) {
    std::map<std::string_view, std::vector<std::tuple<int, std::uint64_t, TaskId>>> by_skill;
    for (const auto& [task, row] : rows_.rows()) {
        if (is_orphan(row, now))
            by_skill[row.skill->first].emplace_back(-row.priority, row.offered_ms, task);
    }
    std::vector<std::pair<std::size_t, TaskId>> turns;
    for (auto& [skill, tasks] : by_skill) {
        std::ranges::sort(tasks);
        for (std::size_t i = 0; i < tasks.size(); ++i) turns.emplace_back(i, std::get<2>(tasks[i]));
    }
    std::ranges::sort(turns, std::greater<>());
    orphans_ = std::vector<TaskId>();
    for (const auto& [turn, task] : turns) orphans_.push_back(task);
}

void QueueWatch::ask_page(BootTime now, std::map<NodeId, Progress>& questions) {
    if (asked_.is_zero()) needs_pass_ = is_pass_urgent_ = false;
    auto row = rows_.rows().upper_bound(asked_);
    std::size_t asked = 0;
    for (std::size_t left = rows_scanned_per_page;
         row != rows_.rows().end() && left > 0 && asked < limits::list_entries; ++row, --left) {
        asked_ = row->first;
        if (is_orphan(row->second, now)) {
            seeks_orphans_ = seeks_orphans_ || orphans_.empty();
            needs_pass_ = true;
        } else if (!row->second.is_suspended && !is_vouched(row->second)) {
            needs_pass_ = true;  // the response may be lost
            const Epoch epoch = rows_.epoch_of(row->second);
            questions[epoch.granter].duties.push_back({row->first, epoch, DutyNote::asked});
            ++asked;
        }
    }
    if (row != rows_.rows().end()) return;
    asked_ = {};
    if (!is_pass_urgent_) ask_at_ = now + timing_.duty;
}

std::vector<TaskId> QueueWatch::on_tick(BootTime now, std::size_t room,
                                        std::map<NodeId, Progress>& questions) {
    const auto due = next_page();
    if (!due) orphans_ = std::vector<TaskId>();
    if (!due || now < *due) return {};
    look_at_ = now + queue_look_period;
    if (now >= ask_at_) ask_page(now, questions);
    if (std::exchange(seeks_orphans_, false)) seek_orphans(now);
    std::vector<TaskId> taken;
    for (; !orphans_.empty() && taken.size() < room; orphans_.pop_back()) {
        const TaskRows::Row* row = rows_.find(orphans_.back());
        if (row != nullptr && is_orphan(*row, now)) taken.push_back(orphans_.back());
    }
    return taken;
}

std::optional<BootTime> QueueWatch::next_page() const {
    if (rows_.rows().size() == rows_.suspended_count()) return std::nullopt;
    if (seeks_orphans_ || !orphans_.empty()) return look_at_;
    if (!needs_pass_ && asked_.is_zero()) return std::nullopt;  // I2
    return std::max(look_at_, ask_at_);
}

std::optional<BootTime> QueueWatch::next_deadline() const {
    return earlier(next_page(), version_timers_.next());
}

void QueueWatch::check(Invariants& invariants) const {
    invariants.require(version_timers_.size() == versions_.size(),
                       "QueueWatch: every watched version has a timer");
    if (needs_pass_) return;
    for (const auto& [task, row] : rows_.rows()) {
        const bool is_ahead = !asked_.is_zero() && task > asked_;
        invariants.require(row.is_suspended || is_ahead || is_vouched(row),
                           "QueueWatch: a dormant task is vouched for or will be asked about (I2)");
    }
}

}  // namespace starling::auction
