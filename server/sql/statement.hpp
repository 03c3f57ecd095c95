// Runs one SELECT in an empty in-memory database that has only the virtual tables.
//
// Invariant:
//   I1  A statement cannot write, attach a database, load an extension or touch a file.
//
// Errors: as in query.hpp. Not thread safe: it runs in the query's thread.
#pragma once

#include "server/sql/query.hpp"
#include "server/sql/table.hpp"

namespace starling::cli {

[[nodiscard]] Result<Value::Map> run_sql_statement(const SqlQuery& query, SqlReader& reader);

}  // namespace starling::cli
