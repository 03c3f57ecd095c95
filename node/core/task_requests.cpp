// The requests about tasks that need several services: offers, suspensions and the end of a run.
#include "features/asking/service/ask_service.hpp"
#include "features/output/service/emit_service.hpp"
#include "node/core/serving.hpp"
#include "node/services/members/agent_service.hpp"
#include "node/services/steps/graph_service.hpp"
#include "node/services/steps/step_service.hpp"
#include "node/services/tasks/divergence.hpp"
#include "node/services/tasks/task_budget.hpp"
#include "node/services/tasks/task_service.hpp"
#include "node/services/tasks/task_values.hpp"
#include "node/services/tasks/worker_service.hpp"

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

std::optional<Duration> budget_under(const Serving& request, const std::string& task) {
    return request.parts.the<WorkerService>().budget_under(task, request.turn.now.boot_time);
}

// A node that has not met the others would name itself as the only custodian: offers wait for that.
void offer_when_ready(const Serving& request, const TaskOfferAsk& ask) {
    if (request.parts.ready) {
        request.parts.the<TaskService>().on(request.call, ask, request.turn);
    } else if (request.parts.early_offers.size() < limits::list_entries) {
        request.parts.early_offers.emplace_back(request.call, ask);
    } else {
        request.turn.out.answer(
            request.call, Failed{Error{ErrorCode::overloaded, "not_ready",
                                       "this node has not connected to its mesh yet",
                                       "wait until it is ready, then offer again", Changed::no}});
    }
}

void offer_within_budget(const Serving& request, const TaskOfferAsk& ask) {
    const Duration deadline = deadline_within(ask.task, budget_under(request, ask.task.within));
    if (deadline == ask.task.deadline) return offer_when_ready(request, ask);
    TaskOfferAsk bounded = ask;
    bounded.task.deadline = deadline;
    offer_when_ready(request, bounded);
}

// A later run needs the receipts of this one.
void write_receipts(const Serving& request, const Award& named) {
    if (const auto award = award_of(named))
        request.parts.the<StepService>().receipts().write(award->task, request.turn);
}

void note_stop(const Serving& request, const Award& named, Divergence stop) {
    const auto award = award_of(named);
    RunSteps* run = award ? request.parts.the<StepService>().run_of(*award, request.turn) : nullptr;
    if (run == nullptr) return;
    const auction::Takeover* takeover = request.parts.auctions.workers().takeover_of(*award);
    if (takeover != nullptr && takeover->is_exact()) {
        stop.build = takeover->worker.build;
        const std::string& name = stop.recorded.empty() ? stop.call : stop.recorded.front();
        if (stop.next.empty() && name.empty())
            stop.next = accept_command(named.task, "", "to run the task again");
        if (stop.next.empty())
            stop.next = accept_command(named.task, "--drop", name, "to go on without its record");
    }
    const Divergence kept = trimmed_divergence(std::move(stop));
    if (run->note_divergence(stored_divergence(kept)))
        request.parts.the<WorkerService>().publish_diverged(*award, kept);
}

// A stop is a suspension that ends at once, after which the task avoids the build of its worker.
void stop_run(const Serving& request, const Award& named, const std::optional<RunChoices>& choices,
              const Divergence& stop) {
    const auto& [parts, call, turn] = request;
    StepService& steps = parts.the<StepService>();
    WorkerService& workers = parts.the<WorkerService>();
    write_receipts(request, named);
    steps.prepare_end(named, choices, std::nullopt, turn);
    note_stop(request, named, stop);
    const auto award = award_of(named);
    if (!award || steps.run_of(*award, turn) == nullptr)
        return workers.on(call, TaskDeclineAsk{named, stop.reason}, turn);
    const auto suspend = [&workers, asked = call](const auction::Award& ended,
                                                  Result<std::vector<auction::Wait>> waits,
                                                  const Turn& later) {
        if (!waits || waits->empty()) return workers.end_attempt_late(asked, ended, later);
        workers.suspend(asked, ended, std::move(*waits), later, true);
    };
    workers.await_report(named, turn.now.boot_time);
    steps.prepare(call, TaskSuspendAsk{named, {}, {}, RunChoices{}}, suspend, turn);
}

