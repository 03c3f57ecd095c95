// Pauses of skills: skill pause, resume and pauses.
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

namespace starling::cli {
namespace {

Result<std::string> paused_skill_target(const Invocation& call) {
    if (!call.words[0].empty()) return "/v1/pauses/" + percent_encoded(call.words[0]);
    return failure(ErrorCode::invalid, "skill_empty", "the skill is empty", "name a skill");
}

std::string pause_end_text(const Value& pause) {
    return at(pause, "until_at").is_null() ? "resumed" : text_at(pause, "until_at");
}

Result<Exit> skill_pause(const Invocation& call, Terminal& terminal) {
    const auto target = paused_skill_target(call);
    if (!target) return tl::unexpected(target.error());
    const auto duration = duration_of(call, "for");
    if (!duration) return tl::unexpected(duration.error());
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const Value::Map body{{"duration_ms", *duration},
                          {"reason", call.text("reason")},
                          {"agent", call.text("as")},
                          {"timeout_ms", timeout_value(call)}};
    return print(client->post(*target, body), terminal, [](const Value& pause) {
        return fmt::format("{}  paused until {}", printable(text_at(pause, "skill")),
                           pause_end_text(pause));
    });
}

Result<Exit> skill_resume(const Invocation& call, Terminal& terminal) {
    const auto target = paused_skill_target(call);
    if (!target) return tl::unexpected(target.error());
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const Value::Map body{{"timeout_ms", timeout_value(call)}};
    return print(client->remove(*target, body), terminal, [](const Value& resumed) {
        return printable(text_at(resumed, "skill")) +
               (flag_at(resumed, "was_paused") ? "  resumed" : "  was not paused");
    });
}

Result<Exit> skill_pauses(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print(client->get("/v1/pauses"), terminal, [](const Value& list) {
        std::vector<std::vector<std::string>> rows{{"SKILL", "SINCE", "UNTIL", "AGENT", "REASON"}};
        for (const Value& each : list_at(list, "items")) {
            rows.push_back({printable(text_at(each, "skill")), text_at(each, "since_at"),
                            pause_end_text(each), printable(text_at(each, "agent")),
                            printable(text_at(each, "reason"))});
        }
        return rows.size() == 1 ? std::string("no skill is paused\n") : table_text(rows);
    });
}

const std::vector<Command> pause_table{
    {.name = "skill pause",
     .group = "work",
     .summary = "start no more tasks of a skill, at any node",
     .usage = "SKILL",
     .options = {{"for", "TIME", "resume after TIME (default: not until skill resume)"},
                 {"reason", "TEXT", "a human-readable reason"},
                 {"as", "AGENT", "the agent name to act as"}},
     .examples = {"starling skill pause llm --for 30s --reason 'rate limited'"},
     .notes = "Running tasks continue. Other tasks wait with the reason paused and use no attempt, "
              "but their deadlines keep running. A new pause replaces the current one. To limit a "
              "skill instead, set max_running or rate in the policy.",
     .run = skill_pause},
    {.name = "skill resume",
     .group = "work",
     .summary = "end the pause of a skill",
     .usage = "SKILL",
     .examples = {"starling skill resume llm"},
     .run = skill_resume},
    {.name = "skill pauses",
     .group = "work",
     .summary = "list the paused skills",
     .examples = {"starling skill pauses"},
     .run = skill_pauses},
};

}  // namespace

std::span<const Command> pause_commands() {
    return pause_table;
}

}  // namespace starling::cli
