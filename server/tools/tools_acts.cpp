// Tools of a model: to do something about a strict key while nobody else does.
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/held_acts.hpp"
#include "server/tools/tools.hpp"

#include <chrono>
#include <memory>
#include <utility>

namespace starling::cli {
namespace {

using std::chrono::seconds;

constexpr std::uint64_t turn_seconds = 20;
constexpr seconds cut_off_max{6};

// One beginning, until it is answered.
struct Beginning {
    Node& node;
    std::weak_ptr<HeldActs> acts;
    ToolAnswer answer;
    std::string handle;
    std::string key;
    WriteOptions options;

    void refuse(const Error& error, Value::Map now = {}) const {
        answer.refuse(error, std::move(now));
        if (const auto held = acts.lock()) held->end(handle);
    }
};

using Begun = std::shared_ptr<const Beginning>;

// What the key holds goes with the answer in any case.
void tell_record(const Begun& act, const std::optional<Error>& refused) {
    act->node.get(act->key).then([act, refused](const Result<EntryPage>& page) {
        Value::Map shown{{"record", Value()}};
        Value::List unfinished;
        if (page && !page->entries.empty()) {
            const Entry& entry = page->entries.front();
            shown["record"] = entry.value();
            for (const Act& each : entry.acts) {
                if (!each.runs) unfinished.emplace_back(document_of(each));
            }
        }
        if (refused) return act->refuse(*refused, std::move(shown));
        if (!page) {  // a null record would say that the key is empty
            Error error = page.error();
            error.changed = Changed::yes;
            return act->refuse(error);
        }
        shown["handle"] = act->handle;
        if (!unfinished.empty()) {
            shown["unfinished"] = std::move(unfinished);
            shown["next"] = "these acts may have happened outside: their agents died; look first";
        }
        act->answer.give(std::move(shown));
    });
}

void on_lease(const Begun& act, const Result<Lease>& lease) {
    const auto acts = act->acts.lock();
    auto* held = acts ? acts->find(act->handle) : nullptr;
    if (held == nullptr) return;
    if (!lease) return act->refuse(lease.error());
    if (!lease->mine && held->has_begun) return acts->end(act->handle);  // lost
    if (!lease->mine) {
        return act->refuse({ErrorCode::conflict, "not_applied",
                            printable(lease->holder) + " acts on " + printable(act->key) + " now",
                            "act_begin again with a longer wait_seconds, or do something else",
                            Changed::no});
    }
    if (std::exchange(held->has_begun, true)) return;
    act->node.write({WriteStep::begin(act->key, act->handle)}, act->options)
        .then([act](const Result<Written>& begun) {
            tell_record(act, begun ? std::nullopt : std::optional(begun.error()));
        });
}

void begin_act(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string key = in.required("key");
    const std::string what = in.required("action");
    const seconds wait(in.number("wait_seconds", turn_seconds, {0, tool_wait_seconds_max}));
    if (const auto error = in.error()) return call.answer.refuse(*error);
    if (call.session.empty() || call.acts->is_full()) {
        return call.answer.refuse({ErrorCode::overloaded, "overloaded",
                                   call.session.empty()
                                       ? "an act ends with its agent's session, and there is none"
                                       : "256 agents of this node act at this moment",
                                   "attach the agent: GET /v1/session", Changed::no});
    }
    const std::string handle = random_name();
    WriteOptions options{.agent = call.agent, .reason = what, .trace = call.trace};
    const Begun act = std::make_shared<Beginning>(
        Beginning{call.node, call.acts, call.answer, handle, key, std::move(options)});
    call.acts->add(handle, {call.session, key, what});
    auto watch = call.node.lease_hold("act/" + key,
                                      [act](const Result<Lease>& lease) { on_lease(act, lease); },
                                      {.holder = call.agent, .term = cut_off_max, .wait = wait});
    if (!watch) return act->refuse(watch.error());
    if (auto* held = call.acts->find(handle)) held->watch = std::move(*watch);
}

void end_act(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string handle = in.required("handle");
    const Value changes = in.value("set");
    const bool failed = in.flag("failed", false);
    if (const auto error = in.error()) return call.answer.refuse(*error);
    const auto* held = call.acts->find(handle);
    if (held == nullptr || !held->has_begun) {
        return call.answer.refuse(
            {ErrorCode::not_found, "act_over", "no act of yours runs under this handle",
             "state_get shows what the key holds; act_begin begins anew", Changed::no});
    }
    const WriteStep step =
        failed ? WriteStep::fail(held->key, handle) : WriteStep::end(held->key, handle, changes);
    const WriteOptions options{.agent = call.agent, .reason = held->what, .trace = call.trace};
    call.node.write({step}, options)
        .then([acts = call.acts, answer = call.answer, handle](const Result<Written>& written) {
            if (!written && written.error().changed == Changed::unknown) {
                return answer.refuse(written.error());  // it may be ended again
            }
            acts->end(handle);
            if (!written) return answer.refuse(written.error());
            answer.give({{"ended", true}, {"version", written->version}});
        });
}

const std::vector<Tool> act_tool_table{
    {"act_begin",
     "Waits for exclusive access to a strict key, for example before writing to a customer. No "
     "other agent can act on it until you call act_end. Returns its value and a handle.",
     Tool::changes,
     begin_act,
     {{"key", "the strict key", Field::text, Field::required},
      {"action", "what you are going to do, in a word or two", Field::text, Field::required},
      {"wait_seconds", "how long to wait for access, up to 50; default 20", Field::number}},
     "key"},
    {"act_end",
     "Ends an act from act_begin and writes its result.",
     Tool::changes,
     end_act,
     {{"handle", "from act_begin", Field::text, Field::required},
      {"set", "fields of the value to write, as an object; null removes one", Field::value},
      {"failed", "true if the action failed; nothing is written", Field::flag}},
     {},
     "set"},
};

}  // namespace

std::span<const Tool> act_tools() {
    return act_tool_table;
}

}  // namespace starling::cli
