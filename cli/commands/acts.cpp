// The commands act and activity for strict keys.
#include "cli/causes/traces.hpp"
#include "cli/client/asking.hpp"
#include "cli/client/values.hpp"
#include "cli/commands.hpp"
#include "cli/exec/lease_keeper.hpp"
#include "cli/exec/leased_child.hpp"
#include "cli/exec/programs.hpp"
#include "cli/signals.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"
#include "server/http/traceparent.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <string>
#include <thread>
#include <utility>

namespace starling::cli {
namespace {

using std::chrono::milliseconds;

// The fields of --set; null when there are none.
Result<Value> changes_in(const Invocation& call) {
    Value::Map changes;
    for (const std::string& word : call.texts("set")) {
        const auto sign = word.find('=');
        if (sign == std::string::npos || sign == 0) {
            return failure(ErrorCode::invalid, "bad_option",
                           "--set: expected NAME=VALUE, got " + printable(word),
                           "starling help act");
        }
        auto value = value_of_word(call, word.substr(sign + 1), {});
        if (!value) return tl::unexpected(value.error());
        changes[word.substr(0, sign)] = std::move(*value);
    }
    return changes.empty() ? Value() : Value(std::move(changes));
}

// The request is idempotent, so it is repeated while the node restarts.
Result<Value> post_act_end(const Invocation& call, const HttpClient& client, Value::Map end) {
    end["timeout_ms"] = timeout_value(call);
    const auto until = std::chrono::steady_clock::now() + call.timeout;
    bool may_have_ended = false;
    for (Pauses pauses;;) {
        auto answer = client.post("/v1/acts/" + percent_encoded(call.words[0]) + "/end", end);
        if (answer) return answer;
        if (may_have_ended) answer.error().changed = Changed::unknown;
        may_have_ended = answer.error().changed != Changed::no;
        if (!passes(answer.error()) || std::chrono::steady_clock::now() >= until) return answer;
        std::this_thread::sleep_for(pauses.next());
    }
}

Result<Exit> carry_out_act(const Invocation& call, const HttpClient& client,
                           const LeaseKeeper& keeper, const Signals& signals, Value changes) {
    const Value begun = keeper.grant();
    const std::vector<std::string> words(call.words.begin() + 2, call.words.end());
    const auto end = run_tenant(
        words,
        {"STARLING_FENCE=" + std::to_string(keeper.fence()), node_variable(client.path()),
         "STARLING_ACT=" + process_acts(), "STARLING_RECORD=" + json_text(at(begun, "record")),
         traceparent_variable(begun)},
        keeper, signals);
    if (end && end->lost) return verdict_of(*end, "act/" + call.words[0], words.front());
    if (end && (end->asked_to || end->code != 0)) {
        // The program may have had an effect, so the act stays unfinished. The next command must
        // find its lease free.
        const std::string lease = "act/" + call.words[0];
        static_cast<void>(client.post("/v1/leases/" + percent_encoded(lease) + "/release",
                                      Value::Map{{"fence", keeper.fence()}}));
        return verdict_of(*end, lease, words.front());
    }
    const bool is_done = end.has_value();
    const auto written = post_act_end(call, client,
                                      {{"id", at(begun, "id")},
                                       {"changes", is_done ? std::move(changes) : Value()},
                                       {"failed", !is_done},
                                       {"write_id", call.text("id")}});
    if (!end) return tl::unexpected(end.error());
    if (!written) return tl::unexpected(written.error());
    return verdict_of(*end, "act/" + call.words[0], words.front());
}

Result<Exit> act(const Invocation& call, Terminal& /*terminal*/) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto wait = duration_of(call, "wait");
    if (!wait) return tl::unexpected(wait.error());
    const auto words = Programs::check({call.words.begin() + 2, call.words.end()});
    if (!words) return tl::unexpected(words.error());
    auto changes = changes_in(call);
    if (!changes) return tl::unexpected(changes.error());
    const auto signals = Signals::block({SIGINT, SIGTERM, SIGHUP});  // before the first thread
    if (!signals) return tl::unexpected(signals.error());
    const auto* patience = wait->as<std::int64_t>();
    const std::string id = random_name();
    process_acts() = process_acts().empty() ? id : id + ',' + process_acts();
    const LeaseKeeper keeper(*client, {"act/" + call.words[0],
                                       "/v1/acts/" + percent_encoded(call.words[0]) + "/begin",
                                       {{"id", id},
                                        {"agent", call.text("as")},
                                        {"what", call.words[1]},
                                        {"fields", *changes},
                                        {"timeout_ms", timeout_value(call)}},
                                       milliseconds(patience == nullptr ? 0 : *patience)});
    const auto granted = wait_for_grant(keeper, *signals);
    if (!granted) return tl::unexpected(granted.error());
    if (!*granted) return Exit::interrupted;
    return carry_out_act(call, *client, keeper, *signals, std::move(*changes));
}

// ---- activity

Value activity_of(const Value& change) {
    return Value::Map{{"agent", at(change, "agent")},   {"what", at(change, "reason")},
                      {"act", at(change, "act")},       {"node", at(change, "node")},
                      {"at", at(change, "written_at")}, {"age_ms", at(change, "age_ms")}};
}

std::string activity_text(const Value& document) {
    std::vector<std::vector<std::string>> rows{{"AGE", "AGENT", "WHAT", "ACT"}};
    for (const Value& item : list_at(document, "items")) {
        rows.push_back({age_at(item, "age_ms"), printable(text_at(item, "agent")),
                        printable(text_at(item, "what")), text_at(item, "act")});
    }
    return rows.size() == 1 ? "this node knows of no act on the key\n" : table_text(rows);
}

Result<Exit> activity(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto since = duration_of(call, "since");
    if (!since) return tl::unexpected(since.error());
    const auto* reach = since->as<std::int64_t>();
    const std::string target = "/v1/history/" + percent_encoded(call.words[0]);
    Value::List items;
    std::string after;
    for (bool more = true; more;) {
        const auto page = client->get(target + query_of({{"after", after}}));
        if (!page) return tl::unexpected(page.error());
        more = flag_at(*page, "more");
        after = text_at(*page, "last");
        for (const Value& change : list_at(*page, "items")) {
            if (reach != nullptr && number_at(change, "age_ms") > *reach) {
                more = false;
                break;
            }
            if (!text_at(change, "act").empty()) items.push_back(activity_of(change));
        }
    }
    std::ranges::reverse(items);
    return print_named(*client, Value(Value::Map{{"items", std::move(items)}}), terminal,
                       activity_text);
}

const Option as_option{"as", "AGENT", "the agent name to act as (default this program)"};

const std::vector<Command> act_table{
    {.name = "act",
     .group = "state",
     .summary = "run a program with exclusive access to a strict key",
     .usage = "KEY WHAT -- CMD ARGS...",
     .words_max = 1024,
     .options = {as_option,
                 {"set", "FIELD=VALUE", "set this field if the program exits with code 0", "", 0,
                  true},
                 {"id", "ID", "idempotency key; a later act on the key with it sets no field"},
                 {.name = "wait",
                  .value = "TIME",
                  .help = "how long to wait for exclusive access",
                  .fallback = "30s",
                  .only_flag = true}},
     .examples = {"starling act customer/acme upsell --as sales --set last_upsell=2025-01-15 -- "
                  "sh send_mail.sh"},
     .notes =
         "The policy is checked first. Exit code 5 means that another agent has priority or owns "
         "the field, and the program did not run; or that another process or a transaction changed "
         "a --set field during the run (error conflict). Exit code 1 means that the program "
         "failed. If this machine is partitioned for 6 s, the program is signalled to stop. An "
         "act that began and did not succeed writes nothing, and is shown as unfinished. The "
         "environment has STARLING_RECORD (the value as JSON) and STARLING_FENCE.",
     .run = act},
    {.name = "activity",
     .group = "state",
     .summary = "list the acts on a strict key, oldest first",
     .usage = "KEY",
     .options = {{"since", "TIME", "only acts within the last TIME"}},
     .examples = {"starling activity customer/acme --since 5m"},
     .run = activity},
};

}  // namespace

std::span<const Command> act_commands() {
    return act_table;
}

}  // namespace starling::cli
