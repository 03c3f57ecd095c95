// GroupShare: what its programs have in hand, and what they say of it.
#include "base/mutant.hpp"
#include "node/calls/groups.hpp"
#include "node/kit/latency.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/groups/group_output.hpp"
#include "node/services/groups/group_sets.hpp"
#include "node/services/groups/group_share.hpp"
#include "node/services/groups/mail.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t why_bytes = 128;
constexpr Duration contract_awaited = std::chrono::seconds{1};  // its copy is on its way here
constexpr Duration gathers_for = std::chrono::milliseconds{250};
constexpr std::size_t backlog_min = 64;  // events that wait in a slot

// Whole characters of a reason.
std::string why_of(std::string_view reason) {
    std::size_t size = std::min(reason.size(), why_bytes);
    const auto is_inside = [&] {
        return size < reason.size() && (static_cast<unsigned char>(reason[size]) & 0xC0U) == 0x80U;
    };
    while (size > 0 && is_inside()) --size;
    return std::string(reason.substr(0, size));
}

}  // namespace

std::size_t GroupShare::Done::bytes() const {
    constexpr std::size_t around = 24;  // lengths and times
    std::size_t bytes = 0;
    for (const GroupOutput& each : outputs) {
        bytes += around + each.type.size() + each.contents.size() + each.agent.size() +
                 each.trace.size();
    }
    for (const GroupSet& each : sets) bytes += around + each.key.size() + each.value.size();
    return bytes;
}

void GroupShare::forget_works(std::uint32_t slot) {
    std::erase_if(works_, [&](const auto& each) {
        const Work& work = each.second;
        if (work.slot != slot) return false;
        for (const QueueKey& number : work.keys) slots_[slot].queue.put_back(number, {});
        if (const auto program = programs_.find(work.program); program != programs_.end()) {
            --program->second.works;
        }
        return true;
    });
}

bool GroupShare::is_busy() const {
    return !works_.empty() || std::ranges::any_of(slots_, [](const Slot& slot) {
        return !slot.done.empty() || !slot.committing.empty();
    });
}

// I6.  Not while somebody waits for the commit: a reporter, a subject, the sender of a message.
bool GroupShare::is_gathering(const Slot& slot, BootTime now) const {
    if (slot.done.empty() || now >= slot.gathers || slot.record.deaths > 0) return false;
    if (around_.is_draining || is_mail(record_->type)) return false;
    std::size_t events = 0;
    std::size_t bytes = 0;
    for (const Done& done : slot.done) {
        if (done.awaited_by || !done.sets.empty()) return false;
        events += done.keys.size();
        bytes += done.bytes();
    }
    return slot.queue.size() >= events + backlog_min && events < SlotQueue::window / 2 &&
           bytes < output_bytes / 2;
}

void GroupShare::expire_works(BootTime now) {
    std::erase_if(works_, [&](const auto& each) {
        const Work& work = each.second;
        if (now < work.until) return false;
        Slot& slot = slots_[work.slot];
        for (const QueueKey& number : work.keys) slot.queue.put_back(number, now);
        slot.repeated += work.keys.size();
        if (const auto program = programs_.find(work.program); program != programs_.end()) {
            --program->second.works;
        }
        return true;
    });
}

// After some deaths events come one by one; that at which another owner dies is not tried again.
// A message waits for its agent, whatever becomes of those who read it.
void GroupShare::reject_poison(Slot& slot, BootTime now) {
    if (slot.record.deaths <= deaths_tolerated || !slot.done.empty()) return;
    if (is_mail(record_->type)) return;
    if (slot.queue.in_hand() > 0) return;
    const auto taken = slot.queue.take(1, slot.record.checkpoint.done.size(), now);
    if (taken.empty()) return;
    slot.queue.mark(taken.front(), QueuedEvent::State::reported);
    slot.done.push_back({.keys = taken, .rejected = "the programs that handled it died"});
}

void GroupShare::give(std::uint32_t number, CallId call, Program& program, std::uint64_t& last_work,
                      const Turn& turn) {
    Slot& slot = slots_[number];
    const bool one_by_one = slot.record.deaths >= deaths_tolerated;
    std::size_t waiting = 0;  // bytes of outputs: a slot that gives out much is not ahead for long
    for (const Done& done : slot.done) waiting += done.bytes();
    while (program.works < program.options.slots && waiting < output_bytes) {
        if (one_by_one && (slot.queue.in_hand() > 0 || !slot.done.empty())) return;
        auto keys = slot.queue.take(one_by_one ? 1 : program.options.batch,
                                    slot.record.checkpoint.done.size(), turn.now.boot_time);
        if (keys.empty()) return;
        const std::uint64_t id = ++last_work;
        Work work{call, number, std::move(keys), {}, 0};
        work.events.resize(work.keys.size());
        work.missing = work.keys.size();
        for (const QueueKey& event : work.keys) {
            work.attempt = std::max(work.attempt, slot.queue.find(event)->attempts + 1);
        }
        if (slot.record.deaths > 0) work.attempt += slot.record.deaths;
        for (std::size_t place = 0; place < work.keys.size(); ++place) {
            const Bytes key = crdt::key_of(slot.queue.find(work.keys[place])->number);
            turn.out.fetch(work_tag(id, place), Table::events, key, key);
        }
        works_.emplace(id, std::move(work));
        ++program.works;
    }
}

