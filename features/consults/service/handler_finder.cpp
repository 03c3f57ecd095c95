#include "features/consults/service/handler_finder.hpp"

#include "node/policy/standing_rules.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::size_t searches_remembered = 4096;
constexpr std::size_t search_wave_nodes = 16;
constexpr Duration search_wave_gap = std::chrono::milliseconds{25};
constexpr Duration search_retry = std::chrono::milliseconds{500};  // without a response
constexpr Duration search_refresh = std::chrono::seconds{4};       // after a "no"
// After a restart or a partition, handlers and members need a moment to reappear.
constexpr Duration search_grace = std::chrono::seconds{1};

}  // namespace

HandlerFinder::Search& HandlerFinder::search_for(const HandlerName& name, BootTime now) {
    if (!searches_.contains(name) && searches_.size() >= searches_remembered) {
        searches_.erase(std::ranges::min_element(
            searches_, {}, [](const auto& each) { return each.second.used; }));
    }
    const auto [found, is_new] = searches_.try_emplace(name);
    Search& search = found->second;
    if (is_new || now - search.used > search_refresh) {
        search = {std::move(search.hosts), {}, now, now, now, false};
    }
    search.used = now;
    return search;
}

HandlerFinder::Finding HandlerFinder::find(const HandlerName& name, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    Search& search = search_for(name, now);
    std::erase_if(search.hosts, [&](const NodeId& node) {
        return rules_.foreign_agent(name.agent, node).has_value();
    });
    if (search.hosts.contains(gossip_.id())) return {gossip_.id()};
    if (!search.hosts.empty()) return {*search.hosts.begin()};
    if (now >= search.wave_at) send_wave(name, search, turn);
    return {std::nullopt, search.is_complete && now >= search.began + search_grace, search.wave_at};
}

std::vector<NodeId> HandlerFinder::candidates(const HandlerName& name, const Turn& turn) const {
    std::vector<NodeId> nodes = gossip_.ids_after(std::nullopt, limits::members);
    std::erase_if(nodes, [&](const NodeId& node) {
        const bool may_respond = node == gossip_.id() || gossip_.may_answer(node);
        return !may_respond || rules_.foreign_agent(name.agent, node).has_value();
    });
    std::stable_partition(nodes.begin(), nodes.end(), [&](const NodeId& node) {
        return node == gossip_.id() || std::ranges::binary_search(turn.links, node);
    });
    return nodes;
}

void HandlerFinder::send_wave(const HandlerName& name, Search& search, const Turn& turn) const {
    const BootTime now = turn.now.boot_time;
    std::vector<NodeId> due;
    search.is_complete = true;
    for (const NodeId& node : candidates(name, turn)) {
        const Inquiry& inquiry = search.asked.try_emplace(node, Inquiry{now}).first->second;
        search.is_complete = search.is_complete && inquiry.has_responded;
        if (now >= inquiry.repeat_at) due.push_back(node);
    }
    std::stable_sort(due.begin(), due.end(), [&](const NodeId& a, const NodeId& b) {
        return search.asked[a].repeat_at < search.asked[b].repeat_at;
    });
    search.wave_at = now + (due.size() > search_wave_nodes ? search_wave_gap : search_retry);
    due.resize(std::min(due.size(), search_wave_nodes));
    for (const NodeId& node : due) search.asked[node].repeat_at = now + search_retry;
    turn.out.send_all(due, HandlerSought{name});
}

void HandlerFinder::on_found(const NodeId& node, const HandlerFound& found, BootTime now) {
    const auto search = searches_.find(found.handler);
    if (search == searches_.end()) return;
    search->second.asked[node] = {now + search_refresh, true};
    if (found.is_here) search->second.hosts.insert(node);
}

void HandlerFinder::forget(const HandlerName& name, const NodeId& node) {
    const auto found = searches_.find(name);
    if (found == searches_.end() || found->second.hosts.erase(node) == 0) return;
    Search& search = found->second;
    search.asked.erase(node);
    search.began = search.wave_at = search.used;
    search.is_complete = false;
}

void HandlerFinder::forget(const NodeId& node) {
    for (auto& [name, search] : searches_) {
        search.hosts.erase(node);
        search.asked.erase(node);
        search.began = search.wave_at = search.used;
        search.is_complete = false;
    }
}

}  // namespace starling::node
