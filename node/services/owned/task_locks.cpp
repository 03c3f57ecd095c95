#include "node/services/owned/task_locks.hpp"

#include "base/characters.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t locks_per_page = 64;
constexpr std::size_t lock_waiters_listed = 10;

TaskLockRecord lock_in(const Value& stored) {
    return unpacked_record<TaskLockRecord>(stored).value_or(TaskLockRecord{});
}

bool is_queued(const TaskLockRecord& record, std::uint64_t ticket) {
    return std::ranges::find(record.queue, ticket, &LockRequest::ticket) != record.queue.end();
}

std::size_t drop_lives_before(TaskLockRecord& record, const TaskId& task, std::uint32_t life) {
    return std::erase_if(record.queue, [&](const LockRequest& each) {
        return each.run.task == task && each.run.life() < life;
    });
}

// Returns whether it has changed the record.
bool drop_owner(TaskLockRecord& record, const Possession& owned, bool is_final) {
    const bool was_queued = drop_lives_before(record, owned.task, owned.life + 1) > 0;
    if (!is_final || !record.queue.empty() || record.tenure.run.task != owned.task) {
        return was_queued;
    }
    record = {};
    return true;
}

Error lock_queue_full(const std::string& key) {
    return {ErrorCode::conflict, "lock_queue_full",
            "1,000 tasks already hold or wait for the lock '" + printable(key) + "'",
            "starling task locks shows its holder; retry later, or use finer keys", Changed::no};
}

Error lock_of_ancestor(const std::string& key, const TaskId& task, const TaskId& ancestor) {
    Error error{ErrorCode::conflict, "deadlock",
                "the lock '" + printable(key) + "' is held by the task " + ancestor.hex() +
                    ", which waits for this subtask",
                "take the lock either in the parent or in the subtask", Changed::no};
    error.cycle = {task.hex(), ancestor.hex()};
    return error;
}

Error lock_interrupted(const std::string& key) {
    return {ErrorCode::conflict,
            "lock_interrupted",
            "another task has held the lock '" + printable(key) +
                "' since this task was interrupted inside its block",
            {},
            Changed::no};
}

}  // namespace

TaskLocks::TaskLocks(const Cores& cores, Owners& owners, std::vector<std::uint64_t>& news,
                     auction::Owned kind)
    : owners_(owners),
      news_(news),
      kind_(kind),
      position_(cores.store),
      records_(cores, kind == auction::Owned::lock ? task_lock_prefix : task_order_prefix,
               is_record<TaskLockRecord>,
               [this](const StrictRecord& stored, bool /*is_live*/, const Turn& turn) {
                   on_record(stored, turn.now.boot_time);
               }) {}

void TaskLocks::on_record(const StrictRecord& stored, BootTime now) {
    const TaskLockRecord record = lock_in(stored.value);
    Lives lives;
    for (const LockRequest& each : record.queue) lives.emplace(each.run.task, each.run.life());
    if (!lives.empty()) {
        news_.push_back(record.queue.front().ticket);
    } else if (!stored.value.is_null()) {
        lives.emplace(record.tenure.run.task, record.tenure.run.life());
    }
    Lives& named = named_[stored.name];
    for (const auto& [task, life] : lives) {
        if (named.erase({task, life}) > 0) continue;
        owners_.add({task, life, kind_, stored.name}, now);
    }
    for (const auto& [task, life] : named) {
        owners_.remove({task, life, kind_, stored.name});
    }
    named = std::move(lives);
    if (named.empty()) named_.erase(stored.name);
}

void TaskLocks::edit(const std::string& key, Edit change, StrictRecords::Then then,
                     const Turn& turn) {
    auto apply = [this, change = std::move(change)](const Value& current,
                                                    const Turn& at) -> Result<Value> {
        TaskLockRecord record = lock_in(current);
        const auto holder = [&] { return record.queue.empty() ? 0 : record.queue.front().ticket; };
        const std::uint64_t before = holder();
        if (auto fault = change(record)) return tl::unexpected(std::move(*fault));
        if (holder() != before) record.since_ms = wall_ms(at.now.wall);
        if (holder() != before && before != 0) record.position = position_.here(at);
        if (holder() != 0 && record.queue.front().run.task != record.tenure.run.task) {
            record.tenure = record.queue.front();
        }
        return record.tenure.ticket == 0 ? Value() : packed_record(record);
    };
    records_.change(key, std::move(apply), std::move(then), turn);
}

