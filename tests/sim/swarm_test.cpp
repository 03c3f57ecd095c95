#include "sim/plan/swarm.hpp"

#include "sim/checks/event_retention.hpp"
#include "sim/clients/pace.hpp"
#include "sim/plan/deadlines.hpp"
#include "sim/plan/swarm_moves.hpp"
#include "sim/plan/swarm_outages.hpp"
#include "sim/plan/swarm_strobe.hpp"
#include "sim/plan/text.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <array>
#include <map>
#include <set>

namespace starling::sim::swarm_test {
namespace {

using namespace std::chrono_literals;

SwarmOptions options_of(std::uint64_t seed, std::uint32_t nodes = 7) {
    SwarmOptions options;
    options.seed = seed;
    options.nodes = nodes;
    return options;
}

bool are_valid_sides(const Fault& fault, std::uint32_t nodes) {
    std::set<std::uint32_t> named(fault.left.begin(), fault.left.end());
    named.insert(fault.right.begin(), fault.right.end());
    return !fault.left.empty() && !fault.right.empty() && *named.rbegin() < nodes &&
           named.size() == fault.left.size() + fault.right.size();
}

TEST_CASE("faults of a swarm's plan are in order, over in time and name hosts that exist",
          "[sim][swarm]") {
    for (std::uint64_t seed = 0; seed < 500; ++seed) {
        const auto nodes = static_cast<std::uint32_t>(2 + seed % 24);
        INFO("seed " << seed);
        const auto plan = swarm_plan(options_of(seed, nodes));
        REQUIRE(plan);
        REQUIRE(std::ranges::is_sorted(plan->faults, {}, &Fault::at));
        for (const Fault& fault : plan->faults) {
            REQUIRE(fault.at >= 0s);
            REQUIRE(fault.at + fault.lasts <= plan->healed_at);
            REQUIRE((fault.lasts > 0s) == row_of(fault.kind).has_end);
            REQUIRE(fault.host < nodes);
            if (row_of(fault.kind).target == Target::sides) {
                REQUIRE(are_valid_sides(fault, nodes));
            }
        }
    }
}

TEST_CASE("equal seeds give equal plans of a swarm, others give others", "[sim][swarm]") {
    CHECK(swarm_plan(options_of(7))->faults == swarm_plan(options_of(7))->faults);
    CHECK_FALSE(swarm_plan(options_of(7))->faults == swarm_plan(options_of(8))->faults);
}

TEST_CASE("every kind of fault strikes in some plan of a swarm", "[sim][swarm]") {
    std::map<FaultKind, std::size_t> plans;
    for (std::uint64_t seed = 0; seed < 240; ++seed) {
        std::set<FaultKind> kinds;
        const auto plan = swarm_plan(options_of(seed));
        for (const Fault& fault : plan->faults) kinds.insert(fault.kind);
        for (const FaultKind kind : kinds) ++plans[kind];
    }
    for (const FaultRow& row : fault_rows) {
        // Replicas that saw different batches for one dot stay apart: SECURITY.md.
        if (row.kind == FaultKind::equivocate) continue;
        if (ends_membership(row.kind) || row.kind == FaultKind::recover) continue;  // the next test
        INFO(row.word);
        // Plans in which hosts retire leave most clients out, so they are rare.
        const std::size_t usual = is_part_of_upgrade(row.kind) ? 10 : 20;
        const bool is_rare = row.kind == FaultKind::retire || row.kind == FaultKind::return_disk;
        CHECK(plans[row.kind] >= (is_rare ? 5U : usual));
    }
}

TEST_CASE("a few swarm plans remove a host or force a recovery", "[sim][swarm]") {
    const auto kind = GENERATE(FaultKind::remove, FaultKind::leave_forever, FaultKind::recover);
    std::size_t plans = 0;
    for (std::uint64_t seed = 0; seed < 4000; ++seed) {
        const Plan plan = *swarm_plan(options_of(seed));
        if (std::ranges::count(plan.faults, kind, &Fault::kind) == 0) continue;
        ++plans;
        CHECK(plan.load.puts + plan.load.tasks + plan.load.large == 0);
        CHECK(plan_from(text_of(plan)));
    }
    CHECK(plans >= 50);
    CHECK(plans <= 180);
}

TEST_CASE("some swarm plans have large values, schedules, limits or trips", "[sim][swarm]") {
    for (const auto rate : {&Load::large, &Load::schedules, &Load::limited, &Load::trips}) {
        std::size_t plans = 0;
        for (std::uint64_t seed = 0; seed < 800; ++seed) {
            if (swarm_plan(options_of(seed))->load.*rate > 0) ++plans;
        }
        CHECK(plans >= 50);
        CHECK(plans <= 160);
    }
}

TEST_CASE("some swarm plans judge progress beside a hung disk or a broken link", "[sim][swarm]") {
    std::map<FaultKind, std::size_t> faults;
    for (std::uint64_t seed = 0; seed < 800; ++seed) {
        const Plan plan = *swarm_plan(options_of(seed));
        if (plan.load.progress == 0) continue;
        CHECK(plan_from(text_of(plan)));
        for (const Fault& fault : plan.faults) {
            ++faults[fault.kind];
            CHECK(fault.lasts > plan.load.progress_within);
        }
    }
    CHECK(faults.size() == 2);
    CHECK(faults[FaultKind::stall_disk] >= 20);
    CHECK(faults[FaultKind::cut] >= 20);
}

TEST_CASE("about one swarm plan in ten has an upgrade, and survives its file format",
          "[sim][swarm]") {
    std::size_t plans = 0;
    for (std::uint64_t seed = 0; seed < 800; ++seed) {
        const Plan plan = *swarm_plan(options_of(seed));
        if (!has_upgrade(plan)) continue;
        ++plans;
        INFO("seed " << seed);
        const auto read = plan_from(text_of(plan));
        REQUIRE(read);
        CHECK(text_of(*read) == text_of(plan));
    }
    CHECK(plans >= 55);
    CHECK(plans <= 105);
}

TEST_CASE("about one seed in eight has one habit, one in eight a pair", "[sim][swarm]") {
    std::map<std::size_t, std::size_t> sizes;
    for (std::uint64_t seed = 0; seed < 800; ++seed) ++sizes[habits_of(seed).size()];
    CHECK(sizes[1] >= 70);
    CHECK(sizes[2] >= 70);
    CHECK(sizes[1] + sizes[2] <= 400);
}

// Such a plan brings clients of its own.
bool loses_members(const Plan& plan) {
    return std::ranges::any_of(plan.faults, [](const Fault& fault) {
        return ends_membership(fault.kind) || fault.kind == FaultKind::recover;
    });
}

// Clients that share nothing with those of another sort.
std::size_t sorts_of_clients(const Load& load) {
    const std::array<bool, 3> sorts = {
        load.puts + load.edits > 0, load.swaps + load.leases + load.decisions > 0, load.tasks > 0};
    return static_cast<std::size_t>(std::ranges::count(sorts, true));
}

TEST_CASE("about one seed in eight has clients of one sort at most", "[sim][swarm]") {
    std::map<std::size_t, std::size_t> plans;
    for (std::uint64_t seed = 0; seed < 800; ++seed) {
        const Plan plan = *swarm_plan(options_of(seed));
        if (!loses_members(plan)) ++plans[sorts_of_clients(plan.load)];
    }
    CHECK(plans[0] >= 15);
    CHECK(plans[0] + plans[1] >= 80);
    CHECK(plans[0] + plans[1] <= 150);
}

TEST_CASE("in half of the seeds with few clients a long partition is all that goes wrong",
          "[sim][swarm]") {
    std::size_t few = 0;
    std::size_t alone = 0;
    for (std::uint64_t seed = 0; seed < 800; ++seed) {
        const Plan plan = *swarm_plan(options_of(seed));
        if (sorts_of_clients(plan.load) > 1 || loses_members(plan)) continue;
        ++few;
        const bool is_split = plan.faults.size() == 1 && plan.faults.front().kind == FaultKind::cut;
        if (is_split && plan.faults.front().lasts >= 10s) ++alone;
    }
    CHECK(alone * 3 >= few);
    CHECK(alone * 3 <= few * 2);
}

TEST_CASE("most swarm plans with events have the room and the time to judge them", "[sim][swarm]") {
    std::size_t plans = 0;
    std::size_t judged = 0;
    std::size_t shared = 0;
    std::size_t busy = 0;
    for (std::uint64_t seed = 0; seed < 800; ++seed) {
        const Plan plan = *swarm_plan(options_of(seed));
        if (plan.load.records == 0) continue;
        ++plans;
        CHECK(plan.healed_at + handled_within(plan) <= survey_time(plan));
        if (plan.disk.event_log > 0 && !EventRetention(plan).may_expire_mail()) ++judged;
        if (plan.load.subjects > 0) ++shared;
        if (plan.load.events >= 8000) ++busy;
    }
    CHECK(judged * 100 >= plans * 85);
    CHECK(shared * 100 >= plans * 80);
    CHECK(busy * 100 >= plans * 5);
}

TEST_CASE("a busy swarm plan over long distances has more subjects than hosts", "[sim][swarm]") {
    std::size_t busy = 0;
    std::size_t unshared = 0;
    for (std::uint64_t seed = 0; seed < 800; ++seed) {
        INFO("seed " << seed);
        const Plan plan = *swarm_plan(options_of(seed));
        if (plan.load.records > 0 && plan.load.subjects == 0) ++unshared;
        if (plan.load.events < 8000 || longest_way(plan) < 50ms) continue;
        ++busy;
        CHECK(plan.load.subjects > plan.nodes);
    }
    CHECK(busy > 0);
    CHECK(unshared >= 20);
}

TEST_CASE("about a quarter of the swarm's plans have durable tasks", "[sim][swarm]") {
    std::size_t plans = 0;
    for (std::uint64_t seed = 0; seed < 800; ++seed) {
        if (swarm_plan(options_of(seed))->load.steps > 0) ++plans;
    }
    CHECK(plans >= 150);
    CHECK(plans <= 230);
}

TEST_CASE("some of the swarm's plans have marks, and some have expiring keys", "[sim][swarm]") {
    for (const auto rate : {&Load::marks, &Load::expiries}) {
        std::size_t plans = 0;
        for (std::uint64_t seed = 0; seed < 800; ++seed) {
            if (swarm_plan(options_of(seed))->load.*rate > 0) ++plans;
        }
        CHECK(plans >= 80);
        CHECK(plans <= 180);
    }
}

TEST_CASE("plans of durable tasks are small, and most have the time to judge them",
          "[sim][swarm]") {
    std::set<std::uint32_t> sizes;
    std::size_t judged = 0;
    std::size_t with_voters = 0;
    for (std::uint64_t seed = 0; seed < 200; ++seed) {
        const Plan plan = *swarm_plan(swarm_options(seed, Focus::steps));
        CHECK(plan.load.steps > 0);
        CHECK(sorts_of_clients(plan.load) == 0);
        sizes.insert(plan.nodes);
        if (plan.healed_at + resumed_within(plan) <= survey_time(plan)) ++judged;
        if (changes_voters(plan)) ++with_voters;
    }
    CHECK(sizes == std::set<std::uint32_t>{5, 6, 7});
    CHECK(judged >= 150);
    CHECK(with_voters >= 60);
}

TEST_CASE("crashes that become moves leave one host where it is", "[sim][swarm]") {
    std::size_t moved = 0;
    for (std::uint64_t seed = 0; seed < 50; ++seed) {
        Plan plan;
        plan.nodes = 4;
        plan.faults.resize(40);
        for (std::uint32_t i = 0; i < plan.faults.size(); ++i) plan.faults[i].host = i % plan.nodes;
        move_hosts(plan, Rng(seed));
        std::set<std::uint32_t> hosts;
        for (const Fault& fault : plan.faults) {
            if (fault.kind == FaultKind::move) hosts.insert(fault.host);
        }
        CHECK(hosts.size() < plan.nodes);
        moved += hosts.size();
    }
    CHECK(moved >= 100);
}

TEST_CASE("hosts that are kept away are less than half, and back in the end", "[sim][swarm]") {
    const std::uint32_t nodes = GENERATE(4U, 5U, 7U, 20U);
    for (std::uint64_t seed = 0; seed < 100; ++seed) {
        Plan plan;
        plan.nodes = nodes;
        plan.healed_at = 40s;
        keep_hosts_away(plan, Rng(seed));
        std::set<std::uint32_t> away;
        for (const Fault& outage : plan.faults) {
            CHECK(outage.lasts >= 32s);
            CHECK(outage.at + outage.lasts <= plan.healed_at);
            away.insert(outage.host);
        }
        CHECK(away.size() == plan.faults.size());
        CHECK(away.size() * 2 < nodes);
        CHECK((away.size() >= 2) == (nodes >= 5));
    }
}

TEST_CASE("a clock that is set forth and back shows in the end what it would have shown",
          "[sim][swarm]") {
    for (std::uint64_t seed = 0; seed < 200; ++seed) {
        Plan plan;
        plan.nodes = 4;
        plan.healed_at = 40s;
        strobe_a_clock(plan, Rng(seed));
        REQUIRE(plan.faults.size() >= 2);
        std::int64_t sum = 0;
        for (const Fault& step : plan.faults) {
            CHECK(step.at < plan.healed_at);
            CHECK(step.host == plan.faults.front().host);
            sum += step.amount;
        }
        CHECK(sum == 0);
        CHECK(std::ranges::is_sorted(plan.faults, {}, &Fault::at));
    }
}

TEST_CASE("one reader has the time for its mail after a crash of all nodes", "[sim][swarm]") {
    // In this plan a reader that was never idle took 0.42 s for a message, with its redeliveries.
    const Plan plan = *swarm_plan(options_of(138'407'718'276'321));
    const std::int64_t sent = plan.duration * (plan.load.records / 2 + plan.load.mail) / rate_unit;
    CHECK(sent > 40);
    CHECK(sent / 2 * 420ms < handled_within(plan));
}

TEST_CASE("nodes and times of a swarm at their limits make a plan, one past them an error",
          "[sim][swarm]") {
    SwarmOptions options;
    options.nodes = plan_nodes_min;
    options.duration = swarm_duration_min;
    CHECK(swarm_plan(options));
    SwarmOptions few = options;
    few.nodes = plan_nodes_min - 1;
    CHECK(swarm_plan(few).error().name == "nodes_out_of_range");
    SwarmOptions brief = options;
    brief.duration = swarm_duration_min - 1ms;
    CHECK(swarm_plan(brief).error().message == "duration is 29s, expected 30s to 86400s");
    SwarmOptions lengthy = options;
    lengthy.duration = plan_duration_max + 1ms;
    CHECK(swarm_plan(lengthy).error().name == "duration_out_of_range");
}

}  // namespace
}  // namespace starling::sim::swarm_test
