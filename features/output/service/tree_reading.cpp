#include "features/output/service/tree_reading.hpp"

#include "auction/task/view.hpp"
#include "node/kit/public_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t tree_item_bytes = 128;  // besides its texts

bool is_branch_gone(const FollowedOutput& task) {
    return task.branch->is_lost || (task.error && task.error->code == ErrorCode::not_found);
}

bool is_branch_loaded(const FollowedOutput& task) {
    return task.branch->as_of && (task.is_complete || task.loaded_at != FollowedOutput::never) &&
           !is_branch_gone(task);
}

// I1
std::size_t released_chunks(const FollowedOutput& task) {
    const Output& output = task.copy.output();
    if (task.is_final()) return output.chunks().size();
    const OutputMark logged = task.branch->outline.logged();
    return std::max<std::size_t>(task.copy.kept_of(task.branch->seen).value_or(0),
                                 output.has(logged) ? logged.count : 0);
}

// A dead letter can be requeued, and a subtask is offered after its opening. So an error is the end
// of a subtask only if its look began after the parent had stopped waiting.
bool has_last_error(const FollowedOutput& task) {
    const auto& over_since = task.branch->over_since;
    return task.branch->is_lost || (task.error && over_since && task.error_as_of >= *over_since);
}

bool is_seen_since_over(const FollowedOutput& task) {
    return task.is_final() || task.branch->as_of >= task.branch->over_since;
}

Error tree_too_large(const TaskId& root, const std::string& excess) {
    return {ErrorCode::invalid, "tree_too_large",
            "cannot stream task " + root.hex() + " with its subtasks: " + excess,
            "read the output of its subtasks separately", Changed::no};
}

}  // namespace

Error output_gone(const TaskId& task) {
    return {ErrorCode::not_found, "output_gone",
            "task " + task.hex() + " is done, but no voter has its output any more",
            "read its result with starling task result", Changed::no};
}

TreeReading::Outcome TreeReading::page_after(FollowedOutput& root, TreeCursor cursor) {
    cursor_ = std::move(cursor);
    OutputPage& page = outcome_.page;
    const bool has_new_error = root.error && root.error_as_of >= since_;
    if (root.error) root.branch->wanted_as_of = std::max(root.branch->wanted_as_of, since_);
    if (root.branch->is_lost) return {.error = output_gone(root.place.task)};
    if (has_new_error && root.error->code != ErrorCode::failed) return {.error = root.error};
    survey(root, cursor_, false);
    if (waits_ > output_tree_max) {
        return {.error = tree_too_large(root.place.task,
                                        "it has more than 1,000 subtasks, questions and votes")};
    }
    const bool has_all =
        !is_in_doubt_ && !starts_over_ && is_branch_loaded(root) && read_task(root, cursor_);
    if (starts_over_) {
        cursor_ = {};
        page.items = {{.data = "", .is_void = true}};
    }
    seal_item();
    page.last = page.items.empty() ? cursor_.text() : page.items.back().cursor;
    if (is_too_long_ || page.last.size() > output_cursor_max) {
        return {.error = tree_too_large(root.place.task,
                                        "a cursor of 4 KiB has room for about 200 unfinished "
                                        "subtasks with output, and it has more")};
    }
    page.ended = has_all && root.is_final();
    if (has_all && has_new_error && page.items.empty()) outcome_.error = root.error;
    outcome_.is_loading = outcome_.is_loading || is_in_doubt_ || (root.error && !has_new_error);
    return std::move(outcome_);
}

// ----------------------------------------------------------------------------------------- survey

FollowedOutput* TreeReading::subtask_of(const OutlinedWait& wait) {
    FollowedOutput* task = host_.follow_branch(wait.task.hex());
    if (task == nullptr) return nullptr;
    FollowedBranch& branch = *task->branch;
    if (!wait.is_over) branch.over_since.reset();
    if (wait.is_over && !branch.over_since) branch.over_since = branch.wanted_as_of = now_;
    return task;
}

// NOLINTNEXTLINE(misc-no-recursion): the size of a tree bounds its depth
void TreeReading::survey(FollowedOutput& task, TreeCursor& cursor, bool is_abandoned) {
    if (!is_branch_loaded(task)) {
        outcome_.is_loading = outcome_.is_loading || !is_branch_gone(task);
        return;
    }
    const auto& waits = task.branch->outline.waits();
    waits_ += waits.size();
    if (cursor.is_closed || waits_ > output_tree_max || !fits(task, cursor)) return;
    if (!task.is_complete &&
        (now_ < task.loaded_at || released_chunks(task) < task.copy.output().chunks().size())) {
        outcome_.is_loading = true;
    }
    for (std::size_t number = 0; number < waits.size() && waits_ <= output_tree_max; ++number) {
        const OutlinedWait& wait = waits[number];
        TreeCursor& below = cursor.waits[number];
        const bool is_void = is_abandoned || wait.is_abandoned;
        if (is_void ? below.is_unread() : below.is_closed) continue;
        if (wait.task.is_zero()) {
            if (!below.is_closed) host_.find_question(task, wait);
        } else if (FollowedOutput* subtask = subtask_of(wait)) {
            survey(*subtask, below, is_void);
        } else {
            outcome_.is_loading = true;
        }
    }
}

