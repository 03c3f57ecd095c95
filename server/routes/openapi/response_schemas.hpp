// The JSON Schemas of the responses, read from schemas.txt in this folder and in those of the
// features. They are text, which the build embeds, so that they cost no compile time.
//
// A line of schemas.txt is NAME TYPE DESCRIPTION. Lines with an indent of two are the members of
// the definition above them, and a line with an indent of four continues the previous line.
//
//   NAME?       a member that may be absent
//   ...Page     the members of an earlier definition
//   record      an object with these members
//   fragment    members for other definitions to include; it has no schema of its own
//   object      an object that may have further members
//   stream      a server-sent event; the members are the event names, besides `error` and `lagged`
//   string, time, int (64 bits), number, bool, true, false, any, or the name of a definition
//   {a,b}       one of these strings
//   [T]  T?  T|U   an array; T or null; T or U
//
// The schema of a record permits further members, because later versions may add some.
// tests/cli/clients_test.py fails if a real response has a member that is not listed.
//
// Pure functions of constants, thread safe.
#pragma once

#include <starling/value.hpp>

#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {

struct ResponseSchema {
    std::string status;
    Value schema;             // null if the response has no body
    std::string description;  // may be empty
};

// All definitions, by name. They refer to each other as #/components/schemas/NAME.
[[nodiscard]] Value::Map named_schemas();

// Parses Route::responses.
[[nodiscard]] std::vector<ResponseSchema> response_schemas(std::string_view lines);

// The schema of a type in the notation above.
[[nodiscard]] Value::Map schema_of_type(std::string_view type);

}  // namespace starling::cli
