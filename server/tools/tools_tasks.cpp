// Tools of a model: work that others do for it, and work that it does for others.
#include "server/common/words.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/read_into.hpp"
#include "server/routes/tasks/bids.hpp"
#include "server/tools/tools.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <span>
#include <utility>

namespace starling::cli {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t deadline_seconds_max = 30ULL * 86'400;
constexpr std::size_t shown_steps_max = 20;  // the latest ones
constexpr std::chrono::minutes decline_lasts{1};
constexpr const char* declined_before = "it has declined this task before";

Value::Map shown_task(const TaskInfo& task) {
    Value::Map shown{{"task", task.id}, {"state", std::string(name_of(task.state))}};
    if (!task.skill.empty()) shown["skill"] = task.skill;
    if (!task.key.empty()) shown["key"] = task.key;
    if (!task.why.empty()) shown["why"] = task.why;
    if (!task.agent.empty()) shown["offered_by"] = task.agent;
    if (!task.winner.empty()) shown["worker"] = "node " + task.winner.substr(0, 8);
    if (!task.worker.empty()) shown["worker"] = task.worker;
    if (!task.note.empty()) shown["progress"] = task.note;
    if (task.diverged) shown["diverged"] = task.diverged->reason + "; " + task.diverged->next;
    if (task.stuck) shown["stuck"] = true;
    if (!task.parent.empty()) shown["parent"] = task.parent;
    if (task.result) shown["result"] = *task.result;
    return shown;
}

// Without the fields that are empty, which would only cost tokens.
Value::Map without_empty_fields(Value::Map item) {
    std::erase_if(item, [](const auto& field) {
        return field.second.is_null() || field.second == Value("");
    });
    return item;
}

Value::List shown_bids(const std::vector<BidEntry>& bids) {
    Value::List items;
    for (const BidEntry& bid : bids) {
        Value::Map item = document_of(bid);
        item["node"] = bid.node.substr(0, 8);
        items.emplace_back(without_empty_fields(std::move(item)));
    }
    return items;
}

void add_steps_and_waits(Value::Map& shown, const TaskInfo& task) {
    Value::List waits;
    for (const TaskWaitInfo& wait : task.waits) {
        waits.emplace_back(without_empty_fields(document_of(wait)));
    }
    Value::List steps;
    for (const TaskStepInfo& step :
         std::span(task.steps).last(std::min(task.steps.size(), shown_steps_max))) {
        Value::Map item = document_of(step);
        item.erase("bytes");
        steps.emplace_back(without_empty_fields(std::move(item)));
    }
    if (!task.after.empty()) shown["after"] = texts_value(task.after);
    if (!waits.empty()) shown["waits"] = std::move(waits);
    if (task.step_count > steps.size()) shown["steps_omitted"] = task.step_count - steps.size();
    if (!steps.empty()) shown["steps"] = std::move(steps);
}

Value::Map shown_attempts(const TaskInfo& task) {
    Value::Map shown = shown_task(task);
    Value::List attempts;
    for (const TaskAttempt& attempt : task.attempts) {
        Value::Map each{{"outcome", attempt.outcome}};
        if (!attempt.worker.empty()) each["worker"] = attempt.worker;
        if (!attempt.reason.empty()) each["reason"] = attempt.reason;
        attempts.emplace_back(std::move(each));
    }
    if (!attempts.empty()) shown["attempts"] = std::move(attempts);
    if (!task.bids.empty()) shown["bids"] = shown_bids(task.bids);
    if (task.bids_omitted > 0) shown["bids_omitted"] = task.bids_omitted;
    if (task.offer && !task.payload_gone) shown["data"] = task.offer->payload;
    if (task.offer) put_text(shown, "order_key", task.offer->order_key);
    put_text(shown, "failed_step", task.failed_step);
    put_text(shown, "traceback", task.traceback);
    add_steps_and_waits(shown, task);
    return shown;
}

Value::Map still_under_way(const TaskInfo& task) {
    Value::Map shown = shown_task(task);
    if (task.state < TaskState::done) shown["next"] = "the task continues; check it with task_show";
    return shown;
}

// The end of an offered task, or how far it is when the wait is over.
void answer_end(Node& node, const ToolAnswer& answer, const std::string& id,
                const Result<TaskInfo>& end) {
    if (end) return answer.give(shown_task(*end));
    if (end.error().name != "timed_out" || id.empty()) return answer.refuse(end.error());
    node.task(id).then([answer, id](const Result<TaskInfo>& task) {
        if (task) return answer.give(still_under_way(*task));
        Error error = task.error();
        error.message = "task " + id + " was offered, but its state is unknown: " + error.message;
        error.changed = Changed::yes;
        answer.refuse(error);
    });
}

// The arguments that decide which worker wins.
TaskOffer auction_arguments(ToolCall& call) {
    Fields& in = call.arguments;
    TaskOffer task;
    task.skill = in.required("skill");
    task.payload = in.value("data");
    task.require = in.text("require");
    const std::string prefer = in.text("prefer");
    if (!prefer.empty()) task.prefer = json_in_string(prefer).value_or(prefer);
    task.bid_within = call.seconds("bid_seconds");
    task.agent = call.agent;
    task.trace = call.trace;
    return task;
}

void quote_work(ToolCall& call) {
    const TaskOffer task = auction_arguments(call);
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::bids(task)), [](const BidTable& table) {
        Value::Map shown{{"items", shown_bids(table.bids)}};
        if (table.omitted > 0) shown["omitted"] = table.omitted;
        return shown;
    });
}

