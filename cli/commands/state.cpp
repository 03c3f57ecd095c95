#include "cli/client/asking.hpp"
#include "cli/client/follow.hpp"
#include "cli/client/node_names.hpp"
#include "cli/client/remote.hpp"
#include "cli/client/values.hpp"
#include "cli/commands.hpp"
#include "cli/texts.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/http/message.hpp"
#include <starling/state.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace starling::cli {
namespace {

constexpr std::uint64_t changes_page_max = 32;

const std::vector<Option> write_options{
    {"reason", "TEXT", "a human-readable reason"},
    {"as", "AGENT", "the agent name to act as (default this program)"},
    {"trace", "ID", "W3C trace id"},
    {"copies", "K",
     "wait until K nodes have the write on disk; with 1, it is lost if this node's disk fails "
     "before replication",
     "1"},
    {"id", "ID", "idempotency key: repeating the write within an hour has no effect"},
};

const Option if_version_option{"if-version", "N",
                               "write only if the key still has this version, as printed by get"};

const Option local_option{
    "local", "", "test the condition on this node alone, which may conflict with other nodes"};

const Option key_ttl_option{"ttl", "TIME", "expire the value after TIME, such as 30s or 7d"};

const Option whole_key_ttl_option{
    "ttl", "TIME", "expire the whole key after TIME, such as 30s or 7d (default keep its expiry)"};

std::vector<Option> write_options_and(std::initializer_list<Option> more) {
    std::vector<Option> all = write_options;
    all.insert(all.end(), more);
    return all;
}

// Other durations end at a year, but a ttl in days can be longer.
Result<Value> key_ttl_of(const Invocation& call) {
    const std::string text = call.text("ttl");
    const auto days =
        text.ends_with('d') ? parse_number(text.substr(0, text.size() - 1)) : std::nullopt;
    constexpr std::uint64_t days_max = key_ttl_max / std::chrono::days{1};
    if (days && *days <= days_max) return Value(static_cast<std::int64_t>(*days) * 86'400'000);
    if (auto ttl = duration_of(call, "ttl")) return ttl;
    return failure(ErrorCode::invalid, "bad_option",
                   fmt::format("--ttl: must be a duration such as 30s or 7d, at most {}d, and in "
                               "days if it exceeds a year",
                               days_max),
                   fmt::format("starling help {}", call.command->name));
}

Result<Exit> write(const Invocation& call, Terminal& terminal, Value::Map step) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto copies = call.number("copies", 1, 65'535);
    if (!copies) return tl::unexpected(copies.error());
    const auto ttl = key_ttl_of(call);
    if (!ttl) return tl::unexpected(ttl.error());
    if (!ttl->is_null()) step["ttl_ms"] = *ttl;
    step["key"] = call.words[0];
    Value::Map body = Value::Map{{"steps", Value::List{std::move(step)}},
                                 {"agent", call.text("as")},
                                 {"reason", call.text("reason")},
                                 {"trace", call.text("trace")},
                                 {"id", call.text("id")},
                                 {"timeout_ms", timeout_value(call)}};
    if (call.has("copies")) body["copies"] = static_cast<std::int64_t>(*copies);
    if (call.has("local")) body["local"] = true;
    const auto answer = client->post("/v1/state", body);
    return print(answer, terminal, [&](const Value& written) {
        // Only a strict key has numbers for versions.
        const std::string version = text_at(written, "version");
        if (version.find_first_not_of("0123456789") == std::string::npos) {
            return fmt::format("{}  agreed, version {}", printable(call.words[0]), version);
        }
        const auto count = number_at(written, "copies");
        if (count == 0) return fmt::format("{}  set in memory", printable(call.words[0]));
        return fmt::format("{}  durable on {} node{}", printable(call.words[0]), count,
                           count == 1 ? "" : "s");
    });
}

Result<Exit> set(const Invocation& call, Terminal& terminal) {
    if (call.text("type") != "lww" && call.text("type") != "mv") {
        return failure(ErrorCode::invalid, "bad_option", "--type: must be lww or mv",
                       "starling help set");
    }
    auto value = value_of_word(call, call.words[1]);
    if (!value) return tl::unexpected(value.error());
    Value::Map step{{"action", "set"}, {"value", std::move(*value)}, {"type", call.text("type")}};
    if (call.has("if-version")) step["if_version"] = call.text("if-version");
    return write(call, terminal, std::move(step));
}

// Whether this node has an object under the key. The write that follows reports any error.
bool holds_object(const Invocation& call) {
    const auto client = client_for(call);
    if (!client) return false;
    const auto entry = client->get("/v1/state/" + percent_encoded(call.words[0]));
    return entry && std::ranges::any_of(list_at(*entry, "items"), [](const Value& each) {
               return at(each, "value").as<Value::Map>() != nullptr;
           });
}

Result<Exit> update(const Invocation& call, Terminal& terminal) {
    auto patch = value_of_word(call, call.words[1]);
    if (!patch) return tl::unexpected(patch.error());
    // A patch that is not an object replaces the value, which is a mistake if the value is an
    // object or the patch is FIELD=VALUE.
    const auto* text = patch->as<std::string>();
    const bool is_assignment =
        text != nullptr && *text == call.words[1] && text->find('=') != std::string::npos;
    if (is_assignment || (patch->as<Value::Map>() == nullptr && holds_object(call))) {
        return failure(ErrorCode::invalid, "invalid",
                       "the patch is not a JSON object: " + shortened(value_line(*patch), 60),
                       "write it as '{\"a\": 2}', or replace the value with starling set");
    }
    Value::Map step{{"action", "patch"}, {"value", std::move(*patch)}};
    if (call.has("if")) step["if"] = call.text("if");
    if (call.has("if-version")) step["if_version"] = call.text("if-version");
    return write(call, terminal, std::move(step));
}

Result<Exit> del(const Invocation& call, Terminal& terminal) {
    const bool has_prefix = !call.text("prefix").empty();
    if (has_prefix == !call.words.empty()) {
        return failure(ErrorCode::invalid, "missing_argument", "pass a KEY, or --prefix P",
                       "starling help del");
    }
    if (has_prefix) return remove_all(call, terminal);
    return write(call, terminal, {{"action", "del"}});
}

Result<Exit> add(const Invocation& call, Terminal& terminal) {
    const std::string& word = call.words[1];
    std::int64_t amount = 0;
    const char* last = word.data() + word.size();
    const auto [end, error] = std::from_chars(word.data(), last, amount);
    if (error != std::errc{} || end != last) {
        return failure(ErrorCode::invalid, "invalid", printable(word) + " is not a whole number",
                       "starling help add");
    }
    return write(call, terminal, {{"action", "add"}, {"amount", amount}});
}

Result<Exit> change_set(const Invocation& call, Terminal& terminal, const char* action) {
    auto element = value_of_word(call, call.words[1]);
    if (!element) return tl::unexpected(element.error());
    return write(call, terminal, {{"action", action}, {"value", std::move(*element)}});
}

Result<Exit> insert(const Invocation& call, Terminal& terminal) {
    return change_set(call, terminal, "insert");
}

Result<Exit> remove(const Invocation& call, Terminal& terminal) {
    return change_set(call, terminal, "remove");
}

Result<Exit> transact_steps(const Invocation& call, Terminal& terminal) {
    const std::string& word = call.words[0];
    const bool is_file = word == "-" || word.starts_with('@');
    const auto steps = is_file ? written_json(word.substr(word == "-" ? 0 : 1)) : typed_value(word);
    if (!steps) return tl::unexpected(steps.error());
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const Value body = Value::Map{{"steps", *steps},
                                  {"agent", call.text("as")},
                                  {"reason", call.text("reason")},
                                  {"id", call.text("id")},
                                  {"timeout_ms", timeout_value(call)}};
    return print(client->post("/v1/transactions", body), terminal,
                 [](const Value& /*written*/) { return "committed"; });
}

Result<Value> snapshot_of(const Invocation& call, const HttpClient& client) {
    const Value body = Value::Map{{"keys", Value::List(call.words.begin(), call.words.end())},
                                  {"latest", call.has("latest")},
                                  {"timeout_ms", timeout_value(call)}};
    auto page = client.post("/v1/snapshot", body);
    for (const std::string& key : call.words) {
        const auto is_its = [&](const Value& entry) { return text_at(entry, "key") == key; };
        if (!page || std::ranges::any_of(list_at(*page, "items"), is_its)) continue;
        return failure(ErrorCode::not_found, "key_missing",
                       "there is no value under " + printable(key), "list keys with starling ls");
    }
    return page;
}

// Of several keys all entries, or the error of the first that is missing.
Result<Value> entries_of(const Invocation& call, const HttpClient& client) {
    if (call.has("snapshot")) return snapshot_of(call, client);
    Value::Map whole;
    Value::List items;
    const std::string query = call.has("latest")
                                  ? query_of({{"latest", "true"},
                                              {"type", call.text("type")},
                                              {"timeout_ms", timeout_value(call).json()}})
                                  : query_of({{"type", call.text("type")}});
    for (const std::string& key : call.words) {
        auto answer = client.get("/v1/state/" + percent_encoded(key) + query);
        if (!answer) return answer;
        whole = map_of(*answer);
        const auto& entries = list_at(*answer, "items");
        items.insert(items.end(), entries.begin(), entries.end());
    }
    whole["items"] = std::move(items);
    return whole;
}

Result<Exit> get(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto answer = entries_of(call, *client);
    if (!answer) return tl::unexpected(answer.error());
    if (terminal.format() != Format::text) return print(answer, terminal, {});
    const auto printed = print_entries(*answer, value_form(call), terminal);
    if (!printed) return tl::unexpected(printed.error());
    if (call.has("raw")) return Exit::ok;  // on a screen a note would stand in the value's line
    NodeNames names(*client);
    for (const Value& entry : list_at(*answer, "items")) {
        const std::string key = printable(text_at(entry, "key"));
        const std::string expires = text_at(entry, "expires_at");
        terminal.note((call.words.size() > 1 ? key + "  " : "") + provenance_text(names.in(entry)) +
                      (expires.empty() ? "" : ", expires at " + expires));
    }
    return Exit::ok;
}

std::string listed_keys_text(const Value& page) {
    std::string text;
    for (const Value& entry : list_at(page, "items")) {
        text += printable(text_at(entry, "key")) + "\n";
    }
    return text;
}

Result<Exit> ls(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto most = call.has("limit") ? call.number("limit", 1, INT64_MAX) : UINT64_MAX;
    if (!most) return tl::unexpected(most.error());
    const ListOptions options{.reverse = call.has("reverse"), .keys_only = call.has("keys-only")};
    const auto found =
        entries_under(*client, call.words.empty() ? "" : call.words[0], *most, options);
    if (!found) return tl::unexpected(found.error());
    const Value document = Value::Map{{"items", found->items}, {"more", found->more}};
    auto exit = print_named(*client, document, terminal,
                            options.keys_only ? listed_keys_text : entries_text);
    if (found->more) terminal.note("more keys follow; raise --limit to see them");
    return exit;
}

// Pages until there are enough changes, or no more.
Result<Exit> history(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto most = call.number("max", 1, INT64_MAX);
    if (!most) return tl::unexpected(most.error());
    const std::string target = "/v1/history/" + percent_encoded(call.words[0]);
    Value::Map whole{{"since_at", Value()}};
    Value::List items;
    std::string after;
    do {
        const auto wanted = std::min<std::uint64_t>(*most - items.size(), changes_page_max);
        const std::uint64_t moves = node_moves(client->path());
        const auto page =
            client->get(target + query_of({{"after", after}, {"max", std::to_string(wanted)}}));
        if (!page) return tl::unexpected(page.error());
        const auto moved =
            after.empty() ? std::nullopt : moved_during_listing(client->path(), moves);
        if (moved) return tl::unexpected(*moved);
        const auto& changes = list_at(*page, "items");
        items.insert(items.end(), changes.begin(), changes.end());
        after = text_at(*page, "last");
        if (whole["since_at"].is_null()) whole["since_at"] = at(*page, "since_at");
        whole["more"] = flag_at(*page, "more");
    } while (flag_at(Value(whole), "more") && items.size() < *most);
    std::ranges::reverse(items);
    whole["items"] = std::move(items);
    const Value document = std::move(whole);
    auto exit = print_named(*client, document, terminal, history_text);
    const bool only_items = terminal.format() == Format::jsonl || terminal.format() == Format::name;
    if (only_items && flag_at(document, "more")) {
        terminal.note("older changes are not shown: raise --max");
    }
    return exit;
}

Result<Exit> watch(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const std::string prefix = call.words.empty() ? "" : call.words[0];
    return follow_state(call, *client, prefix, terminal);
}

const std::vector<Command> state_table{
    {.name = "get",
     .group = "state",
     .summary = "read the value of a key from this node",
     .usage = "KEY [KEY...]",
     .words_max = 1024,
     .options = options_and(
         {{"type", "TYPE", "lww, mv, counter or set (default every type stored under the key)"},
          {"latest", "", "read a strict key from a quorum"},
          {"snapshot", "", "read up to 32 keys at one moment, and so never half of a transaction"}},
         shown_value_options),
     .examples = {"starling get stock/sku-42", "starling get price --node dev-2 --json",
                  "starling get price/sku-1 price/sku-2", "starling get logo --raw > logo.png"},
     .notes = "Prints the value to standard output and its author to standard error. A string is "
              "printed as is, followed by a newline. Multiple values are printed one per line. "
              "With multiple keys, nothing is printed unless all of them exist.",
     .run = get},
    {.name = "set",
     .aliases = {"put"},
     .group = "state",
     .summary = "set the value of a key",
     .usage = "KEY VALUE",
     .options = options_and(write_options_and({
         {"type", "TYPE", "lww: the last writer wins; mv: concurrent values are all retained",
          "lww"},
         key_ttl_option,
         if_version_option,
         local_option,
     })),
     .examples = {"starling set stock/sku-42 6 --reason 'recount' --as picker-1",
                  "starling set session/ann online --ttl 1m", "starling set page - < page.json",
                  "starling set logo - --bytes < logo.png"},
     .notes = value_notes,
     .run = set},
    {.name = "update",
     .group = "state",
     .summary = "update fields of a value",
     .usage = "KEY PATCH",
     .options = options_and(write_options_and({
         {"if", "CONDITION",
          "update only if the value meets this condition; otherwise exit with code 5"},
         key_ttl_option,
         if_version_option,
         local_option,
     })),
     .examples = {"starling update plan/sku-42 '{\"price\":\"keep\"}' --if .reorder",
                  "starling update stock/sku-42 '{\"left\":5}' --if '.left == 6 and .open'"},
     .notes = "PATCH is a JSON merge patch: omitted fields are unchanged, and null removes a "
              "field. A condition is .path, optionally followed by ==, !=, <, <=, > or >= and a "
              "JSON value. Combine conditions with the word and. A bare .path is true for any "
              "value except null and false.",
     .run = update},
    {.name = "del",
     .aliases = {"delete", "rm"},
     .group = "state",
     .summary = "delete a key, or all keys with a prefix",
     .usage = "[KEY]",
     .options = write_options_and({
         {"prefix", "P", "delete every key that begins with P, instead of KEY"},
         {"yes", "", "do not ask for confirmation", "", 'y'},
     }),
     .examples = {"starling del stock/sku-42 --reason 'sold out'",
                  "starling del --prefix test/ --yes"},
     .notes = "A concurrent write survives the delete, and conflict ls lists both. Concurrent "
              "additions to a counter or set survive without a conflict.",
     .run = del},
    {.name = "transact",
     .group = "state",
     .summary = "change several strict keys and publish events, all or nothing",
     .usage = "STEPS",
     .options = {write_options[0], write_options[1], write_options.back()},
     .examples = {R"(starling transact '[{"key":"a/1","value":1},{"key":"a/2","action":"del"}]')",
                  "starling transact @steps.json --id order-17"},
     .notes = "STEPS is a JSON list, @FILE, or - for standard input. A step has a key, an action "
              "(set, patch, del or check), a value, and the conditions if_version and if. The "
              "action publish takes type, data and subject. Exit code 5: a condition is false.",
     .run = transact_steps},
    {.name = "add",
     .group = "state",
     .summary = "add to a counter",
     .usage = "KEY NUMBER",
     .options = write_options_and({whole_key_ttl_option}),
     .examples = {"starling add sold/sku-42 1", "starling add sold/sku-42 -1",
                  "starling add visits/today 1 --ttl 1d"},
     .run = add},
    {.name = "insert",
     .group = "state",
     .summary = "add an element to a set",
     .usage = "KEY ELEMENT",
     .options = options_and(write_options_and({whole_key_ttl_option})),
     .examples = {"starling insert tags/sku-42 fragile"},
     .notes = value_notes,
     .run = insert},
    {.name = "remove",
     .group = "state",
     .summary = "remove an element from a set",
     .usage = "KEY ELEMENT",
     .options = options_and(write_options),
     .examples = {"starling remove tags/sku-42 fragile"},
     .notes =
         "A concurrent insert of the same element wins. ELEMENT is parsed as in starling insert.",
     .run = remove},
    {.name = "ls",
     .aliases = {"list", "keys"},
     .group = "state",
     .summary = "list keys and values by prefix",
     .usage = "[PREFIX]",
     .options = {{"limit", "N", "show at most N items (default all)"},
                 {"reverse", "", "list the keys in descending order"},
                 {"keys-only", "", "list the keys without fetching their values"}},
     .examples = {"starling ls stock/", "starling ls --keys-only",
                  "starling ls log/ --reverse --limit 20"},
     .run = ls},
    {.name = "history",
     .aliases = {"log"},
     .group = "state",
     .summary = "show who changed a key, when and why, oldest first",
     .usage = "KEY",
     .options = {{"max", "N", "show only the latest N changes", "100"}},
     .examples = {"starling history stock/sku-42",
                  "starling history stock/sku-42 --json | jq -r '.items[].reason'"},
     .notes = "History comes from the selected node's change log. The first line shows how far "
              "back the log goes.",
     .run = history},
    {.name = "watch",
     .group = "state",
     .summary = "print the values under a prefix, then stream changes",
     .usage = "[PREFIX]",
     .options = {once_option},
     .examples = {"starling watch stock/", "starling watch --json | jq -c .entry.value"},
     .notes = "Runs until interrupted. If the node restarts, the command reconnects and shows what "
              "changed in the meantime.",
     .run = watch},
};

}  // namespace

std::span<const Command> state_commands() {
    return state_table;
}

}  // namespace starling::cli
