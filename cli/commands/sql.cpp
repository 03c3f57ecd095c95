// Read-only SQL: sql and sql --schema.
#include "base/csv.hpp"
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>

namespace starling::cli {
namespace {

std::string sql_cell_text(const Value& cell) {
    if (const auto* text = cell.as<std::string>()) return *text;
    if (const auto* bytes = cell.as<Value::Bytes>()) {
        return fmt::format("x'{:02x}'", fmt::join(*bytes, ""));
    }
    return cell.is_null() ? "NULL" : json_text(cell);
}

// NULL is an empty field, and an empty string is "".
std::string csv_field(const Value& cell) {
    if (cell.is_null()) return {};
    const auto* text = cell.as<std::string>();
    return text != nullptr ? csv_text(*text) : csv_quoted(sql_cell_text(cell));
}

// The head and the rows, with each cell as `show` writes it.
std::vector<std::vector<std::string>> sql_lines(const Value& result,
                                                std::string (*show)(const Value& cell)) {
    std::vector<std::vector<std::string>> lines;
    const auto add = [&](const Value& row) {
        auto& line = lines.emplace_back();
        const auto* cells = row.as<Value::List>();
        if (cells != nullptr) std::ranges::transform(*cells, std::back_inserter(line), show);
    };
    add(at(result, "columns"));
    std::ranges::for_each(list_at(result, "rows"), add);
    return lines;
}

void print_sql_result(const Invocation& call, const Value& result, Terminal& terminal) {
    if (call.format == Format::text && call.text("output") == "csv") {
        for (const auto& line : sql_lines(result, csv_field)) {
            terminal.value(fmt::format("{}", fmt::join(line, ",")));
        }
    } else if (call.format == Format::jsonl) {
        for (const Value& row : list_at(result, "rows")) terminal.text(json_text(row));
    } else if (call.format == Format::name) {
        for (const Value& row : list_at(result, "rows")) {
            terminal.text(printable(sql_cell_text(row[std::size_t{0}])));
        }
    } else {
        terminal.result(map_of(result), [&] {
            return table_text(sql_lines(
                result, [](const Value& cell) { return printable(sql_cell_text(cell)); }));
        });
    }
    if (flag_at(result, "partial")) {
        terminal.note(
            "warning: rows may be missing, because a node did not respond or is catching up");
    }
}

std::string sql_schema_text(const Value& schema) {
    std::string text;
    for (const Value& table : list_at(schema, "items")) {
        std::vector<std::vector<std::string>> rows;
        for (const Value& column : list_at(table, "columns")) {
            rows.push_back({"  " + text_at(column, "name"), text_at(column, "type"),
                            text_at(column, "description")});
        }
        text += fmt::format("{}{}: {}\n{}", text.empty() ? "" : "\n", text_at(table, "name"),
                            text_at(table, "description"), table_text(rows));
    }
    return text;
}

Result<Value::Map> sql_request_of(const Invocation& call) {
    const auto query =
        call.words[0] == "-" ? written_text("-") : written_text(call.words[0], "the query");
    if (!query) return tl::unexpected(query.error());
    Value::List parameters;
    for (const std::string& word : std::span(call.words).subspan(1)) {
        auto value = typed_value(word, call.has("text") ? WordType::text : WordType::as_it_looks);
        if (!value) return tl::unexpected(value.error());
        parameters.push_back(std::move(*value));
    }
    const auto max_rows = call.number("max-rows", 1, 100'000);
    if (!max_rows) return tl::unexpected(max_rows.error());
    return Value::Map{{"query", *query},
                      {"parameters", std::move(parameters)},
                      {"max_rows", *max_rows},
                      {"timeout_ms", timeout_value(call)}};
}

Result<Exit> sql_command(const Invocation& call, Terminal& terminal) {
    if (call.has("schema") != call.words.empty()) {
        return failure(ErrorCode::invalid, "bad_option", "sql takes either a query or --schema",
                       "starling help sql");
    }
    if (call.has("schema") && call.text("output") == "csv") {
        return failure(ErrorCode::invalid, "bad_option", "--schema has no CSV form", "use --json");
    }
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    if (call.has("schema")) return print(client->get("/v1/sql/schema"), terminal, sql_schema_text);
    const auto request = sql_request_of(call);
    if (!request) return tl::unexpected(request.error());
    const auto result = client->post("/v1/sql", *request);
    if (!result) return tl::unexpected(result.error());
    print_sql_result(call, *result, terminal);
    return Exit::ok;
}

const std::vector<Command> sql_command_table{
    {.name = "sql",
     .group = "state",
     .summary = "query keys, events, tasks and more with read-only SQL",
     .usage = "[QUERY] [PARAMETER...]",
     .words_max = 1024,
     .options = {{"schema", "", "list the tables and their columns"},
                 {"max-rows", "N", "refuse a result with more than N rows", "10000"},
                 {"text", "", "bind every parameter as a string, even if it looks like JSON"}},
     .examples = {"starling sql 'select key, value, agent from state limit 10'",
                  "starling sql 'select key from state where agent = ?' ann",
                  "starling sql 'select type, subject from events' -o csv",
                  "starling sql --schema"},
     .notes =
         "The dialect is SQLite's. Each parameter is bound to one ?, and is parsed like the value "
         "of starling set. The query - reads standard input. -o csv prints CSV, with a ' before "
         "text that a spreadsheet would run as a formula. -o jsonl prints one list per row, and "
         "-o name the first column. --timeout may be at most 60s.",
     .run = sql_command},
};

}  // namespace

std::span<const Command> sql_commands() {
    return sql_command_table;
}

}  // namespace starling::cli