template <class Ask>
void end_without_result(const Serving& request, const Ask& ask, const FailureTrace& where) {
    write_receipts(request, ask.award);
    request.parts.the<StepService>().prepare_end(ask.award, ask.choices, where, request.turn,
                                                 std::same_as<Ask, TaskDeclineAsk>);
    request.parts.the<WorkerService>().on(request.call, ask, request.turn);
}

std::optional<Error> fault_in_outage(const TaskFailAsk& ask) {
    if (ask.retry_for == Duration{0}) return std::nullopt;
    if (ask.retry_for > Duration{0} && ask.retry_after) return std::nullopt;
    return Error{
        ErrorCode::invalid, "invalid",
        "the retry_for of a failure must be positive, needs retry_after, and excludes pause",
        "omit it, or say when to retry", Changed::no};
}

// A report that may end a task waits for the task's settlements. See StepService::end_blocks().
template <class Ask, class Then>
void when_settled(const Serving& request, Ask ask, bool passes_on, Then then) {
    StepService& steps = request.parts.the<StepService>();
    RunSteps* run = steps.end_blocks(ask.award, ask.choices, passes_on, request.turn);
    if (run == nullptr) return then(request, ask);
    request.parts.the<WorkerService>().await_report(ask.award, request.turn.now.boot_time);
    auto report = [parts = &request.parts, call = request.call, held = std::move(ask), then](
                      RunSteps* /*run*/, const Turn& later) {
        then(Serving{*parts, call, later}, held);
    };
    steps.when_ready(*run, std::move(report), request.turn);
}

template <class Ask>
void report_when_settled(const Serving& request, Ask ask, bool passes_on = false) {
    request.parts.the<EmitService>().precede(ask, request.turn);
    when_settled(request, std::move(ask), passes_on,
                 [](const Serving& ready, const Ask& held) { on(ready, held); });
}

// An acceptance names a build, so a worker without one cannot continue the task.
std::string commands_after_write(const Serving& request, const auction::Award& award,
                                 const std::string& step) {
    const auction::Takeover* takeover = request.parts.auctions.workers().takeover_of(award);
    const bool has_build = takeover != nullptr && takeover->is_exact();
    const std::string first = has_build ? "" : "; first start a worker that has a build";
    const std::string task = award.task.hex();
    return accept_command(task, "--reuse", step, "to keep its earlier writes" + first) + '\n' +
           accept_command(task, "--drop", step, "to let new writes take effect too" + first);
}

// Ends a run that has met a call in doubt, however its handler has ended. An altered or omitted
// write stops the task, and missing receipts dead-letter it.
template <class Ask>
bool ends_in_doubt(const Serving& request, const Ask& ask) {
    const auto award = award_of(ask.award);
    const Doubt* doubt =
        award ? request.parts.the<StepService>().receipts().doubt_of(*award) : nullptr;
    if (doubt == nullptr) return false;
    const Error& error = doubt->error;
    if (doubt->is_of_other_code()) {
        Divergence stop{
            .reason = error.message, .call = doubt->step_name(), .recorded = {doubt->step_name()}};
        if (ask.choices && ask.choices->diverged) stop.build = ask.choices->diverged->build;
        if constexpr (std::same_as<Ask, TaskDeclineAsk>) {
            if (ask.choices && ask.choices->diverged && !ask.reason.empty() &&
                ask.choices->diverged->call == stop.call) {
                stop = *ask.choices->diverged;  // the worker knows the key for `changed=`
                stop.reason = ask.reason;
            }
        }
        stop.next = commands_after_write(request, *award, stop.call);
        stop_run(request, ask.award, ask.choices, stop);
        return true;
    }
    TaskFailAsk failure{ask.award, error.name + ": " + error.message + "; " + error.hint, false};
    failure.choices = ask.choices;
    if constexpr (requires { ask.where; }) failure.where = ask.where;
    report_when_settled(request, std::move(failure));
    return true;
}

}  // namespace

void on(const Serving& request, const OneAnswerAsk& ask) {
    const auto allowed = budget_under(request, ask.options.parent);
    request.parts.the<AskService>().on(request.call, ask, allowed, request.turn);
}

