// The checks of requests about limits, and the errors that they end with.
//
// Pure functions, thread safe.
#pragma once

#include "node/services/limits/limit_record.hpp"

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace starling::node {

inline constexpr Duration hold_term_max = std::chrono::hours{30 * 24};

[[nodiscard]] std::optional<Error> fault_in_limit_name(const std::string& name);
[[nodiscard]] std::optional<Error> fault_in_limit_amount(LimitAmount amount);
[[nodiscard]] std::optional<Error> fault_in_limit(const LimitSetAsk& ask);
[[nodiscard]] std::optional<Error> fault_in_reservation(const ReserveAsk& ask);
[[nodiscard]] std::optional<Error> fault_in_settlement(const Settlement& settlement);

// limit_differs, unless `asked` is empty or the limit's unit.
[[nodiscard]] std::optional<Error> fault_in_unit(const std::string& limit, const std::string& unit,
                                                 const std::string& asked);

[[nodiscard]] Error limit_missing(const std::string& name);
[[nodiscard]] Error limit_reached(const LimitState& limit, LimitAmount asked);
// `cause` says why the node cannot get more.
[[nodiscard]] Error share_used(const LimitState& limit, LimitAmount asked, LimitAmount left,
                               const std::string& cause);
// Whether it is settled and counts nothing.
[[nodiscard]] bool is_cancelled(const Reservation& reservation);
[[nodiscard]] Error reservation_cancelled(const std::string& id);
[[nodiscard]] Error reservation_moving(const std::string& id);
[[nodiscard]] Error reservation_missing(const std::string& id);
[[nodiscard]] Error reservation_settled(const Reservation& first);

// `done` is what happened under the id: "reserved", "settled" or "returned".
[[nodiscard]] Error reservation_differs(const std::string& id, std::string_view done,
                                        Millionths first, Millionths now);
[[nodiscard]] Error return_too_large(const std::string& id, Millionths amount, Millionths counted);

}  // namespace starling::node
