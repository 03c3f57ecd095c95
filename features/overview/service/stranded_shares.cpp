#include "features/overview/service/stranded_shares.hpp"

#include "base/characters.hpp"
#include "crdt/store.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/strict_records.hpp"
#include "node/services/limits/limit_record.hpp"
#include "node/services/owned/task_holds.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t stranded_shares_named = 32;  // keeps all findings within one response
constexpr std::size_t doubted_limits_max = 64;
constexpr Duration doubted_limit_timeout = std::chrono::seconds{1};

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

bool has_unspent_part(const ShareStatement& share) {
    return share.size > share.used - share.held;
}

// Only a node that has restarted can have lost its disk.
bool may_be_lost(const ShareStatement& share, const gossip::Gossip& gossip) {
    const auto member = gossip.member(share.node);
    return has_unspent_part(share) && member && member->boot() > share.boot &&
           member->state == gossip::MemberState::alive;
}

// `shown` has the states that the holders have reported.
void add_stranded(std::vector<StrandedShare>& shares, const std::string& name,
                  const LimitRecord& record, const std::vector<LimitShare>& shown,
                  const gossip::Gossip& gossip) {
    std::map<NodeId, StrandedShare> by_node;
    for (const ShareStatement& share : record.shares) {
        const auto is_lost = [&](const LimitShare& each) {
            return each.state == ShareState::lost && each.size.millionths == share.size &&
                   each.node == share.node.hex();
        };
        const bool is_stranded =
            gossip.is_removed(share.node) ||
            (may_be_lost(share, gossip) && std::ranges::any_of(shown, is_lost));
        if (!is_stranded || !has_unspent_part(share)) continue;
        StrandedShare& sum =
            by_node.try_emplace(share.node, StrandedShare{name, share.node}).first->second;
        sum.size = amount_sum(sum.size, share.size);
        sum.spent = amount_sum(sum.spent, share.used - share.held);
    }
    for (auto& [node, sum] : by_node) shares.push_back(std::move(sum));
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

struct StrandedSearch {
    crdt::Store& store;
    const gossip::Gossip& gossip;
    FindingsThen then;
    std::vector<Finding> found{};
    std::vector<StrandedShare> shares{};
    std::size_t awaited = 1;  // the scan itself, and the limits whose holders are asked

    void count_answer(const Turn& turn) {
        if (--awaited > 0) return;
        if (!shares.empty()) add_findings(turn);
        then(std::move(found), turn);
    }

    void add_findings(const Turn& turn) {
        std::ranges::stable_sort(shares, {}, &StrandedShare::limit);
        auto undelivered = undelivered_settlements(store, turn);
        const std::size_t named = std::min(shares.size(), stranded_shares_named);
        for (std::size_t i = 0; i < named; ++i)
            found.push_back(stranded_finding(shares[i], undelivered[shares[i].limit], gossip));
        if (named == shares.size()) return;
        found.push_back({"limits", "share_stranded", Severity::warning, "",
                         "further limits count shares that no node reports",
                         "reconcile the shares above, then run starling doctor again"});
    }
};

}  // namespace

void find_stranded_shares(crdt::Store& store, const gossip::Gossip& gossip, ServiceCalls& calls,
                          FindingsThen then, const Turn& turn) {
    const std::int64_t now_ms = count_ms(turn.now.wall.time_since_epoch());
    const auto search =
        std::make_shared<StrandedSearch>(StrandedSearch{store, gossip, std::move(then)});
    const auto examine = [&](const std::string& name, const LimitRecord& record) {
        // The next request begins a new period, which frees every share.
        if (record.period_ms > 0 && record.ends_ms <= now_ms) return;
        const auto is_in_doubt = [&](const auto& share) { return may_be_lost(share, gossip); };
        if (search->awaited > doubted_limits_max ||
            std::ranges::none_of(record.shares, is_in_doubt))
            return add_stranded(search->shares, name, record, {}, gossip);
        ++search->awaited;
        calls.ask(LimitShowAsk{name, doubted_limit_timeout},
                  [search, name, record](const Result<LimitState>& state, const Turn& later) {
                      add_stranded(search->shares, name, record,
                                   state.value_or(LimitState{}).shares, search->gossip);
                      search->count_answer(later);
                  });
    };
    each_strict_record<LimitRecord>(store, limit_prefix, turn, examine);
    search->count_answer(turn);
}

}  // namespace starling::node
