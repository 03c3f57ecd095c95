// The entry points of Auctions that concern steps and suspended tasks.
#include "auction/auctions.hpp"
#include "auction/auctions_step.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {
namespace {

// The coordinator may be outbid without this voter hearing of it.
constexpr Duration wakeup_repeated_after = std::chrono::seconds{5};
constexpr Duration wakeup_postponed_by = std::chrono::milliseconds{2};

}  // namespace

Verdict Auctions::on_log_write(const NodeId& from, const LogWrite& message, Moment now,
                               Effects& out) {
    if (const auto awaited = unless_dormant(message.task, from, message, out)) return *awaited;
    return step(now, out, [&] {
        if (custodian_.must_copy(message)) {
            copying_.request(message.task, Waiting{from, message}, now.boot_time, out);
        }
        return custodian_.on_log_write(from, message, now, out);
    });
}

// The coordinator and the winner of an epoch may be the same node, but they write in turn.
Verdict Auctions::on_log_written(const NodeId& from, const LogWritten& message, Moment now,
                                 Effects& out) {
    return step(now, out, [&] {
        const Verdict written = participant_.on_log_written(from, message, now, out);
        if (written == Verdict::done) return written;
        return announcer_.on_log_written(from, message, now, out);
    });
}

Verdict Auctions::on_log_wanted(const NodeId& from, const LogWanted& message, Moment /*now*/,
                                Effects& out) {
    return log_reads_.on_wanted(from, message, out);
}

Verdict Auctions::on_log_given(const NodeId& /*from*/, const LogGiven& message, Moment now,
                               Effects& out) {
    const Verdict verdict = log_reads_.on_given(message, now.boot_time, out);
    use_log_reads(now, out);
    return verdict;
}

void Auctions::use_log_reads(Moment now, Effects& out) {
    for (LogReads::Ended& read : log_reads_.take_ended()) {
        if (read.wish.reader == LogReader::program) {
            steps_read_[read.read] = entries_in(read.segments.value_or(std::vector<Bytes>()));
        } else if (read.wish.reader == LogReader::worker) {
            step(now, out, [&] { participant_.on_log_read(read, now, out); });
        } else {
            custodian_.on_log_read(std::move(read), now.boot_time, out);
        }
    }
    for (const auto& [task, waiting] : custodian_.take_ready()) ask_again(task, waiting, now, out);
}

void Auctions::forget_offer(CallId call, const TaskId& task) {
    announcer_.forget(call, task);
    ledger_.forget_watch(call, task);
    pickups_.forget(call);
}

std::uint64_t Auctions::read_last_steps(const TaskId& task, const LogTip& tip,
                                        std::uint32_t segments) {
    const std::uint32_t first = tip.segments - std::min(tip.segments, segments) + 1;
    return log_reads_.begin(
        {LogReader::program, task, first, tip.segments, tip.hash, tip.segments * 1024ULL});
}

std::optional<LogEntries> Auctions::take_steps_read(std::uint64_t read) {
    const auto ended = steps_read_.extract(read);
    return ended ? std::optional(std::move(ended.mapped())) : std::nullopt;
}

ReportVerdict Auctions::suspend(const Award& award, LogChange change, Afterwards afterwards,
                                Moment now, Effects& out) {
    return step(now, out, [&] {
        announcer_.on_capacity();
        return participant_.suspend(award, std::move(change), afterwards, now, out);
    });
}

// A member that does not respond may have a handler until its lease ends. The clock that dated the
// task's end may be ahead of this one.
bool Auctions::may_have_handlers(const Shown& shown, Moment now) const {
    if (shown.has_handlers || custodian_.subtasks().has_subtasks(shown.task)) return true;
    const std::uint64_t now_ms = wall_ms(now.wall);
    const auto [first, last] = std::minmax(now_ms, shown.view->finished_ms);
    const auto lease_ms = static_cast<std::uint64_t>(count_ms(timing_.lease_judged()));
    const auto is_cut_off = [&](const Attempt& attempt) {
        return attempt.end != AttemptEnd::failed && attempt.end != AttemptEnd::suspended &&
               !members_.is_alive(attempt.node);
    };
    const Attempts& attempts = shown.view->attempts;
    return last - first < lease_ms &&
           (shown.partial || (!attempts.empty() && is_cut_off(attempts.back())));
}

// The others stay on the disk until workers have taken these.
std::size_t Auctions::room_for_wakeups(std::size_t wanted) const {
    return announcer_.woken_count() < limits::auctions_open ? wanted : 0;
}

void Auctions::rouse(const TaskId& task, const Epoch& epoch, Effects& out) const {
    std::vector<NodeId> voters = members_.custodians_of_key(task);
    std::erase_if(voters, [&](const NodeId& node) { return !members_.is_alive(node); });
    out.send_all(voters, Progress{{{task, epoch, DutyNote::roused}}});
}

void Auctions::wake(Custody custody, Wakeup wakeup, Moment now, Effects& out) {
    const TaskId& task = custody.record.id;
    if (!custodian_.is_suspended_under(task, custody.highest)) return;
    custody.deadline = custodian_.deadline_of(task);  // a time jump may have moved it since
    step(now, out, [&] {
        const bool has_begun = announcer_.wake(custody, std::move(wakeup), now, out);
        const Work* busy = has_begun ? nullptr : announcer_.work_of(task);
        // This node's coordinator is usually about to finish its write, but may lack a majority.
        const Duration rest = busy == nullptr
                                  ? wakeup_repeated_after
                                  : std::clamp(now.boot_time - busy->since, wakeup_postponed_by,
                                               wakeup_repeated_after);
        look_again(task, now.boot_time + rest);
    });
}

// Returns whether the duty concerns a suspended task: a request to wake it, an item of another
// voter's list of dormant tasks, or the answer to this voter's list.
bool Auctions::compare_suspended(const Duty& duty, Progress& answer, BootTime now, Effects& out) {
    if (duty.note == DutyNote::roused) {
        custodian_.rouse(duty.task, duty.epoch, now);
        return true;
    }
    if (duty.note == DutyNote::suspended) {
        if (custodian_.outdates(duty)) {
            answer.duties.push_back({duty.task, duty.epoch, DutyNote::outdated});
        } else if (votes() && !custodian_.is_suspended_under(duty.task, duty.epoch)) {
            copying_.request(duty.task, std::nullopt, now, out);
        }
        return true;
    }
    const TaskRows::Row* row = custodian_.dormant().find(duty.task);
    const bool has_missed_end =
        duty.note == DutyNote::finished && row != nullptr && row->is_suspended;
    if (duty.note != DutyNote::outdated && !has_missed_end) return false;
    copying_.request(duty.task, std::nullopt, now, out);
    return true;
}

}  // namespace starling::auction
