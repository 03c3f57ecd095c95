// The names of enumerators, and the defaults that the headers give.
#include "tests/consumer/behaviour/check.hpp"
#include <starling/starling.hpp>
#include <starling/task_state.hpp>

namespace behaviour {

using namespace std::chrono_literals;
using namespace starling;

void use_names() {
    check(name_of(LogLevel::warn) == "warn", "a log level has its name");
    check(name_of(MemberState::suspect) == "suspect", "a member's state has its name");
    check(name_of(RegisterOutcome::not_applied) == "not_applied", "an outcome has its name");
    check(name_of(TaskStop::cancelled) == "cancelled", "why a task stops has its name");
    check(name_of(TaskState::running) == "running" && task_state("running") == TaskState::running,
          "a task's state has its name");
    check(!task_state("asleep"), "another word is no state");
    const Options least{.data_dir = "dir"};
    check(least.log_level == LogLevel::warn && least.bind.empty(), "Options have their defaults");
    check(Proposal{.name = "p"}.within == 1h, "a proposal is open for an hour");
}

}  // namespace behaviour
