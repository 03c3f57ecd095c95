// Simulates an agent of its own with the installed headers and libraries alone.
#include <starling/sim_sweep.hpp>

#include <iostream>

namespace {

struct Greeter : starling::Agent {
    void on_start(starling::Ctx& c) override { c.put("greeting", "hello"); }
};

}  // namespace

int main() {
    starling::sim::World world;
    world.spawn<Greeter>(1);
    world.eventually("greeted", std::chrono::seconds(10), [](const starling::sim::View& view) {
        return view.value(1, "greeting") == starling::Value("hello");
    });
    const auto figures = [](starling::sim::World& other) {
        other.latency("trip");
        other.figure("nodes", [](const starling::sim::View& view) { return view.nodes(); });
    };
    if (!starling::sim::write_report(figures, {.nodes = 2}, "report.html")) return 1;
    const auto flapping = [](starling::sim::World& other, const starling::Value& is_cut) {
        other.every(std::chrono::seconds(1), [is_cut](const auto&, starling::sim::Links& links) {
            is_cut == starling::Value(true) ? links.cut(0, 1) : links.heal(0, 1);
            links.narrow(1, 2, 1'000'000);
        });
    };
    const auto swept =
        starling::sim::sweep(flapping, {.parameter = "cut", .values = {false, true}, .seeds = 1});
    if (!swept || !swept->ok() || !swept->csv().starts_with("cut,seed,")) return 1;
    if (swept->runs.back().report.figures.bytes == 0 || !swept->write("cut.csv")) return 1;
    const auto report = world.run();
    std::cout << (report ? report->text() : report.error().message);
    return report && report->ok() ? 0 : 1;
}
