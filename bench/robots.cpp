// What bidding is worth: the total travel of the robots of examples/warehouse.
//
//     robots 40|400 [FOLDER]     FOLDER has the problems of the League of Robot Runners;
//                                without it, the map is generated
//
// The same orders arrive at the same times under each dispatcher:
//
//   central  knows every position and order, has no latency and never fails. Whenever an order
//            arrives or a robot becomes idle, it pairs the nearest idle robot and waiting order.
//   load     Starling without bids.
//   bids     Starling; each robot bids its distance. With `crash`, a tenth of the nodes are down
//            for the middle third of the orders, and the orders of their robots start again.
//
// Each line is one run. `steps` is the total travel. `extra_steps` is the part beyond the length
// of the orders, which is all that a dispatcher can influence. `load` is the percentage of the
// fleet that the orders keep loaded. The figures are the same on every machine. The exit code is 1
// if an order is lost, or if 40 bidding robots at half load drive 5 % more than the central ones.
#include "examples/warehouse/robots.hpp"

#include <iomanip>
#include <iostream>
#include <list>
#include <numeric>

namespace {

using namespace warehouse;
using Time = std::chrono::nanoseconds;

constexpr std::size_t half_load = 50;

class Central {
public:
    explicit Central(const Floor& floor)
        : floor_(floor), positions_(floor.starts), idle_(floor.starts.size()) {
        std::iota(idle_.begin(), idle_.end(), 0);
    }

    std::size_t steps(Time interval) {
        Time arrival{};
        for (auto next = floor_.orders.begin(); next != floor_.orders.end() || !waiting_.empty();) {
            const bool arrives =
                next != floor_.orders.end() && (busy_.empty() || arrival < busy_.begin()->first);
            const Time now = arrives ? arrival : busy_.begin()->first;
            if (arrives) {
                waiting_.push_back(*next++);
                arrival += interval;
            }
            for (; !busy_.empty() && busy_.begin()->first <= now; busy_.erase(busy_.begin())) {
                idle_.push_back(busy_.begin()->second);
            }
            while (!idle_.empty() && !waiting_.empty()) assign_nearest(now);
        }
        return steps_;
    }

private:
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
        const std::size_t trip = gap(robot, order) + floor_.length(*order);
        steps_ += trip;
        positions_[*robot] = order->back();
        busy_.emplace(now + step_time * static_cast<std::int64_t>(trip), *robot);
        idle_.erase(robot);
        waiting_.erase(order);
    }

    const Floor& floor_;
    std::vector<Cell> positions_;  // of a busy robot: where it will be idle
    std::list<std::size_t> idle_;
    std::multimap<Time, std::size_t> busy_;
    std::list<Order> waiting_;
    std::size_t steps_ = 0;
};

void print(const Floor& floor, const char* dispatcher, const Shift& shift, std::size_t steps,
           std::size_t central) {
    std::size_t loaded = 0;
    for (const Order& order : floor.orders) loaded += floor.length(order);
    std::cout << std::boolalpha << std::fixed << std::setprecision(3) << R"({"map": ")"
              << floor.name << R"(", "robots": )" << floor.starts.size() << R"(, "load": )"
              << shift.load << R"(, "dispatcher": ")" << dispatcher << R"(", "crash": )"
              << shift.crash << R"(, "seed": )" << shift.seed << R"(, "steps": )" << steps
              << R"(, "extra_steps": )" << steps - loaded << R"(, "to_central": )"
              << static_cast<double>(steps) / static_cast<double>(central) << "}\n"
              << std::flush;
}

// Whether every order was delivered, and the goal was met where it applies.
bool measure(const Floor& floor, const Shift& shift, std::size_t central) {
    const auto fleet = simulate(floor, shift);
    if (!fleet || fleet->delivered.size() != floor.orders.size()) {
        std::cerr << (fleet ? "some orders were not delivered" : fleet.error().message) << '\n';
        return false;
    }
    print(floor, shift.bids ? "bids" : "load", shift, fleet->steps, central);
    const bool has_goal = shift.bids && shift.load == half_load && floor.starts.size() == 40;
    return !has_goal || fleet->steps * 100 <= central * 105;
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
    for (const std::size_t load : is_small ? std::vector<std::size_t>{half_load, 75, 100}
                                           : std::vector<std::size_t>{half_load}) {
        const Shift shift{.nodes = is_small ? 10U : 20U, .load = load};
        const std::size_t central = Central(*floor).steps(interval_of(*floor, load));
        print(*floor, "central", shift, central, central);
        std::vector<Shift> runs{{false, shift.nodes, load}, shift};
        const std::uint64_t crashes = is_small && load == half_load ? shift.nodes - 1 : 1;
        for (std::uint64_t seed = 1; seed <= crashes; ++seed) {  // each seed crashes other nodes
            runs.push_back({true, shift.nodes, load, true, seed});
        }
        for (const Shift& run : runs) is_good = measure(*floor, run, central) && is_good;
    }
    return is_good ? 0 : 1;
}