void offer_work(ToolCall& call) {
    Fields& in = call.arguments;
    TaskOffer task = auction_arguments(call);
    task.key = in.text("key");
    task.at_ms = time_ms_in(in, "at", Tense::future);
    task.after = in.texts("after");
    task.when = named_in<TaskWhen>(in, "when").value_or(task.when);
    task.check = in.text("check");
    task.order_key = in.text("order_key");
    task.retry_for = call.seconds("retry_seconds");
    task.if_dead = named_in<IfDead>(in, "if_dead").value_or(task.if_dead);
    task.deadline = call.seconds("within_seconds");
    const auto wait = call.seconds("wait_seconds");
    if (const auto error = in.error()) return call.answer.refuse(*error);
    if (wait == 0s) return call.answer.give(call.node.offer(task), still_under_way);
    const auto id = std::make_shared<std::string>();
    AwaitedTask awaited = call.node.offer_and_wait(task, wait);
    awaited.acknowledged.then([id](const Result<TaskInfo>& info) {
        if (info) *id = info->id;
    });
    awaited.finished.then(
        [&node = call.node, answer = call.answer, id](const Result<TaskInfo>& info) {
            answer_end(node, answer, *id, info);
        });
}

void show_work(ToolCall& call) {
    const std::string id = call.arguments.required("task");
    const auto wait = call.seconds("wait_seconds");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    if (wait == 0s) return call.answer.give(call.node.task(id), shown_attempts);
    call.node.ask(calls::task_result(id, wait))
        .then([&node = call.node, answer = call.answer, id](const Result<TaskInfo>& end) {
            if (end) return answer.give(shown_attempts(*end));
            if (end.error().name != "timed_out") return answer.refuse(end.error());
            answer.give(node.task(id), shown_attempts);
        });
}

void list_work(ToolCall& call) {
    TaskQuery query;
    query.state = named_in<TaskState>(call.arguments, "state");
    query.diverged = call.arguments.flag("diverged");
    query.stuck = call.arguments.flag("stuck");
    query.follows = call.arguments.text("follows");
    query.after = call.arguments.text("after");
    query.max = call.number("max");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.tasks(query), [](const TaskPage& page) {
        Value::List items;
        for (const TaskInfo& task : page.tasks) items.emplace_back(shown_task(task));
        Value::Map shown{{"items", std::move(items)}};
        if (page.more) shown["more_after"] = page.last;
        if (page.partial) shown["partial"] = true;
        return shown;
    });
}

