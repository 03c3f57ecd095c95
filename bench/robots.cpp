// Measures the benefit of bidding: the total travel of the robots of examples/warehouse.
//
//     robots 40|400 [FOLDER]     FOLDER has the problems of the League of Robot Runners;
//                                without it, the map is generated
//
// The same orders arrive at the same times under each dispatcher:
//
//   central    knows every position and order, has no latency and never fails. Whenever an order
//              arrives or a robot becomes idle, it pairs the nearest idle robot and waiting order.
//   planner    is central too, but may give a busy robot its next order. It gives each order to the
//              robot that reaches the pickup first, which is the rule of `bids`.
//   load       Starling without bids.
//   idle_bids  Starling; each idle robot bids its distance.
//   joint      The same with joint auctions, which gather orders for 50 ms.
//   bids       Starling; each robot without a next order bids its steps until the pickup.
//
// With `crash`, a tenth of the nodes are down for the middle third of the orders. Their robots
// stand still, and other robots start their orders again. The central dispatcher loses the same
// robots; `to_central_without_crash` compares with one that loses none. The planner never
// loses a robot.
//
// With 40 robots, `idle_bids` and `joint` also run with a node for each robot: at full load, and in
// bursts of 40 orders that arrive at once. A burst counts only the steps to the pickups, and
// compares them with the best assignment. `joint` may take 3 % more steps than the central
// dispatcher, and 2 % more than the best assignment.
//
// Each line is one run. `steps` is the total travel, and `order_steps` is the length of the orders,
// which no dispatcher can shorten. `load` is the percentage of the fleet that the orders keep
// loaded. `lead_time_to_central` compares the mean time from the arrival of an order to its
// delivery, which shows whether less travel was bought with waiting. The figures are the same on
// every machine. The exit code is 1 if an order is lost, or if 40 robots drive over 5 % more with
// `bids` than with the central dispatcher below full load. At full load both slots of every robot
// can be taken. The oldest order then gets the first free slot, and the result depends on the map.
#include "examples/warehouse/shift.hpp"

#include <algorithm>
#include <array>
#include <iomanip>
#include <iostream>
#include <list>
#include <map>
#include <vector>

namespace {

using warehouse::Cell;
using warehouse::Dispatch;
using warehouse::Floor;
using warehouse::interval_of;
using warehouse::opening_time;
using warehouse::Order;
using warehouse::Outage;
using warehouse::outage_of;
using warehouse::Shift;
using warehouse::simulate;
using warehouse::step_time;
using namespace std::chrono_literals;
using Time = std::chrono::nanoseconds;

constexpr std::size_t half_load = 50;
constexpr std::array names{"load", "idle_bids", "bids", "joint"};

struct Totals {
    std::size_t steps = 0;
    Time lead_time{};  // of all orders together
};

class Central {
public:
    Central(const Floor& floor, const Shift& shift)
        : floor_(floor),
          nodes_(shift.nodes),
          outage_(outage_of(floor, shift)),
          positions_(floor.starts) {
        for (std::size_t robot = 0; robot < positions_.size(); ++robot) idle_.push_back(robot);
        const Time interval = interval_of(floor, shift.load);
        Time due = opening_time;
        for (const Order& order : floor.orders) {
            arriving_.emplace(due, order);
            totals_.lead_time -= due;
            due += interval;
        }
    }

    Totals run() {
        while (!arriving_.empty() || !waiting_.empty()) {
            const Time now = std::min(first_of(arriving_), first_of(busy_));
            take_due(arriving_, now, waiting_);
            take_due(busy_, now, idle_);
            idle_.remove_if([&](std::size_t robot) {
                const bool is_down = crashes(robot) && now >= outage_.from && now < outage_.until;
                if (is_down) busy_.emplace(outage_.until, robot);
                return is_down;
            });
            while (!idle_.empty() && !waiting_.empty()) assign_nearest(now);
        }
        return totals_;
    }

private:
    template <class T>
    static Time first_of(const std::multimap<Time, T>& due) {
        return due.empty() ? Time::max() : due.begin()->first;
    }

    template <class T>
    static void take_due(std::multimap<Time, T>& due, Time now, std::list<T>& into) {
        for (; first_of(due) <= now; due.erase(due.begin())) into.push_back(due.begin()->second);
    }

    [[nodiscard]] bool crashes(std::size_t robot) const {
        return outage_.nodes.contains(robot % nodes_);
    }