void on(const Serving& request, const AllAnswersAsk& ask) {
    const auto allowed = budget_under(request, ask.options.parent);
    request.parts.the<AskService>().on(request.call, ask, allowed, request.turn);
}

void on(const Serving& request, const SubtaskResumeAsk& ask) {
    SubtaskResumeAsk bounded = ask;
    if (auto& task = bounded.offer)
        task->deadline = deadline_within(*task, budget_under(request, task->within));
    request.parts.the<TaskService>().on(request.call, bounded, request.turn);
}

void on(const Serving& request, const TaskOfferAsk& ask) {
    if (ask.task.after.empty()) return offer_within_budget(request, ask);
    const Turn& turn = request.turn;
    auto offer = [parts = &request.parts, call = request.call,
                  context = turn.context == nullptr ? CallContext() : *turn.context](
                     const TaskOfferAsk& found, const Turn& later) {
        const Turn in_context{later.links, later.neighbours, later.now, later.out, &context};
        offer_within_budget({*parts, call, in_context}, found);
    };
    request.parts.the<GraphService>().find_predecessors(request.call, ask, std::move(offer), turn);
}

// A wait that came with the call and is refused ends the attempt, because its caller has left it.
void on(const Serving& request, const TaskSuspendAsk& ask) {
    if (ends_in_doubt(request, ask)) return;
    write_receipts(request, ask.award);
    const auto suspend = [parts = &request.parts, call = request.call,
                          opens = ask.wait.has_value()](const auction::Award& award,
                                                        Result<std::vector<auction::Wait>> waits,
                                                        const Turn& turn) {
        WorkerService& workers = parts->the<WorkerService>();
        const bool ends = !waits && (opens || waits.error().name == "deadlock");
        if (ends) return workers.refuse_run(call, award, waits.error(), turn);
        if (!waits) return turn.out.answer(call, Failed{waits.error()});
        if (waits->empty()) return workers.end_attempt_late(call, award, turn);
        workers.suspend(call, award, std::move(*waits), turn);
    };
    if (ask.wait || ask.choices) {
        request.parts.the<WorkerService>().await_report(ask.award, request.turn.now.boot_time);
    }
    request.parts.the<StepService>().prepare(request.call, ask, suspend, request.turn);
}

// An accepted result ends the task, so its last choices matter only if it may be rejected.
void on(const Serving& request, const TaskFinishAsk& ask) {
    const auto& [parts, call, turn] = request;
    WorkerService& workers = parts.the<WorkerService>();
    if (const auto award = award_of(ask.award); award && ask.choices) {
        if (workers.fault_in_result(*award, ask.result)) {
            write_receipts(request, ask.award);
            parts.the<StepService>().prepare_end(ask.award, ask.choices, FailureTrace{}, turn);
        } else if (parts.auctions.workers().has_check(*award)) {
            write_receipts(request, ask.award);
            parts.the<StepService>().prepare_end(ask.award, ask.choices, {}, turn);
        }
    }
    workers.on(call, ask, turn);
}

// A task may be postponed any number of times, so those tracebacks would fill its log.
void on(const Serving& request, const TaskFailAsk& ask) {
    end_without_result(request, ask, ask.retry_after ? FailureTrace{ask.where.escaped} : ask.where);
}

void on(const Serving& request, const TaskFailAndPauseAsk& ask) {
    if (ends_in_doubt(request, ask)) return;
    when_settled(request, ask, true, [](const Serving& ready, const TaskFailAndPauseAsk& held) {
        end_without_result(ready, held, {held.where.escaped});
    });
}

void on(const Serving& request, const TaskDeclineAsk& ask) {
    if (ends_in_doubt(request, ask)) return;
    if (!ask.choices || !ask.choices->diverged) {
        const auto end = [](const Serving& ready, const TaskDeclineAsk& held) {
            end_without_result(ready, held, {});
        };
        return ask.is_final ? when_settled(request, ask, true, end) : end(request, ask);
    }
    Divergence stop = *ask.choices->diverged;
    if (!ask.reason.empty()) stop.reason = ask.reason;
    if (stop.reason.empty()) stop.reason = "the run has left the recorded path";
    stop_run(request, ask.award, ask.choices, stop);
}

