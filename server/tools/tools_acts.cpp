// Tools of a model: acts on strict keys, and claims on paths.
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/deciding/held_acts.hpp"
#include "server/routes/deciding/resumed_locks.hpp"
#include "server/tools/tools.hpp"
#include <starling/act.hpp>
#include <starling/claim.hpp>

#include <chrono>
#include <memory>
#include <utility>

namespace starling::cli {
namespace {

// A model that waits for a lock.
struct LockCaller {
    Node& node;
    std::weak_ptr<HeldActs> locks;
    ToolAnswer answer;
    std::string handle;
};

Value::Map shown_lock(const ActState& act) {
    if (act.refusal.name == "not_applied") return {{"holder", act.refusal.agent}};
    Value::Map shown{{"record", act.record}};
    if (!act.won() || act.unfinished.empty()) return shown;
    Value::List unfinished;
    for (const Act& each : act.unfinished) unfinished.emplace_back(document_of(each));
    shown["unfinished"] = std::move(unfinished);
    shown["next"] = "these acts were interrupted and may have had external effects; check first";
    return shown;
}

Value::Map shown_model_claim(const Claim& claim) {
    Value::Map shown{{"agent", claim.agent}, {"patterns", texts_value(claim.patterns)}};
    if (!claim.reason.empty()) shown["reason"] = claim.reason;
    if (!claim.project.empty()) shown["project"] = claim.project;
    return shown;
}

Value::Map shown_lock(const ClaimState& state) {
    return shown_model_claim(state.won() ? state.claim : state.rival);
}

std::string rival_handle(const ActState& /*act*/) {
    return {};
}

std::string rival_handle(const ClaimState& state) {
    return state.rival.id;
}

// The caller left before it got the handle, so nothing was done under the lock.
void give_back(const LockCaller& caller, const HeldActs::Held& held) {
    const auto forget = [caller](const Result<Written>&) {
        if (const auto locks = caller.locks.lock()) locks->end(caller.handle);
    };
    caller.node
        .ask(held.key.empty() ? calls::end_claim(caller.handle)
                              : calls::end_act(held.key, caller.handle, {.failed = true}))
        .then(forget);
}

template <class State>
void on_lock(const LockCaller& caller, const Result<State>& state) {
    const auto locks = caller.locks.lock();
    auto* held = locks ? locks->find(caller.handle) : nullptr;
    if (held == nullptr) return;
    if (held->stage != HeldActs::Stage::waiting) {
        if (!state) held->stage = HeldActs::Stage::lost;
        return;
    }
    if (won(state)) {
        held->stage = HeldActs::Stage::held;
        if (!caller.answer.exchange().is_open()) return give_back(caller, *held);
        Value::Map shown = shown_lock(*state);
        shown["handle"] = caller.handle;
        ToolAnswer answer = caller.answer;
        answer.set_lock(ticket_for(*state, *held));
        return answer.give(std::move(shown));
    }
    Error error = state ? state->refusal : state.error();
    if (error.name == "not_applied") {
        error.hint = "act_begin again with a longer wait_seconds, or do something else";
    } else if (error.name == "claimed") {
        const auto* rival = state ? locks->find(rival_handle(*state)) : nullptr;
        const bool is_own = rival != nullptr && rival->session == held->session;
        error.hint = is_own ? "that claim is your own: claim only the other files, or end it first "
                              "with claim_release"
                            : "work on other files, and claim_acquire again later";
    }
    caller.answer.refuse(error, state ? shown_lock(*state) : Value::Map{});
    locks->end(caller.handle);
}

void end_abandoned_wait(const LockCaller& caller) {
    const auto locks = caller.locks.lock();
    const auto* held = locks ? locks->find(caller.handle) : nullptr;
    if (held != nullptr && held->stage == HeldActs::Stage::waiting) locks->end(caller.handle);
}

// `key` is empty for a claim.
template <class State>
void hold_for_model(ToolCall& call, const std::string& handle, const std::string& key,
                    calls::Stream<State> stream) {
    if (call.session.empty()) {
        return call.answer.refuse({ErrorCode::invalid, "invalid",
                                   "this lock ends with its agent's session, but the call has none",
                                   "open GET /v1/session, and pass its session with the call",
                                   Changed::no});
    }
    if (!call.acts->add(handle, {call.session, key})) {
        return call.answer.refuse({ErrorCode::overloaded, "overloaded",
                                   "the models at this node hold or await 256 acts and claims", "",
                                   Changed::no});
    }
    const LockCaller caller{call.node, call.acts, call.answer, handle};
    auto watch = call.node.follow(std::move(stream),
                                  [caller](const Result<State>& state) { on_lock(caller, state); });
    if (!watch) {
        call.acts->end(handle);
        return call.answer.refuse(watch.error());
    }
    call.acts->find(handle)->watch = std::move(*watch);
    call.answer.exchange().when_abandoned([caller] { end_abandoned_wait(caller); });
}

void begin_act(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string key = in.required("key");
    ActOptions options{call.agent, in.required("action"), call.trace};
    options.wait = call.seconds("wait_seconds");
    options.id = random_name();
    if (const auto error = in.error()) return call.answer.refuse(*error);
    hold_for_model(call, options.id, key, calls::act(key, options));
}

void end_model_act(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string handle = in.required("handle");
    const Value changes = in.value("set");
    const bool failed = in.flag("failed", false);
    if (const auto error = in.error()) return call.answer.refuse(*error);
    const auto* held = call.acts->find(handle);
    if (held == nullptr || held->key.empty()) {
        return call.answer.refuse(
            {ErrorCode::conflict, "act_over", "no act is running under this handle",
             "state_get shows the record; act_begin begins a new act", Changed::no});
    }
    call.node.ask(calls::end_act(held->key, handle, {failed ? Value() : changes, true, failed}))
        .then([acts = call.acts, answer = call.answer, handle](const Result<Written>& written) {
            const bool may_repeat = !written && (written.error().changed == Changed::unknown ||
                                                 written.error().code == ErrorCode::no_quorum ||
                                                 written.error().code == ErrorCode::overloaded ||
                                                 written.error().name == "timed_out" ||
                                                 written.error().name == "not_owner" ||
                                                 written.error().name == "broken_contract");
            if (!may_repeat) acts->end(handle);
            if (!written) return answer.refuse(written.error());
            answer.give({{"ended", true}, {"version", written->version}});
        });
}

void acquire_model_claim(ToolCall& call) {
    Fields& in = call.arguments;
    Claim wish{random_name(), call.agent, in.texts("patterns"), in.text("reason"),
               in.text("project")};
    const std::string folder = in.text("folder");
    if (!folder.empty() && !folder.starts_with('/'))
        in.fault("folder", "folder must be an absolute path");
    if (const auto error = in.error()) return call.answer.refuse(*error);
    wish.patterns = claim_paths(wish.patterns, folder);
    hold_for_model(call, wish.id, {}, calls::claim(wish));
}

void release_model_claim(ToolCall& call) {
    const std::string handle = call.arguments.required("handle");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    const auto* held = call.acts->find(handle);
    if (held == nullptr || !held->key.empty()) {
        return call.answer.refuse({ErrorCode::conflict, "claim_over",
                                   "no claim is held under this handle",
                                   "claim_list shows the claims", Changed::no});
    }
    if (held->stage == HeldActs::Stage::lost) {
        call.acts->end(handle);
        return call.answer.refuse(
            {ErrorCode::conflict, "lease_lost",
             "the claim was lost earlier, because its node was down or had no quorum",
             "check whether other agents changed the files", Changed::no});
    }
    // If the removal fails, the claim still ends with its stream.
    call.node.ask(calls::end_claim(handle))
        .then([locks = call.acts, answer = call.answer, handle](const Result<Written>&) {
            locks->end(handle);
            answer.give({{"released", true}});
        });
}

void list_model_claims(ToolCall& call) {
    const ClaimQuery query{call.arguments.text("project")};
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::claims(query)), [](const ClaimList& list) {
        Value::List items;
        for (const Claim& claim : list.claims) items.emplace_back(shown_model_claim(claim));
        return Value::Map{{"items", std::move(items)}};
    });
}

