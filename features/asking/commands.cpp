// The command that asks one agent or several for an answer.
#include "cli/commands.hpp"

#include "base/characters.hpp"
#include "cli/client/asking.hpp"
#include "cli/client/bid_options.hpp"
#include "cli/client/values.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/http/message.hpp"
#include "server/http/server.hpp"

#include <fmt/format.h>

#include <chrono>
#include <cstdint>

namespace starling::cli {
namespace {

bool asks_several(const Invocation& call) {
    return call.has("answers") || call.has("agents") || call.has("merge");
}

tl::unexpected<Error> bad_ask_option(const std::string& message) {
    return failure(ErrorCode::invalid, "bad_option", message, "starling help ask");
}

// "ann=2,bob=0.5"
Result<Value> ask_weights(const std::string& text) {
    Value::Map weights;
    for (const std::string& item : split(text, ',')) {
        const std::size_t sign = item.rfind('=');
        const auto weight = json_value(item.substr(sign + 1));
        if (sign == std::string::npos || !weight ||
            !weights.emplace(item.substr(0, sign), *weight).second) {
            return bad_ask_option("--weights: expected each agent once, as in ann=2,bob=0.5");
        }
    }
    return Value(std::move(weights));
}

Result<void> add_several_fields(const Invocation& call, Value::Map& body) {
    if (call.has("max-age")) return bad_ask_option("--max-age applies only to a single answer");
    if (call.has("answers") && call.has("agents")) {
        return bad_ask_option("--answers and --agents exclude each other");
    }
    if (call.has("answers") && call.text("answers") != "all") {
        const auto count = call.number("answers", 1, 256);
        if (!count) return tl::unexpected(count.error());
        body["n"] = *count;
    }
    if (call.has("agents")) {
        const auto names = split(call.text("agents"), ',');
        body["agents"] = Value::List(names.begin(), names.end());
    }
    body["merge"] = call.text("merge");
    body["field"] = call.text("field");
    if (!call.has("weights")) return {};
    auto weights = ask_weights(call.text("weights"));
    if (!weights) return tl::unexpected(weights.error());
    body["weights"] = std::move(*weights);
    return {};
}

Result<Value::Map> ask_body(const Invocation& call) {
    auto payload = value_of_word(call, call.words[1], payload_options);
    if (!payload) return tl::unexpected(payload.error());
    auto prefer = preference_of(call);
    if (!prefer) return tl::unexpected(prefer.error());
    auto within = duration_of(call, "within");
    if (!within) return tl::unexpected(within.error());
    if (call.timeout_given) {
        const auto* budget = within->as<std::int64_t>();
        if (budget == nullptr || *budget > call.timeout.count()) *within = timeout_value(call);
    }
    auto max_age = duration_of(call, "max-age");
    if (!max_age) return tl::unexpected(max_age.error());
    Value::Map body{{"skill", call.words[0]},
                    {"payload", std::move(*payload)},
                    {"within_ms", std::move(*within)},
                    {"parent", environment_value("STARLING_TASK_ID").value_or("")},
                    {"require", call.text("require")},
                    {"prefer", std::move(*prefer)},
                    {"id", call.text("id")},
                    {"agent", call.text("as")}};
    if (call.has("fallback")) {
        auto fallback = value_of_word(call, call.text("fallback"), {});
        if (!fallback) return tl::unexpected(fallback.error());
        body["fallback"] = std::move(*fallback);
    }
    if (asks_several(call)) {
        const auto added = add_several_fields(call, body);
        if (!added) return tl::unexpected(added.error());
    } else if (call.has("field") || call.has("weights")) {
        return bad_ask_option("--field and --weights need --merge");
    } else {
        body["max_age_ms"] = std::move(*max_age);
    }
    return body;
}

Exit print_one_answer(const Value& result, Terminal& terminal) {
    print_value(map_of(result), at(result, "value"), ValueForm::line, terminal);
    const std::string source = text_at(result, "source");
    if (source == "live" || terminal.format() != Format::text) return Exit::ok;
    const std::string what = source == "cached"
                                 ? fmt::format("cached, {} ms old", number_at(result, "age_ms"))
                                 : "the fallback";
    terminal.note(fmt::format("the value is {}: {}", what, printable(text_at(result, "reason"))));
    return Exit::ok;
}

std::string answer_lines(const Value& result) {
    std::string text;
    for (const auto& [agent, answer] : map_of(at(result, "answers"))) {
        text += printable(agent) + "  " + value_line(answer) + '\n';
    }
    return text;
}

Result<Exit> print_answers(const Value& result, Terminal& terminal) {
    const Value::Map document = map_of(result);
    const bool has_value = document.contains("value");
    if (has_value) {
        print_value(document, at(result, "value"), ValueForm::line, terminal);
    } else {
        terminal.result(document, [&] { return answer_lines(result); });
    }
    const bool is_partial = flag_at(result, "partial");
    const bool is_text = terminal.format() == Format::text;
    if (is_partial && is_text) {
        terminal.note(fmt::format("partial result, {} of {} answers: {}",
                                  map_of(at(result, "answers")).size(), number_at(result, "wanted"),
                                  printable(text_at(result, "reason"))));
    }
    const Value& unmerged = at(result, "merge_error");
    if (!unmerged.is_null() && !has_value) {
        const Error error = error_of_problem(json_text(unmerged));
        if (!is_partial) return tl::unexpected(error);
        terminal.error(error);
    } else if (!unmerged.is_null() && is_text) {
        terminal.note("the value is the fallback: " + printable(text_at(unmerged, "message")));
    }
    return is_partial ? Exit::timed_out : Exit::ok;
}

Result<Exit> ask_agents(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto body = ask_body(call);
    if (!body) return tl::unexpected(body.error());
    const auto budget = std::chrono::milliseconds(number_at(*body, "within_ms"));
    const auto result = HttpClient(client->path(), call.timeout + budget)
                            .post(asks_several(call) ? "/v1/ask-all" : "/v1/ask", *body);
    if (!result) return tl::unexpected(result.error());
    if (asks_several(call)) return print_answers(*result, terminal);
    return print_one_answer(*result, terminal);
}

const std::vector<Command> ask_table{
    {.name = "ask",
     .group = "work",
     .summary = "ask one agent or several for an answer within a time budget",
     .usage = "SKILL PAYLOAD",
     .options = options_and(
         {{"within", "TIME", "the time budget", "1m"},
          {"fallback", "VALUE", "the value to print if there is no other"},
          {"max-age", "TIME", "without a live answer, use a cached one of at most this age"},
          {"answers", "N|all", "ask this many different agents"},
          {"agents", "A,B", "ask these agents"},
          {"merge", "RULE", "first, majority, median, best, union or weighted"},
          {"field", "NAME", "merge this field of each answer; for best, rank by it"},
          {"weights", "A=N,B=N", "for weighted: the agents' weights instead of their confidence"},
          {"require", "CONDITION", "only workers whose labels and bid satisfy CONDITION"},
          {"prefer", "RULE", "cheapest, fastest, confident, reliable, or weights: cost=1"},
          {"id", "ID", "idempotency key: no agent answers the same ask twice"},
          {"as", "AGENT", "the agent name to act as"}},
         payload_options),
     .examples = {"starling ask price '{\"sku\":42}' --within 200ms --max-age 1m --fallback 99",
                  "starling ask research 'lifetime value' --answers 3 --within 30s",
                  "starling ask estimate 42 --agents ann,bob,cid --merge median"},
     .notes =
         "With --merge alone, all agents that have the skill are asked. A cached or fallback "
         "value is noted on standard error. Under starling run, the ask gets less time than "
         "the program's own task has left. A shorter --timeout also shortens the budget. "
         "Exit code 4: an answer is missing; 6: the answers are complete but cannot be merged.",
     .run = ask_agents},
};

}  // namespace

std::span<const Command> ask_commands() {
    return ask_table;
}

}  // namespace starling::cli
