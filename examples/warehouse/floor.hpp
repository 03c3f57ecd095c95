// The floor of a warehouse: a grid with walls, the cells where the robots start, and the orders.
// It is the physical world of the example, and knows nothing about Starling.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace warehouse {

using Cell = std::size_t;         // row * width + column
using Order = std::vector<Cell>;  // the pickup, and then each cell to deliver to

inline constexpr std::chrono::nanoseconds step_time = std::chrono::milliseconds(100);

// A robot as a machine. It outlasts a crash of its node, and stays where it was.
struct Chassis {
    std::string name;
    Cell position = 0;
    std::chrono::milliseconds loading{};  // at each stop, where only one robot fits
    // With two slots, a busy robot can win an order that starts near its destination. With one, a
    // busy fleet would give each order to the first robot that becomes idle, however far away.
    std::uint32_t slots = 2;
    bool bids = true;
    std::size_t steps = 0;
};

class Floor {
public:
    // The 40-robot or 400-robot problem of the League of Robot Runners, from the Start-Kit at
    // github.com/MAPF-Competition/Start-Kit (MIT licence). `folder` has the *.agents and *.tasks
    // files and the gzipped maps. Empty if a file is missing or invalid.
    static std::optional<Floor> load(const std::filesystem::path& folder, std::size_t robots);

    // Rows of shelves, with four orders per robot.
    static Floor generate(std::size_t robots);

    // The number of steps on a shortest path. Robots do not block each other.
    [[nodiscard]] std::size_t distance(Cell from, Cell to) const { return distances_to(to)[from]; }

    // The neighbour of `from` that is nearer to `to`.
    [[nodiscard]] Cell step(Cell from, Cell to) const;

    // The steps from the pickup to the last delivery.
    [[nodiscard]] std::size_t length(const Order& order) const;

    // Whether the order has stops, and all of them are free cells.
    [[nodiscard]] bool allows(const Order& order) const;

    std::string name;
    std::vector<Cell> starts;
    std::vector<Order> orders;

private:
    [[nodiscard]] std::vector<Cell> neighbours(Cell cell) const;
    [[nodiscard]] const std::vector<std::size_t>& distances_to(Cell target) const;
    [[nodiscard]] bool is_connected() const;

    std::size_t width_ = 0;
    std::string cells_;  // '.' is free
    mutable std::map<Cell, std::vector<std::size_t>> distances_;
};

}  // namespace warehouse
