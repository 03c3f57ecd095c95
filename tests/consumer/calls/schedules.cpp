// Uses every call for schedules, so that the linker needs them.
#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_all_schedules(starling::Node& node) {
    namespace calls = starling::calls;
    starling::ScheduleSpec spec;
    spec.zone = starling::find_time_zone("UTC").value_or(starling::TimeZone{});
    use(node.ask(calls::set_schedule(spec)));
    use(node.ask(calls::find_schedule("name")));
    use(node.ask(calls::list_schedules()));
    use(node.ask(calls::pause_schedule("name")));
    use(node.ask(calls::resume_schedule("name")));
    use(node.ask(calls::run_schedule("name")));
    use(node.ask(calls::remove_schedule("name")));
    static_cast<void>(starling::due_times(spec, starling::scheduled_ms("key"), 1));
    static_cast<void>(name_of(spec.overlap));
}

}  // namespace consumer
