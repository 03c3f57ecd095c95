// starling/sim_catch2.hpp: a test as docs/guides/simulation.md shows it.
#include <starling/sim_catch2.hpp>

#include <catch2/catch.hpp>

struct Visitor : starling::Agent {
    void on_start(starling::Ctx& c) override { c.put("visitor", c.node()); }
};

STARLING_SIM_TEST("every visitor is seen", seeds(1)) {
    world.spawn<Visitor>(1);
    world.eventually("seen", std::chrono::seconds(5),
                     [](const auto& view) { return view.keys(1, "visitor").size() == 1; });
}

static const starling::sim::Exploration short_runs{
    .scenario = {.nodes = 2, .duration = std::chrono::seconds(10)}, .seeds = 2};

STARLING_SIM_TEST("an empty mesh breaks no rule", short_runs) {
    world.always("time passes", [](const auto& view) { return view.nodes() == 2; });
}
