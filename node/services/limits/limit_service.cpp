#include "node/services/limits/limit_service.hpp"

#include "base/characters.hpp"
#include "node/kit/far_members.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/write_hook.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/limits/limit_errors.hpp"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

Error reservation_ambiguous(const Reservation& one, const Reservation& other) {
    return {ErrorCode::invalid, "reservation_ambiguous",
            "the limits '" + one.limit + "' and '" + other.limit + "' both have a reservation '" +
                one.id + "'",
            "name the limit, as with --limit", Changed::no};
}

Error reservation_unreached(const std::string& id, const std::string& nodes, Changed changed) {
    return {
        ErrorCode::no_quorum, "reservation_unreachable",
        "the reservation '" + id + "' may be at a node that did not respond: " + nodes,
        "retry when that node is back, or run starling limit reconcile if it is gone; until then "
        "the reservation counts in full",
        changed};
}

using FoundGrant = std::pair<NodeId, Reservation>;

// The grant that a settlement is for. REQUIRES: `found` is not empty, and is ordered by node.
Result<FoundGrant> grant_to_settle(const std::vector<FoundGrant>& found, SettlementKind kind) {
    const Reservation& first = found.front().second;
    bool is_conflicted = false;
    for (const auto& [node, other] : found) {
        if (other.limit != first.limit) return tl::unexpected(reservation_ambiguous(first, other));
        is_conflicted = is_conflicted || other.conflicted;
    }
    if (found.size() == 1 || !is_conflicted) {
        // If two nodes have the id and have not merged it yet, the settled one stays.
        return *std::ranges::max_element(found, {}, [](const FoundGrant& each) {
            return std::pair(!is_cancelled(each.second), each.second.state);
        });
    }
    if (kind != SettlementKind::give_back) {
        return failure(ErrorCode::invalid, "reservation_ambiguous",
                       "the nodes " + found.front().first.brief() + " and " +
                           found.back().first.brief() + " have both granted '" + first.id +
                           "', with different amounts",
                       "settle each grant at its own node, as with --node");
    }
    // Every node chooses the same grant, so that a repeated return counts once.
    return *std::ranges::max_element(found, {},
                                     [](const FoundGrant& each) { return each.second.amount; });
}

void answer_settlement(CallId call, const Result<Reservation>& result, const Turn& turn) {
    if (!result) return turn.out.answer(call, Failed{result.error()});
    turn.out.answer(call, Ok{*result});
}

}  // namespace

LimitService::LimitService(const Cores& cores)
    : gossip_(cores.gossip),
      rules_(cores.rules),
      ledger_(cores.setup, cores.records, cores.now),
      records_(cores, limit_prefix, is_record<LimitRecord>,
               [this](const StrictRecord& replica, bool, const Turn&) { follow(replica); }),
      inquiries_(cores),
      exchange_(cores.gossip, ledger_),
      keeper_(cores, records_, ledger_, inquiries_),
      admin_(cores.gossip, records_, ledger_, inquiries_),
      bequests_(cores, records_, ledger_, keeper_) {
    cores.hooks.hand_over = [this](const Turn& turn) { return bequests_.hand_over(turn); };
}

void LimitService::follow(const StrictRecord& replica) {
    const auto record = unpacked_record<LimitRecord>(replica.value);
    keeper_.on_replica(replica.name, record);
    holders_.erase(replica.name);
    if (!record) return;
    const bool has_account = ledger_.find(replica.name) != nullptr;
    for (const ShareStatement& share : record->shares) {
        holders_[replica.name].insert(share.node);
        if (has_account) exchange_.add_peer(share.node);
    }
}

std::string LimitService::fresh_id() {
    if (id_prefix_.empty()) {
        std::array<std::uint8_t, 8> bytes{};
        store_u64(bytes, ledger_.fresh_number());
        id_prefix_ = to_hex(bytes) + '-';
    }
    return id_prefix_ + std::to_string(++ids_);
}

