#include "node/services/members/path_findings.hpp"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <optional>
#include <utility>

namespace starling::node {
namespace {

// These keep all findings within one response.
constexpr std::size_t detours_named_max = 20;
constexpr std::size_t single_paths_named_max = 6;

Finding path_warning(const std::string& node, const char* name, std::string message,
                     std::string advice) {
    return {"reachability", name, Severity::warning, node, std::move(message), std::move(advice)};
}

std::string label_in(const KnownPaths& paths, const std::string& id) {
    const auto found = paths.members.find(id);
    return found == paths.members.end() ? id.substr(0, 8) : found->second.label;
}

// A link that both ends report is named once.
void add_detours(const KnownPaths& paths, std::vector<Finding>& found) {
    std::set<std::pair<std::string, std::string>> named;
    for (const auto& [id, member] : paths.members) {
        for (const auto& [other, forwarders] : member.forwarders) {
            if (!paths.members.contains(other) || named.contains({other, id})) continue;
            if (named.size() == detours_named_max) return;
            named.emplace(id, other);
            found.push_back(path_warning(
                other == paths.self ? id : other, "link_broken",
                "the link between " + member.label + " and " + label_in(paths, other) +
                    " is broken, so their frames take a detour via " +
                    label_in(paths, forwarders.front()),
                "repair the route or the firewall between them; work goes on meanwhile"));
        }
    }
}

void add_indirect_members(const KnownPaths& paths, std::vector<Finding>& found) {
    const auto self = paths.members.find(paths.self);
    if (self == paths.members.end() || self->second.forwarders.empty()) return;
    const auto& all = self->second.forwarders;
    const auto& [farthest, forwarders] =
        *std::ranges::max_element(all, {}, [](const auto& each) { return each.second.size(); });
    found.push_back(path_warning(
        paths.self, "links_indirect",
        "this node reaches " + std::to_string(all.size()) +
            (all.size() == 1 ? " member" : " members") + " only through others; the farthest is " +
            label_in(paths, farthest) + ", via " + label_in(paths, forwarders.front()) + " (" +
            std::to_string(forwarders.size() + 1) + " hops)",
        "if all nodes should reach each other, repair the network; starling members shows each "
        "path"));
}

// The links between the members, which are numbered in the order of their ids.
class VoterGraph {
public:
    // The loss of a link, or of a member if both numbers are equal.
    struct Loss {
        std::size_t one = 0;
        std::size_t other = 0;
        std::vector<std::size_t> groups{};  // how many voters each has, in descending order
    };

    explicit VoterGraph(const KnownPaths& paths) : links_(paths.members.size()) {
        for (const auto& each : paths.members) members_.push_back(&each);
        for (std::size_t one = 0; one < members_.size(); ++one) {
            const auto& [id, member] = *members_[one];
            for (std::size_t other = 0; other < one; ++other) {
                const auto& [peer_id, peer] = *members_[other];
                const bool has_detour =
                    member.forwarders.contains(peer_id) || peer.forwarders.contains(id);
                if (paths.has_map ? !member.hops.contains(peer_id) : has_detour) continue;
                links_[one].push_back(other);
                links_[other].push_back(one);
            }
        }
    }

    [[nodiscard]] const std::string& id(std::size_t number) const {
        return members_[number]->first;
    }

    [[nodiscard]] bool lacks_no_link() const {
        return std::ranges::all_of(
            links_, [&](const auto& peers) { return peers.size() + 1 == members_.size(); });
    }

