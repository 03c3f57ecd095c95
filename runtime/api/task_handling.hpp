// Runs the handler of a task.  Tasks that it drops as it throws fail with what it threw as their
// reason.
//
//   handler ──throws──> ~Task ──kept here──> caught: its text is known ──> fail(text) ──> thrown on
//
// Not thread safe; each thread has its own.
#pragma once

#include <starling/task.hpp>

#include <functional>
#include <string>
#include <vector>

namespace starling::detail {

class TaskHandling {
public:
    // An exception of the handler leaves this function.
    static void run(const std::function<void(Task&&)>& handler, Task task);

    // Of this thread; null while it runs no handler of a task.
    [[nodiscard]] static TaskHandling* current();

    // Until the exception that drops it is known.
    void keep(Task task) { dropped_.push_back(std::move(task)); }

    // Why a task that is dropped now fails.
    [[nodiscard]] const std::string& reason() const { return reason_; }

    TaskHandling(const TaskHandling&) = delete;
    TaskHandling& operator=(const TaskHandling&) = delete;

private:
    TaskHandling();
    ~TaskHandling();

    void drop(Task task, std::string reason);

    std::vector<Task> dropped_;
    std::string reason_;
};

}  // namespace starling::detail
