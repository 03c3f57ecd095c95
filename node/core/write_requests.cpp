// The writes and reports whose service or checks depend on their contents.
#include "base/condition.hpp"
#include "node/core/serving.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/agreement/agreement_service.hpp"
#include "node/services/events/event_identity.hpp"
#include "node/services/groups/group_service.hpp"
#include "node/services/groups/seen_by_service.hpp"
#include "node/services/state/state_service.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

namespace starling::node {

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

bool uses_disk(const Serving& request, const WriteAsk& ask) {
    // With seen_by, the write comes again as the call of a service.
    return ask.options.seen_by.empty() &&
           request.parts.the<StateService>().uses_disk(ask, request.turn);
}

// A transaction commits only if the keys that it checks have the versions that it has read here.
std::vector<Value> values_after(const Serving& request, const WriteAsk& ask) {
    std::vector<Value> values;
    for (const WriteStep& step : ask.steps) {
        if (step.action == WriteAction::publish) continue;
        const bool is_plain = step.action == WriteAction::put || step.action == WriteAction::erase;
        if (step.condition || !step.derived || !(is_plain || step.only_checks)) return {};
        values.push_back(step.only_checks ? Value() : step.value);
        if (!step.only_checks || step.if_version == "") continue;
        const auto views = request.parts.store.read(step.key, request.turn.out);
        const auto copy = std::ranges::find(views, crdt::Type::agreed, &crdt::View::type);
        if (copy == views.end()) return {};
        const Entry entry = entry_of(*copy, request.turn.now.mesh_time());
        if (entry.version != step.if_version) return {};
        values.back() = entry.value();
    }
    return values;
}

Value value_here(const Serving& request, const std::string& key) {
    const auto views = request.parts.the<StateService>().read(key, request.turn);
    return views.empty() ? Value() : entry_of(views[0], request.turn.now.mesh_time()).value();
}

void if_refused(const Serving& request, const WriteStep& step,
                std::function<void(const Error& error, const Turn& turn)> then) {
    NodeCore::Parts& parts = request.parts;
    const auto test = [&parts, step, then = std::move(then)](const Result<EntryPage>& page,
                                                             const Turn& turn) {
        if (!page) return;
        const std::vector<Entry>& entries = page->entries;
        const auto views = parts.the<StateService>().read(step.key, turn);
        const std::string version = step.if_version.value_or("");
        const bool has_version = entries.empty()
                                     ? version.empty()
                                     : std::ranges::count(entries, version, &Entry::version) > 0;
        if (step.if_version && !has_version)
            return then(conflict_about(step.key, views, turn.now.mesh_time()), turn);
        const auto condition = Condition::parse(step.condition.value_or(""));
        if (condition && !condition->holds(entries.empty() ? Value() : entries[0].value()))
            then(condition_false(step.key, views, turn.now.mesh_time()), turn);
    };
    if (needs_voters(parts.rules.policy().storage_of(step.key))) {
        parts.calls.ask(LatestAsk{step.key, WriteOptions().within}, test);
    } else {
        parts.calls.ask(GetAsk{step.key, std::nullopt}, test);
    }
}

BlobWrites::Prepare preparation_of(NodeCore::Parts& parts, std::shared_ptr<WriteAsk> held) {
    return [&parts, held = std::move(held)](bool may_store, const Turn& later) {
        return parts.the<StateService>().prepare(*held, may_store, later);
    };
}

const std::string* agent_of_delivery(const NodeCore::Parts& parts, const std::string& id) {
    return parts.the<GroupService>().agent_of_delivery(id);
}

}  // namespace starling::node
