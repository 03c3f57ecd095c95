// The steps and waits of a running task (starling/task_wait.hpp).
#include "node/calls/steps.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/requests/read_into.hpp"
#include "server/routes/tasks/choices.hpp"
#include <starling/task_wait.hpp>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {
namespace {

// The task is in the path, before `action`.
Award award_in(Fields& in, const HttpRequest& request, std::string_view action) {
    return {path_rest(request, "/v1/tasks/", action), in.required("epoch")};
}

// Reads the object under `key` with `read`, and refuses the fields that `read` does not take.
template <class T>
std::optional<T> nested_object_in(Fields& in, const std::string& key, T (*read)(Fields&)) {
    const Value given = in.value(key);
    const auto* map = given.as<Value::Map>();
    if (map == nullptr) {
        if (!given.is_null()) in.fault(key, key + " must be a JSON object");
        return std::nullopt;
    }
    Fields fields(*map);
    T object = read(fields);
    in.fault_inside(key, fields);
    return object;
}

// The same for a list of objects.
template <class T>
std::vector<T> nested_objects_in(Fields& in, const std::string& key, T (*read)(Fields&)) {
    const Value given = in.value(key);
    std::vector<T> objects;
    if (const auto* list = given.as<Value::List>()) {
        for (const Value& item : *list) {
            const auto* map = item.as<Value::Map>();
            if (map == nullptr) break;
            Fields fields(*map);
            objects.push_back(read(fields));
            in.fault_inside(key, fields);
        }
        if (objects.size() == list->size()) return objects;
    }
    if (!given.is_null()) in.fault(key, key + " must be a list of JSON objects");
    return {};
}

bool is_owned_kind(std::string_view kind) {
    return kind == "lock" || kind == "reservation" || kind == "vote";
}

TaskChoice task_choice_in(Fields& in) {
    if (!in.has("number") || in.text("how").empty()) in.fault("a choice needs number and how");
    TaskChoice choice;
    const bool is_owned = is_owned_kind(in.text("kind"));
    if (is_owned) choice.kind = TaskStepKind::owned;
    read_into(in, choice,
              {{.field = "name", .is_required = true},
               {.field = "kind", .is_elsewhere = is_owned},
               {.field = "failures", .is_elsewhere = true},
               {.field = "before_save", .is_elsewhere = true}});
    return choice;
}

Divergence divergence_in(Fields& in) {
    return {.build = in.text("build"),
            .call = in.text("call"),
            .recorded = in.texts("recorded"),
            .unused = in.texts("unused"),
            .changed = in.texts("changed"),
            .next = in.text("next")};
}

// Takes the last fields of a request, so that an unknown field is reported before a wrong kind.
TaskWait task_wait_in(Fields& in) {
    TaskWait wait{.name = in.required("name"),
                  .types = in.texts("types"),
                  .subject = in.text("subject"),
                  .since_ms = time_ms_in(in, "since_ms", Tense::past),
                  .question = nested_object_in(in, "question", question_in),
                  .task = nested_object_in(in, "task", offer_in)};
    wait.inherits_priority = !wait.task || in.value("task")["priority"].is_null();
    if (in.has("duration_ms")) wait.duration = in.duration("duration_ms", {});
    if (wait.question && !wait.question->id.empty()) {
        in.fault("question.id", "question: the node chooses the id; remove it");
    }
    if (wait.task && !wait.task->key.empty())
        in.fault("task.key", "task: the node chooses the key; remove it");
    if (in.has("key")) wait.key = in.text("key");
    wait.reservation = nested_object_in(in, "reservation", task_reservation_in);
    wait.motion = nested_object_in(in, "vote", motion_in);
    const std::string kind = in.required("kind");
    if (is_owned_kind(kind)) {
        const std::string field = kind == "lock" ? "key" : kind;
        const bool is_given = (kind == "lock" && wait.key) || (kind == "vote" && wait.motion) ||
                              (kind == "reservation" && wait.reservation);
        if (!is_given) in.fault(field, "the field " + field + " is missing");
        wait.kind = TaskStepKind::owned;
        return wait;
    }
    for (const TaskStepKind each :
         {TaskStepKind::sleep, TaskStepKind::event, TaskStepKind::human, TaskStepKind::subtask}) {
        if (name_of(each) == kind) wait.kind = each;
    }
    if (name_of(wait.kind) != kind && !in.error()) {
        in.fault("kind", "kind must be sleep, event, human, subtask, lock, reservation or vote");
    }
    return wait;
}

void post_task_begin(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Award award = award_in(in, request, "/begin");
    const RunChoices choices = choices_in(in).value_or(RunChoices{});
    const NewCalls begun{in.texts("steps"), nested_objects_in(in, "waits", task_wait_in)};
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::begin_calls(award, begun, choices)), exchange, shown_document);
}

