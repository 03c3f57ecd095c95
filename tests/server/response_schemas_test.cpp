// tests/cli/clients_test.py compares real responses with the schemas. This covers the optional and
// nested members that a mesh of one node does not produce.
#include "server/routes/openapi/response_schemas.hpp"

#include "features/overview/calls.hpp"
#include "node/calls/costs.hpp"
#include "node/calls/steps.hpp"
#include "server/documents/documents.hpp"

#include <catch2/catch.hpp>

#include <set>

namespace starling::cli::response_schemas_test {
namespace {

using Names = std::set<std::string>;

void add_names(const Value::Map& document, Names& names) {
    for (const auto& [name, unused] : document) names.insert(name);
}

template <class... Documents>
Names names_of(const Documents&... documents) {
    Names names;
    (add_names(document_of(documents), names), ...);
    return names;
}

// The exchange adds `message` to an empty page, and a route may add further members.
template <class Page>
Names names_of_page(const Page& page, Names added = {}) {
    add_names(document_of(page), added);
    added.insert("message");
    return added;
}

void check_members(const char* schema, const Names& names) {
    static const Value schemas = named_schemas();
    INFO(schema);
    const auto* properties = at(at(schemas, schema), "properties").as<Value::Map>();
    REQUIRE(properties != nullptr);
    Names listed;
    add_names(*properties, listed);
    CHECK(listed == names);
}

TEST_CASE("the schemas of a cost list exactly the members of their documents", "[cli][openapi]") {
    check_members("TaskCost", names_of(TaskCost{}));
    check_members("ModelCost", names_of(ModelCost{}));
    check_members("LimitCost", names_of(LimitCost{}));
    check_members("AgentCost", names_of(AgentCost{}));
    check_members("CostedTask", names_of(CostedTask{}));
    check_members("MissingCost", names_of(MissingCost{}));
}

TEST_CASE("a schema lists exactly the members of its document", "[cli][openapi]") {
    Entry siblings;
    siblings.type = KeyType::multi_value;
    siblings.unavailable = true;
    Entry strict;
    strict.type = KeyType::strict;
    PastChange act;
    act.act = "began";
    act.sequence = 1;
    StateChange change;
    change.phase = Phase::change;
    change.partial = true;
    MemberEvent event;
    event.phase = Phase::change;
    TaskInfo task;
    task.result.emplace();
    task.offer.emplace();
    task.diverged.emplace();
    task.owner.emplace();
    task.requeued = task.repeatable = true;
    task.fresh_starts = 1;
    task.state = TaskState::dead;
    task.why = "deadline: no result in time";
    task.discarded_steps = 1;
    Decision asked;
    asked.rules.emplace();
    const Vote weighed{"risk", "yes", "risk", "", 0.5};
    const std::pair<const char*, Names> documents[]{
        {"MemberPage", names_of_page(MemberPage{})},
        {"EntryPage", names_of_page(EntryPage{}, {"prefixes"})},
        {"ChangePage", names_of_page(HistoryPage{})},
        {"ConflictPage", names_of_page(ContestPage{})},
        {"TaskPage", names_of_page(TaskPage{})},
        {"AgentPage", names_of_page(AgentPage{})},
        {"Status", names_of(Status{})},
        {"Member", names_of(Member{})},
        {"MemberEvent", names_of(event)},
        {"Agent", names_of(AttachedAgent{})},
        {"Entry", names_of(siblings, strict)},
        {"Act", names_of(Act{})},
        {"Conflict", names_of(Contest{})},
        {"ConcurrentValue", names_of(Rival{})},
        {"StateEvent", names_of(change)},
        {"Change", names_of(act)},
        {"Decision", names_of(Decision{}, asked)},
        {"Vote", names_of(Vote{}, weighed)},
        {"Task", names_of(task)},
        {"Offer", names_of(TaskOffer{})},
        {"Attempt", names_of(TaskAttempt{})},
        {"TaskStep", names_of(TaskStep{})},
        {"TaskStepInfo", names_of(TaskStepInfo{})},
        {"TaskWaitInfo", names_of(TaskWaitInfo{})},
        {"TaskReplay", names_of(TaskReplay{})},
        {"RecordedCall", names_of(RecordedCall{})},
        {"Divergence", names_of(Divergence{})},
        {"StepKey", names_of(StepKey{})},
        {"BeginReport", names_of(BeginReport{})},
        {"WaitReport", names_of(WaitReport{})},
        {"RequeuedTasks", names_of(RequeuedTasks{})},
        {"WokenTasks", names_of(WokenTasks{})},
        {"Worker", names_of(WorkerInfo{})},
        {"OverviewSkill", names_of(OverviewSkill{})},
        {"Bid", names_of(Bid{})},
        {"BidRequest", names_of(BidRequest{})},
        {"BidEntry", names_of(BidEntry{})},
    };
    for (const auto& [schema, names] : documents) check_members(schema, names);
}

}  // namespace
}  // namespace starling::cli::response_schemas_test
