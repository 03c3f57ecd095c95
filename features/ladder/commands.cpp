// starling conflict ls, show and resolve: the concurrent values of shared keys.
#include "cli/commands.hpp"

#include "cli/client/asking.hpp"
#include "cli/client/values.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t conflict_value_width = 60;

Result<Value::List> conflicts_under(const HttpClient& client, const std::string& prefix) {
    return all_pages(client, [&](const std::string& after) {
        return "/v1/conflicts" + query_of({{"prefix", prefix}, {"after", after}});
    });
}

Result<Value::List> conflicts_of_key(const HttpClient& client, const std::string& key) {
    auto page = client.get("/v1/conflicts" + query_of({{"prefix", key}}));  // the key sorts first
    if (!page) return tl::unexpected(page.error());
    Value::List items = list_at(*page, "items");
    std::erase_if(items, [&](const Value& each) { return text_at(each, "key") != key; });
    return items;
}

// The oldest first.
Result<Value::List> escalations_with(const HttpClient& client, std::string_view field,
                                     const std::string& text) {
    auto items = all_pages(client, [&](const std::string& after) {
        return "/v1/escalations" + query_of({{field, text}, {"after", after}});
    });
    if (!items) return items;
    std::stable_sort(items->begin(), items->end(), [](const Value& a, const Value& b) {
        return text_at(a, "opened_at") < text_at(b, "opened_at");
    });
    return items;
}

// The rung at which a conflict waits, or how it ended.
std::string ladder_stage(const Value& conflict) {
    const std::string state = text_at(conflict, "state");
    if (state.empty()) return "-";
    return state == "open" ? text_at(conflict, "rung") : state;
}

bool is_overwritten(const Value& rival) {
    return at(rival, "overwritten") == Value(true);
}

std::string rival_line(const Value& rival) {
    if (flag_at(rival, "deleted")) return "(deleted)";
    const std::string type = text_at(rival, "type");
    return (type.empty() ? "" : "(" + type + ") ") + value_line(at(rival, "value"));
}

std::string resolution_line(const Value& escalation) {
    for (const Value& each : list_at(escalation, "values")) {
        const bool is_taken = text_at(each, "version") == text_at(escalation, "taken");
        if (is_taken && flag_at(each, "deleted")) return rival_line(each);
    }
    return value_line(at(escalation, "value"));
}

std::string conflicts_text(const Value::List& conflicts) {
    std::vector<std::vector<std::string>> rows{{"KEY", "VALUE", "BY", "RUNG", "VERSION"}};
    for (const Value& conflict : conflicts) {
        for (const Value& each : list_at(conflict, "values")) {
            const std::string agent = printable(text_at(each, "agent"));
            rows.push_back({printable(text_at(conflict, "key")),
                            shortened(rival_line(each), conflict_value_width),
                            agent.empty() ? brief_at(each, "node") : agent,
                            is_overwritten(each) ? "overwritten" : ladder_stage(conflict),
                            text_at(each, "version")});
        }
    }
    return rows.size() == 1 ? "no key has concurrent values\n" : table_text(rows);
}

std::string escalations_text(const Value& document) {
    std::vector<std::vector<std::string>> rows{{"KEY", "STATE", "RUNG", "BY", "VALUE", "OPENED"}};
    for (const Value& each : list_at(document, "items")) {
        const bool is_resolved = text_at(each, "state") == "resolved";
        rows.push_back({printable(text_at(each, "key")), text_at(each, "state"),
                        text_at(each, "rung"), is_resolved ? printable(text_at(each, "by")) : "-",
                        is_resolved ? shortened(resolution_line(each), conflict_value_width) : "-",
                        text_at(each, "opened_at")});
    }
    return rows.size() == 1 ? "no conflict was escalated in the last 7 days\n" : table_text(rows);
}

std::string escalation_story(const Value& escalation) {
    std::string text = fmt::format("escalated at {}\n", text_at(escalation, "opened_at"));
    const auto line = [&](std::string_view name, const std::string& said) {
        if (!said.empty()) text += fmt::format("  {:<11}{}\n", name, printable(said));
    };
    for (const Value& each : list_at(escalation, "values")) {
        line("value", rival_line(each) + "  " + text_at(each, "agent"));
    }
    for (const Value& each : list_at(escalation, "passed")) line("passed", value_line(each));
    line("question", text_at(escalation, "question"));
    const std::string state = text_at(escalation, "state");
    const std::string rung = text_at(escalation, "rung");
    if (state == "open") line("waits at", rung);
    if (state == "resolved") {
        line(state, fmt::format("{}  by {} ({})", resolution_line(escalation),
                                text_at(escalation, "by"), rung));
    }
    line(state == "resolved" ? "reason" : state, text_at(escalation, "reason"));
    return text;
}

