#include "node/core/admission.hpp"

#include "node/calls/builds.hpp"
#include "node/calls/costs.hpp"
#include "node/core/low_disk.hpp"
#include "node/kit/pools.hpp"
#include "node/kit/reserved.hpp"

#include <algorithm>
#include <string>
#include <string_view>

namespace starling::node {
namespace {

template <class... Asks>
bool is_one_of_calls(const Call& call) {
    return ((call.number == Asks::call.number) || ...);
}

// The first name of the target that belongs to a service, or an empty view.
std::string_view reserved_name_in(const Target& target) {
    const std::string_view name = target.name;
    bool is_reserved = false;
    switch (target.kind) {
        case Target::nothing:
            break;
        case Target::a_record:
            is_reserved = !service_range(name).empty();
            break;
        case Target::a_vote:
            is_reserved = is_question_of_wait(name);
            break;
        case Target::a_task:
            // A client's task under such a key would replace a scheduled one or a subtask.
            is_reserved =
                name.starts_with(schedule_prefix) || name.starts_with(auction::subtask_prefix);
            break;
        case Target::some_keys:
            for (const WriteStep& step : *target.steps) {
                const bool is_key = step.action != WriteAction::publish;
                if (is_key && !service_range(step.key).empty()) return step.key;
            }
            break;
    }
    return is_reserved ? name : std::string_view();
}

// An offer waits until the node is ready, and a recovery is the way out if no peer is left. The
// export of an empty node would look like that of an empty mesh.
bool needs_peer(const Call& call, const crdt::Store& store) {
    if (is_one_of_calls<ExportAsk>(call)) return store.values().rows() == 0;
    return call.effect == Effect::kept && !is_one_of_calls<TaskOfferAsk, RecoverAsk>(call);
}

// The policy sets the memory limit, so an operator must be able to write it.
bool writes_only_settings(const Target& target) {
    const auto is_setting = [](const WriteStep& step) {
        return step.key.starts_with(reserved_prefix);
    };
    return target.kind == Target::some_keys && std::ranges::all_of(*target.steps, is_setting);
}

Error refusal_on_low_memory(const DriverHealth& health, std::uint64_t setting) {
    return {ErrorCode::overloaded, "memory_low",
            "the node uses " + size_text(health.memory_used) + " of its " +
                size_text(health.memory_size(setting)) + " of memory, and takes no new data",
            "delete keys or tasks, or give the node more memory: starling doctor", Changed::no};
}

// The driver knows only what the journal has got. Less than a mebibyte is ignored, so that small
// requests are refused exactly while the node reports a low disk.
bool fits_on_disk(NodeCore::Parts& parts, std::size_t size) {
    constexpr std::uint64_t mib = 1024 * 1024;
    const std::uint64_t writing =
        parts.blobs.store.writing_bytes() + parts.auctions.long_results().writing_bytes();
    const std::uint64_t owed = (parts.health.admitted_bytes + writing + size) / mib * mib;
    return !parts.health.is_disk_low() && parts.health.free_bytes - limits::disk_low_bytes >= owed;
}

// Refuses the request, or counts its cost until the driver's next report.
std::optional<Error> refusal_of_cost(NodeCore::Parts& parts, const Call& call,
                                     const Footprint& footprint, std::size_t size) {
    DriverHealth& health = parts.health;
    const bool is_large = size > limits::frame_bytes;
    const bool needs_room = call.effect == Effect::kept || is_large;
    if (needs_room && !fits_on_disk(parts, size)) {
        if (auto refusal = refusal_on_low_disk(health, footprint.growth == Growth::shrinks))
            return refusal;
    }
    const bool grows =
        footprint.growth == Growth::memory && !writes_only_settings(footprint.target);
    if (grows || is_large) {
        const std::uint64_t setting = parts.rules.policy().storage().memory;
        if (grows && health.is_memory_low(setting)) return refusal_on_low_memory(health, setting);
        const std::uint64_t cost = 2 * size;  // the stored data, and the journal's copy of it
        const MemoryUse memory{health.memory_size(setting), health.memory_used};
        if (is_large && !fits_alone(memory, cost)) return no_memory_for_request(memory, cost);
        health.memory_used += cost;
    }
    if (needs_room && !is_large) health.admitted_bytes += size;  // a large one counts as `writing`
    return std::nullopt;
}

// Nothing if the request names no agent, or reports on work that this node does not have.
std::optional<std::string_view> name_of_actor(const NodeCore::Parts& parts, const Actor& actor) {
    const std::string* found = nullptr;
    switch (actor.kind) {
        case Actor::nobody:
            break;
        case Actor::client:
        case Actor::new_server:
            return actor.name;
        case Actor::worker:
            found = agent_of_run(parts, *actor.award);
            break;
        case Actor::consumer:
            found = agent_of_delivery(parts, std::string(actor.name));
            break;
    }
    if (found == nullptr) return std::nullopt;
    return *found;
}

}  // namespace

std::optional<Error> refusal_at_entry(const Serving& request, const Call& call,
                                      const Footprint& footprint, std::size_t size) {
    NodeCore::Parts& parts = request.parts;
    if (const std::string_view name = reserved_name_in(footprint.target); !name.empty()) {
        return Error{ErrorCode::invalid, "invalid",
                     "cannot change '" + std::string(name) + "': the key is reserved",
                     "use a name outside starling/, or the commands of the service that owns it",
                     Changed::no};
    }
    if (needs_peer(call, parts.store) && parts.may_reuse_boot(request.turn))
        return refusal_on_lost_journal();
    return refusal_of_cost(parts, call, footprint, size);
}

void adopt_agent(const Serving& request, WriteOptions& options) {
    const CallContext* context = request.turn.context;
    if (!options.agent.empty() || context == nullptr || context->agent.empty()) return;
    NodeCore::Parts& parts = request.parts;
    parts.rules.refresh(parts.store, request.turn.out);
    // If the policy binds the name to other nodes, it still accepts the write without a name.
    if (!parts.rules.foreign_agent(context->agent, parts.gossip.id()))
        options.agent = context->agent;
}

void count_action(const Serving& request, const Call& call, const Actor& actor) {
    Activity& activity = request.parts.decisions.activity();
    if (is_one_of_calls<TaskProgressAsk, DeadLetterRequeueAsk, DeadLetterDropAsk, StepRecordAsk,
                        WaitOpenAsk, CallsBeginAsk, TaskSuspendAsk, GraphRequeueAsk, TaskWakeAsk,
                        TasksAcceptAsk, UsageReportAsk>(call)) {
        ++activity.changes.tasks;
    } else if (is_one_of_calls<ReserveAsk, SettleAsk, TaskChargeAsk, StoppedSettleAsk>(call)) {
        ++activity.changes.limits;
    }
    const auto agent = name_of_actor(request.parts, actor);
    if (!agent) return;
    activity.advance(request.turn.now.boot_time);
    AgentTally& tally = activity.agent(*agent);
    if (actor.kind != Actor::new_server) ++tally.actions;
    if (actor.kind != Actor::client) tally.has_served = true;
    if (actor.has_failed) ++tally.failed;
}

}  // namespace starling::node
