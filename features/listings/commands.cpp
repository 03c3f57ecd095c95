// Commands for looking around: prefixes, rule, find and task count.
#include "cli/commands.hpp"

#include "cli/client/asking.hpp"
#include "cli/commands/tasks.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

using ListingRows = std::vector<std::vector<std::string>>;

std::string count_or_bound(const Value& document, std::string_view field) {
    return fmt::format("{}{}", number_at(document, field), flag_at(document, "exact") ? "" : "+");
}

std::string kind_of_keys(const Value& rule) {
    if (flag_at(rule, "is_volatile")) return "volatile";
    return flag_at(rule, "strict") ? "strict" : "shared";
}

std::string prefixes_text(const Value& listing) {
    ListingRows rows{{"PREFIX", "KEYS", "KIND"}};
    for (const Value& each : list_at(listing, "items")) {
        rows.push_back(
            {printable(text_at(each, "prefix")), count_or_bound(each, "keys"), kind_of_keys(each)});
    }
    const auto others = number_at(listing, "other_keys");
    const std::string rest =
        fmt::format("{} key{} directly at this level\n", others, others == 1 ? " is" : "s are");
    return (rows.size() == 1 ? "no prefixes\n" : table_text(rows)) + (others > 0 ? rest : "");
}

Result<Exit> list_prefixes(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    if (call.text("delimiter").empty()) {
        return failure(ErrorCode::invalid, "bad_option", "--delimiter: must not be empty",
                       "starling help prefixes");
    }
    Value::List prefixes;
    std::int64_t others = 0;
    for (std::optional<std::string> after = ""; after;) {
        const auto page =
            client->get("/v1/state" + query_of({{"prefix", call.words.empty() ? "" : call.words[0]},
                                                {"delimiter", call.text("delimiter")},
                                                {"after", *after}}));
        if (!page) return tl::unexpected(page.error());
        const auto& found = list_at(*page, "prefixes");
        prefixes.insert(prefixes.end(), found.begin(), found.end());
        std::string counted;  // a key has one entry for each of its types
        for (const Value& entry : list_at(*page, "items")) {
            if (std::exchange(counted, text_at(entry, "key")) != text_at(entry, "key")) ++others;
        }
        auto next = next_cursor(*page);
        if (!next) return tl::unexpected(next.error());
        after = std::move(*next);
    }
    return print(Value(Value::Map{{"items", std::move(prefixes)}, {"other_keys", others}}),
                 terminal, prefixes_text);
}

std::string rule_names_text(const Value::List& names) {
    std::string text;
    for (const Value& name : names) {
        const auto* word = name.as<std::string>();
        if (word != nullptr) text += (text.empty() ? "" : ", ") + *word;
    }
    return text;
}

std::string key_rule_text(const Value& rule) {
    const bool has_rule = !at(rule, "prefix").is_null();
    ListingRows rows{{"rule", has_rule ? printable(text_at(rule, "prefix")) : "none in the policy"},
                     {"kind", kind_of_keys(rule)}};
    const auto add = [&](const std::string& name, const std::string& text) {
        if (!text.empty()) rows.push_back({printable(name), printable(text)});
    };
    add("owner", text_at(rule, "owner"));
    const Value& owners = at(rule, "field_owners");
    for (const auto& each : map_of(owners))
        add("owner of " + each.first, text_at(owners, each.first));
    add("defers to", rule_names_text(list_at(rule, "defers_to")));
    add("contract", text_at(rule, "contract"));
    if (number_at(rule, "ttl_ms") > 0) add("ttl", age_at(rule, "ttl_ms"));
    if (!at(rule, "vector").is_null()) add("vector", at(rule, "vector").json());
    if (text_at(rule, "merge") != "none") add("merge", text_at(rule, "merge"));
    add("preferred", rule_names_text(list_at(rule, "preferred")));
    if (number_at(rule, "negotiate_ms") > 0) add("negotiate", age_at(rule, "negotiate_ms"));
    add("arbiter", text_at(rule, "arbiter"));
    add("escalate", text_at(rule, "escalate"));
    return table_text(rows);
}

