#include "node/services/owned/owners.hpp"

#include "crdt/store.hpp"
#include "node/calls/work.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration owner_checked_soon = std::chrono::seconds{1};
constexpr Duration owner_checked_every = std::chrono::seconds{30};
constexpr int owners_checked_per_turn = 256;

}  // namespace

Owners::Owners(const Cores& cores, Visit visit)
    : duties_(cores.auctions.duties()),
      store_(cores.store),
      calls_(cores.calls),
      visit_(std::move(visit)) {}

void Owners::add(const Possession& owned, BootTime now) {
    owned_[owned.task].insert(owned);
    duties_.alarms().watch_end(owned.task, true);
    looks_.bring_forward(owned.task, now + owner_checked_soon);  // it may have ended before
}

void Owners::remove(const Possession& owned) {
    const auto owner = owned_.find(owned.task);
    if (owner == owned_.end()) return;
    owner->second.erase(owned);
    if (!owner->second.empty()) return;
    duties_.alarms().watch_end(owned.task, false);
    looks_.clear(owned.task);
    owned_.erase(owner);
}

void Owners::look_at(const TaskId& task, BootTime now) {
    if (owned_.contains(task)) looks_.bring_forward(task, now);
}

void Owners::on_tick(const Turn& turn) {
    for (int left = owners_checked_per_turn; left > 0; --left) {
        const auto task = looks_.take_due(turn.now.boot_time);
        if (!task) return;
        look(*task, turn);
    }
}

void Owners::look(const TaskId& task, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (!store_.has_caught_up()) return looks_.set(task, now + owner_checked_soon);
    looks_.set(task, now + owner_checked_every);
    if (!duties_.votes()) return;
    if (duties_.custodian().subtasks().has_ended({task}).has_value())
        return visit_all(task, false, turn);
    calls_.ask(TaskPeekAsk{task}, [this, task](const Result<TaskInfo>& shown, const Turn& later) {
        const bool is_missing = !shown && shown.error().code == ErrorCode::not_found;  // I2
        if (is_missing || (shown && shown->state == TaskState::done)) {
            return visit_all(task, true, later);
        }
        if (shown) duties_.copy_task(task, later.now, later.out);
    });
}

void Owners::visit_all(const TaskId& task, bool is_gone, const Turn& turn) {
    const auto owner = owned_.find(task);
    if (owner == owned_.end()) return;
    for (const Possession& owned : owner->second) {
        const OwnerState state = is_gone ? OwnerState{true, true} : owner_of(owned);
        if (!visit_(owned, state, turn)) continue;
        looks_.bring_forward(task, turn.now.boot_time + owner_checked_soon);
    }
}

OwnerState Owners::owner_of(const Possession& owned) const {
    OwnerState owner{
        duties_.custodian().subtasks().has_ended({owned.task, owned.life}).value_or(false), false,
        UINT32_MAX};
    owner.is_final = owner.has_ended && duties_.custodian().archive().contains(owned.task);
    const auction::Custody* task = duties_.custodian().find(owned.task);
    if (!owner.has_ended || task == nullptr || !task->accepted || !task->held) return owner;
    const auction::Outcome& outcome = task->held->outcome;
    owner.is_final = outcome.ending != auction::Ending::dead || outcome.dropped;
    owner.last_run = 0;
    for (const auction::Attempt& attempt : task->attempts) {
        if (attempt.executed) owner.last_run = std::max(owner.last_run, attempt.epoch.round);
    }
    return owner;
}

}  // namespace starling::node
