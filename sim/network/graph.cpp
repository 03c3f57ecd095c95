#include "sim/network/graph.hpp"

#include <algorithm>
#include <numeric>
#include <span>

namespace starling::sim {
namespace {

constexpr std::int64_t square_side = 1'000'000;
constexpr std::uint64_t graph_stream = 0x67726170ULL << 32U;
constexpr int places_tried = 1000;

// The least number whose square is at least `square`.
std::int64_t ceiling_root(std::int64_t square) {
    std::int64_t low = 0;
    for (std::int64_t high = 2 * square_side; low < high;) {
        const std::int64_t middle = (low + high) / 2;
        if (middle * middle >= square) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

}  // namespace

bool GraphModel::uses(std::string_view field) const {
    if (field == "columns") return shape == GraphShape::grid;
    if (field == "gateways") return shape == GraphShape::sites;
    if (field == "range" || field == "speed") return shape == GraphShape::radios;
    if (field == "degree") return shape == GraphShape::random;
    return shape != GraphShape::full;
}

Graph::Graph(const GraphModel& model, std::uint32_t hosts, std::uint64_t seed)
    : model_(model), hosts_(hosts), rng_(seed, graph_stream), links_(std::size_t{hosts} * hosts) {
    if (model_.columns == 0) model_.columns = static_cast<std::uint32_t>(ceiling_root(hosts));
    for (std::uint32_t high = 1; high < hosts; ++high) {
        for (std::uint32_t low = 0; low < high; ++low) set_link(low, high, is_in_shape(low, high));
    }
    if (model.shape == GraphShape::random) draw_links();
    if (model.shape == GraphShape::radios) place_radios();
}

bool Graph::is_in_shape(std::uint32_t low, std::uint32_t high) const {
    const std::uint32_t half = (hosts_ + 1) / 2;
    switch (model_.shape) {
        case GraphShape::full:
            return true;
        case GraphShape::star:
            return low == 0;
        case GraphShape::line:
            return high == low + 1;
        case GraphShape::ring:
            return high == low + 1 || high - low + 1 == hosts_;
        case GraphShape::grid:
            return high == low + model_.columns || (high == low + 1 && high % model_.columns != 0);
        case GraphShape::sites:
            if ((low < half) == (high < half)) return true;
            return low < model_.gateways && high - half < model_.gateways;
        case GraphShape::radios:
        case GraphShape::random:
            break;
    }
    return false;
}

void Graph::draw_links() {
    std::vector<std::uint32_t> order(hosts_);
    std::iota(order.begin(), order.end(), 0U);
    rng_.shuffle(std::span(order));
    for (std::uint32_t each = 1; each < hosts_; ++each) {  // I1
        set_link(order[each], order[rng_.below(each)], true);
    }
    const std::uint32_t wanted = hosts_ * std::min(model_.degree, hosts_ - 1) / 2;
    for (std::uint32_t count = hosts_ - 1; count < wanted;) {
        const auto a = static_cast<std::uint32_t>(rng_.below(hosts_));
        const auto b = static_cast<std::uint32_t>(rng_.below(hosts_));
        if (has_link(a, b)) continue;
        set_link(a, b, true);
        ++count;
    }
}

// Each stands within the range of an earlier one (I1). If chance finds no such place, it stands
// where the one before it does.
void Graph::place_radios() {
    for (std::uint32_t host = 0; host < hosts_; ++host) {
        radios_.push_back({{}, any_point()});
        const auto is_linked = [&] {
            for (std::uint32_t other = 0; other < host; ++other) {
                if (has_link(host, other)) return true;
            }
            return host == 0;
        };
        put(host, any_point());
        for (int tries = 1; !is_linked(); ++tries) {
            put(host, tries < places_tried ? any_point() : radios_[host - 1].at);
        }
    }
}

Graph::Point Graph::any_point() {
    const auto x = static_cast<std::int64_t>(rng_.below(square_side + 1));
    return {x, static_cast<std::int64_t>(rng_.below(square_side + 1))};
}

bool Graph::put(std::uint32_t host, Point at) {
    radios_[host].at = at;
    const std::int64_t range = model_.range;
    bool has_lost = false;
    for (std::uint32_t other = 0; other < radios_.size(); ++other) {
        const std::int64_t x = radios_[other].at.x - at.x;
        const std::int64_t y = radios_[other].at.y - at.y;
        const bool is_near = x * x + y * y <= range * range;
        has_lost = has_lost || (!is_near && has_link(host, other));
        set_link(host, other, is_near);
    }
    return has_lost;
}

bool Graph::step() {
    const std::vector<bool> before = links_;
    const std::int64_t stride = radio_step * std::int64_t{model_.speed} / std::chrono::seconds{1};
    for (std::uint32_t host = 0; host < radios_.size(); ++host) {
        const auto [at, goal] = radios_[host];
        const Point way{goal.x - at.x, goal.y - at.y};
        const std::int64_t length = ceiling_root(way.x * way.x + way.y * way.y);
        const bool arrives = length <= stride;
        const Point next =
            arrives ? goal : Point{at.x + way.x * stride / length, at.y + way.y * stride / length};
        const bool splits = put(host, next) && std::ranges::max(hops_from(host)) == UINT32_MAX;
        if (splits) put(host, at);  // I1
        if (splits || arrives) radios_[host].goal = any_point();
    }
    return links_ != before;
}

std::uint32_t Graph::hops_across() const {
    return std::min(2 * std::ranges::max(hops_from(0)), hosts_ - 1);
}

void Graph::set_link(std::uint32_t a, std::uint32_t b, bool is_up) {
    links_[std::size_t{a} * hosts_ + b] = is_up;
    links_[std::size_t{b} * hosts_ + a] = is_up;
}

std::vector<std::uint32_t> Graph::hops_from(std::uint32_t host) const {
    std::vector<std::uint32_t> hops(hosts_, UINT32_MAX);
    hops[host] = 0;
    std::vector<std::uint32_t> reached{host};
    for (std::size_t next = 0; next < reached.size(); ++next) {
        for (std::uint32_t other = 0; other < hosts_; ++other) {
            if (hops[other] != UINT32_MAX || !has_link(reached[next], other)) continue;
            hops[other] = hops[reached[next]] + 1;
            reached.push_back(other);
        }
    }
    return hops;
}

std::vector<std::uint32_t> components_of(
    std::uint32_t hosts, const std::function<bool(std::uint32_t, std::uint32_t)>& has_link) {
    std::vector<std::uint32_t> lowest(hosts, UINT32_MAX);
    for (std::uint32_t first = 0; first < hosts; ++first) {
        if (lowest[first] != UINT32_MAX) continue;
        lowest[first] = first;
        std::vector<std::uint32_t> reached{first};
        for (std::size_t next = 0; next < reached.size(); ++next) {
            for (std::uint32_t other = first + 1; other < hosts; ++other) {
                if (lowest[other] != UINT32_MAX || !has_link(reached[next], other)) continue;
                lowest[other] = first;
                reached.push_back(other);
            }
        }
    }
    return lowest;
}

}  // namespace starling::sim