std::string conflict_story(const Value& document) {
    std::string text;
    for (const Value& conflict : list_at(document, "conflicts")) {
        for (const Value& each : list_at(conflict, "values")) {
            text += fmt::format("{}\n  by {} at {}, version {}{}\n", rival_line(each),
                                text_at(each, "agent").empty() ? brief_at(each, "node")
                                                               : printable(text_at(each, "agent")),
                                text_at(each, "written_at"), text_at(each, "version"),
                                is_overwritten(each) ? ", overwritten" : "");
        }
    }
    if (text.empty()) text = printable(text_at(document, "key")) + " has no concurrent values\n";
    for (const Value& each : list_at(document, "escalations")) {
        text += "\n" + escalation_story(each);
    }
    const Value::List& escalations = list_at(document, "escalations");
    if (list_at(document, "conflicts").empty() && !escalations.empty() &&
        text_at(escalations.back(), "state") == "unresolved") {
        text += "\nthe conflict ended later; starling history " +
                shell_word(printable(text_at(document, "key"))) + " shows who wrote the key\n";
    }
    return text;
}

Result<Exit> conflict_ls(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const std::string prefix = call.words.empty() ? "" : call.words[0];
    const bool lists_escalations = call.has("escalated");
    auto items = lists_escalations ? escalations_with(*client, "prefix", prefix)
                                   : conflicts_under(*client, prefix);
    if (!items) return tl::unexpected(items.error());
    const Value document = Value::Map{{"items", std::move(*items)}};
    if (lists_escalations) return print(document, terminal, escalations_text);
    return print_named(*client, document, terminal,
                       [](const Value& named) { return conflicts_text(list_at(named, "items")); });
}

Result<Exit> conflict_show(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const std::string& key = call.words[0];
    const auto conflicts = conflicts_of_key(*client, key);
    if (!conflicts) return tl::unexpected(conflicts.error());
    const auto escalations = escalations_with(*client, "key", key);
    if (!escalations) return tl::unexpected(escalations.error());
    if (key.empty() || (conflicts->empty() && escalations->empty())) {
        return failure(ErrorCode::not_found, "not_found",
                       "'" + printable(key) +
                           "' has no concurrent values, and none were escalated in the last 7 days",
                       "starling conflict ls");
    }
    const Value document =
        Value::Map{{"key", key}, {"conflicts", *conflicts}, {"escalations", *escalations}};
    return print_named(*client, document, terminal, conflict_story);
}

Result<Exit> conflict_resolve(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const std::string& key = call.words[0];
    if (!call.has("take") && !call.has("value")) {
        return failure(ErrorCode::invalid, "missing_argument", "--take or --value is missing",
                       "starling conflict show " + shell_word(printable(key)));
    }
    Value::Map fields{
        {"take", call.text("take")}, {"agent", call.text("as")}, {"reason", call.text("reason")}};
    std::string chosen;
    if (call.has("value")) {
        const auto value = value_of_word(call, call.text("value"), {});
        if (!value) return tl::unexpected(value.error());
        fields["value"] = *value;
        chosen = value_line(*value);
    }
    for (const Value& conflict : conflicts_of_key(*client, key).value_or(Value::List{})) {
        for (const Value& each : list_at(conflict, "values")) {
            if (text_at(each, "version") == call.text("take")) chosen = rival_line(each);
        }
    }
    return print(client->post("/v1/resolutions/" + percent_encoded(key), fields), terminal,
                 [&](const Value&) { return printable(key) + "  " + chosen; });
}

const std::vector<Command> conflict_table{
    {.name = "conflict ls",
     .group = "state",
     .summary = "list shared keys that have concurrent values",
     .usage = "[PREFIX]",
     .options = {{"escalated", "", "list the escalations of the last 7 days and how they ended"}},
     .examples = {"starling conflict ls draft/", "starling conflict ls --escalated"},
     .notes =
         "Reads return the first value listed for a key. A concurrent delete is shown as "
         "(deleted), and values of different types begin with their type. The next write to the "
         "key resolves a conflict of plain sets. If a conditional write, a patch or a delete took "
         "part, the values that lost stay listed as overwritten for 7 days, or until conflict "
         "resolve. RUNG shows where an escalated conflict waits: negotiation, arbiter or human. "
         "Conflicts that a merge rule resolves are not listed; see starling help apply.",
     .run = conflict_ls},
    {.name = "conflict show",
     .group = "state",
     .summary = "show the concurrent values of a key and its escalations",
     .usage = "KEY",
     .examples = {"starling conflict show draft/plan"},
     .notes =
         "Each escalation shows why earlier rungs passed, and who resolved it with which value.",
     .run = conflict_show},
    {.name = "conflict resolve",
     .group = "state",
     .summary = "resolve a conflict with one of its values or a new one",
     .usage = "KEY",
     .options = {{"take", "VERSION",
                  "the version of the value or delete to keep, as shown by conflict ls"},
                 {.name = "value",
                  .value = "VALUE",
                  .help = "a new value, as for starling set",
                  .only_flag = true},
                 {"reason", "TEXT", "a human-readable reason"},
                 {"as", "AGENT", "the agent name to act as (default this program)"}},
     .examples = {"starling conflict resolve draft/plan --take 3f2a1b00.1.7 --as eva"},
     .notes = "Taking a delete deletes the key. Of several types, --take keeps one and deletes the "
              "others, and --value deletes all. An escalated conflict ends once and needs a "
              "quorum: exit code 5 means that it has ended already. The agent that it was "
              "escalated to may resolve it under an owned prefix too.",
     .run = conflict_resolve},
};

}  // namespace

std::span<const Command> conflict_commands() {
    return conflict_table;
}

}  // namespace starling::cli
