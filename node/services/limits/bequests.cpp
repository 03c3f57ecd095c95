#include "node/services/limits/bequests.hpp"

#include "node/links/rollback_marks.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <chrono>

namespace starling::node {
namespace {

constexpr Duration bequest_repeat = std::chrono::milliseconds{300};
constexpr std::size_t bequests_in_flight = 32;
constexpr std::size_t bequest_part_bytes = 128 * 1024;
constexpr std::size_t bequeathed_booking_bytes = 128;  // without its id and agent

bool is_valid_amount(Millionths amount) {
    return 0 <= amount && amount <= amount_sum_max;
}

bool is_valid_bequest(const LimitBequest& bequest) {
    const auto is_valid = [&](const StoredBooking& each) {
        const Booking& booking = each.booking;
        return booking.generation == bequest.generation && booking.since_ms > INT64_MIN &&
               is_valid_amount(booking.amount) && is_valid_amount(booking.spent) &&
               0 <= booking.returned && booking.returned <= booking.spent &&
               booking.is_merged == bequest.limit.empty();
    };
    return is_valid_amount(bequest.rest.value_or(0)) &&
           (bequest.generation == 0) == bequest.limit.empty() &&
           std::ranges::all_of(bequest.bookings, is_valid);
}

}  // namespace

Bequests::Bequests(const Cores& cores, StrictRecords& records, LimitLedger& ledger,
                   ShareKeeper& keeper)
    : gossip_(cores.gossip),
      quorum_(cores.quorum),
      marks_(cores.marks),
      records_(records),
      ledger_(ledger),
      keeper_(keeper),
      serial_(ledger.fresh_number() / 2) {
    for (const std::string& limit : ledger_.limit_names()) {
        const LocalShare& share = ledger_.find(limit)->share;
        if (share.is_frozen()) transfers_[limit].heir = share.stored().heir;  // I2
    }
    if (transfers_.empty()) return;
    Keys keys = keys_to_hand_over();
    for (auto& [limit, transfer] : transfers_) {
        transfer.unsent = std::move(keys[ledger_.find(limit)->share.stored().generation]);
    }
}

// ---- the node that leaves

// Generation 0 has the bookings that remember returns.
Bequests::Keys Bequests::keys_to_hand_over() const {
    Keys keys;
    const Bookings& bookings = ledger_.bookings();
    for (std::uint64_t serial = bookings.end(); serial > bookings.first(); --serial) {
        const Booking& booking = bookings.at(serial - 1).booking;
        if (!booking.is_merged || booking.generation == 0)
            keys[booking.generation].push_back(booking.key);
    }
    return keys;
}

std::optional<NodeId> Bequests::heir() const {
    const quorum::Registers& voters = quorum_.registers();
    if (voters.reachable() < voters.needed()) return std::nullopt;
    for (const NodeId& voter : voters.voter_nodes()) {
        if (voter != gossip_.id() && gossip_.may_answer(voter)) return voter;
    }
    return std::nullopt;
}

bool Bequests::hand_over(const Turn& turn) {
    if (!transfers_.empty() || turn.now.boot_time < look_at_) return false;
    Keys keys = keys_to_hand_over();
    const auto chosen = marks_.request_vouching() ? heir() : std::nullopt;
    bool is_done = true;
    for (const std::string& limit : ledger_.limit_names()) {
        LimitAccount& account = *ledger_.find(limit);
        const StoredShare& share = account.share.stored();
        std::vector<BookingKey>& own = keys[share.generation];
        // Refused bookings stay here, and their amounts are in the record.
        const bool is_new = !share.is_listed && share.used == 0;
        if (is_new && (own.empty() || has_sent_returns_)) continue;
        is_done = false;
        if (!chosen || keeper_.has_job(limit)) continue;
        account.share.freeze(*chosen);
        LimitLedger::store(account, turn.out);
        transfers_[limit] = {*chosen, std::move(own)};
    }
    if (!transfers_.empty() && !std::exchange(has_sent_returns_, true) && !keys[0].empty()) {
        transfers_[{}] = {*chosen, std::move(keys[0])};
    }
    if (transfers_.empty() && !is_done) look_at_ = turn.now.boot_time + bequest_repeat;
    return is_done;
}

LimitBequest Bequests::next_part(const std::string& limit, Transfer& transfer) {
    LimitBequest part{++serial_, limit};
    for (std::size_t bytes = 0; !transfer.unsent.empty() && bytes < bequest_part_bytes &&
                                part.bookings.size() < limits::page_items;
         transfer.unsent.pop_back()) {
        auto stored = ledger_.bequeathed(transfer.unsent.back());
        if (!stored) continue;
        bytes += bequeathed_booking_bytes + stored->hold.id.size() + stored->hold.agent.size();
        part.bookings.push_back(std::move(*stored));
    }
    if (limit.empty()) return part;
    const StoredShare& share = ledger_.find(limit)->share.stored();
    part.generation = share.generation;
    part.share = share.id;
    part.period = share.period;
    if (part.bookings.empty()) part.rest = share.used;
    return part;
}

void Bequests::on_tick(const Turn& turn) {
    if (transfers_.empty() || !marks_.request_vouching()) return;
    const BootTime now = turn.now.boot_time;
    std::size_t left = bequests_in_flight;
    for (auto each = transfers_.begin(); each != transfers_.end() && left > 0;) {
        auto& [limit, transfer] = *each;
        LimitAccount* account = ledger_.find(limit);
        const bool is_frozen = account != nullptr && account->share.is_frozen();
        if (gossip_.is_removed(transfer.heir) || (!limit.empty() && !is_frozen)) {
            if (is_frozen) ledger_.end_bequest(*account, turn.out);  // I2
            has_sent_returns_ = has_sent_returns_ && !gossip_.is_removed(transfer.heir);
            each = transfers_.erase(each);
            continue;
        }
        if (!transfer.sent) transfer.sent = next_part(limit, transfer);
        if (now >= transfer.send_at) {
            transfer.send_at = now + bequest_repeat + 2 * gossip_.farthest();
            if (gossip_.may_answer(transfer.heir)) turn.out.send(transfer.heir, *transfer.sent);
        }
        ++each;
        --left;
    }
}

std::optional<BootTime> Bequests::next_deadline() const {
    if (!marks_.is_vouched_for()) return std::nullopt;
    std::optional<BootTime> next;
    std::size_t left = bequests_in_flight;
    for (auto each = transfers_.begin(); each != transfers_.end() && left > 0; ++each, --left) {
        next = earlier(next, each->second.send_at);
    }
    return next;
}

void Bequests::on_inherited(const NodeId& from, const LimitInherited& inherited, const Turn& turn) {
    const auto found = std::ranges::find_if(transfers_, [&](const auto& each) {
        const Transfer& transfer = each.second;
        return transfer.heir == from && transfer.sent && transfer.sent->serial == inherited.serial;
    });
    if (found == transfers_.end()) return;
    auto& [limit, transfer] = *found;
    const LimitBequest part = *std::exchange(transfer.sent, std::nullopt);
    transfer.send_at = {};
    LimitAccount* account = ledger_.find(limit);
    const bool is_frozen = account != nullptr && account->share.is_frozen();
    for (const StoredBooking& each : part.bookings) {  // I3
        if (is_frozen && std::ranges::count(inherited.refused, each.booking.key) == 0)
            ledger_.pass_on(each.booking.key, turn);
    }
    if (is_frozen && part.rest) ledger_.end_bequest(*account, turn.out);
    if (limit.empty() ? transfer.unsent.empty() : part.rest.has_value()) transfers_.erase(found);
}

// ---- the heir

// Whether the limit was removed and made again, and this node has an account of the new one.
bool Bequests::is_void(const LimitBequest& bequest, const Turn& turn) {
    const LimitAccount* own = ledger_.find(bequest.limit);
    if (own == nullptr || own->share.stored().generation == bequest.generation) return false;
    const auto record = unpacked_record<LimitRecord>(records_.read(bequest.limit, turn).value);
    return !record || record->generation != bequest.generation;
}

void Bequests::on_bequest(const NodeId& from, const LimitBequest& bequest, const Turn& turn) {
    if (from == gossip_.id() || !marks_.request_vouching() || !is_valid_bequest(bequest)) return;
    const LimitAccount* own = ledger_.find(bequest.limit);
    if (own != nullptr && own->share.is_frozen()) return;
    LimitInherited answer{bequest.serial};
    if (bequest.rest) {
        const auto then = [from, answer](const Turn& at) { at.out.send(from, answer); };
        return keeper_.succeed(bequest.limit, {from, bequest.generation, bequest.share,
                                               bequest.period, *bequest.rest, then});
    }
    const bool takes = !is_void(bequest, turn);
    LimitAccount* account =
        takes && !bequest.limit.empty()
            ? &ledger_.heir_account(bequest.limit, bequest.generation, bequest.period, turn.out)
            : nullptr;
    for (const StoredBooking& each : bequest.bookings) {
        if (!takes || !ledger_.inherit(from, bequest.share, each, turn))
            answer.refused.push_back(each.booking.key);
    }
    if (account != nullptr) LimitLedger::store(*account, turn.out);
    turn.out.send(from, answer);
}

}  // namespace starling::node
