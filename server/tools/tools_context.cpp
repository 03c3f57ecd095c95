// Tools of a model: SQL, marks and features.
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/sql/query.hpp"
#include "server/tools/tools.hpp"
#include <starling/feature.hpp>
#include <starling/mark.hpp>

#include <utility>

namespace starling::cli {
namespace {

void query_as_model(ToolCall& call) {
    Fields& in = call.arguments;
    SqlQuery query{in.required("query"), in.value("parameters"), call.seconds("timeout_seconds"),
                   call.number("max_rows")};
    if (const auto error = in.error()) return call.answer.refuse(*error);
    start_sql(call.node, std::move(query), call.answer.exchange(),
              [answer = call.answer](Result<Value::Map> result) {
                  if (!result) return answer.refuse(result.error());
                  Value::Map shown{{"columns", std::move((*result)["columns"])},
                                   {"rows", std::move((*result)["rows"])}};
                  if ((*result)["partial"] == Value(true)) shown["partial"] = true;
                  answer.give(std::move(shown));
              });
}

void list_sql_tables(ToolCall& call) {
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(sql_schema());
}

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

void get_model_feature(ToolCall& call) {
    Fields& in = call.arguments;
    FeatureQuery query{
        .name = in.required("name"), .subject = in.required("subject"), .trace = call.trace};
    if (in.has("max_age_seconds")) query.max_age = call.seconds("max_age_seconds");
    if (const auto error = in.error()) return call.answer.refuse(*error);
    call.answer.keep(call.node.follow(calls::await_feature(query),
                                      [answer = call.answer](const Result<FeatureValue>& found) {
                                          if (!found) return answer.refuse(found.error());
                                          answer.give({{"value", found->value},
                                                       {"agent", found->by},
                                                       {"age", duration_text(found->age)}});
                                      }));
}

void list_model_features(ToolCall& call) {
    const std::string after = call.arguments.text("after");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::features(after)), [](const FeaturePage& page) {
        return shown_page(page, shown_each(page.features, [](const FeatureInfo& feature) {
                              return Value::Map{{"name", feature.name},
                                                {"agent", feature.agent},
                                                {"served", !feature.nodes.empty()}};
                          }));
    });
}

const std::vector<Tool> sql_tool_table{
    {"sql",
     "Runs a read-only SQLite query on state(key, value, agent, time), history, events, tasks, "
     "agents and the other tables of sql_schema. Values are JSON: select key from state where key "
     "like 'customer/%' and value->>'$.health' < 3.",
     Tool::reads,
     query_as_model,
     "columns:[string] rows:[[any]] partial?:bool",
     {{"query", "one SELECT statement", Field::text, Field::required},
      {.name = "parameters",
       .help = "a value for each ? in the query",
       .kind = Field::maps,
       .type = "[any]"},
      ranged("max_rows", "a longer result is an error, so use LIMIT", {1, 10'000}, 200),
      ranged("timeout_seconds", "the query is stopped after this time", {1, tool_wait_seconds_max},
             tool_brief_wait_seconds)}},
    {"sql_schema", "Lists the tables and columns that the sql tool can read.", Tool::reads,
     list_sql_tables, "items:[(name description columns:[(name type description)])]"},
};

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

const std::vector<Tool> feature_tool_table{
    {"feature_get",
     "Returns a feature: a derived value such as a customer's risk score. If no stored value is "
     "recent enough, the agent that serves the feature computes one.",
     Tool::changes,
     get_model_feature,
     "value:any agent age",
     {{"name", "from feature_list", Field::text, Field::required},
      {"subject", "what the value is about, such as a customer", Field::text, Field::required},
      ranged("max_age_seconds", "the oldest acceptable value; default any", {0, 366ULL * 86'400})}},
    {"feature_list",
     "Lists the features that agents have defined.",
     Tool::reads,
     list_model_features,
     "items:[(name agent served:bool)] more_after?",
     {cursor_argument()}},
};

}  // namespace

std::span<const Tool> sql_tools() {
    return sql_tool_table;
}

std::span<const Tool> mark_tools() {
    return mark_tool_table;
}

std::span<const Tool> feature_tools() {
    return feature_tool_table;
}

}  // namespace starling::cli
