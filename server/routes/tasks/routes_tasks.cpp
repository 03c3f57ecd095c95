#include "server/common/json.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/requests/read_into.hpp"
#include "server/routes/tasks/bids.hpp"
#include "server/routes/tasks/choices.hpp"
#include <starling/task_wait.hpp>
#include <starling/trace.hpp>

#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view task_path = "/v1/tasks/";
constexpr std::string_view dead_letter_path = "/v1/dead-letters/";
constexpr std::uint64_t tasks_page_max = 256;

// With wait the answer is the end; what fails before the acknowledgement comes at once.
void offer_task(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const TaskOffer task = offer_in(in);
    const bool wait = in.flag("wait");
    const auto wait_for = in.duration("timeout_ms", {});
    if (!wait && in.has("timeout_ms"))
        in.fault("timeout_ms", "timeout_ms has no effect without wait");
    if (const auto error = in.error()) return exchange.fail(*error);
    if (!wait) return answer_with(node.offer(task), exchange, shown_document);
    if (!exchange.be_patient()) return;
    const auto ended = [exchange](const Result<TaskInfo>& info) {
        if (!info) return exchange.fail(info.error());
        exchange.reply(Value(document_of(*info)));
    };
    if (task.within.empty()) return node.offer_and_wait(task, wait_for).finished.then(ended);
    // The parent counts as waiting, and lends its slot, only while its handler is connected.
    const auto answered = [ended, is_acknowledged = false](const Result<TaskInfo>& info) mutable {
        if (std::exchange(is_acknowledged, true) || !info) ended(info);
    };
    keep_while_connected(node.follow(calls::offer_and_wait(task, wait_for), answered), exchange);
}

void get_task(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(node.task(path_rest(request, task_path)), exchange, shown_document);
}

void await_task(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const auto wait_for = in.duration("timeout_ms", {});
    const std::string within = in.text("within");
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string task = path_rest(request, task_path, "/result");
    answer_with(node.ask(calls::task_result(task, wait_for, within)), exchange, shown_document);
}

void stream_task(Node& node, const HttpRequest& request, const Exchange& exchange) {
    const auto changed = [exchange](const Result<TaskInfo>& task) {
        if (!task) return exchange.end_stream(task.error());
        exchange.push("task", json_text(document_of(*task)));
        const bool has_ended = task->state == TaskState::done || task->state == TaskState::dead ||
                               task->state == TaskState::cancelled;
        if (has_ended) exchange.end_stream();
    };
    auto watch = node.follow(calls::watch_task(path_rest(request, task_path, "/watch")), changed);
    if (!watch) return exchange.fail(watch.error());
    const auto kept = std::make_shared<std::optional<Watch>>(std::move(*watch));
    exchange.begin_stream([kept] { kept->reset(); });
}

void cancel_task(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = request.body.empty() ? Fields::of_query(request) : Fields::of_body(request);
    const std::string reason = in.text("reason");
    const std::string agent = in.text("agent");
    if (const auto error = in.error()) return exchange.fail(*error);
    const TraceScope author({current_context().traceparent, agent});
    answer_with(node.cancel(path_rest(request, task_path), reason), exchange, shown_document);
}

RunFailure run_failure_in(Fields& in) {
    RunFailure failed{in.text("reason"), in.flag("retry", true)};
    if (in.has("retry_after_ms")) failed.retry_after = in.duration("retry_after_ms", {});
    if (failed.retry_after && !failed.retry)
        in.fault("retry_after_ms", "retry_after_ms contradicts retry: false");
    failed.pause = in.flag("pause");
    if (failed.pause && !failed.retry_after) {
        in.fault("pause", "pause needs retry_after_ms, which is the length of the pause");
    }
    failed.retry_for = in.duration("retry_for_ms", {});
    read_into(in, failed.trace);
    return failed;
}

calls::Request<TaskReport> task_report_in(Fields& in, const Award& award, std::string_view action) {
    if (action == "progress") return calls::progress(award, in.text("note"));
    const auto choices = action == "decline" ? decline_choices_in(in) : choices_in(in);
    if (action == "fail") return calls::fail_run(award, run_failure_in(in), choices);
    if (action == "decline") {
        const auto decline = in.flag("final") ? calls::decline_for_good : calls::decline_run;
        const std::string reason = in.text("reason");
        return decline(award, reason, choices, in.text("tag"));
    }
    return calls::finish_run(award, in.value("result"), choices);
}

