#include "examples/warehouse/floor.hpp"

#include <starling/agent.hpp>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <fstream>
#include <sstream>

namespace warehouse {
namespace {

constexpr std::size_t unreachable = SIZE_MAX;

std::string unzipped(const std::filesystem::path& file) {
    std::string command = "gzip -dc < '";
    for (const char letter : file.string()) {
        command += letter == '\'' ? std::string("'\\''") : std::string(1, letter);
    }
    std::string text;
    std::FILE* pipe = ::popen((command + "'").c_str(), "r");  // NOLINT(cert-env33-c)
    if (pipe == nullptr) return text;
    std::array<char, 4096> buffer{};
    while (const std::size_t size = std::fread(buffer.data(), 1, buffer.size(), pipe)) {
        text.append(buffer.data(), size);
    }
    return ::pclose(pipe) == 0 ? text : "";
}

// After comments and a count, each line is a list of cells with commas between them.
std::vector<Order> lines_of(const std::filesystem::path& file) {
    std::vector<Order> lines;
    std::ifstream in(file);
    for (std::string line; std::getline(in, line);) {
        std::replace(line.begin(), line.end(), ',', ' ');
        std::istringstream numbers(line);
        Order cells;
        for (Cell cell = 0; numbers >> cell;) cells.push_back(cell);
        if (!cells.empty()) lines.push_back(cells);
    }
    if (!lines.empty()) lines.erase(lines.begin());
    return lines;
}

}  // namespace

std::optional<Floor> Floor::load(const std::filesystem::path& folder, std::size_t robots) {
    Floor floor;
    floor.name = robots == 40 ? "maze-32-32-2" : "random-64-64-10";
    const std::string problem = robots == 40 ? "maze-example_40" : "random-example_400";
    for (const Order& line : lines_of(folder / (problem + ".agents"))) {
        floor.starts.push_back(line.front());
    }
    floor.orders = lines_of(folder / (problem + ".tasks"));
    if (floor.starts.size() != robots || floor.orders.empty()) return std::nullopt;
    std::istringstream map(unzipped(folder / (floor.name + ".map.gz")));
    for (std::string word; map >> word && word != "map";) {
        if (word == "width") map >> floor.width_;
    }
    for (std::string row; map >> row;) floor.cells_ += row;
    if (floor.width_ == 0 || !floor.is_connected()) return std::nullopt;
    return floor;
}

Floor Floor::generate(std::size_t robots) {
    Floor floor;
    floor.name = "generated";
    floor.width_ = robots <= 40 ? 25 : 61;
    std::vector<Cell> aisles;
    for (Cell cell = 0; cell < floor.width_ * floor.width_; ++cell) {
        const bool is_shelf = cell / floor.width_ % 3 != 0 && cell % floor.width_ % 6 != 0;
        floor.cells_ += is_shelf ? '@' : '.';
        if (!is_shelf) aisles.push_back(cell);
    }
    starling::Random random(1);
    const auto anywhere = [&] { return aisles[random.below(aisles.size())]; };
    while (floor.starts.size() < robots) floor.starts.push_back(anywhere());
    while (floor.orders.size() < 4 * robots) floor.orders.push_back({anywhere(), anywhere()});
    return floor;
}

Cell Floor::step(Cell from, Cell to) const {
    for (const Cell next : neighbours(from)) {
        if (distance(next, to) < distance(from, to)) return next;
    }
    return from;
}

bool Floor::allows(const Order& order) const {
    const auto is_free = [this](Cell cell) { return cell < cells_.size() && cells_[cell] == '.'; };
    return !order.empty() && std::ranges::all_of(order, is_free);
}

std::size_t Floor::length(const Order& order) const {
    std::size_t steps = 0;
    for (std::size_t i = 1; i < order.size(); ++i) steps += distance(order[i - 1], order[i]);
    return steps;
}

std::vector<Cell> Floor::neighbours(Cell cell) const {
    std::vector<Cell> near{cell - width_, cell + width_};  // above the first row it wraps around
    if (cell % width_ > 0) near.push_back(cell - 1);
    if (cell % width_ + 1 < width_) near.push_back(cell + 1);
    std::erase_if(near, [this](Cell each) { return each >= cells_.size() || cells_[each] != '.'; });
    return near;
}

// A breadth-first search, once for each target.
const std::vector<std::size_t>& Floor::distances_to(Cell target) const {
    auto& steps = distances_[target];
    if (!steps.empty()) return steps;
    steps.assign(cells_.size(), unreachable);
    steps[target] = 0;
    std::vector<Cell> queue{target};
    for (std::size_t i = 0; i < queue.size(); ++i) {
        for (const Cell next : neighbours(queue[i])) {
            if (steps[next] != unreachable) continue;
            steps[next] = steps[queue[i]] + 1;
            queue.push_back(next);
        }
    }
    return steps;
}

bool Floor::is_connected() const {
    const auto is_reachable = [this](Cell cell) {
        return cell < cells_.size() && cells_[cell] == '.' &&
               distance(cell, starts.front()) != unreachable;
    };
    return std::ranges::all_of(starts, is_reachable) &&
           std::ranges::all_of(orders, [&](const Order& order) {
               return std::ranges::all_of(order, is_reachable);
           });
}

}  // namespace warehouse