// I3.  What it cannot judge yet waits.
void GroupShare::reject_broken(Work& work, BootTime now) {
    Slot& slot = slots_[work.slot];
    for (std::size_t place = work.events.size(); place-- > 0;) {
        const auto& event = work.events[place];
        const auto fault = event
                               ? around_.rules.fault_in(Governed::events, event->type, event->data)
                               : std::nullopt;
        if (STARLING_MUTANT(201, !fault, true)) continue;
        const QueueKey key = work.keys[place];
        if (fault->name == "contract_missing") {
            slot.queue.put_back(key, now + contract_awaited);
        } else {
            slot.queue.mark(key, QueuedEvent::State::reported);
            slot.done.push_back({.keys = {key}, .rejected = why_of(fault->message)});
        }
        work.keys.erase(work.keys.begin() + static_cast<std::ptrdiff_t>(place));
        work.events.erase(work.events.begin() + static_cast<std::ptrdiff_t>(place));
    }
}

void GroupShare::on_event(std::uint64_t id, std::size_t place, std::optional<CloudEvent> event,
                          const Turn& turn) {
    const auto found = works_.find(id);
    if (found == works_.end() || place >= found->second.events.size()) return;
    Work& work = found->second;
    const QueuedEvent* queued = slots_[work.slot].queue.find(work.keys[place]);
    if (event && queued != nullptr) event->late = queued->late;
    work.events[place] = std::move(event);
    if (--work.missing > 0) return;
    reject_broken(work, turn.now.boot_time);
    Program& program = programs_.at(work.program);
    GroupWork given{
        std::to_string(around_.boot.value) + "." + std::to_string(id), {}, work.attempt};
    for (const auto& each : work.events) {
        if (each) given.events.push_back(*each);
    }
    if (!given.events.empty()) {
        if (is_mail(record_->type)) {
            const std::string& agent = program.options.agent;
            deliveries_.emplace_back(agent, delivery_of(given.events.front(), agent));
        }
        work.until = turn.now.boot_time + program.options.limit;
        turn.out.stream(work.program, Ok{std::move(given)});
        return;
    }
    Slot& slot = slots_[work.slot];  // the log kept them no longer
    if (is_mail(record_->type)) {    // or elsewhere, from where it comes again
        for (const QueueKey& message : work.keys) slot.queue.drop(message);
        --program.works;
        works_.erase(found);
        return;
    }
    for (const QueueKey& number : work.keys) {
        slot.queue.mark(number, QueuedEvent::State::reported);
    }
    if (!work.keys.empty()) {
        slot.done.push_back({.keys = std::move(work.keys), .rejected = "it was kept no longer"});
    }
    --program.works;
    works_.erase(found);
}

// What the events that were handled have to give out.
Result<GroupShare::Done> GroupShare::done_with(const Work& work, const WorkReport& report,
                                               WallTime now) const {
    const GroupOptions& options = programs_.at(work.program).options;
    const HandledEvents handled{name_, record_->reset, work.events};
    Done done{.keys = work.keys};
    if (is_mail(record_->type)) {
        done.outputs = mail_outputs(report.output, handled, options, now);
    } else if (report.output && !options.out.empty()) {
        done.outputs.push_back(output_of(*report.output, handled, options, now));
    }
    if (const auto* sets = report.set.as<Value::Map>()) {
        for (const auto& [key, value] : *sets) done.sets.push_back({key, value_bytes(value)});
    }
    if (done.bytes() <= output_bytes) return done;
    return failure(ErrorCode::invalid, "value_too_long",
                   "what a handler of a group gives out and sets has at most 32 KiB",
                   "keep large things elsewhere and give out where they are");
}

std::optional<Error> GroupShare::fault_in_output(const GroupOptions& options,
                                                 const WorkReport& report, Effects& out) const {
    if (report.end != WorkEnd::done) return std::nullopt;
    const StandingRules& rules = around_.rules;
    std::optional<Error> fault;
    if (!report.set.is_null()) {
        fault = rules.foreign_agent(options.agent, around_.self);
        if (!fault) fault = fault_in_sets(report.set, options.agent, rules, around_.store, out);
    }
    if (!fault && report.output && !options.out.empty()) {
        fault = rules.fault_in(Governed::events, options.out, *report.output);
    }
    if (fault) fault->changed = Changed::yes;  // the event is a dead letter
    return fault;
}

bool GroupShare::report(std::uint64_t id, const WorkReport& report, CallId call, const Turn& turn) {
    const auto found = works_.find(id);
    if (found == works_.end()) return false;
    Work& work = found->second;
    Slot& slot = slots_[work.slot];
    if (report.end == WorkEnd::retry) {
        for (const QueueKey& number : work.keys) {
            slot.queue.put_back(number, turn.now.boot_time + std::max(report.after, Duration{}));
        }
        turn.out.answer(call, Ok{WorkReported{true}});
    } else {
        Done done{.keys = work.keys};
        const auto broken = fault_in_output(programs_.at(work.program).options, report, turn.out);
        if (report.end == WorkEnd::reject || broken) {
            done.rejected = why_of(broken ? broken->message : report.reason);
        } else if (auto whole = done_with(work, report, turn.now.wall)) {
            done = std::move(*whole);
        } else {
            turn.out.answer(call, Failed{whole.error()});
            return true;
        }
        for (const QueueKey& number : work.keys) {
            slot.queue.mark(number, QueuedEvent::State::reported);
            if (STARLING_MUTANT(224, !done.sets.empty(), false)) slot.queue.hold_subject(number);
            if (!is_mail(record_->type)) count_latency(acks_, age_of(number.time, turn.now.wall));
        }
        if (broken)
            turn.out.answer(call, Failed{*broken});
        else if (report.agreed)
            done.awaited_by = call;
        else
            turn.out.answer(call, Ok{WorkReported{true}});
        if (slot.done.empty()) slot.gathers = turn.now.boot_time + gathers_for;
        slot.done.push_back(std::move(done));
    }
    --programs_.at(work.program).works;
    works_.erase(found);
    return true;
}

}  // namespace starling::node
