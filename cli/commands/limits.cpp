// Limits: set, ls, show, rm, reserve, settle, return, reconcile.
#include "cli/client/asking.hpp"
#include "cli/client/node_names.hpp"
#include "cli/commands.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

namespace starling::cli {
namespace {

constexpr std::size_t holds_listed_per_node = 20;

// An empty variable in a script must not turn a repeated request into a new one.
tl::unexpected<Error> empty_limit_id() {
    return failure(ErrorCode::invalid, "invalid", "--id is empty", "pass an id, or omit --id");
}

std::string limit_target(const std::string& limit, std::string_view what = {}) {
    return "/v1/limits/" + percent_encoded(limit) + std::string(what);
}

std::string amount_at(const Value& document, std::string_view key) {
    const Value& amount = at(document, key);
    if (const auto* text = amount.as<std::string>()) return *text;
    const auto* real = amount.as<double>();
    if (real == nullptr) return json_text(amount);
    std::string text = fmt::format("{:.6f}", *real);
    return text.erase(text.find_last_not_of('0') + 1);
}

// "1000 EUR per 24h00m"
std::string limit_size_text(const Value& limit) {
    std::string text = amount_at(limit, "amount");
    if (!text_at(limit, "unit").empty()) text += " " + printable(text_at(limit, "unit"));
    return at(limit, "per_ms").is_null() ? text : text + " per " + age_at(limit, "per_ms");
}

std::string limit_line(const Value& limit) {
    std::string text =
        fmt::format("{}  {}: {} free, {} held, {} spent", printable(text_at(limit, "name")),
                    limit_size_text(limit), amount_at(limit, "free"), amount_at(limit, "held"),
                    amount_at(limit, "spent"));
    for (const std::string_view rare : {"unreported", "over"}) {
        const std::string amount = amount_at(limit, rare);
        if (amount != "0") text += fmt::format(", {} {}", amount, rare);
    }
    if (!at(limit, "resets_at").is_null()) text += "; resets at " + text_at(limit, "resets_at");
    return flag_at(limit, "stale") ? text + " (stale: no quorum responded)" : text;
}

std::string limit_page_text(const Value& limit, NodeNames& names) {
    std::vector<std::vector<std::string>> shares{{"NODE", "SHARE", "USED", "STATE"}};
    for (const Value& share : list_at(limit, "shares")) {
        shares.push_back({brief_at(names.in(share), "node"), amount_at(share, "size"),
                          amount_at(share, "used"), text_at(share, "state")});
    }
    std::vector<std::vector<std::string>> holders{{"ID", "AMOUNT", "STATE", "AGENT", "SINCE"}};
    for (const Value& each : list_at(limit, "holders")) {
        holders.push_back({printable(text_at(each, "id")), amount_at(each, "counted"),
                           text_at(each, "state") + (flag_at(each, "conflicted") ? ", twice" : ""),
                           printable(text_at(each, "agent")), text_at(each, "since_at")});
    }
    std::string text = limit_line(limit) + "\n";
    if (shares.size() > 1) text += "\n" + table_text(shares);
    if (holders.size() > 1) text += "\n" + table_text(holders);
    if (holders.size() > holds_listed_per_node) {
        text += "There may be more: a node lists at most 20 open and 20 unsettled holds.\n";
    }
    return text;
}

std::string reservation_line(const Value& reservation) {
    return fmt::format("{}  {} {} of {}{}", printable(text_at(reservation, "id")),
                       text_at(reservation, "state"), amount_at(reservation, "counted"),
                       printable(text_at(reservation, "limit")),
                       flag_at(reservation, "repeated") ? " (reserved earlier)" : "");
}

Result<Exit> post_about_limit(const Invocation& call, Terminal& terminal, const std::string& target,
                              const Value::Map& body, std::string (*text)(const Value&)) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print(client->post(target, body), terminal, text);
}

Result<Exit> set_mesh_limit(const Invocation& call, Terminal& terminal) {
    const auto period = duration_of(call, "per");
    if (!period) return tl::unexpected(period.error());
    const Value::Map body{{"amount", call.words[1]},
                          {"unit", call.text("unit")},
                          {"per_ms", *period},
                          {"timeout_ms", timeout_value(call)}};
    return post_about_limit(call, terminal, limit_target(call.words[0]), body, limit_line);
}

Result<Exit> list_mesh_limits(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const std::string prefix = call.words.empty() ? "" : call.words[0];
    const auto items = all_pages(*client, [&](const std::string& after) {
        return "/v1/limits" + query_of({{"prefix", prefix}, {"after", after}});
    });
    if (!items) return tl::unexpected(items.error());
    return print(Value(Value::Map{{"items", *items}}), terminal, [](const Value& list) {
        std::vector<std::vector<std::string>> rows{
            {"LIMIT", "AMOUNT", "FREE", "HELD", "SPENT", "UNREPORTED", "OVER"}};
        for (const Value& each : list_at(list, "items")) {
            rows.push_back({printable(text_at(each, "name")), limit_size_text(each),
                            amount_at(each, "free") + (flag_at(each, "stale") ? " (stale)" : ""),
                            amount_at(each, "held"), amount_at(each, "spent"),
                            amount_at(each, "unreported"), amount_at(each, "over")});
        }
        return rows.size() == 1 ? std::string("no limits\n") : table_text(rows);
    });
}

Result<Exit> show_mesh_limit(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const std::string query = query_of({{"timeout_ms", std::to_string(call.timeout.count())}});
    NodeNames names(*client);
    return print(client->get(limit_target(call.words[0], query)), terminal,
                 [&](const Value& limit) { return limit_page_text(limit, names); });
}

Result<Exit> remove_mesh_limit(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const Value::Map body{{"timeout_ms", timeout_value(call)}};
    return print(
        client->remove(limit_target(call.words[0]), body), terminal,
        [](const Value& limit) { return printable(text_at(limit, "name")) + "  removed"; });
}

Result<Exit> reserve_of_limit(const Invocation& call, Terminal& terminal) {
    if (call.has("id") && call.text("id").empty()) return empty_limit_id();
    const auto term = duration_of(call, "for");
    if (!term) return tl::unexpected(term.error());
    const Value::Map body{{"amount", call.words[1]},   {"id", call.text("id")},
                          {"agent", call.text("as")},  {"term_ms", *term},
                          {"unit", call.text("unit")}, {"timeout_ms", timeout_value(call)}};
    return post_about_limit(call, terminal, limit_target(call.words[0], "/reserve"), body,
                            reservation_line);
}

std::string reservation_target(const std::string& id, std::string_view what) {
    return "/v1/reservations/" + percent_encoded(id) + std::string(what);
}

Result<Exit> settle_reservation(const Invocation& call, Terminal& terminal) {
    const Value::Map body{{"amount", call.words[1]}, {"limit", call.text("limit")}};
    return post_about_limit(call, terminal, reservation_target(call.words[0], "/settle"), body,
                            reservation_line);
}

Result<Exit> return_to_limit(const Invocation& call, Terminal& terminal) {
    if (call.has("id") && call.text("id").empty()) return empty_limit_id();
    const Value::Map body{
        {"amount", call.words[1]}, {"id", call.text("id")}, {"limit", call.text("limit")}};
    return post_about_limit(call, terminal, reservation_target(call.words[0], "/return"), body,
                            reservation_line);
}

Result<Exit> reconcile_mesh_limit(const Invocation& call, Terminal& terminal) {
    const Value::Map body{{"node", call.words[1]},
                          {"spent", call.words[2]},
                          {"stopped", call.has("stopped")},
                          {"timeout_ms", timeout_value(call)}};
    return post_about_limit(call, terminal, limit_target(call.words[0], "/reconcile"), body,
                            limit_line);
}

constexpr Option limit_of_id_option{.name = "limit",
                                    .value = "NAME",
                                    .help = "the limit, if several have this reservation id",
                                    .only_flag = true};

const std::vector<Command> limit_table{
    {.name = "limit set",
     .group = "agreement",
     .summary = "create a limit that all agents share, or raise or lower it",
     .usage = "NAME AMOUNT",
     .options = {{"unit", "UNIT", "a label such as EUR"},
                 {"per", "TIME", "make the whole amount free again in each period, such as 1d"}},
     .examples = {"starling limit set credit/acme 1000 --unit EUR",
                  "starling limit set tokens/gpt 2000000 --per 1d"},
     .notes = "Amounts are exact, from 0 to 10^12 with up to 6 decimal places. Periods begin at "
              "multiples of TIME since 1970, so 1d begins at midnight UTC. Setting a limit again "
              "keeps its unit, its period and what was spent. A partitioned node can still spend "
              "its share of a lowered limit.",
     .run = set_mesh_limit},
    {.name = "limit ls",
     .group = "agreement",
     .summary = "list limits with what is free, held and spent",
     .usage = "[PREFIX]",
     .examples = {"starling limit ls credit/"},
     .run = list_mesh_limits},
    {.name = "limit show",
     .group = "agreement",
     .summary = "show a limit, the share of each node, and unsettled reservations",
     .usage = "NAME",
     .examples = {"starling limit show credit/acme"},
     .notes = "The unused share of a node that does not respond is shown as unreported.",
     .run = show_mesh_limit},
    {.name = "limit rm",
     .group = "agreement",
     .summary = "remove a limit with its reservations",
     .usage = "NAME",
     .examples = {"starling limit rm credit/acme"},
     .run = remove_mesh_limit},
    {.name = "limit reserve",
     .group = "agreement",
     .summary = "reserve an amount of a limit before spending it",
     .usage = "NAME AMOUNT",
     .options = {{"id", "ID", "an idempotency key, which also names the reservation"},
                 {"for", "TIME", "list the hold as unsettled after TIME", "10m"},
                 {"unit", "UNIT", "refuse unless the limit has this unit"},
                 {"as", "AGENT", "the agent name to act as (default this program)"}},
     .examples = {"starling limit reserve credit/acme 600 --id order-17 --for 30s"},
     .notes = "The amount counts in full until it is settled, also after the hold has ended. Exit "
              "code 5: too little is free, or this node has used its share and cannot reach the "
              "others.",
     .run = reserve_of_limit},
    {.name = "limit settle",
     .group = "agreement",
     .summary = "record what a reservation really cost, and free the rest",
     .usage = "ID AMOUNT",
     .options = {limit_of_id_option},
     .examples = {"starling limit settle order-17 380"},
     .notes = "Settle with 0 to cancel. An amount above the reservation is taken from what is "
              "free, and the rest is recorded as over. AMOUNT is rounded up to 6 decimal places.",
     .run = settle_reservation},
    {.name = "limit return",
     .group = "agreement",
     .summary = "give back a part of what a reservation spent",
     .usage = "ID AMOUNT",
     .options = {{"id", "ID", "an idempotency key for this return"}, limit_of_id_option},
     .examples = {"starling limit return order-17 80 --id refund-3"},
     .run = return_to_limit},
    {.name = "limit reconcile",
     .group = "agreement",
     .summary = "enter what a node that is gone really spent, and free its share",
     .usage = "NAME NODE SPENT",
     .options = {{.name = "stopped",
                  .value = "",
                  .help = "confirm that the node does not run, although it has not left",
                  .only_flag = true}},
     .examples = {"starling limit reconcile credit/acme dev-3 120 --stopped"},
     .notes = "SPENT is the total that was spent from the node's share in this period, including "
              "what the node had reported. A node that is only partitioned can still grant from "
              "its share, so a wrong --stopped lets the mesh exceed the limit.",
     .run = reconcile_mesh_limit},
};

}  // namespace

std::span<const Command> limit_commands() {
    return limit_table;
}

}  // namespace starling::cli
