#include "node/services/groups/delivery/group_deliveries.hpp"

#include "base/mutant.hpp"
#include "node/calls/state.hpp"
#include "node/kit/latency.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/groups/delivery/group_retries.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/group_outputs.hpp"
#include "node/services/groups/records/group_sets.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <iterator>

namespace starling::node {
namespace {

constexpr Duration contract_awaited = std::chrono::seconds{1};  // its replica is on its way here
constexpr Duration idle_awaited = std::chrono::seconds{5};      // then a suspect runs beside others

// Why the output or the keys of a report cannot be committed.
std::optional<Error> fault_in_result(const WorkReport& report, const GroupOptions& options,
                                     const GroupContext& context, Effects& out) {
    std::optional<Error> fault;
    if (report.end != WorkEnd::done) return fault;
    if (!report.set.is_null()) {
        fault = context.rules.foreign_agent(options.agent, context.self);
        if (!fault)
            fault = fault_in_sets(report.set, options.agent, context.rules, context.store, out);
    }
    if (!fault && report.output && !options.out.empty()) {
        fault = context.rules.fault_in(Governed::events, options.out, *report.output);
    }
    if (fault) fault->changed = Changed::yes;  // the delivery is rejected
    return fault;
}

}  // namespace

// ------------------------------------------------------------------------------------- the start

bool GroupDeliveries::is_stopping(const GroupConsumer& consumer) const {
    return consumer.is_draining || context_.is_draining;
}

void GroupDeliveries::give(std::uint32_t slot, GroupConsumer& consumer, const Turn& turn) {
    const GroupOptions& options = consumer.options;
    const std::size_t most = options.slots + consumer.prefetch.deliveries();
    if (consumer.works >= most || is_stopping(consumer)) return;
    GroupPartition& partition = partitions_[slot];
    SlotQueue& queue = partition.queue;
    if (queue.empty()) return;
    const std::size_t uncommitted = partition.totals.bytes;
    // A slot with large outputs must not run far ahead of its commits.
    while (consumer.works < most && consumer.suspects == 0 && uncommitted < group_output_bytes) {
        Work work{CallId{consumer.member.call}, slot,
                  queue.take(options.batch, partition.record.checkpoint, turn.now.boot_time,
                             consumer.stopping)};
        if (work.keys.empty()) return;
        partition.skip_twins(work.keys, turn.now.boot_time);
        if (work.keys.empty()) continue;
        if (consumer.works >= options.slots && !may_prefetch(work)) {
            put_back(work, {});
            return consumer.prefetch.stop();
        }
        work.attempt += partition.record.deaths;
        bool is_dead = false;
        for (const QueueKey& key : work.keys) {
            work.subjects.push_back(queue.find(key)->subject);
            const auto tries = queue.tries().find(key.place);
            if (tries == queue.tries().end()) continue;
            // A reader has one message at a time, so each of its crashes is that message's failure.
            if (partition.is_mailbox && tries->second.crashes > 0) {
                tries->second.failures += std::exchange(tries->second.crashes, 0U);
                queue.set_failure(key, "its reader died while it handled the message");
                partition.has_news = true;
            }
            work.attempt = std::max(work.attempt, tries->second.attempts + 1);
            work.failures = std::max(work.failures, tries->second.failures);
            work.is_suspect = options.max_attempts > 0 && is_suspect(tries->second);
            is_dead = work.is_suspect && is_poison(tries->second);
        }
        if (is_dead) {
            dead_letter(slot, work.keys, "three consumers that were handling it died", turn);
            continue;
        }
        ++consumer.works;
        if (work.is_suspect) ++consumer.suspects;
        const auto added = works_.emplace(++context_.last_work, std::move(work)).first;
        if (added->second.is_suspect && consumer.works > 1)
            added->second.until = time_after(idle_awaited, turn);
        else if (take_kept(added->second, turn))
            on_read(added, turn);
        else
            begin(added->first, added->second, turn);
    }
}

// I8
bool GroupDeliveries::may_prefetch(const Work& work) const {
    GroupPartition& partition = partitions_[work.slot];
    const auto has_tries = [&](const QueueKey& key) {
        return partition.queue.tries().contains(key.place);
    };
    return partition.record.deaths == 0 && std::ranges::none_of(work.keys, has_tries);
}

// Returns whether all events of an ordinary delivery were in memory. An event that the log may have
// deleted is read, because the group's losses count it.
bool GroupDeliveries::take_kept(Work& work, const Turn& turn) {
    GroupPartition& partition = partitions_[work.slot];
    const bool is_ordinary = !work.is_suspect && partition.record.deaths == 0 && source_.is_quiet();
    for (const QueueKey& key : work.keys) {
        const auto kept = partition.queue.take_kept(key);
        const QueuedEvent& queued = *partition.queue.find(key);
        if (!kept || !is_ordinary || queued.number < context_.store.events().first()) continue;
        CloudEvent event = event_of(kept->event(), queued.number, turn.now.mesh_time());
        event.late = queued.late;
        work.events.emplace_back(std::move(event));
    }
    if (work.events.size() < work.keys.size()) work.events.clear();
    return !work.events.empty();
}

void GroupDeliveries::begin(std::uint64_t id, Work& work, const Turn& turn) {
    const GroupConsumer& consumer = consumers_.at(work.consumer);
    GroupPartition& partition = partitions_[work.slot];
    work.until = BootTime::max();
    const bool follows_death = partition.record.deaths > 0 && consumer.options.max_attempts > 0;
    if (!work.is_suspect && !follows_death) return read(id, work, turn);
    for (const QueueKey& key : work.keys) {
        EventTries& tries = partition.queue.tries_of(key);
        tries.in_flight = true;
        tries.is_alone = work.is_suspect && consumer.works == 1;
    }
    work.stage = Stage::unannounced;
    work.is_announced = partition.has_news = true;
}

void GroupDeliveries::on_commit(std::uint32_t slot) {
    for (auto& [id, work] : works_) {
        if (work.slot == slot && work.stage == Stage::unannounced) work.stage = Stage::announcing;
    }
}

void GroupDeliveries::on_committed(std::uint32_t slot, bool is_agreed) {
    for (auto& [id, work] : works_) {
        if (work.slot != slot || work.stage != Stage::announcing) continue;
        work.stage = is_agreed ? Stage::announced : Stage::unannounced;
        // Its event may have been acknowledged meanwhile, and then nothing else asks for a commit.
        if (!is_agreed) partitions_[slot].has_news = true;
    }
}

void GroupDeliveries::read(std::uint64_t id, Work& work, const Turn& turn) {
    work.stage = Stage::reading;
    work.events.resize(work.keys.size());
    work.missing = work.keys.size();
    for (std::size_t place = 0; place < work.keys.size(); ++place) {
        SlotQueue& queue = partitions_[work.slot].queue;
        const QueuedEvent* queued = queue.find(work.keys[place]);
        // If the event was acknowledged meanwhile, this number is one that the log does not have.
        const std::uint64_t number = queued == nullptr ? SlotQueue::unknown_number : queued->number;
        // After a change of the source, the event is queued again when the feed reaches it.
        if (queued != nullptr && number == SlotQueue::unknown_number)
            queue.drop(std::exchange(work.keys[place], {}));
        source_.read(work_tag(id, place), number, turn);
    }
}

void GroupDeliveries::end_reads() {
    for (auto each = works_.begin(); each != works_.end();) {
        const bool is_reading = each->second.stage == Stage::reading;
        if (is_reading) put_back(each->second, {});
        each = is_reading ? erase(each) : std::next(each);
    }
}

// The source's losses count an event that was deleted while it was queued.
void GroupDeliveries::skip_deleted(Work& work) {
    GroupPartition& partition = partitions_[work.slot];
    if (partition.is_mailbox) return;
    for (std::size_t place = work.events.size(); place-- > 0;) {
        const QueueKey key = work.keys[place];
        if (work.events[place] || partition.record.checkpoint.is_again(key.place)) continue;
        partition.queue.drop(key);
        work.keys.erase(work.keys.begin() + static_cast<std::ptrdiff_t>(place));
        work.events.erase(work.events.begin() + static_cast<std::ptrdiff_t>(place));
    }
}

void GroupDeliveries::on_event(std::uint64_t id, std::size_t place, std::optional<CloudEvent> event,
                               const Turn& turn) {
    const auto found = works_.find(id);
    if (found == works_.end() || found->second.stage != Stage::reading) return;
    Work& work = found->second;
    const QueuedEvent* queued = partitions_[work.slot].queue.find(work.keys.at(place));
    if (event && queued != nullptr) event->late = queued->late;
    work.events[place] = std::move(event);
    if (--work.missing == 0) on_read(found, turn);
}

void GroupDeliveries::on_read(Works::iterator found, const Turn& turn) {
    Work& work = found->second;
    skip_deleted(work);
    reject_broken(work, turn);
    if (admit_large_events(work, turn)) return deliver(found, turn);
    erase(found);
}

// I2. An event whose contract has not arrived yet waits.
void GroupDeliveries::reject_broken(Work& work, const Turn& turn) {
    for (std::size_t place = work.events.size(); place-- > 0;) {
        const auto& event = work.events[place];
        const auto fault = event
                               ? context_.rules.fault_in(Governed::events, event->type, event->data)
                               : std::nullopt;
        if (STARLING_MUTANT(201, !fault, true)) continue;
        const QueueKey key = work.keys[place];
        if (fault->name == "contract_missing") {
            SlotQueue& queue = partitions_[work.slot].queue;
            queue.tries_of(key).in_flight = false;
            queue.put_back(key, time_after(contract_awaited, turn));
        } else {
            dead_letter(work.slot, {key}, fault->message, turn);
        }
        work.keys.erase(work.keys.begin() + static_cast<std::ptrdiff_t>(place));
        work.events.erase(work.events.begin() + static_cast<std::ptrdiff_t>(place));
    }
}

// I5. The message ends as if its reader had rejected it.
void GroupDeliveries::give_up_message(Works::iterator found, bool has_expired, const Turn& turn) {
    const Work& work = found->second;
    GroupPartition& partition = partitions_[work.slot];
    if (const QueuedEvent* queued = partition.queue.find(work.keys.front())) {
        WorkReport report;
        report.end = WorkEnd::reject;
        report.reason = has_expired ? expiry_reason(queued->failure) : queued->failure;
        if (report.reason.empty()) report.reason = endless_chain_reason(*work.events.front());
        if (report.reason.empty()) report.reason = "it has used all of its attempts";
        partition.settle(settled_by(work, report, turn.now.mesh_time()), turn.now.boot_time);
        // Until the commit, another owner could retry it, so the sender's next message must wait.
        if (work.failures > 0) {
            partition.queue.hold_subject(work.keys.front());
            partition.has_news = true;
        }
    }
    erase(found);
}

void GroupDeliveries::deliver(Works::iterator found, const Turn& turn) {
    Work& work = found->second;
    GroupConsumer& consumer = consumers_.at(work.consumer);
    const GroupOptions& options = consumer.options;
    Ok<GroupWork> item{{context_.id_of(found->first), {}, work.attempt, work.failures}};
    GroupWork& given = item.answer;
    // The events are lent to the item, because copying them would cost more than encoding them.
    const auto take_events_back = [&] {
        auto lent = given.events.begin();
        for (auto& each : work.events) {
            if (each) *each = std::move(*lent++);
        }
    };
    for (auto& each : work.events) {
        if (each) given.events.push_back(std::move(*each));
    }
    if (given.events.empty()) {
        if (is_mail(options.type)) {  // the message moved to the end of the log, and comes again
            for (const QueueKey& key : work.keys) partitions_[work.slot].queue.drop(key);
        } else if (!work.keys.empty()) {
            dead_letter(work.slot, work.keys, "the event is no longer retained", turn);
        }
        erase(found);
        return;
    }
    if (is_mail(options.type)) {
        const CloudEvent& message = given.events.front();
        const bool has_expired =
            is_undeliverable(message.attributes, message.published_ms, turn.now.mesh_time());
        const bool is_spent = options.max_attempts > 0 && work.failures >= options.max_attempts;
        if (has_expired || is_spent || !endless_chain_reason(message).empty()) {
            take_events_back();
            return give_up_message(found, has_expired, turn);
        }
        WriteAsk receipt{{delivery_of(message, options.agent)}};
        receipt.options.agent = options.agent;
        context_.calls.ask(std::move(receipt));
    }
    record_handling(work, given, turn);
    work.stage = Stage::running;
    work.delivered = consumer.prefetch.on_sent(turn.now.boot_time);
    const Duration since_notice = turn.now.boot_time - consumer.notified;
    const bool waits = work.attempt > 1 || is_mail(options.type) ||
                       context_.health.oldest_batch >= since_notice;  // I7
    if (options.limit > Duration{}) await_release(work, turn);
    turn.out.stream(work.consumer, item, waits ? Gate::durable : Gate::open);
    take_events_back();
}

// -------------------------------------------------------------------------------------- outcomes

void GroupDeliveries::unannounce(Work& work) {
    if (!std::exchange(work.is_announced, false)) return;
    GroupPartition& partition = partitions_[work.slot];
    for (const QueueKey& key : work.keys) {
        EventTries& tries = partition.queue.tries_of(key);
        tries.in_flight = tries.is_alone = false;
    }
    partition.has_news = true;
}

void GroupDeliveries::put_back(Work& work, BootTime not_before) {
    unannounce(work);
    SlotQueue& queue = partitions_[work.slot].queue;
    for (const QueueKey& key : work.keys) {
        if (work.stage >= Stage::running) queue.tries_of(key).attempts = work.attempt;
        queue.put_back(key, not_before);
    }
}

// I4. The events are as if they had not been delivered.
void GroupDeliveries::take_back_unstarted(Work& work) {
    unannounce(work);
    for (const QueueKey& key : work.keys) partitions_[work.slot].queue.put_back(key, {});
    consumers_.at(work.consumer).prefetch.stop();
}

// `is_final`: a single event gets no further attempt.
void GroupDeliveries::fail(Work& work, const std::string& reason, bool is_final, const Turn& turn) {
    record_failure(work, reason, turn);
    unannounce(work);
    GroupPartition& partition = partitions_[work.slot];
    const GroupOptions& options = consumers_.at(work.consumer).options;
    for (const QueueKey& key : work.keys) {
        EventTries& tries = partition.queue.tries_of(key);
        tries.attempts = work.attempt;
        const auto delay = count_failure(tries, work.keys.size(), options);
        if (!delay || (is_final && work.keys.size() == 1)) {
            dead_letter(work.slot, {key}, reason, turn);
            continue;
        }
        if (partition.is_mailbox) partition.queue.set_failure(key, stored_reason(reason));
        partition.queue.put_back(key, time_after(*delay, turn));
        partition.has_news = true;
    }
}

void GroupDeliveries::dead_letter(std::uint32_t slot, std::vector<QueueKey> keys,
                                  const std::string& reason, const Turn& turn) {
    GroupPartition& partition = partitions_[slot];
    for (const QueueKey& key : keys) {
        turn.out.trace(Event::event_rejected, short_hash(view_of(group_), 0), slot,
                       std::max(partition.queue.tries_of(key).attempts, 1U));
    }
    partition.settle({.keys = std::move(keys), .rejected = stored_reason(reason)},
                     turn.now.boot_time);
}

void GroupDeliveries::report(std::uint64_t id, const GroupReportAsk& ask, CallId call,
                             const Turn& turn) {
    const WorkReport& report = ask.report;
    const auto found = works_.find(id);
    Work& work = found->second;
    if (work.stage != Stage::running) {  // I1
        if (work.stage == Stage::stopping) fail(work, "the handler timed out", false, turn);
        if (work.stage > Stage::running) erase(found);
        return turn.out.answer(call, Ok{WorkReported{false}});
    }
    GroupPartition& partition = partitions_[work.slot];
    GroupConsumer& consumer = consumers_.at(work.consumer);
    consumer.prefetch.on_report(work.delivered, consumer.works >= consumer.options.slots,
                                turn.now.boot_time);
    if (report.end != WorkEnd::released) {  // the handler did not crash
        partition.has_survived = true;
        for (const QueueKey& key : work.keys) {
            const auto tries = partition.queue.tries().find(key.place);
            if (tries != partition.queue.tries().end()) tries->second.crashes = 0;
        }
    }
    // A mailbox has no dead letters: a rejected message ends with a receipt that has the reason.
    if (report.end == WorkEnd::done || (report.end == WorkEnd::reject && partition.is_mailbox)) {
        if (acknowledge(work, report, call, turn)) erase(found);
        return;
    }
    if (report.end == WorkEnd::released && ask.is_unstarted) {
        take_back_unstarted(work);
    } else if (report.end == WorkEnd::released) {
        partition.repeated += work.keys.size();
        put_back(work, {});
    } else if (report.end == WorkEnd::retry) {
        // In a mixed batch, one blocked subject would keep the others waiting.
        for (const QueueKey& key : work.keys) partition.queue.set_apart(key);
        put_back(work, time_after(report.after, turn));
    } else {
        const std::size_t settled = partition.done.size();
        fail(work, report.reason, report.end == WorkEnd::reject, turn);
        if (partition.done.size() > settled) count_acks(work, turn.now.mesh_time());
        if (report.agreed && partition.done.size() > settled) {
            partition.await_last(call);
            erase(found);
            return;
        }
    }
    turn.out.answer(call, Ok{WorkReported{true}});
    erase(found);
}

void GroupDeliveries::count_acks(const Work& work, WallTime now) {
    if (partitions_[work.slot].is_mailbox) return;
    std::optional<std::uint64_t>& lag_us = context_.decisions.activity().current().lag_us;
    for (const QueueKey& key : work.keys) {
        const QueuedEvent* event = partitions_[work.slot].queue.find(key);
        const Duration age = age_of(event == nullptr ? key.time : event->published, now);
        count_latency(acks_, age);
        const auto age_us = static_cast<std::uint64_t>(age / std::chrono::microseconds{1});
        lag_us = std::max(lag_us.value_or(0), age_us);
    }
}

// Returns whether the delivery has ended.
bool GroupDeliveries::acknowledge(Work& work, const WorkReport& report, CallId call,
                                  const Turn& turn) {
    const GroupOptions& options = consumers_.at(work.consumer).options;
    if (const auto fault = fault_in_result(report, options, context_, turn.out)) {
        fail(work, fault->message + " (" + fault->name + ')', true, turn);
        turn.out.answer(call, Failed{*fault});
        return true;
    }
    Settled settled = settled_by(work, report, turn.now.mesh_time());
    if (settled.bytes() > group_output_bytes) {
        const std::string message = "the output and the keys of the report take " +
                                    std::to_string(settled.bytes()) + " bytes, at most 32 KiB fit";
        turn.out.answer(call, Failed{Error{ErrorCode::invalid, "value_too_long", message,
                                           "store large data elsewhere and emit a reference to it",
                                           Changed::no}});
        return false;
    }
    count_acks(work, turn.now.mesh_time());
    if (report.end == WorkEnd::reject) record_failure(work, report.reason, turn);
    record_results(work, settled, turn);
    if (report.output && options.out.empty() && !is_mail(options.type)) {
        // Released clients send whatever a handler returns, and do not report a second time.
        turn.out.answer(
            call, Failed{Error{ErrorCode::invalid, "group_malformed",
                               "the events are acknowledged, but their output was not "
                               "published: the consumer of " +
                                   group_ + " has no out",
                               "name an event type with out, or report no output", Changed::yes}});
    } else if (report.agreed) {
        settled.awaited_by = call;
    } else {
        turn.out.answer(call, Ok{WorkReported{true}}, Gate::open);  // it promises no commit
    }
    partitions_[work.slot].settle(std::move(settled), turn.now.boot_time);
    return true;
}

}  // namespace starling::node