    // Only the links of a spanning tree are tried, because every other one lies on a cycle.
    [[nodiscard]] std::vector<Loss> splitting_losses() const {
        std::vector<Loss> links;
        const std::size_t present = groups_after(std::nullopt, links).size();
        std::vector<Loss> losses;
        for (std::size_t each = 0; each < members_.size(); ++each) losses.push_back({each, each});
        losses.insert(losses.end(), links.begin(), links.end());
        for (Loss& loss : losses) {
            links.clear();
            loss.groups = groups_after(loss, links);
        }
        std::erase_if(losses, [&](const Loss& loss) { return loss.groups.size() <= present; });
        return losses;
    }

private:
    // Adds the links over which it has walked to `tree`.
    [[nodiscard]] std::vector<std::size_t> groups_after(const std::optional<Loss>& loss,
                                                        std::vector<Loss>& tree) const {
        std::vector<bool> is_seen(members_.size());
        if (loss && loss->one == loss->other) is_seen[loss->one] = true;
        const auto is_lost = [&](std::size_t from, std::size_t to) {
            return loss && std::minmax(from, to) == std::minmax(loss->one, loss->other);
        };
        std::vector<std::size_t> groups;
        for (std::size_t first = 0; first < members_.size(); ++first) {
            if (is_seen[first]) continue;
            is_seen[first] = true;
            std::size_t voters = 0;
            for (std::vector<std::size_t> open{first}; !open.empty();) {
                const std::size_t from = open.back();
                open.pop_back();
                if (members_[from]->second.is_voter) ++voters;
                for (const std::size_t to : links_[from]) {
                    if (is_seen[to] || is_lost(from, to)) continue;
                    is_seen[to] = true;
                    open.push_back(to);
                    tree.push_back({from, to});
                }
            }
            if (voters > 0) groups.push_back(voters);
        }
        std::ranges::sort(groups, std::greater{});
        return groups;
    }

    std::vector<const std::pair<const std::string, ReachedMember>*> members_;
    std::vector<std::vector<std::size_t>> links_;
};

// The worst come first: those that leave the fewest voters together.
void add_single_paths(const KnownPaths& paths, std::vector<Finding>& found) {
    const VoterGraph graph(paths);
    if (graph.lacks_no_link()) return;  // the link of a mere pair deserves no warning
    std::vector<VoterGraph::Loss> losses = graph.splitting_losses();
    std::ranges::stable_sort(losses, {}, [](const auto& loss) { return loss.groups.front(); });
    const std::size_t named = std::min(losses.size(), single_paths_named_max);
    for (std::size_t i = 0; i < named; ++i) {
        const auto& [one, other, groups] = losses[i];
        std::string lost = label_in(paths, graph.id(one));
        if (one != other) {
            lost = "the link between " + lost + " and " + label_in(paths, graph.id(other));
        }
        std::string message = "the loss of " + lost + " would split the voters into " +
                              std::to_string(groups.size()) + " groups, and " +
                              (groups.front() < paths.voters_needed ? "none" : "only one") +
                              " would have a quorum";
        if (i + 1 == named && losses.size() > named) {
            message += " (" + std::to_string(losses.size() - named) + " more are not listed)";
        }
        found.push_back(path_warning(graph.id(one), "single_path", std::move(message),
                                     "add a second path, or start the nodes on one side with "
                                     "--no-vote"));
    }
}

}  // namespace

bool KnownPaths::has_path_between(const std::string& one, const std::string& other) const {
    if (!members.contains(one) || !members.contains(other)) return false;
    return has_map || members.at(one).forwarders.contains(other) ||
           members.at(other).forwarders.contains(one);
}

Finding unresponsive_finding(const std::string& id, const std::string& label, bool is_heard) {
    return path_warning(id, "member_unresponsive",
                        label + " did not respond in time, although " +
                            (is_heard ? "its frames arrive" : "a path leads there"),
                        "run starling doctor again; if this lasts, check the load of that node, "
                        "and the rate and loss of the links on its path");
}

std::vector<Finding> path_findings(const KnownPaths& paths) {
    std::vector<Finding> found;
    if (paths.has_map) {
        add_indirect_members(paths, found);  // I1
    } else {
        add_detours(paths, found);
    }
    add_single_paths(paths, found);
    return found;
}

}  // namespace starling::node