void cancel_work(ToolCall& call) {
    const std::string id = call.arguments.required("task");
    const std::string reason = call.arguments.text("reason");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.cancel(id, reason), shown_task);
}

// ---- work that the model does

// An agent that waits for a task, and the worker that stands in for it.
struct Taker {
    std::weak_ptr<TakenTasks> taken;
    std::uint64_t worker = 0;
    ToolAnswer answer;
    std::string skill;
    std::chrono::seconds hold{};
};

std::string handle_of(const Award& award) {
    return award.task + ":" + award.epoch;
}

Award award_of(const std::string& handle) {
    const std::size_t colon = std::min(handle.find(':'), handle.size());
    return {handle.substr(0, colon), handle.substr(std::min(colon + 1, handle.size()))};
}

Value::Map shown_assignment(const Task& task, std::chrono::seconds hold) {
    Value::Map shown{{"handle", handle_of(task.award())},
                     {"skill", task.skill()},
                     {"data", task.payload()},
                     {"yours_for", duration_text(hold)},
                     {"next", "do the work, then call task_finish or task_fail with this handle"}};
    if (!task.key().empty()) shown["key"] = task.key();
    if (!task.agent().empty()) shown["offered_by"] = task.agent();
    if (task.attempt() > 1) shown["attempt"] = std::int64_t{task.attempt()};
    if (!task.inputs().empty()) shown["inputs"] = values_by_name(task.inputs());
    if (!task.feedback().empty()) shown["rejected_because"] = texts_value(task.feedback());
    return shown;
}

void hand_over(const Taker& taker, Task&& task) {
    const auto taken = taker.taken.lock();
    const Exchange& exchange = taker.answer.exchange();
    if (!taken || !exchange.is_open() || !taken->assign(taker.worker, task)) {
        static_cast<void>(task.fail("its agent is gone", Node::Time{}));  // costs no attempt
        return;
    }
    taker.answer.give(shown_assignment(task, taker.hold));
    static_cast<void>(task.release());  // task_finish and task_fail report
    exchange.later(taker.hold, [taken, worker = taker.worker] { taken->end(worker); });
}

bool has_declined_lately(const TaskInfo& task, const std::string& agent) {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return std::ranges::any_of(task.attempts, [&](const TaskAttempt& attempt) {
        const std::chrono::milliseconds awarded(static_cast<std::int64_t>(attempt.awarded_ms));
        return attempt.outcome == "declined" && attempt.executed && attempt.worker == agent &&
               attempt.reason != declined_before && now - awarded - attempt.took < decline_lasts;
    });
}

// Each task_take is a new worker to the node, so it must repeat its agent's earlier decline.
void hand_over_unless_declined(Node& node, const Taker& taker, const std::string& agent,
                               Task&& task) {
    if (task.attempt() == 1) return hand_over(taker, std::move(task));
    const auto held = std::make_shared<Task>(std::move(task));
    node.task(held->award().task).then([&node, taker, agent, held](const Result<TaskInfo>& info) {
        if (!info || !has_declined_lately(*info, agent)) return hand_over(taker, std::move(*held));
        static_cast<void>(node.ask(calls::decline_task(held->award(), declined_before)));
        static_cast<void>(held->release());
    });
}

// Ends the worker when its wait is over, or as soon as its caller leaves.
void end_when_left(const std::shared_ptr<TakenTasks>& taken, const Taker& taker,
                   std::chrono::seconds wait) {
    const auto end = [taken, taker] {
        if (taken->has_task(taker.worker)) return;
        taken->end(taker.worker);
        taker.answer.give({{"task", Value()},
                           {"why", "no task was offered for the skill " + printable(taker.skill)},
                           {"next", "call task_take again to wait longer"}});
    };
    taker.answer.exchange().when_abandoned(end);
    taker.answer.exchange().later(wait, end);
}

