// What a Task holds: the award, what came with it, and the way to report; and whether it should be
// left.
//
//   driver's thread ──hear──> StopMarks <──take── the thread that runs the Task
//
// So a handler that blocks its thread for the whole task still sees that it should stop.
//
// Assigned: not thread safe.  StopMarks: thread safe.
#pragma once

#include "node/calls/work.hpp"
#include "node/client/questions.hpp"
#include "runtime/api/inbox.hpp"
#include "runtime/api/step_runner.hpp"
#include "runtime/api/task_run.hpp"
#include "runtime/api/thread_lease.hpp"
#include <starling/task.hpp>

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

namespace starling::detail {

class StopMarks {
public:
    using Mark = std::shared_ptr<std::atomic<TaskStop>>;

    // Every item of the stream, when it arrives.
    void hear(ByteView item);

    // Of an assignment that was heard.
    [[nodiscard]] Mark take(const Award& award);

    // Items were dropped: their marks are of no use.
    void clear();

private:
    struct Entry {
        Mark mark;
        bool taken = false;
    };

    std::mutex lock_;
    std::map<std::string, Entry> entries_;  // by task and epoch
};

struct Assigned : TaskRun {
    std::shared_ptr<Inbox> inbox;
    std::function<Pending<TaskReport>(calls::Request<TaskReport> ask)> report;
    StopMarks::Mark stop;
    LeasingRun leasing{};
    std::unique_ptr<StepRunner> steps{};  // from the first Task::step on
};

}  // namespace starling::detail
