// Consumer groups: consumers that share the events of a type, so that each event is handled once.
//
//   event ──subject──> one consumer ──handler──> output ──a quorum commits──> published
//                          ├─ fails or times out ──> retried with backoff, then dead-lettered
//                          └─ dies ──> redelivered to another consumer
//
// Handlers run at least once. Their output is published exactly once, because it is committed
// together with the group's checkpoint. Events of one subject are handled in order.
// Values, not thread safe; const ones are.
#pragma once

#include <starling/event.hpp>
#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

struct GroupOptions {
    std::string group{};  // its name: 1 to 200 bytes without slashes
    std::string type{};   // an event type, or a pattern such as log.*
    std::string agent{};  // the consuming agent
    std::string out{};    // the type of the events that handlers emit; `type` must not match it

    std::uint32_t batch = 1;  // events in one delivery, at most 256
    std::uint32_t slots = 4;  // concurrency: deliveries in flight, at most 256

    // A new group begins with events published at this time or later: milliseconds since 1970.
    // Without it, the group begins with the next event.
    std::optional<std::uint64_t> since_ms{};

    // The timeout of a handler; zero: none. A timeout is a failed attempt.
    std::chrono::nanoseconds limit{};

    // An event is dead-lettered after this many failed attempts; zero: never.
    std::uint32_t max_attempts = 8;

    // The delay after the first failed attempt. It doubles with each further one, up to a minute.
    std::chrono::nanoseconds backoff = std::chrono::milliseconds(200);

    // If false, events without a subject are spread over all consumers, in no order. All consumers
    // of a group must agree on this.
    bool ordered = true;

    // With a grace period, the consumer promises to report every delivery, even a stopped one, once
    // its handler has ended. Until then it gets no event of those subjects, and the delivery uses
    // one of its slots. If the report has not come this long after the stop, the events move to
    // another consumer. Zero: the node forgets a delivery as soon as it is stopped.
    std::chrono::nanoseconds grace{};
};

// A delivery of events to a handler, or a notice if `id` is empty.
struct GroupWork {
    std::string id{};  // for WorkReport
    std::vector<CloudEvent> events{};
    std::uint32_t attempt = 1;   // above 1: a redelivery, so the events may have had an effect
    std::uint32_t failures = 0;  // earlier attempts that count against max_attempts

    // In the first notice, which says that the consumer has joined: its id, for drain_consumer.
    std::string consumer{};

    // In later notices: the id of a delivery whose handler must stop. Its report is not accepted.
    std::string stop{};
    bool timed_out = false;  // otherwise its partition moved, or the group was reset

    std::string traceparent{};  // the cause of the handler's calls (trace.hpp)
};

// A batch of several events that is rejected, fails or times out is split and redelivered, so that
// only the event that causes the failure is blamed. A batch that is retried is split by subject.
enum class WorkEnd : std::uint8_t {
    done,
    retry,     // redeliver later; this costs no attempt, and other subjects go on
    reject,    // dead-letter the event
    failed,    // a failed attempt: the node applies max_attempts and backoff
    released,  // a clean stop: redeliver at once; this costs no attempt
};

struct WorkReport {
    std::string id{};
    WorkEnd end{};
    std::optional<Value> output{};     // done: the data of one event to emit; needs `out`
    std::string reason{};              // reject and failed: 128 bytes of it are stored
    std::chrono::nanoseconds after{};  // retry: the delay
    bool agreed = false;               // respond only when a quorum has committed the report

    // done: a map of shared keys to values, which are committed together with the output and the
    // checkpoint. At most 128 keys, with the output 32 KiB. The next event of the subject waits
    // until they can be read. A key that the policy refuses dead-letters the event.
    Value set{};

    std::string group{};  // optional: a delivery of another group is the error group_differs
};

struct STARLING_EXPORT WorkReported {
    bool counts = false;  // false: the delivery was stopped, and its events are redelivered
};