// /v1/tasks/ID/finish and its like.
void report_task(Node& node, const HttpRequest& request, const Exchange& exchange) {
    const std::string rest = path_rest(request, task_path);
    const auto slash = rest.rfind('/');
    Fields in = Fields::of_body(request);
    const Award award{rest.substr(0, slash), in.required("epoch")};
    auto report = task_report_in(in, award, rest.substr(slash + 1));
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(std::move(report)), exchange, shown_document);
}

// The response of /v1/serve. It begins only once the node has accepted the worker, so that a
// refusal is an HTTP error.
struct WorkerStream {
    Exchange exchange;
    std::optional<Watch> watch{};
    bool has_begun = false;
};

void begin_worker_stream(const std::weak_ptr<WorkerStream>& weak) {
    const auto stream = weak.lock();
    if (!stream || std::exchange(stream->has_begun, true)) return;
    stream->exchange.begin_stream([stream] { stream->watch.reset(); }, StreamUse::working);
}

// A worker for as long as the client listens.  Events: `task`, an assignment; `stop` {id, epoch,
// why}, no report of it is accepted any more; `bid`, a request for a bid; `error`.
void serve_tasks(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = request.method == "POST" ? Fields::of_body(request) : Fields::of_query(request);
    ServeOptions options;
    options.skills = in.texts("skill");
    options.slots = static_cast<std::uint32_t>(in.number("slots", 1, {1, 256}));
    options.agent = in.text("agent");
    options.session = in.text("session");
    options.grace = in.duration("grace_ms", {});
    options.retries = {static_cast<std::uint32_t>(in.number("attempts", 0, {0, 32})),
                       in.duration("retry_for_ms", {}), in.duration("backoff_min_ms", {}),
                       in.duration("backoff_max_ms", {})};
    read_worker_fields(in, options);
    options.schema = worker_schema_in(in);
    const auto stream = std::make_shared<WorkerStream>(WorkerStream{exchange});
    const std::weak_ptr<WorkerStream> weak = stream;
    if (in.flag("bidder")) {
        options.on_bid_request = [weak,
                                  send = bid_request_sender(exchange)](const BidRequest& bid) {
            begin_worker_stream(weak);
            send(bid);
        };
    }
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto assigned = [exchange, weak](Task task) {
        begin_worker_stream(weak);
        exchange.push_assignment("task", assignment_json(task.assignment()));
        static_cast<void>(task.release());  // whoever reads the stream reports
    };
    const auto refused = [exchange, weak](const Error& error) {
        const auto kept = weak.lock();
        if (kept && !std::exchange(kept->has_begun, true)) return exchange.fail(error);
        exchange.end_stream(error);
    };
    const auto stopped = [exchange](const Award& award, TaskStop why) {
        exchange.push("stop", json_text(document_of(award, why)));
    };
    auto watch = node.serve(options, assigned, refused, stopped);
    if (!watch) return exchange.fail(watch.error());
    stream->watch = std::move(*watch);
    // The node answers calls in order, so a refusal arrives before this answer.
    node.status().then([stream](const Result<Status>&) { begin_worker_stream(stream); });
}

void dead_letters(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string after = in.text("after");
    const auto max =
        static_cast<std::uint32_t>(in.number("max", tasks_page_max, {1, tasks_page_max}));
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.dead_letters(after, max), exchange, shown_document);
}

void dead_letter(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(node.dead_letter(path_rest(request, dead_letter_path)), exchange, shown_document);
}

// /v1/dead-letters/ID/requeue
void requeue_letter(Node& node, const HttpRequest& request, const Exchange& exchange) {
    const std::string rest = path_rest(request, dead_letter_path);
    Fields in = Fields::of_body(request);
    const std::string from_step = in.text("from_step");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::requeue_from_step(rest.substr(0, rest.rfind('/')), from_step)),
                exchange, shown_document);
}

void drop_letter(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(node.drop_dead_letter(path_rest(request, dead_letter_path)), exchange,
                shown_document);
}