    void assign_nearest(Time now) {
        auto robot = idle_.begin();
        auto order = waiting_.begin();
        const auto gap = [this](auto each, auto to) {
            return floor_.distance(positions_[*each], to->front());
        };
        for (auto to = waiting_.begin(); to != waiting_.end(); ++to) {
            for (auto each = idle_.begin(); each != idle_.end(); ++each) {
                if (gap(each, to) >= gap(robot, order)) continue;
                robot = each;
                order = to;
            }
        }
        drive(*robot, *order, now);
        idle_.erase(robot);
        waiting_.erase(order);
    }

    void drive(std::size_t robot, const Order& order, Time now) {
        const Time stops_at = crashes(robot) && now < outage_.from ? outage_.from : Time::max();
        for (const Cell stop : order) {
            for (; positions_[robot] != stop; now += step_time, ++totals_.steps) {
                if (now + step_time > stops_at) {
                    arriving_.emplace(outage_.from, order);
                    busy_.emplace(outage_.until, robot);
                    return;
                }
                positions_[robot] = floor_.step(positions_[robot], stop);
            }
        }
        busy_.emplace(now, robot);
        totals_.lead_time += now;
    }

    const Floor& floor_;
    std::size_t nodes_;
    Outage outage_;
    std::vector<Cell> positions_;  // of a busy robot: where it will be idle
    std::list<std::size_t> idle_;
    std::multimap<Time, std::size_t> busy_;
    std::multimap<Time, Order> arriving_;
    std::list<Order> waiting_;
    Totals totals_;
};

std::size_t planner_steps(const Floor& floor, std::size_t load) {
    struct Plan {
        Cell end = 0;
        Time has_slot{};  // when the robot starts its last order
        Time is_idle{};
    };

    std::vector<Plan> plans;
    for (const Cell start : floor.starts) plans.push_back({start});
    const auto time_of = [](std::size_t steps) {
        return step_time * static_cast<Time::rep>(steps);
    };
    const Time interval = interval_of(floor, load);
    Time due = opening_time;
    std::size_t steps = 0;
    for (const Order& order : floor.orders) {
        const Time now = std::max(due, std::ranges::min(plans, {}, &Plan::has_slot).has_slot);
        Plan& best = *std::ranges::min_element(plans, {}, [&](const Plan& plan) {
            const Time drive = time_of(floor.distance(plan.end, order.front()));
            return plan.has_slot > now ? Time::max() : std::max(now, plan.is_idle) + drive;
        });
        const std::size_t trip = floor.distance(best.end, order.front()) + floor.length(order);
        const Time start = std::max(now, best.is_idle);
        best = {order.back(), start, start + time_of(trip)};
        steps += trip;
        due += interval;
    }
    return steps;
}

double ratio(std::size_t steps, std::size_t to) {
    return static_cast<double>(steps) / static_cast<double>(to);
}

// Whether every order was delivered, and the goal was met where it applies.
bool measure(const Floor& floor, const Shift& shift) {
    const auto fleet = simulate(floor, shift);
    if (!fleet || fleet->lead_times.size() != floor.orders.size()) {
        std::cerr << (fleet ? "some orders were not delivered" : fleet.error().message) << '\n';
        return false;
    }
    const auto [central, central_lead_time] = Central(floor, shift).run();
    const std::size_t unharmed = Central(floor, {.load = shift.load}).run().steps;
    Time lead_time{};
    for (const auto& [order, time] : fleet->lead_times) lead_time += time;
    std::size_t loaded = 0;
    for (const Order& order : floor.orders) loaded += floor.length(order);
    std::cout << std::boolalpha << std::fixed << std::setprecision(3) << R"({"map": ")"
              << floor.name << R"(", "robots": )" << floor.starts.size() << R"(, "nodes": )"
              << shift.nodes << R"(, "load": )" << shift.load << R"(, "dispatcher": ")"
              << names.at(static_cast<std::size_t>(shift.dispatch)) << R"(", "crash": )"
              << shift.crash << R"(, "seed": )" << shift.seed << R"(, "order_steps": )" << loaded
              << R"(, "steps": )" << fleet->steps << R"(, "central_steps": )" << central
              << R"(, "to_central": )" << ratio(fleet->steps, central)
              << R"(, "to_central_without_crash": )" << ratio(fleet->steps, unharmed)
              << R"(, "to_planner": )" << ratio(fleet->steps, planner_steps(floor, shift.load))
              << R"(, "lead_time_to_central": )"
              << std::chrono::duration<double>(lead_time) / central_lead_time << "}\n"
              << std::flush;
    if (shift.dispatch == Dispatch::joint) return fleet->steps * 100 <= central * 103;
    const bool has_goal =
        shift.dispatch == Dispatch::bids && shift.load < 100 && floor.starts.size() == 40;
    return !has_goal || fleet->steps * 100 <= central * 105;
}

