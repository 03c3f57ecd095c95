// The requests for limits, and their amounts as text.
#include "node/calls/limits.hpp"
#include "node/client/questions.hpp"

#include <algorithm>
#include <charconv>

namespace starling {
namespace {

constexpr std::int64_t amount_decimals = 6;
constexpr std::int64_t amount_digits_max = 19;
constexpr std::size_t amount_text_shown = 40;

tl::unexpected<Error> invalid_amount(std::string_view text, const char* why) {
    const bool is_plain = text.size() <= amount_text_shown &&
                          std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
    const std::string shown = is_plain ? " '" + std::string(text) + "'" : "";
    return failure(ErrorCode::invalid, "amount_invalid", "invalid amount" + shown + ": " + why,
                   "use a number from 0 to 10^12 with at most 6 decimal places, such as 0.25");
}

bool has_only_digits(std::string_view text) {
    return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

// The value of "+6" or "-2". A huge one is cut to a value that is still out of range.
std::optional<std::int64_t> decimal_exponent(std::string_view text) {
    const bool is_negative = text.starts_with('-');
    if (is_negative || text.starts_with('+')) text.remove_prefix(1);
    if (!has_only_digits(text)) return std::nullopt;
    std::int32_t exponent = INT32_MAX;
    std::from_chars(text.data(), text.data() + text.size(), exponent);
    return is_negative ? -std::int64_t{exponent} : std::int64_t{exponent};
}

Result<LimitAmount> parsed_amount(std::string_view text, bool rounds_up) {
    const bool is_negative = text.starts_with('-');
    const std::string_view number = text.substr(is_negative ? 1 : 0);
    const std::size_t mark = number.find_first_of("eE");
    const auto exponent = decimal_exponent(mark == number.npos ? "0" : number.substr(mark + 1));
    std::string digits(number.substr(0, mark));
    const std::size_t point = std::min(digits.find('.'), digits.size());
    digits.erase(point, 1);
    if (!exponent || !has_only_digits(digits)) return invalid_amount(text, "it is not a number");
    std::int64_t zeros =
        amount_decimals + *exponent - static_cast<std::int64_t>(digits.size() - point);
    digits.erase(0, digits.find_first_not_of('0'));
    if (digits.empty()) return LimitAmount{};
    if (is_negative) return invalid_amount(text, "it is negative");
    for (; digits.back() == '0'; ++zeros) digits.pop_back();
    const std::int64_t carry = zeros < 0 ? 1 : 0;
    if (zeros < 0) {
        if (!rounds_up) return invalid_amount(text, "it has more than 6 decimal places");
        const std::int64_t kept = static_cast<std::int64_t>(digits.size()) + zeros;
        if (kept <= 0) return LimitAmount{1};
        digits.resize(static_cast<std::size_t>(kept));
        zeros = 0;
    }
    std::int64_t value = LimitAmount::max + 1;
    if (static_cast<std::int64_t>(digits.size()) + zeros <= amount_digits_max) {
        digits.append(static_cast<std::size_t>(zeros), '0');
        std::from_chars(digits.data(), digits.data() + digits.size(), value);
    }
    if (value > LimitAmount::max - carry) return invalid_amount(text, "it is larger than 10^12");
    return LimitAmount{value + carry};
}

}  // namespace

Result<LimitAmount> LimitAmount::parse(std::string_view text) {
    return parsed_amount(text, false);
}

Result<LimitAmount> LimitAmount::parse_cost(std::string_view text) {
    return parsed_amount(text, true);
}

std::string LimitAmount::text() const {
    const std::int64_t rest = millionths % one;
    std::string whole = std::to_string(millionths / one);
    if (rest == 0) return whole;
    if (millionths < 0 && whole == "0") whole = "-0";
    std::string fraction = std::to_string(one + (rest < 0 ? -rest : rest)).substr(1);
    fraction.erase(fraction.find_last_not_of('0') + 1);
    return whole + '.' + fraction;
}

std::string_view name_of(ReservationState state) {
    if (state == ReservationState::held) return "held";
    return state == ReservationState::settled ? "settled" : "unsettled";
}

std::string_view name_of(ShareState state) {
    if (state == ShareState::reported) return "reported";
    return state == ShareState::silent ? "silent" : "lost";
}

namespace calls {

Request<LimitState> set_limit(const std::string& name, LimitAmount amount,
                              const LimitOptions& options) {
    return detail::request_of(node::LimitSetAsk{name, amount, options});
}

Request<LimitState> limit(const std::string& name, std::chrono::nanoseconds timeout) {
    return detail::request_of(node::LimitShowAsk{name, timeout});
}

Request<LimitPage> list_limits(const std::string& prefix, const std::string& after) {
    return detail::request_of(node::LimitListAsk{prefix, after});
}

Request<Unit> remove_limit(const std::string& name, std::chrono::nanoseconds timeout) {
    return detail::request_of(node::LimitRemoveAsk{name, timeout}, detail::unit);
}

Request<LimitState> reconcile_limit(const std::string& name, const std::string& node,
                                    LimitAmount spent, const ReconcileOptions& options) {
    return detail::request_of(starling::node::LimitReconcileAsk{name, node, spent, options});
}

Request<Reservation> reserve(const std::string& limit, LimitAmount amount,
                             const ReserveOptions& options) {
    const auto read = [](ByteView bytes, Duration /*now*/) -> Result<Reservation> {
        auto outcome = detail::decoded_answer<ReserveOutcome>(bytes);
        if (!outcome) return tl::unexpected<Error>(std::move(outcome.error()));
        std::optional<Error>& refusal = outcome->refusal;
        if (refusal) return tl::unexpected<Error>(std::move(*refusal));
        return std::move(outcome->reservation);
    };
    return {detail::encoded_call(node::ReserveAsk{limit, amount, options}), read};
}

Request<ReserveOutcome> try_reserve(const std::string& limit, LimitAmount amount,
                                    const ReserveOptions& options) {
    return detail::request_of(node::ReserveAsk{limit, amount, options});
}

Request<Reservation> settle(const std::string& id, LimitAmount spent,
                            const SettleOptions& options) {
    return detail::request_of(node::SettleAsk{{node::SettlementKind::settle, id, spent}, options});
}

Request<Reservation> end_hold(const std::string& id, const SettleOptions& options) {
    return detail::request_of(node::SettleAsk{{node::SettlementKind::end_hold, id}, options});
}

Request<Reservation> return_amount(const std::string& id, LimitAmount amount,
                                   const std::string& return_id, const SettleOptions& options) {
    return detail::request_of(
        node::SettleAsk{{node::SettlementKind::give_back, id, amount, return_id}, options});
}

}  // namespace calls
}  // namespace starling
