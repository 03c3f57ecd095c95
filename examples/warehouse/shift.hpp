// One simulated shift of the robots of robot.hpp. No agent knows where the others are.
//
//   desk ──offers an order──> mesh ──asks for bids──> each robot with a free slot
#pragma once

#include <starling/policy.hpp>
#include <starling/sim.hpp>

#include "examples/warehouse/robot.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <string>

namespace warehouse {

using namespace std::chrono_literals;

inline constexpr std::chrono::nanoseconds opening_time = 5s;  // of the first order

struct Fleet {
    std::vector<Chassis> robots{};
    std::size_t steps = 0;
    // For each delivered order: the time from its arrival until the desk received its result.
    std::map<std::size_t, std::chrono::nanoseconds> lead_times{};
};

enum class Dispatch {
    by_load,    // the robots do not bid
    idle_bids,  // one slot per robot
    bids,       // two slots per robot
    joint,      // one slot per robot, and waiting orders are auctioned together
};

// The key makes it safe to offer an order again.
inline co::Async<> deliver(starling::Ctx& c, Order stops, std::size_t number, Fleet* fleet) {
    const auto arrived = c.now();
    const starling::TaskOffer offer{"carry", stops, "order-" + std::to_string(number)};
    while (true) {
        const co::Items states(c, starling::calls::offer_and_wait(offer));
        while (const auto task = STARLING_AWAIT(states.next())) {
            if (!task->result) continue;
            fleet->lead_times.emplace(number, c.now() - arrived);
            co_return c.note("Lead time", (c.now() - arrived) / 1ms);
        }
        co_await co::sleep(1s);
    }
}

inline co::Async<> desk(starling::Ctx& c, const Floor* floor, Fleet* fleet,
                        std::chrono::nanoseconds interval, Dispatch dispatch) {
    if (dispatch == Dispatch::joint) {
        using Map = starling::Value::Map;
        const Map carry{{"joint", true}, {"joint_window", "50ms"}};
        const Map policy{{"skills", Map{{"carry", carry}}}};
        c.ask(starling::calls::merge_policy(policy));
    }
    std::vector<co::Job<>> orders;
    for (const Order& stops : floor->orders) {
        STARLING_AWAIT(co::sleep(orders.empty() ? opening_time : interval));
        orders.push_back(co::spawn(c, deliver(c, stops, orders.size(), fleet)));
    }
    for (const co::Job<>& order : orders) {
        STARLING_AWAIT(order);
    }
}

struct Shift {
    Dispatch dispatch = Dispatch::bids;
    std::uint32_t nodes = 10;  // the robots are spread over them
    std::size_t load = 50;     // the percentage of the fleet that the orders keep loaded
    bool crash = false;  // a tenth of the nodes are down during the middle third of the orders
    std::uint64_t seed = 1;
    std::chrono::milliseconds loading{};  // see Chassis
    std::string report{};                 // the path of an HTML report; empty: none
    bool burst = false;                   // all orders arrive at once
};

// The time between two orders.
inline std::chrono::nanoseconds interval_of(const Floor& floor, std::size_t load) {
    std::size_t steps = 0;
    for (const Order& order : floor.orders) steps += floor.length(order);
    return step_time * static_cast<std::int64_t>(steps * 100) /
           static_cast<std::int64_t>(floor.orders.size() * floor.starts.size() * load);
}

// The nodes that are down, and when. Robot R runs on node R modulo the number of nodes.
struct Outage {
    std::chrono::nanoseconds from;
    std::chrono::nanoseconds until;
    std::set<std::size_t> nodes{};
};

// Each seed picks other nodes, but never the first one, which has the desk.
inline Outage outage_of(const Floor& floor, const Shift& shift) {
    const auto orders = static_cast<std::int64_t>(floor.orders.size());
    const auto third =
        std::chrono::floor<std::chrono::milliseconds>(interval_of(floor, shift.load) * orders / 3);
    Outage outage{opening_time + third, opening_time + 2 * third};
    for (std::size_t each = 0; shift.crash && each < shift.nodes / 10; ++each) {
        outage.nodes.insert(1 + (shift.seed - 1 + each * 10) % (shift.nodes - 1));
    }
    return outage;
}

// Runs the robots on a simulated mesh. Equal arguments give equal results.
inline starling::Result<Fleet> simulate(const Floor& floor, const Shift& shift) {
    const auto interval = interval_of(floor, shift.load);
    const auto orders = static_cast<std::int64_t>(floor.orders.size());
    // Robots that are assigned by load drive more than twice the length of the orders.
    const auto longest = interval_of(floor, std::min<std::size_t>(shift.load, 40)) * orders;
    starling::sim::Scenario scenario{
        .nodes = shift.nodes,
        .seed = shift.seed,
        .duration = std::chrono::ceil<std::chrono::seconds>(longest + 45s),
        .faults = starling::sim::Faults::none};
    const Outage outage = outage_of(floor, shift);
    for (const std::size_t node : outage.nodes) {  // a scenario file counts them from 1
        scenario.plan += "[at " + std::to_string(outage.from / 1ms) + "ms] crash node " +
                         std::to_string(node + 1) + " for " +
                         std::to_string((outage.until - outage.from) / 1ms) + "ms\n";
    }
    Fleet fleet;
    for (const Cell start : floor.starts) {
        fleet.robots.push_back({"robot-" + std::to_string(fleet.robots.size()), start,
                                shift.loading, shift.dispatch == Dispatch::bids ? 2U : 1U,
                                shift.dispatch != Dispatch::by_load});
    }
    const auto setup = [&](starling::sim::World& world) {
        world.spawn_on<co::Agent>(0, desk, &floor, &fleet, shift.burst ? 0s : interval,
                                  shift.dispatch);
        std::uint32_t node = 0;
        for (Chassis& chassis : fleet.robots)
            world.spawn_on<co::Agent>(node++, robot, &floor, &chassis);
        world.latency("Lead time");
        world.figure("Orders delivered", [&](const auto&) { return fleet.lead_times.size(); });
    };
    starling::sim::World world(scenario);
    setup(world);
    const auto report =
        shift.report.empty() ? world.run() : write_report(setup, scenario, shift.report);
    if (!report) return tl::unexpected(report.error());
    if (!report->ok() || (report->faults > 0) != shift.crash)
        return starling::failure(starling::ErrorCode::failed, "failed", report->text());
    for (const Chassis& chassis : fleet.robots) fleet.steps += chassis.steps;
    return fleet;
}

}  // namespace warehouse
