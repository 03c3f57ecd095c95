// The operator and the writers of a scenario with `remove` or `leave-forever` faults.  A removed
// host loses what it writes afterwards, so such a scenario has no other load on shared keys.
//
// Every running host in turn writes a new key.  The operator asks one host after another until one
// has stored the removal.  The removed host ignores the notice, as a stolen one would.
//
// Invariants, at the end:
//   removal_reaches_all      all running hosts know the same removals, and every confirmed one
//   removed_seats_pass_on    no removed host has a seat, if there is a quorum
//   removal_keeps_replicas   all running hosts have the same keys, whoever relayed them
//   removal_keeps_writes     they have every acknowledged key, except those of removed hosts
//
// Not thread safe.
#pragma once

#include "base/codec.hpp"
#include "sim/checks/removal_check.hpp"
#include "sim/clients/workload.hpp"
#include "sim/world/world.hpp"
#include <starling/status.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class RemovalLoad final : public Workload {
public:
    RemovalLoad(const World& world, Findings& findings);

    [[nodiscard]] std::optional<Duration> next_time() const override { return next_; }

    void act(Duration now, Clients& clients) override;
    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;

    void on_crash(std::uint32_t /*host*/) override {}

    void conclude(Duration now) override;

    [[nodiscard]] LoadCounts counts() const override { return {}; }

private:
    enum class Purpose : std::uint8_t { write, remove, leave, status, list };

    struct Asked {
        Purpose purpose{};
        std::string key{};
        std::uint32_t target = 0;
    };

    struct Wish {
        Fault fault;
        Duration due{};
        std::uint32_t asked = 0;
    };

    void operate(Wish& wish, Duration now, Clients& clients);
    void ask(Clients& clients, std::uint32_t host, Asked asked, Bytes request);
    void check_keys(std::uint32_t host, Duration now);

    const World& world_;
    Findings& findings_;
    Decoder decoder_;
    std::vector<Wish> wishes_;
    std::set<std::uint32_t> going_;  // the hosts of all wishes
    std::optional<Duration> next_;
    std::uint32_t writes_ = 0;
    std::map<std::pair<std::uint32_t, CallId>, Asked> asked_;
    std::set<std::uint32_t> removed_;  // as confirmed
    std::set<std::uint32_t> left_;
    std::map<std::string, std::uint32_t> written_;  // acknowledged keys, and their hosts
    std::map<std::uint32_t, Status> statuses_;
    std::map<std::uint32_t, std::set<std::string>> keys_;
};

struct RemovalScene {
    RemovalScene(World& world, Findings& findings) : check(world, findings), load(world, findings) {
        world.watch(check);
        world.engage(load);
    }

    RemovalCheck check;
    RemovalLoad load;
};

}  // namespace starling::sim
