// Limits: budgets that all agents of a mesh share, such as a credit line or tokens per day.
//
//   node.ask(calls::set_limit("credit/acme", LimitAmount::whole(1000), {.unit = "EUR"}));
//   node.ask(calls::reserve("credit/acme", LimitAmount::whole(600), {.id = "order-17"}));
//   node.ask(calls::settle("order-17", LimitAmount::whole(380)));
//
// Each node draws a share of the limit from a quorum, and grants reservations from that share.
//
// Invariants:
//   I1  What the nodes grant in one period, less what is freed again, never exceeds the limit.
//   I2  A reservation counts in full until it is settled, also after its hold has ended.
//
// Values, thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/request.hpp>

#include <chrono>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

// An exact decimal number with six decimal places, from 0 to 10^12.
struct STARLING_EXPORT LimitAmount {
    static constexpr std::int64_t one = 1'000'000;
    static constexpr std::int64_t max = 1'000'000'000'000 * one;

    std::int64_t millionths = 0;

    // A number that is out of range gives an amount that every call refuses.
    [[nodiscard]] static constexpr LimitAmount whole(std::int64_t units) {
        if (units < 0) return {-one};
        return {units > max / one ? max + one : units * one};
    }

    // Accepts "600", "0.25" and "2e6". Error: amount_invalid; nothing is rounded.
    [[nodiscard]] static Result<LimitAmount> parse(std::string_view text);

    // The same for a computed cost: more than six decimal places are rounded up.
    [[nodiscard]] static Result<LimitAmount> parse_cost(std::string_view text);

    // Without trailing zeros: "0.25".
    [[nodiscard]] std::string text() const;

    friend auto operator<=>(const LimitAmount&, const LimitAmount&) = default;
};

enum class ReservationState : std::uint8_t {
    held,
    unsettled,  // the hold ended without a settlement, so its amount counts as spent
    settled,
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(ReservationState state);

struct Reservation {
    std::string limit{};
    std::string id{};
    std::string agent{};  // empty once it is settled
    std::string node{};   // the node that granted it
    ReservationState state{};
    LimitAmount amount{};      // what was reserved
    LimitAmount counted{};     // what counts against the limit, after settlement and returns
    std::uint64_t period = 0;  // LimitState::period_number at the grant
    std::int64_t since_ms = 0;
    bool repeated = false;    // an earlier request with this id made the reservation
    bool conflicted = false;  // another node granted this id with another amount; both count
};

enum class ShareState : std::uint8_t {
    reported,
    silent,  // its node did not respond
    lost,    // its node responded, but has lost the record of this share with its disk
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(ShareState state);

struct LimitShare {
    std::string node{};
    ShareState state{};
    LimitAmount size{};
    LimitAmount used{};  // held or spent, at the last report
};

// amount + over = spent + held + unreported + free.
struct LimitState {
    std::string name{};
    std::string unit{};
    LimitAmount amount{};
    std::chrono::nanoseconds period{};  // zero: the limit never resets
    std::uint64_t period_number = 0;    // rises with each new period
    std::int64_t resets_ms = 0;         // milliseconds since 1970; 0: never, or not known yet
    LimitAmount spent{};
    LimitAmount held{};
    LimitAmount unreported{};  // the rest of silent and lost shares, which may have been spent
    LimitAmount free{};
    LimitAmount over{};  // after settlements above their holds, or after the limit was lowered
    bool stale = false;  // no quorum responded, so this is from the node's replica
    std::vector<LimitShare> shares{};
    std::vector<Reservation> holders{};  // open and unsettled holds: at most 100
};

struct LimitPage {
    std::vector<LimitState> limits;  // without their holders
    bool more = false;
    std::string last{};  // the cursor
};

struct LimitOptions {
    std::string unit{};                 // empty: none, or the unit that the limit has
    std::chrono::nanoseconds period{};  // zero: none, or the period that the limit has
    std::chrono::nanoseconds timeout = std::chrono::seconds(4);
};

struct ReserveOptions {
    std::string id{};  // an idempotency key; empty: the node generates one
    std::string agent{};
    std::chrono::nanoseconds term = std::chrono::minutes(10);  // then the hold is unsettled
    std::string unit{};   // if not empty, it must be the unit of the limit
    bool unique = false;  // the id is random, and is never sent to another node
    std::chrono::nanoseconds timeout = std::chrono::seconds(4);
};

struct ReserveOutcome {
    Reservation reservation{};       // unless it is refused
    std::optional<Error> refusal{};  // limit_reached or share_used
    LimitState limit{};              // if it is refused
};

struct SettleOptions {
    std::string limit{};  // needed only if several limits have a reservation with the id
};

struct ReconcileOptions {
    bool stopped = false;  // the caller guarantees that the silent node does not run
    std::chrono::nanoseconds timeout = std::chrono::seconds(4);
};

namespace calls {

// Creates a limit, or raises or lowers it. Errors: limit_differs (unit or period), no_quorum.
[[nodiscard]] STARLING_EXPORT Request<LimitState> set_limit(const std::string& name,
                                                            LimitAmount amount,
                                                            const LimitOptions& options = {});

// Asks the nodes that have shares. Error: limit_missing.
[[nodiscard]] STARLING_EXPORT Request<LimitState> limit(
    const std::string& name, std::chrono::nanoseconds timeout = std::chrono::seconds(4));

[[nodiscard]] STARLING_EXPORT Request<LimitPage> list_limits(const std::string& prefix = {},
                                                             const std::string& after = {});

// Removes a limit with its reservations. Errors: limit_missing, no_quorum.
[[nodiscard]] STARLING_EXPORT Request<Unit> remove_limit(
    const std::string& name, std::chrono::nanoseconds timeout = std::chrono::seconds(4));

// Replaces the silent or lost shares of a node (its name or id) with the total that was spent from
// them in this period. Errors: share_in_use, share_missing, limit_missing, no_quorum.
[[nodiscard]] STARLING_EXPORT Request<LimitState> reconcile_limit(
    const std::string& name, const std::string& node, LimitAmount spent,
    const ReconcileOptions& options = {});

// Errors: limit_reached, share_used, limit_missing, limit_differs, amount_invalid, id_differs (the
// id has reserved another amount, or its reservation was cancelled), reservation_settled.
[[nodiscard]] STARLING_EXPORT Request<Reservation> reserve(const std::string& limit,
                                                           LimitAmount amount,
                                                           const ReserveOptions& options = {});

// The same, but limit_reached and share_used are outcomes that carry the state of the limit.
[[nodiscard]] STARLING_EXPORT Request<ReserveOutcome> try_reserve(
    const std::string& limit, LimitAmount amount, const ReserveOptions& options = {});

// Records what was spent, and frees the rest. It is idempotent, and works at any node.
// Errors: reservation_missing, reservation_ambiguous, id_differs, reservation_unreachable.
[[nodiscard]] STARLING_EXPORT Request<Reservation> settle(const std::string& id, LimitAmount spent,
                                                          const SettleOptions& options = {});

// Ends a hold without a settlement. Its amount counts as spent, and it can still be settled.
[[nodiscard]] STARLING_EXPORT Request<Reservation> end_hold(const std::string& id,
                                                            const SettleOptions& options = {});

// Frees a part of what a reservation counts, as for a refund. `return_id` is an idempotency key.
[[nodiscard]] STARLING_EXPORT Request<Reservation> return_amount(const std::string& id,
                                                                 LimitAmount amount,
                                                                 const std::string& return_id = {},
                                                                 const SettleOptions& options = {});

}  // namespace calls
}  // namespace starling
