#include "node/services/state/expiry.hpp"

#include "node/kit/reserved.hpp"
#include "node/kit/voter_clock.hpp"
#include "node/services/state/strict_keys.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t reclaimed_per_round = limits::operations_per_batch;
// The pause bounds the share of the event loop and of the disk that a mass expiry takes.
constexpr Duration reclaim_pause = std::chrono::milliseconds{5};
constexpr Duration reclaim_unsure_pause = std::chrono::milliseconds{100};
// The wall clock can jump, and a writer can vanish, without any input for this service.
constexpr Duration reclaim_look = std::chrono::seconds{2};
constexpr std::chrono::milliseconds stand_in_grace = std::chrono::seconds{30};
constexpr std::chrono::milliseconds stand_in_wait_max = std::chrono::minutes{10};

Duration time_from_to(std::uint64_t from_ms, std::uint64_t to_ms, Duration most) {
    const auto most_ms = static_cast<std::uint64_t>(count_ms(most));
    return std::chrono::milliseconds(to_ms > from_ms ? std::min(to_ms - from_ms, most_ms) : 0);
}

// Once its writer has been absent for its ttl, a value has expired whatever this node's wall clock
// says. The wait has a bound, because the rows behind it in the queue wait too.
Duration absence_needed(const crdt::Row& row, crdt::Type type) {
    const std::uint64_t written_ms = type == crdt::Type::agreed ? row.added : row.time.ms();
    return time_from_to(written_ms, row.expires_ms, stand_in_wait_max);
}

// Up to which time this node has heard of every renewal, as far as it can tell. Busy nodes may
// never show equal states, so it also counts as informed once it has been connected for the grace.
std::uint64_t informed_until_ms(const gossip::Gossip& gossip, BootTime connected_since,
                                Moment now) {
    std::optional<BootTime> until = gossip.as_of(now.boot_time);
    const BootTime before_grace = now.boot_time - stand_in_grace;
    if (connected_since <= before_grace && (!until || *until < before_grace)) until = before_grace;
    return until ? wall_ms(now.mesh_time() - (now.boot_time - *until)) : 0;
}

std::optional<Duration> prefix_ttl(const WriteStep& step, const Policy& policy) {
    const bool is_exempt =
        step.action == WriteAction::publish || step.key.starts_with(reserved_prefix);
    return is_exempt ? std::nullopt : policy.ttl_of(step.key);
}

Error ttl_refusal(std::string message, std::string hint) {
    return {ErrorCode::invalid, "invalid", std::move(message), std::move(hint), Changed::no};
}

}  // namespace

std::optional<Error> fault_in_ttl(const WriteStep& step) {
    if (!step.ttl) return std::nullopt;
    const std::string key = "'" + step.key + "'";
    if (step.action != WriteAction::put && step.action != WriteAction::patch &&
        !accumulates(step)) {
        return ttl_refusal("ttl has no effect on this step for " + key,
                           "pass it with a set, a patch, an add or an insert");
    }
    if (step.key.starts_with(reserved_prefix)) {
        return ttl_refusal(key + " is reserved and cannot have a ttl", "omit the ttl");
    }
    if (*step.ttl < std::chrono::milliseconds{1} || *step.ttl > key_ttl_max) {
        return ttl_refusal("the ttl of " + key + " is " + std::to_string(count_ms(*step.ttl)) +
                               " ms, expected 1 ms to 3650 days",
                           "omit the ttl for a value that never expires");
    }
    return std::nullopt;
}

std::uint64_t deadline_of(const WriteStep& step, const Policy& policy, WallTime now,
                          std::uint64_t kept) {
    const bool writes = step.action == WriteAction::put || step.action == WriteAction::patch ||
                        accumulates(step) ||
                        (step.action == WriteAction::end && !step.value.is_null());
    const auto ttl = step.ttl ? step.ttl : prefix_ttl(step, policy);
    if (!writes || !ttl) return 0;
    const std::uint64_t deadline = wall_ms(now) + static_cast<std::uint64_t>(count_ms(*ttl));
    return step.ttl ? deadline : std::max(deadline, kept);
}

std::uint64_t collection_deadline(const WriteStep& step, const crdt::Values& values,
                                  std::span<const crdt::Operation> earlier, const Policy& policy,
                                  WallTime now) {
    const auto last = std::find_if(earlier.rbegin(), earlier.rend(), [&](const auto& each) {
        return each.verb != crdt::Verb::erase && each.type != crdt::Type::event &&
               each.key == step.key;
    });
    const bool is_stored = last == earlier.rend();
    const std::uint64_t kept = is_stored ? values.deadline_of(step.key) : last->expires_ms;
    const std::uint64_t fresh = deadline_of(step, policy, now);
    if (step.ttl || (kept == 0 && fresh == 0)) return fresh;
    const bool exists = is_stored ? !values.types_of(step.key, wall_ms(now)).empty()
                                  : last->verb != crdt::Verb::clear;
    if (!exists) return fresh;
    // A counter or set may be older than the policy's ttl, or than the release that applies it.
    return kept == 0 ? 0 : std::max(kept, fresh);
}

void Reclaimer::make_way(const std::string& key, const Turn& turn) {
    if (store_.values().deadlines().empty() && !store_.is_joining()) return;
    const std::uint64_t now_ms = wall_ms(turn.now.mesh_time());
    std::vector<crdt::Operation> operations;
    const crdt::Values& values = store_.values(key, turn.out);
    for (const crdt::Type type : {crdt::Type::lww, crdt::Type::mv, crdt::Type::deadline}) {
        auto rows = values.dots_expiring({key, type, {}}, 0, now_ms);
        if (rows.empty()) continue;
        operations.push_back(crdt::Operation::expire(key, type, std::move(rows)));
    }
    if (operations.empty()) return;
    // If the store refuses this, it also refuses the write, which reports the error.
    remove(std::move(operations), turn);
}

