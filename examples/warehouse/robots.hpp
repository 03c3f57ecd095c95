// Warehouse robots that bid their distance to the pickup, so that the nearest idle one gets each
// order. No agent knows where the others are.
//
//   Desk ──offers an order──> mesh ──asks for bids──> each idle Robot ──the nearest drives
#pragma once

#include <starling/sim.hpp>

#include "examples/warehouse/floor.hpp"

#include <algorithm>
#include <chrono>
#include <set>
#include <string>

namespace warehouse {

using namespace std::chrono_literals;

inline constexpr std::chrono::nanoseconds step_time = 100ms;
inline constexpr std::chrono::nanoseconds opening_time = 5s;  // of the first order

// The robots as machines. They outlast a crash of their node, and stay where they were.
struct Fleet {
    std::vector<Cell> positions;
    std::size_t steps = 0;
    std::set<std::string> delivered{};  // the keys of the orders
};

class Robot : public starling::Agent {
public:
    Robot(const Floor* floor, Fleet* fleet, std::size_t number, bool bids)
        : floor_(*floor), fleet_(*fleet), number_(number), bids_(bids) {}

    void on_start(starling::Ctx& c) override {
        starling::ServeOptions worker{.skills = {"carry"},
                                      .agent = "robot-" + std::to_string(number_)};
        // The node asks only while this robot's one slot is free.
        if (bids_) {
            worker.bidder = [this](const starling::BidRequest& order) {
                const std::size_t steps = floor_.distance(position(), cell_of(order.payload[0]));
                return starling::Bid{.cost = static_cast<double>(steps)};
            };
        }
        c.serve(worker);
    }

    void on_task(starling::Ctx& c, const starling::Assignment& order) override {
        order_ = order;
        visited_ = 0;
        drive(c);
    }

    // The order went to another robot. Ending it frees the slot.
    void on_stop(starling::Ctx& c, const starling::Award& award, starling::TaskStop) override {
        if (award.task != order_.award.task || award.epoch != order_.award.epoch) return;
        c.cancel_timer(next_step_);
        c.fail(award, "stopped");
    }

private:
    static Cell cell_of(const starling::Value& cell) {
        return static_cast<Cell>(*cell.as<std::int64_t>());
    }

    Cell& position() { return fleet_.positions[number_]; }

    void drive(starling::Ctx& c) {
        const auto& stops = *order_.payload.as<starling::Value::List>();
        while (visited_ < stops.size() && position() == cell_of(stops[visited_])) ++visited_;
        if (visited_ == stops.size()) {
            fleet_.delivered.insert(order_.key);
            return c.finish(order_.award, "delivered");
        }
        next_step_ = c.after(step_time, [this, &c, stop = cell_of(stops[visited_])] {
            position() = floor_.step(position(), stop);
            ++fleet_.steps;
            drive(c);
        });
    }

    const Floor& floor_;
    Fleet& fleet_;
    std::size_t number_;
    bool bids_;
    starling::Assignment order_{};
    std::size_t visited_ = 0;  // stops of the order
    starling::TimerId next_step_ = 0;
};

// Offers the orders at a steady rate. The key makes it safe to offer one again.
class Desk : public starling::Agent {
public:
    Desk(const Floor* floor, std::chrono::nanoseconds interval)
        : floor_(*floor), interval_(interval) {}

    void on_start(starling::Ctx& c) override {
        auto due = opening_time;
        for (std::size_t order = 0; order < floor_.orders.size(); ++order, due += interval_) {
            c.after(due, [this, &c, order] { offer(c, order); });
        }
    }

private:
    void offer(starling::Ctx& c, std::size_t order) {
        const Order& stops = floor_.orders[order];
        c.offer({.skill = "carry",
                 .payload = starling::Value::List(stops.begin(), stops.end()),
                 .key = "order-" + std::to_string(order)},
                [this, &c, order](const starling::Result<starling::TaskInfo>& stored) {
                    if (!stored) c.after(1s, [this, &c, order] { offer(c, order); });
                });
    }

    const Floor& floor_;
    std::chrono::nanoseconds interval_;
};

struct Shift {
    bool bids = true;          // otherwise the mesh assigns orders by load alone
    std::uint32_t nodes = 10;  // the robots are spread over them
    std::size_t load = 50;     // the percentage of the fleet that the orders keep loaded
    bool crash = false;  // a tenth of the nodes are down during the middle third of the orders
    std::uint64_t seed = 1;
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
    Fleet fleet{floor.starts};
    starling::sim::World world(scenario);
    world.spawn_on<Desk>(0, &floor, interval);
    for (std::uint32_t robot = 0; robot < floor.starts.size(); ++robot) {
        world.spawn_on<Robot>(robot, &floor, &fleet, robot, shift.bids);
    }
    return world.run().and_then(
        [&](const starling::sim::Report& report) -> starling::Result<Fleet> {
            if (report.ok() && (report.faults > 0) == shift.crash) return fleet;
            return tl::unexpected(
                starling::Error{starling::ErrorCode::failed, "failed", report.text(), ""});
        });
}

}  // namespace warehouse
