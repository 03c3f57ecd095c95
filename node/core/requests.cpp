#include "node/core/requests.hpp"

#include "node/calls/state.hpp"
#include "node/core/agent_actions.hpp"
#include "node/core/call_effects.hpp"
#include "node/core/large_requests.hpp"
#include "node/core/low_disk.hpp"
#include "node/core/low_memory.hpp"
#include "node/core/service_keys.hpp"
#include "node/core/step_request.hpp"
#include "node/core/token_requests.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/events/event_identity.hpp"
#include "node/services/tasks/task_budget.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <string>
#include <tuple>
#include <utility>

namespace starling::node {
namespace {

using Parts = NodeCore::Parts;

constexpr Duration longest_wait = std::chrono::hours{24};

// One call with everything its handler may need.
struct Serving {
    Parts& parts;
    CallId call;
    const Turn& turn;
};

void refuse(const Serving& request, std::string name, std::string message, std::string hint) {
    request.turn.out.answer(request.call,
                            Failed{Error{ErrorCode::invalid, std::move(name), std::move(message),
                                         std::move(hint), Changed::no}});
}

void refuse_as_malformed(const Serving& request) {
    refuse(request, "call_malformed", "the node cannot decode the request",
           "use a client of the same version as the node");
}

void refuse_reserved_key(const Serving& request, std::string_view key) {
    refuse(request, "invalid", "cannot change '" + std::string(key) + "': the key is reserved",
           "use a name outside starling/, or the commands of the service that owns it");
}

void refuse_with(const Serving& request, const Error& error) {
    request.turn.out.answer(request.call, Failed{error});
}

void refuse_for_memory(const Serving& request) {
    const std::uint64_t setting = request.parts.rules.policy().storage().memory;
    refuse_with(request, refusal_on_low_memory(request.parts.health, setting));
}

// ServedAsks has a base class for each request, so one deduction finds its service. Trying each
// request on each service would take thousands of instantiations.
template <class Ask, class S>
struct ServedAsk {};

template <class S, class Asks>
struct ServedBy;

template <class S, class... Asks>
struct ServedBy<S, std::tuple<Asks...>> : ServedAsk<Asks, S>... {};

template <class List>
struct ServedAsks;

template <class... S>
struct ServedAsks<std::tuple<S...>> : ServedBy<MemberService, MemberAsks>,
                                      ServedBy<S, typename S::Asks>... {};

template <class Ask, class S>
S& service_for(Parts& parts, const ServedAsk<Ask, S>* /*entry*/) {
    if constexpr (std::same_as<S, MemberService>)
        return parts.members;
    else
        return parts.the<S>();
}

// Most calls go to the service that lists them; those below need something of the whole node.
template <class Ask>
void on(const Serving& request, const Ask& ask) {
    service_for<Ask>(request.parts, static_cast<const ServedAsks<Services>*>(nullptr))
        .on(request.call, ask, request.turn);
}

void on(const Serving& request, const StatusAsk&) {
    const auto& [parts, call, turn] = request;
    turn.out.answer(call, Ok{parts.members.status(parts.facts(turn.now.boot_time), turn)});
}

void on(const Serving& request, const ReadyAsk& ask) {
    const BootTime now = request.turn.now.boot_time;
    request.parts.members.wait_for_ready(request.call, now + std::min(ask.timeout, longest_wait));
}

void on(const Serving& request, const MeshAsk& ask) {
    request.parts.members.describe_mesh(request.call, ask, request.parts.level.current(),
                                        request.turn);
}

void on(const Serving& request, const LeaveAsk& ask) {
    request.parts.auctions.drain(request.turn.now, request.turn.out);
    request.parts.the<CauseService>().flush(request.turn);
    request.parts.members.on(request.call, ask, request.turn);
}

void on(const Serving& request, const DrainAsk&) {
    request.parts.each_service([](auto& service) { service.drain(); });
    request.parts.members.drain(request.call, request.turn);
    request.parts.settle_refusals();
}

void on(const Serving& request, const StopAsk& ask) {
    const auto& [parts, call, turn] = request;
    if (parts.setup.is_ephemeral()) return parts.the<EphemeralService>().stop(call, ask);
    parts.the<VoterService>().stop(call, ask, turn);
}

void on(const Serving& request, const MetricsAsk&) {
    Metrics answer;
    request.parts.fill_metrics(answer);
    answer.gauges.insert(answer.gauges.end(),
                         {{"ready", request.parts.seems_ready() ? 1U : 0U},
                          {"unreached", request.parts.gossip.is_unreached() ? 1U : 0U},
                          {"clock_seconds", wall_ms(request.turn.now.wall) / 1000}});
    request.turn.out.answer(request.call, Ok{std::move(answer)});
}

void on(const Serving& request, const DiagnoseAsk&) {
    const auto& [parts, call, turn] = request;
    std::vector<Finding> ahead;
    parts.the<ScheduleService>().find_ahead(ahead, turn);
    parts.the<LimitService>().find_ahead(ahead, turn);
    parts.the<DoctorService>().diagnose(call, parts.differing, std::move(ahead), turn);
}

// A proposal must not hide a vote of the same name. Without electors, the voters are its electors.
void on(const Serving& request, const DecideProposeAsk& ask) {
    if (request.parts.the<VoteService>().has_vote(ask.proposal.name)) {
        const Error taken{ErrorCode::conflict, "id_differs",
                          "the name '" + ask.proposal.name + "' is the id of a vote",
                          "propose the decision under another name", Changed::no};
        return request.turn.out.answer(request.call, Failed{taken});
    }
    DecideProposeAsk named = ask;
    if (named.proposal.electors.empty()) {
        for (const NodeId& voter : request.parts.quorum.registers().voter_nodes()) {
            named.proposal.electors.push_back(voter.hex());
        }
    }
    request.parts.the<AgreementService>().on(request.call, named, request.turn);
}

// Clients see proposed decisions and votes as one kind. The vote service asks for the former.
bool is_from_client(const Serving& request) {
    return request.turn.context != nullptr;
}

void on(const Serving& request, const QuestionOpenAsk& ask) {
    if (is_from_client(request) && is_question_of_wait(ask.request.id)) {
        return refuse(request, "question_malformed",
                      "the id is reserved for a question of a task's wait", "choose another id");
    }
    request.parts.the<QuestionService>().on(request.call, ask, request.turn);
}

void on(const Serving& request, const DecideShowAsk& ask) {
    const auto& [parts, call, turn] = request;
    if (is_from_client(request)) return parts.the<VoteService>().show(call, ask, turn);
    parts.the<AgreementService>().on(call, ask, turn);
}

void on(const Serving& request, const DecideListAsk& ask) {
    const auto& [parts, call, turn] = request;
    if (is_from_client(request)) return parts.the<VoteService>().list(call, ask);
    parts.the<AgreementService>().on(call, ask, turn);
}

void on(const Serving& request, const DecideVoteAsk& ask) {
    const auto& [parts, call, turn] = request;
    VoteService& votes = parts.the<VoteService>();
    if (is_from_client(request) && votes.has_vote(ask.name)) return votes.cast(call, ask);
    parts.the<AgreementService>().on(call, ask, turn);
}

void on(const Serving& request, const WriteAsk& ask) {
    const auto& [parts, call, turn] = request;
    if (!ask.options.seen_by.empty()) return parts.the<SeenByService>().write(call, ask, turn);
    if (!is_sourced_event(ask)) return parts.the<StateService>().on(call, ask, turn);
    auto id = sourced_id(ask, parts.store, turn.now);
    if (!id) return turn.out.answer(call, Failed{id.error()});
    WriteAsk sourced = ask;
    sourced.options.id = std::move(*id);
    parts.the<StateService>().on(call, sourced, turn);
}

// An output or a reply is stored inside an event, which takes one more level than the value has.
void on(const Serving& request, const GroupReportAsk& ask) {
    const auto fault = detail::fault_in(Value::List{ask.report.output.value_or(Value())});
    if (fault && fault->name == "value_too_deep") {
        return refuse(request, fault->name, "the output has more than 14 levels of lists and maps",
                      fault->hint);
    }
    request.parts.the<GroupService>().on(request.call, ask, request.turn);
}

// A register under a strict prefix is the record itself.
void on(const Serving& request, const RegisterCasAsk& ask) {
    if (request.parts.the<StateService>().has_rules(ask.name, request.turn)) {
        return refuse(request, "strict_key",
                      "'" + ask.name + "' is a record that the policy protects",
                      "change it with starling set or starling update");
    }
    request.parts.the<AgreementService>().on(request.call, ask, request.turn);
}

std::optional<Duration> budget_under(const Serving& request, const std::string& task) {
    return request.parts.the<WorkerService>().budget_under(task, request.turn.now.boot_time);
}

void on(const Serving& request, const OneAnswerAsk& ask) {
    const auto allowed = budget_under(request, ask.options.parent);
    request.parts.the<AskService>().on(request.call, ask, allowed, request.turn);
}

void on(const Serving& request, const AllAnswersAsk& ask) {
    const auto allowed = budget_under(request, ask.options.parent);
    request.parts.the<AskService>().on(request.call, ask, allowed, request.turn);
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
    request.parts.the<StepService>().prepare(request.call, ask, suspend, request.turn);
}

// An accepted result ends the task, so its last choices matter only if it may be rejected.
void on(const Serving& request, const TaskFinishAsk& ask) {
    const auto& [parts, call, turn] = request;
    WorkerService& workers = parts.the<WorkerService>();
    if (const auto award = award_of(ask.award); award && ask.choices) {
        if (workers.fault_in_result(*award, ask.result)) {
            parts.the<StepService>().prepare_end(ask.award, ask.choices, FailureTrace{}, turn);
        } else if (parts.auctions.has_check(*award)) {
            parts.the<StepService>().prepare_end(ask.award, ask.choices, {}, turn);
        }
    }
    workers.on(call, ask, turn);
}

template <class Ask>
void end_without_result(const Serving& request, const Ask& ask, const FailureTrace& where) {
    request.parts.the<StepService>().prepare_end(ask.award, ask.choices, where, request.turn);
    request.parts.the<WorkerService>().on(request.call, ask, request.turn);
}

// A task may be postponed any number of times, so those tracebacks would fill its log.
void on(const Serving& request, const TaskFailAsk& ask) {
    end_without_result(request, ask, ask.retry_after ? FailureTrace{ask.where.escaped} : ask.where);
}

void on(const Serving& request, const TaskFailAndPauseAsk& ask) {
    end_without_result(request, ask, {ask.where.escaped});
}

void on(const Serving& request, const TaskDeclineAsk& ask) {
    end_without_result(request, ask, {});
}

void on(const Serving& request, const DeadLetterRequeueAsk& ask) {
    const auto& [parts, call, turn] = request;
    const auto fault =
        ask.from_step.empty() ? std::nullopt : parts.level.refusal(level_14, parts.gossip);
    if (fault) return refuse_with(request, *fault);
    parts.the<TaskService>().on(call, ask, turn);
}

void on(const Serving& request, const TaskServeAsk& ask) {
    WorkerService& workers = request.parts.the<WorkerService>();
    workers.on(request.call, ask, request.turn);
    if (!workers.is_serving(request.call)) return;  // refused
    request.parts.the<AgentService>().on_serving(request.call, ask.options);
}

struct RequestRow {
    std::uint16_t number = 0;
    void (*serve)(const Serving& request, ByteView bytes, LargeRequest& large) = nullptr;
    void (*serve_internal)(const Serving& request, const void* ask) = nullptr;
};

template <class Ask>
bool uses_disk(const Serving& request, const Ask& ask) {
    if constexpr (std::same_as<Ask, WriteAsk>) {
        // With seen_by, the write comes again as the call of a service.
        return ask.options.seen_by.empty() &&
               request.parts.the<StateService>().uses_disk(ask, request.turn);
    } else {
        return false;
    }
}

template <class Ask>
void hold(const Serving& request, Ask ask, const std::vector<BlobRef>& blobs) {
    WriteOutline outline = outline_of(ask);
    outline.blobs = blobs;
    const auto held = std::make_shared<Ask>(std::move(ask));
    if constexpr (std::same_as<Ask, WriteAsk>) {
        outline.prepare = [parts = &request.parts, held](bool may_store, const Turn& later) {
            return parts->the<StateService>().prepare(*held, may_store, later);
        };
    }
    auto run = [parts = &request.parts, call = request.call, held](bool has_copies,
                                                                   const Turn& later) {
        if (!has_copies) skip_wait_for_replicas(*held);
        on(Serving{*parts, call, later}, std::as_const(*held));
    };
    hold_write(request.parts, request.call, std::move(outline), request.turn, std::move(run));
}

// A write waits until its large values are copied, and behind earlier writes of its keys that wait.
// A report that may end a task waits for the task's settlements.
template <class Ask>
void serve_in_order(const Serving& request, Ask& ask, const std::vector<BlobRef>& blobs) {
    if constexpr (requires { ask.choices; })
        request.parts.the<EmitService>().precede(ask, request.turn);
    if constexpr (AmongAsks<Ask, TaskFinishAsk, TaskFailAsk>) {
        StepService& steps = request.parts.the<StepService>();
        if (RunSteps* run = steps.end_blocks(ask.award, ask.choices, request.turn)) {
            auto report = [parts = &request.parts, call = request.call, held = std::move(ask)](
                              RunSteps* /*run*/, const Turn& later) {
                on(Serving{*parts, call, later}, held);
            };
            return steps.when_ready(*run, std::move(report), request.turn);
        }
    }
    if constexpr (requires { outline_of(ask); }) {
        const bool waits =
            !blobs.empty() || uses_disk(request, ask) ||
            (request.parts.blobs.writes.count() > 0 && must_wait(request.parts, outline_of(ask)));
        if (waits) return hold(request, std::move(ask), blobs);
    }
    on(request, std::as_const(ask));
}

// This is compiled once for each of 160 calls, so whatever they share belongs outside it.
template <class Ask>
void decode_and_serve(const Serving& request, ByteView bytes, LargeRequest& large) {
    auto ask = large.decode<Ask>(bytes);
    if (!ask) return refuse_as_malformed(request);
    if (const std::string_view key = service_key_in(*ask); !key.empty()) {
        return refuse_reserved_key(request, key);
    }
    if (needs_peer<Ask>(request.parts.store) && request.parts.may_reuse_boot(request.turn))
        return refuse_with(request, refusal_on_lost_journal());
    const bool needs_room = Ask::call.effect == Effect::kept || bytes.size() > limits::frame_bytes;
    if (needs_room && request.parts.health.is_disk_low()) {
        const auto refusal = refusal_on_low_disk(request.parts.health, only_deletes(*ask));
        if (refusal) return refuse_with(request, *refusal);
    }
    if (request.parts.is_memory_low && adds_to_memory(*ask)) return refuse_for_memory(request);
    if (const auto fault = large.take(*ask, bytes)) return refuse_with(request, *fault);
    if constexpr (requires(StepRequest & in_step) { in_step.identify(*ask); }) {
        if (const auto step = step_of_call(request.turn)) {
            StepRequest(request.parts.step_ids, request.call, *step).identify(*ask);
        }
    }
    count_action(request.parts, *ask, request.turn.now.boot_time);
    adopt_cause(*ask, request.turn);
    if constexpr (requires { request.parts.call_steps.expect(request.call, *ask, request.turn); }) {
        request.parts.call_steps.expect(request.call, *ask, request.turn);
    }
    serve_in_order(request, *ask, large.blobs());
}

template <class Ask>
void serve_internal(const Serving& request, const void* ask) {
    const Ask& typed = *static_cast<const Ask*>(ask);
    if constexpr (std::same_as<Ask, WriteAsk>) {
        if (uses_disk(request, typed)) return hold(request, typed, {});
    }
    on(request, typed);
}

template <class... Asks>
constexpr auto rows_of(const AskList<Asks...>*) {
    return std::array{
        RequestRow{Asks::call.number, decode_and_serve<Asks>, serve_internal<Asks>}...};
}

constexpr auto request_rows = [] {
    auto rows = rows_of(static_cast<const AllAsks*>(nullptr));
    std::ranges::sort(rows, {}, &RequestRow::number);
    return rows;
}();

// No number is given twice.
static_assert(std::ranges::is_sorted(request_rows, std::ranges::less_equal{}, &RequestRow::number));

}  // namespace

void serve(Parts& parts, CallId call, ByteView bytes, const Turn& turn) {
    if (!bearer_of(bytes).empty()) return serve_for_token(parts, call, bytes, turn);
    const CallContext context = context_of_call(bytes);
    const Turn in_context{turn.links, turn.neighbours, turn.now, turn.out, &context, turn.rights};
    const Serving request{parts, call, in_context};
    if (step_of_call(in_context)) {
        const WorkerService& workers = parts.the<WorkerService>();
        parts.step_ids.trim([&](const TaskId& task) { return workers.has_run_of(task); });
    } else if (!context.step.empty()) {
        return refuse(request, "invalid", "the step context of the request is malformed",
                      "send EPOCH;FAILURES;KEY as Starling-Step or STARLING_STEP_CONTEXT");
    }
    const auto* found = std::ranges::find(request_rows, number_of(bytes), &RequestRow::number);
    if (found == request_rows.end()) {
        refuse(request, "call_unknown", "this node does not support the request",
               "use a client of the same version as the node");
        return;
    }
    if (const auto refusal = refusal_on_departure(parts.the<DepartureService>(), bytes))
        return refuse_with(request, *refusal);
    for (const GatedCall& gated : parts.setup.levels.calls) {
        if (gated.number != found->number) continue;
        if (auto refusal = parts.level.refusal(gated.level, parts.gossip)) {
            return turn.out.answer(call, Failed{std::move(*refusal)});
        }
    }
    LargeRequest large(parts, in_context);
    found->serve(request, bytes, large);
}

void serve(Parts& parts, const ServiceCalls::Step& step, const Turn& turn) {
    if (step.rights) return serve_for_token(parts, step, turn);
    const auto* found = std::ranges::find(request_rows, step.number, &RequestRow::number);
    STARLING_ASSERT(found != request_rows.end());
    found->serve_internal(Serving{parts, step.call, turn}, step.ask.get());
}

}  // namespace starling::node
