// The commands for the locks, reservations and votes that a task owns.
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/commands/votes.hpp"
#include "cli/task_steps/step_client.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include <starling/limit.hpp>

namespace starling::cli {
namespace {

Result<Value> wait_to_own(const Invocation& call, Terminal& terminal, const char* kind,
                          const char* field, const Value& wanted) {
    auto client = StepClient::open(terminal);
    if (!client) return tl::unexpected(client.error());
    return client->wait({{"name", call.words[0]}, {"kind", kind}, {field, wanted}});
}

Result<Exit> end_owned_block(const Invocation& call, Terminal& terminal, const Value& settlement) {
    auto client = StepClient::open(terminal);
    if (!client) return tl::unexpected(client.error());
    const auto released = client->release(client->recorded_name(call.words[0]), settlement);
    if (!released) return tl::unexpected(released.error());
    terminal.result({{"name", call.words[0]}}, [] { return std::string(); });
    return Exit::ok;
}

Result<Exit> task_lock(const Invocation& call, Terminal& terminal) {
    return print(wait_to_own(call, terminal, "lock", "key", call.words[1]), terminal,
                 [](const Value&) { return std::string(); });
}

Result<Exit> task_unlock(const Invocation& call, Terminal& terminal) {
    if (const auto log = RunLog::open(); !log && log.error().name == "invalid") {
        return failure(ErrorCode::invalid, "invalid",
                       "only the program of the task that holds a lock can unlock it",
                       "to free a lock from outside, find its holder with starling task locks, "
                       "and end that task with starling task cancel");
    }
    if (const auto step = environment_value(step_name_variable); step && !step->empty()) {
        return failure(ErrorCode::invalid, "step_malformed",
                       "the step " + printable(*step) +
                           " cannot unlock, because it may run again without the lock",
                       "unlock after the step");
    }
    return end_owned_block(call, terminal, Value::Map{{"kind", "lock"}});
}

Result<Exit> task_reserve(const Invocation& call, Terminal& terminal) {
    const Value::Map wanted{{"limit", call.words[1]},
                            {"amount", call.words[2]},
                            {"unit", call.text("unit")},
                            {"agent", call.text("as")}};
    return print(wait_to_own(call, terminal, "reservation", "reservation", wanted), terminal,
                 [](const Value&) { return std::string(); });
}

Result<Exit> task_settle(const Invocation& call, Terminal& terminal) {
    const auto spent = LimitAmount::parse_cost(call.words[1]);
    if (!spent) return tl::unexpected(spent.error());
    auto log = RunLog::open();
    if (!log) return tl::unexpected(log.error());
    const std::string kind = RunLog::kind_for("spent", call.words[0]);
    const Value amount(spent->text());
    if (const Value first = log->last(kind); !first.is_null() && first != amount) {
        return failure(
            ErrorCode::conflict, "id_differs",
            "this run has already settled '" + printable(call.words[0]) + "' with another amount",
            "add up the costs, and settle once");
    }
    auto ended = end_owned_block(call, terminal, Value::Map{{"spent", amount}});
    if (ended) log->append(kind, amount);
    return ended;
}

Result<Exit> task_decide(const Invocation& call, Terminal& terminal) {
    const auto motion = typed_motion(call, call.words[1]);
    if (!motion) return tl::unexpected(motion.error());
    const auto step = wait_to_own(call, terminal, "vote", "vote", *motion);
    if (!step) return tl::unexpected(step.error());
    const Value& closed = at(*step, "value");
    return print_closed_vote(closed, printable(text_at(closed, "decided")), terminal);
}

Result<Exit> list_task_locks(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const std::string prefix = call.words.empty() ? "" : call.words[0];
    const auto items = all_pages(*client, [&](const std::string& after) {
        return "/v1/task-locks" + query_of({{"prefix", prefix}, {"after", after}});
    });
    if (!items) return tl::unexpected(items.error());
    return print(Value(Value::Map{{"items", *items}}), terminal, [](const Value& list) {
        std::vector<std::vector<std::string>> rows{{"KEY", "HOLDER", "SINCE", "WAITING"}};
        for (const Value& each : list_at(list, "items")) {
            rows.push_back({printable(text_at(each, "key")), text_at(each, "holder"),
                            text_at(each, "since_at"), json_text(at(each, "waiting"))});
        }
        return rows.size() == 1 ? std::string("no task holds a lock\n") : table_text(rows);
    });
}

const std::vector<Command> owned_table{
    {.name = "task lock",
     .group = "work",
     .summary = "in a task: wait for a lock, and hold it across runs",
     .usage = "NAME KEY",
     .examples = {"starling task lock customer customers/c-17"},
     .notes = "The task holds the lock on KEY until starling task unlock NAME, or until it ends. "
              "It keeps the lock while it is suspended, and when an attempt fails. Other tasks "
              "wait in the order of their requests, and are suspended as in starling task sleep. "
              "Steps run under a lease on the lock, and a program that loses it is stopped. Their "
              "commands find the fencing token of the latest lock in STARLING_LOCK_FENCE, and "
              "those of all locks in STARLING_LOCK_FENCES, as a JSON object by NAME.",
     .run = task_lock},
    {.name = "task unlock",
     .group = "work",
     .summary = "in a task: release a lock before the task ends",
     .usage = "NAME",
     .examples = {"starling task unlock customer"},
     .notes = "NAME is the name that starling task lock has used.",
     .run = task_unlock},
    {.name = "task locks",
     .group = "work",
     .summary = "list the locks that tasks hold",
     .usage = "[PREFIX]",
     .examples = {"starling task locks", "starling task locks customers/"},
     .notes = "HOLDER is the id of a task. Inspect it with starling task show, or free its locks "
              "with starling task cancel.",
     .run = list_task_locks},
    {.name = "task reserve",
     .group = "work",
     .summary = "in a task: reserve from a limit, once for all runs",
     .usage = "NAME LIMIT AMOUNT",
     .options = {{"unit", "UNIT", "refuse the reservation unless the limit has this unit"},
                 {"as", "AGENT", "the agent that reserves"}},
     .examples = {"starling task reserve budget credit/acme 600"},
     .notes = "Without starling task settle, the whole amount counts as spent. Exit code 5: too "
              "little of the limit is free.",
     .run = task_reserve},
    {.name = "task settle",
     .group = "work",
     .summary = "in a task: record what a reservation really cost",
     .usage = "NAME AMOUNT",
     .examples = {"starling task settle budget 380"},
     .notes = "NAME is the name that starling task reserve has used. If the node that granted the "
              "reservation is down, the mesh delivers the settlement when that node is back.",
     .run = task_settle},
    {.name = "task decide",
     .group = "work",
     .summary = "in a task: hold a vote once, and print the chosen option",
     .usage = "NAME QUESTION",
     .options = motion_options({}),
     .examples = {"starling task decide review 'refund o-17?' --options yes,no --electors risk"},
     .notes = "Later runs get the same outcome, and the vote closes when the task ends. The task "
              "is suspended as in starling task sleep. Exit code 6: the vote closed undecided.",
     .run = task_decide},
};

}  // namespace

std::span<const Command> owned_commands() {
    return owned_table;
}

}  // namespace starling::cli
