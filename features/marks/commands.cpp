// Marks: mark and marks.
#include "cli/commands.hpp"

#include "cli/client/asking.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"
#include <starling/mark.hpp>

#include <fmt/format.h>

#include <charconv>
#include <cmath>

namespace starling::cli {
namespace {

Result<double> mark_amount_of(const std::string& word) {
    double amount = 0;
    const char* last = word.data() + word.size();
    const auto [end, error] =
        std::from_chars(word.data() + (word.starts_with('+') ? 1 : 0), last, amount);
    if (error == std::errc{} && end == last && std::isfinite(amount)) return amount;
    return failure(ErrorCode::invalid, "invalid",
                   "the amount " + printable(word) + " is not a number",
                   "write it as 2, 0.25 or -1");
}

std::string mark_strength_text(const Value& mark) {
    const auto* real = at(mark, "strength").as<double>();
    return real == nullptr ? json_text(at(mark, "strength")) : fmt::format("{:.6g}", *real);
}

Result<Exit> leave_mark(const Invocation& call, Terminal& terminal) {
    if (call.words[0].empty()) {
        return failure(ErrorCode::invalid, "invalid", "the key of the mark is empty",
                       "pass a key such as route/a-b");
    }
    const auto amount = mark_amount_of(call.words.size() > 1 ? call.words[1] : "1");
    if (!amount) return tl::unexpected(amount.error());
    const auto half_life = duration_of(call, "half-life");
    if (!half_life) return tl::unexpected(half_life.error());
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const Value::Map body{
        {"amount", *amount}, {"half_life_ms", *half_life}, {"id", call.text("id")}};
    const auto answer = client->post("/v1/marks/" + percent_encoded(call.words[0]), body);
    return print(answer, terminal, [](const Value& mark) {
        return printable(text_at(mark, "key")) + "  strength " + mark_strength_text(mark);
    });
}

Result<Exit> show_marks(const Invocation& call, Terminal& terminal) {
    const auto top = call.number("top", 1, marks_top_max);
    if (!top) return tl::unexpected(top.error());
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const std::string prefix = call.words.empty() ? "" : call.words[0];
    const auto answer =
        client->get("/v1/marks" + query_of({{"prefix", prefix}, {"top", std::to_string(*top)}}));
    auto exit = print(answer, terminal, [](const Value& list) {
        std::vector<std::vector<std::string>> rows{{"KEY", "STRENGTH"}};
        for (const Value& each : list_at(list, "items")) {
            rows.push_back({printable(text_at(each, "key")), mark_strength_text(each)});
        }
        return rows.size() == 1 ? std::string("there are no marks\n") : table_text(rows);
    });
    if (answer && flag_at(*answer, "more")) terminal.note("weaker marks follow; raise --top");
    return exit;
}

const std::vector<Command> mark_table{
    {.name = "mark",
     .group = "state",
     .summary = "add an amount that fades to the mark under a key",
     .usage = "KEY [AMOUNT]",
     .options = {{"half-life", "TIME", "the time in which the amount halves (default 1m)"},
                 {"id", "ID", "idempotency key: repeating the mark within an hour has no effect"}},
     .examples = {"starling mark route/a-b", "starling mark route/a-c -0.5 --half-life 10m"},
     .notes = "AMOUNT is 1 by default, and may be negative. The marks of all nodes add up. A mark "
              "is separate from the value under the same key.",
     .run = leave_mark},
    {.name = "marks",
     .group = "state",
     .summary = "list marks by prefix, strongest first",
     .usage = "[PREFIX]",
     .options = {{"top", "N", "show only the N strongest marks, up to 1000", "100"}},
     .examples = {"starling marks route/ --top 3"},
     .run = show_marks},
};

}  // namespace

std::span<const Command> mark_commands() {
    return mark_table;
}

}  // namespace starling::cli
