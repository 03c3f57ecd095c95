#include "node/services/members/storage_service.hpp"

#include "auction/auctions.hpp"
#include "crdt/store.hpp"
#include "node/kit/write_hook.hpp"
#include "node/policy/standing_rules.hpp"
#include "quorum/quorum.hpp"

namespace starling::node {
namespace {

constexpr const char* register_advice =
    "delete what you do not need, or raise storage.registers in the policy";

}  // namespace

StorageService::StorageService(const Cores& cores)
    : store_(cores.store),
      quorum_(cores.quorum),
      auctions_(cores.auctions),
      rules_(cores.rules),
      hooks_(cores.hooks) {
    auctions_.keep_dead_letters(SIZE_MAX);  // I1
    quorum_.know_removals(
        [&gossip = cores.gossip](const NodeId& node) { return gossip.is_removed(node); });
    auctions_.set_tenants([this](const auction::TaskSpec& spec) -> std::uint64_t {
        const SkillLimits* lanes = rules_.policy().lanes_of(spec.skill);
        return lanes == nullptr ? 0 : lanes->lane_of(spec.payload);
    });
    cores.hooks.pools.emplace_back([this] { return registers(); });
    cores.hooks.pools.emplace_back([this] { return coordination(); });
    cores.hooks.pools.emplace_back([this] { return open_tasks(); });
    cores.hooks.pools.emplace_back([this] { return dead_letters(); });
}

void StorageService::on_tick(const Turn& /*turn*/) {
    const StorageRules& sizes = rules_.policy().storage();
    quorum_.set_data_room(sizes.registers);
    auctions_.set_room(sizes.tasks);
    if (store_.has_caught_up() && !rules_.undecodable_policy())
        auctions_.keep_dead_letters(sizes.dead_letters);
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
    const auction::DeadLetterOrder& dead = auctions_.dead_letters();
    PoolUse pool{"dead_letters", dead.size(), rules_.policy().storage().dead_letters,
                 "requeue or drop dead letters, or raise storage.dead_letters in the policy", true};
    for (const auto& [skill, count] : dead.counts()) pool.add_user(skill, count);
    pool.evicted = dead.evicted();
    if (pool.evicted > 0)
        pool.losses.push_back(std::to_string(pool.evicted) + " dead-lettered tasks");
    return pool;
}

void StorageService::measure(Metrics& metrics) const {
    std::vector<PoolUse> pools;
    pools.reserve(hooks_.pools.size());
    for (const auto& use : hooks_.pools) pools.push_back(use());
    const auto add = [&](std::vector<Metric>& into, const std::string& family, auto figure) {
        for (const PoolUse& pool : pools)
            into.push_back({family + '/' + pool.name, std::uint64_t{pool.*figure}});
    };
    add(metrics.gauges, "pool_used", &PoolUse::used);
    add(metrics.gauges, "pool_size", &PoolUse::size);
    add(metrics.gauges, "pool_refusing", &PoolUse::is_refusing);
    add(metrics.counters, "pool_evicted", &PoolUse::evicted);
}

}  // namespace starling::node