void get_task_step(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string name = in.required("name");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::task_step(path_rest(request, "/v1/tasks/", "/step"), name)),
                exchange, shown_document);
}

void get_task_replay(Node& node, const HttpRequest& request, const Exchange& exchange) {
    if (const auto error = Fields::of_query(request).error()) return exchange.fail(*error);
    answer_with(node.ask(calls::task_replay(path_rest(request, "/v1/tasks/", "/replay"))), exchange,
                shown_document);
}

void post_task_step(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Award award = award_in(in, request, "/step");
    const auto choices = choices_in(in);
    const auto took = in.duration("took_ms", {});
    const std::string name = in.required("name");
    const Value value = in.value("value");
    const auto record = in.flag("repeatable") ? calls::record_repeatable_step : calls::record_step;
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(record(award, name, value, choices, took)), exchange, shown_document);
}

void post_task_save(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Award award = award_in(in, request, "/save");
    const auto choices = choices_in(in);
    const Value value = in.value("value");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::save_task(award, value, choices)), exchange, shown_document);
}

void post_task_charge(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Award award = award_in(in, request, "/charge");
    const bool only_checks = !in.has("amount");
    TaskCharge charge{in.required("limit")};
    charge.id = only_checks ? in.text("id") : in.required("id");
    if (!only_checks) charge.amount = cost_field_in(in, "amount");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(only_checks ? calls::check_limit(award, charge.limit)
                                     : calls::charge_limit(award, charge)),
                exchange, [](const Unit&) { return Value::Map(); });
}

void post_task_settlement(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Award award = award_in(in, request, "/settle");
    const StoppedSettlement settlement{in.required("limit"), in.required("id"),
                                       cost_field_in(in, "spent"), in.flag("after_stop")};
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::settle_stopped(award, settlement)), exchange,
                [](const Unit&) { return Value::Map(); });
}

void post_task_wait(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Award award = award_in(in, request, "/wait");
    const auto choices = choices_in(in);
    const TaskWait wait = task_wait_in(in);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::open_wait(award, wait, choices)), exchange, shown_document);
}

// A call that outlived its client would take events, and keep the slot lent.
void post_task_await(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Award award = award_in(in, request, "/await");
    const auto choices = choices_in(in);
    if (!in.has("names")) in.fault("names", "the field names is missing");
    const std::vector<std::string> names = in.texts("names");
    AwaitOptions options;
    options.idle = in.flag("idle", options.idle);
    options.timeout = in.duration("timeout_ms", {});
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_while_connected(node, calls::await_waits(award, names, options, choices), exchange,
                           shown_document);
}

void post_task_suspension(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Award award = award_in(in, request, "/suspend");
    const auto choices = choices_in(in);
    const std::vector<std::string> names = in.texts("names");
    const auto wait = nested_object_in(in, "wait", task_wait_in);
    const bool hands_over = choices && names.empty() && !wait;
    if (names.empty() != wait.has_value() && !hands_over && !in.error())
        in.fault("give either names or wait");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(wait ? calls::suspend_until(award, *wait, choices)
                              : calls::suspend_task(award, names, choices)),
                exchange, shown_document);
}

