#include "features/output/service/task_outline.hpp"

#include "auction/task/view.hpp"
#include "base/hash.hpp"
#include "node/services/tasks/call_history.hpp"

namespace starling::node {

// Within one round a log only grows. Another round may have replaced its last segment.
std::uint32_t TaskOutline::segments_to_read(const OutputPlace& place) const {
    if (place.segments == place_.segments && place.hash == place_.hash) return 0;
    const bool has_grown = place.state == TaskState::running && place.round == place_.round &&
                           place.segments > place_.segments;
    return has_grown ? place.segments - place_.segments : place.segments;
}

void TaskOutline::read(const OutputPlace& place, const auction::LogEntries& entries,
                       std::uint32_t segments) {
    const bool is_same = segments == 0 && place.segments == place_.segments &&
                         place.state == place_.state && place.life == place_.life;
    if (is_same) return;
    if (segments == place.segments) *this = {};
    place_ = place;
    Decoder decoder;
    for (const auction::LogEntry& entry : entries) add(entry, decoder);
    if (!waits_.empty()) judge();
}

void TaskOutline::add(const auction::LogEntry& entry, Decoder& decoder) {
    if (entry.is_fresh_start()) output_ = {};
    if (entry.is_output()) {
        const auto logged = OutputEdits::of(entry, decoder);
        for (const OutputEdit& edit : logged.edits) output_.apply(edit);
    }
    const std::size_t number = entries_.size();
    auction::LogEntry& kept = entries_.emplace_back(entry);
    if (!entry.is_opening && entry.kind != TaskStepKind::check) kept.value = Bytes();
    entry_bytes_ += kept.inline_bytes();
    if (!has_release(entry.kind)) return;
    marks_[number] = output_.mark();
    if (!entry.is_opening) return;
    const auto wait = decoded<auction::Wait>(decoder, entry.value);
    const bool is_vote = wait && wait->owned == auction::Owned::vote;
    if (!wait || (entry.kind == TaskStepKind::owned && !is_vote)) return;
    const std::string& id = is_vote ? wait->id : wait->subject;
    const auto chain = short_hash(view_of(id), waits_.empty() ? 0 : waits_.back().chain);
    openings_.push_back(number);
    waits_.push_back({wait->task, id, is_vote, static_cast<std::uint32_t>(chain)});
}

void TaskOutline::judge() {
    const CallHistory history(entries_, place_.life);
    std::map<std::size_t, OutlinePoint> points;  // by entry
    for (std::size_t number = 0; number < waits_.size(); ++number) {
        const std::size_t opened = openings_[number];
        const auction::LogEntry& opening = entries_[opened];
        const CallRecord* call = history.find(opening.name);
        const bool is_last = call != nullptr && call->opening == &opening;
        const auction::LogEntry* result = is_last ? history.result_of(*call) : nullptr;
        const bool is_of_this_life = counts_in_life(opening, place_.life);
        OutlinedWait& wait = waits_[number];
        wait.has_result = result != nullptr;
        wait.has_failed = result != nullptr && result->only_life.has_value();
        // Until it is done, a requeued task may still resume a subtask of an earlier life.
        wait.is_abandoned =
            !is_last || (place_.state == TaskState::done && !is_of_this_life && !wait.has_result);
        wait.is_over = !is_last || wait.has_result || auction::is_final(place_.state) ||
                       history.is_given_up(opening.name) ||
                       (wait.task.is_zero() && !is_of_this_life);
        points[opened] = {number, false, marks_[opened]};
        if (result == nullptr) continue;
        const auto ended = static_cast<std::size_t>(result - entries_.data());
        points[ended] = {number, true, marks_[ended]};
    }
    points_.clear();
    for (const auto& [entry, point] : points) points_.push_back(point);
}

}  // namespace starling::node
