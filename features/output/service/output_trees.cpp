// Output service: the readers of a task with its subtasks.
#include "auction/task/view.hpp"
#include "features/output/service/output_service.hpp"
#include "features/questions/calls.hpp"
#include "node/calls/costs.hpp"
#include "node/calls/state.hpp"
#include "node/services/tasks/task_values.hpp"
#include "node/services/votes/vote_input.hpp"

#include <algorithm>

namespace starling::node {
namespace {

using namespace std::chrono_literals;

constexpr Duration question_found_every = 200ms;
// A page costs a walk of the tree, so the reader of a large one gets its changes in batches.
constexpr Duration tree_rest_per_task = 50us;

}  // namespace

// Follows the tasks that one reading visits, and makes their changes wake its reader.
class OutputService::TreeHost final : public TreeReading::Host {
public:
    TreeHost(OutputService& service, CallId call, BootTime now)
        : service_(service), call_(call), now_(now) {}

    FollowedOutput* follow_branch(const std::string& word) override {
        Followed* task = service_.follow(word, now_);
        lacks_room = lacks_room || task == nullptr;
        if (task == nullptr) return nullptr;
        if (!task->branch) task->branch.emplace().wanted_as_of = now_;
        task->branch->readers.insert(call_);
        visited[task->number] = task;
        return task;
    }

    void find_question(FollowedOutput& task, const OutlinedWait& wait) override {
        FollowedQuestion& question = task.branch->questions[wait.id];
        const bool is_known = question.shown ? wait.is_over || !question.shown->is_open
                                             : question.was_never_asked && wait.is_over;
        const bool has_rested =
            now_ >= question.found_at.value_or(BootTime{}) + question_found_every;
        if (is_known || question.is_awaited || (question.found_at && !has_rested)) return;
        question.is_awaited = true;
        service_.find_question(task.number, wait);
    }

