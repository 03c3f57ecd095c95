// The builds that own tasks (starling/task_build.hpp).
#include "node/calls/builds.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"

#include <string>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

std::vector<CallRename> renames_in(Fields& in) {
    const Value given = in.value("rename");
    const auto* names = given.as<Value::Map>();
    std::vector<CallRename> renames;
    for (const auto& [from, to] : names == nullptr ? Value::Map() : *names) {
        if (const auto* text = to.as<std::string>()) renames.push_back({from, *text});
    }
    if (!given.is_null() && (names == nullptr || renames.size() != names->size()))
        in.fault("rename", "rename must be a JSON object from old names to new names");
    return renames;
}

void post_acceptance(Node& node, const HttpRequest& request, const Exchange& exchange,
                     Acceptance acceptance) {
    Fields in = Fields::of_body(request);
    acceptance.differences = {in.texts("add"), in.texts("drop"), in.texts("reuse"), renames_in(in)};
    acceptance.from = in.texts("from");
    acceptance.to = {in.text("to"), in.text("agent"), in.text("revision")};
    acceptance.afresh = in.flag("afresh");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::accept_tasks(acceptance)), exchange, shown_document);
}

void post_task_acceptance(Node& node, const HttpRequest& request, const Exchange& exchange) {
    post_acceptance(node, request, exchange, {.task = path_rest(request, "/v1/tasks/", "/accept")});
}

void post_skill_acceptance(Node& node, const HttpRequest& request, const Exchange& exchange) {
    post_acceptance(node, request, exchange,
                    {.skill = path_rest(request, "/v1/skills/", "/accept")});
}

void get_stranded_tasks(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string skill = in.text("skill");
    const WorkerCode worker{in.text("build"), in.text("agent"), in.text("revision")};
    if (worker.build.empty() && worker != WorkerCode{})
        in.fault("build", "agent and revision have no effect without build");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::stranded_tasks(skill, worker)), exchange, shown_document);
}

std::vector<HeldCall> held_calls_in(Fields& in) {
    const Value given = in.value("calls");
    const auto* items = given.as<Value::List>();
    std::vector<HeldCall> held;
    for (const Value& item : items == nullptr ? Value::List() : *items) {
        const auto* map = item.as<Value::Map>();
        if (map == nullptr) break;
        Fields call(*map);
        held.push_back({call.required("name"), call.required("kind"), call.text("differs"),
                        call.flag("key_read")});
        in.fault_inside("calls", call);
    }
    if (!given.is_null() && (items == nullptr || held.size() != items->size()))
        in.fault("calls", "calls must be a list of JSON objects");
    return held;
}

void post_task_admission(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Award award{path_rest(request, "/v1/tasks/", "/admit"), in.required("epoch")};
    const HeldCalls held{held_calls_in(in), in.texts("unreached"), in.flag("settled")};
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::admit_calls(award, held)), exchange, shown_document);
}

const std::vector<Field> acceptance_fields{
    {"add", "patterns of new calls that may begin before recorded ones", Field::texts},
    {"drop", "patterns of records that the new code need not reach", Field::texts},
    {"rename", R"(a JSON object from old to new names, such as {"pay": "charge"})", Field::object},
    {"reuse", "patterns of records that answer a changed call, question or write", Field::texts},
    {"from", "the builds whose tasks pass; default: those with the agent name of `to`",
     Field::texts},
    {"to", "the accepted build; default: the newest attached one of each agent name"},
    {"agent", "the agent name of that build; required if it is not attached"},
    {"revision", "the revision of a build that is not attached"},
    {"afresh", "only for one task: its next run discards its records, and repeats their effects",
     Field::flag}};

const std::vector<Route> build_route_table{
    {"POST", "/v1/tasks/{task}/accept", needs(scope::admin), "AcceptedTasks",
     "lets another build continue a task, or lets a stopped task run again", post_task_acceptance,
     acceptance_fields, Answer::late},
    {"POST", "/v1/skills/{skill}/accept", needs(scope::admin), "AcceptedTasks",
     "lets a new build continue the tasks of a skill", post_skill_acceptance, acceptance_fields,
     Answer::late},
    {"GET",
     "/v1/stranded",
     needs(scope::read | scope::work),
     "StrandedTasks",
     "counts the unfinished tasks that no attached worker of their skill may continue",
     get_stranded_tasks,
     {{"skill", "only tasks of this skill"},
      {"build", "with skill: also the tasks of `agent` that this build may not continue"},
      {"agent", "the agent name of that build"},
      {"revision", "the revision of that build"}}},
    {"POST",
     "/v1/tasks/{task}/admit",
     needs(scope::work),
     "AdmitReport",
     "decides whether new calls may begin although the run has not reached all recorded ones",
     post_task_admission,
     {epoch_field,
      {"calls",
       "at most 1,000 held calls, each with `name` and `kind`, and optionally `differs` and "
       "`key_read`; none if the handler has returned",
       Field::maps},
      {"unreached", "the first 1,000 owed calls that the run has not made", Field::texts},
      {"settled", "the run can do nothing else", Field::flag}}},
};

}  // namespace

std::span<const Route> build_routes() {
    return build_route_table;
}

}  // namespace starling::cli
