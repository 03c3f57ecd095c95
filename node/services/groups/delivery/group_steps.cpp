// The steps of a delivery, and the outputs that carry their cause on.
#include "base/value_codec.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/groups/delivery/group_deliveries.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/group_outputs.hpp"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {
namespace {

constexpr std::size_t set_causes_max = 4096;

Cause step_of_output(const Cause& handling) {
    return {handling.trace, step_id(StepKind::publish, std::string_view(), handling.step)};
}

}  // namespace

// A batch is one step, in the trace of its first event.
void GroupDeliveries::record_handling(Work& work, GroupWork& given, const Turn& turn) {
    CauseLog& causes = context_.causes;
    const GroupOptions& options = consumers_.at(work.consumer).options;
    const CloudEvent& first = given.events.front();
    const Cause cause = cause_in(first.traceparent);
    work.step = {cause.trace, causes.fresh_id()};
    given.traceparent = traceparent_of(work.step);
    if (!causes.is_on()) return;
    std::vector<Cause> also;
    std::vector<std::string_view> ids;
    const std::size_t count = given.events.size();
    for (std::size_t place = 1; place < std::min(count, StepNote::also_max + 1); ++place) {
        also.push_back(cause_in(given.events[place].traceparent));
        ids.emplace_back(given.events[place].id);
    }
    const bool is_message = is_mail(options.type);
    std::string detail = is_message ? std::string() : "group " + group_;
    if (count > 1) detail.append(", ").append(std::to_string(count)).append(" events");
    if (work.attempt > 1) {
        detail.append(is_message ? "attempt " : ", attempt ").append(std::to_string(work.attempt));
    }
    causes.record({.kind = is_message ? StepKind::receive : StepKind::handle,
                   .id = work.step.step,
                   .cause = cause,
                   .agent = options.agent,
                   .subject = first.id,
                   .name = is_message ? first.subject : first.type,
                   .detail = detail,
                   .also = also,
                   .others = ids},
                  turn.now);
}

void GroupDeliveries::find_handled(const Cause& cause, std::vector<IdHolder>& found) const {
    for (const auto& [id, work] : works_) {
        if (cause.step != 0 && work.step.step != cause.step) continue;
        if (work.step.step == 0 || work.step.trace != cause.trace) continue;
        IdHolder holder{group_, 0, work.slot};
        for (std::size_t place = 0; place < work.keys.size(); ++place) {
            const QueueKey& key = work.keys[place];
            if (const QueuedEvent* queued = partitions_[work.slot].queue.find(key)) {
                holder.events.push_back({key.place, queued->subject, queued->dated_ms});
            } else if (place < work.subjects.size()) {  // it has gone back, and left the queue
                holder.events.push_back({key.place, work.subjects[place], key.time.ms()});
            }
        }
        found.push_back(std::move(holder));
    }
}

void GroupDeliveries::record_failure(const Work& work, std::string_view reason, const Turn& turn) {
    const auto first =
        std::ranges::find_if(work.events, [](const auto& each) { return each.has_value(); });
    if (!context_.causes.is_on() || work.step.step == 0 || first == work.events.end()) return;
    const std::optional<CloudEvent>& event = *first;
    if (!event) return;
    context_.causes.record({.kind = StepKind::failure,
                            .id = context_.causes.fresh_id(),
                            .cause = work.step,
                            .agent = consumers_.at(work.consumer).options.agent,
                            .subject = event->id,
                            .name = is_mail(event->type) ? std::string_view("a message")
                                                         : std::string_view(event->type),
                            .reason = reason},
                           turn.now);
}

std::string GroupDeliveries::trace_of_sets(std::uint32_t slot, const SlotSets& sets) {
    if (!context_.causes.is_on() || sets.values.empty()) return {};
    auto& noted = context_.hooks.set_causes;
    while (noted.size() > set_causes_max) noted.erase(noted.begin());
    Cause handler;
    std::size_t handlers = 0;
    for (const Settled& settled : partitions_[slot].committing) {
        if (settled.sets.empty()) continue;
        handler = settled.handler;
        ++handlers;
        for (const auto& [key, value] : settled.sets) {
            noted[CommittedSet::of(sets.time_ms, sets.commit, key, value)] = handler;
        }
    }
    return handlers == 1 ? carried_trace({}, handler) : std::string();
}

void GroupDeliveries::record_results(const Work& work, const Settled& settled, const Turn& turn) {
    if (!context_.causes.is_on() || settled.outputs.empty()) return;
    const GroupOutput& output = settled.outputs.back();
    if (output.type.starts_with(receipt_types)) return;
    const Value contents = detail::unpacked(output.contents);
    const auto* id = contents["id"].as<std::string>();
    if (id == nullptr) return;
    const bool is_reply = is_mail(output.type);
    CloudEvent reply;
    if (is_reply) reply.type = output.type;
    context_.causes.record({.kind = is_reply ? StepKind::send : StepKind::publish,
                            .id = step_of_output(work.step).step,
                            .cause = work.step,
                            .agent = output.agent,
                            .subject = *id,
                            .name = is_reply ? mail_of(reply).to : output.type},
                           turn.now);
}

Settled GroupDeliveries::settled_by(const Work& work, const WorkReport& report,
                                    WallTime now) const {
    const GroupOptions& options = consumers_.at(work.consumer).options;
    const HandledEvents handled{group_, partitions_[work.slot].record.reset, work.events,
                                step_of_output(work.step)};
    Settled settled{.keys = work.keys, .handler = work.step};
    if (is_mail(options.type)) {
        settled.outputs =
            mail_outputs({report.end, report.output, report.reason}, handled, options, now);
    } else if (report.output && !options.out.empty()) {
        settled.outputs.push_back(output_of(*report.output, handled, options, now));
    }
    if (const auto* sets = report.set.as<Value::Map>();
        sets != nullptr && report.end == WorkEnd::done) {
        for (const auto& [key, value] : *sets) settled.sets.push_back({key, value_bytes(value)});
    }
    return settled;
}

}  // namespace starling::node
