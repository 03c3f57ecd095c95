#include "cli/client/asking.hpp"
#include "cli/client/values.hpp"
#include "cli/commands.hpp"
#include "cli/texts.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <optional>

namespace starling::cli {
namespace {

std::string register_path(const Invocation& call) {
    return "/v1/registers/" + percent_encoded(call.words[0]);
}

std::string decision_path(const Invocation& call) {
    return "/v1/decisions/" + percent_encoded(call.words[0]);
}

std::string timeout_query(const Invocation& call) {
    return fmt::format("?timeout_ms={}", call.timeout.count());
}

Result<Exit> get(const Invocation& call, Terminal& terminal, const std::string& target,
                 std::string (*text)(const Value&)) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print_named(*client, client->get(target), terminal, text);
}

Result<Exit> post(const Invocation& call, Terminal& terminal, const std::string& target,
                  Value::Map body, std::string (*text)(const Value&)) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    body["timeout_ms"] = timeout_value(call);
    return print_named(*client, client->post(target, Value(std::move(body))), terminal, text);
}

// ---- registers

// The value alone goes to standard output: an absent one has none.
Result<Exit> register_get(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto state = client->get(register_path(call) + timeout_query(call));
    if (!state) return tl::unexpected(state.error());
    if (terminal.format() != Format::text) return print(state, terminal, {});
    const bool is_present = flag_at(*state, "present");
    if (is_present) print_value({}, at(*state, "value"), value_form(call), terminal);
    if (is_present && call.has("raw")) return Exit::ok;
    terminal.note(
        fmt::format("{}version {}", is_present ? "" : "absent  ", number_at(*state, "version")));
    return Exit::ok;
}

// Absent: whatever is there.  To write over others' words has to be asked for.
Result<std::optional<std::int64_t>> expected_version(const Invocation& call) {
    if (!call.has("if-version")) {
        return failure(
            ErrorCode::invalid, "missing_argument",
            "--if-version is missing: pass the current version, or 0 if the register has no value",
            "starling register get " + printable(call.words[0]) +
                ", or --if-version any to overwrite any version");
    }
    if (call.text("if-version") == "any") return std::nullopt;
    const auto version = call.number("if-version", 0, INT64_MAX);
    if (!version) return tl::unexpected(version.error());
    return static_cast<std::int64_t>(*version);
}

Result<Exit> register_cas(const Invocation& call, Terminal& terminal) {
    Value::Map body;
    const bool removes = call.has("remove");
    if (removes == (call.words.size() == 2)) {
        return failure(ErrorCode::invalid, "missing_argument", "pass a VALUE, or --remove",
                       "starling help register cas");
    }
    if (removes) {
        body["remove"] = true;
    } else {
        auto value = value_of_word(call, call.words[1]);
        if (!value) return tl::unexpected(value.error());
        body["value"] = std::move(*value);
    }
    const auto expected = expected_version(call);
    if (!expected) return tl::unexpected(expected.error());
    if (*expected) body["expected"] = **expected;
    if (call.has("id")) body["operation"] = call.text("id");
    return post(call, terminal, register_path(call), std::move(body), register_text);
}

// An operation that did not happen is an answer, and no success.
Result<Exit> register_settle(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto answer =
        client->post(register_path(call) + "/settle",
                     Value::Map{{"operation", call.words[1]}, {"timeout_ms", timeout_value(call)}});
    const auto exit = print(answer, terminal, [](const Value& state) {
        return text_at(state, "outcome") + "  " + register_text(state);
    });
    if (!exit) return exit;
    const std::string outcome = text_at(*answer, "outcome");
    if (outcome == "unknown") return Exit::timed_out;
    return outcome == "applied" ? Exit::ok : Exit::precondition;
}

// ---- decisions

Value texts(const std::vector<std::string>& lists) {
    Value::List all;
    for (const std::string& list : lists) {
        for (const std::string& each : split(list, ',')) all.emplace_back(each);
    }
    return all;
}

Result<Exit> decide_propose(const Invocation& call, Terminal& terminal) {
    const auto within = duration_of(call, "within");
    if (!within) return tl::unexpected(within.error());
    for (const char* option : {"options", "status-quo"}) {
        if (call.has(option)) continue;
        return failure(ErrorCode::invalid, "missing_argument",
                       fmt::format("--{} is missing", option), "starling help decide propose");
    }
    return post(call, terminal, decision_path(call),
                {{"question", call.words[1]},
                 {"options", texts(call.texts("options"))},
                 {"status_quo", call.text("status-quo")},
                 {"electors", texts(call.texts("electors"))},
                 {"within_ms", *within}},
                decision_text);
}

