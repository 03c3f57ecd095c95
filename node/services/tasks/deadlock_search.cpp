#include "node/services/tasks/deadlock_search.hpp"

#include "auction/task/subtasks.hpp"

#include <algorithm>
#include <functional>

namespace starling::node {
namespace {

constexpr Duration first_deadlock_walk = std::chrono::seconds{2};
constexpr Duration deadlock_confirmed_after = std::chrono::milliseconds{500};
constexpr Duration deadlock_rest_max = std::chrono::seconds{30};
constexpr std::size_t deadlock_tasks_walked = 64;
constexpr std::size_t deadlock_shows_open = 64;

}  // namespace

DeadlockSearch::DeadlockSearch(const Cores& cores)
    : tasks_(cores.auctions.offers()),
      announcer_(cores.auctions.announcer()),
      duties_(cores.auctions.duties()),
      queues_(cores.hooks.orders),
      calls_(cores.calls) {
    cores.hooks.orders.deadlock_of = std::bind_front(&DeadlockSearch::deadlock_of, this);
}

void DeadlockSearch::add(CallId call, const TaskId& waiter, const auction::Wait& wait,
                         BootTime now) {
    searches_[call] = {{true, wait.since_ms, waiter}, wait.task, {}, deadlock_confirmed_after};
    walks_.set(call, now + first_deadlock_walk);
}

void DeadlockSearch::remove(CallId call) {
    searches_.erase(call);
    walks_.clear(call);
}

std::vector<TaskId> DeadlockSearch::deadlock_of(const TaskId& task, const std::string& key,
                                                std::uint64_t since_ms, BootTime now) {
    const auto [call, is_new] = queued_.try_emplace(task);
    if (!is_new) {
        const Search& search = searches_.at(call->second);
        if (search.own.since_ms == since_ms)
            return search.is_victim ? search.last_cycle : std::vector<TaskId>();
        remove(call->second);  // it was that of an earlier life
    }
    call->second = calls_.next_id();
    searches_[call->second] = {{false, since_ms, task}, {}, key, deadlock_confirmed_after};
    walks_.set(call->second, now + first_deadlock_walk);
    return {};
}

void DeadlockSearch::visit(Search& search, const auction::TaskView& view, const Turn& turn) const {
    if (auction::is_final(view.state)) return;
    if (search.is_of_dependent()) {
        const auto is_dependency = [](const auction::Wait& wait) {
            return wait.kind == TaskStepKind::dependency;
        };
        if (view.id == search.own.from) {
            search.has_started = !view.waits.empty()
                                     ? std::ranges::none_of(view.waits, is_dependency)
                                     : view.state == TaskState::running;
            if (search.has_started) return;
        } else if (search.reached.at(view.id).from == search.own.from &&
                   auction::parent_in(view.key)) {
            return;  // I4
        }
    }
    for (const auction::Wait& wait : view.waits) {
        if (wait.owned == auction::Owned::order) {
            // Many tasks may wait for the first of one queue, so the walk goes on there.
            const auto first = queues_.first(wait.subject, turn);
            const bool may_end = auction::may_close_cycle(view.key, view.epoch);
            const Edge edge{false, may_end ? wait.since_ms : 0, view.id};
            if (first && search.reached.emplace(*first, edge).second)
                search.unvisited.push_front(*first);
        } else if (!wait.task.is_zero()) {
            const bool is_call = wait.kind == TaskStepKind::offer;
            const Edge edge{is_call, is_call ? wait.since_ms : 0, view.id};
            if (search.reached.emplace(wait.task, edge).second)
                search.unvisited.push_back(wait.task);
        }
    }
}

void DeadlockSearch::begin_walk(CallId call, const Turn& turn) {
    Search& search = searches_.at(call);
    const TaskId task = search.own.from;
    search.visits = 0;
    if (search.is_of_dependent()) {
        if (search.has_started || !duties_.custodian().has_unfinished(task)) {
            queued_.erase(task);
            return remove(call);
        }
        search.unvisited = {task};
        return walk(call, turn);
    }
    if (!search.order_key.empty()) {
        const auto first = queues_.first(search.order_key, turn);
        if (first == task || !duties_.custodian().has_unfinished(task)) {
            queued_.erase(task);
            return remove(call);
        }
        if (!first) return end_walk(call, search, turn.now.boot_time);
        search.awaited = *first;
    }
    search.reached = {{search.awaited, search.own}};
    search.unvisited = {search.awaited};
    walk(call, turn);
}

void DeadlockSearch::walk(CallId call, const Turn& turn) {
    Search& search = searches_.at(call);
    while (!search.unvisited.empty() && !search.reached.contains(search.own.from) &&
           search.visits++ < deadlock_tasks_walked) {
        const TaskId task = search.unvisited.front();
        search.unvisited.pop_front();
        if (const auto view = announcer_.view(task, turn.now.boot_time)) {
            visit(search, *view, turn);
            continue;
        }
        const CallId show = calls_.next_id();
        if (tasks_.show(show, task, turn.now, turn.out) != auction::AskVerdict::asked) break;
        shows_[show] = call;
        return;
    }
    end_walk(call, search, turn.now.boot_time);
}

void DeadlockSearch::end_walk(CallId call, Search& search, BootTime now) {
    const TaskId waiter = search.own.from;
    std::vector<TaskId> cycle;
    bool ranks_highest = search.reached.contains(waiter);
    for (TaskId task = waiter; ranks_highest && (cycle.empty() || task != waiter);) {
        const Edge& edge = search.reached.at(task);
        ranks_highest = edge <= search.own;
        task = cycle.emplace_back(edge.from);
    }
    if (!ranks_highest) cycle.clear();
    std::ranges::reverse(cycle);
    search.reached.clear();
    search.unvisited.clear();
    search.is_victim = !cycle.empty() && cycle == search.last_cycle;
    if (search.is_victim && search.own.is_call) return victims_.push_back({call, cycle});
    if (search.is_victim) duties_.alarms().look_at(waiter, now);
    search.rest = doubled(search.rest, 1, deadlock_rest_max);
    walks_.set(call, now + (cycle.empty() ? search.rest : deadlock_confirmed_after));
    search.last_cycle = std::move(cycle);
}

bool DeadlockSearch::on_shown(const auction::Shown& shown, const Turn& turn) {
    const auto show = shows_.extract(shown.call);
    if (!show) return false;
    const auto search = searches_.find(show.mapped());
    if (search == searches_.end()) return true;
    if (shown.view) visit(search->second, *shown.view, turn);
    walk(search->first, turn);
    return true;
}

std::vector<DeadlockSearch::Victim> DeadlockSearch::on_tick(const Turn& turn) {
    while (shows_.size() < deadlock_shows_open) {
        const auto call = walks_.take_due(turn.now.boot_time);
        if (!call) break;
        begin_walk(*call, turn);
    }
    return std::exchange(victims_, {});
}

std::optional<BootTime> DeadlockSearch::next_deadline() const {
    return shows_.size() < deadlock_shows_open ? walks_.next() : std::nullopt;
}

}  // namespace starling::node