void on(const Serving& request, const TaskHandBackAsk& ask) {
    write_receipts(request, ask.award);
    request.parts.the<WorkerService>().on(request.call, ask, request.turn);
}

void on(const Serving& request, const TaskServeAsk& ask) {
    WorkerService& workers = request.parts.the<WorkerService>();
    workers.on(request.call, ask, request.turn);
    if (!workers.is_serving(request.call)) return;  // refused
    request.parts.the<AgentService>().on_serving(request.call, ask.options);
    request.parts.the<StepService>().receipts().on_serving(request.call);
}

void answer_forgotten_offer(const Serving& request, const TaskOfferAsk& ask, const TaskId& task) {
    TaskInfo info = info_of(task, TaskState::open);
    info.skill = ask.task.skill;
    info.key = ask.task.key;
    if (!ask.wait) return request.turn.out.answer(request.call, Ok{std::move(info)});
    refuse_with(request, {ErrorCode::not_found, "result_gone",
                          "an earlier try of the step has offered this task, and its result is "
                          "no longer stored",
                          "to offer it again, requeue this task with --from-step", Changed::yes});
}

void answer_other_offer(const Serving& request, const TaskOfferAsk& ask, const TaskId& task) {
    if (!ask.wait) return answer_forgotten_offer(request, ask, task);
    request.turn.out.stream(request.call, Ok{info_of(task, TaskState::open)});
    request.parts.the<TaskService>().on(
        request.call, TaskWatchAsk{task.hex(), false, ask.wait_for, ask.task.within}, request.turn);
}

void offer_again(const Serving& request, const TaskOfferAsk& ask) {
    const auto& [parts, call, turn] = request;
    const std::string& key = ask.task.key;
    const TaskId task =
        ask.task.quorum ? auction::keyed_id(key) : auction::local_id(parts.self(), key);
    auto go_on = [&parts = parts, call = call, ask, task](const Result<TaskInfo>& found,
                                                          const Turn& later) {
        if (!parts.the<StepService>().receipts().is_open(call)) return;
        const Serving again{parts, call, later};
        if (found || found.error().name != "task_not_found") return on(again, ask);
        answer_forgotten_offer(again, ask, task);
    };
    parts.calls.ask(TaskPeekAsk{task}, keeping_context(std::move(go_on), turn));
}

void serve_report(const Serving& request, TaskFinishAsk ask) {
    if (ends_in_doubt(request, ask)) return;
    report_when_settled(request, std::move(ask));
}

void serve_report(const Serving& request, TaskFailAsk ask) {
    if (const auto fault = fault_in_outage(ask)) return refuse_with(request, *fault);
    const bool postpones = ask.retry_after.has_value();
    if (!ends_in_doubt(request, ask)) report_when_settled(request, std::move(ask), postpones);
}

template <class Ask>
void write_output_before(const Serving& request, const Ask& ask) {
    request.parts.the<EmitService>().precede(ask, request.turn);
}

template void write_output_before(const Serving&, const CallsBeginAsk&);
template void write_output_before(const Serving&, const StepRecordAsk&);
template void write_output_before(const Serving&, const TaskSaveAsk&);
template void write_output_before(const Serving&, const WaitOpenAsk&);
template void write_output_before(const Serving&, const WaitsAwaitAsk&);
template void write_output_before(const Serving&, const TaskSuspendAsk&);
template void write_output_before(const Serving&, const TaskFailAndPauseAsk&);
template void write_output_before(const Serving&, const TaskDeclineAsk&);

void forget_ended_steps(NodeCore::Parts& parts) {
    const WorkerService& workers = parts.the<WorkerService>();
    parts.step_ids.trim([&](const TaskId& task) { return workers.has_run_of(task); });
}

const std::string* agent_of_run(const NodeCore::Parts& parts, const Award& named) {
    const auto award = award_of(named);
    if (!award) return nullptr;
    const auto server = parts.the<WorkerService>().slots().server_of(*award);
    return server ? parts.the<AgentService>().agent_of(*server) : nullptr;
}

}  // namespace starling::node