// A query has the text of a JSON object, so the kind of those fields depends on the method.
std::vector<Field> worker_fields(Field::Kind object) {
    return {
        {"skill", "the skills that the worker serves", Field::texts, Field::required},
        {"slots", "number of concurrent tasks", Field::number},
        {"agent", "the agent name to act as"},
        {"session", "the session from /v1/session, if the client has one"},
        {"grace_ms", "how long dependents wait for a stopped handler to report; default 30 s",
         Field::duration},
        {"attempts",
         "dead-letter a task after this many failures; an offer or the policy overrides it",
         Field::number},
        {"retry_for_ms", "retry a task until this long after its first failure", Field::duration},
        {"backoff_min_ms", "delay after a task's first failure", Field::duration},
        {"backoff_max_ms", "maximum delay after a failure", Field::duration},
        {"build", "identifies the worker's code; without it, the worker owns no task"},
        {"revision", "builds with the same agent name and revision continue each other's tasks"},
        {"changed", R"(a JSON object from names of calls to "add", "repeat" or "reuse")", object},
        {"repeatable", "its steps may run again, so other builds can start a task afresh",
         Field::flag},
        {"exact", "workers of release 0.4.0 send this; it always holds", Field::flag},
        {"description", "what the skills do, for people and models"},
        {"schema", "the JSON Schema of the payloads, for the tool of a skill without a contract",
         object},
        {"labels", R"(a JSON object for the `require` of tasks, such as {"gpu": 24})", object},
        {"bid", R"(a JSON object with the worker's bid for every task, such as {"cost": 2})",
         object},
        {"bidder", "send a `bid` event for each task that the worker may bid for", Field::flag}};
}

