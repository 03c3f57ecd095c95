// The requests about this node as a whole: its status, its diagnosis and its shutdown.
#include "features/causes/service/cause_service.hpp"
#include "features/overview/service/stranded_shares.hpp"
#include "features/schedules/service/schedule_service.hpp"
#include "node/core/serving.hpp"
#include "node/kit/step_context.hpp"
#include "node/services/limits/limit_service.hpp"
#include "node/services/members/departure_service.hpp"
#include "node/services/members/doctor_service.hpp"
#include "node/services/members/ephemeral_service.hpp"
#include "node/services/members/member_service.hpp"
#include "node/services/members/storage_service.hpp"
#include "node/services/state/state_service.hpp"
#include "node/services/voters/voter_service.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

constexpr Duration longest_wait = std::chrono::hours{24};

}  // namespace

void on(const Serving& request, const MembersAsk& ask) {
    request.parts.members->on(request.call, ask, request.turn);
}

void on(const Serving& request, const MemberEventsAsk& ask) {
    request.parts.members->on(request.call, ask, request.turn);
}

void on(const Serving& request, const AdmitAsk& ask) {
    request.parts.members->on(request.call, ask, request.turn);
}

void on(const Serving& request, const StatusAsk&) {
    const auto& [parts, call, turn] = request;
    turn.out.answer(call, Ok{parts.members->status(parts.facts(turn.now.boot_time), turn)});
}

void on(const Serving& request, const ReadyAsk& ask) {
    const BootTime now = request.turn.now.boot_time;
    request.parts.members->wait_for_ready(request.call, now + std::min(ask.timeout, longest_wait));
}

void on(const Serving& request, const MeshAsk& ask) {
    request.parts.members->describe_mesh(request.call, ask, request.parts.level.current(),
                                         request.turn);
}

void on(const Serving& request, const LeaveAsk& ask) {
    request.parts.auctions.drain(request.turn.now, request.turn.out);
    request.parts.the<CauseService>().flush(request.turn);
    request.parts.members->on(request.call, ask, request.turn);
}

void on(const Serving& request, const DrainAsk&) {
    for (const auto& service : request.parts.services) service->drain();
    request.parts.members->drain(request.call, request.turn);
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
    // Both searches may wait for silent members, so they run side by side.
    const auto first = std::make_shared<std::optional<std::vector<Finding>>>();
    const auto diagnose = [&parts = parts, call = call, first](std::vector<Finding> found,
                                                               const Turn& later) {
        if (!*first) return static_cast<void>(first->emplace(std::move(found)));
        found.insert(found.begin(), (*first)->begin(), (*first)->end());
        parts.the<ScheduleService>().find_ahead(found, later);
        parts.the<LimitService>().find_ahead(found, later);
        parts.the<StateService>().find_overwritten(found);
        parts.the<DoctorService>().diagnose(call, parts.differing, std::move(found), later);
    };
    parts.the<StorageService>().audit(call, diagnose, turn);
    find_stranded_shares(parts.store, parts.gossip, parts.calls, diagnose, turn);
}

std::optional<Place> place_of(const Serving& request) {
    const auto& departure = request.parts.the<DepartureService>();
    if (!departure.is_closed()) return step_of_call(request.turn) ? Place::step : Place::client;
    if (departure.is_unconfirmed()) return Place::leaving_node;
    return std::nullopt;
}

}  // namespace starling::node