// Gives the cursor a place for each wait of the task, if it belongs to this log.
bool TreeReading::fits(FollowedOutput& task, TreeCursor& cursor) {
    const auto& waits = task.branch->outline.waits();
    const std::size_t known = cursor.waits.size();
    if (known > waits.size() ||
        (known > 0 && waits[known - 1].chain != cursor.waits.back().chain)) {
        const bool is_new = task.branch->is_last || *task.branch->as_of >= since_;
        (is_new ? starts_over_ : is_in_doubt_) = true;
        task.branch->wanted_as_of = std::max(task.branch->wanted_as_of, since_);
        return false;
    }
    if (!task.is_complete && !task.copy.kept_of(cursor.mark) &&
        now_ < std::max(task.loaded_at, since_ + source_awaited)) {
        is_in_doubt_ = true;
    }
    cursor.waits.resize(waits.size());
    for (std::size_t number = 0; number < waits.size(); ++number) {
        cursor.waits[number].chain = waits[number].chain;
    }
    return true;
}

// ------------------------------------------------------------------------------------------ items

void TreeReading::seal_item() {
    if (outcome_.page.items.empty()) return;
    OutputChunk& item = outcome_.page.items.back();
    item.cursor = cursor_.text();  // I2
    bytes_ += item.cursor.size();
    is_too_long_ = is_too_long_ || item.cursor.size() > output_cursor_max;
}

OutputChunk* TreeReading::add_item(const FollowedOutput& task, std::uint64_t index) {
    is_full_ = is_full_ || starts_over_ || bytes_ >= limits::value_bytes;
    if (is_full_) return nullptr;
    seal_item();
    const OutputPlace& place = task.place;
    bytes_ += tree_item_bytes + place.skill.size() + place.worker.size();
    return &outcome_.page.items.emplace_back(OutputChunk{.index = index,
                                                         .data = "",
                                                         .task = place.task.hex(),
                                                         .skill = place.skill,
                                                         .agent = place.worker});
}

void TreeReading::read_chunks(const FollowedOutput& task, TreeCursor& cursor, std::size_t end) {
    const Output& output = task.copy.output();
    while (cursor.mark.count < end) {
        OutputChunk* item = add_item(task, cursor.mark.count);
        if (item == nullptr) return;
        const ScopedChunk& chunk = output.chunks()[cursor.mark.count];
        item->data = detail::unpacked(chunk.data);
        item->step = chunk.scope.substr(chunk.scope.empty() ? 0 : 1);
        bytes_ += chunk.bytes();
        cursor.mark = output.mark_at(cursor.mark.count + 1);
    }
}

// NOLINTNEXTLINE(misc-no-recursion): the size of a tree bounds its depth
bool TreeReading::read_task(FollowedOutput& task, TreeCursor& cursor) {
    const Output& output = task.copy.output();
    const std::size_t kept = task.copy.kept_of(cursor.mark).value_or(0);
    if (kept != cursor.mark.count) {
        OutputChunk* marker = add_item(task, kept);
        if (marker == nullptr) return false;
        marker->is_void = true;
        cursor.mark = output.mark_at(kept);
    }
    const auto& waits = task.branch->outline.waits();
    std::vector<bool> has_ended(waits.size());
    for (const OutlinePoint& point : task.branch->outline.points()) {
        const OutlinedWait& wait = waits[point.wait];
        TreeCursor& below = cursor.waits[point.wait];
        if (output.has(point.mark)) read_chunks(task, cursor, point.mark.count);
        if (is_full_) return false;
        if (point.is_result) {
            if (!has_ended[point.wait] && !runs_again(wait)) return false;
        } else if (wait.is_abandoned) {
            if (!take_back(task, wait, below, cursor.mark.count)) return false;
            has_ended[point.wait] = true;
        } else if (below.is_closed) {
            has_ended[point.wait] = true;
        } else if (wait.task.is_zero()) {
            has_ended[point.wait] = read_question(task, wait, below, cursor.mark.count);
        } else {
            has_ended[point.wait] = read_subtask(wait, below);
        }
    }
    read_chunks(task, cursor, released_chunks(task));
    const bool has_failed = task.error && task.branch->as_of >= task.error_as_of;
    return (task.is_final() || has_failed) && !is_full_ && cursor.mark == output.mark() &&
           std::ranges::count(has_ended, false) == 0;
}

