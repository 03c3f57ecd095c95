// Tools of a model: SQL.
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/sql/query.hpp"
#include "server/tools/tools.hpp"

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

}  // namespace

std::span<const Tool> sql_tools() {
    return sql_tool_table;
}

}  // namespace starling::cli