const std::vector<Tool> act_tool_table{
    {"act_begin",
     "Waits for exclusive access to a strict key, for example before writing to a customer. No "
     "other agent can act on it until you call act_end. Returns its value and a handle.",
     Tool::changes,
     begin_act,
     "handle record:any unfinished?:[object] next?",
     {{"key", "the strict key", Field::text, Field::required},
      {"action", "what you are going to do, in a word or two", Field::text, Field::required},
      wait_argument("how long to wait for access", 20)},
     "key"},
    {"act_end",
     "Ends an act from act_begin and writes its result.",
     Tool::changes,
     end_model_act,
     "ended:bool version",
     {{"handle", "from act_begin", Field::text, Field::required},
      {"set", "fields of the value to write, as an object; null removes one", Field::value},
      {"failed", "true if the action failed; nothing is written", Field::flag}},
     {},
     "set"},
};

const std::vector<Tool> claim_tool_table{
    {"claim_acquire",
     "Locks files before you edit them, until claim_release. Fails if another agent claimed one.",
     Tool::changes,
     acquire_model_claim,
     "handle agent patterns:[string] reason? project?",
     {{"patterns", "files, or FOLDER/** for a tree", Field::texts, Field::required},
      {"reason", "shown to other agents"},
      {"folder", "absolute path that patterns are relative to"},
      {"project", "claims conflict only within a project"}}},
    {"claim_release",
     "Releases a claim, so that other agents can edit its files.",
     Tool::changes,
     release_model_claim,
     "released:bool",
     {{"handle", "from claim_acquire", Field::text, Field::required}}},
    {"claim_list",
     "Lists claimed files and their holders.",
     Tool::reads,
     list_model_claims,
     "items:[(agent patterns:[string] reason? project?)]",
     {{"project", "only this project"}}},
};

}  // namespace

std::span<const Tool> act_tools() {
    return act_tool_table;
}

std::span<const Tool> claim_tools() {
    return claim_tool_table;
}

}  // namespace starling::cli