Result<Value> TaskLocks::outcome_in(const Result<Value>& stored, const std::string& key,
                                    std::uint64_t ticket, Moment now) {
    if (!stored) return stored;
    const TaskLockRecord record = lock_in(*stored);
    if (!is_queued(record, ticket)) {
        return failure(ErrorCode::not_found, "not_found", "the task does not wait for the lock");
    }
    if (record.queue.front().ticket != ticket) return Value();
    // Writes that were lost with their node must not block the lock.
    const std::uint64_t now_ms = wall_ms(now.wall);
    const std::uint64_t age_ms =
        std::max(now_ms, record.since_ms) - std::min(now_ms, record.since_ms);
    if (std::cmp_less(age_ms, count_ms(Position::patience)) && !record.position.empty() &&
        !position_.is_reached(record.position)) {
        return failure(ErrorCode::no_quorum, "no_quorum", "the last holder's writes are missing");
    }
    return Value(Value::Map{{"key", key},
                            {"tenure", std::to_string(record.tenure.ticket)},
                            {"life", std::int64_t{record.queue.front().run.life()}},
                            {"ended_ms", static_cast<std::int64_t>(record.since_ms)}});
}

void TaskLocks::join(const std::string& key, const LockRequest& request,
                     const std::vector<TaskId>& ancestors, const OwnedThen& then,
                     const Turn& turn) {
    const auto enqueue = [key, request, ancestors](TaskLockRecord& record) -> std::optional<Error> {
        drop_lives_before(record, request.run.task, request.run.life());
        if (is_queued(record, request.ticket)) return std::nullopt;
        for (const TaskId& ancestor : ancestors) {
            if (record.queue.empty() || record.queue.front().run.task != ancestor) continue;
            return lock_of_ancestor(key, request.run.task, ancestor);
        }
        if (record.queue.size() >= lock_queue_max) return lock_queue_full(key);
        record.queue.push_back(request);
        return std::nullopt;
    };
    const auto on_stored = [this, key, request, then](const Result<Value>& stored, const Turn& at) {
        then(outcome_in(stored, key, request.ticket, at.now), at);
    };
    edit(key, enqueue, on_stored, turn);
}

void TaskLocks::join_once(const std::string& key, const LockRequest& request, bool is_requeued,
                          const OwnedDone& done, const Turn& turn) {
    const auto enqueue = [key, request,
                          is_requeued](TaskLockRecord& record) -> std::optional<Error> {
        const auto own = std::ranges::find(record.queue, request.run.task,
                                           [](const LockRequest& each) { return each.run.task; });
        if (own != record.queue.end()) {
            if (own->run.life() >= request.run.life()) return std::nullopt;
            if (own == record.queue.begin()) {
                *own = record.tenure = request;
                return std::nullopt;
            }
            record.queue.erase(own);
        }
        if (record.queue.size() >= order_queue_max) return lock_queue_full(key);
        const auto is_later = [&](const LockRequest& each) {
            return each.offered_ms > request.offered_ms;
        };
        auto place = record.queue.end();
        if (is_requeued && !record.queue.empty())
            place = std::find_if(record.queue.begin() + 1, place, is_later);
        record.queue.insert(place, request);
        return std::nullopt;
    };
    const auto on_stored = [done](const Result<Value>& stored, const Turn& at) {
        done(stored.has_value(), at);
    };
    edit(key, enqueue, on_stored, turn);
}

std::vector<LockRequest> TaskLocks::queue_of(const std::string& key, const Turn& turn) {
    return lock_in(records_.read(key, turn).value).queue;
}

