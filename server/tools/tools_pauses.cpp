// Tools of a model: pauses of skills.
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/tools/tools.hpp"
#include <starling/pause.hpp>

namespace starling::cli {
namespace {

Value::Map shown_model_pause(const SkillPause& pause) {
    Value::Map shown{{"skill", pause.skill}};
    put_text(shown, "reason", pause.reason);
    put_text(shown, "agent", pause.agent);
    if (pause.until_ms != 0) shown["until"] = time_text(pause.until_ms);
    return shown;
}

void pause_skill_as_model(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string skill = in.required("skill");
    PauseOptions options{.reason = in.text("reason"), .agent = call.agent};
    if (in.has("seconds")) options.duration = call.seconds("seconds");
    if (const auto error = in.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::pause_skill(skill, options)), shown_model_pause);
}

void resume_skill_as_model(ToolCall& call) {
    const std::string skill = call.arguments.required("skill");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::resume_skill(skill)), [](const ResumedSkill& resumed) {
        return Value::Map{{"skill", resumed.skill}, {"was_paused", resumed.was_paused}};
    });
}

void list_model_pauses(ToolCall& call) {
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::paused_skills()), [](const SkillPauses& pauses) {
        return Value::Map{{"items", shown_each(pauses.items, shown_model_pause)}};
    });
}

const ToolField paused_skill_argument{"skill", "from agent_list", Field::text, Field::required};

const std::vector<Tool> pause_tool_table{
    {"skill_pause",
     "Pauses a skill in the whole mesh: its tasks wait, and running ones continue.",
     Tool::changes,
     pause_skill_as_model,
     "skill reason? agent? until?",
     {paused_skill_argument,
      ranged("seconds", "how long; default until skill_resume", {1, 30ULL * 86'400}),
      {"reason", "shown to people and other agents"}}},
    {"skill_resume",
     "Ends the pause of a skill, so that its tasks start again.",
     Tool::changes,
     resume_skill_as_model,
     "skill was_paused:bool",
     {paused_skill_argument}},
    {"skill_pauses", "Lists the skills that are paused, and why.", Tool::reads, list_model_pauses,
     "items:[(skill reason? agent? until?)]"},
};

}  // namespace

std::span<const Tool> pause_tools() {
    return pause_tool_table;
}

}  // namespace starling::cli
