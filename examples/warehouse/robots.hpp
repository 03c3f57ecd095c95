// Warehouse robots that bid the steps until they reach the pickup, so that each order goes to the
// robot that gets there first. No agent knows where the others are.
//
//   Desk ──offers an order──> mesh ──asks for bids──> each Robot with a free slot
//
// A robot has two slots: the order that it carries, and its next one. A busy robot can therefore
// win an order that starts near its destination. With one slot, only idle robots would bid, and in
// a busy fleet an order would go to the first robot that becomes idle, however far away.
#pragma once

#include <starling/sim.hpp>

#include "examples/warehouse/floor.hpp"

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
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
    // For each order: the time from its arrival until the desk received its result.
    std::map<std::size_t, std::chrono::nanoseconds> lead_times{};
};

enum class Dispatch {
    by_load,    // the robots do not bid
    idle_bids,  // one slot per robot
    bids,       // two slots per robot
};

class Robot : public starling::Agent {
public:
    Robot(const Floor* floor, Fleet* fleet, std::size_t number, Dispatch dispatch)
        : floor_(*floor), fleet_(*fleet), number_(number), dispatch_(dispatch) {}

    void on_start(starling::Ctx& c) override {
        starling::ServeOptions worker{.skills = {"carry"},
                                      .slots = dispatch_ == Dispatch::bids ? 2U : 1U,
                                      .agent = "robot-" + std::to_string(number_)};
        // The node asks only while this robot has a free slot.
        if (dispatch_ != Dispatch::by_load) {
            worker.bidder = [this](const starling::BidRequest& order) {
                const std::size_t steps = steps_until(cell_of(order.payload[0]));
                return starling::Bid{.cost = static_cast<double>(steps)};
            };
        }
        c.serve(worker);
    }

    void on_task(starling::Ctx& c, const starling::Assignment& order) override {
        Job& job = jobs_.emplace_back(Job{order.award, order.key});
        for (const starling::Value& stop : *order.payload.as<starling::Value::List>()) {
            job.stops.push_back(cell_of(stop));
        }
        if (jobs_.size() == 1) drive(c);
    }

    // The order went to another robot. Ending it frees the slot.
    void on_stop(starling::Ctx& c, const starling::Award& award, starling::TaskStop) override {
        const auto job = std::find_if(jobs_.begin(), jobs_.end(), [&](const Job& each) {
            return each.award.task == award.task && each.award.epoch == award.epoch;
        });
        if (job == jobs_.end()) return;
        const bool is_current = job == jobs_.begin();
        jobs_.erase(job);
        c.fail(award, "stopped");
        if (!is_current) return;
        c.cancel_timer(next_step_);
        drive(c);
    }

private:
    struct Job {
        starling::Award award;
        std::string key;
        std::deque<Cell> stops{};  // that the robot has not reached yet
    };

    static Cell cell_of(const starling::Value& cell) {
        return static_cast<Cell>(*cell.as<std::int64_t>());
    }

    Cell& position() { return fleet_.positions[number_]; }

    // The robot first finishes the orders that it has.
    std::size_t steps_until(Cell pickup) {
        Order route{position()};
        for (const Job& job : jobs_) route.insert(route.end(), job.stops.begin(), job.stops.end());
        route.push_back(pickup);
        return floor_.length(route);
    }

    void drive(starling::Ctx& c) {
        while (!jobs_.empty() && jobs_.front().stops.front() == position()) {
            Job& job = jobs_.front();
            job.stops.pop_front();
            if (!job.stops.empty()) continue;
            fleet_.delivered.insert(job.key);
            c.finish(job.award, "delivered");
            jobs_.pop_front();
        }
        if (jobs_.empty()) return;
        next_step_ = c.after(step_time, [this, &c] {
            position() = floor_.step(position(), jobs_.front().stops.front());
            ++fleet_.steps;
            drive(c);
        });
    }

    const Floor& floor_;
    Fleet& fleet_;
    std::size_t number_;
    Dispatch dispatch_;
    std::deque<Job> jobs_;  // the current order first
    starling::TimerId next_step_ = 0;
};

// Offers the orders at a steady rate. The key makes it safe to offer one again.
class Desk : public starling::Agent {
public:
    Desk(const Floor* floor, Fleet* fleet, std::chrono::nanoseconds interval)
        : floor_(*floor), fleet_(*fleet), interval_(interval) {}

    void on_start(starling::Ctx& c) override {
        auto due = opening_time;
        for (std::size_t order = 0; order < floor_.orders.size(); ++order, due += interval_) {
            c.after(due, [this, &c, order] { offer(c, order, c.now()); });
        }
    }

private:
    void offer(starling::Ctx& c, std::size_t order, std::chrono::nanoseconds arrived) {
        const Order& stops = floor_.orders[order];
        c.offer(
            {.skill = "carry",
             .payload = starling::Value::List(stops.begin(), stops.end()),
             .key = "order-" + std::to_string(order)},
            [=, this, &c](const starling::Result<starling::TaskInfo>& stored) {
                if (!stored) c.after(1s, [=, this, &c] { offer(c, order, arrived); });
            },
            [=, this, &c](const starling::Result<starling::TaskInfo>& ended) {
                if (ended) fleet_.lead_times.emplace(order, c.now() - arrived);
            });
    }

    const Floor& floor_;
    Fleet& fleet_;
    std::chrono::nanoseconds interval_;
};

struct Shift {
    Dispatch dispatch = Dispatch::bids;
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
    world.spawn_on<Desk>(0, &floor, &fleet, interval);
    for (std::uint32_t robot = 0; robot < floor.starts.size(); ++robot) {
        world.spawn_on<Robot>(robot, &floor, &fleet, robot, shift.dispatch);
    }
    return world.run().and_then(
        [&](const starling::sim::Report& report) -> starling::Result<Fleet> {
            if (report.ok() && (report.faults > 0) == shift.crash) return fleet;
            return tl::unexpected(
                starling::Error{starling::ErrorCode::failed, "failed", report.text(), ""});
        });
}

}  // namespace warehouse
