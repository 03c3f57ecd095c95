// A warehouse robot that bids the steps until it reaches the pickup, so that each order goes to the
// robot that gets there first. The same code runs on a machine (real.cpp) and in the simulator.
//
// If an order is cancelled or reassigned, its coroutine ends where it waits. The robot then stops,
// and releases its wheels and the lock of the shelf.
#pragma once

#include <starling/co_task.hpp>

#include "examples/warehouse/floor.hpp"

#include <algorithm>
#include <list>
#include <memory>

namespace warehouse {

namespace co = starling::co;

struct Receipt {
    std::string robot;
    std::size_t steps = 0;
};

STARLING_STRUCT(Receipt, robot, steps)

inline co::Async<> robot(starling::Ctx& /*c*/, const Floor* floor, Chassis* chassis) {
    const co::Mutex wheels;
    std::list<std::weak_ptr<Order>> routes;  // the stops that are left of each accepted order

    const auto bid = [&](const starling::BidRequest& request) {
        const auto order = request.payload.to<Order>();
        if (!order || !floor->allows(*order)) return starling::Bid::decline("no such route");
        Order way{chassis->position};
        routes.remove_if([](const auto& route) { return route.expired(); });
        for (const auto& route : routes) std::ranges::copy(*route.lock(), std::back_inserter(way));
        way.push_back(order->front());
        return starling::Bid{.cost = static_cast<double>(floor->length(way))};
    };

    const auto carry = [&](co::Task&, Order order) -> co::Async<starling::Result<Receipt>> {
        const auto stops = std::make_shared<Order>(order);
        routes.push_back(stops);
        const auto turn = STARLING_AWAIT(wheels.lock());
        const std::size_t before = chassis->steps;
        for (const Cell stop : order) {
            for (; chassis->position != stop; ++chassis->steps) {
                STARLING_AWAIT(co::sleep(step_time));
                chassis->position = floor->step(chassis->position, stop);
            }
            stops->erase(stops->begin());
            if (chassis->loading.count() == 0) continue;
            const std::string shelf = "shelf/" + std::to_string(stop);
            const auto loaded = STARLING_AWAIT(co::with_lock(shelf, co::sleep(chassis->loading)));
            if (!loaded) co_return tl::unexpected(loaded.error());
        }
        co_return Receipt{chassis->name, chassis->steps - before};
    };

    starling::ServeOptions worker{{"carry"}, chassis->slots, chassis->name};
    if (chassis->bids) worker.bidder = bid;
    STARLING_AWAIT(co::serve<Order>(worker, carry));
}

}  // namespace warehouse
