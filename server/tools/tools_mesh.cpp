// Tools of a model: who is there, and names that one agent holds at a time.
#include "server/common/words.hpp"
#include "server/tools/tools.hpp"

#include <fmt/format.h>

#include <chrono>
#include <functional>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::uint32_t members_shown = 100;
constexpr std::int64_t term_seconds = 120;  // a model thinks for long between two calls
constexpr std::uint64_t term_seconds_max = 3600;

Value::Map shown_mesh(const Status& status, const MemberPage& page) {
    Value::List members;
    for (const Member& member : page.members) {
        Value::Map shown{{"id", member.id.substr(0, 8)},
                         {"state", std::string(name_of(member.state))}};
        if (!member.name.empty()) shown["name"] = member.name;
        if (member.self) shown["self"] = true;
        members.emplace_back(std::move(shown));
    }
    Value::Map shown{{"mesh", status.mesh_name},
                     {"ready", status.ready},
                     {"alive", std::int64_t{status.alive}},
                     {"dead", std::int64_t{status.dead}},
                     {"members", std::move(members)}};
    if (page.more) shown["members_left_out"] = true;
    return shown;
}

void tell_mesh(ToolCall& call) {
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.node.status().then([&node = call.node,
                             answer = call.answer](const Result<Status>& status) {
        if (!status) return answer.refuse(status.error());
        answer.give(node.members({}, members_shown), [status = *status](const MemberPage& page) {
            return shown_mesh(status, page);
        });
    });
}

// The details that a model needs to choose and call a skill. A worker with none is left out.
Value::List shown_workers(const AttachedAgent& agent) {
    Value::List workers;
    for (const WorkerInfo& worker : agent.workers) {
        Value::Map shown;
        const auto* labels = worker.labels.as<Value::Map>();
        if (!worker.description.empty()) shown["description"] = worker.description;
        if (labels != nullptr && !labels->empty()) shown["labels"] = *labels;
        for (const auto& [field, contract] :
             {std::pair{"data_schema_key", &worker.contract},
              std::pair{"result_schema_key", &worker.result_contract}}) {
            if (!contract->empty()) shown[field] = "starling/contract/" + *contract;
        }
        if (worker.reliability < 1) shown["reliability"] = worker.reliability;
        if (worker.breaker != "closed") shown["breaker"] = worker.breaker;
        if (shown.empty()) continue;
        shown["skill"] = worker.skill;
        workers.emplace_back(std::move(shown));
    }
    return workers;
}

void list_attached(ToolCall& call) {
    const std::string after = call.arguments.text("after");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.agents(after), [](const AgentPage& page) {
        Value::List items;
        for (const AttachedAgent& each : page.agents) {
            Value::List skills(each.skills.begin(), each.skills.end());
            Value::Map item{{"agent", each.agent},
                            {"node", each.node.substr(0, 8)},
                            {"skills", std::move(skills)}};
            if (auto workers = shown_workers(each); !workers.empty()) {
                item["workers"] = std::move(workers);
            }
            items.emplace_back(std::move(item));
        }
        Value::Map shown{{"items", std::move(items)}};
        if (page.more) shown["more_after"] = page.last;
        if (page.partial) shown["partial"] = true;
        return shown;
    });
}

std::string holder_of(const Lease& lease) {
    return lease.holder.empty() ? "node " + lease.node.substr(0, 8) : lease.holder;
}

