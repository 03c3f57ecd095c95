// The requests that pause and resume skills.
#include "node/calls/pauses.hpp"
#include "node/client/questions.hpp"

namespace starling::calls {

Request<SkillPause> pause_skill(const std::string& skill, const PauseOptions& options) {
    return detail::request_of(node::SkillPauseAsk{skill, options});
}

Request<ResumedSkill> resume_skill(const std::string& skill, std::chrono::nanoseconds timeout) {
    return detail::request_of(node::SkillResumeAsk{skill, timeout});
}

Request<SkillPauses> paused_skills() {
    return detail::request_of(node::SkillPausesAsk{});
}

Request<TaskReport> fail_and_pause(const Award& award, const std::string& reason,
                                   std::chrono::nanoseconds duration) {
    return detail::request_of(node::TaskFailAndPauseAsk{award, reason, duration});
}

Request<TaskReport> yield_permit(const Award& award, bool yields) {
    return detail::request_of(node::PermitYieldAsk{award, yields});
}

Request<TaskReport> yield_slot(const Award& award, bool yields) {
    return detail::request_of(node::PermitYieldAsk{award, yields, true});
}

}  // namespace starling::calls