void take_work(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string skill = in.required("skill");
    const auto wait = call.seconds("wait_seconds");
    const auto hold = call.seconds("hold_seconds");
    ServeOptions options{.skills = {skill}, .agent = call.agent, .session = call.session};
    options.build = "";  // the code of this worker is a model, and not this executable
    read_worker_fields(in, options);
    if (const auto error = in.error()) return call.answer.refuse(*error);
    if (call.taken->is_full()) {
        return call.answer.refuse(
            {ErrorCode::overloaded, "overloaded",
             "256 agents on this node are already waiting for tasks or running them", "",
             Changed::no});
    }
    const Taker taker{call.taken, call.taken->add(call.agent, call.session), call.answer, skill,
                      hold};
    auto watch = call.node.serve(
        options,
        [&node = call.node, taker, agent = options.agent](Task task) {
            hand_over_unless_declined(node, taker, agent, std::move(task));
        },
        [taker](const Error& error) {
            taker.answer.refuse(error);
            if (const auto taken = taker.taken.lock()) taken->end(taker.worker);
        },
        [taker](const Award&, TaskStop) {
            if (const auto taken = taker.taken.lock()) taken->end(taker.worker);
        });
    if (!watch) {
        call.taken->end(taker.worker);
        return call.answer.refuse(watch.error());
    }
    call.taken->keep(taker.worker, std::move(*watch));
    end_when_left(call.taken, taker, wait);
}

void answer_report(const ToolCall& call, const Award& award, Pending<TaskReport> report) {
    report.then(
        [taken = call.taken, answer = call.answer, award](const Result<TaskReport>& accepted) {
            if (!accepted && accepted.error().name == "value_too_long") {
                return answer.refuse(accepted.error());
            }
            taken->end(award);
            if (!accepted) return answer.refuse(accepted.error());
            if (accepted->counts) return answer.give({{"accepted", true}});
            answer.give(
                {{"accepted", false},
                 {"why", "it was cancelled or reassigned to another worker; stop working on it"}});
        });
}

void finish_work(ToolCall& call) {
    const Award award = award_of(call.arguments.required("handle"));
    const Value result = call.arguments.value("result");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    answer_report(call, award, call.node.finish(award, result));
}

void fail_work(ToolCall& call) {
    const Award award = award_of(call.arguments.required("handle"));
    const std::string reason = call.arguments.required("reason");
    const bool retry = call.arguments.flag("retry");
    const bool decline = call.arguments.flag("decline");
    if (decline && !retry) call.arguments.fault("decline", "decline contradicts retry: false");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    answer_report(call, award,
                  decline ? call.node.ask(calls::decline_task(award, reason))
                          : call.node.fail(award, reason, retry));
}

const std::string task_members =
    "task state skill? key? why? offered_by? worker? progress? stuck?:bool diverged? parent? "
    "result?:any";
const std::string bid_list =
    "[(agent? node outcome reason? cost?:number seconds?:number confidence?:number "
    "reliability?:number score?:number)]";

const ToolField task_field{"task", "task id or key", Field::text, Field::required};
const ToolField require_argument{"require", "condition such as .gpu >= 16 and .bid.cost <= 5"};
const ToolField prefer_argument{"prefer", "cheapest, fastest, confident or reliable"};
const ToolField bid_seconds_argument = ranged("bid_seconds", "wait for bids; default 1", {0, 30});
const ToolField handle_field{"handle", "from task_take", Field::text, Field::required};

