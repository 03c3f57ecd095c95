#include "node/core/requests.hpp"

#include "base/assert.hpp"
#include "base/mutant.hpp"
#include "node/core/admission.hpp"
#include "node/core/large_requests.hpp"
#include "node/core/serving.hpp"
#include "node/core/step_request.hpp"
#include "node/core/token_requests.hpp"

#include <array>
#include <memory>
#include <string>
#include <utility>

namespace starling::node {
namespace {

using Parts = NodeCore::Parts;

constexpr std::size_t call_numbers = 511;  // see Call

void refuse_as_malformed(const Serving& request) {
    refuse(request, "call_malformed", "the node cannot decode the request",
           "use a client of the same version as the node");
}

void refuse_as_closed(const Serving& request) {
    refuse_with(request,
                {ErrorCode::failed, "node_closed", "this node is leaving its mesh for ever",
                 "connect to another node", Changed::no});
}

struct RequestRow {
    Call call{0, Effect::none};
    void (*serve)(const Serving& request, ByteView bytes, Admission admission) = nullptr;
    void (*serve_internal)(const Serving& request,
                           const void* ask) = nullptr;  // if the core has it
    // The handler of the service that lists the request, if one does.
    std::size_t service = 0;
    const ServedAsk* served = nullptr;
};

// Null for a number that this version does not know.
const RequestRow* request_row(std::uint16_t number);

void pass_to_service(const Serving& request, std::uint16_t number, const void* ask) {
    const RequestRow& row = *request_row(number);
    if (STARLING_MUTANT(536, true, false)) request.parts.wakeups.wake_service(row.service);
    row.served->serve(request.parts.services[row.service], request.call, ask, request.turn);
}

template <class Ask>
concept HandledByCore = requires(const Serving& request, const Ask& ask) {
    on(request, ask);
};

template <class Ask>
void dispatch(const Serving& request, const Ask& ask) {
    if constexpr (HandledByCore<Ask>) {
        on(request, ask);
    } else {
        pass_to_service(request, Ask::call.number, &ask);
    }
}

template <class Ask>
void hold(const Serving& request, Ask ask, const std::vector<BlobRef>& blobs) {
    WriteOutline outline = outline_of(ask);
    outline.blobs = blobs;
    outline.awaits_time = awaits_mesh_time(request.parts, ask, request.turn);
    const auto held = std::make_shared<Ask>(std::move(ask));
    if constexpr (std::same_as<Ask, WriteAsk>)
        outline.prepare = preparation_of(request.parts, held);
    auto run = [parts = &request.parts, call = request.call, held](bool has_copies,
                                                                   const Turn& later) {
        if (!has_copies) skip_wait_for_replicas(*held);
        dispatch(Serving{*parts, call, later}, *held);
    };
    hold_write(request.parts, request.call, std::move(outline), request.turn, std::move(run));
}

// A write waits until its large values are copied, until the node knows the time for its deadline,
// and behind earlier writes of its keys that wait.
template <class Ask>
void serve_in_order(const Serving& request, Ask& ask, const std::vector<BlobRef>& blobs) {
    if constexpr (OneOfAsks<Ask, TaskFinishAsk, TaskFailAsk>) {
        serve_report(request, std::move(ask));
    } else if constexpr (requires { outline_of(ask); }) {
        bool waits = !blobs.empty() || awaits_mesh_time(request.parts, ask, request.turn);
        if constexpr (std::same_as<Ask, WriteAsk>) waits = waits || uses_disk(request, ask);
        waits = waits || (request.parts.blobs.writes.count() > 0 &&
                          must_wait(request.parts, outline_of(ask)));
        waits ? hold(request, std::move(ask), blobs) : dispatch(request, ask);
    } else {
        if constexpr (requires { ask.choices; }) write_output_before(request, ask);
        dispatch(request, ask);
    }
}

template <class Ask>
Footprint footprint_of(const Ask& ask) {
    if constexpr (Ask::call.effect != Effect::none || requires { ask.footprint(); }) {
        return ask.footprint();
    } else {
        return {Target::none(), Growth::steady, Actor::none()};
    }
}

template <class Ask>
concept IdentifiedInStep = requires(StepRequest& in_step, Ask& ask) {
    in_step.identify(ask);
};

void serve_after_hold(const Serving& request, ByteView bytes, std::uint16_t number) {
    const Turn& turn = request.turn;
    auto again = [&parts = request.parts, call = request.call, bytes = copy_of(bytes), number,
                  context = *turn.context,
                  rights = turn.rights](const std::optional<Error>& error, const Turn& later) {
        if (error) return later.out.answer(call, Failed{*error});
        const Turn in_context{later.links, later.neighbours, later.now,
                              later.out,   &context,         rights};
        request_row(number)->serve({parts, call, in_context}, bytes, Admission::served_in_step);
    };
    request.parts.step_ids.give_back(request.call);
    request.parts.step_ids.receipts().on_release(request.call, std::move(again));
}

// Returns whether the request is still to be served.
template <class Ask>
bool identify_in_step(const Serving& request, Ask& ask, ByteView bytes) {
    // The services of these two derive the id, because the requests have no field for one.
    static_assert(Ask::call.repeat != Repeat::once || IdentifiedInStep<Ask> ||
                  OneOfAsks<Ask, ActEndAsk, ScheduleRunAsk>);
    if constexpr (IdentifiedInStep<Ask>) {
        static_assert(admission_of(Ask::call, Place::step) == Admission::served_in_step);
        if (const auto step = step_of_call(request.turn)) {
            StepRequest in_step(request, *step);
            in_step.identify(ask);
            const StepRequest::Fate fate = in_step.consult_receipts();
            if (fate == StepRequest::held) serve_after_hold(request, bytes, Ask::call.number);
            return fate == StepRequest::to_serve;
        }
    }
    return true;
}

// This is compiled once for each of 170 calls, so whatever they share belongs outside it.
template <class Ask>
void decode_and_serve(const Serving& request, ByteView bytes, Admission admission) {
    LargeRequest large(request.parts, request.turn);
    auto ask = request_from<Ask>(request.parts.decoder, bytes);
    if (!ask) return refuse_as_malformed(request);
    if constexpr (requires { adopt_agent(request, ask->options); })
        adopt_agent(request, ask->options);
    if (const auto fault = refusal_at_entry(request, Ask::call, footprint_of(*ask), bytes.size()))
        return refuse_with(request, *fault);
    if (const auto fault = large.take(*ask, bytes)) return refuse_with(request, *fault);
    if (admission == Admission::served_in_step && !identify_in_step(request, *ask, bytes)) return;
    count_action(request, Ask::call, footprint_of(*ask).actor);
    if constexpr (Ask::call.causes == Causes::carried) adopt_cause(*ask, request.turn);
    if constexpr (Ask::call.causes == Causes::response) {
        request.parts.call_steps.expect(request.call, *ask, request.turn);
    }
    if constexpr (MayReadVotes<Ask>) {
        if (serve_read_of_votes(request, *ask)) return;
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

template <class Ask>
constexpr RequestRow row_for() {
    if constexpr (HandledByCore<Ask>) {
        return {Ask::call, decode_and_serve<Ask>, serve_internal<Ask>};
    } else {
        return {Ask::call, decode_and_serve<Ask>};
    }
}

template <class... Asks>
constexpr auto rows_for(AskList<Asks...> /*asks*/) {
    return std::array{row_for<Asks>()...};
}

// Asserts that AllAsks and the services' lists agree, and that no number is given twice.
std::array<RequestRow, call_numbers> rows_by_number() {
    static constexpr auto listed = rows_for(AllAsks{});
    std::array<RequestRow, call_numbers> rows{};
    for (const RequestRow& row : listed) {
        STARLING_ASSERT(rows.at(row.call.number).serve == nullptr);
        rows[row.call.number] = row;
    }
    const auto types = Services::types();
    for (std::size_t service = 0; service < types.size(); ++service) {
        for (const ServedAsk& served : types[service]->asks) {
            RequestRow& row = rows.at(served.number);
            STARLING_ASSERT(row.serve != nullptr && row.served == nullptr);
            row.service = service;
            row.served = &served;
        }
    }
    for (const RequestRow& row : listed) {
        STARLING_ASSERT(row.serve_internal != nullptr || rows[row.call.number].served != nullptr);
    }
    return rows;
}

const RequestRow* request_row(std::uint16_t number) {
    static const auto rows = rows_by_number();
    return number < rows.size() && rows[number].serve != nullptr ? &rows[number] : nullptr;
}

}  // namespace

void refuse_with(const Serving& request, const Error& error) {
    request.turn.out.answer(request.call, Failed{error});
}

void refuse(const Serving& request, std::string name, std::string message, std::string hint) {
    refuse_with(request, {ErrorCode::invalid, std::move(name), std::move(message), std::move(hint),
                          Changed::no});
}

bool may_change(ByteView request) {
    const RequestRow* row = request_row(number_of(request));
    return row != nullptr && row->call.effect != Effect::none;
}

void serve(Parts& parts, CallId call, ByteView bytes, const Turn& turn) {
    if (!bearer_of(bytes).empty()) return serve_for_token(parts, call, bytes, turn);
    const CallContext context = context_of_call(bytes);
    const Turn in_context{turn.links, turn.neighbours, turn.now, turn.out, &context, turn.rights};
    const Serving request{parts, call, in_context};
    if (step_of_call(in_context)) {
        forget_ended_steps(parts);
    } else if (!context.step.empty()) {
        return refuse(request, "invalid", "the step context of the request is malformed",
                      "send EPOCH;FAILURES;KEY as Starling-Step or STARLING_STEP_CONTEXT");
    }
    const RequestRow* found = request_row(number_of(bytes));
    if (found == nullptr) {
        refuse(request, "call_unknown", "this node does not support the request",
               "use a client of the same version as the node");
        return;
    }
    const auto place = place_of(request);
    // A client that waits until the node is ready would wait in vain.
    const bool is_closed = !place || (place == Place::leaving_node && is_call<ReadyAsk>(bytes));
    const auto admission = is_closed ? Admission::node_closed : admission_of(found->call, *place);
    if (admission == Admission::node_closed) return refuse_as_closed(request);
    for (const GatedCall& gated : parts.setup.levels.calls) {
        if (gated.number != found->call.number) continue;
        if (auto refusal = parts.level.refusal(gated.level, parts.gossip)) {
            return turn.out.answer(call, Failed{std::move(*refusal)});
        }
    }
    found->serve(request, bytes, admission);
}

void serve(Parts& parts, const ServiceCalls::Step& step, const Turn& turn) {
    if (step.rights) return serve_for_token(parts, step, turn);
    const RequestRow* found = request_row(step.number);
    STARLING_ASSERT(found != nullptr);
    const Serving request{parts, step.call, turn};
    if (found->serve_internal != nullptr) return found->serve_internal(request, step.ask.get());
    pass_to_service(request, step.number, step.ask.get());
}

}  // namespace starling::node
