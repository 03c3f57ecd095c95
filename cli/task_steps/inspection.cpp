#include "cli/task_steps/inspection.hpp"

#include "cli/client/asking.hpp"
#include "cli/client/values.hpp"
#include "server/common/json.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t story_tasks_max = 8;  // each one costs a request

// The tasks that ran in a story, with those of its main chain first.
std::vector<std::string> tasks_in_story(const Value& story) {
    std::vector<std::string> ids;
    const Value::List& items = list_at(story, "items");
    const auto has_run = [&](const std::string& id) {
        return std::ranges::any_of(items, [&](const Value& step) {
            return text_at(step, "kind") == "attempt" && text_at(step, "subject") == id;
        });
    };
    for (const bool is_main : {true, false}) {
        for (auto step = items.rbegin(); step != items.rend(); ++step) {
            if (flag_at(*step, "main") != is_main || ids.size() == story_tasks_max) continue;
            const std::string id = text_at(*step, "subject");
            if (std::ranges::find(ids, id) == ids.end() && has_run(id)) ids.push_back(id);
        }
    }
    return ids;
}

}  // namespace

std::vector<Option> shown_step_options() {
    return options_and({{.name = "step",
                         .value = "NAME",
                         .help = "print only the whole value of this step or wait",
                         .only_flag = true}},
                       shown_value_options);
}

Result<Exit> print_step_of(const std::string& task, const Invocation& call,
                           const HttpClient& client, Terminal& terminal) {
    const auto step = client.get(fmt::format("/v1/tasks/{}/step{}", percent_encoded(task),
                                             query_of({{"name", call.text("step")}})));
    if (!step) return tl::unexpected(step.error());
    print_value(map_of(*step), at(*step, "value"), value_form(call), terminal);
    return Exit::ok;
}

Value with_task_cost(const Value& task, const HttpClient& client, Terminal& terminal) {
    auto cost = client.get("/v1/tasks/" + text_at(task, "id") + "/cost");
    Value::Map document = map_of(task);
    if (cost) {
        document["cost"] = std::move(*cost);
    } else {
        terminal.note("the cost is not known: " + cost.error().message);
    }
    return document;
}

Value with_task_steps(const Value& story, const HttpClient& client, Terminal& terminal) {
    Value::List tasks;
    for (const std::string& id : tasks_in_story(story)) {
        const auto task = client.get("/v1/tasks/" + percent_encoded(id));
        // A story outlives its tasks, and is also available without a quorum.
        if (!task && task.error().name != "task_not_found") {
            terminal.note("the steps of tasks may be missing: " + task.error().message);
            break;
        }
        if (!task || list_at(*task, "steps").empty()) continue;
        Value::Map brief;
        for (const char* field : {"id", "skill", "state", "steps", "step_count"}) {
            brief[field] = at(*task, field);
        }
        tasks.emplace_back(std::move(brief));
    }
    Value::Map document = map_of(story);
    if (!tasks.empty()) document["tasks"] = std::move(tasks);
    return document;
}

}  // namespace starling::cli