const std::vector<Tool> task_tool_table{
    {"task_offer",
     "Submits a task to any worker that has the skill, and waits briefly for the result. The task "
     "survives crashes and completes once.",
     Tool::changes,
     offer_work,
     task_members + " next?",
     {{"skill", "the skill that a worker needs, such as resize", Field::text, Field::required},
      {"data", "any JSON: the worker's input", Field::value},
      {"key", "idempotency key: the same key refers to the same task"},
      one_of("if_dead", "if key is dead; restart drops its steps", "{restart,resume,keep}"),
      require_argument,
      prefer_argument,
      bid_seconds_argument,
      {"at", "start no earlier: an RFC 3339 time, or a delay such as 5m; needs key", Field::moment},
      {"after", "keys or ids of tasks that must end first; their results are its inputs; needs key",
       Field::texts},
      one_of("when", "how the tasks in after must end; default done", "{done,failed,ended}"),
      {"check", "skill of another agent that must accept the result; needs key"},
      {"order_key", "tasks with the same value run one at a time, in order; needs key"},
      ranged("retry_seconds", "retry failures for this long", {0, deadline_seconds_max}),
      wait_argument("how long to wait for the result", tool_brief_wait_seconds),
      ranged("within_seconds", "dead-letter the task after this time; default never",
             {0, deadline_seconds_max})}},
    {"task_bids",
     "Lists the workers' bids for a task, best first, without submitting it.",
     Tool::reads,
     quote_work,
     "items:" + bid_list + " omitted?:int",
     {{"skill", "as in task_offer", Field::text, Field::required},
      {"data", "as in task_offer", Field::value},
      require_argument,
      prefer_argument,
      bid_seconds_argument}},
    {"task_show",
     "Returns a task's state, data, result, steps, waits, bids, errors and last traceback.",
     Tool::reads,
     show_work,
     task_members + " bids?:" + bid_list +
         " bids_omitted?:int attempts?:[(outcome worker? reason?)] after?:[string] "
         "waits?:[object] steps?:[object] steps_omitted?:int data?:any order_key? "
         "failed_step? traceback?",
     {task_field, wait_argument("wait for its end", 0)}},
    {"task_list",
     "Lists the tasks of the mesh with their states.",
     Tool::reads,
     list_work,
     "items:[(" + task_members + ")] more_after? partial?:bool",
     {one_of("state", "filter; dead means dead-lettered",
             "{waiting,open,awarded,running,done,dead,cancelled}"),
      {"diverged", "only tasks that wait for an acceptance", Field::flag},
      {"stuck", "only tasks that hang or wait long for a lock", Field::flag},
      {"follows", "only subtasks and dependents of this task"},
      ranged("max", "page size", {1, 100}, 20),
      {"after", "cursor: more_after of the previous page"}}},
    {"task_cancel",
     "Cancels a task that is no longer needed.",
     Tool::changes,
     cancel_work,
     task_members,
     {task_field, {"reason", "shown to people and to the worker"}}},
};

const std::vector<Tool> work_tool_table{
    {"task_take",
     "Waits for one task with a skill, assigns it to you and returns its data. Do the work, then "
     "call task_finish or task_fail. If you do neither in time, the task is reassigned.",
     Tool::changes,
     take_work,
     "handle? skill? data?:any yours_for? key? offered_by? attempt?:int inputs?:object "
     "rejected_because?:[string] task?:null why? next",
     {{"skill", "the skill that you serve", Field::text, Field::required},
      ranged("wait_seconds", "how long to wait for a task", {1, tool_wait_seconds_max}, 20),
      ranged("hold_seconds", "time allowed for the work", {1, 86'400}, 600),
      {"description", "what you do, for agent_list"},
      {"labels", "object that a task's require is matched against", Field::value},
      {"bid", "object with cost, seconds or confidence", Field::value}}},
    {"task_finish",
     "Completes a task that you took, with its result.",
     Tool::changes,
     finish_work,
     "accepted:bool why?",
     {handle_field, {"result", "any JSON: returned to the submitter", Field::value}}},
    {"task_fail",
     "Fails a task that you took.",
     Tool::changes,
     fail_work,
     "accepted:bool why?",
     {handle_field,
      {"reason", "what went wrong", Field::text, Field::required},
      {.name = "retry", .help = "false: it fails permanently", .kind = Field::flag, .preset = true},
      {"decline", "true: it does not suit you; uses no attempt", Field::flag}}},
};

}  // namespace

std::span<const Tool> task_tools() {
    return task_tool_table;
}

std::span<const Tool> work_tools() {
    return work_tool_table;
}

}  // namespace starling::cli
