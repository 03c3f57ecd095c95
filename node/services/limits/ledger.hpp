// This node's accounts of limits: the share of each, and the reservations that it has granted.
//
// Invariants:
//   I1  A booking and the share that it changes are stored in the same turn.
//   I2  A share's `used` is at least the sum that its bookings of the current period count.
//   I3  A booking is kept for a day after its last change or the end of its hold, but only the
//       newest `bookings_max` are kept. An open hold is never dropped.
//
// It sends nothing and asks no other service. Not thread safe.
#pragma once

#include "base/records.hpp"
#include "node/kit/inputs.hpp"
#include "node/kit/turn.hpp"
#include "node/services/limits/bookings.hpp"
#include "node/services/limits/local_share.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

struct LimitAccount {
    struct OpenHold {
        ListedHold hold;
        BootTime until{};
    };

    std::string name;
    LocalShare share;
    std::string unit{};
    bool seems_removed = false;  // the replica lacks the limit, so its ids may be void
    BootTime used_at{};
    Millionths last_request = 0;
    std::map<std::uint64_t, OpenHold> open{};         // by the serial number of their booking
    std::map<std::uint64_t, ListedHold> unsettled{};  // the newest ones
};

class LimitLedger {
public:
    static constexpr std::size_t bookings_max = 1'200'000;
    static constexpr std::size_t open_holds_max = 250'000;

    // `setup` outlives the ledger. `capacity` is the number of bookings that it keeps.
    LimitLedger(const Setup& setup, const RecordSource& records, Moment now,
                std::size_t capacity = bookings_max);

    [[nodiscard]] LimitAccount* find(std::string_view limit);
    [[nodiscard]] std::vector<std::string> limit_names() const;

    // Creates, renews or continues the account of a record that a quorum has confirmed.
    LimitAccount& adopt(const std::string& limit, const LimitRecord& record, Effects& out);
    void drop(const std::string& limit, Effects& out);
    // Abandons all shares if the journal was replaced, because its disk had been rolled back.
    void check_journal(Effects& out);
    static void store(const LimitAccount& account, Effects& out);

    // A number that no other node or boot produces.
    [[nodiscard]] std::uint64_t fresh_number();

    // REQUIRES: the share can take the amount, and the id is not known. The caller stores the
    // account.
    [[nodiscard]] Reservation grant(LimitAccount& account, const ReserveAsk& ask, const Turn& turn);

    [[nodiscard]] bool has_room_for_hold() const { return hold_ends_.size() < open_holds_max; }

    // The reservation with this id, even if it counts at another node.
    [[nodiscard]] std::optional<Reservation> lookup(const LimitAccount& account,
                                                    const std::string& id) const;
    // The reservations with this id that count here, of one limit or, without a name, of all.
    [[nodiscard]] std::vector<Reservation> owned(const std::string& limit,
                                                 const std::string& id) const;
    [[nodiscard]] std::vector<Reservation> holders(const LimitAccount& account) const;

    // Whether the settlement spends more than its reservation holds.
    [[nodiscard]] bool is_excess(const std::string& limit, const Settlement& settlement) const;
    // Errors: reservation_missing, id_differs, amount_invalid.
    [[nodiscard]] Result<Reservation> settle(const std::string& limit, const Settlement& settlement,
                                             const Turn& turn);

    // Compares a grant of another node with this node's. Returns this node's if the other has to
    // learn of it.
    [[nodiscard]] std::optional<GrantedId> meet(const NodeId& node, const GrantedId& other,
                                                const Turn& turn);

    // ---- the handover of a node that leaves for ever (bequests.hpp)
    // Nothing: the booking is gone, or counts at another node.
    [[nodiscard]] std::optional<StoredBooking> bequeathed(const BookingKey& key) const;
    // The heir has the booking.
    void pass_on(const BookingKey& key, const Turn& turn);
    // The node goes on with a fresh share.
    void end_bequest(LimitAccount& account, Effects& out);

    // The account for bookings of this generation and period, which it may have to begin.
    LimitAccount& heir_account(const std::string& limit, std::uint64_t generation,
                               std::uint64_t period, Effects& out);
    // Takes a booking of the node `from`, whose share was `share`. Returns false if a different
    // booking has its key.
    [[nodiscard]] bool inherit(const NodeId& from, std::uint64_t share, StoredBooking given,
                               const Turn& turn);

    // Whether this node has the booking in an account that is not frozen.
    [[nodiscard]] bool answers_for(const Booking& booking) const;

    // The limits whose shares a merge has changed since the last call.
    [[nodiscard]] std::set<std::string> take_merged() { return std::exchange(merged_, {}); }

    [[nodiscard]] const Bookings& bookings() const { return bookings_; }

    // The serial number after the newest booking that other nodes may duplicate.
    [[nodiscard]] std::uint64_t named_end() const { return named_end_; }

    [[nodiscard]] std::uint64_t conflicts() const { return conflicts_; }

    // Ends the holds that are due, and drops old bookings.
    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    void load_booking(ByteView key, ByteView value, Moment now);
    LimitAccount& create(const std::string& limit, std::uint64_t generation, Effects& out);
    [[nodiscard]] LimitAccount* account_of(const Booking& booking);
    [[nodiscard]] LocalShare fresh_share(std::uint64_t generation);
    [[nodiscard]] Reservation shown(const LimitAccount& account, std::uint64_t serial,
                                    const std::string& id) const;
    [[nodiscard]] Result<Booking> returned(const Booking& booking, const Settlement& settlement,
                                           const Turn& turn);
    // Replaces a booking, and updates its share, the lists of holds and the journal.
    void update(LimitAccount& account, std::uint64_t serial, const Booking& next, const Turn& turn);
    void list_hold(LimitAccount& account, std::uint64_t serial, LimitAccount::OpenHold open);
    [[nodiscard]] ListedHold unlist_hold(LimitAccount& account, std::uint64_t serial);
    void store_booking(std::uint64_t serial, const ListedHold& hold, Effects& out) const;
    void drop_oldest(Effects& out);

    const Setup& setup_;
    std::string node_text_;
    std::size_t capacity_;
    std::optional<JournalId> journal_;  // that the accounts were last checked against
    std::map<std::string, LimitAccount, std::less<>> accounts_;
    std::map<std::uint64_t, LimitAccount*> by_generation_;
    Bookings bookings_;
    std::set<std::pair<BootTime, std::uint64_t>> hold_ends_;  // and the serial number
    std::set<std::string> merged_;
    std::uint64_t named_end_ = 0;
    std::uint64_t numbers_ = 0;
    std::uint64_t conflicts_ = 0;
    Decoder decoder_;
};

}  // namespace starling::node
