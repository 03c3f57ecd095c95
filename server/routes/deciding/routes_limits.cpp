// Limits and their reservations (starling/limit.hpp).
#include "server/documents/documents.hpp"
#include "server/documents/fields.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include <starling/limit.hpp>

#include <fmt/format.h>

#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view limits_path = "/v1/limits/";
constexpr std::string_view reservations_path = "/v1/reservations/";
constexpr std::chrono::milliseconds limit_timeout{4000};

Result<LimitAmount> amount_in(const Value& value) {
    if (const auto* text = value.as<std::string>()) return LimitAmount::parse(*text);
    if (const auto* real = value.as<double>()) return LimitAmount::parse(fmt::format("{}", *real));
    return LimitAmount::parse(json_text(value));
}

// Rounds up. A double keeps 15 digits, so that 0.1 + 0.2 is 0.3.
Result<LimitAmount> cost_in(const Value& value) {
    if (auto exact = amount_in(value)) return exact;
    if (const auto* text = value.as<std::string>()) return LimitAmount::parse_cost(*text);
    const auto* real = value.as<double>();
    return LimitAmount::parse_cost(real == nullptr ? json_text(value)
                                                   : fmt::format("{:.15g}", *real));
}

// Fails the exchange if a field or the amount is invalid.
std::optional<LimitAmount> last_amount_in(Fields& in, std::string_view key,
                                          const Exchange& exchange,
                                          Result<LimitAmount> (*read)(const Value&) = amount_in) {
    const auto amount = read(in.required_value(key));
    const auto error = in.error();
    if (!error && amount) return *amount;
    exchange.fail(error ? *error : amount.error());
    return std::nullopt;
}

Value::Map reservation_document(const Reservation& reservation) {
    return {{"id", reservation.id},
            {"limit", reservation.limit},
            {"agent", reservation.agent},
            {"node", reservation.node},
            {"state", text_value(name_of(reservation.state))},
            {"amount", amount_value(reservation.amount)},
            {"counted", amount_value(reservation.counted)},
            {"period", number_value(reservation.period)},
            {"since_at", time_value(static_cast<std::uint64_t>(reservation.since_ms))},
            {"repeated", reservation.repeated},
            {"conflicted", reservation.conflicted}};
}

Value::Map limit_totals_document(const LimitState& limit) {
    return {{"name", limit.name},
            {"unit", limit.unit},
            {"amount", amount_value(limit.amount)},
            {"per_ms", limit.period.count() == 0 ? Value() : ms_value(limit.period)},
            {"period", number_value(limit.period_number)},
            {"resets_at", time_value(static_cast<std::uint64_t>(limit.resets_ms))},
            {"spent", amount_value(limit.spent)},
            {"held", amount_value(limit.held)},
            {"unreported", amount_value(limit.unreported)},
            {"free", amount_value(limit.free)},
            {"over", amount_value(limit.over)},
            {"stale", limit.stale}};
}

Value::Map limit_document(const LimitState& limit) {
    Value::List shares;
    for (const LimitShare& share : limit.shares) {
        shares.emplace_back(Value::Map{{"node", share.node},
                                       {"state", text_value(name_of(share.state))},
                                       {"size", amount_value(share.size)},
                                       {"used", amount_value(share.used)}});
    }
    Value::List holders;
    for (const Reservation& each : limit.holders) holders.emplace_back(reservation_document(each));
    Value::Map document = limit_totals_document(limit);
    document["shares"] = std::move(shares);
    document["holders"] = std::move(holders);
    return document;
}

void get_limits(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string prefix = in.text("prefix");
    const std::string after = in.text("after");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::list_limits(prefix, after)), exchange, [](const LimitPage& page) {
        Value::List items;
        for (const LimitState& each : page.limits) items.emplace_back(limit_totals_document(each));
        return Value::Map{
            {"items", std::move(items)}, {"more", page.more}, {"last", text_or_null(page.last)}};
    });
}

void get_limit(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const auto timeout = in.duration("timeout_ms", limit_timeout);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::limit(path_rest(request, limits_path), timeout)), exchange,
                limit_document);
}

void post_limit(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const bool has_period = in.has("per_ms");
    const LimitOptions options{in.text("unit"), in.duration("per_ms", {}),
                               in.duration("timeout_ms", limit_timeout)};
    if (has_period && options.period.count() == 0)
        in.fault("per_ms", "per_ms must be at least 1000");
    const auto amount = last_amount_in(in, "amount", exchange);
    if (!amount) return;
    answer_with(node.ask(calls::set_limit(path_rest(request, limits_path), *amount, options)),
                exchange, limit_document);
}

void delete_limit(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = request.body.empty() ? Fields::of_query(request) : Fields::of_body(request);
    const auto timeout = in.duration("timeout_ms", limit_timeout);
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string name = path_rest(request, limits_path);
    answer_with(node.ask(calls::remove_limit(name, timeout)), exchange, [name](const Unit&) {
        return Value::Map{{"name", name}};
    });
}

void post_reconciliation(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string holder = in.required("node");
    const ReconcileOptions options{in.flag("stopped"), in.duration("timeout_ms", limit_timeout)};
    const auto spent = last_amount_in(in, "spent", exchange);
    if (!spent) return;
    const std::string name = path_rest(request, limits_path, "/reconcile");
    answer_with(node.ask(calls::reconcile_limit(name, holder, *spent, options)), exchange,
                limit_document);
}

