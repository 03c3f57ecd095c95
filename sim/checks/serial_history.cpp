#include "sim/checks/serial_history.hpp"

#include <algorithm>
#include <utility>

namespace starling::sim {
namespace {

using SerialEdges = std::vector<std::vector<std::size_t>>;

// The first node that lies on a cycle or behind one.
std::optional<std::size_t> first_unordered(const SerialEdges& edges) {
    std::vector<std::size_t> before(edges.size());
    for (const auto& targets : edges) {
        for (const std::size_t target : targets) ++before[target];
    }
    std::vector<std::size_t> ordered;
    for (std::size_t node = 0; node < edges.size(); ++node) {
        if (before[node] == 0) ordered.push_back(node);
    }
    for (std::size_t next = 0; next < ordered.size(); ++next) {
        for (const std::size_t target : edges[ordered[next]]) {
            if (--before[target] == 0) ordered.push_back(target);
        }
    }
    const auto left = std::ranges::find_if(before, [](std::size_t count) { return count > 0; });
    return left == before.end() ? std::nullopt : std::optional<std::size_t>(left - before.begin());
}

// A chain of one further node for each end keeps the number of edges linear.
void add_real_time(SerialEdges& edges, std::span<const SerialOperation> history) {
    std::map<Duration, std::size_t> ends;
    for (const SerialOperation& each : history) ends[each.ended] = 0;
    for (auto& [time, node] : ends) {
        node = edges.size();
        edges.push_back({node + 1});
    }
    edges.emplace_back();
    for (std::size_t each = 0; each < history.size(); ++each) {
        edges[each].push_back(ends[history[each].ended]);
        const auto later = ends.lower_bound(history[each].began);
        if (later != ends.begin()) edges[std::prev(later)->second].push_back(each);
    }
}

}  // namespace

std::vector<bool> committed_in(std::span<const SerialOperation> history) {
    std::vector<bool> committed(history.size());
    for (std::size_t each = 0; each < history.size(); ++each) {
        if (history[each].end == SerialOperation::End::committed) committed[each] = true;
        for (const auto& [key, writer] : history[each].reads) committed.at(writer) = true;
    }
    return committed;
}

std::optional<std::string> anomaly_in(std::span<const SerialOperation> history) {
    const std::vector<bool> committed = committed_in(history);
    const auto named = [](std::size_t each) { return "operation " + std::to_string(each); };
    std::map<std::pair<std::size_t, std::size_t>, std::size_t> replaced_by;  // by key and writer
    for (std::size_t each = 0; each < history.size(); ++each) {
        if (!committed[each]) continue;
        if (history[each].end == SerialOperation::End::refused) {
            return named(each) + " was refused, but its value was read";
        }
        for (const std::size_t key : history[each].writes) {
            const auto [first, is_new] =
                replaced_by.try_emplace({key, history[each].reads.at(key)}, each);
            if (!is_new) return named(each) + " replaced the same value as " + named(first->second);
        }
    }
    SerialEdges edges(history.size());
    for (std::size_t each = 0; each < history.size(); ++each) {
        if (!committed[each]) continue;
        for (const auto& [key, writer] : history[each].reads) {
            edges[writer].push_back(each);
            const auto next = replaced_by.find({key, writer});
            if (next != replaced_by.end() && next->second != each)
                edges[each].push_back(next->second);
        }
    }
    add_real_time(edges, history);
    const auto first = first_unordered(edges);
    return first ? std::optional("no serial order has a place for " + named(*first)) : std::nullopt;
}

}  // namespace starling::sim
