// Features: get, ls, rm and serve.
#include "cli/commands.hpp"

#include "cli/client/asking.hpp"
#include "cli/client/follow.hpp"
#include "cli/client/values.hpp"
#include "features/derived/runner.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <chrono>
#include <thread>
#include <utility>

namespace starling::cli {
namespace {

// A computation has no time limit, unless --timeout sets one.
constexpr std::chrono::milliseconds feature_wait_max = std::chrono::hours{24 * 24};

std::string path_of_feature(const std::string& name, std::string_view tail = {}) {
    return "/v1/features/" + percent_encoded(name) + std::string(tail);
}

// A node that restarts during the wait has --timeout to come back.
Result<Value> awaited_feature(const Invocation& call, const HttpClient& client,
                              const std::string& target) {
    const HttpClient patient(client.path(), call.timeout_given ? call.timeout : feature_wait_max);
    auto response = patient.get(target);
    while (!response && response.error().name == "connection_lost") {
        const auto until = std::chrono::steady_clock::now() + call.timeout;
        Pauses pauses;
        do {
            std::this_thread::sleep_for(pauses.next());
            response = patient.get(target);
        } while (!response && response.error().name == "node_unreachable" &&
                 std::chrono::steady_clock::now() < until);
    }
    return response;
}

Result<Exit> print_feature(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto max_age = duration_of(call, "max-age");
    if (!max_age) return tl::unexpected(max_age.error());
    const auto within = duration_of(call, "wait");
    if (!within) return tl::unexpected(within.error());
    const std::string query =
        query_of({{"subject", call.words[1]},
                  {"max_age_ms", max_age->is_null() ? "" : json_text(*max_age)},
                  {"within_ms", within->is_null() ? "" : json_text(*within)},
                  {"or_stale", call.has("or-stale") ? "true" : ""},
                  {"parent", environment_value("STARLING_COMPUTATION").value_or("")}});
    const auto value =
        awaited_feature(call, *client, path_of_feature(call.words[0], "/value") + query);
    if (!value) return tl::unexpected(value.error());
    if (flag_at(*value, "stale") && terminal.format() == Format::text) {
        terminal.note("warning: " + printable(text_at(*value, "why")));
    }
    print_value(map_of(*value), at(*value, "value"), value_form(call), terminal);
    return Exit::ok;
}

std::string feature_definitions_text(const Value::List& items) {
    std::vector<std::vector<std::string>> rows{
        {"FEATURE", "VERSION", "BY", "NODES", "VALUES", "FINGERPRINT"}};
    for (const Value& each : items) {
        rows.push_back({printable(text_at(each, "name")), json_text(at(each, "version")),
                        printable(text_at(each, "agent")),
                        std::to_string(list_at(each, "nodes").size()),
                        json_text(at(each, "values")), printable(text_at(each, "fingerprint"))});
    }
    return items.empty() ? "no features\n" : table_text(rows);
}

std::string feature_values_text(const Value::List& items) {
    std::vector<std::vector<std::string>> rows{{"SUBJECT", "AGE", "BY", "VALUE"}};
    for (const Value& each : items) {
        rows.push_back({printable(text_at(each, "subject")),
                        (flag_at(each, "estimated") ? "~" : "") + age_at(each, "age_ms"),
                        printable(text_at(each, "by")), value_line(at(each, "value"))});
    }
    return items.empty() ? "no values\n" : table_text(rows);
}

Result<Exit> print_features(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const bool of_one = !call.words.empty();
    const std::string path = of_one ? path_of_feature(call.words[0], "/values") : "/v1/features";
    auto items = all_pages(*client, [&](const std::string& after) {
        return path + query_of({{"after", after}});
    });
    if (!items) return tl::unexpected(items.error());
    if (of_one) {
        std::ranges::sort(*items, {}, [](const Value& each) { return text_at(each, "subject"); });
    }
    if (of_one && terminal.format() == Format::name) {
        for (const Value& each : *items) terminal.text(printable(text_at(each, "subject")));
        return Exit::ok;
    }
    terminal.result({{"items", *items}}, [&] {
        return of_one ? feature_values_text(*items) : feature_definitions_text(*items);
    });
    return Exit::ok;
}

Result<Exit> remove_feature_or_value(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const std::string& name = call.words[0];
    const auto response = call.words.size() > 1
                              ? client->remove(path_of_feature(name, "/value"),
                                               Value::Map{{"subject", call.words[1]}})
                              : client->remove(path_of_feature(name), Value::Map{});
    if (!response) return tl::unexpected(response.error());
    const bool removed = flag_at(*response, "removed");
    terminal.result({{"name", name}, {"removed", removed}},
                    [&] { return removed ? "removed" : "there was nothing to remove"; });
    return Exit::ok;
}

const std::vector<Command> feature_table{
    {.name = "feature get",
     .group = "work",
     .summary = "print the value of a feature, which is computed if none is young enough",
     .usage = "NAME SUBJECT",
     .options = options_and(
         {{"max-age", "TIME", "how old the value may be (default any age)"},
          {.name = "wait",
           .value = "TIME",
           .help = "how long to wait without a server (default 2s)",
           .only_flag = true},
          {"or-stale", "", "without a server, print the last value instead of failing"}},
         shown_value_options),
     .examples = {"starling feature get customer.clv acme --max-age 1m",
                  "starling feature get customer.clv acme --max-age 1m --or-stale --json"},
     .notes = "Waits for a running computation however long it takes, unless --timeout is given. "
              "--json adds the age, the version and the agent that computed the value. Exit code "
              "7: no server was available. Exit code 1: the computation failed.",
     .run = print_feature},
    {.name = "feature ls",
     .group = "work",
     .summary = "list the features, or the stored values of one",
     .usage = "[NAME]",
     .examples = {"starling feature ls", "starling feature ls customer.clv"},
     .notes = "NODES counts the reachable nodes that have a server. An age with ~ is estimated "
              "from wall clocks.",
     .run = print_features},
    {.name = "feature rm",
     .group = "work",
     .summary = "remove a feature with all its values, or one value",
     .usage = "NAME [SUBJECT]",
     .examples = {"starling feature rm customer.clv acme", "starling feature rm customer.clv"},
     .notes = "Removing a feature ends its servers. Any version can be registered afterwards.",
     .run = remove_feature_or_value},
    {.name = "feature serve",
     .group = "work",
     .summary = "define a feature, and run a program for each of its computations",
     .usage = "NAME -- CMD ARGS...",
     .words_max = 1024,
     .options = {{.name = "version",
                  .value = "N",
                  .help = "the version of the definition",
                  .fallback = "1",
                  .only_flag = true},
                 {.name = "fingerprint",
                  .value = "TEXT",
                  .help = "identifies the code (default a hash of the command and its files)",
                  .only_flag = true},
                 {.name = "run-limit",
                  .value = "TIME",
                  .help = "timeout: fail a computation after TIME (default none)",
                  .only_flag = true},
                 {"slots", "N", "number of concurrent computations, 1 to 256", "16"},
                 {"grace", "TIME", "how long SIGTERM waits for running programs", "30s"},
                 {"as", "AGENT", "the agent name to display"},
                 once_option},
     .examples = {"starling feature serve customer.clv --version 3 --as analytics -- ./clv.sh"},
     .notes =
         "The program receives the subject as a line on standard input and in STARLING_SUBJECT, "
         "and prints the value as JSON or text. A nonzero exit code fails the waiting requests, "
         "with the last line of standard error as the reason. The program may call starling "
         "feature get, which lends its slot meanwhile. The default fingerprint covers the words of "
         "the command; a word that names a file of up to 1 MiB counts by the file's contents. "
         "Exit code 5: this version has another definition, or a higher version is registered.",
     .run = serve_feature_program},
};

}  // namespace

std::span<const Command> feature_commands() {
    return feature_table;
}

}  // namespace starling::cli