bool Reclaimer::remove(std::vector<crdt::Operation> operations, const Turn& turn) {
    crdt::WriteInfo info;
    info.reason = ttl_ended_reason;
    return store_.write(std::move(operations), info, turn.neighbours, turn.now, turn.out)
        .has_value();
}

void Reclaimer::on_tick(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const crdt::Deadlines& deadlines = store_.values().deadlines();
    if (deadlines.empty()) {  // I3
        absent_since_.clear();
        due_ = {};
        return;
    }
    if (clock_.is_unsure(now)) next_round_ = now + reclaim_unsure_pause;
    due_ = next_round_;
    if (now < next_round_) return;
    std::vector<std::pair<crdt::DeadlineQueue, std::uint64_t>> queues;
    deadlines.each_queue([&](const crdt::DeadlineQueue& queue, std::uint64_t first_ms) {
        queues.emplace_back(queue, first_ms);
    });
    // This node's own entry is the time since which it has reached most members.
    std::erase_if(absent_since_, [&](const auto& each) {
        return each.first == gossip_.id() ? 2 * gossip_.alive_count() <= gossip_.belonging_count()
                                          : gossip_.is_present(each.first);
    });
    absent_since_.try_emplace(gossip_.id(), now);
    budget_ = reclaimed_per_round;  // I2
    Duration idle = reclaim_look;
    for (const auto& [queue, first_ms] : queues) {
        idle = std::min(idle, serve(queue, first_ms, turn));
    }
    if (budget_ < reclaimed_per_round) next_round_ = now + reclaim_pause;
    due_ = std::max(now + idle, next_round_);
}

std::optional<BootTime> Reclaimer::next_deadline() const {
    if (store_.values().deadlines().empty()) return std::nullopt;
    return due_;
}

Duration Reclaimer::serve(const crdt::DeadlineQueue& queue, std::uint64_t first_ms,
                          const Turn& turn) {
    const std::uint64_t now_ms = wall_ms(turn.now.mesh_time());
    if (queue.writer == store_.origin().node) {
        if (first_ms > now_ms) return time_from_to(now_ms, first_ms, reclaim_look);
        return remove_due(queue, now_ms, Duration::max(), turn);
    }
    if (gossip_.is_present(queue.writer)) return reclaim_look;
    const BootTime now = turn.now.boot_time;
    const Duration absence = now - absent_since_.try_emplace(queue.writer, now).first->second;
    const auto grace_ms = static_cast<std::uint64_t>(stand_in_grace.count());
    const std::uint64_t through_ms = now_ms - std::min(now_ms, grace_ms);
    if (first_ms > through_ms || absence < stand_in_grace || !is_stand_in()) return reclaim_look;
    return remove_due(queue, through_ms, absence, turn);
}

Duration Reclaimer::remove_due(const crdt::DeadlineQueue& queue, std::uint64_t through_ms,
                               Duration absence, const Turn& turn) {
    if (budget_ == 0) return {};
    if (queue.is_agreed && !strict_.can_reclaim(turn.now.boot_time)) return reclaim_look;
    const std::size_t budget = budget_;
    const std::size_t max = queue.is_agreed ? std::min(budget, StrictKeys::reclaims_max) : budget;
    std::vector<crdt::Operation> operations;
    std::vector<crdt::Operation> collections;  // each takes several operations, so it goes alone
    const std::uint64_t informed_ms =
        informed_until_ms(gossip_, absent_since_.at(gossip_.id()), turn.now);
    Duration idle = reclaim_look;
    for (const crdt::DueRow& due : store_.values().deadlines().due(queue, through_ms, max)) {
        const crdt::Slot rows = store_.values().slot(due.key);
        const crdt::Row& row = *std::ranges::find(
            rows, due.origin, [](const crdt::Row& each) { return each.dot.origin; });
        if (absence < absence_needed(row, due.key.type)) break;
        if (due.key.type == crdt::Type::deadline && due.expires_ms > informed_ms) {
            idle = reclaim_unsure_pause;  // a renewal does not carry the contents that it keeps
        } else if (!queue.is_agreed) {
            // Joined patches go in one step, so that no watcher sees a part of the value.
            auto dots = store_.values().dots_expiring(due.key, due.expires_ms, due.expires_ms);
            (due.key.type == crdt::Type::deadline ? collections : operations)
                .push_back(crdt::Operation::expire(due.key.key, due.key.type, std::move(dots)));
            --budget_;
        } else if (strict_.reclaim(due.key.key, row.time.packed, turn)) {
            --budget_;
        }
    }
    bool is_refused = !operations.empty() && !remove(std::move(operations), turn);
    for (crdt::Operation& each : collections) {
        // A snapshot may have renewed the deadline.
        const std::uint64_t deadline = store_.values(each.key, turn.out).deadline_of(each.key);
        if (crdt::has_expired(deadline, through_ms) && !remove({std::move(each)}, turn))
            is_refused = true;
    }
    return is_refused ? reclaim_look : budget_ == budget ? idle : Duration{};
}

bool Reclaimer::is_stand_in() const {
    const NodeId& self = gossip_.id();
    return std::ranges::none_of(
        gossip_.ids_after(std::nullopt, gossip_.known_count()),
        [&](const NodeId& id) { return id < self && gossip_.is_alive(id); });
}

}  // namespace starling::node
