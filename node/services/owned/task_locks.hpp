// The locks that tasks hold. Each is the strict key starling/lock/KEY.
//
//   join ──> queued ──first in the queue──> held ──released, or its task ends──> the next holds it
//
// A tenure lasts from one task's acquisition until another task's. A free lock keeps its record
// while its last holder can still run, so that this task can resume a block within its tenure.
//
// Invariants:
//   I1  Only its own task, or the end of that task, removes a request from a queue.
//   I2  A release by an earlier run does not undo what a later run has resumed.
//
// Errors: lock_queue_full, lock_interrupted, deadlock, and those of StrictRecords.
// Not thread safe.
#pragma once

#include "node/calls/steps.hpp"
#include "node/kit/position.hpp"
#include "node/kit/strict_records.hpp"
#include "node/services/owned/owners.hpp"

#include <string_view>
#include <vector>

namespace starling::node {

inline constexpr std::string_view task_lock_prefix = "starling/lock/";
inline constexpr std::size_t task_lock_key_bytes = 200;
inline constexpr std::string_view task_order_prefix = "starling/lock-order/";
inline constexpr std::size_t lock_queue_max = 1000;
// Offers with an order key are refused at that limit. The further room is for those under way.
inline constexpr std::size_t order_queue_max = lock_queue_max + lock_queue_max / 2;

struct LockRequest {
    OwningRun run{};
    std::uint64_t ticket = 0;      // identifies the wait, and is its topic
    std::uint64_t offered_ms = 0;  // of a task in the queue of an order key; 0: unknown

    STARLING_FIELDS_LATER((run, ticket), offered_ms)
};

}  // namespace starling::node

template <>
inline constexpr std::size_t starling::most_listed<starling::node::LockRequest> =
    starling::node::order_queue_max;

namespace starling::node {

struct TaskLockRecord {
    std::vector<LockRequest> queue{};  // the first one holds the lock
    LockRequest tenure{};              // the request that began it
    std::uint64_t since_ms = 0;
    Bytes position{};  // the state that the previous holder had seen

    STARLING_FIELDS(queue, tenure, since_ms, position)
};

class TaskLocks {
public:
    // Appends the ticket of each new holder to `news`. It and `owners` outlive this object.
    // The kinds `lock` and `order` have separate keys.
    TaskLocks(const Cores& cores, Owners& owners, std::vector<std::uint64_t>& news,
              auction::Owned kind = auction::Owned::lock);

    // The outcome of these has the key and the tenure. probe() fails with not_found if the request
    // is not queued, and with no_quorum while this node lacks the previous holder's writes.
    void join(const std::string& key, const LockRequest& request,
              const std::vector<TaskId>& ancestors, const OwnedThen& then, const Turn& turn);
    void probe(const std::string& key, std::uint64_t ticket, const OwnedThen& then,
               const Turn& turn);
    // Like join(), but a task has one request. That of a later life joins anew, unless the earlier
    // life still holds the lock, because then its handler may not have stopped. A requeued task
    // goes before the first waiting one that was offered later, and any other to the end.
    void join_once(const std::string& key, const LockRequest& request, bool is_requeued,
                   const OwnedDone& done, const Turn& turn);
    // Takes the lock again, unless another task has held it since `outcome`.
    void resume(const std::string& key, const LockRequest& request, const Value& outcome,
                const OwnedThen& then, const Turn& turn);

    void leave(const std::string& key, const LockRequest& request, const OwnedDone& done,
               const Turn& turn);

    // According to this node's replica.
    [[nodiscard]] std::vector<LockRequest> queue_of(const std::string& key, const Turn& turn);
    [[nodiscard]] bool may_have(const std::string& key, std::uint64_t ticket, const Turn& turn);
    [[nodiscard]] bool is_held_by(const Possession& owned, const Turn& turn);
    void list(CallId call, const TaskLocksAsk& ask, const Turn& turn);

    // An Owners::Visit.
    bool visit(const Possession& owned, OwnerState owner, const Turn& turn);

    void on_tick(const Turn& turn) { records_.on_tick(turn); }

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return records_.next_deadline(); }

private:
    using Edit = std::function<std::optional<Error>(TaskLockRecord& record)>;
    using Lives = std::set<std::pair<TaskId, std::uint32_t>>;

    void edit(const std::string& key, Edit change, StrictRecords::Then then, const Turn& turn);
    [[nodiscard]] Result<Value> outcome_in(const Result<Value>& stored, const std::string& key,
                                           std::uint64_t ticket, Moment now);
    void on_record(const StrictRecord& stored, BootTime now);

    Owners& owners_;
    std::vector<std::uint64_t>& news_;
    auction::Owned kind_;
    Position position_;
    StrictRecords records_;
    std::map<std::string, Lives> named_;  // by key: the owners that its record names
};

}  // namespace starling::node