Result<Exit> show_key_rule(const Invocation& call, Terminal& terminal) {
    if (call.words[0].empty()) {
        return failure(ErrorCode::invalid, "missing_argument", "the key is empty",
                       "starling rule stock/kettle");
    }
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print(client->get("/v1/rules/" + percent_encoded(call.words[0])), terminal,
                 key_rule_text);
}

std::string matches_text(const Value& list) {
    ListingRows rows{{"KIND", "NAME", "DETAIL"}};
    for (const Value& each : list_at(list, "items")) {
        const std::string kind = text_at(each, "kind");
        const std::string id = text_at(each, "id");
        const std::string title = text_at(each, "title");
        const std::string detail = text_at(each, "detail");
        const bool has_long_id = kind == "task" || kind == "node";
        const std::string rest = title == id ? detail : fmt::format("{} ({})", title, detail);
        rows.push_back(
            {kind, printable(has_long_id ? id.substr(0, 8) : id), shortened(printable(rest), 60)});
    }
    return rows.size() == 1 ? "no matches\n" : table_text(rows);
}

Result<Exit> find_named(const Invocation& call, Terminal& terminal) {
    if (call.words[0].empty()) {
        return failure(ErrorCode::invalid, "missing_argument", "the text to find is empty",
                       "starling find kettle");
    }
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto max = call.number("max", 1, 50);
    if (!max) return tl::unexpected(max.error());
    const auto list =
        client->get("/v1/find" + query_of({{"q", call.words[0]}, {"max", std::to_string(*max)}}));
    if (!list) return tl::unexpected(list.error());
    auto exit = print(list, terminal, matches_text);
    if (flag_at(*list, "more"))
        terminal.note("there are more matches; raise --max, or be more specific");
    if (flag_at(*list, "partial")) {
        terminal.note("not everything was searched, so matches may be missing");
    }
    return exit;
}

Result<Exit> count_tasks(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto filters = task_filters(call, *client);
    if (!filters) return tl::unexpected(filters.error());
    const auto page =
        client->get("/v1/tasks" + task_query(*filters, {{"counts", "true"}, {"max", "1"}}));
    if (!page) return tl::unexpected(page.error());
    return print(at(*page, "counts"), terminal, [](const Value& counts) {
        ListingRows rows{{"STATE", "TASKS"}};
        for (const char* state :
             {"waiting", "open", "awarded", "running", "done", "dead", "cancelled", "total"}) {
            rows.push_back({state, count_or_bound(counts, state)});
        }
        return table_text(rows);
    });
}

const std::vector<Command> listing_table{
    {.name = "prefixes",
     .group = "state",
     .summary = "list the prefixes of keys, with the number of keys in each",
     .usage = "[PREFIX]",
     .options = {{"delimiter", "TEXT", "the text that ends a level of a key", "/"}},
     .examples = {"starling prefixes", "starling prefixes order/ --delimiter -"},
     .notes = "It shows one level below PREFIX. A count that ends in + is a lower bound.",
     .run = list_prefixes},
    {.name = "rule",
     .group = "state",
     .summary = "show the part of the policy that applies to a key",
     .usage = "KEY",
     .examples = {"starling rule customer/acme", "starling rule order/ --json"},
     .notes = "The key need not exist, and may be a prefix.",
     .run = show_key_rule},
    {.name = "find",
     .group = "state",
     .summary = "find keys, tasks, agents and other things by a part of their name",
     .usage = "TEXT",
     .options = {{"max", "N", "show at most N matches of each kind, up to 50", "10"}},
     .examples = {"starling find o-4852", "starling find pricing --max 3 -o jsonl"},
     .notes = "It searches keys, tasks, agents, nodes, consumer groups, open questions, limits and "
              "traces. The whole id of an event, message, vote or reservation finds its trace. It "
              "does not search values.",
     .run = find_named},
    {.name = "task count",
     .group = "work",
     .summary = "count tasks by state",
     .options = task_filters_and({}),
     .examples = {"starling task count", "starling task count --skill render --json"},
     .notes = "A count that ends in + is a lower bound. The total includes dropped dead letters.",
     .run = count_tasks},
};

}  // namespace

std::span<const Command> listing_commands() {
    return listing_table;
}

}  // namespace starling::cli