// By I1, a replica that has the request is enough.
void TaskLocks::probe(const std::string& key, std::uint64_t ticket, const OwnedThen& then,
                      const Turn& turn) {
    const auto on_read = [this, key, ticket, then](const Result<Value>& stored, const Turn& at) {
        then(outcome_in(stored, key, ticket, at.now), at);
    };
    const Value replica = records_.read(key, turn).value;
    if (is_queued(lock_in(replica), ticket)) return on_read(replica, turn);
    records_.latest(key, on_read, turn);
}

void TaskLocks::resume(const std::string& key, const LockRequest& request, const Value& outcome,
                       const OwnedThen& then, const Turn& turn) {
    const auto retake = [key, request, outcome](TaskLockRecord& record) -> std::optional<Error> {
        if (outcome["tenure"] != Value(std::to_string(record.tenure.ticket))) {
            return lock_interrupted(key);
        }
        drop_lives_before(record, request.run.task, request.run.life());
        const auto own = std::ranges::find(record.queue, request.ticket, &LockRequest::ticket);
        if (own == record.queue.end()) {
            if (record.queue.size() >= lock_queue_max) return lock_queue_full(key);
            record.queue.insert(record.queue.begin(), request);
        } else {
            own->run.round = std::max(own->run.round, request.run.round);  // I2
        }
        return std::nullopt;
    };
    const auto on_stored = [this, key, request, then](const Result<Value>& stored, const Turn& at) {
        then(outcome_in(stored, key, request.ticket, at.now), at);
    };
    edit(key, retake, on_stored, turn);
}

void TaskLocks::leave(const std::string& key, const LockRequest& request, const OwnedDone& done,
                      const Turn& turn) {
    const auto dequeue = [request](TaskLockRecord& record) {
        std::erase_if(record.queue, [&](const LockRequest& each) {
            return each.ticket == request.ticket && each.run.round <= request.run.round;  // I2
        });
        return std::optional<Error>();
    };
    const auto on_stored = [done](const Result<Value>& stored, const Turn& at) {
        done(stored.has_value(), at);
    };
    edit(key, dequeue, on_stored, turn);
}

bool TaskLocks::may_have(const std::string& key, std::uint64_t ticket, const Turn& turn) {
    return !records_.is_loaded() || is_queued(lock_in(records_.read(key, turn).value), ticket);
}

bool TaskLocks::is_held_by(const Possession& owned, const Turn& turn) {
    const TaskLockRecord record = lock_in(records_.read(owned.record, turn).value);
    return !record.queue.empty() && record.queue.front().run.task == owned.task;
}

bool TaskLocks::visit(const Possession& owned, OwnerState owner, const Turn& turn) {
    if (!owner.has_ended) return false;
    TaskLockRecord replica = lock_in(records_.read(owned.record, turn).value);
    if (!drop_owner(replica, owned, owner.is_final)) return false;
    const auto drop = [owned, owner](TaskLockRecord& record) {
        drop_owner(record, owned, owner.is_final);
        return std::optional<Error>();
    };
    edit(owned.record, drop, {}, turn);
    return true;
}

void TaskLocks::list(CallId call, const TaskLocksAsk& ask, const Turn& turn) {
    if (records_.refuses_listing(call, ask.prefix, turn)) return;
    TaskLockPage page;
    auto each =
        ask.after < ask.prefix ? named_.lower_bound(ask.prefix) : named_.upper_bound(ask.after);
    for (; each != named_.end() && each->first.starts_with(ask.prefix); ++each) {
        const TaskLockRecord record = lock_in(records_.read(each->first, turn).value);
        if (record.queue.empty()) continue;
        page.more = page.locks.size() == locks_per_page;
        if (page.more) break;
        TaskLock lock{each->first, record.queue.front().run.task.hex(), record.since_ms,
                      static_cast<std::uint32_t>(record.queue.size() - 1)};
        for (std::size_t i = 1; i < record.queue.size() && i <= lock_waiters_listed; ++i) {
            lock.next.push_back(record.queue[i].run.task.hex());
        }
        page.last = lock.key;
        page.locks.push_back(std::move(lock));
    }
    turn.out.answer(call, Ok{std::move(page)});
}

}  // namespace starling::node