void LimitService::on(CallId call, const ReserveAsk& ask, const Turn& turn) {
    auto fault = fault_in_reservation(ask);
    if (!fault) fault = rules_.foreign_agent(ask.options.agent, gossip_.id());
    if (fault) return turn.out.answer(call, Failed{std::move(*fault)});
    ledger_.check_journal(turn.out);
    ReserveAsk named = ask;
    if (named.options.id.empty()) {
        named.options.id = fresh_id();
        named.options.unique = true;
    }
    keeper_.reserve(call, std::move(named), turn);
}

// ---- settlements

void LimitService::on(CallId call, const SettleAsk& ask, const Turn& turn) {
    auto fault = fault_in_settlement(ask.settlement);
    if (!fault && !ask.options.limit.empty()) fault = fault_in_limit_name(ask.options.limit);
    if (fault) return turn.out.answer(call, Failed{std::move(*fault)});
    if (ask.settlement.kind == SettlementKind::charge) return charge(call, ask, turn);
    const auto found = ledger_.owned(ask.options.limit, ask.settlement.id);
    if (found.empty()) return locate(call, ask, turn);
    if (found.size() > 1) {
        return turn.out.answer(call, Failed{reservation_ambiguous(found[0], found[1])});
    }
    if (found[0].conflicted && ask.settlement.kind == SettlementKind::give_back) {
        return locate(call, {ask.settlement, {found[0].limit}}, turn);
    }
    if (turn.context == nullptr) {
        // An answer to another service does not wait for the disk, but a report to this node does.
        LimitRound own;
        own.reports[gossip_.id()].found = found;
        return forward(call, ask, own, turn);
    }
    const auto then = [call](const Result<Reservation>& result, const Turn& at) {
        answer_settlement(call, result, at);
    };
    settle_here(found[0].limit, ask.settlement, then, turn);
}

// A charge is a hold of nothing, and its excess. It therefore needs an account, but no share.
void LimitService::charge(CallId call, const SettleAsk& ask, const Turn& turn) {
    const std::string& limit = ask.options.limit;
    const auto book = [this, call, limit, given = ask.settlement](LimitAccount& account,
                                                                  const Turn& at) {
        if (account.share.is_frozen())
            return at.out.answer(call, Failed{reservation_moving(given.id)});
        if (!ledger_.lookup(account, given.id))
            static_cast<void>(
                ledger_.grant(account, {limit, {}, {.id = given.id, .unique = true}}, at));
        const auto then = [call](const Result<Reservation>& result, const Turn& end) {
            answer_settlement(call, result, end);
        };
        settle_here(limit, {SettlementKind::settle, given.id, given.amount}, then, at);
    };
    const auto current = [this, limit](const Turn& at) {
        ledger_.check_journal(at.out);
        LimitAccount* account = ledger_.find(limit);
        return account == nullptr || account->seems_removed ? nullptr : account;
    };
    if (LimitAccount* account = current(turn)) return book(*account, turn);
    const auto on_read = [this, call, limit, book, current](const Result<Value>& value,
                                                            const Turn& at) {
        const auto record = value ? unpacked_record<LimitRecord>(*value) : std::nullopt;
        if (!record)
            return at.out.answer(call, Failed{value ? limit_missing(limit) : value.error()});
        LimitAccount* account = current(at);
        if (account == nullptr) account = &ledger_.adopt(limit, *record, at.out);
        book(*account, at);
    };
    records_.latest(limit, on_read, turn);
}

void LimitService::settle_here(const std::string& limit, const Settlement& settlement,
                               const Settled& then, const Turn& turn) {
    ledger_.check_journal(turn.out);
    if (ledger_.is_excess(limit, settlement)) {
        // A period begins only on demand, and an excess is charged to the current one.
        const auto charge = [this, limit, settlement, then](const Turn& at) {
            settle_excess(limit, settlement, then, at);
        };
        return keeper_.in_current_period(limit, charge, turn);
    }
    const auto result = ledger_.settle(limit, settlement, turn);
    keeper_.after_settlement(limit, {}, turn);
    then(result, turn);
}

