#include "node/services/owned/task_orders.hpp"

#include "base/characters.hpp"
#include "base/hash.hpp"
#include "base/protocol.hpp"
#include "node/calls/work.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::uint64_t offer_joins_within_ms = 10'000;
constexpr Duration order_probed_again = std::chrono::milliseconds{250};
constexpr Duration unplaced_probed_again = std::chrono::seconds{1};

// An order key may be any text.
std::string lock_of_order(const std::string& key) {
    return Hasher("starling/v1/order-key").add(key).finish().hex().substr(0, 32);
}

LockRequest request_of_order(const auction::OrderedLife& waiter) {
    return {{waiter.task, waiter.life * auction::Epoch::rounds_of_life},
            auction::wait_for_order({}, waiter, 0).topics().front()};
}

bool has_task(const std::vector<LockRequest>& queue, const TaskId& task) {
    return std::ranges::any_of(queue, [&](const auto& each) { return each.run.task == task; });
}

}  // namespace

TaskOrders::TaskOrders(const Cores& cores, Owners& owners, std::vector<std::uint64_t>& news)
    : calls_(cores.calls), locks_(cores, owners, news, auction::Owned::order) {
    OrderHook& hook = cores.hooks.orders;
    hook.refusal = std::bind_front(&TaskOrders::refusal, this);
    hook.join = std::bind_front(&TaskOrders::join, this);
    hook.first = [this](const std::string& key, const Turn& turn) {
        const auto queue = locks_.queue_of(lock_of_order(key), turn);
        return queue.empty() ? std::nullopt : std::optional(queue.front().run.task);
    };
}

void TaskOrders::join(const std::string& key, const OrderHook::Place& place,
                      const OrderHook::Joined& joined, const Turn& turn) {
    LockRequest request = request_of_order({place.task, place.life});
    request.offered_ms = place.offered_ms;
    locks_.join_once(lock_of_order(key), request, place.is_requeued, joined, turn);
}

// The node of a running task has the replica that gave the task its turn, or a later one.
std::optional<Error> TaskOrders::refusal(const std::string& key, const TaskId& task,
                                         std::span<const TaskId> waiters, const Turn& turn) {
    const auto queue = locks_.queue_of(lock_of_order(key), turn);
    for (const TaskId& waiter : waiters) {
        if (!has_task(queue, waiter)) continue;
        Error error{ErrorCode::conflict, "deadlock",
                    "the task " + waiter.hex() + " has the order key '" + printable(key) +
                        "', so a task that it waits for cannot run after it",
                    "omit the order key, because a subtask runs within its parent's turn; or offer "
                    "a task of its own without waiting",
                    Changed::no};
        error.cycle = {task.hex(), waiter.hex()};
        return error;
    }
    if (queue.size() < lock_queue_max || has_task(queue, task)) return std::nullopt;
    return Error{ErrorCode::conflict, "lock_queue_full",
                 "1,000 unfinished tasks already have the order key '" + printable(key) + "'",
                 "retry later, or use finer keys", Changed::no};
}

void TaskOrders::probe(const auction::Wait& wait, const Then& then, const Turn& turn) {
    Decoder decoder;
    const auto waiter = decoded<auction::OrderedLife>(decoder, wait.outcome);
    if (!waiter) return then(Duration{0}, turn);
    const std::string lock = lock_of_order(wait.subject);
    const LockRequest request = request_of_order(*waiter);
    const std::uint64_t now_ms = wall_ms(turn.now.wall);
    const bool is_young =
        std::max(now_ms, wait.since_ms) - std::min(now_ms, wait.since_ms) < offer_joins_within_ms;
    if (!locks_.may_have(lock, request.ticket, turn)) {
        if (is_young) return then(unplaced_probed_again, turn);  // I2
        const auto joined = [then](bool /*is_done*/, const Turn& at) {
            then(unplaced_probed_again, at);
        };
        return join(wait.subject, {waiter->task, waiter->life, wait.since_ms}, joined, turn);
    }
    const auto on_probed = [then](const Result<Value>& outcome, const Turn& at) {
        if (!outcome) return then(order_probed_again, at);
        then(outcome->is_null() ? std::optional(Duration{0}) : std::nullopt, at);
    };
    locks_.probe(lock, request.ticket, on_probed, turn);
}

bool TaskOrders::visit(const Possession& owned, OwnerState owner, const Turn& turn) {
    if (!owner.has_ended) return false;
    if (!has_task(locks_.queue_of(owned.record, turn), owned.task))
        return locks_.visit(owned, {true, true}, turn);  // I3
    // I1. A task that was requeued replaces its own request.
    const auto on_peeked = [this, owned](const Result<TaskInfo>& task, const Turn& at) {
        const bool has_stopped =
            task ? auction::is_final(task->state)
                 : task.error().name == "task_not_found" || task.error().name == "result_gone";
        if (has_stopped) locks_.visit(owned, {true, false}, at);
    };
    calls_.ask(TaskPeekAsk{owned.task, true}, on_peeked);
    return true;
}

}  // namespace starling::node
