// Read-only SQL over the data of a node (docs/guides/sql.md).
//
//   server's thread ──start──> a thread of the query ──SQLite──> tables ──paged calls──> node
//
// Invariants:
//   I1  A query reads only through calls of `node`, so it has the caller's rights.
//   I2  The client gets a response by the deadline. The query stops at the deadline, when the
//       client disconnects and when the server ends, and it does not use `node` after that.
//   I3  At most sql_running_max queries run in a process. Others wait for their turn.
//
// Errors: sql_invalid, sql_limit, overloaded, and those of the calls that read the tables.
// Not thread safe: call these functions in the server's thread, which also polls the node.
#pragma once

#include "server/http/server.hpp"
#include <starling/node.hpp>

#include <chrono>
#include <cstddef>
#include <functional>
#include <string>

namespace starling::cli {

inline constexpr std::size_t sql_running_max = 4;
inline constexpr std::size_t sql_started_max = 64;  // running or waiting
inline constexpr std::size_t sql_rows_max = 100'000;
inline constexpr std::size_t sql_result_bytes = 16 * 1024 * 1024;
inline constexpr std::size_t sql_memory_bytes = 128 * 1024 * 1024;
inline constexpr std::chrono::milliseconds sql_timeout_max = std::chrono::seconds(60);

struct SqlQuery {
    std::string text;
    Value parameters{};  // a list, a map by name, or null
    std::chrono::milliseconds timeout = std::chrono::seconds(5);
    std::size_t max_rows = 10'000;
};

// Calls `then` once, in the server's thread, unless the client disconnects. The document has
// columns, rows, as_of_ms, partial and took_ms.
void start_sql(Node& node, SqlQuery query, const Exchange& exchange,
               std::function<void(Result<Value::Map>)> then);

// Responds with that document. The query's thread writes the JSON, so that a large result does not
// delay other clients.
void answer_sql(Node& node, SqlQuery query, const Exchange& exchange);

// The tables with their columns.
[[nodiscard]] Value::Map sql_schema();

}  // namespace starling::cli
