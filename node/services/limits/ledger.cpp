#include "node/services/limits/ledger.hpp"

#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "base/stored.hpp"
#include "node/services/limits/limit_errors.hpp"

#include <array>
#include <chrono>

namespace starling::node {
namespace {

constexpr Duration booking_retention = std::chrono::hours{24};
constexpr Duration booking_sweep_delay = std::chrono::minutes{1};  // so that sweeps share commits
constexpr int bookings_swept_per_turn = 4096;
constexpr std::size_t unsettled_holds_listed = 1000;
constexpr std::size_t holders_reported = 20;  // open ones, and as many unsettled ones

BootTime end_of_hold(const ListedHold& hold, Moment now) {
    const auto now_ms = static_cast<std::int64_t>(wall_ms(now.wall));
    const std::int64_t until_ms =
        std::clamp(hold.until_ms, now_ms, now_ms + count_ms(hold_term_max));
    return now.boot_time + std::chrono::milliseconds{until_ms - now_ms};
}

std::array<std::uint8_t, 8> booking_serial_key(std::uint64_t serial) {
    std::array<std::uint8_t, 8> key{};
    store_u64(key, serial);
    return key;
}

bool counts_in(const Booking& booking, const LocalShare& share) {
    return booking.share == share.stored().id && booking.period == share.stored().period;
}

bool sets_spent(SettlementKind kind) {
    return kind == SettlementKind::settle || kind == SettlementKind::revise;
}

Result<Booking> settled_booking(Booking booking, const Settlement& settlement) {
    const Millionths spent = settlement.amount.millionths;
    const bool revises = settlement.kind == SettlementKind::revise && booking.spent != spent;
    // One of two callers with this id may have cancelled it, while the other did the work.
    if (booking.state != ReservationState::settled || booking.spent == 0 || revises) {
        booking.state = ReservationState::settled;
        booking.spent = spent;
        booking.returned = 0;
    }
    if (booking.spent == spent) return booking;
    return tl::unexpected(reservation_differs(settlement.id, "settled", booking.spent, spent));
}

Booking ended_booking(Booking booking) {
    if (booking.state != ReservationState::held) return booking;
    booking.state = ReservationState::unsettled;
    booking.returned = STARLING_MUTANT(321, booking.returned, booking.spent);
    return booking;
}

}  // namespace

LimitLedger::LimitLedger(const Setup& setup, const RecordSource& records, Moment now,
                         std::size_t capacity)
    : setup_(setup),
      node_text_(setup.key.id().hex()),
      capacity_(capacity),
      bookings_(setup.random_seed) {
    records.scan(Table::limit_shares, [&](ByteView key, ByteView value) {
        const auto stored = loaded_record<StoredShare>(decoder_, Table::limit_shares, key, value);
        const std::string name(text_of(key));
        LimitAccount account{name, LocalShare(setup_.key.id(), setup_.boot, stored)};
        account.used_at = now.boot_time;
        by_generation_[stored.generation] =
            &accounts_.emplace(name, std::move(account)).first->second;
    });
    records.scan(Table::reservations,
                 [&](ByteView key, ByteView value) { load_booking(key, value, now); });
}

void LimitLedger::load_booking(ByteView key, ByteView value, Moment now) {
    auto [booking, hold] = loaded_record<StoredBooking>(decoder_, Table::reservations, key, value);
    if (bookings_.size() == 0) bookings_.start_at(load_u64(key));
    const BootTime until = end_of_hold(hold, now);
    const std::uint64_t serial = bookings_.append(booking, until + booking_retention, hold.id);
    if (booking.is_named) named_end_ = serial + 1;
    LimitAccount* account = account_of(booking);
    if (account == nullptr) return;
    if (counts_in(booking, account->share)) account->share.adjust(0, booking.held());
    list_hold(*account, serial, {std::move(hold), until});
}

// ---- accounts

LimitAccount* LimitLedger::find(std::string_view limit) {
    const auto found = accounts_.find(limit);
    return found == accounts_.end() ? nullptr : &found->second;
}

LimitAccount* LimitLedger::account_of(const Booking& booking) {
    const auto found = by_generation_.find(booking.generation);
    return found == by_generation_.end() ? nullptr : found->second;
}

std::vector<std::string> LimitLedger::limit_names() const {
    std::vector<std::string> names;
    names.reserve(accounts_.size());
    for (const auto& [name, account] : accounts_) names.push_back(name);
    return names;
}

std::uint64_t LimitLedger::fresh_number() {
    return Hasher("starling/v1/limit-number")
        .add(setup_.key.id().view())
        .add(setup_.journal.view())
        .add(setup_.boot.value)
        .add(setup_.random_seed)
        .add(++numbers_)
        .finish64();
}

LocalShare LimitLedger::fresh_share(std::uint64_t generation) {
    return {setup_.key.id(), setup_.boot, {generation, fresh_number(), setup_.journal}};
}

LimitAccount& LimitLedger::create(const std::string& limit, std::uint64_t generation,
                                  Effects& out) {
    drop(limit, out);
    LimitAccount fresh{limit, fresh_share(generation)};
    return *(by_generation_[generation] =
                 &accounts_.emplace(limit, std::move(fresh)).first->second);
}

LimitAccount& LimitLedger::adopt(const std::string& limit, const LimitRecord& record,
                                 Effects& out) {
    LimitAccount* account = find(limit);
    const bool is_unchanged = account != nullptr && account->share.is_current_in(record);
    if (account == nullptr || account->share.stored().generation != record.generation) {
        account = &create(limit, record.generation, out);
    }
    if (account->share.is_frozen()) return *account;
    if (!account->share.belongs_to(record)) account->share = fresh_share(record.generation);
    account->share.adopt(record);
    account->unit = record.unit;
    if (!is_unchanged) store(*account, out);
    return *account;
}

void LimitLedger::drop(const std::string& limit, Effects& out) {
    const auto dropped = accounts_.extract(limit);
    if (!dropped) return;
    for (const auto& [serial, open] : dropped.mapped().open) hold_ends_.erase({open.until, serial});
    by_generation_.erase(dropped.mapped().share.stored().generation);
    out.erase(Table::limit_shares, view_of(limit));
}

void LimitLedger::check_journal(Effects& out) {
    if (STARLING_MUTANT(319, journal_ == setup_.journal, true)) return;
    journal_ = setup_.journal;
    for (auto& [name, account] : accounts_) {
        if (account.share.stored().journal == setup_.journal) continue;
        account.share = fresh_share(account.share.stored().generation);
        store(account, out);
    }
}

void LimitLedger::store(const LimitAccount& account, Effects& out) {
    out.persist(Table::limit_shares, view_of(account.name), account.share.stored());
}

// ---- reservations

void LimitLedger::store_booking(std::uint64_t serial, const ListedHold& hold, Effects& out) const {
    out.persist(Table::reservations, booking_serial_key(serial),
                StoredBooking{bookings_.at(serial).booking, hold});
}

void LimitLedger::list_hold(LimitAccount& account, std::uint64_t serial,
                            LimitAccount::OpenHold open) {
    const Booking& booking = bookings_.at(serial).booking;
    if (booking.is_merged || booking.state == ReservationState::settled || open.hold.id.empty()) {
        return;
    }
    if (booking.state == ReservationState::held) {
        hold_ends_.emplace_hint(hold_ends_.end(), open.until, serial);
        account.open.emplace_hint(account.open.end(), serial, std::move(open));
        return;
    }
    account.unsettled.emplace(serial, std::move(open.hold));
    if (account.unsettled.size() > unsettled_holds_listed) {
        account.unsettled.erase(account.unsettled.begin());
    }
}

ListedHold LimitLedger::unlist_hold(LimitAccount& account, std::uint64_t serial) {
    if (auto open = account.open.extract(serial)) {
        hold_ends_.erase({open.mapped().until, serial});
        return std::move(open.mapped().hold);
    }
    auto unsettled = account.unsettled.extract(serial);
    return unsettled ? std::move(unsettled.mapped()) : ListedHold{};
}

Reservation LimitLedger::grant(LimitAccount& account, const ReserveAsk& ask, const Turn& turn) {
    const StoredShare& share = account.share.stored();
    const Millionths amount = ask.amount.millionths;
    const auto now_ms = static_cast<std::int64_t>(wall_ms(turn.now.wall));
    const BootTime until = turn.now.boot_time + ask.options.term;
    const Booking booking{.key = booking_key(share.generation, ask.options.id),
                          .generation = share.generation,
                          .share = share.id,
                          .period = share.period,
                          .amount = amount,
                          .spent = amount,
                          .since_ms = now_ms,
                          .is_named = !ask.options.unique};
    const auto serial = bookings_.append(booking, until + booking_retention, ask.options.id);
    if (booking.is_named) named_end_ = serial + 1;
    account.share.take(amount);
    account.last_request = amount;
    ListedHold hold{ask.options.id, ask.options.agent, now_ms + count_ms(ask.options.term)};
    store_booking(serial, hold, turn.out);
    list_hold(account, serial, {std::move(hold), until});
    return shown(account, serial, ask.options.id);
}

Reservation LimitLedger::shown(const LimitAccount& account, std::uint64_t serial,
                               const std::string& id) const {
    const Booking& booking = bookings_.at(serial).booking;
    Reservation reservation{.limit = account.name,
                            .id = id,
                            .node = node_text_,
                            .state = booking.state,
                            .amount = {booking.amount},
                            .counted = {booking.spent - booking.returned},
                            .period = booking.period,
                            .since_ms = booking.since_ms,
                            .conflicted = booking.is_conflicted};
    if (const auto open = account.open.find(serial); open != account.open.end()) {
        reservation.agent = open->second.hold.agent;
    } else if (const auto ended = account.unsettled.find(serial);
               ended != account.unsettled.end()) {
        reservation.agent = ended->second.agent;
    }
    return reservation;
}

bool LimitLedger::is_excess(const std::string& limit, const Settlement& settlement) const {
    const auto account = accounts_.find(limit);
    if (account == accounts_.end() || !sets_spent(settlement.kind)) return false;
    const auto serial =
        bookings_.find(booking_key(account->second.share.stored().generation, settlement.id));
    if (!serial) return false;
    const Booking& booking = bookings_.at(*serial).booking;
    return settlement.amount.millionths > std::min(booking.amount, booking.counted());
}

std::optional<Reservation> LimitLedger::lookup(const LimitAccount& account,
                                               const std::string& id) const {
    const auto serial = bookings_.find(booking_key(account.share.stored().generation, id));
    return serial ? std::optional(shown(account, *serial, id)) : std::nullopt;
}

std::vector<Reservation> LimitLedger::owned(const std::string& limit, const std::string& id) const {
    std::vector<Reservation> found;
    const auto named = accounts_.find(limit);
    auto generations = limit.empty() ? bookings_.generations_with(id) : std::set<std::uint64_t>();
    if (named != accounts_.end()) generations.insert(named->second.share.stored().generation);
    for (const std::uint64_t generation : generations) {
        const auto serial = bookings_.find(booking_key(generation, id));
        if (!serial || bookings_.at(*serial).booking.is_merged) continue;
        const auto account = by_generation_.find(generation);
        if (account != by_generation_.end()) found.push_back(shown(*account->second, *serial, id));
        if (found.size() == 2) break;
    }
    return found;
}

std::vector<Reservation> LimitLedger::holders(const LimitAccount& account) const {
    std::vector<Reservation> found;
    for (const auto& [serial, open] : account.open) {
        if (found.size() == holders_reported) break;
        found.push_back(shown(account, serial, open.hold.id));
    }
    const std::size_t most = found.size() + holders_reported;
    const auto& ended = account.unsettled;
    for (auto each = ended.rbegin(); each != ended.rend() && found.size() < most; ++each) {
        if (!counts_in(bookings_.at(each->first).booking, account.share)) break;
        found.push_back(shown(account, each->first, each->second.id));
    }
    return found;
}

Result<Booking> LimitLedger::returned(const Booking& booking, const Settlement& settlement,
                                      const Turn& turn) {
    const Millionths amount = settlement.amount.millionths;
    const bool has_id = !settlement.return_id.empty();
    const BookingKey key = booking_key(booking.generation, settlement.id, settlement.return_id);
    if (const auto earlier = has_id ? bookings_.find(key) : std::nullopt) {
        const Millionths first = bookings_.at(*earlier).booking.amount;
        if (first == amount) return booking;
        return tl::unexpected(reservation_differs(settlement.return_id, "returned", first, amount));
    }
    if (amount > booking.counted()) {
        return tl::unexpected(return_too_large(settlement.id, amount, booking.counted()));
    }
    Booking next = booking;
    next.returned += amount;
    if (has_id) {
        const Booking memo{
            .key = key, .amount = amount, .state = ReservationState::settled, .is_merged = true};
        const BootTime until = turn.now.boot_time + booking_retention;
        store_booking(bookings_.append(memo, until, {}), {}, turn.out);
    }
    return next;
}

Result<Reservation> LimitLedger::settle(const std::string& limit, const Settlement& settlement,
                                        const Turn& turn) {
    LimitAccount* account = find(limit);
    if (account == nullptr) return tl::unexpected(reservation_missing(settlement.id));
    const auto serial =
        bookings_.find(booking_key(account->share.stored().generation, settlement.id));
    if (!serial || bookings_.at(*serial).booking.is_merged) {
        return tl::unexpected(reservation_missing(settlement.id));
    }
    if (account->share.is_frozen()) return tl::unexpected(reservation_moving(settlement.id));
    const Booking booking = bookings_.at(*serial).booking;
    Result<Booking> next = ended_booking(booking);
    if (sets_spent(settlement.kind)) next = settled_booking(booking, settlement);
    if (settlement.kind == SettlementKind::give_back) next = returned(booking, settlement, turn);
    if (!next) return tl::unexpected(next.error());
    update(*account, *serial, *next, turn);
    return shown(*account, *serial, settlement.id);
}

void LimitLedger::update(LimitAccount& account, std::uint64_t serial, const Booking& next,
                         const Turn& turn) {
    Bookings::Slot& slot = bookings_.at(serial);
    const Millionths more = next.counted() - slot.booking.counted();
    if (counts_in(next, account.share)) {
        account.share.adjust(more, next.held() - slot.booking.held());
    } else if (more > 0) {
        account.share.adjust(more, 0);  // its own period or share has ended
    }
    slot.booking = next;
    const auto open = account.open.find(serial);
    const bool stays_open = open != account.open.end() && next.state == ReservationState::held;
    const BootTime until = stays_open ? open->second.until : turn.now.boot_time;
    slot.kept_until = until + booking_retention;
    ListedHold hold = unlist_hold(account, serial);
    if (next.state == ReservationState::settled) hold = {};
    store_booking(serial, hold, turn.out);
    list_hold(account, serial, {std::move(hold), until});
    if (more != 0) store(account, turn.out);  // I1
}

std::optional<GrantedId> LimitLedger::meet(const NodeId& node, const GrantedId& other,
                                           const Turn& turn) {
    const auto serial = bookings_.find(other.key);
    if (!serial) return std::nullopt;
    Booking booking = bookings_.at(*serial).booking;
    LimitAccount* account = account_of(booking);
    if (!answers_for(booking)) return std::nullopt;
    const GrantedId own = booking.granted_id();
    if (own.spent == 0 || other.spent == 0) return std::nullopt;  // a cancelled one replaces none
    if (grants_conflict(own, other)) {
        if (booking.is_conflicted) return std::nullopt;
        booking.is_conflicted = true;
        ++conflicts_;
        update(*account, *serial, booking, turn);
        return own;
    }
    if (!STARLING_MUTANT(326, grant_gives_way(own, setup_.key.id(), other, node), true)) return own;
    booking.is_merged = true;
    update(*account, *serial, booking, turn);
    merged_.insert(account->name);
    return std::nullopt;
}

// ---- the handover

bool LimitLedger::answers_for(const Booking& booking) const {
    const auto account = by_generation_.find(booking.generation);
    return !booking.is_merged && account != by_generation_.end() &&
           !account->second->share.is_frozen();
}

std::optional<StoredBooking> LimitLedger::bequeathed(const BookingKey& key) const {
    const auto serial = bookings_.find(key);
    if (!serial) return std::nullopt;
    StoredBooking stored{bookings_.at(*serial).booking, {}};
    const auto found = by_generation_.find(stored.booking.generation);
    if (found == by_generation_.end()) return stored;
    if (stored.booking.is_merged) return std::nullopt;
    const LimitAccount& account = *found->second;
    if (const auto open = account.open.find(*serial); open != account.open.end())
        stored.hold = open->second.hold;
    if (const auto ended = account.unsettled.find(*serial); ended != account.unsettled.end())
        stored.hold = ended->second;
    return stored;
}

void LimitLedger::pass_on(const BookingKey& key, const Turn& turn) {
    const auto serial = bookings_.find(key);
    if (!serial) return;
    Booking booking = bookings_.at(*serial).booking;
    booking.is_merged = true;
    if (LimitAccount* account = account_of(booking)) update(*account, *serial, booking, turn);
}

void LimitLedger::end_bequest(LimitAccount& account, Effects& out) {
    account.share = fresh_share(account.share.stored().generation);
    store(account, out);
}

LimitAccount& LimitLedger::heir_account(const std::string& limit, std::uint64_t generation,
                                        std::uint64_t period, Effects& out) {
    LimitAccount* account = find(limit);
    if (account == nullptr || account->share.stored().generation != generation)
        account = &create(limit, generation, out);
    if (account->share.stored().period < period) account->share.begin_period(period);
    return *account;
}

bool LimitLedger::inherit(const NodeId& from, std::uint64_t share, StoredBooking given,
                          const Turn& turn) {
    Booking& booking = given.booking;
    const GrantedId theirs = booking.granted_id();
    --booking.since_ms;  // so that it never gives way to an old announcement of itself
    auto serial = bookings_.find(booking.key);
    if (serial) {
        const Booking& own = bookings_.at(*serial).booking;
        const bool is_repeated = own.since_ms == booking.since_ms && own.amount == booking.amount;
        if (is_repeated || booking.is_merged) return true;
        if (!own.is_merged) {
            return own.spent != 0 &&
                   grant_gives_way(theirs, from, own.granted_id(), setup_.key.id());
        }
    }
    LimitAccount* account = account_of(booking);
    if (account != nullptr && booking.share == share &&
        booking.period == account->share.stored().period) {
        booking.share = account->share.stored().id;
        account->share.adjust(booking.counted(), booking.held());
    }
    const BootTime until = end_of_hold(given.hold, turn.now);
    if (!serial) serial = bookings_.append(booking, {}, given.hold.id);
    bookings_.at(*serial).booking = booking;
    bookings_.at(*serial).kept_until = until + booking_retention;
    if (booking.is_named) named_end_ = std::max(named_end_, *serial + 1);
    store_booking(*serial, given.hold, turn.out);
    if (account != nullptr) list_hold(*account, *serial, {std::move(given.hold), until});
    return true;
}

// ---- time

void LimitLedger::drop_oldest(Effects& out) {
    const std::uint64_t serial = bookings_.first();
    const Bookings::Slot slot = bookings_.at(serial);
    LimitAccount* account = account_of(slot.booking);
    bookings_.drop_first();
    out.erase(Table::reservations, booking_serial_key(serial));
    if (account == nullptr) return;
    const auto open = account->open.find(serial);
    if (open == account->open.end()) return static_cast<void>(account->unsettled.erase(serial));
    const BootTime until = open->second.until;  // I3: it moves to the end
    ListedHold hold = unlist_hold(*account, serial);
    const std::uint64_t moved = bookings_.append(slot.booking, slot.kept_until, hold.id);
    if (slot.booking.is_named) named_end_ = moved + 1;
    store_booking(moved, hold, out);
    list_hold(*account, moved, {std::move(hold), until});
}

void LimitLedger::on_tick(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    int left = bookings_swept_per_turn;
    for (; left > 0 && !hold_ends_.empty() && hold_ends_.begin()->first <= now; --left) {
        const std::uint64_t serial = hold_ends_.begin()->second;
        const Booking booking = bookings_.at(serial).booking;
        LimitAccount* account = account_of(booking);
        STARLING_ASSERT(account != nullptr);
        update(*account, serial, ended_booking(booking), turn);
    }
    const auto has_excess = [&] {
        if (bookings_.size() > std::max(capacity_, hold_ends_.size())) return true;
        return bookings_.size() > 0 && bookings_.at(bookings_.first()).kept_until <= now;
    };
    for (left = bookings_swept_per_turn; left > 0 && has_excess(); --left) drop_oldest(turn.out);
}

std::optional<BootTime> LimitLedger::next_deadline() const {
    if (bookings_.size() == 0) return std::nullopt;
    const BootTime sweep = bookings_.at(bookings_.first()).kept_until + booking_sweep_delay;
    return hold_ends_.empty() ? sweep : std::min(sweep, hold_ends_.begin()->first);
}

}  // namespace starling::node