// The end of a call about a lease: the answer says how long it stands, the refusal who has it.  The
// fence of another holder stays untold: it would let this one end its lease.
void answer_lease_call(const ToolAnswer& answer, const std::string& name, Pending<Lease> pending,
                       std::function<void(const Lease&)> on_unheard = {}) {
    pending.then([answer, name, on_unheard = std::move(on_unheard)](const Result<Lease>& lease) {
        if (on_unheard && won(lease) && !answer.exchange().is_open()) return on_unheard(*lease);
        if (!lease) return answer.refuse(lease.error());
        if (lease->outcome == RegisterOutcome::unknown) {
            return answer.refuse(
                {ErrorCode::unknown, "unknown",
                 "too few nodes responded: the request may have taken effect, or may do so later",
                 "wait for the lease duration, then retry", Changed::unknown});
        }
        const Value::Map now{{"held", lease->held},
                             {"holder", lease->held ? Value(holder_of(*lease)) : Value()}};
        if (lease->outcome == RegisterOutcome::not_applied) {
            return answer.refuse(
                {ErrorCode::conflict, "not_applied",
                 fmt::format(
                     "you do not hold {}: {}", printable(name),
                     lease->held ? printable(holder_of(*lease)) + " holds it" : "it is free"),
                 lease->held ? "do something else, or lease_acquire with wait_seconds"
                             : "acquire it with lease_acquire",
                 Changed::no},
                now);
        }
        Value::Map shown{{"name", name}, {"held", lease->held}};
        if (lease->mine) shown["fence"] = static_cast<std::int64_t>(lease->fence);
        if (lease->mine) shown["yours_for"] = duration_text(lease->remaining);
        answer.give(std::move(shown));
    });
}

void acquire(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string name = in.required("name");
    LeaseOptions options;
    options.holder = call.agent;
    options.term = call.seconds("seconds");
    options.wait = call.seconds("wait_seconds");
    if (const auto error = in.error()) return call.answer.refuse(*error);
    answer_lease_call(
        call.answer, name, call.node.lease_await(name, options),
        [&node = call.node, name](const Lease& lease) {  // the caller left while it waited
            static_cast<void>(node.lease_release(name, lease.fence));
        });
}

void renew(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string name = in.required("name");
    const std::uint64_t fence = in.number("fence", 0);
    if (!in.has("fence")) in.fault("fence", "the field fence is missing");
    const auto term = call.seconds("seconds");
    if (const auto error = in.error()) return call.answer.refuse(*error);
    answer_lease_call(call.answer, name, call.node.lease_renew(name, fence, term));
}

void release(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string name = in.required("name");
    const std::uint64_t fence = in.number("fence", 0);
    if (!in.has("fence")) in.fault("fence", "the field fence is missing");
    if (const auto error = in.error()) return call.answer.refuse(*error);
    answer_lease_call(call.answer, name, call.node.lease_release(name, fence));
}

constexpr const char* lease_members = "name held:bool fence?:int yours_for?";
const ToolField lease_field{"name", "lease name, such as deploy", Field::text, Field::required};
const ToolField held_fence_field{"fence", "fencing token from lease_acquire", Field::number,
                                 Field::required};

const std::vector<Tool> mesh_tool_table{
    {"mesh_status", "Lists the nodes of the mesh and whether each is alive.", Tool::reads,
     tell_mesh,
     "mesh ready:bool alive:int dead:int members:[(id state name? self?:bool)] "
     "members_left_out?:bool"},
    {"agent_list",
     "Lists connected agents and their skills for task_offer, with descriptions and labels.",
     Tool::reads,
     list_attached,
     "items:[(agent node skills:[string] workers?:[(skill description? labels?:object "
     "data_schema_key? result_schema_key? reliability?:number breaker?)])] more_after? "
     "partial?:bool",
     {{"after", "cursor: more_after of the previous page"}}},
};

const std::vector<Tool> lease_tool_table{
    {"lease_acquire",
     "Acquires a lease: a named lock that expires. Use it before work that must be exclusive. "
     "Fails while another agent holds it.",
     Tool::changes,
     acquire,
     lease_members,
     {lease_field, ranged("seconds", "lease duration", {1, term_seconds_max}, term_seconds),
      wait_argument("how long to wait for it", 0)},
     "name"},
    {"lease_renew",
     "Extends a lease that you hold. Call it before the lease expires.",
     Tool::changes,
     renew,
     lease_members,
     {lease_field, held_fence_field,
      ranged("seconds", "new duration from now; default unchanged", {0, term_seconds_max})},
     "name"},
    {"lease_release",
     "Releases a lease that you hold, so that others can acquire it.",
     Tool::changes,
     release,
     lease_members,
     {lease_field, held_fence_field},
     "name"},
};

}  // namespace

std::span<const Tool> mesh_tools() {
    return mesh_tool_table;
}

std::span<const Tool> lease_tools() {
    return lease_tool_table;
}

}  // namespace starling::cli