// An operator may requeue a subtask whose parent has gone on after its failure.
bool TreeReading::runs_again(const OutlinedWait& wait) {
    if (!wait.has_failed || wait.task.is_zero()) return false;
    const FollowedOutput* task = subtask_of(wait);
    return task != nullptr && is_seen_since_over(*task) && !auction::is_final(task->place.state);
}

// NOLINTNEXTLINE(misc-no-recursion): the size of a tree bounds its depth
bool TreeReading::read_subtask(const OutlinedWait& wait, TreeCursor& cursor) {
    FollowedOutput* task = subtask_of(wait);
    if (task == nullptr) return false;
    if (is_branch_gone(*task)) {
        if (!has_last_error(*task)) return false;
        const bool has_existed =
            wait.has_result || !cursor.is_unread() || !task->place.task.is_zero();
        return !has_existed || tell_failure(*task, wait.task.hex(), cursor);
    }
    if (!is_branch_loaded(*task) || !read_task(*task, cursor)) return false;
    if (task->is_final()) {
        cursor.close();
        return true;
    }
    const bool is_outdated = wait.has_result && !wait.has_failed;
    return !is_outdated && tell_failure(*task, wait.task.hex(), cursor) && has_last_error(*task);
}

bool TreeReading::tell_failure(const FollowedOutput& task, const std::string& id,
                               TreeCursor& cursor) {
    if (cursor.told > task.place.life) return true;
    OutputChunk* item = add_item(task, cursor.mark.count);
    if (item == nullptr) return false;
    item->task = id;
    item->failure = is_branch_gone(task) ? "output_gone" : task.error->name;
    cursor.told = task.place.life + 1;
    return true;
}

bool TreeReading::read_question(FollowedOutput& task, const OutlinedWait& wait, TreeCursor& cursor,
                                std::uint64_t index) {
    const FollowedQuestion& question = task.branch->questions[wait.id];
    if (!question.shown) {
        outcome_.is_loading = outcome_.is_loading || !question.found_at || wait.is_over;
        if (question.was_never_asked && wait.is_over) cursor.close();
        return cursor.is_closed;
    }
    const bool is_open = question.shown->is_open && !wait.is_over;
    if (is_open && cursor.told != 0) return false;
    OutputChunk* item = add_item(task, index);
    if (item == nullptr) return false;
    item->question = question.shown;
    item->question->is_open = is_open;
    bytes_ += question.shown->id.size() + question.shown->text.size() + question.shown->to.size();
    for (const std::string& option : question.shown->options) bytes_ += option.size() + 4;
    cursor.told = 1;
    if (!is_open) cursor.close();
    return !is_open;
}

// Voids all that the reader has of a wait of the task, from the leaves up.
// NOLINTNEXTLINE(misc-no-recursion): the size of a tree bounds its depth
bool TreeReading::take_back(FollowedOutput& task, OutlinedWait wait, TreeCursor& cursor,
                            std::uint64_t index) {
    if (cursor.is_unread()) return true;
    wait.is_over = true;
    if (wait.task.is_zero()) {
        if (!cursor.is_closed && !read_question(task, wait, cursor, index)) return false;
        cursor.clear();
        return true;
    }
    FollowedOutput* subtask = subtask_of(wait);
    if (subtask == nullptr) return false;
    if (is_branch_gone(*subtask)) {
        starts_over_ = starts_over_ || cursor.is_closed || !cursor.waits.empty();
    } else if (!is_branch_loaded(*subtask) || (cursor.is_closed && !is_seen_since_over(*subtask))) {
        outcome_.is_loading = true;
        return false;
    } else {
        const auto& waits = subtask->branch->outline.waits();
        if (std::exchange(cursor.is_closed, false)) {
            cursor.mark = subtask->copy.output().mark();
            for (const OutlinedWait& each : waits) {
                cursor.waits.push_back({.is_closed = !each.is_abandoned, .chain = each.chain});
            }
        }
        for (std::size_t number = 0; number < waits.size(); ++number) {
            if (!take_back(*subtask, waits[number], cursor.waits[number], cursor.mark.count))
                return false;
        }
    }
    if (starts_over_) return false;
    if (cursor.mark.count != 0) {
        OutputChunk* marker = add_item(*subtask, 0);
        if (marker == nullptr) return false;
        marker->task = wait.task.hex();
        marker->is_void = true;
    }
    cursor.clear();
    return true;
}

}  // namespace starling::node
