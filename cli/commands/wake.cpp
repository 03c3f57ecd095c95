// Waking suspended tasks: task wake.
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

Result<Value::List> wake_all_pages(const HttpClient& client, const std::string& target) {
    Value::List tasks;
    for (Value::Map body;;) {
        const auto page = client.post(target + "/wake", body);
        if (!page) {
            Error error = page.error();
            if (!tasks.empty()) error.changed = Changed::yes;
            return tl::unexpected(std::move(error));
        }
        const auto& woken = list_at(*page, "items");
        tasks.insert(tasks.end(), woken.begin(), woken.end());
        if (!flag_at(*page, "more")) return tasks;
        body["after"] = at(*page, "last");
    }
}

std::string woken_tasks_text(const Value& woken) {
    std::string text;
    for (const Value& each : list_at(woken, "items")) text += text_at(each, "id") + "  woken\n";
    return text;
}

Result<Exit> task_wake(const Invocation& call, Terminal& terminal) {
    const std::string skill = call.text("skill");
    if (call.words.empty() == skill.empty()) {
        return failure(ErrorCode::invalid, "missing_argument",
                       "expected either a task, or --skill with the name of a skill",
                       "starling help task wake");
    }
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto target =
        skill.empty() ? task_target(call, *client) : "/v1/skills/" + percent_encoded(skill);
    if (!target) return tl::unexpected(target.error());
    const auto tasks = wake_all_pages(*client, *target);
    if (!tasks) return tl::unexpected(tasks.error());
    Value::List items;
    for (const Value& id : *tasks) items.emplace_back(Value::Map{{"id", id}});
    if (items.empty()) {
        terminal.note(skill.empty()
                          ? "the task is not suspended; starling task show gives its state"
                          : "no task of the skill " + printable(skill) + " is suspended");
    }
    const auto exit =
        print(Value(Value::Map{{"items", std::move(items)}}), terminal, woken_tasks_text);
    return exit && tasks->empty() && skill.empty() ? Exit::precondition : exit;
}

const std::vector<Command> wake_table{
    {.name = "task wake",
     .group = "work",
     .summary = "run a suspended task again, so that new code can change what it waits for",
     .usage = "[ID]",
     .options = {{.name = "skill",
                  .value = "SKILL",
                  .help = "instead of ID: wake all suspended tasks of this skill",
                  .only_flag = true}},
     .examples = {"starling task wake job-17", "starling task wake --skill order"},
     .notes = "Deploy the new code first. With unchanged code, the task waits again and loses "
              "nothing. Exit code 5: the task is not suspended.",
     .run = task_wake},
};

}  // namespace

std::span<const Command> wake_commands() {
    return wake_table;
}

}  // namespace starling::cli
