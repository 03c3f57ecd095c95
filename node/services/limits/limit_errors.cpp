#include "node/services/limits/limit_errors.hpp"

#include "base/characters.hpp"
#include "crdt/operation.hpp"

#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t limit_name_bytes = 200;
constexpr std::size_t reservation_id_bytes = 200;
constexpr std::size_t limit_unit_bytes = 32;
constexpr std::size_t holders_named = 3;
constexpr Duration limit_period_min = std::chrono::seconds{1};
constexpr Duration limit_period_max = std::chrono::hours{366 * 24};

Error invalid_limit_field(std::string message, std::string hint) {
    return {ErrorCode::invalid, "invalid", std::move(message), std::move(hint), Changed::no};
}

std::optional<Error> fault_in_limit_text(const char* what, const std::string& text,
                                         std::size_t most) {
    if (text.size() > most) {
        return invalid_limit_field("invalid " + std::string(what) + ": " +
                                       std::to_string(text.size()) + " bytes, expected at most " +
                                       std::to_string(most),
                                   "use a shorter one");
    }
    if (first_broken(text) == std::string::npos) return std::nullopt;
    return invalid_limit_field("invalid " + std::string(what) + ": it is not valid UTF-8",
                               "use UTF-8 text");
}

std::string with_unit(LimitAmount amount, const LimitState& limit) {
    return amount.text() + (limit.unit.empty() ? "" : " " + limit.unit);
}

std::string holders_text(const LimitState& limit) {
    std::string text;
    for (std::size_t i = 0; i < std::min(limit.holders.size(), holders_named); ++i) {
        const Reservation& holder = limit.holders[i];
        text += i == 0 ? "; " : ", ";
        text += holder.agent.empty() ? "an unnamed agent" : holder.agent;
        text += holder.state == ReservationState::held ? " holds " : " has not settled ";
        text += holder.counted.text() + " (" + holder.id + ")";
    }
    return limit.holders.size() > holders_named ? text + ", and others" : text;
}

}  // namespace

std::optional<Error> fault_in_limit_name(const std::string& name) {
    if (auto fault = fault_in_limit_text("limit name", name, limit_name_bytes)) return fault;
    if (crdt::is_key(name)) return std::nullopt;
    return invalid_limit_field("'" + name + "' is not a valid limit name",
                               "use non-empty segments between '/', without control characters");
}

std::optional<Error> fault_in_limit_amount(LimitAmount amount) {
    if (amount.millionths >= 0 && amount.millionths <= LimitAmount::max) return std::nullopt;
    return LimitAmount::parse(amount.text()).error();
}

std::optional<Error> fault_in_limit(const LimitSetAsk& ask) {
    if (auto fault = fault_in_limit_name(ask.name)) return fault;
    if (auto fault = fault_in_limit_amount(ask.amount)) return fault;
    const Duration period = ask.options.period;
    if (period != Duration{} && (period < limit_period_min || period > limit_period_max)) {
        return invalid_limit_field(
            "invalid period: " + std::to_string(count_ms(period)) + " ms, expected 1 s to 366 days",
            "use a period such as 1d");
    }
    return fault_in_limit_text("unit", ask.options.unit, limit_unit_bytes);
}

std::optional<Error> fault_in_reservation(const ReserveAsk& ask) {
    const ReserveOptions& options = ask.options;
    if (auto fault = fault_in_limit_name(ask.limit)) return fault;
    if (auto fault = fault_in_limit_amount(ask.amount)) return fault;
    if (ask.amount.millionths == 0) {
        return Error{ErrorCode::invalid, "amount_invalid",
                     "invalid amount '0': a reservation must be larger than 0",
                     "reserve the most that the work may cost", Changed::no};
    }
    if (options.term <= Duration{} || options.term > hold_term_max) {
        return invalid_limit_field(
            "invalid duration of the hold: " + std::to_string(count_ms(options.term)) +
                " ms, expected 1 ms to 30 days",
            "use a duration such as 30s");
    }
    if (auto fault = fault_in_limit_text("agent", options.agent, limits::name_bytes)) return fault;
    if (auto fault = fault_in_limit_text("unit", options.unit, limit_unit_bytes)) return fault;
    return fault_in_limit_text("reservation id", options.id, reservation_id_bytes);
}

