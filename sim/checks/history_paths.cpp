// History: which hosts had a path to which.
#include "sim/checks/history.hpp"

#include <algorithm>
#include <iterator>

namespace starling::sim {
namespace {

constexpr Duration stretch_every = std::chrono::seconds{1};
constexpr Duration graphs_remembered = std::chrono::minutes{5};

}  // namespace

void History::on_graph(const Graph* graph, Duration now) {
    stretches_.clear();
    graphs_[now] = graph == nullptr ? std::nullopt : std::optional(*graph);
    while (graphs_.size() > 1 && std::next(graphs_.begin())->first < now - graphs_remembered)
        graphs_.erase(graphs_.begin());
}

bool History::lacked_path(std::uint32_t a, std::uint32_t b, Interval interval) const {
    return std::ranges::any_of(stretches_of(interval),
                               [&](const Stretch* each) { return !each->has_path(a, b); });
}

bool History::was_apart(std::uint32_t host, Interval interval) const {
    for (const Stretch* each : stretches_of(interval)) {
        for (std::uint32_t other = 0; other < hosts(); ++other) {
            if (each->runs[other] && !each->has_path(host, other)) return true;
        }
    }
    return false;
}

bool History::was_rejoined(std::uint32_t host, Interval interval) const {
    const std::vector<const Stretch*> stretches = stretches_of(interval);
    for (std::uint32_t other = 0; other < hosts(); ++other) {
        bool was_away = false;
        for (const Stretch* each : stretches) {
            const bool has_path = each->has_path(host, other);
            if (was_away && has_path) return true;
            was_away = was_away || (each->runs[other] && !has_path);
        }
    }
    return false;
}

// The last one begins after the interval, so it shows the network as it is now.
std::vector<const History::Stretch*> History::stretches_of(Interval interval) const {
    std::vector<const Stretch*> all;
    if (cuts_.empty() && graphs_.empty()) return all;
    Duration from = std::max(interval.from, Duration{}) / stretch_every * stretch_every;
    for (; from <= interval.to + stretch_every; from += stretch_every) {
        auto known = stretches_.find(from);
        if (known == stretches_.end())
            known = stretches_.emplace(from, stretch_of({from, from + path_stands})).first;
        all.push_back(&known->second);
    }
    return all;
}

History::Stretch History::stretch_of(Interval interval) const {
    const std::size_t width = hosts();
    Stretch stretch{std::vector<bool>(width * width, true), {}, {}, {}};
    auto graph = graphs_.upper_bound(interval.from);
    if (graph != graphs_.begin()) --graph;
    for (; graph != graphs_.end() && graph->first <= interval.to; ++graph) {
        const std::optional<Graph>& links = graph->second;
        for (std::uint32_t pair = 0; links && pair < width * width; ++pair) {
            if (!links->has_link(pair / hosts(), pair % hosts())) stretch.links[pair] = false;
        }
    }
    for (const Spell& cut : cuts_) {
        if (!overlap(cut.interval, interval)) continue;
        for (const std::uint32_t a : cut.fault.left) {
            for (const std::uint32_t b : cut.fault.right)
                stretch.links[a * width + b] = stretch.links[b * width + a] = false;
        }
    }
    for (std::uint32_t host = 0; host < hosts(); ++host) {
        const auto covers = [&](Interval out) {
            return out.from <= interval.from && interval.to <= out.to;
        };
        const bool has_begun = hosts_[host].boot != Boot{};
        stretch.runs.push_back(has_begun && std::ranges::none_of(hosts_[host].out, covers));
        stretch.forwards.push_back(has_begun && !was_out(host, interval) &&
                                   !was_strained(host, interval));
    }
    stretch.components = components_of(hosts(), [&](std::uint32_t a, std::uint32_t b) {
        return stretch.forwards[a] && stretch.forwards[b] && stretch.links[a * width + b];
    });
    return stretch;
}

bool History::Stretch::has_path(std::uint32_t a, std::uint32_t b) const {
    const std::size_t width = runs.size();
    if (links[a * width + b] || components[a] == components[b]) return true;
    if (forwards[a] && forwards[b]) return false;
    // An end that does not forward needs a link into a component that the other end reaches too.
    std::vector<bool> reached(width);
    for (std::size_t next = 0; next < width; ++next) {
        if (forwards[next] && links[a * width + next]) reached[components[next]] = true;
    }
    for (std::size_t next = 0; next < width; ++next) {
        if (links[b * width + next] && reached[components[next]]) return true;
    }
    return false;
}

}  // namespace starling::sim
