// The tool that reads the output of a task.
#include "server/tools/tools.hpp"

#include <starling/task_output.hpp>

namespace starling::cli {
namespace {

// A model reads one text more cheaply than a list of tokens, so neighbouring texts are joined.
Value::Map joined_output(const OutputPage& page) {
    Value::Map shown{{"ended", page.ended}, {"more_after", page.last}};
    Value::List items;
    for (const OutputChunk& chunk : page.items) {
        if (chunk.is_void) return {{"items", items}, {"ended", false}, {"restart", true}};
        const auto* text = chunk.data.as<std::string>();
        const auto* before = items.empty() ? nullptr : items.back().as<std::string>();
        if (text != nullptr && before != nullptr) {
            items.back() = *before + *text;
        } else {
            items.push_back(chunk.data);
        }
    }
    if (page.ended) shown.erase("more_after");
    shown["items"] = std::move(items);
    return shown;
}

void read_output(ToolCall& call) {
    auto request = calls::task_output(call.arguments.required("task"), call.arguments.text("after"),
                                      call.seconds("wait_seconds"));
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give_while_connected(call.node, std::move(request), joined_output);
}

const std::vector<Tool> output_tool_table{
    {"task_output",
     "Reads what a task has emitted so far. With restart, a part of it ran again: discard what you "
     "have read, and call without after.",
     Tool::reads,
     read_output,
     "items:[any] ended:bool restart?:bool more_after?",
     {{"task", "the id or key of the task", Field::text, Field::required},
      cursor_argument(),
      wait_argument("wait for more output", 0)}},
};

}  // namespace

std::span<const Tool> output_tools() {
    return output_tool_table;
}

}  // namespace starling::cli
