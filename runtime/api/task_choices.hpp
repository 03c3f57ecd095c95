// The choices of one run of a C++ handler (starling/task_choice.hpp): the failures that it has to
// repeat, and the new choices that it has not sent yet.
//
// If the assignment has no replay, the run makes no choices.
//
// Thread safe, because the const functions of a Task use it too.
#pragma once

#include <starling/agent.hpp>
#include <starling/task_choice.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::detail {

class TaskChoices {
public:
    explicit TaskChoices(const Assignment& assignment);

    void note(TaskChoice choice);
    // Does nothing if this run or an earlier one has made the choice.
    void note_once(TaskChoice choice);

    // The handler has received this result, which may be the failure of a subtask or a question.
    void note_outcome(const TaskStep& step);
    // The handler has received an error. `is_final`: another attempt would receive it too.
    void note_failure(const std::string& name, bool is_final);
    void note_raised(const std::string& name, bool is_final);  // see Task::raise
    void note_replay(bool has_read_saved = false);

    // The handler has read all recorded steps at once, so it may skip any of them.
    void note_listing() { has_listed_steps_ = true; }

    [[nodiscard]] bool has_listed_steps() const { return has_listed_steps_; }

    // Takes the next failure of this name that the handler has to repeat.
    [[nodiscard]] std::optional<TaskChoice> take_earlier(const std::string& name);

    // The handler has received this failure, which a try of the enclosing step may have to repeat.
    void pass(const TaskChoice& failure);
    [[nodiscard]] std::size_t passed_count();
    // A step has failed whose try began at this passed_count(). Its next try repeats the nested
    // failures that are not in BeginReport::struck.
    void rewind(std::size_t count, const std::vector<TaskChoice>& struck);

    // Takes the choices for the next request.
    [[nodiscard]] std::optional<RunChoices> take();
    // The same for the request that ends the run: nothing if the handler has made no call.
    [[nodiscard]] std::optional<RunChoices> take_last();

    struct LastFailure {
        std::string name{};  // empty: the handler's last call has not failed
        bool is_final = false;
        bool has_fallback = false;  // it is replayed, and an earlier run has built on it
        bool is_raised = false;     // after later calls
    };

    [[nodiscard]] LastFailure last_failure();

private:
    std::recursive_mutex lock_;
    std::optional<RunChoices> unsent_;
    std::uint32_t next_ = 0;
    std::map<std::string, std::deque<TaskChoice>> earlier_;
    std::vector<TaskChoice> passed_;
    std::set<std::string> built_on_;  // by earlier runs
    std::set<std::pair<ChoiceKind, std::string>> made_;
    bool has_read_saved_ = false;
    std::atomic<bool> has_listed_steps_ = false;
    LastFailure last_failure_;
};

}  // namespace starling::detail