void post_graph_requeue(Node& node, const HttpRequest& request, const Exchange& exchange) {
    const std::string id = path_rest(request, "/v1/dead-letters/", "/requeue-graph");
    Fields in = Fields::of_body(request);
    const std::string from_step = in.text("from_step");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::requeue_with_dependents(id, from_step)), exchange, shown_document);
}

void post_task_wake(Node& node, const HttpRequest& request, const Exchange& exchange) {
    if (const auto error = Fields::of_body(request).error()) return exchange.fail(*error);
    answer_with(node.ask(calls::wake_task(path_rest(request, "/v1/tasks/", "/wake"))), exchange,
                shown_document);
}

void post_skill_wake(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string after = in.text("after");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::wake_skill(path_rest(request, "/v1/skills/", "/wake"), after)),
                exchange, shown_document);
}

void get_task_locks(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string prefix = in.text("prefix");
    const std::string after = in.text("after");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::task_locks(prefix, after)), exchange, shown_document);
}

const std::vector<Route> step_route_table{
    {"POST",
     "/v1/tasks/{task}/begin",
     needs(scope::work),
     "BeginReport",
     "checks that the run still counts before its steps begin, and opens its new waits",
     post_task_begin,
     {epoch_field,
      choices_field,
      replayed_field,
      {"steps", "the names of at most 1,000 steps", Field::texts},
      {"waits", "a list of at most 1,000 waits, each as the `wait` of `/suspend`", Field::maps}}},
    {"GET",
     "/v1/tasks/{task}/step",
     needs(scope::read),
     "TaskStep",
     "returns one step of a task with its whole value",
     get_task_step,
     {{"name", "the name of the step or wait", Field::text, Field::required}}},
    {"GET",
     "/v1/tasks/{task}/replay",
     needs(scope::read),
     "Assignment Its `epoch` is empty.",
     "returns what the next run of an unfinished or dead-lettered task would get",
     get_task_replay,
     {}},
    {"POST",
     "/v1/tasks/{task}/step",
     needs(scope::work),
     "Report If `counts` is false, the attempt is over.",
     "records a step, which later runs of the task get with their assignment",
     post_task_step,
     {epoch_field,
      choices_field,
      replayed_field,
      {"name", "1 to 256 bytes; unique within the task", Field::text, Field::required},
      {"value", "any JSON", Field::value},
      {"repeatable", "another agent may discard the step, and start the task afresh", Field::flag},
      {"took_ms", "how long the step took", Field::duration}}},
    {"POST",
     "/v1/tasks/{task}/save",
     needs(scope::work),
     "Report If `counts` is false, the attempt is over.",
     "replaces the value that the next run of the task gets as `saved`",
     post_task_save,
     {epoch_field, choices_field, replayed_field, {"value", "any JSON", Field::value}}},
    {"POST",
     "/v1/tasks/{task}/charge",
     needs(scope::work),
     "Empty",
     "adds to what is spent of a limit, even beyond it, and even if the run no longer counts",
     post_task_charge,
     {epoch_field,
      {"limit", "the name of the limit", Field::text, Field::required},
      {"amount", "a number or a decimal string; without it, only fails if the limit is spent",
       Field::value},
      {"id", "with an amount: random, and the same only if this request is repeated"}},
     Answer::late},
    {"POST",
     "/v1/tasks/{task}/settle",
     needs(scope::work),
     "Empty",
     "settles a reservation for a run that is stopped inside its block, and keeps the hold",
     post_task_settlement,
     {epoch_field,
      {"limit", "as in the details of the reservation's wait", Field::text, Field::required},
      {"id", "as in those details", Field::text, Field::required},
      {"spent", "a number or a decimal string", Field::value, Field::required},
      {"after_stop", "the handler named the amount because it was stopped", Field::flag}},
     Answer::late},
    {"POST",
     "/v1/tasks/{task}/wait",
     needs(scope::work),
     "WaitReport It has the wait's step if the wait has already ended.",
     "opens a wait, or joins the one that an earlier run opened, and returns without waiting",
     post_task_wait,
     {epoch_field,
      choices_field,
      replayed_field,
      {"name", "1 to 256 bytes; unique within the task", Field::text, Field::required},
      {"kind", "sleep, event, human, subtask, lock, reservation or vote", Field::text,
       Field::required},
      {"duration_ms",
       "the length of a sleep, or the timeout of an event or a reservation; at most 366 days",
       Field::duration},
      {"types", "for an event: 1 to 16 types, without wildcards", Field::texts},
      {"subject", "for an event: only this subject"},
      {"since_ms",
       "for an event: ignore those before this time, in milliseconds since 1970 or as in RFC 3339",
       Field::moment},
      {"key", "for a lock: what to lock, in 1 to 200 bytes"},
      {"reservation", "for a reservation: `limit` and `amount`, and optionally `unit` and `agent`",
       Field::object},
      {"vote", "for a vote: the fields of `POST /v1/votes`, without `id`", Field::object},
      {"question", "for a human: the fields of `POST /v1/questions`, without `id`", Field::object},
      {"task",
       "for a subtask: the fields of `POST /v1/tasks`, without `key`, `wait` and `timeout_ms`",
       Field::object}}},
    {"POST",
     "/v1/tasks/{task}/await",
     needs(scope::work),
     "WaitReport After a timeout it has no steps.",
     "responds when one of the named waits has ended, or at once with a recorded step",
     post_task_await,
     {epoch_field,
      choices_field,
      replayed_field,
      {"names", "1 to 1,000 open waits or recorded steps", Field::texts, Field::required},
      {"idle", "the handler only waits, so its slot may take another task; default true",
       Field::flag},
      {"timeout_ms", "respond without steps after this time; default never", Field::duration}},
     Answer::late},
    {"POST",
     "/v1/tasks/{task}/suspend",
     needs(scope::work),
     "Report If `counts` is false, the attempt was already over.",
     "ends the run without using up an attempt; the task runs again when a wait has ended",
     post_task_suspension,
     {epoch_field,
      choices_field,
      replayed_field,
      {"names", "the open waits; with choices and no wait at all, the task runs again at once",
       Field::texts},
      {"wait", "instead of names: a wait to open, with the fields of `/wait` except `epoch`",
       Field::object}}},
    {"POST",
     "/v1/dead-letters/{task}/requeue-graph",
     needs(scope::admin),
     "RequeuedTasks",
     "retries a dead-lettered task, and those that were dead-lettered because they depend on it",
     post_graph_requeue,
     {{"from_step", "the first task forgets this step or wait, and all that began later"}},
     Answer::late},
    {"POST",
     "/v1/tasks/{task}/wake",
     needs(scope::work),
     "WokenTasks It lists no task if this one is not suspended.",
     "runs the handler of a suspended task again, although none of its waits has ended",
     post_task_wake,
     {},
     Answer::late},
    {"POST",
     "/v1/skills/{skill}/wake",
     needs(scope::admin),
     "WokenTasks",
     "wakes a page of the suspended tasks of a skill",
     post_skill_wake,
     {{"after", "the `last` of the previous page"}},
     Answer::late},
    {"GET",
     "/v1/task-locks",
     needs(scope::read | scope::write),
     "TaskLockPage",
     "lists the locks that tasks hold, from this node's replica",
     get_task_locks,
     {{"prefix", "only locks whose keys start with this"},
      {"after", "the `last` of the previous page"}}},
};

}  // namespace

std::optional<RunChoices> choices_in(Fields& in) {
    RunChoices sent{nested_objects_in(in, "choices", task_choice_in), in.flag("replayed")};
    return in.has("choices") ? std::optional(std::move(sent)) : std::nullopt;
}

std::optional<RunChoices> decline_choices_in(Fields& in) {
    auto sent = choices_in(in);
    auto diverged = nested_object_in(in, "diverged", divergence_in);
    if (diverged && !sent) sent.emplace();
    if (diverged) sent->diverged = std::move(diverged);
    return sent;
}

std::span<const Route> step_routes() {
    return step_route_table;
}

}  // namespace starling::cli
