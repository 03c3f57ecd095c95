// Deliveries over time: timeouts, grace periods, and consumers or partitions that go away.
#include "base/mutant.hpp"
#include "node/services/groups/delivery/group_deliveries.hpp"
#include "node/services/groups/delivery/group_retries.hpp"

#include <algorithm>
#include <vector>

namespace starling::node {
namespace {

constexpr Duration group_delay_max = std::chrono::hours{24 * 3650};
constexpr Duration release_poll_min = std::chrono::milliseconds{1};
constexpr Duration release_poll_max = std::chrono::milliseconds{100};

}  // namespace

BootTime GroupDeliveries::time_after(Duration delay, const Turn& turn) {
    return turn.now.boot_time + std::clamp(delay, Duration{}, group_delay_max);
}

void GroupDeliveries::on_tick(const Turn& turn) {
    std::map<CallId, std::size_t> stuck;
    for (auto& [call, consumer] : consumers_) {
        consumer.member.avoids = is_stopping(consumer) ? all_slots : 0;
    }
    for (auto each = works_.begin(); each != works_.end();) {
        Work& work = each->second;
        if (!advance(each->first, work, turn)) {
            each = erase(each);
            continue;
        }
        if (work.stage == Stage::stuck) {
            GroupConsumer& consumer = consumers_.at(work.consumer);
            const bool has_no_slot = ++stuck[work.consumer] == consumer.options.slots;
            consumer.member.avoids |= has_no_slot ? all_slots : 1U << work.slot;
        }
        ++each;
    }
}

// Returns whether the delivery goes on.
bool GroupDeliveries::advance(std::uint64_t id, Work& work, const Turn& turn) {
    const GroupConsumer& consumer = consumers_.at(work.consumer);
    if (is_stopping(consumer)) unannounce(work);  // I4: the node may stop next
    if (work.stage < Stage::running && (consumer.has_ended || is_stopping(consumer))) {
        put_back(work, {});
        return false;
    }
    if (consumer.has_ended) {
        end_with_consumer(work, turn);
        return false;
    }
    const bool is_due = turn.now.boot_time >= work.until;
    if (work.stage == Stage::isolating && (is_due || consumer.works == 1)) {
        begin(id, work, turn);
    } else if (work.stage == Stage::announced) {
        read(id, work, turn);
    } else if (work.stage == Stage::running && is_due) {
        if (work.sent) start_timeout(work, turn);
        if (turn.now.boot_time >= work.until) return time_out(id, work, turn);
    } else if (work.stage == Stage::stopping && is_due) {
        fail(work, "the handler timed out and did not stop", false, turn);
        detach(work, Stage::stuck, BootTime::max());
    } else if (work.stage == Stage::abandoned && is_due) {
        work.stage = Stage::stuck;
        work.until = BootTime::max();
    }
    return true;
}

// I6. A delivery leaves the node when all that was written up to its turn is durable.
void GroupDeliveries::await_release(Work& work, const Turn& turn) {
    const Duration limit = consumers_.at(work.consumer).options.limit;
    if (!work.sent) work.sent = turn.now.boot_time;
    work.until = time_after(std::clamp(limit / 8, release_poll_min, release_poll_max), turn);
}

void GroupDeliveries::start_timeout(Work& work, const Turn& turn) {
    const Duration limit = consumers_.at(work.consumer).options.limit;
    const Duration since_sent = turn.now.boot_time - *work.sent;
    if (context_.health.oldest_batch >= since_sent) {
        work.was_held = true;
        return await_release(work, turn);
    }
    work.until = time_after(work.was_held ? limit : limit - since_sent, turn);
    work.sent.reset();
}

bool GroupDeliveries::time_out(std::uint64_t id, Work& work, const Turn& turn) {
    consumers_.at(work.consumer).notify({.stop = context_.id_of(id), .timed_out = true}, turn);
    partitions_[work.slot].repeated += work.keys.size();
    const Duration grace = consumers_.at(work.consumer).options.grace;
    if (grace == Duration{}) {
        fail(work, "the handler timed out", false, turn);
        return false;
    }
    work.stage = Stage::stopping;
    work.until = time_after(grace, turn);
    return true;
}

// The consumer starts its deliveries in the order in which they were sent. If its last reports were
// lost, the guilty event may be spared once, but its next delivery is not prefetched.
void GroupDeliveries::spare_prefetched(CallId consumer) {
    std::vector<Work*> sent;
    for (auto& [id, work] : works_) {
        if (work.consumer == consumer && work.stage >= Stage::running) sent.push_back(&work);
    }
    std::ranges::sort(sent, {}, [](const Work* work) { return work->delivered.number; });
    for (std::size_t i = consumers_.at(consumer).options.slots; i < sent.size(); ++i) {
        sent[i]->is_spared = sent[i]->attempt == 1;
    }
}

void GroupDeliveries::end_with_consumer(Work& work, const Turn& turn) {
    if (work.stage == Stage::stopping) return fail(work, "the handler timed out", false, turn);
    if (work.stage != Stage::running) return;
    GroupPartition& partition = partitions_[work.slot];
    const GroupConsumer& consumer = consumers_.at(work.consumer);
    partition.repeated += work.keys.size();
    put_back(work, {});
    if (is_stopping(consumer) || consumer.options.max_attempts == 0 || work.is_spared) return;
    for (const QueueKey& key : work.keys) {
        count_crash(partition.queue.tries_of(key), work.is_suspect && consumer.works_at_end == 1);
    }
}

void GroupDeliveries::abandon(std::uint32_t slot, const Turn& turn) {
    for (auto each = works_.begin(); each != works_.end();) {
        auto& [id, work] = *each;
        if (work.slot != slot || work.stage >= Stage::abandoned) {
            ++each;
            continue;
        }
        put_back(work, {});
        const GroupConsumer& consumer = consumers_.at(work.consumer);
        const Duration grace = consumer.options.grace;
        if (work.stage < Stage::running || grace == Duration{} || consumer.has_ended) {
            each = erase(each);
            continue;
        }
        if (work.stage == Stage::running) {
            consumers_.at(work.consumer).notify({.stop = context_.id_of(id)}, turn);
        }
        detach(work, Stage::abandoned, time_after(grace, turn));
        ++each;
    }
}

// I3. The delivery holds no events any more, but its handler may still run.
void GroupDeliveries::detach(Work& work, Stage stage, BootTime until) {
    GroupConsumer& consumer = consumers_.at(work.consumer);
    if (STARLING_MUTANT(264, true, false)) {
        consumer.stopping.insert(work.subjects.begin(), work.subjects.end());
    }
    if (std::exchange(work.is_suspect, false)) --consumer.suspects;
    consumer.prefetch.stop();
    work.events.clear();
    work.stage = stage;
    work.until = until;
}

GroupDeliveries::Works::iterator GroupDeliveries::erase(Works::iterator found) {
    const Work& work = found->second;
    GroupConsumer& consumer = consumers_.at(work.consumer);
    --consumer.works;
    if (work.is_suspect) --consumer.suspects;
    for (std::size_t i = 0; work.stage >= Stage::abandoned && i < work.subjects.size(); ++i) {
        consumer.stopping.extract(work.subjects[i]);
    }
    return works_.erase(found);
}

bool GroupDeliveries::is_busy() const {
    return std::ranges::any_of(
        works_, [](const auto& each) { return each.second.stage < Stage::abandoned; });
}

std::optional<BootTime> GroupDeliveries::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [id, work] : works_) {
        if (work.until != BootTime::max()) next = earlier(next, work.until);
    }
    return next;
}

}  // namespace starling::node
