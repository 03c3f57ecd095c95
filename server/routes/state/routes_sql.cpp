// Read-only SQL (server/sql/query.hpp).
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/sql/query.hpp"

namespace starling::cli {
namespace {

void post_sql_query(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    SqlQuery query{in.required("query"), in.value("parameters")};
    query.timeout = in.duration("timeout_ms", query.timeout);
    query.max_rows = in.number("max_rows", query.max_rows, {1, sql_rows_max});
    const Value& given = query.parameters;
    if (!given.is_null() && given.as<Value::List>() == nullptr &&
        given.as<Value::Map>() == nullptr) {
        in.fault("parameters", "parameters must be a list or a map");
    }
    if (query.timeout.count() <= 0 || query.timeout > sql_timeout_max) {
        in.fault("timeout_ms", "the timeout of a query must be between 1 ms and 60 s");
    }
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_sql(node, std::move(query), exchange);
}

void get_sql_schema(Node& /*node*/, const HttpRequest& request, const Exchange& exchange) {
    if (const auto error = Fields::of_query(request).error()) return exchange.fail(*error);
    exchange.reply(Value(sql_schema()));
}

const std::vector<Route> sql_route_table{
    {"POST",
     "/v1/sql",
     needs(scope::any),
     "SqlResult",
     "runs a read-only SQL query over keys, events, tasks and other tables",
     post_sql_query,
     {{"query", "one SELECT in the dialect of SQLite", Field::text, Field::required},
      {"parameters", "a list of values for `?`, or a map of values for `:name`", Field::value},
      {"timeout_ms", "how long the query may take, up to 60 s (default 5 s)", Field::duration},
      {"max_rows", "refuse a result with more rows, up to 100,000 (default 10,000)",
       Field::number}},
     Answer::late},
    {"GET", "/v1/sql/schema", needs(scope::any), "SqlSchema", "lists the tables and columns of SQL",
     get_sql_schema},
};

}  // namespace

std::span<const Route> sql_routes() {
    return sql_route_table;
}

}  // namespace starling::cli
