// Forty robots carry the same orders twice: assigned by load alone, and by their bids. A node
// crashes in both runs, and the second one is written to warehouse.html.
//
//     warehouse [FOLDER]     FOLDER has the maze of the League of Robot Runners (see floor.hpp);
//                            without it, the robots drive on a generated map
#include "examples/warehouse/shift.hpp"

#include <iostream>

int main(int count, char** words) {
    using warehouse::Dispatch;
    using warehouse::Floor;
    constexpr std::size_t robots = 40;
    const auto floor = count > 1 ? Floor::load(words[1], robots) : Floor::generate(robots);
    if (!floor) {
        std::cerr << words[1] << " has no valid maze-32-32-2.map.gz, maze-example_40.agents and "
                  << "maze-example_40.tasks; run without an argument for a generated map\n";
        return 2;
    }
    std::cout << robots << " robots, " << floor->orders.size() << " orders, map " << floor->name
              << '\n';
    std::vector<std::size_t> steps;
    for (const bool bids : {false, true}) {
        const auto fleet =
            warehouse::simulate(*floor, {.dispatch = bids ? Dispatch::bids : Dispatch::by_load,
                                         .crash = true,
                                         .loading = std::chrono::milliseconds(100),
                                         .report = bids ? "warehouse.html" : ""});
        if (!fleet) {
            std::cerr << fleet.error().message << '\n';
            return 1;
        }
        std::cout << (bids ? "by bids: " : "by load: ") << fleet->steps << " steps for "
                  << fleet->lead_times.size() << " orders\n";
        if (fleet->lead_times.size() != floor->orders.size()) return 1;
        steps.push_back(fleet->steps);
    }
    return steps[1] < steps[0] ? 0 : 1;
}
