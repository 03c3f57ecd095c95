#include "node/services/overview/stranded_shares.hpp"

#include "base/characters.hpp"
#include "crdt/store.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/strict_records.hpp"
#include "node/services/limits/limit_record.hpp"
#include "node/services/owned/task_holds.hpp"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t stranded_shares_named = 32;  // keeps all findings within one response

// The stranded shares of one node in one limit.
struct StrandedShare {
    std::string limit{};
    NodeId node{};
    Millionths size = 0;
    Millionths spent = 0;
};

template <class Record, class Visit>
void each_strict_record(crdt::Store& store, std::string_view prefix, const Turn& turn,
                        const Visit& visit) {
    for (std::string after;;) {
        const auto page = store.list(std::string(prefix), after, limits::page_items, turn.out);
        if (page.empty()) return;
        for (const crdt::View& view : page) {
            if (view.type != crdt::Type::agreed) continue;
            const auto record = unpacked_record<Record>(detail::unpacked(view.value));
            if (record) visit(view.key.substr(prefix.size()), *record);
        }
        after = page.back().key;
    }
}

std::map<NodeId, StrandedShare> stranded_in(const std::string& name, const LimitRecord& record,
                                            const gossip::Gossip& gossip) {
    std::map<NodeId, StrandedShare> by_node;
    for (const ShareStatement& share : record.shares) {
        const auto replaces = [&](const ShareStatement& other) {
            return other.node == share.node && other.boot > share.boot;
        };
        if (!gossip.is_removed(share.node) && std::ranges::none_of(record.shares, replaces))
            continue;
        StrandedShare& sum = by_node.try_emplace(share.node, name, share.node).first->second;
        sum.size = amount_sum(sum.size, share.size);
        sum.spent = amount_sum(sum.spent, share.used - share.held);
    }
    std::erase_if(by_node, [](const auto& each) { return each.second.size == each.second.spent; });
    return by_node;
}

// By limit. The record of a task's reservation stays until its node has the settlement.
std::map<std::string, Millionths> undelivered_settlements(crdt::Store& store, const Turn& turn) {
    std::map<std::string, Millionths> sums;
    const auto add = [&](const std::string& /*name*/, const TaskHoldRecord& hold) {
        if (!hold.is_closed || !hold.spent) return;
        sums[hold.limit] = amount_sum(sums[hold.limit], hold.spent->millionths);
    };
    each_strict_record<TaskHoldRecord>(store, task_hold_prefix, turn, add);
    return sums;
}

std::string stranded_holder(const NodeId& node, const gossip::Gossip& gossip) {
    const auto& former = gossip.revocations().former();
    const auto member = former.contains(node) ? former.at(node) : gossip.member(node);
    const bool has_name = member && member->claim && !member->claim->name.empty();
    return (gossip.is_removed(node) ? "the removed node " : "an earlier disk of the node ") +
           (has_name ? printable(member->claim->name) : node.brief());
}

Finding stranded_finding(const StrandedShare& share, Millionths undelivered,
                         const gossip::Gossip& gossip) {
    const bool is_dashed = share.limit.starts_with('-');
    Finding finding{"limits", "share_stranded", Severity::warning, share.node.hex(), {}, {}};
    finding.message = "the limit '" + printable(share.limit) + "' counts a share of " +
                      LimitAmount{share.size}.text() + " for " +
                      stranded_holder(share.node, gossip) + ", which last reported " +
                      LimitAmount{share.spent}.text() + " as spent";
    if (undelivered > 0) {
        finding.message += "; tasks have since settled " + LimitAmount{undelivered}.text() +
                           " with nodes that do not respond";
    }
    finding.advice = std::string("run starling limit reconcile ") + (is_dashed ? "-- " : "") +
                     shell_word(share.limit) + ' ' + share.node.brief() +
                     " SPENT, with the total that was really spent from that share";
    return finding;
}

}  // namespace

void find_stranded_shares(std::vector<Finding>& found, crdt::Store& store,
                          const gossip::Gossip& gossip, const Turn& turn) {
    const std::int64_t now_ms = count_ms(turn.now.wall.time_since_epoch());
    std::vector<StrandedShare> shares;
    const auto add = [&](const std::string& name, const LimitRecord& record) {
        // The next request begins a new period, which frees every share.
        if (record.period_ms > 0 && record.ends_ms <= now_ms) return;
        for (auto& each : stranded_in(name, record, gossip)) shares.push_back(each.second);
    };
    each_strict_record<LimitRecord>(store, limit_prefix, turn, add);
    if (shares.empty()) return;
    auto undelivered = undelivered_settlements(store, turn);
    const std::size_t named = std::min(shares.size(), stranded_shares_named);
    for (std::size_t i = 0; i < named; ++i)
        found.push_back(stranded_finding(shares[i], undelivered[shares[i].limit], gossip));
    if (named == shares.size()) return;
    found.push_back(
        {"limits", "share_stranded", Severity::warning, "",
         "further shares that no node reports: " + std::to_string(shares.size() - named),
         "reconcile the shares above, then run starling doctor again"});
}

}  // namespace starling::node
