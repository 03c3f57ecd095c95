#include "node/services/tasks/deadlock_search.hpp"

#include <algorithm>
#include <tuple>

namespace starling::node {
namespace {

constexpr Duration first_deadlock_walk = std::chrono::seconds{2};
constexpr Duration deadlock_confirmed_after = std::chrono::milliseconds{500};
constexpr Duration deadlock_rest_max = std::chrono::seconds{30};
constexpr std::size_t deadlock_tasks_walked = 64;
constexpr std::size_t deadlock_shows_open = 64;

}  // namespace

void DeadlockSearch::add(CallId call, const TaskId& waiter, const auction::Wait& wait,
                         BootTime now) {
    searches_[call] = {waiter, wait.task, wait.since_ms, deadlock_confirmed_after};
    walks_.set(call, now + first_deadlock_walk);
}

void DeadlockSearch::remove(CallId call) {
    searches_.erase(call);
    walks_.clear(call);
}

void DeadlockSearch::visit(Search& search, const auction::TaskView& view) {
    for (const auction::Wait& wait : view.waits) {
        const bool is_full = search.reached.size() >= deadlock_tasks_walked;
        if (wait.task.is_zero() || (is_full && wait.task != search.waiter)) continue;
        const Edge edge{view.id, wait.kind == TaskStepKind::offer ? wait.since_ms : 0};
        if (search.reached.emplace(wait.task, edge).second) search.unvisited.push_back(wait.task);
    }
}

void DeadlockSearch::walk(CallId call, const Turn& turn) {
    Search& search = searches_.at(call);
    while (!search.unvisited.empty() && !search.reached.contains(search.waiter)) {
        const TaskId task = search.unvisited.front();
        search.unvisited.pop_front();
        if (const auto view = announcer_.view(task, turn.now.boot_time)) {
            visit(search, *view);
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
    std::vector<TaskId> cycle;
    bool is_youngest = search.reached.contains(search.waiter);
    for (TaskId task = search.waiter; is_youngest && (cycle.empty() || task != search.waiter);) {
        const Edge& edge = search.reached.at(task);
        is_youngest =
            std::tie(edge.since_ms, edge.from) <= std::tie(search.since_ms, search.waiter);
        task = cycle.emplace_back(edge.from);
    }
    if (!is_youngest) cycle.clear();
    std::ranges::reverse(cycle);
    search.reached.clear();
    if (!cycle.empty() && cycle == search.last_cycle) return victims_.push_back({call, cycle});
    search.rest = doubled(search.rest, 1, deadlock_rest_max);
    walks_.set(call, now + (cycle.empty() ? search.rest : deadlock_confirmed_after));
    search.last_cycle = std::move(cycle);
}

bool DeadlockSearch::on_shown(const auction::Shown& shown, const Turn& turn) {
    const auto show = shows_.extract(shown.call);
    if (!show) return false;
    const auto search = searches_.find(show.mapped());
    if (search == searches_.end()) return true;
    if (shown.view) visit(search->second, *shown.view);
    walk(search->first, turn);
    return true;
}

std::vector<DeadlockSearch::Victim> DeadlockSearch::on_tick(const Turn& turn) {
    while (shows_.size() < deadlock_shows_open) {
        const auto call = walks_.take_due(turn.now.boot_time);
        if (!call) break;
        Search& search = searches_.at(*call);
        search.reached = {{search.awaited, {search.waiter, search.since_ms}}};
        search.unvisited = {search.awaited};
        walk(*call, turn);
    }
    return std::exchange(victims_, {});
}

std::optional<BootTime> DeadlockSearch::next_deadline() const {
    return shows_.size() < deadlock_shows_open ? walks_.next() : std::nullopt;
}

}  // namespace starling::node