Result<Exit> decide_vote(const Invocation& call, Terminal& terminal) {
    return post(
        call, terminal, decision_path(call) + "/votes",
        {{"option", call.words[1]}, {"agent", call.text("as")}, {"reason", call.text("reason")}},
        decision_text);
}

Result<Exit> decide_show(const Invocation& call, Terminal& terminal) {
    return get(call, terminal,
               decision_path(call) + timeout_query(call) + (call.has("wait") ? "&wait=true" : ""),
               decision_text);
}

const std::vector<Command> agreement_table{
    {.name = "register get",
     .group = "agreement",
     .summary = "read a register from a quorum",
     .usage = "NAME",
     .options = options_and({}, shown_value_options),
     .examples = {"starling register get leader", "starling register get leader --json"},
     .notes = "Prints the value to standard output and its version to standard error.",
     .run = register_get},
    {.name = "register cas",
     .group = "agreement",
     .summary = "compare and set a register",
     .usage = "NAME [VALUE]",
     .options =
         options_and({{"if-version", "N",
                       "the expected version; 0 means absent, and any matches every version"},
                      {.name = "id",
                       .value = "ID",
                       .help = "idempotency key: repeating the operation applies it only once",
                       .only_flag = true},
                      {"remove", "", "remove the value instead of writing one"}}),
     .examples = {"starling register cas leader '\"ann\"' --if-version 0",
                  "starling register cas leader --remove --if-version 3"},
     .notes = "Exit code 5: the version does not match; 6: no quorum; 4: the outcome is unknown, "
              "so run starling register settle.",
     .run = register_cas},
    {.name = "register settle",
     .group = "agreement",
     .summary = "determine the outcome of a register operation",
     .usage = "NAME OPERATION",
     .examples = {"starling register settle leader hex:0011aabb"},
     .notes = "The result is final: an operation that was not applied will never be applied.",
     .run = register_settle},
    {.name = "register ls",
     .group = "agreement",
     .summary = "list registers and their values",
     .usage = "[PREFIX]",
     .options = {{"limit", "N", "show at most N items (default all)"}},
     .examples = {"starling register ls", "starling register ls shop/ -o name"},
     .notes = "The list is complete on any node. To list strict keys, use starling ls.",
     .run = register_ls},
    {.name = "decide propose",
     .group = "agreement",
     .summary = "propose a decision for electors to vote on",
     .usage = "NAME QUESTION",
     .options = {{"options", "A,B,..", "the options to vote on", "", 0, true},
                 {"status-quo", "A", "the option that applies if none wins a majority"},
                 {"electors", "NAME,..", "agent names or node ids (default the voters of the mesh)",
                  "", 0, true},
                 {"within", "TIME", "how long voting stays open, at most 24h", "1h"}},
     .examples = {"starling decide propose ship 'ship it today?' --options yes,no --status-quo no",
                  "starling decide propose refund 'refund o-17?' --options yes,no --status-quo no "
                  "--electors risk,support,finance"},
     .notes = "Each elector has one vote. An agent can vote through any node. A node's vote can be "
              "cast by any of its clients.",
     .run = decide_propose},
    {.name = "decide vote",
     .group = "agreement",
     .summary = "cast an elector's vote",
     .usage = "NAME OPTION",
     .options = {{"as", "AGENT",
                  "the voting agent; if it is not an elector, the vote counts as the node's"},
                 {"reason", "TEXT", "a human-readable reason"}},
     .examples = {"starling decide vote ship yes --node dev-2 --reason 'tests pass'",
                  "starling decide vote refund no --as risk"},
     .notes = "Exit code 5: this elector has already voted.",
     .run = decide_vote},
    {.name = "decide show",
     .group = "agreement",
     .summary = "show the votes and outcome of a decision",
     .usage = "NAME",
     .options = {{"wait", "", "wait until the decision closes or --timeout expires"}},
     .examples = {"starling decide show ship --wait --timeout 1m"},
     .notes = "Shows the newest decision with this name, for 400 days after it closed.\n"
              "The name of a vote from starling decide ask is its id.",
     .run = decide_show},
    {.name = "decide ls",
     .group = "agreement",
     .summary = "list decisions that are open or closed within the last day",
     .usage = "[PREFIX]",
     .options = {{"limit", "N", "show at most N items (default all)"},
                 {"all", "", "also list older decisions, which are retained for 400 days"}},
     .examples = {"starling decide ls", "starling decide ls refund --all --json"},
     .notes = "A decision whose name was proposed again is listed as NAME@TIME, with the time of\n"
              "its closing. Pass that name to starling decide show.",
     .run = decide_ls},
};

}  // namespace

std::span<const Command> agreement_commands() {
    return agreement_table;
}

}  // namespace starling::cli