void post_reservation(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const ReserveOptions options{
        in.text("id"),   in.text("agent"),  in.duration("term_ms", std::chrono::minutes{10}),
        in.text("unit"), in.flag("unique"), in.duration("timeout_ms", limit_timeout)};
    const auto amount = last_amount_in(in, "amount", exchange, cost_in);
    if (!amount) return;
    const auto respond = [exchange](const Result<ReserveOutcome>& outcome) {
        if (!outcome) return exchange.fail(outcome.error());
        const std::optional<Error>& refusal = outcome->refusal;
        if (refusal) return refuse(exchange, *refusal, limit_document(outcome->limit));
        exchange.reply(Value(reservation_document(outcome->reservation)));
    };
    // As a stream, the call ends when its client disconnects, so nothing is granted to nobody.
    auto ask = calls::try_reserve(path_rest(request, limits_path, "/reserve"), *amount, options);
    auto watch = node.follow(
        calls::Stream<ReserveOutcome>{std::move(ask.call), std::move(ask.read)}, respond);
    if (!watch) return exchange.fail(watch.error());
    const auto kept = std::make_shared<std::optional<Watch>>(std::move(*watch));
    exchange.when_abandoned([kept] { kept->reset(); });
}

void post_settlement(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const SettleOptions options{in.text("limit")};
    const auto spent = last_amount_in(in, "amount", exchange, cost_in);
    if (!spent) return;
    const std::string id = path_rest(request, reservations_path, "/settle");
    answer_with(node.ask(calls::settle(id, *spent, options)), exchange, reservation_document);
}

void post_hold_end(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const SettleOptions options{in.text("limit")};
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::end_hold(path_rest(request, reservations_path, "/end"), options)),
                exchange, reservation_document);
}

void post_return(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const SettleOptions options{in.text("limit")};
    const std::string return_id = in.text("id");
    const auto amount = last_amount_in(in, "amount", exchange);
    if (!amount) return;
    const std::string id = path_rest(request, reservations_path, "/return");
    answer_with(node.ask(calls::return_amount(id, *amount, return_id, options)), exchange,
                reservation_document);
}

constexpr Field limit_amount_field{
    "amount", "a number or a decimal string, from 0 to 10^12 with at most 6 decimal places",
    Field::value, Field::required};
constexpr Field limit_cost_field{
    "amount", "a number or a decimal string up to 10^12, which is rounded up to 6 decimal places",
    Field::value, Field::required};
constexpr Field limit_timeout_field{"timeout_ms", "how long to wait for a quorum", Field::duration};
constexpr Field limit_of_id_field{"limit", "the limit, if several have a reservation with this id"};

const std::vector<Route> limit_route_table{
    {"GET",
     "/v1/limits",
     needs(scope::read | scope::work),
     "LimitPage",
     "lists limits with their totals",
     get_limits,
     {{"prefix", "only limits whose names start with this"},
      {"after", "the cursor of the previous page"}},
     Answer::late},
    {"GET",
     "/v1/limits/{limit}",
     needs(scope::read | scope::work),
     "Limit",
     "returns a limit with its shares and holders",
     get_limit,
     {limit_timeout_field},
     Answer::late},
    {"POST",
     "/v1/limits/{limit}",
     needs(scope::admin),
     "Limit",
     "creates a limit, or raises or lowers it",
     post_limit,
     {limit_amount_field,
      {"unit", "a label such as EUR"},
      {"per_ms", "the period after which the limit is free again", Field::duration},
      limit_timeout_field},
     Answer::late},
    {"DELETE",
     "/v1/limits/{limit}",
     needs(scope::admin),
     "RemovedLimit",
     "removes a limit with its reservations",
     delete_limit,
     {limit_timeout_field},
     Answer::late},
    {"POST",
     "/v1/limits/{limit}/reconcile",
     needs(scope::admin),
     "Limit",
     "replaces the share of a node that is gone with what it really spent",
     post_reconciliation,
     {{"node", "the node's name or id", Field::text, Field::required},
      {"spent", "the total that the node spent in this period", Field::value, Field::required},
      {"stopped", "the caller guarantees that the silent node does not run", Field::flag},
      limit_timeout_field},
     Answer::late},
    {"POST",
     "/v1/limits/{limit}/reserve",
     needs(scope::work),
     "Reservation",
     "reserves an amount, which counts in full until it is settled",
     post_reservation,
     {limit_cost_field,
      {"id", "an idempotency key, which also names the reservation"},
      {"agent", "the agent that holds the reservation"},
      {"term_ms", "after this time the hold is listed as unsettled", Field::duration},
      {"unit", "refuse the request unless the limit has this unit"},
      {"unique", "the id is random, and the client sends it to no other node", Field::flag},
      limit_timeout_field},
     Answer::late},
    {"POST",
     "/v1/reservations/{reservation}/settle",
     needs(scope::work),
     "Reservation",
     "records what was spent, and frees the rest of the reservation",
     post_settlement,
     {limit_cost_field, limit_of_id_field},
     Answer::late},
    {"POST",
     "/v1/reservations/{reservation}/end",
     needs(scope::work),
     "Reservation",
     "ends a hold without a settlement, so that it counts as spent",
     post_hold_end,
     {limit_of_id_field},
     Answer::late},
    {"POST",
     "/v1/reservations/{reservation}/return",
     needs(scope::work),
     "Reservation",
     "frees a part of what a reservation counts, as for a refund",
     post_return,
     {limit_amount_field, {"id", "an idempotency key for this return"}, limit_of_id_field},
     Answer::late},
};

}  // namespace

LimitAmount cost_field_in(Fields& in, const std::string& key) {
    const auto amount = cost_in(in.required_value(key));
    if (!amount) in.fault(key, amount.error().message);
    return amount.value_or(LimitAmount{});
}

TaskReservation task_reservation_in(Fields& in) {
    const LimitAmount amount = cost_field_in(in, "amount");
    return {in.required("limit"), amount, in.text("unit"), in.text("agent")};
}

std::span<const Route> limit_routes() {
    return limit_route_table;
}

}  // namespace starling::cli
