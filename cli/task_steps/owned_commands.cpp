// The commands for the locks, reservations and votes that a task owns.
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/commands/votes.hpp"
#include "cli/task_steps/block_log.hpp"
#include "cli/task_steps/path_log.hpp"
#include "cli/task_steps/slot_loan.hpp"
#include "cli/task_steps/step_client.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/http/lasting.hpp"
#include <starling/limit.hpp>

#include <thread>

namespace starling::cli {
namespace {

Result<Value> wait_to_own(const Invocation& call, Terminal& terminal, const char* kind,
                          const char* field, const Value& wanted) {
    auto client = StepClient::open(terminal);
    if (!client) return tl::unexpected(client.error());
    return client->wait({{"name", call.words[0]}, {"kind", kind}, {field, wanted}});
}

// For the requests that count even if the run is over. They are repeated while it is not stopped.
Result<Exit> post_spending(RunLog& log, Terminal& terminal, const std::string& action,
                           Value::Map body) {
    constexpr std::chrono::seconds answered_within{10};
    RunRequests::defer_sigterm();
    for (Pauses pauses;; std::this_thread::sleep_for(pauses.next())) {
        const Value award = log.last("award");
        body["epoch"] = at(award, "epoch");
        const auto answer = path_of_award(award).and_then([&](const std::string& path) {
            return HttpClient(path, answered_within)
                .post("/v1/tasks/" + text_at(award, "id") + '/' + action, body);
        });
        const bool is_stopped = RunRequests::is_signalled() || log.has("stopping", {});
        if (answer || is_stopped || !passes(answer.error()))
            return print(answer, terminal, [](const Value&) { return std::string(); });
    }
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
    const auto within = duration_of(call, "wait");
    if (!within) return tl::unexpected(within.error());
    Value::Map wait{{"name", call.words[0]}, {"kind", "reservation"}, {"reservation", wanted}};
    if (!within->is_null()) wait["duration_ms"] = *within;
    auto client = StepClient::open(terminal);
    if (!client) return tl::unexpected(client.error());
    return print(client->wait(std::move(wait)), terminal,
                 [](const Value&) { return std::string(); });
}

Result<Exit> task_charge(const Invocation& call, Terminal& terminal) {
    auto log = RunLog::open();
    if (!log) return tl::unexpected(log.error());
    if (environment_value(step_name_variable).value_or("").empty()) {
        return failure(ErrorCode::invalid, "step_malformed",
                       "outside a step, each run of the task would charge or check again",
                       "run this in the command of the step that spends the amount");
    }
    Value::Map body{{"limit", call.words[0]}};
    if (call.words.size() > 1) body.insert({{"amount", call.words[1]}, {"id", random_name()}});
    return post_spending(*log, terminal, "charge", std::move(body));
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
    const std::string name = PathLog(*log).recorded_name(call.words[0]);
    const Value held = BlockLog(*log).last_details(name);
    const bool is_stopped = log->has("stopping", {}) && log->has("wait", name) &&
                            !at(held, "limit").is_null() &&
                            !log->has("released", BlockLog(*log).last_opening(name));
    auto ended = is_stopped ? post_spending(*log, terminal, "settle",
                                            {{"limit", at(held, "limit")},
                                             {"id", at(held, "id")},
                                             {"spent", amount},
                                             {"after_stop", true}})
                            : end_owned_block(call, terminal, Value::Map{{"spent", amount}});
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
                 {"wait", "DURATION", "give up after this time; 0s does not wait for other holds"},
                 {"as", "AGENT", "the agent that reserves"}},
     .examples = {"starling task reserve budget credit/acme 600"},
     .notes = "While others only hold the amount, the task waits its turn, and is suspended as in "
              "starling task sleep. Without starling task settle, the whole amount counts as "
              "spent. Exit code 5: the amount is spent, the time has passed, or the holds in the "
              "way cannot end while the task waits.",
     .run = task_reserve},
    {.name = "task charge",
     .group = "work",
     .summary = "in a step: charge a limit with a cost that is only known afterwards",
     .usage = "LIMIT [AMOUNT]",
     .examples = {"starling task charge tokens", "starling task charge tokens 1250"},
     .notes = "The amount counts as spent, even beyond the limit. Without AMOUNT, the command "
              "only checks the limit, as before the work. Exit code 5: the whole limit is spent.",
     .run = task_charge},
    {.name = "task settle",
     .group = "work",
     .summary = "in a task: record what a reservation really cost",
     .usage = "NAME AMOUNT",
     .examples = {"starling task settle budget 380"},
     .notes = "NAME is the name that starling task reserve has used. If the node that granted the "
              "reservation is down, the mesh delivers the settlement when that node is back. "
              "The command also works in a trap of a program that its worker is stopping.",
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
