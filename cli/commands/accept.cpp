// Passing tasks to a new build: task accept and task stranded.
#include "base/characters.hpp"
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/commands/tasks.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"

#include <string>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

// A backslash escapes an equals sign in the old name.
Result<Value::Map> renames_of(const Invocation& call) {
    Value::Map renames;
    for (const std::string& text : call.texts("rename")) {
        std::size_t sign = 0;
        while (sign < text.size() && text[sign] != '=') sign += text[sign] == '\\' ? 2U : 1U;
        if (sign >= text.size() ||
            !renames.emplace(text.substr(0, sign), text.substr(sign + 1)).second) {
            return failure(ErrorCode::invalid, "bad_option",
                           "invalid --rename " + printable(text) +
                               ": expected OLD=NEW, once for each old name",
                           "starling help task accept");
        }
    }
    return renames;
}

std::string accepted_text(const Value& accepted) {
    std::string text;
    for (const Value& build : list_at(accepted, "builds")) {
        const std::int64_t tasks = number_at(build, "tasks");
        const std::string agent = printable(text_at(build, "agent"));
        text += "accepted build " + printable(text_at(build, "to")) +
                (agent.empty() ? "" : " of " + agent) + " for " +
                (flag_at(accepted, "partial") ? "at least " : "") + std::to_string(tasks) +
                (tasks == 1 ? " task" : " tasks") + " of the skill '" +
                printable(text_at(accepted, "skill")) + "'\n";
    }
    return text;
}

std::string fresh_start_text(const Value& /*accepted*/) {
    return "the next run of the task starts afresh, and repeats its effects\n";
}

Result<Exit> task_accept(const Invocation& call, Terminal& terminal) {
    const std::string skill = call.text("skill");
    if (call.words.empty() == skill.empty()) {
        return failure(ErrorCode::invalid, "missing_argument",
                       "expected either a task, or --skill with the name of a skill",
                       "starling help task accept");
    }
    const auto renames = renames_of(call);
    if (!renames) return tl::unexpected(renames.error());
    Value::Map body{{"rename", *renames}};
    for (const char* list : {"add", "drop", "reuse", "from"})
        body[list] = texts_value(call.texts(list));
    for (const char* text : {"to", "agent", "revision"}) {
        if (call.has(text)) body[text] = call.text(text);
    }
    if (call.has("afresh")) body["afresh"] = true;
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto target =
        skill.empty() ? task_target(call, *client) : "/v1/skills/" + percent_encoded(skill);
    if (!target) return tl::unexpected(target.error());
    return print(client->post(*target + "/accept", body), terminal,
                 call.has("afresh") ? fresh_start_text : accepted_text);
}

std::string stranded_text(const Value& stranded) {
    std::string text;
    for (const Value& each : list_at(stranded, "items"))
        text += printable(text_at(each, "message")) + '\n';
    return text;
}

// The node leaves out skills without a worker, which must not read as if their tasks could go on.
Result<std::string> none_stranded_text(const std::string& skill, const HttpClient& client) {
    if (skill.empty())
        return std::string("no task needs an acceptance; skills without a worker are not checked");
    const auto agents = all_pages(client, [&](const std::string& after) {
        return "/v1/agents" + query_of({{"skill", skill}, {"after", after}});
    });
    if (!agents) return tl::unexpected(agents.error());
    if (!agents->empty()) return std::string("no task needs an acceptance");
    return "the skill '" + printable(skill) +
           "' has no worker, so none of its unfinished tasks can continue; to list them, run: "
           "starling task ls --skill " +
           printable(shell_word(skill));
}

Result<Exit> task_stranded(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const std::string skill = call.text("skill");
    const auto stranded =
        client->get("/v1/stranded" + (skill.empty() ? "" : "?skill=" + percent_encoded(skill)));
    if (stranded && list_at(*stranded, "items").empty()) {
        const auto text = none_stranded_text(skill, *client);
        if (!text) return tl::unexpected(text.error());
        terminal.note(*text);
    }
    return print(stranded, terminal, stranded_text);
}

Option accept_option(std::string_view name, std::string_view value, std::string_view help,
                     bool repeats = false) {
    return {.name = name, .value = value, .help = help, .repeats = repeats, .only_flag = true};
}

const std::vector<Command> accept_table{
    {.name = "task accept",
     .group = "work",
     .summary = "let a new build continue unfinished tasks, and declare how its calls differ",
     .usage = "[ID]",
     .options =
         {accept_option("skill", "SKILL", "instead of ID: all unfinished tasks of this skill"),
          accept_option("add", "NAME", "this new call may begin before recorded ones", true),
          accept_option(
              "drop", "NAME",
              "the new code need not reach this record; changed writes of this step take effect",
              true),
          accept_option("rename", "OLD=NEW", "the call NEW takes the record and step key of OLD",
                        true),
          accept_option("reuse", "NAME", "this record answers a changed call, question or write",
                        true),
          accept_option("from", "BUILD", "only tasks of this build, whatever its agent name", true),
          accept_option("to", "BUILD",
                        "instead of the newest attached build of the same agent name"),
          accept_option("agent", "NAME",
                        "the agent name of the new build; needed if it is not attached"),
          accept_option("revision", "TEXT", "the revision of a build that is not attached"),
          accept_option("afresh", "",
                        "discard the records of ID, so that any worker repeats its effects")},
     .examples = {"starling task accept --skill order", "starling task accept o-17 --add audit",
                  "starling task accept --skill order --rename pay=charge"},
     .notes = "Check first that the new code fits the recorded results. In a name, * stands for "
              "any text, as in --rename '*=refund.*'. Declarations accumulate while a task sleeps "
              "through several deploys.",
     .run = task_accept},
    {.name = "task stranded",
     .group = "work",
     .summary = "count the unfinished tasks that no attached build may continue",
     .options = {accept_option("skill", "SKILL", "only tasks of this skill")},
     .examples = {"starling task stranded"},
     .notes = "It includes suspended tasks, and leaves out skills that have no worker.",
     .run = task_stranded},
};

}  // namespace

std::span<const Command> accept_commands() {
    return accept_table;
}

}  // namespace starling::cli
