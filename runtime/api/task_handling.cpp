#include "runtime/api/task_handling.hpp"

#include <exception>
#include <utility>

namespace starling::detail {
namespace {

thread_local TaskHandling* handling_now = nullptr;

}  // namespace

TaskHandling::TaskHandling() : reason_("the program dropped the task") {
    handling_now = this;
}

TaskHandling::~TaskHandling() {
    dropped_.clear();
    handling_now = nullptr;
}

TaskHandling* TaskHandling::current() {
    return handling_now;
}

void TaskHandling::run(const std::function<void(Task&&)>& handler, Task task) {
    TaskHandling handling;
    try {
        handler(std::move(task));
    } catch (const std::exception& exception) {
        handling.drop(std::move(task), std::string("the handler threw: ") + exception.what());
        throw;
    } catch (...) {
        handling.drop(std::move(task), "the handler threw an object that is not a std::exception");
        throw;
    }
}

// `task`: empty if the handler took it over.
void TaskHandling::drop(Task task, std::string reason) {
    reason_ = std::move(reason);
    dropped_.push_back(std::move(task));
    dropped_.clear();
}

}  // namespace starling::detail
