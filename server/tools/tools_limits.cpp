// Tools of a model: spending from budgets that all agents share. A model cannot set a limit.
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/tools/tools.hpp"
#include <starling/limit.hpp>

#include <fmt/format.h>

#include <utility>

namespace starling::cli {
namespace {

// A double keeps 15 digits, so that 0.1 + 0.2 is 0.3.
std::string amount_argument_text(Fields& in) {
    const Value amount = in.required_value("amount");
    if (const auto* text = amount.as<std::string>()) return *text;
    const auto* real = amount.as<double>();
    return real == nullptr ? json_text(amount) : fmt::format("{:.15g}", *real);
}

// Amounts in results are decimal strings, which are exact.
Value::Map shown_model_limit(const LimitState& limit) {
    Value::Map shown{{"name", limit.name},
                     {"amount", limit.amount.text()},
                     {"spent", limit.spent.text()},
                     {"held", limit.held.text()},
                     {"free", limit.free.text()}};
    put_text(shown, "unit", limit.unit);
    if (limit.resets_ms > 0)
        shown["resets_at"] = time_text(static_cast<std::uint64_t>(limit.resets_ms));
    if (limit.stale) shown["stale"] = true;
    return shown;
}

Value::Map shown_model_reservation(const Reservation& reservation) {
    return {{"id", reservation.id},
            {"limit", reservation.limit},
            {"state", text_value(name_of(reservation.state))},
            {"counted", reservation.counted.text()}};
}

void list_model_limits(ToolCall& call) {
    const std::string prefix = call.arguments.text("prefix");
    const std::string after = call.arguments.text("after");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::list_limits(prefix, after)), [](const LimitPage& page) {
        return shown_page(page, shown_each(page.limits, shown_model_limit));
    });
}

void reserve_as_model(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string limit = in.required("limit");
    const auto amount = LimitAmount::parse_cost(amount_argument_text(in));
    const ReserveOptions options{in.text("id"), call.agent, call.seconds("hold_seconds")};
    if (const auto error = in.error()) return call.answer.refuse(*error);
    if (!amount) return call.answer.refuse(amount.error());
    // As a stream, the call ends when its client disconnects, so nothing is granted to nobody.
    auto request = calls::try_reserve(limit, *amount, options);
    call.answer.keep(call.node.follow(
        calls::Stream<ReserveOutcome>{std::move(request.call), std::move(request.read)},
        [answer = call.answer](const Result<ReserveOutcome>& outcome) {
            if (!outcome) return answer.refuse(outcome.error());
            const std::optional<Error>& refusal = outcome->refusal;
            if (refusal) return answer.refuse(*refusal, shown_model_limit(outcome->limit));
            answer.give(shown_model_reservation(outcome->reservation));
        }));
}

void settle_as_model(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string id = in.required("id");
    const auto spent = LimitAmount::parse_cost(amount_argument_text(in));
    const SettleOptions options{in.text("limit")};
    if (const auto error = in.error()) return call.answer.refuse(*error);
    if (!spent) return call.answer.refuse(spent.error());
    call.answer.give(call.node.ask(calls::settle(id, *spent, options)), shown_model_reservation);
}

const std::vector<Tool> limit_tool_table{
    {"limit_list",
     "Lists the budgets that all agents share, and how much of each is free.",
     Tool::reads,
     list_model_limits,
     "items:[(name amount spent held free unit? resets_at? stale?:bool)] more_after?",
     {{"prefix", "only names that begin with this"}, cursor_argument()}},
    {"limit_reserve",
     "Reserves an amount of a shared budget before you spend it. Fails if too little is free. The "
     "whole amount counts until you call limit_settle.",
     Tool::changes,
     reserve_as_model,
     "id limit state counted",
     {{"limit", "from limit_list", Field::text, Field::required},
      {"amount", "the most that you may spend", Field::value, Field::required, "number"},
      {"id", "idempotency key, which also names the reservation"},
      ranged("hold_seconds", "after this time it is listed as unsettled", {1, 86'400}, 600)}},
    {"limit_settle",
     "Records what you really spent of a reservation, and frees the rest.",
     Tool::changes,
     settle_as_model,
     "id limit state counted",
     {{"id", "from limit_reserve", Field::text, Field::required},
      {"amount", "what you spent; 0 cancels the reservation", Field::value, Field::required,
       "number"},
      {"limit", "only if ids collide"}}},
};

}  // namespace

std::span<const Tool> limit_tools() {
    return limit_tool_table;
}

}  // namespace starling::cli
