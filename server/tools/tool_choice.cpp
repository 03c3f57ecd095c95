// The groups of tools, and the list of those that a host has chosen for its model.
#include "server/common/words.hpp"
#include "server/tools/tools.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t skill_tools_max = 64;

struct ToolGroup {
    std::string_view name;
    std::span<const Tool> (*table)() = nullptr;
    bool is_default = false;
};

constexpr auto tool_groups = std::to_array<ToolGroup>({
    {"state", state_tools, true},
    {"acts", act_tools, true},
    {"claims", claim_tools, true},
    {"tasks", task_tools, true},
    {"work", work_tools, true},
    {"mail", mail_tools, true},
    {"mesh", mesh_tools, true},
    {"leases", lease_tools, true},
    {"events", event_tools, true},
    {"why", cause_tools, true},
    {"sql", sql_tools},
    {"search", search_tools},
    {"marks", mark_tools},
    {"features", feature_tools},
    {"ask", ask_tools},
    {"human", human_tools},
    {"votes", vote_tools},
    {"limits", limit_tools},
    {"schedules", schedule_tools},
    {"pauses", pause_tools},
    {"transactions", transaction_tools},
    {"output", output_tools},
    {"results", result_tools, true},
});

bool selects_tool(std::string_view name, const Tool& tool) {
    if (name != "default") return name == "all" || name == tool.group || name == tool.name;
    return std::ranges::find(tool_groups, tool.group, &ToolGroup::name)->is_default;
}

Error unknown_tool_group(const std::string& name) {
    std::string names = "default, all";
    for (const ToolGroup& group : tool_groups) names += ", " + std::string(group.name);
    return {ErrorCode::invalid, "tool_unknown", "there is no group or tool " + printable(name),
            "name a single tool, or one of the groups " + names, Changed::no};
}

Value::Map tool_document(const Tool& tool) {
    return {
        {"name", std::string(tool.name)},          {"description", std::string(tool.description)},
        {"input_schema", input_schema_of(tool)},   {"output_schema", output_schema_of(tool)},
        {"read_only", tool.effect == Tool::reads}, {"group", std::string(tool.group)}};
}

Value::Map skill_tool_document(const SkillTool& skill) {
    const Tool& offer = *std::ranges::find(tools(), "task_offer", &Tool::name);
    return {{"name", skill.name()},
            {"description", skill.description.empty()
                                ? "Has another agent run the skill " + skill.skill + "."
                                : skill.description},
            {"input_schema", skill.input_schema()},
            {"output_schema", output_schema_of(offer)},
            {"read_only", false},
            {"group", "skills"},
            {"skill", skill.skill},
            {"wraps", skill.wraps()},
            {"guessed", skill.source == SkillTool::Source::unknown}};
}

}  // namespace

std::span<const Tool> tools() {
    static const std::vector<Tool> all = [] {
        std::vector<Tool> joined;
        for (const ToolGroup& group : tool_groups) {
            for (const Tool& tool : group.table()) joined.emplace_back(tool).group = group.name;
        }
        return joined;
    }();
    return all;
}

bool ToolChoice::has(const Tool& tool) const {
    if (read_only && tool.effect != Tool::reads) return false;
    if (tool.name == "result_read" || (tool.name == "task_show" && !skills.empty())) return true;
    if (groups.empty() && skills.empty()) return selects_tool("default", tool);
    return std::ranges::any_of(groups, [&](const auto& name) { return selects_tool(name, tool); });
}

std::optional<Error> ToolChoice::fault() const {
    for (const std::string& name : groups) {
        const auto is_selected = [&](const Tool& tool) { return selects_tool(name, tool); };
        if (std::ranges::none_of(tools(), is_selected)) return unknown_tool_group(name);
    }
    const auto refusal = [](std::string message, std::string hint) {
        return Error{ErrorCode::invalid, "invalid", std::move(message), std::move(hint),
                     Changed::no};
    };
    if (read_only && !skills.empty()) {
        return refusal("the tool of a skill offers a task, so it cannot be read-only",
                       "omit the skills, or read-only mode");
    }
    if (skills.size() > skill_tools_max) {
        return refusal(fmt::format("{} skills were chosen, at most {} are allowed", skills.size(),
                                   skill_tools_max),
                       "task_offer calls any skill");
    }
    std::map<std::string, std::string> by_name;
    for (const std::string& skill : skills) {
        if (skill.empty()) return refusal("the name of a skill is empty", "omit it");
        const auto [other, is_new] = by_name.emplace(SkillTool{skill}.name(), skill);
        if (is_new) continue;
        return refusal(fmt::format("the skills {} and {} would both be the tool {}",
                                   printable(other->second), printable(skill), other->first),
                       "choose one of them; task_offer calls any skill");
    }
    return std::nullopt;
}

Value::Map tools_document(const ToolChoice& choice, std::span<const SkillTool> known) {
    Value::List items;
    for (const std::string& skill : choice.skills) {
        const auto found = std::ranges::find(known, skill, &SkillTool::skill);
        items.emplace_back(skill_tool_document(found == known.end() ? SkillTool{skill} : *found));
    }
    for (const Tool& tool : tools()) {
        if (choice.has(tool)) items.emplace_back(tool_document(tool));
    }
    return {{"items", std::move(items)}};
}

}  // namespace starling::cli