// The fewest steps to the pickups with one order for each robot. This shares no code with the
// nodes: it passes orders around cycles of robots while that saves steps (Klein, 1967).
std::size_t best_approach(const Floor& floor) {
    const std::size_t size = floor.starts.size();
    std::vector<Order> orders = floor.orders;
    const auto way = [&](std::size_t robot, std::size_t holder) {
        return static_cast<std::int64_t>(floor.distance(floor.starts[robot], orders[holder][0]));
    };
    while (true) {
        std::vector<std::int64_t> change(size);
        std::vector<std::size_t> taker(size);
        std::size_t last = size;
        for (std::size_t pass = 0; pass <= size; ++pass) {
            last = size;
            for (std::size_t pair = 0; pair < size * size; ++pair) {
                const std::size_t robot = pair / size;
                const std::size_t holder = pair % size;
                const auto changed = change[robot] + way(robot, holder) - way(holder, holder);
                if (changed >= change[holder]) continue;
                change[holder] = changed;
                taker[last = holder] = robot;
            }
        }
        if (last == size) break;
        for (std::size_t step = 0; step < size; ++step) last = taker[last];
        for (std::size_t robot = taker[last]; robot != last; robot = taker[robot])
            std::swap(orders[last], orders[robot]);
    }
    std::int64_t steps = 0;
    for (std::size_t robot = 0; robot < size; ++robot) steps += way(robot, robot);
    return static_cast<std::size_t>(steps);
}

// Each burst starts with the robots at their first positions, and has one order for each.
bool measure_bursts(const Floor& floor, Dispatch dispatch) {
    const auto size = static_cast<std::ptrdiff_t>(floor.starts.size());
    bool is_good = true;
    for (auto first = floor.orders.begin(); floor.orders.end() - first >= size; first += size) {
        Floor burst = floor;
        burst.orders.assign(first, first + size);
        const auto fleet = simulate(
            burst,
            {.dispatch = dispatch, .nodes = static_cast<std::uint32_t>(size), .burst = true});
        if (!fleet || fleet->lead_times.size() != burst.orders.size()) {
            std::cerr << (fleet ? "some orders were not delivered" : fleet.error().message) << '\n';
            return false;
        }
        std::size_t steps = fleet->steps;
        for (const Order& order : burst.orders) steps -= floor.length(order);
        const std::size_t best = best_approach(burst);
        std::cout << R"({"map": ")" << floor.name << R"(", "nodes": )" << size << R"(, "burst": )"
                  << size << R"(, "dispatcher": ")" << names.at(static_cast<std::size_t>(dispatch))
                  << R"(", "steps": )" << steps << R"(, "best_steps": )" << best
                  << R"(, "to_best": )" << ratio(steps, best) << "}\n"
                  << std::flush;
        is_good = is_good && (dispatch != Dispatch::joint || steps * 100 <= best * 102);
    }
    return is_good;
}

}  // namespace

int main(int count, char** words) {
    const std::string size = count > 1 ? words[1] : "";
    const bool is_small = size == "40";
    const std::size_t robots = is_small ? 40 : 400;
    const auto floor = count > 2 ? Floor::load(words[2], robots) : Floor::generate(robots);
    if ((!is_small && size != "400") || !floor) {
        std::cerr << "usage: robots 40|400 [FOLDER]; see examples/warehouse/floor.hpp for FOLDER\n";
        return 2;
    }
    bool is_good = true;
    for (const Dispatch dispatch : {Dispatch::joint, Dispatch::idle_bids}) {
        if (!is_small) break;
        is_good = measure(*floor, {dispatch, 40, 100}) && is_good;
        is_good = measure_bursts(*floor, dispatch) && is_good;
    }
    for (const std::size_t load : is_small ? std::vector<std::size_t>{half_load, 75, 100}
                                           : std::vector<std::size_t>{half_load}) {
        const Shift shift{.nodes = is_small ? 10U : 20U, .load = load};
        std::vector<Shift> runs{{Dispatch::by_load, shift.nodes, load},
                                {Dispatch::idle_bids, shift.nodes, load},
                                shift};
        const std::uint64_t crashes = is_small && load == half_load ? shift.nodes - 1 : 1;
        for (std::uint64_t seed = 1; seed <= crashes; ++seed) {  // each seed crashes other nodes
            runs.push_back({Dispatch::bids, shift.nodes, load, true, seed});
        }
        for (const Shift& run : runs) is_good = measure(*floor, run) && is_good;
    }
    return is_good ? 0 : 1;
}
