#include "features/output/service/output_service.hpp"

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
constexpr Duration unread_copy_kept = 5s;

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
    if (followed_.size() >= tasks_max) return true;
    std::size_t bytes = 0;
    for (const auto& [number, task] : followed_) {
        bytes += task.copy.output().bytes() + (task.branch ? task.branch->outline.bytes() : 0);
    }
    return bytes >= bytes_max;
}

OutputService::Followed* OutputService::follow(const std::string& word, BootTime now) {
    auto known = numbers_.find(word);
    if (known == numbers_.end()) {
        if (is_full()) return nullptr;
        known = numbers_.emplace(word, ++last_number_).first;
        followed_[last_number_] = {.number = last_number_, .word = word, .looks_at = now};
    }
    Followed& task = followed_[known->second];
    task.used = now;
    return &task;
}

Failed OutputService::output_not_sent(const std::string& word) {
    return task_failure(ErrorCode::no_quorum, "no_quorum",
                        "no replica has sent the output of " + printable(word),
                        "check starling members, and retry later");
}

void OutputService::on(CallId call, const OutputAsk& ask, const Turn& turn) {
    if (ask.subtasks) return begin_tree(call, ask, turn);
    const auto cursor = OutputCopy::mark_in(ask.after);
    if (!cursor) {
        return turn.out.answer(
            call,
            task_failure(ErrorCode::invalid, "invalid", "after is not a cursor of a task's output",
                         "pass the cursor of the last chunk that you received"));
    }
    const BootTime now = turn.now.boot_time;
    Followed* task = follow(ask.task, now);
    if (task == nullptr) return turn.out.answer(call, too_many_calls());
    callers_[call] = task->number;
    task->waiters[call] = {*cursor, now, now + std::clamp<Duration>(ask.wait, {}, 24h)};
    if (task->error && task->looks_at != never) task->looks_at = now;  // I2
    timers_.set(task->number, now);
}

void OutputService::on_call_ended(CallId call) {
    if (const auto caller = callers_.extract(call)) followed_[caller.mapped()].waiters.erase(call);
    if (trees_.erase(call) != 0) tree_timers_.clear(call);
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
        return answer(output_not_sent(task.word));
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
        return read_log({number, place->segments, true}, now);
    } else {
        on_log(task, {});
    }
    const bool needs_outline = task.branch && is_sure_of(*place);
    const std::uint32_t lacked = needs_outline ? task.branch->outline.segments_to_read(*place) : 0;
    if (lacked > 0) return read_log({number, lacked, false}, now);
    const bool may_be_evicted = is_done && place->segments == 0 && place->round != 0;
    if (needs_outline && may_be_evicted && !task.branch->is_lost) return find_subtasks(number);
    on_outline(task, {}, 0);
    end_look(number, now);
}

void OutputService::read_log(const LogRead& read, BootTime now) {
    const OutputPlace& place = followed_[read.task].place;
    const auction::LogTip tip{.segments = place.segments, .hash = place.hash};
    reads_[tasks_.read_last_steps(place.task, tip, read.segments)] = read;
    timers_.set(read.task, now);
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
        task.error = output_gone(place.task);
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
    const Duration kept =
        task.is_complete && !task.branch ? unread_copy_kept / 5 : unread_copy_kept;
    if (now >= task.used + kept && task.looks_at != never) {
        numbers_.erase(task.word);
        followed_.erase(number);
        return;
    }
    hasten_look(task);
    wake_trees(task, now);
    if (!task.is_final() && now >= task.looks_at) {
        task.looked = now;
        task.mark_looked = task.copy.output().mark();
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
        task.is_final() ? now + kept : std::min({now + kept, task.looks_at, task.wishes_at});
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
        const auto& [number, segments, is_for_copy] = read.second;
        if (is_for_copy) on_log(followed_[number], *log);
        on_outline(followed_[number], *log, segments);
        end_look(number, now);
        return true;
    });
    while (const auto number = timers_.take_due(now)) advance(*number, followed_[*number], turn);
    while (const auto call = tree_timers_.take_due(now)) serve_tree(*call, turn);
    for (const auto& [node, frame] : std::exchange(wishes_, {})) turn.out.send(node, frame);
}

std::optional<BootTime> OutputService::next_deadline() const {
    return earlier(timers_.next(), tree_timers_.next());
}

STARLING_REGISTER_SERVICE(OutputService)

}  // namespace starling::node
