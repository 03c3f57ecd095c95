// Tools of a model: marks.
#include "server/tools/tools.hpp"

#include "server/documents/fields.hpp"
#include <starling/mark.hpp>

namespace starling::cli {
namespace {

Value::Map shown_model_mark(const MarkStrength& mark) {
    return {{"key", mark.key}, {"strength", mark.strength}};
}

void mark_as_model(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string key = in.required("key");
    const double amount = call.real("amount");
    const MarkOptions options{call.seconds("half_life_seconds"), in.text("id")};
    if (const auto error = in.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::mark(key, amount, options)), shown_model_mark);
}

void list_model_marks(ToolCall& call) {
    const std::string prefix = call.arguments.text("prefix");
    const std::uint32_t top = call.number("top");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::marks(prefix, top)), [](const MarkList& list) {
        return Value::Map{{"items", shown_each(list.items, shown_model_mark)}, {"more", list.more}};
    });
}

const std::vector<Tool> mark_tool_table{
    {"mark_add",
     "Adds to a mark: a shared number that fades over time. Use marks to tell other agents what "
     "works well or is busy now. Returns its present strength.",
     Tool::changes,
     mark_as_model,
     "key strength:number",
     {{"key", "a path such as route/a-b", Field::text, Field::required},
      {.name = "amount",
       .help = "negative to weaken the mark",
       .kind = Field::value,
       .type = "number",
       .preset = 1},
      ranged("half_life_seconds", "the amount halves in this time", {1, 30ULL * 86'400}, 60),
      {"id", "idempotency key"}},
     "key"},
    {"mark_list",
     "Lists marks with their present strength, strongest first.",
     Tool::reads,
     list_model_marks,
     "items:[(key strength:number)] more:bool",
     {{"prefix", "key prefix, such as route/; omit for all marks"},
      ranged("top", "number of marks", {1, 200}, 20)}},
};

}  // namespace

std::span<const Tool> mark_tools() {
    return mark_tool_table;
}

}  // namespace starling::cli
