#include "auction/messages/messages.hpp"

#include "auction/messages/encoding.hpp"
#include "auction/results/piece_list.hpp"
#include "auction/task/rank.hpp"
#include "auction/task/retry.hpp"
#include "base/limits.hpp"

namespace starling::auction {
namespace {

// A length of time that a peer named: never negative, never absurd.
Duration take_duration(Reader& in) {
    const Duration duration = in.duration();
    if (duration < Duration{0} || duration > limits::task_duration_max) in.fail();
    return duration;
}

}  // namespace

void RecordTask::encode(Writer& out) const {
    out.list(6);
    record.encode(out);
    epoch.encode(out);
    out.boolean(fresh);
    out.duration(deadline_left);
    put_optional(out, known);
    put_list(out, attempts);
}

bool RecordTask::decode(Reader& in, RecordTask& message) {
    take(in, message.record);
    take(in, message.epoch);
    message.fresh = in.boolean();
    message.deadline_left = take_duration(in);
    take_optional(in, message.known);
    take_list(in, message.attempts, limits::attempts_kept);
    return in.ok();
}

void GrantAnswer::encode(Writer& out) const {
    const bool more = electorate != 0 || head != nullptr;
    out.list(8U + (more ? 1U : 0U) + (head != nullptr ? 1U : 0U));
    out.id(task);
    epoch.encode(out);
    put_enum(out, verdict);
    highest.encode(out);
    put_optional(out, held);
    out.boolean(accepted);
    put_optional(out, record);
    put_list(out, attempts);
    if (more) out.uint(electorate);
    if (head != nullptr) head->encode(out);
}

bool GrantAnswer::decode(Reader& in, GrantAnswer& message) {
    message.task = in.id<TaskId>();
    take(in, message.epoch);
    message.verdict = take_enum<GrantVerdict>(in, 7);
    take(in, message.highest);
    take_optional(in, message.held);
    message.accepted = in.boolean();
    take_optional(in, message.record);
    take_list(in, message.attempts, limits::attempts_kept);
    if (in.remaining() > 0) message.electorate = in.uint();
    if (in.remaining() > 0) message.head = take_head(in);
    return in.ok();
}

void StoreResult::encode(Writer& out) const {
    out.list(5);
    out.id(task);
    home.encode(out);
    held.encode(out);
    out.boolean(accepted);
    put_list(out, attempts);
}

bool StoreResult::decode(Reader& in, StoreResult& message) {
    message.task = in.id<TaskId>();
    take(in, message.home);
    take(in, message.held);
    message.accepted = in.boolean();
    take_list(in, message.attempts, limits::attempts_kept);
    return in.ok();
}

void StoredResult::encode(Writer& out) const {
    const bool more = electorate != 0 || is_awaited;
    out.list(5U + (more ? 1U : 0U) + (is_awaited ? 1U : 0U));
    out.id(task);
    epoch.encode(out);
    put_enum(out, verdict);
    highest.encode(out);
    put_optional(out, accepted);
    if (more) out.uint(electorate);
    if (is_awaited) out.boolean(true);
}

bool StoredResult::decode(Reader& in, StoredResult& message) {
    message.task = in.id<TaskId>();
    take(in, message.epoch);
    message.verdict = take_enum<StoreVerdict>(in, 5);
    take(in, message.highest);
    take_optional(in, message.accepted);
    if (in.remaining() > 0) message.electorate = in.uint();
    if (in.remaining() > 0) message.is_awaited = in.boolean();
    return in.ok();
}

void Cfp::encode(Writer& out) const {
    out.list(priority ? 7 : 6);
    out.id(task);
    epoch.encode(out);
    out.text(skill);
    out.duration(estimate);
    out.duration(reply_within);
    out.duration(deadline_left);
    if (priority) out.uint(*priority);
}

bool Cfp::decode(Reader& in, Cfp& message) {
    message.task = in.id<TaskId>();
    take(in, message.epoch);
    message.skill = take_text(in, limits::name_bytes);
    message.estimate = take_duration(in);
    message.reply_within = take_duration(in);
    message.deadline_left = take_duration(in);
    if (in.remaining() > 0) message.priority = static_cast<std::uint8_t>(in.uint(priority_max));
    return in.ok();
}

void FreeWorkers::encode(Writer& out) const {
    out.list(2);
    out.uint(sequence);
    out.uint(count);
}

bool FreeWorkers::decode(Reader& in, FreeWorkers& free) {
    free.sequence = in.uint();
    free.count = static_cast<std::uint32_t>(in.uint(limits::workers));
    return in.ok();
}

void Propose::encode(Writer& out) const {
    out.list(6);
    out.id(task);
    epoch.encode(out);
    out.ordinal(boot);
    out.uint(cost);
    put_enum(out, standing);
    free.encode(out);
}

bool Propose::decode(Reader& in, Propose& message) {
    message.task = in.id<TaskId>();
    take(in, message.epoch);
    message.boot = in.ordinal<Boot>();
    message.cost = in.uint();
    message.standing = take_enum<Standing>(in, 3);
    take(in, message.free);
    return in.ok();
}

void AcceptProposal::encode(Writer& out) const {
    const bool is_suspect = alone_for > Duration{0};
    const bool has_head = head != nullptr || is_suspect;
    const bool has_choice = chosen || has_head;
    const bool more = deadline_left != Duration{0} || run > 0 || has_choice;
    out.list((more ? 7U : 5U) + (has_choice ? 1U : 0U) + (has_head ? 1U : 0U) +
             (is_suspect ? 1U : 0U));
    record.encode(out);
    epoch.encode(out);
    out.ordinal(boot);
    out.duration(lease);
    out.id(bid);
    if (!more) return;
    out.duration(deadline_left);
    out.uint(run);
    if (has_choice) put_optional(out, chosen);
    if (has_head) put_head(out, head);
    if (is_suspect) out.duration(alone_for);
}

bool AcceptProposal::decode(Reader& in, AcceptProposal& message) {
    take(in, message.record);
    take(in, message.epoch);
    message.boot = in.ordinal<Boot>();
    message.lease = take_duration(in);
    message.bid = in.id<TaskId>();
    if (in.remaining() > 0) {
        message.deadline_left = take_duration(in);
        message.run = static_cast<std::uint32_t>(in.uint(limits::task_rounds));
    }
    if (in.remaining() > 0) take_optional(in, message.chosen);
    if (in.remaining() > 0) message.head = take_head(in);
    if (in.remaining() > 0) message.alone_for = take_duration(in);
    return in.ok();
}

void Failure::encode(Writer& out) const {
    const bool has_retries = retries != Retries{} || outage_for != Duration{0};
    const bool is_named = worker != WorkerName{} || has_retries;
    out.list((retry_after || is_named ? 7U : 6U) + (is_named ? 1U : 0U) + (has_retries ? 2U : 0U));
    out.id(task);
    epoch.encode(out);
    put_enum(out, reason);
    out.boolean(retryable);
    out.text(text);
    free.encode(out);
    if (retry_after) out.duration(*retry_after);
    if (!is_named) return;
    if (!retry_after) out.nil();
    worker.encode(out);
    if (!has_retries) return;
    retries.encode(out);
    out.duration(outage_for);
}

bool Failure::decode(Reader& in, Failure& message) {
    message.task = in.id<TaskId>();
    take(in, message.epoch);
    message.reason = take_enum<FailureReason>(in, 8);
    message.retryable = in.boolean();
    message.text = take_text(in, limits::name_bytes);
    take(in, message.free);
    if (in.remaining() > 1 && in.shape() == Shape::nil) {
        in.nil();
    } else if (in.remaining() > 0) {
        message.retry_after = take_duration(in);
    }
    if (in.remaining() > 0) take(in, message.worker);
    if (in.remaining() > 0) {
        read_field(in, message.retries);
        message.outage_for = take_duration(in);
        if (fault_in(message.retries)) in.fail();
    }
    return in.ok();
}

void Inform::encode(Writer& out) const {
    const unsigned omitted = is_plain ? 0U : 1U + (worker.empty() ? 1U : 0U);
    write_all_but(omitted, out, task, epoch, result, free, worker, is_plain);
}

bool Inform::decode(Reader& in, Inform& message) {
    message.task = in.id<TaskId>();
    take(in, message.epoch);
    message.result = take_bytes(in, limits::result_bytes);
    if (is_piece_list(message.result) && !PieceList::from(message.result)) in.fail();
    take(in, message.free);
    if (in.remaining() > 0) message.worker = take_text(in, limits::name_bytes);
    if (in.remaining() > 0) message.is_plain = in.boolean();
    return in.ok();
}

void Informed::encode(Writer& out) const {
    out.list(4);
    out.id(task);
    epoch.encode(out);
    put_enum(out, verdict);
    out.id(runner);
}

bool Informed::decode(Reader& in, Informed& message) {
    message.task = in.id<TaskId>();
    take(in, message.epoch);
    message.verdict = take_enum<InformVerdict>(in, 6);
    message.runner = in.id<NodeId>();
    return in.ok();
}

void Renew::encode(Writer& out) const {
    const bool more = is_stuck || !waits.empty() || is_plain;
    out.list((more ? 6U : 4U) + (is_plain ? 1U : 0U));
    out.id(task);
    epoch.encode(out);
    out.uint(permille);
    out.text(note);
    if (!more) return;
    out.boolean(is_stuck);
    put_list(out, waits);
    if (is_plain) out.boolean(is_plain);
}

bool Renew::decode(Reader& in, Renew& message) {
    message.task = in.id<TaskId>();
    take(in, message.epoch);
    message.permille = static_cast<std::uint32_t>(in.uint(1000));
    message.note = take_text(in, limits::name_bytes);
    if (in.remaining() == 0) return in.ok();
    message.is_stuck = in.boolean();
    std::vector<Wait> waits;
    take_list(in, waits, limits::waits_shown);
    add_shown(message.waits, waits);
    if (in.remaining() > 0) message.is_plain = in.boolean();
    return in.ok();
}

void Progress::encode(Writer& out) const {
    out.list(queue_version == 0 ? 1U : 3U);
    put_list(out, duties);
    if (queue_version == 0) return;
    out.uint(queue_version);
    put_enum(out, queue_note);
}

bool Progress::decode(Reader& in, Progress& message) {
    take_list(in, message.duties, limits::list_entries);
    if (in.remaining() == 0) return in.ok();
    message.queue_version = in.uint();
    read_bounded_fields(in, up_to(message.queue_note, DutyNote::outdated));
    return in.ok();
}

void Query::encode(Writer& out) const {
    const unsigned older = wants_head ? 3U : seeks_handlers ? 2U : watches ? 1U : 0U;
    const unsigned flags = wants_spending ? 4U : older;
    out.list(5 + flags);
    out.uint(request);
    if (task) {
        out.id(*task);
    } else {
        out.nil();
    }
    out.id(after);
    put_enum(out, filter);
    out.uint(limit);
    if (flags >= 1) out.boolean(watches);
    if (flags >= 2) out.boolean(seeks_handlers);
    if (flags >= 3) out.boolean(wants_head);
    if (flags >= 4) out.boolean(wants_spending);
}

bool Query::decode(Reader& in, Query& message) {
    message.request = in.uint();
    if (in.shape() == Shape::nil) {
        in.nil();
        message.task.reset();
    } else {
        message.task = in.id<TaskId>();
    }
    message.after = in.id<TaskId>();
    message.filter = take_enum<ListFilter>(in, 3);
    message.limit = static_cast<std::uint32_t>(in.uint(limits::list_entries));
    if (in.remaining() > 0) message.watches = in.boolean();
    if (in.remaining() > 0) message.seeks_handlers = in.boolean();
    if (in.remaining() > 0) message.wants_head = in.boolean();
    if (in.remaining() > 0) message.wants_spending = in.boolean();
    return in.ok();
}

void QueryAnswer::encode(Writer& out) const {
    const unsigned later = !subtasks.empty() ? 3U : head != nullptr ? 2U : has_handlers ? 1U : 0U;
    out.list(4 + later);
    out.uint(request);
    put_list(out, views);
    out.boolean(more);
    put_optional(out, record);
    if (later >= 1) out.boolean(has_handlers);
    if (later >= 2) put_head(out, head);
    if (later >= 3) write_field(out, subtasks);
}

bool QueryAnswer::decode(Reader& in, QueryAnswer& message) {
    message.request = in.uint();
    take_list(in, message.views, limits::list_entries);
    message.more = in.boolean();
    take_optional(in, message.record);
    if (in.remaining() > 0) message.has_handlers = in.boolean();
    if (in.remaining() > 0) message.head = take_head(in);
    if (in.remaining() == 0) return in.ok();
    for (Reader ids = in.list(limits::task_steps); ids.remaining() > 0;)
        message.subtasks.push_back(ids.id<TaskId>());
    return in.ok();
}

}  // namespace starling::auction
