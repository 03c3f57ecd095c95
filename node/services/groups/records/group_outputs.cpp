#include "node/services/groups/records/group_outputs.hpp"

#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/value_codec.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/services/groups/delivery/group_partition.hpp"
#include "node/services/groups/records/agreed_records.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace starling::node {

void name_step_of(GroupOutput& output, const HandledEvents& handled) {
    if (output.contents.size() > group_output_bytes / 2) return;
    Cause step = handled.output_step;
    for (const auto& event : handled.events) {
        if (event && step.trace.is_zero()) step = cause_in(event->traceparent);
    }
    // The output of a batch has the trace of the first event that has one.
    if (!output.trace.empty() && cause_in(output.trace).trace != step.trace) return;
    output.trace = own_step_trace(output.trace, step);
}

GroupOutput output_of(const Value& data, const HandledEvents& handled, const GroupOptions& options,
                      WallTime now) {
    Hasher id("starling/v1/output-id");
    id.add(handled.group).add(handled.reset);
    Value::Map contents{{"source", "/groups/" + std::string(handled.group)}};
    std::optional<std::string> subject;
    std::string trace;
    for (const auto& event : handled.events) {
        if (!event) continue;
        id.add(std::string_view(event->type)).add(std::string_view(event->id));
        // Two producers may use the same id. The ids of outputs are unique already.
        const auto* source = event->attributes["source"].as<std::string>();
        if (source != nullptr && !source->starts_with("/groups/"))
            id.add(std::string_view(*source));
        const bool is_same = subject.value_or(event->subject) == event->subject;
        subject = is_same ? event->subject : "";
        if (trace.empty()) trace = event->trace;
        if (handled.events.size() == 1) contents["causationid"] = event->id;
    }
    contents["id"] = id.finish().hex().substr(0, 32);
    if (subject && !subject->empty()) contents["subject"] = *subject;
    if (!data.is_null()) contents["data"] = data;
    GroupOutput output{options.out, value_bytes(Value(std::move(contents))), options.agent,
                       std::move(trace), wall_ms(now)};
    name_step_of(output, handled);
    return output;
}

void GroupOutputs::take(const GroupPlace& place, const SlotRecord& record, const Turn& turn) {
    if (record.next_output() == 1) return;
    const crdt::Origin stream = output_dot(place.group, *place.slot, 1, record.stream).origin;
    const std::uint64_t last = store_.event_streams().last_of(stream);
    if (record.next_output() <= last + 1) {
        STARLING_PROBE(output_came_again);
        return;
    }
    Waiting& waiting = waiting_[stream];
    if (waiting.last == 0) waiting.since = turn.now.boot_time;
    waiting.last = std::max(waiting.last, record.next_output() - 1);
    std::uint64_t number = record.first_output;
    for (const GroupOutput& output : record.outputs) {
        crdt::StoredEvent event;
        event.dot = {stream, number++};
        event.time = HybridTime::of(output.time_ms, 0);
        event.behind = HybridTime::of(output.behind_ms, 0);
        event.type = output.type;
        event.contents = output.contents;
        event.agent = output.agent;
        event.trace = output.trace;
        const bool has_room = waiting.outputs.size() < waiting_most;
        if (event.dot.counter > last && has_room) {
            waiting.outputs.try_emplace(event.dot.counter, std::move(event));
        }
    }
    release(stream, waiting, turn);
    if (store_.event_streams().last_of(stream) >= waiting.last) waiting_.erase(stream);
}

void GroupOutputs::forget(const GroupPlace& place, const SlotRecord& deleted, Effects& out) {
    const crdt::Origin stream = output_dot(place.group, *place.slot, 1, deleted.stream).origin;
    waiting_.erase(stream);
    store_.forget_outputs(stream, out);
}

// Those that follow on the last one.
void GroupOutputs::release(const crdt::Origin& stream, Waiting& waiting, const Turn& turn) {
    std::uint64_t last = store_.event_streams().last_of(stream);
    while (!waiting.outputs.empty()) {
        const auto first = waiting.outputs.begin();
        if (STARLING_MUTANT(175, first->first > last + 1, false)) return;
        if (first->first > last) store_.take_output(first->second, turn.out);
        last = std::max(last, first->first);
        waiting.outputs.erase(first);
        waiting.since = turn.now.boot_time;
        waiting.asked.reset();
    }
}

// Outputs that waited when this node stopped stand in the records.
void GroupOutputs::begin(const Turn& turn) {
    each_slot_record(store_, turn.out, [&](const GroupPlace& place, const SlotRecord& record) {
        take(place, record, turn);
    });
}

void GroupOutputs::on_tick(const Turn& turn) {
    if (!std::exchange(has_begun_, true)) begin(turn);
    for (auto each = waiting_.begin(); each != waiting_.end();) {
        auto& [stream, waiting] = *each;
        release(stream, waiting, turn);
        if (store_.event_streams().last_of(stream) >= waiting.last) {
            each = waiting_.erase(each);
            continue;
        }
        const crdt::Dot before{
            stream, waiting.outputs.empty() ? waiting.last : waiting.outputs.begin()->first - 1};
        if (waiting.asked && !store_.event_gaps().touch(*waiting.asked)) {  // it was closed
            const crdt::Dot over = std::min(before, waiting.asked->last);
            if (over.counter > store_.event_streams().last_of(stream))
                store_.skip_outputs(over, turn.out);  // I2
            waiting.asked.reset();
            release(stream, waiting, turn);
        } else if (!waiting.asked && turn.now.boot_time >= waiting.since + copy_awaited) {
            const std::uint64_t next = store_.event_streams().last_of(stream) + 1;
            waiting.asked = crdt::EventGap{{stream, next}, before};
            store_.miss_outputs(*waiting.asked, turn.out);
        }
        ++each;
    }
}

std::optional<BootTime> GroupOutputs::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [stream, waiting] : waiting_) {
        if (!waiting.asked) next = earlier(next, waiting.since + copy_awaited);
    }
    return next;
}

}  // namespace starling::node
