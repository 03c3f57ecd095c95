#include "node/services/steps/wait_opening.hpp"

#include "base/hash.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/steps/owned_waits.hpp"
#include "node/services/steps/wait_probes.hpp"
#include "node/services/tasks/task_values.hpp"

namespace starling::node {

bool needs_opening(const TaskWait& wait) {
    return wait.kind != TaskStepKind::event || wait.duration.has_value() || wait.since_ms != 0;
}

// `subject` holds the key of a subtask. The epoch makes its key and the id of a question unique.
auction::Wait first_wait_of(const TaskWait& request, const RunSteps& run, std::uint64_t now_ms) {
    auction::Wait wait{.name = request.name, .kind = request.kind, .since_ms = request.since_ms};
    if (request.duration) {
        const auto length = std::chrono::ceil<std::chrono::milliseconds>(*request.duration);
        // The current millisecond has already begun.
        wait.until_ms =
            now_ms + (length.count() > 0 ? static_cast<std::uint64_t>(length.count()) + 1 : 0);
    }
    const auction::Parent parent{run.award.task, run.epoch.life()};
    const std::string suffix = Hasher("starling/v1/wait")
                                   .add(encoded(run.epoch))
                                   .add(request.name)
                                   .add(std::uint64_t{run.steps.at(request.name).openings})
                                   .finish()
                                   .hex()
                                   .substr(0, wait_suffix_digits);
    if (request.question) wait.subject = question_prefix_of(parent) + suffix;
    if (request.kind == TaskStepKind::owned)
        describe_owned(wait, request, question_prefix_of(parent) + suffix);
    if (request.task) {
        wait.subject = auction::subtask_key(parent, suffix);
        wait.task = auction::keyed_id(wait.subject);
    }
    return wait;
}

}  // namespace starling::node
