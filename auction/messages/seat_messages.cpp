#include "auction/messages/seat_messages.hpp"

#include "auction/messages/encoding.hpp"
#include "base/hash.hpp"
#include "base/limits.hpp"

namespace starling::auction {

Tombstone Tombstone::of(const Record& record) {
    const std::uint64_t offer =
        Hasher("starling/v1/offer").add(record.announcer.view()).add(record.offered_ms).finish64();
    return {record.id, offer, record.home.life};
}

void TaskCopy::encode(Writer& out) const {
    const std::uint32_t without_age = head == nullptr ? 7 : 8;
    out.list(age_ms ? 9 : without_age);
    record.encode(out);
    highest.encode(out);
    put_optional(out, held);
    out.boolean(accepted);
    put_list(out, attempts);
    out.uint(finished_ms);
    out.duration(deadline_left);
    if (head != nullptr) head->encode(out);
    if (!age_ms) return;
    if (head == nullptr) out.nil();
    out.uint(*age_ms);
}

bool TaskCopy::decode(Reader& in, TaskCopy& copy) {
    take(in, copy.record);
    take(in, copy.highest);
    take_optional(in, copy.held);
    copy.accepted = in.boolean();
    take_list(in, copy.attempts, limits::attempts_kept);
    copy.finished_ms = in.uint();
    copy.deadline_left = in.duration();
    if (in.remaining() > 1 && in.shape() == Shape::nil) {
        in.nil();
    } else if (in.remaining() > 0) {
        copy.head = take_head(in);
    }
    if (in.remaining() > 0) copy.age_ms = in.uint(task_age_max_ms);
    const bool is_in_range =
        copy.deadline_left >= Duration{0} && copy.deadline_left <= limits::task_duration_max;
    if (!is_in_range || copy.record.spec.key.empty() || (copy.accepted && !copy.held)) in.fail();
    return in.ok();
}

void TasksGiven::encode(Writer& out) const {
    out.list(through ? 5 : 4);
    wanted.encode(out);
    put_list(out, tasks);
    put_list(out, large);
    put_list(out, ended);
    if (through) out.id(*through);
}

bool TasksGiven::decode(Reader& in, TasksGiven& message) {
    take(in, message.wanted);
    take_list(in, message.tasks, tasks_per_page);
    take_list(in, message.large, tasks_per_page);
    take_list(in, message.ended, tasks_per_page);
    if (in.remaining() > 0) message.through = in.id<TaskId>();
    if (message.through && *message.through <= message.wanted.task) in.fail();
    return in.ok();
}

}  // namespace starling::auction
