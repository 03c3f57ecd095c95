#include "node/services/output/output_service.hpp"

#include "auction/auctions.hpp"
#include "base/characters.hpp"
#include "node/kit/service_type.hpp"
#include "node/services/tasks/task_values.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>

namespace starling::node {
namespace {

using namespace std::chrono_literals;

constexpr Duration first_look_pause = 5ms;
constexpr Duration last_look_pause = 500ms;
constexpr Duration wished_again_after = 1s;
constexpr Duration source_awaited = 500ms;  // and an unknown cursor, whose node may have been ahead
constexpr Duration output_loaded_within = 4s;
constexpr Duration unread_copy_kept = 5s;
constexpr unsigned output_misses_max = 8;

std::optional<Error> error_at_end(const OutputPlace& place) {
    const std::string id = place.task.hex();
    if (place.state == TaskState::dead) {
        return Error{ErrorCode::failed, "dead_lettered",
                     "task " + id + " was dead-lettered: " +
                         printable(place.why.substr(0, place.why.find('\n'))),
                     "starling dead requeue " + id, Changed::no};
    }
    if (place.state != TaskState::cancelled) return std::nullopt;
    return Error{ErrorCode::failed, "task_cancelled", "task " + id + " was cancelled",
                 "starling task show " + id, Changed::no};
}

}  // namespace

OutputService::OutputService(const Cores& cores)
    : tasks_(cores.auctions.offers()), quorum_(cores.quorum), calls_(cores.calls) {}

bool OutputService::has_quorum() const {
    return quorum_.registers().reachable() >= quorum_.registers().needed();
}

// ---------------------------------------------------------------------------------------- readers

bool OutputService::is_full() const {
    std::size_t bytes = 0;
    for (const auto& [number, task] : followed_) bytes += task.copy.output().bytes();
    return followed_.size() >= tasks_max || bytes >= bytes_max;
}

void OutputService::on(CallId call, const OutputAsk& ask, const Turn& turn) {
    const auto cursor = OutputCopy::mark_in(ask.after);
    if (!cursor) {
        return turn.out.answer(
            call,
            task_failure(ErrorCode::invalid, "invalid", "after is not a cursor of a task's output",
                         "pass the cursor of the last chunk that you received"));
    }
    if (!numbers_.contains(ask.task)) {
        if (is_full()) return turn.out.answer(call, too_many_calls());
        numbers_[ask.task] = ++last_number_;
        followed_[last_number_].word = ask.task;
    }
    const BootTime now = turn.now.boot_time;
    const std::uint64_t number = callers_[call] = numbers_[ask.task];
    Followed& task = followed_[number];
    task.waiters[call] = {*cursor, now, now + std::clamp<Duration>(ask.wait, {}, 24h)};
    if (task.error && task.looks_at != never) task.looks_at = now;  // I2
    timers_.set(number, now);
}

void OutputService::on_call_ended(CallId call) {
    if (const auto caller = callers_.extract(call)) followed_[caller.mapped()].waiters.erase(call);
}

std::optional<BootTime> OutputService::serve(const Followed& task, CallId call,
                                             const Waiter& waiter, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const auto answer = [&](const auto& response) {
        turn.out.answer(call, response, Gate::open);
        return std::optional<BootTime>();
    };
    const auto kept = task.copy.kept_of(waiter.cursor);
    const bool has_news = kept && waiter.cursor != task.copy.output().mark();
    if (has_news || task.is_complete) {
        return answer(Ok{task.copy.page_after(waiter.cursor, task.is_complete)});
    }
    if (task.error && task.error_as_of >= waiter.since) return answer(Failed{*task.error});
    if (task.error || task.loaded_at == never) {
        const BootTime until = std::max(waiter.until, waiter.since + output_loaded_within);
        if (now < until) return until;
        return answer(task_failure(ErrorCode::no_quorum, "no_quorum",
                                   "no replica has sent the output of " + printable(task.word),
                                   "check starling members, and retry later"));
    }
    const BootTime due =
        std::max(task.loaded_at, kept ? waiter.until : waiter.since + source_awaited);
    return now < due ? due : answer(Ok{task.copy.page_after(waiter.cursor, false)});
}

// ------------------------------------------------------------------------------------------ looks

void OutputService::on_place(std::uint64_t number, const Result<OutputPlace>& place, BootTime now) {
    Followed& task = followed_[number];
    task.error.reset();
    if (!place || place->task.is_zero()) {
        const ErrorCode code = place ? ErrorCode::no_quorum : place.error().code;
        if (code == ErrorCode::invalid || (code == ErrorCode::not_found && has_quorum())) {
            task.error = place.error();
        }
        return end_look(number, now);
    }
    task.place = *place;
    const bool runs = place->state == TaskState::running;
    if (const NodeId source = runs ? place->winner : NodeId{}; source != task.source) {
        task.source = source;
        task.has_responded = task.is_live = false;
        task.confirmed = task.copy.output().chunks().size();
        task.wishes_at = source.is_zero() ? never : now;
        task.pause = {};
    }
    const bool is_done = place->state == TaskState::done;
    const OutputMark last = OutputMark::from(place->mark).value_or(OutputMark{});
    if (is_done && task.copy.output().has(last)) {
        task.copy.merge(last.count, {}, last.count);
        task.is_complete = true;
    } else if (place->segments > 0 &&
               (is_done || (!task.is_live && place->hash != task.log_hash))) {
        const auction::LogTip tip{.segments = place->segments, .hash = place->hash};
        reads_[tasks_.read_last_steps(place->task, tip, tip.segments)] = number;
        return timers_.set(number, now);
    } else {
        on_log(task, {});
    }
    end_look(number, now);
}

// The log is empty if it was not read, or if the read has failed.
void OutputService::on_log(Followed& task, const auction::LogEntries& log) const {
    const OutputPlace& place = task.place;
    const auto last = place.state == TaskState::done ? OutputMark::from(place.mark) : std::nullopt;
    const Output logged = Output::of(log, last);
    task.is_complete = logged.mark() == last;
    // Chunks after the end of the log stay until a run says that they are void.
    if (last ? task.is_complete : !task.is_live && !task.copy.output().has(logged.mark())) {
        task.copy.merge(0, logged.chunks(), logged.chunks().size());
        task.confirmed = logged.chunks().size();
    }
    if (!log.empty() || place.segments == 0) task.log_hash = place.hash;
    const bool is_missing = last ? !task.is_complete : task.log_hash != place.hash && !task.is_live;
    if (is_missing && !place.partial && has_quorum()) ++task.misses;
    if (is_missing && task.misses < output_misses_max) return;
    task.error = error_at_end(place);
    if (!last) {
        task.misses = 0;
        const bool awaits_source = !task.source.is_zero() && !task.has_responded;
        task.loaded_at =
            std::min(task.loaded_at, task.looked + (awaits_source ? source_awaited : 0s));
    } else if (is_missing) {
        task.error =
            Error{ErrorCode::not_found, "output_gone",
                  "task " + place.task.hex() + " is done, but no voter has its output any more",
                  "read its result with starling task result", Changed::no};
    }
}

void OutputService::end_look(std::uint64_t number, BootTime now) {
    Followed& task = followed_[number];
    task.error_as_of = task.looked;
    task.pause = std::clamp(task.pause * 3 / 2, first_look_pause, last_look_pause);
    task.looks_at = now + (task.is_live ? 2 * last_look_pause : task.pause);
    timers_.set(number, now);
}

// ----------------------------------------------------------------------------------------- slices

void OutputService::on(const NodeId& from, const OutputGiven& frame, const Turn& turn) {
    for (const OutputSlice& slice : frame.slices) {
        const auto found = followed_.find(slice.reader);
        if (found == followed_.end()) continue;
        Followed& task = found->second;
        if (task.source != from || task.place.task != slice.task) continue;
        on_slice(task, slice, turn.now.boot_time);
        timers_.set(slice.reader, turn.now.boot_time);
    }
}

void OutputService::on_slice(Followed& task, const OutputSlice& slice, BootTime now) {
    task.has_responded = true;
    if (!slice.has_run) {
        if (task.loaded_at != never) task.loaded_at = now;
        return;
    }
    task.wishes_at = now;
    if (!task.copy.output().has(slice.after)) {
        task.confirmed = 0;
        task.has_responded = false;
        return;
    }
    task.copy.merge(slice.after.count, slice.chunks, slice.total);
    task.confirmed = slice.after.count + slice.chunks.size();
    const bool was_live = std::exchange(task.is_live, true);
    if (task.confirmed < slice.total) return;
    task.loaded_at = now;
    if (!slice.is_over) return;
    task.is_live = false;
    if (was_live) task.pause = first_look_pause;
    task.wishes_at = now + std::max(task.pause, 4 * first_look_pause);
    if (task.looks_at != never) task.looks_at = std::min(task.looks_at, now + task.pause);
}

// ------------------------------------------------------------------------------------------- time

void OutputService::advance(std::uint64_t number, Followed& task, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (!task.waiters.empty()) task.used = now;
    const Duration kept = task.is_complete ? unread_copy_kept / 5 : unread_copy_kept;
    if (now >= task.used + kept && task.looks_at != never) {
        numbers_.erase(task.word);
        followed_.erase(number);
        return;
    }
    if (!task.is_complete && now >= task.looks_at) {
        task.looked = now;
        task.looks_at = never;
        calls_.ask(OutputPlaceAsk{task.word},
                   [this, number](const Result<OutputPlace>& place, const Turn& later) {
                       on_place(number, place, later.now.boot_time);
                   });
    }
    if (now >= task.wishes_at) {
        task.wishes_at = now + wished_again_after;
        OutputWanted& frame = wishes_[task.source];
        if (frame.wishes.size() == limits::page_items)
            turn.out.send(task.source, std::exchange(frame, {}));
        frame.wishes.push_back({number, task.place.task, task.copy.output().mark_at(task.confirmed),
                                !task.has_responded});
    }
    BootTime next =
        task.is_complete ? now + kept : std::min({now + kept, task.looks_at, task.wishes_at});
    std::erase_if(task.waiters, [&](const auto& each) {
        const auto again = serve(task, each.first, each.second, turn);
        next = std::min(next, again.value_or(never));
        if (!again) callers_.erase(each.first);
        return !again;
    });
    timers_.set(number, next);
}

void OutputService::on_tick(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    std::erase_if(reads_, [&](const auto& read) {
        const auto log = tasks_.take_steps_read(read.first);
        if (!log) return false;
        on_log(followed_[read.second], *log);
        end_look(read.second, now);
        return true;
    });
    while (const auto number = timers_.take_due(now)) advance(*number, followed_[*number], turn);
    for (const auto& [node, frame] : std::exchange(wishes_, {})) turn.out.send(node, frame);
}

STARLING_REGISTER_SERVICE(OutputService)

}  // namespace starling::node