struct GroupInfo {
    std::string group;
    std::string type;
    std::uint64_t lag = 0;                           // unacknowledged events, as this node knows
    std::optional<std::chrono::nanoseconds> oldest;  // the age of the oldest of them
    std::uint32_t members = 0;
    std::uint64_t repeated = 0;  // events that may have been handled twice
    std::uint64_t dead = 0;      // dead letters
    std::uint64_t dropped = 0;   // dead letters that were lost to retention or to a limit
    bool alarm = false;          // an event has waited for longer than `max_lag` of the policy
    bool ordered = true;
    std::uint64_t lost = 0;  // events that were deleted before the group handled them
};

// A dead letter of a group.
struct RejectedEvent {
    std::string group;
    std::string reason;
    CloudEvent event;
};

struct STARLING_EXPORT RejectedPage {
    std::vector<RejectedEvent> events;  // in the order in which they came to this node
    std::string last;                   // ask again with it as `after`
    bool more = false;
};

struct STARLING_EXPORT GroupList {
    std::vector<GroupInfo> groups;  // by name
};

// Which groups are to have acknowledged an event.
struct SeenQuery {
    std::vector<std::string> groups;
    Publication event;    // as it was published
    std::string version;  // of it: Published::version
    std::chrono::nanoseconds within = std::chrono::seconds(1);
};

struct STARLING_EXPORT GroupsUnseen {
    std::vector<std::string> groups;  // that had not acknowledged it in time
};

struct STARLING_EXPORT GroupChanged {
    std::uint32_t events = 0;  // that were requeued, dropped or acknowledged
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(WorkEnd end);

// Inside a handler of Node::on: whether its delivery has timed out or was reassigned. The handler
// should return then; its report is not accepted. False anywhere else.
[[nodiscard]] STARLING_EXPORT bool is_delivery_stopped();

namespace calls {

// Joins a group until the stream ends. Ending it with deliveries in flight counts as a crash,
// unless drain_consumer came first. Errors: group_malformed, group_differs.
[[nodiscard]] STARLING_EXPORT Stream<GroupWork> serve_group(const GroupOptions& options);

// Reports the outcome of a delivery. After an error with Changed::no it is still in flight.
[[nodiscard]] STARLING_EXPORT Request<WorkReported> report(const WorkReport& report);

// Begins a clean stop of GroupWork::consumer: it gets no new deliveries, its reports are still
// accepted, and the end of its stream costs no attempt. An unknown consumer has stopped already.
// If `group` is given, a consumer of another group is the error group_differs.
[[nodiscard]] STARLING_EXPORT Request<GroupChanged> drain_consumer(const std::string& consumer,
                                                                   const std::string& group = {});

[[nodiscard]] STARLING_EXPORT Request<GroupList> groups();

// Replays the events published since then, including dead letters. Older dead letters remain.
// Error: group_missing.
[[nodiscard]] STARLING_EXPORT Request<GroupChanged> reset_group(const std::string& group,
                                                                std::uint64_t since_ms);

// Deletes a group with its checkpoint and dead letters, so that it no longer extends the retention
// of events. Errors: group_missing, group_in_use.
[[nodiscard]] STARLING_EXPORT Request<GroupChanged> remove_group(const std::string& group);

// Lists the dead letters of all groups, after RejectedPage::last.
[[nodiscard]] STARLING_EXPORT Request<RejectedPage> dead_events(const std::string& after = {});

// Redelivers all dead letters of a group, each with all its attempts. Error: group_missing.
[[nodiscard]] STARLING_EXPORT Request<GroupChanged> requeue_events(const std::string& group);

// These redeliver or discard one dead letter. `place` is its CloudEvent::place on this node.
// Errors: group_missing, event_gone.
[[nodiscard]] STARLING_EXPORT Request<GroupChanged> requeue_event(const std::string& group,
                                                                  const std::string& place);
[[nodiscard]] STARLING_EXPORT Request<GroupChanged> drop_dead_event(const std::string& group,
                                                                    const std::string& place);

// Acknowledges the event at offset `place` for a group, even if a consumer is processing it. A
// missing group is created for `type`. Errors: event_gone, no_quorum.
[[nodiscard]] STARLING_EXPORT Request<GroupChanged> finish_event(const std::string& group,
                                                                 const std::string& type,
                                                                 const std::string& place);

}  // namespace calls
}  // namespace starling