std::optional<Error> fault_in_settlement(const Settlement& settlement) {
    if (settlement.id.empty()) {
        return invalid_limit_field("the reservation id is empty", "pass the id of the reservation");
    }
    if (auto fault = fault_in_limit_amount(settlement.amount)) return fault;
    if (auto fault = fault_in_limit_text("reservation id", settlement.id, reservation_id_bytes)) {
        return fault;
    }
    return fault_in_limit_text("return id", settlement.return_id, reservation_id_bytes);
}

std::optional<Error> fault_in_unit(const std::string& limit, const std::string& unit,
                                   const std::string& asked) {
    if (asked.empty() || asked == unit) return std::nullopt;
    return Error{ErrorCode::conflict, "limit_differs",
                 "the limit '" + limit + "' has " +
                     (unit.empty() ? "no unit" : "the unit " + unit) + ", not " + asked,
                 "use its unit; to change the unit, remove the limit and set it again",
                 Changed::no};
}

Error limit_missing(const std::string& name) {
    return {ErrorCode::not_found, "limit_missing", "there is no limit '" + name + "'",
            "create it with starling limit set; starling limit ls lists the limits", Changed::no};
}

Error limit_reached(const LimitState& limit, LimitAmount asked) {
    const char* hint = limit.period == Duration{}
                           ? "reserve less, wait for a settlement, or raise the limit"
                           : "reserve less, or wait for the next period";
    if (asked > limit.amount) hint = "this is more than the whole limit; reserve less, or raise it";
    return {ErrorCode::conflict, "limit_reached",
            "cannot reserve " + with_unit(asked, limit) + " of '" + limit.name + "': " +
                limit.free.text() + " of " + limit.amount.text() + " is free" + holders_text(limit),
            hint, Changed::no};
}

Error share_used(const LimitState& limit, LimitAmount asked, LimitAmount left,
                 const std::string& cause) {
    return {ErrorCode::conflict, "share_used",
            "cannot reserve " + with_unit(asked, limit) + " of '" + limit.name +
                "': this node can grant only " + left.text() + ", because " + cause,
            "retry when the nodes respond; for a node that is gone, see starling help limit "
            "reconcile",
            Changed::no};
}

Error reservation_moving(const std::string& id) {
    return {ErrorCode::no_quorum, "reservation_unreachable",
            "the reservation '" + id + "' is being handed over, because its node leaves the mesh",
            "try again shortly", Changed::no};
}

Error reservation_missing(const std::string& id) {
    return {ErrorCode::not_found, "reservation_missing", "no node has a reservation '" + id + "'",
            "check the id; a node keeps a reservation for a day after its hold ends", Changed::no};
}

bool is_cancelled(const Reservation& reservation) {
    return reservation.state == ReservationState::settled && reservation.counted.millionths == 0;
}

Error reservation_cancelled(const std::string& id) {
    return {
        ErrorCode::conflict, "id_differs",
        "the reservation '" + id + "' was cancelled or returned in full, so it reserves nothing",
        "use a new id for another attempt", Changed::no};
}

Error reservation_settled(const Reservation& first) {
    return {ErrorCode::conflict, "reservation_settled",
            "the reservation '" + first.id + "' is already settled with " + first.counted.text() +
                ", so it reserves nothing more",
            "skip the work that it has paid for, or use a new id for another attempt", Changed::no};
}

Error reservation_differs(const std::string& id, std::string_view done, Millionths first,
                          Millionths now) {
    return {ErrorCode::conflict, "id_differs",
            "the id '" + id + "' has already " + std::string(done) + " " +
                LimitAmount{first}.text() + ", not " + LimitAmount{now}.text(),
            done == "settled" ? "use starling limit return to give a part of it back"
                              : "use a new id for a new request",
            Changed::no};
}

Error return_too_large(const std::string& id, Millionths amount, Millionths counted) {
    return {ErrorCode::invalid, "amount_invalid",
            "cannot return " + LimitAmount{amount}.text() + ": the reservation '" + id +
                "' counts only " + LimitAmount{counted}.text(),
            "return at most that amount", Changed::no};
}

}  // namespace starling::node