    std::map<std::uint64_t, Followed*> visited;
    bool lacks_room = false;

private:
    OutputService& service_;
    CallId call_;
    BootTime now_;
};

void OutputService::begin_tree(CallId call, const OutputAsk& ask, const Turn& turn) {
    auto cursor = TreeCursor::from(ask.after);
    if (!cursor) {
        return turn.out.answer(
            call, task_failure(ErrorCode::invalid, "invalid",
                               "after is not a cursor of a task's output with its subtasks",
                               "pass the cursor of the last chunk that you received"));
    }
    const BootTime now = turn.now.boot_time;
    trees_[call] = {ask.task, std::move(*cursor), now,
                    now + std::clamp<Duration>(ask.wait, {}, 24h), now};
    tree_timers_.set(call, now);
}

void OutputService::serve_tree(CallId call, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    TreeReader& reader = trees_.at(call);
    const auto answer = [&](const auto& response) {
        turn.out.answer(call, response, Gate::open);
        on_call_ended(call);
    };
    TreeHost host(*this, call, now);
    Followed* root = host.follow_branch(reader.word);
    if (root == nullptr) return answer(too_many_calls());
    auto [page, error, is_loading] =
        TreeReading(host, reader.since, now).page_after(*root, reader.cursor);
    for (const auto& [number, task] : host.visited) {
        hasten_look(*task);
        if (!task->is_final()) timers_.bring_forward(number, task->looks_at);
    }
    if (error) return answer(Failed{std::move(*error)});
    const BootTime until =
        is_loading ? std::max(reader.until, reader.since + output_loaded_within) : reader.until;
    if (page.items.empty() && !page.ended && now < until) {
        reader.rests_until = now + tree_rest_per_task * std::ssize(host.visited);
        return tree_timers_.set(call, std::min(until, now + question_found_every));
    }
    if (page.items.empty() && host.lacks_room) return answer(too_many_calls());
    if (!root->branch->as_of) return answer(output_not_sent(reader.word));
    answer(Ok{std::move(page)});
}

void OutputService::wake_trees(Followed& task, BootTime now) {
    if (!task.branch) return;
    for (const CallId call : std::exchange(task.branch->readers, {})) {
        const auto reader = trees_.find(call);
        if (reader == trees_.end()) continue;
        tree_timers_.bring_forward(call, std::max(now, reader->second.rests_until));
    }
}

// New chunks wait for a look, and so does a reader that has asked for one. The pause between such
// looks grows with the number of tasks, which bounds the load that a node puts on the voters.
void OutputService::hasten_look(Followed& task) const {
    if (!task.branch || task.looks_at == never) return;
    const bool is_urgent =
        task.looked < task.branch->wanted_as_of || task.copy.output().mark() != task.mark_looked;
    if (!is_urgent && task.place.state != TaskState::running) return;
    const Duration pause = std::clamp<Duration>(1ms * std::ssize(followed_), 10ms, 200ms);
    task.looks_at = std::min(task.looks_at, task.looked + (is_urgent ? pause : 10 * pause));
}

bool OutputService::is_sure_of(const OutputPlace& place) const {
    return (!place.partial || place.by_majority) && has_quorum();
}

void OutputService::on_outline(Followed& task, const auction::LogEntries& log,
                               std::uint32_t segments) const {
    const OutputPlace& place = task.place;
    if (!task.branch || !is_sure_of(place)) return;
    FollowedBranch& branch = *task.branch;
    const bool is_done = place.state == TaskState::done;
    const std::uint32_t read = log.empty() ? 0 : segments;
    if (read < branch.outline.segments_to_read(place)) {
        if (auction::is_final(place.state) && ++branch.misses >= output_misses_max)
            branch.is_lost = true;
        return;
    }
    if (is_done && place.segments == 0 && !branch.outline.waits().empty()) branch.is_lost = true;
    if (branch.is_lost) return;
    branch.outline.read(place, log, read);
    branch.misses = 0;
    branch.as_of = task.looked;
    branch.seen = task.mark_looked;
    branch.is_last = is_done;
}

// A task whose log was evicted looks like one that never had any, but the voters know its subtasks.
void OutputService::find_subtasks(std::uint64_t number) {
    const auto on_found = [this, number](const Result<TaskSpending>& found, const Turn& turn) {
        Followed& task = followed_[number];
        task.branch->is_lost = found && !found->subtasks.empty();
        if (found || !may_pass(found.error())) on_outline(task, {}, 0);
        end_look(number, turn.now.boot_time);
    };
    calls_.ask(SpendingAsk{followed_[number].place.task.hex()}, on_found);
}

void OutputService::find_question(std::uint64_t number, const OutlinedWait& wait) {
    const auto on_found = [this, number, wait](const Result<HumanQuestion>& found,
                                               const Turn& turn) {
        const auto task = followed_.find(number);
        if (task == followed_.end()) return;
        FollowedQuestion& question = task->second.branch->questions[wait.id];
        question.is_awaited = false;
        question.found_at = turn.now.boot_time;
        question.was_never_asked =
            wait.is_over && !found && found.error().name == "question_missing";
        if (found) {
            question.shown = {found->id, found->text, found->options, found->to,
                              found->state == QuestionState::open};
        }
        wake_trees(task->second, turn.now.boot_time);
    };
    if (!wait.is_vote) {
        calls_.ask(QuestionFindAsk{wait.id}, on_found);
        return;
    }
    const auto on_vote = [this, on_found](const Result<EntryPage>& page, const Turn& turn) {
        if (!page) return on_found(tl::unexpected(page.error()), turn);
        const auto vote =
            page->entries.empty() ? std::nullopt : vote_record_in(page->entries.front().value());
        if (!vote || vote->phase == VotePhase::voting || vote->question_id.empty()) {
            return on_found(
                failure(ErrorCode::not_found, "question_missing", "the vote has asked no person"),
                turn);
        }
        calls_.ask(QuestionFindAsk{vote->question_id}, on_found);
    };
    calls_.ask(LatestAsk{std::string(vote_prefix) + wait.id, output_loaded_within}, on_vote);
}

}  // namespace starling::node