void LimitService::settle_excess(const std::string& limit, const Settlement& settlement,
                                 const Settled& then, const Turn& turn) {
    ledger_.check_journal(turn.out);
    const auto result = ledger_.settle(limit, settlement, turn);
    if (!result) return then(result, turn);
    // The other nodes must not grant the excess once the client has its answer.
    keeper_.after_settlement(
        limit, [then, result](const Turn& at) { then(result, at); }, turn);
}

void LimitService::locate(CallId call, const SettleAsk& ask, const Turn& turn) {
    // A neighbour may have drawn its first share a moment ago, which the replica does not show.
    std::set<NodeId> nodes(turn.neighbours.begin(), turn.neighbours.end());
    for (const auto& [limit, holders] : holders_) {
        if (!ask.options.limit.empty() && limit != ask.options.limit) continue;
        nodes.insert(holders.begin(), holders.end());
    }
    nodes.erase(gossip_.id());
    if (!ledger_.owned(ask.options.limit, ask.settlement.id).empty()) nodes.insert(gossip_.id());
    const auto then = [this, call, ask](const LimitRound& round, const Turn& at) {
        search_on(call, ask, round, at);
    };
    inquiries_.start({.limit = ask.options.limit, .ids = {ask.settlement.id}}, std::move(nodes),
                     then, turn);
}

// Any other member may have drawn its first share too, but asking it takes a connection.
void LimitService::search_on(CallId call, const SettleAsk& ask, const LimitRound& so_far,
                             const Turn& turn) {
    const auto has_grant = [](const auto& each) { return !each.second.found.empty(); };
    if (std::ranges::any_of(so_far.reports, has_grant)) return forward(call, ask, so_far, turn);
    std::set<NodeId> nodes;
    for (const NodeId& node : far_members(gossip_)) {
        if (nodes.size() == far_wave_size) break;
        if (!so_far.reports.contains(node) && !so_far.silent.contains(node)) nodes.insert(node);
    }
    if (nodes.empty()) return forward(call, ask, so_far, turn);
    const auto then = [this, call, ask, so_far](LimitRound round, const Turn& at) {
        round.reports.insert(so_far.reports.begin(), so_far.reports.end());
        round.silent.insert(so_far.silent.begin(), so_far.silent.end());
        search_on(call, ask, round, at);
    };
    inquiries_.start(so_far.inquiry, std::move(nodes), then, turn);
}

void LimitService::forward(CallId call, const SettleAsk& ask, const LimitRound& round,
                           const Turn& turn) {
    const std::string& id = ask.settlement.id;
    std::vector<FoundGrant> found;
    for (const auto& [node, report] : round.reports) {
        for (const Reservation& each : report.found) found.emplace_back(node, each);
    }
    // The silent node may have the other grant, which the request could be meant for.
    const bool lacks_other =
        found.size() == 1 && found[0].second.conflicted && !round.silent.empty();
    if (found.empty() || lacks_other) {
        const std::string silent = inquiries_.names_of(round.silent);
        return turn.out.answer(
            call, Failed{silent.empty() ? reservation_missing(id)
                                        : reservation_unreached(id, silent, Changed::no)});
    }
    const auto best = grant_to_settle(found, ask.settlement.kind);
    if (!best) return turn.out.answer(call, Failed{best.error()});
    Settlement settlement = ask.settlement;
    if (settlement.return_id.empty()) settlement.return_id = fresh_id();  // the frame is repeated
    const auto then = [this, call, id](const LimitRound& sent, const Turn& at) {
        for (const auto& [node, report] : sent.reports) {
            if (report.error) return at.out.answer(call, Failed{*report.error});
            if (!report.found.empty()) return at.out.answer(call, Ok{report.found.front()});
        }
        const std::string silent = inquiries_.names_of(sent.silent);
        at.out.answer(call, Failed{reservation_unreached(id, silent, Changed::unknown)});
    };
    inquiries_.start({.limit = best->second.limit, .settlement = std::move(settlement)},
                     {best->first}, then, turn);
}