const std::vector<Route> task_route_table{
    {"POST",
     "/v1/tasks",
     needs(scope::work),
     "Task",
     "submits a task",
     offer_task,
     {{"skill", "the skill that a worker needs", Field::text, Field::required},
      {"payload", "any JSON", Field::value},
      {"key", "idempotency key: the same key refers to the same task"},
      {"if_dead",
       "if the key names a dead letter: restart without its steps, resume with them, or keep it; "
       "by default, only one without steps starts over"},
      {"source",
       "names the call that makes the offer; a repetition gets a dead letter that has steps; needs "
       "a key"},
      {"quorum",
       "false: only this node stores the task, so it needs no quorum; repeat the offer only here",
       Field::flag},
      {"wait", "respond when the task has ended", Field::flag},
      {"timeout_ms",
       "with wait: respond after this time with the reason why the task is unfinished",
       Field::duration},
      {"deadline_ms", "dead-letter the task if it is unfinished after TIME", Field::duration},
      {"run_limit_ms", "timeout for each attempt", Field::duration},
      {"estimate_ms", "expected run time, used for bidding", Field::duration},
      {"priority", "0 to 9; 9 is the highest", Field::number},
      {"attempts", "dead-letter the task after this many failures", Field::number},
      {"retry_for_ms",
       "retry until this long after the first failure; without `attempts`, any number of times",
       Field::duration},
      {"backoff_min_ms", "delay after the first failure", Field::duration},
      {"backoff_max_ms", "maximum delay; the delay grows with each failure", Field::duration},
      require_field,
      prefer_field,
      bid_within_field,
      {"at_ms",
       "start no earlier than this: milliseconds since 1970, an RFC 3339 time, or a delay such as "
       "5m; needs a key",
       Field::moment},
      {"after", "the ids or keys of at most 256 tasks that must end first; needs a key",
       Field::texts},
      {"when",
       "done (the default): run if all of `after` are done; failed: if one is not; ended: always"},
      {"check", "the skill of an agent that must accept the result; needs a key"},
      {"order_key",
       "tasks with the same value run one at a time, in the order of their offers; needs a key"},
      {"within", "the parent task, which lends its slot while it waits and limits the deadline"},
      {"agent", "the agent name to act as"},
      {"trace", "W3C trace id"}}},
    {"GET", "/v1/tasks/{task}", needs(scope::read | scope::work), "Task",
     "returns a task, by its id or key, with its attempts, bids and result", get_task},
    {"GET",
     "/v1/tasks/{task}/result",
     needs(scope::read | scope::work),
     "Task",
     "waits for a task to end, and returns it",
     await_task,
     {{"timeout_ms", "fail with timed_out after this time; the task continues", Field::duration},
      {"within", "the task whose handler waits; a later task of its order key is a deadlock"}},
     Answer::late},
    {"GET",
     "/v1/tasks/{task}/watch",
     needs(scope::read | scope::work),
     "TaskStream",
     "streams the changes of a task until it ends",
     stream_task,
     {},
     Answer::events},
    {"DELETE",
     "/v1/tasks/{task}",
     needs(scope::work),
     "Task",
     "cancels a task",
     cancel_task,
     {{"reason", "a human-readable reason"}, {"agent", "the agent name to act as"}}},
    {"POST",
     "/v1/tasks/{task}/finish",
     needs(scope::work),
     "Report If `counts` is false, the task was reassigned.",
     "completes a task with a result",
     report_task,
     {epoch_field, {"result", "any JSON", Field::value}, choices_field, replayed_field}},
    {"POST",
     "/v1/tasks/{task}/fail",
     needs(scope::work),
     "Report If `counts` is false, the task was reassigned.",
     "fails the current attempt",
     report_task,
     {epoch_field,
      {"reason", "why"},
      {"retry", "whether to retry; if false, the task is dead-lettered", Field::flag},
      {"retry_after_ms",
       "retry after this delay without using up an attempt; 0 uses the task's backoff",
       Field::duration},
      {"retry_for_ms",
       "with retry_after_ms: dead-letter the task once it has failed for this long, unless it has "
       "its own retry_for",
       Field::duration},
      {"pause", "also pause the task's skill for retry_after_ms", Field::flag},
      choices_field,
      replayed_field,
      {"escaped", "the steps and waits whose failures ended the handler, at most 1,000",
       Field::texts},
      {"step", "the step that failed; not stored with retry_after_ms"},
      {"traceback", "where it failed; a task with a key stores the last 16 KiB with `step`"}}},
    {"POST",
     "/v1/tasks/{task}/decline",
     needs(scope::work),
     "Report If `counts` is false, the task was reassigned.",
     "passes a task on to other workers without using up an attempt",
     report_task,
     {epoch_field,
      {"reason", "why this worker does not want the task"},
      {"tag", "a string for other workers to compare; the attempt keeps its first 256 bytes"},
      {"final", "never give it to this agent again, and dead-letter it if no other worker bids",
       Field::flag},
      choices_field,
      replayed_field,
      diverged_field}},
    {"POST",
     "/v1/tasks/{task}/progress",
     needs(scope::work),
     "Report If `counts` is false, the task was reassigned.",
     "reports the progress of a task",
     report_task,
     {epoch_field, {"note", "a human-readable progress note"}}},
    {"GET", "/v1/serve", needs(scope::work), "WorkerStream",
     "registers a worker and streams its assigned tasks", serve_tasks, worker_fields(Field::text),
     Answer::events},
    {"POST", "/v1/serve", needs(scope::work), "WorkerStream",
     "registers a worker like GET, with its fields in the body, as proxies limit the length of a "
     "URL",
     serve_tasks, worker_fields(Field::object), Answer::events},
    {"GET",
     "/v1/dead-letters",
     needs(scope::read),
     "TaskPage",
     "lists dead-lettered tasks, paginated",
     dead_letters,
     {{"after", "pagination cursor: the `last` of the previous page"},
      {"max", "maximum number of tasks per page", Field::number}}},
    {"GET", "/v1/dead-letters/{task}", needs(scope::read), "Task",
     "returns a dead-lettered task with its history", dead_letter},
    {"DELETE", "/v1/dead-letters/{task}", needs(scope::admin), "Task",
     "discards a dead-lettered task", drop_letter},
    {"POST",
     "/v1/dead-letters/{task}/requeue",
     needs(scope::admin),
     "Task",
     "retries a dead-lettered task",
     requeue_letter,
     {{"from_step", "the task forgets this step or wait, and all that began later"}}},
};

}  // namespace

TaskOffer offer_in(Fields& in) {
    TaskOffer task;
    read_into(in, task,
              {{.field = "skill", .is_required = true},
               {.field = "priority", .max = 9},
               {.field = "attempts", .max = 255},
               {.field = "at_ms", .is_elsewhere = true}});
    task.at_ms = time_ms_in(in, "at_ms", Tense::future);
    return task;
}

std::span<const Route> task_routes() {
    return task_route_table;
}

}  // namespace starling::cli
