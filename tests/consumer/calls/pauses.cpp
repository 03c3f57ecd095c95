#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_pause_calls(starling::Node& node, starling::Task& task) {
    namespace calls = starling::calls;
    use(node.ask(calls::pause_skill("llm", {.duration = 30s, .reason = "429"})));
    use(node.ask(calls::paused_skills()));
    use(node.ask(calls::resume_skill("llm")));
    use(node.ask(calls::yield_permit(task.award(), true)));
    use(node.ask(calls::yield_slot(task.award(), true)));
    use(node.ask(calls::fail_and_pause(task.release(), "429", 30s)));
}

}  // namespace consumer