// ---- frames

void LimitService::on(const NodeId& from, const LimitInquiry& inquiry, const Turn& turn) {
    ledger_.check_journal(turn.out);
    if (!inquiry.settlement) return keeper_.on_inquiry(from, inquiry, turn);
    const Settlement& settlement = *inquiry.settlement;
    if (fault_in_settlement(settlement)) return;
    const auto then = [from, serial = inquiry.serial](const Result<Reservation>& result,
                                                      const Turn& at) {
        LimitReport report{serial};
        if (result) report.found.push_back(*result);
        if (!result) report.error = result.error();
        at.out.send(from, report);
    };
    settle_here(inquiry.limit, settlement, then, turn);
}

void LimitService::on(const NodeId& from, const LimitReport& report, const Turn& /*turn*/) {
    inquiries_.on_report(from, report);
}

void LimitService::on(const NodeId& from, const LimitIds& ids, const Turn& turn) {
    exchange_.on_ids(from, ids, turn);
    for (const std::string& limit : ledger_.take_merged()) {
        keeper_.after_settlement(limit, {}, turn);
    }
}

void LimitService::on(const NodeId& from, const LimitSliceStored& stored, const Turn& /*turn*/) {
    if (from == gossip_.id()) keeper_.on_slice_stored(stored);
}

void LimitService::on(const NodeId& from, const LimitBequest& bequest, const Turn& turn) {
    ledger_.check_journal(turn.out);
    bequests_.on_bequest(from, bequest, turn);
}

// ---- time

void LimitService::on_tick(const Turn& turn) {
    ledger_.check_journal(turn.out);
    records_.on_tick(turn);
    ledger_.on_tick(turn);
    inquiries_.on_tick(turn);
    keeper_.on_tick(turn);
    exchange_.on_tick(turn);
    bequests_.on_tick(turn);
}

std::optional<BootTime> LimitService::next_deadline() const {
    const auto own = earlier(ledger_.next_deadline(), keeper_.next_deadline());
    const auto others = earlier(inquiries_.next_deadline(), exchange_.next_deadline());
    return earlier(earlier(own, others),
                   earlier(records_.next_deadline(), bequests_.next_deadline()));
}

void LimitService::find_ahead(std::vector<Finding>& found, const Turn& turn) {
    const std::int64_t now_ms = count_ms(turn.now.wall.time_since_epoch());
    auto page = records_.list({}, {}, limits::page_items, turn);
    for (; !page.empty(); page = records_.list({}, page.back().name, limits::page_items, turn)) {
        for (const StrictRecord& stored : page) {
            const auto record = unpacked_record<LimitRecord>(stored.value);
            if (!record || !record->is_ahead_of(now_ms)) continue;
            Finding& finding = found.emplace_back();
            finding.name = "limit_ahead";
            finding.message = "the limit '" + printable(stored.name) + "' does not renew for " +
                              std::to_string((record->ends_ms - now_ms) / 1000) +
                              " s, because the voters' clocks were ahead";
            finding.advice = "run starling limit set " + shell_word(stored.name) + ' ' +
                             LimitAmount{record->amount}.text();
        }
    }
}

void LimitService::measure(Metrics& metrics) const {
    keeper_.measure(metrics);
    metrics.counters.push_back({"reservation_conflicts", ledger_.conflicts()});
    metrics.gauges.push_back({"reservations_stored", ledger_.bookings().size()});
}

STARLING_REGISTER_SERVICE(LimitService)

}  // namespace starling::node
