// Rolling upgrades in default scenarios: all their faults, clients and invariants, and an operator
// who races rollbacks and cancellations against each finish.
#include "node/calls/upgrade.hpp"

#include "base/rng.hpp"
#include "features/marks/calls.hpp"
#include "node/kit/mesh_level.hpp"
#include "sim/plan/swarm_upgrade.hpp"
#include "sim/run.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim::upgrade_test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint8_t next_level = protocol + 1;
constexpr std::array gated{GatedCall{node::MarkListAsk::call.number, next_level}};
constexpr Levels old_release{};
constexpr Levels new_release{protocol, next_level, gated};

struct Machines final : Check {
    explicit Machines(std::uint32_t count) : is_wanted_new(count), is_new(count) {}

    // The operator starts the new release again if the old one refuses the journal.
    Levels choose(std::uint32_t host, const RecordSource& disk) {
        if (!is_wanted_new[host] && node::MeshLevel(old_release, protocol, disk).fault()) {
            is_wanted_new[host] = true;
            ++refused_rollbacks;
        }
        if (is_new[host] && !is_wanted_new[host]) ++rollbacks;
        is_new[host] = is_wanted_new[host];
        check_releases();
        return is_new[host] ? new_release : old_release;
    }

    void check_releases() const {
        INFO("no node runs the old release once any node has raised the level");
        CHECK((raised.empty() || std::ranges::count(is_new, false) == 0));
    }

    void on_traced(std::uint32_t host, const TraceRecord& record, Duration /*now*/) override {
        if (record.event != Event::level_raised || record.fields[0] != next_level) return;
        raised.insert(host);
        check_releases();
    }

    void on_started(std::uint32_t /*host*/, Boot /*boot*/, Duration /*now*/) override {}

    void on_fault(const Fault& /*fault*/, Phase /*phase*/, Duration /*now*/) override {}

    [[nodiscard]] std::optional<Duration> next_time() const override { return std::nullopt; }

    void on_time(Duration /*now*/) override {}

    std::vector<bool> is_wanted_new;
    std::vector<bool> is_new;
    std::set<std::uint32_t> raised;
    int rollbacks = 0;
    int refused_rollbacks = 0;
};

struct Operator final : Workload {
    Operator(const Plan& plan, Machines& machines_in)
        : machines(machines_in), rng(plan.seed, 77), calm_at(plan.healed_at - 4s) {}

    [[nodiscard]] std::optional<Duration> next_time() const override { return due; }

    void act(Duration now, Clients& clients) override {
        const auto any = [&] { return static_cast<std::uint32_t>(rng.below(clients.hosts())); };
        due = now + 1s;
        if (std::exchange(is_racing, false)) {
            if (rng.chance(1, 3)) clients.call(any(), request_bytes(node::UpgradeCancelAsk{}));
            return restart(any(), false, clients);
        }
        const std::uint32_t asked = any();
        const auto call = clients.call(asked, request_bytes(node::MarkListAsk{}));
        if (call) gated_calls.emplace(asked, *call);
        for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
            if (!machines.is_new[host]) return restart(host, true, clients);
        }
        if (machines.raised.size() == clients.hosts()) return;
        clients.call(any(), request_bytes(node::UpgradeFinishAsk{}));
        is_racing = now < calm_at;
        if (is_racing) due = now + rng.between(Duration{}, Duration{25ms});
    }

    void restart(std::uint32_t host, bool is_new, Clients& clients) {
        machines.is_wanted_new[host] = is_new;
        clients.kill(host);
    }

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                   Duration /*now*/) override {
        if (gated_calls.erase({host, call}) == 0 || !machines.is_new[host]) return;
        Decoder decoder;
        const auto answer = node::answer_from<node::MarkListAsk::Answer>(decoder, body);
        const bool is_refused = !answer && answer.error().name == "upgrade_needed";
        ++(is_refused ? refused : served);
        INFO("a node serves the new request only at the new level");
        CHECK((is_refused || machines.raised.contains(host)));
    }

    void on_crash(std::uint32_t /*host*/) override {}

    void conclude(Duration /*now*/) override {}

    [[nodiscard]] LoadCounts counts() const override { return {}; }

    Machines& machines;
    Rng rng;
    Duration calm_at;
    Duration due = 3s;
    bool is_racing = false;
    std::set<std::pair<std::uint32_t, CallId>> gated_calls;  // with their hosts
    int refused = 0;
    int served = 0;
};

std::vector<std::string> violations_in(const Plan& plan, Machines& machines, Operator& human) {
    const Report report = run(plan, std::array<Check*, 1>{&machines}, [&](World& world) {
        world.engage(human);
        for (std::uint32_t host = 0; host < plan.nodes; ++host) {
            world.choose_release(host, [&machines, host](const RecordSource& disk) {
                return machines.choose(host, disk);
            });
        }
    });
    std::vector<std::string> found;
    for (const auto& [name, result] : report.invariants) {
        if (result.first) found.push_back(name + ": " + result.first->what);
    }
    return found;
}

TEST_CASE("under faults, the level rises only when no node can be rolled back", "[sim][upgrade]") {
    int rollbacks = 0;
    int refused_rollbacks = 0;
    int refused_calls = 0;
    for (std::uint64_t seed = 1; seed <= 6; ++seed) {
        INFO("seed " << seed);
        Options options;
        options.seed = seed;
        const Plan plan = default_plan(options).value();
        Machines machines(plan.nodes);
        Operator human(plan, machines);
        CHECK_THAT(violations_in(plan, machines, human), Catch::Equals(std::vector<std::string>{}));
        CHECK(machines.raised.size() == plan.nodes);
        CHECK(human.served > 0);
        rollbacks += machines.rollbacks;
        refused_rollbacks += machines.refused_rollbacks;
        refused_calls += human.refused;
    }
    CHECK(rollbacks > 0);
    CHECK(refused_rollbacks > 0);
    CHECK(refused_calls > 0);
}

TEST_CASE("a scenario with a drawn upgrade checks every invariant of the level", "[sim][upgrade]") {
    Plan plan = default_plan({}).value();
    upgrade_hosts(plan, Rng(1));
    const Report report = run(plan);
    CHECK(report.violations() == 0);
    CHECK(report.faults.struck(FaultKind::roll_back) > 0);
    for (const char* name : {"level_never_falls", "level_needs_a_finish", "level_precedes_data",
                             "old_release_stays_out", "feature_follows_level",
                             "nodes_agree_on_level", "upgrade_finishes"}) {
        INFO(name);
        CHECK(report.invariants.at(name).checks > 0);
    }
}

}  // namespace
}  // namespace starling::sim::upgrade_test
