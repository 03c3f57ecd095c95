#include "node/services/groups/seen_by_service.hpp"

#include "crdt/stamped_id.hpp"
#include "crdt/twin_events.hpp"
#include "node/kit/service_type.hpp"
#include "node/services/events/event_identity.hpp"
#include "node/services/state/state_operations.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {

void SeenByService::write(CallId call, const WriteAsk& ask, const Turn& turn) {
    // The version of a write names its last step, so that is the only event that can be awaited.
    const auto event = std::ranges::find(ask.steps, WriteAction::publish, &WriteStep::action);
    if (event == ask.steps.end() || event + 1 != ask.steps.end()) {
        return turn.out.answer(
            call, Failed{Error{ErrorCode::invalid, "invalid",
                               "seen_by needs a write with exactly one event, as its last step",
                               "remove seen_by, or publish each event separately", Changed::no}});
    }
    WriteAsk plain = ask;
    GroupSeenAsk seen{
        std::exchange(plain.options.seen_by, {}), event->value, {}, ask.options.seen_within};
    if (const auto* attributes = seen.contents.as<Value::Map>()) {
        Value::Map typed = *attributes;  // the wait needs the event's type
        typed["type"] = Value(event->key);
        seen.contents = Value(std::move(typed));
    }
    const std::string write_id = is_sourced_event(plain)
                                     ? sourced_id(plain, store_, turn.now).value_or("")
                                     : plain.options.id;
    if (!write_id.empty()) {
        const std::size_t last = ask.steps.size() - 1;  // the id of a write with keys is stamped
        seen.spread = crdt::spread_of(last == 0 ? write_id : crdt::stamped(write_id, {}), last);
    }
    if (!ask.is_transaction) hold_id_of(write_id, ask.steps, hooks_, turn);
    inner_[call] = calls_.ask(
        std::move(plain), [this, call, seen](const Result<Written>& written, const Turn& later) {
            if (inner_.erase(call) == 0) return;
            if (!written) return later.out.answer(call, Failed{written.error()});
            await(call, seen, *written);
        });
}

void SeenByService::await(CallId call, GroupSeenAsk seen, const Written& written) {
    seen.version = written.version;
    const auto* given = std::as_const(seen.contents)["id"].as<std::string>();
    const std::string id = given == nullptr ? written.version : *given;
    const auto then = [this, call, id, written](const Result<GroupsUnseen>& unseen,
                                                const Turn& turn) {
        inner_.erase(call);
        if (unseen && unseen->groups.empty()) return turn.out.answer(call, Ok{written});
        if (unseen) {
            Error late = not_seen(id, unseen->groups);
            late.hint =
                "groups that exist will still receive it; check names and progress with starling "
                "group ls";
            return turn.out.answer(call, Failed{std::move(late)});
        }
        Error error = unseen.error();
        error.message =
            "event " + id + " was published, but waiting for seen_by failed: " + error.message;
        error.changed = Changed::yes;  // I1
        turn.out.answer(call, Failed{std::move(error)});
    };
    inner_[call] = calls_.ask(std::move(seen), then);
}

void SeenByService::on_call_ended(CallId call) {
    if (const auto inner = inner_.extract(call)) calls_.end(inner.mapped());
}

STARLING_REGISTER_SERVICE(SeenByService)

}  // namespace starling::node
