#include "node/services/members/storage_service.hpp"

#include "auction/auctions.hpp"
#include "base/buggify.hpp"
#include "crdt/store.hpp"
#include "node/blobs/blobs.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/write_hook.hpp"
#include "node/policy/standing_rules.hpp"
#include "quorum/quorum.hpp"

namespace starling::node {
namespace {

constexpr const char* register_advice =
    "delete what you do not need, or raise storage.registers in the policy";

PoolUse with_losses(PoolUse pool, std::uint64_t evicted, const std::string& what) {
    pool.evicted = evicted;
    if (evicted > 0) pool.losses.push_back(std::to_string(evicted) + " " + what);
    return pool;
}

}  // namespace

StorageService::StorageService(const Cores& cores)
    : store_(cores.store),
      quorum_(cores.quorum),
      auctions_(cores.auctions),
      rules_(cores.rules),
      hooks_(cores.hooks),
      blobs_(cores.blobs),
      health_(cores.health),
      audit_(cores) {
    auctions_.set_retention({.are_known = false});  // I1
    quorum_.know_removals(
        [&gossip = cores.gossip](const NodeId& node) { return gossip.is_removed(node); });
    auctions_.set_tenants([this](const auction::TaskSpec& spec) -> std::uint64_t {
        const SkillLimits* lanes = rules_.policy().lanes_of(spec.skill);
        return lanes == nullptr ? 0 : lanes->lane_of(spec.payload);
    });
    auctions_.set_joint_windows(
        [this](const std::string& skill) { return rules_.policy().joint_window(skill); });
    using Self = StorageService;
    for (const auto pool :
         {&Self::registers, &Self::coordination, &Self::open_tasks, &Self::dead_letters,
          &Self::finished_tasks, &Self::results, &Self::steps, &Self::values, &Self::memory}) {
        cores.hooks.pools.emplace_back([this, pool] { return (this->*pool)(); });
    }
}

void StorageService::on_tick(const Turn& turn) {
    audit_.on_tick(turn);
    const StorageRules& sizes = rules_.policy().storage();
    quorum_.set_data_room(sizes.registers);
    auctions_.set_room(sizes.tasks);
    blobs_.set_room(sizes.values);
    quorum_.use_value_cache(!STARLING_BUGGIFY(register_values_on_disk));
    if (!store_.has_caught_up() || rules_.undecodable_policy()) return;  // I1
    if (std::exchange(applied_, rules_.version()) == rules_.version()) return;
    auctions_.keep_dead_letters({sizes.dead_letters, sizes.drops_dead_letters.value_or(false)});
    auctions_.set_retention(
        {sizes.finished_tasks, sizes.results, sizes.steps, rules_.policy().task_keeps()});
}

PoolUse StorageService::registers() const {
    PoolUse pool{"registers", 0, rules_.policy().storage().registers, register_advice};
    const quorum::Acceptor* voter = quorum_.registers().acceptor();
    if (voter == nullptr) return pool;
    pool.used = voter->room().data();
    pool.is_refusing = pool.used >= pool.size;
    for (const auto& [prefix, bytes] : voter->room().prefixes()) pool.add_user(prefix, bytes);
    return pool;
}

PoolUse StorageService::coordination() const {
    PoolUse pool{"coordination", 0, 0, register_advice};
    pool.size = std::max(rules_.policy().storage().registers, limits::register_bytes);
    const quorum::Acceptor* voter = quorum_.registers().acceptor();
    if (voter != nullptr) pool.used = voter->room().all() - voter->room().data();
    pool.is_refusing = pool.used >= pool.size;
    return pool;
}

PoolUse StorageService::open_tasks() const {
    PoolUse pool{"tasks", 0, rules_.policy().storage().tasks,
                 "add workers, or cancel tasks that you do not need", true};
    for (const auto& [skill, count] : auctions_.open_tasks()) {
        pool.used += count;
        pool.add_user(skill, count);
    }
    pool.is_refusing = pool.used >= pool.size;
    return pool;
}

PoolUse StorageService::dead_letters() const {
    const auction::DeadLetterOrder& dead = auctions_.custodian().dead_letters();
    PoolUse pool{"dead_letters", dead.size(), rules_.policy().storage().dead_letters,
                 "requeue or drop dead letters, or raise storage.dead_letters in the policy", true};
    for (const auto& [skill, count] : dead.counts()) {
        pool.add_user(skill, count);
        if (auctions_.custodian().refuses_for_dead_letters(skill)) pool.is_refusing = true;
    }
    return with_losses(std::move(pool), dead.evicted(), "dead-lettered tasks");
}

PoolUse StorageService::finished_tasks() const {
    const auction::FinishedUse use = auctions_.custodian().finished_use();
    PoolUse pool{"finished_tasks", use.tasks.size(), rules_.policy().storage().finished_tasks,
                 "raise storage.finished_tasks in the policy, or shorten a skill's keep", true};
    for (const auto& [skill, tasks] : use.tasks.skills()) pool.add_user(skill, tasks.size());
    return with_losses(std::move(pool), use.evicted.tasks,
                       "finished tasks before their time, so their keys can run again");
}

PoolUse StorageService::results() const {
    const auction::FinishedUse use = auctions_.custodian().finished_use();
    return with_losses({"results", use.result_bytes, rules_.policy().storage().results,
                        "raise storage.results in the policy, or shorten a skill's keep"},
                       use.evicted.results, "results of tasks before their time");
}

PoolUse StorageService::steps() const {
    const auction::FinishedUse use = auctions_.custodian().finished_use();
    return with_losses({"steps", use.step_bytes, rules_.policy().storage().steps,
                        "raise storage.steps in the policy, or drop dead letters"},
                       use.evicted.step_logs, "step logs of finished tasks before their time");
}

PoolUse StorageService::values() const {
    PoolUse pool{"values", blobs_.used(), rules_.policy().storage().values,
                 "delete large keys or keys on disk, or raise storage.values in the policy"};
    pool.is_refusing = blobs_.is_full();
    return pool;
}

PoolUse StorageService::memory() const {
    const std::uint64_t setting = rules_.policy().storage().memory;
    PoolUse pool{"memory", health_.memory_used, health_.memory_size(setting),
                 R"(delete keys, give their prefix "storage": "disk", or add memory)"};
    pool.is_refusing = health_.is_memory_low(setting);
    return pool;
}

void StorageService::measure(Metrics& metrics) const {
    const std::vector<PoolUse> pools = hooks_.pool_uses();
    const auto add = [&](std::vector<Metric>& into, const std::string& family, auto figure) {
        for (const PoolUse& pool : pools)
            into.push_back({family + '/' + pool.name, std::uint64_t{pool.*figure}});
    };
    add(metrics.gauges, "pool_used", &PoolUse::used);
    add(metrics.gauges, "pool_size", &PoolUse::size);
    add(metrics.gauges, "pool_refusing", &PoolUse::is_refusing);
    add(metrics.counters, "pool_evicted", &PoolUse::evicted);
}

STARLING_REGISTER_SERVICE(StorageService)

}  // namespace starling::node
