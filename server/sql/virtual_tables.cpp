// Presents the tables of table.hpp to SQLite as virtual tables, and adds similarity().
#include "base/characters.hpp"
#include "base/timestamp.hpp"
#include "base/vectors.hpp"
#include "server/sql/table.hpp"

#include <fmt/format.h>
#include <sqlite3.h>

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <utility>

namespace starling::cli {
namespace {

// Reads a table through SqlTable::fetch. A table that no condition can narrow is read once for the
// whole query, so that a join does not repeat its calls for each row.
class PagedCursor final : public SqlCursor {
public:
    PagedCursor(SqlSession& session, const SqlTable& table, SqlScan scan)
        : session_(session), table_(table), scan_(std::move(scan)) {
        const auto is_plain = [](const SqlColumn& column) { return column.use == SqlUse::none; };
        if (std::ranges::all_of(table.columns, is_plain)) {
            page_ = &session.kept.try_emplace(table.name, own_).first->second;
        }
    }

    ~PagedCursor() override { session_.memory.add(-own_weight_); }

    bool next() override {
        while (taken_ == page_->rows.size()) {
            if (!page_->more || !fetch()) return false;
        }
        ++taken_;
        return true;
    }

    void column(std::size_t index, sqlite3_context* result) override {
        set_sql_result(result, table_.columns[index].type, page_->rows[taken_ - 1].at(index));
    }

private:
    bool fetch() {
        auto page = table_.fetch(session_, scan_, page_->last);
        if (!page) {
            session_.error = page.error();
            return false;
        }
        std::int64_t weight = 0;
        for (const Value::List& row : page->rows) {
            for (const Value& cell : row) weight += sql_weight_of(cell);
        }
        if (!session_.memory.take(weight - own_weight_)) {
            session_.error = sql_out_of_memory();
            return false;
        }
        if (page_ == &own_) {
            own_.rows.clear();
            own_weight_ = weight;
            taken_ = 0;
        }
        for (Value::List& row : page->rows) page_->rows.push_back(std::move(row));
        page_->last = page->last;
        page_->more = page->more;
        return true;
    }

    SqlSession& session_;
    const SqlTable& table_;
    SqlScan scan_;
    SqlPage own_{.more = true};
    std::int64_t own_weight_ = 0;
    SqlPage* page_ = &own_;
    std::size_t taken_ = 0;
};

// One way to read a table: the bounds without their values, and the columns that are used.
struct VirtualTable : sqlite3_vtab {
    SqlSession* session = nullptr;
    const SqlTable* table = nullptr;
    std::vector<SqlScan> plans{};
};

struct VirtualCursor : sqlite3_vtab_cursor {
    std::unique_ptr<SqlCursor> rows{};
    bool is_at_end = true;
};

int connect_table(sqlite3* db, SqlSession& session, const char* name, sqlite3_vtab** connected) {
    constexpr auto affinities = std::to_array<std::string_view>(
        {"TEXT", "INTEGER", "REAL", "NUMERIC", "TEXT COLLATE instant"});
    const SqlTable& table = *std::ranges::find(sql_tables(), name, &SqlTable::name);
    std::string columns;
    for (const SqlColumn& column : table.columns) {
        columns += fmt::format("\"{}\" {}{}, ", column.name,
                               affinities.at(static_cast<std::size_t>(column.type)),
                               column.use == SqlUse::argument ? " HIDDEN" : "");
    }
    // SQLite recognises a row that two sides of an OR return by its primary key.
    const std::string declaration =
        fmt::format("CREATE TABLE t({}PRIMARY KEY({})) WITHOUT ROWID", columns, table.identity);
    session.is_declaring = true;
    const int status = sqlite3_declare_vtab(db, declaration.c_str());
    session.is_declaring = false;
    if (status != SQLITE_OK) return status;
    *connected = new VirtualTable{{}, &session, &table};
    session.tables[std::bit_cast<std::uintptr_t>(*connected)] = &table;
    return SQLITE_OK;
}

// Nothing if the condition cannot narrow the scan.
std::optional<SqlOperator> narrowing_operator(sqlite3_index_info* info, int index,
                                              const SqlColumn& column) {
    const SqlUse use = column.use;
    const int op = info->aConstraint[index].op;
    if (use == SqlUse::ordered && op == SQLITE_INDEX_CONSTRAINT_LIKE) return SqlOperator::like;
    if (use == SqlUse::ordered && op == SQLITE_INDEX_CONSTRAINT_GLOB) return SqlOperator::glob;
    const bool is_equal = op == SQLITE_INDEX_CONSTRAINT_EQ;
    const bool is_above = op == SQLITE_INDEX_CONSTRAINT_GT || op == SQLITE_INDEX_CONSTRAINT_GE;
    const bool is_below = op == SQLITE_INDEX_CONSTRAINT_LT || op == SQLITE_INDEX_CONSTRAINT_LE;
    const bool fits = is_equal || (use == SqlUse::ordered && (is_above || is_below));
    if (use == SqlUse::none || !fits) return std::nullopt;
    const char* own_collation = column.type == SqlType::time ? "instant" : "BINARY";
    if (sqlite3_stricmp(sqlite3_vtab_collation(info, index), own_collation) != 0)
        return std::nullopt;
    if (is_equal) return SqlOperator::equal;
    return is_above ? SqlOperator::above : SqlOperator::below;
}

Error sql_not_a_time(std::string_view text) {
    return sql_invalid(
        "the query compares a time with " + printable(shortened(text, 64)) + ", which is not one",
        "times are text: use datetime('now', '-1 hour') or '2025-01-15T10:00:00Z', or compare "
        "unixepoch(time) with a number");
}

// SQLite would compare a number, or a date that does not exist, without an error. The beginning of
// a time, such as '2025-01', sorts as the user expects.
std::optional<Error> fault_in_time_operand(const Value& operand) {
    if (operand.as<std::int64_t>() != nullptr || operand.as<double>() != nullptr)
        return sql_not_a_time(operand.json());
    const auto* text = operand.as<std::string>();
    constexpr std::string_view first = "0000-01-01 00:00";
    if (text == nullptr || Timestamp::parse(*text)) return std::nullopt;
    const std::string_view rest = first.substr(std::min(text->size(), first.size()));
    if (Timestamp::parse(*text + std::string(rest))) return std::nullopt;
    return sql_not_a_time(*text);
}

// Has SQLite pass the other operands of times after the bounds, so that begin_scan can check them.
// An IN would repeat the scan for each value, so it is left to the collation.
void request_time_operands(const SqlTable& table, sqlite3_index_info* info, int arguments) {
    for (int i = 0; i < info->nConstraint; ++i) {
        const auto& condition = info->aConstraint[i];
        int& argument = info->aConstraintUsage[i].argvIndex;
        if (condition.iColumn < 0 || condition.usable == 0 || argument != 0) continue;
        const bool compares = condition.op <= SQLITE_INDEX_CONSTRAINT_GE;  // =, >, <=, < and >=
        const SqlType type = table.columns[static_cast<std::size_t>(condition.iColumn)].type;
        if (compares && type == SqlType::time && sqlite3_vtab_in(info, i, -1) == 0)
            argument = ++arguments;
    }
}

// The costs are guesses. They only have to prefer a narrower scan.
double rows_expected(const SqlTable& table, const SqlScan& plan) {
    const auto has = [&](SqlUse use) {
        return std::ranges::find(table.columns, use, &SqlColumn::use) != table.columns.end();
    };
    if (has(SqlUse::required)) return plan.bounds.empty() ? 1e18 : 10;
    if (!has(SqlUse::ordered) && !has(SqlUse::equal)) return 100;
    double rows = 1e6;
    for (const SqlBound& bound : plan.bounds) {
        // Only a key is found without a walk through the whole table.
        const bool is_lookup = table.fetch == nullptr && bound.op == SqlOperator::equal;
        rows /= is_lookup ? 1e6 : 10;
    }
    return std::max(rows, 1.0);
}

int plan_scan(sqlite3_vtab* base, sqlite3_index_info* info) {
    auto& self = static_cast<VirtualTable&>(*base);
    SqlScan plan{{}, info->colUsed};
    for (int i = 0; i < info->nConstraint; ++i) {
        const auto& condition = info->aConstraint[i];
        if (condition.iColumn < 0) continue;
        const SqlColumn& column = self.table->columns[static_cast<std::size_t>(condition.iColumn)];
        const auto op = narrowing_operator(info, i, column);
        if (!op) continue;
        // SQLite 3.40 turns `a = x COLLATE NOCASE OR a = y` into an IN that has lost the collation.
        const bool is_doubtful = self.session->may_collate && sqlite3_vtab_in(info, i, -1) != 0;
        if (is_doubtful && column.use < SqlUse::required) continue;
        const bool is_argument = column.use == SqlUse::argument;
        if (condition.usable == 0 && is_argument) return SQLITE_CONSTRAINT;
        if (condition.usable == 0) continue;
        plan.bounds.push_back({column.name, *op, {}});
        info->aConstraintUsage[i].argvIndex = static_cast<int>(plan.bounds.size());
        info->aConstraintUsage[i].omit = is_argument ? 1 : 0;
    }
    request_time_operands(*self.table, info, static_cast<int>(plan.bounds.size()));
    info->estimatedCost = rows_expected(*self.table, plan);
    info->estimatedRows = static_cast<sqlite3_int64>(info->estimatedCost);
    const bool is_by_key =
        info->nOrderBy == 1 && info->aOrderBy[0].iColumn == 0 && info->aOrderBy[0].desc == 0;
    info->orderByConsumed = self.table->fetch == nullptr && is_by_key ? 1 : 0;
    info->idxNum = static_cast<int>(self.plans.size());
    self.plans.push_back(std::move(plan));
    return SQLITE_OK;
}

int next_row(sqlite3_vtab_cursor* base) {
    auto& cursor = static_cast<VirtualCursor&>(*base);
    cursor.is_at_end = !cursor.rows->next();
    const bool has_failed =
        cursor.is_at_end && static_cast<VirtualTable*>(base->pVtab)->session->error;
    return has_failed ? SQLITE_ERROR : SQLITE_OK;
}

int begin_scan(sqlite3_vtab_cursor* base, int number, const char* /*name*/, int count,
               sqlite3_value** values) {
    auto& cursor = static_cast<VirtualCursor&>(*base);
    const auto& self = static_cast<VirtualTable&>(*base->pVtab);
    const SqlScan& plan = self.plans.at(static_cast<std::size_t>(number));
    cursor.rows.reset();
    cursor.is_at_end = true;
    SqlScan scan{{}, plan.columns};
    const auto refuses_time = [&](sqlite3_value* operand) {
        auto fault = fault_in_time_operand(value_of_sql(operand));
        if (fault) self.session->error = fault;
        return fault.has_value();
    };
    if (std::any_of(values + plan.bounds.size(), values + count, refuses_time)) return SQLITE_ERROR;
    for (SqlBound bound : plan.bounds) {
        const SqlColumn& column =
            *std::ranges::find(self.table->columns, bound.column, &SqlColumn::name);
        const SqlUse use = column.use;
        sqlite3_value* given = *values++;
        const bool is_pattern = bound.op == SqlOperator::like || bound.op == SqlOperator::glob;
        if (column.type == SqlType::time && !is_pattern && refuses_time(given)) return SQLITE_ERROR;
        bound.value = value_of_sql(given);
        if (bound.value.is_null()) return SQLITE_OK;  // no row equals or matches NULL
        if (const auto* whole = bound.value.as<std::int64_t>(); whole != nullptr) {
            if (use == SqlUse::required) bound.value = std::to_string(*whole);
        }
        const bool is_text = bound.value.as<std::string>() != nullptr;
        if (is_text || use >= SqlUse::required) scan.bounds.push_back(std::move(bound));
    }
    if (self.table->fetch == nullptr) {
        cursor.rows = open_state_cursor(*self.session, scan);
    } else {
        cursor.rows = std::make_unique<PagedCursor>(*self.session, *self.table, std::move(scan));
    }
    return next_row(base);
}

// Without xCreate, a table exists under the name of its module. Without xUpdate, it is read-only.
sqlite3_module read_only_module() {
    sqlite3_module module{};
    module.xConnect = [](sqlite3* db, void* session, int /*count*/, const char* const* names,
                         sqlite3_vtab** connected, char** /*error*/) {
        return connect_table(db, *static_cast<SqlSession*>(session), names[0], connected);
    };
    module.xBestIndex = plan_scan;
    module.xDisconnect = [](sqlite3_vtab* table) {
        delete static_cast<VirtualTable*>(table);
        return SQLITE_OK;
    };
    module.xOpen = [](sqlite3_vtab* /*table*/, sqlite3_vtab_cursor** cursor) {
        *cursor = new VirtualCursor{{}};
        return SQLITE_OK;
    };
    module.xClose = [](sqlite3_vtab_cursor* cursor) {
        delete static_cast<VirtualCursor*>(cursor);
        return SQLITE_OK;
    };
    module.xFilter = begin_scan;
    module.xNext = next_row;
    module.xEof = [](sqlite3_vtab_cursor* cursor) {
        return static_cast<VirtualCursor*>(cursor)->is_at_end ? 1 : 0;
    };
    module.xColumn = [](sqlite3_vtab_cursor* cursor, sqlite3_context* result, int index) {
        static_cast<VirtualCursor*>(cursor)->rows->column(static_cast<std::size_t>(index), result);
        return SQLITE_OK;
    };
    module.xRowid = [](sqlite3_vtab_cursor* /*cursor*/, sqlite3_int64* /*rowid*/) {
        return SQLITE_MISUSE;  // the tables are WITHOUT ROWID
    };
    return module;
}

// SQLite keeps the vector of a constant argument from one row to the next.
Result<std::vector<float>> vector_argument(sqlite3_context* call, sqlite3_value** values,
                                           int index) {
    using Vector = std::vector<float>;
    if (const auto* kept = static_cast<Vector*>(sqlite3_get_auxdata(call, index))) return *kept;
    auto vector = sql_vector_of(value_of_sql(values[index]));
    if (!vector) return vector;
    sqlite3_set_auxdata(call, index, new Vector(*vector),
                        [](void* kept) { delete static_cast<Vector*>(kept); });
    return vector;
}

Result<double> similarity_of_arguments(sqlite3_context* call, int count, sqlite3_value** values) {
    const Value name = count == 3 ? value_of_sql(values[2]) : Value("cosine");
    const auto* text = name.as<std::string>();
    const auto metric = text == nullptr ? std::nullopt : vector_metric_named(*text);
    if (!metric) {
        return tl::unexpected(
            sql_invalid("similarity has no such metric", "use 'cosine', 'dot' or 'l2'"));
    }
    const auto a = vector_argument(call, values, 0);
    const auto b = vector_argument(call, values, 1);
    if (!a || !b) return tl::unexpected(a ? b.error() : a.error());
    if (a->size() == b->size()) return similarity(*a, *b, *metric);
    return tl::unexpected(sql_invalid(
        fmt::format("similarity got vectors of {} and {} dimensions", a->size(), b->size()),
        "compare vectors of the same length"));
}

void call_similarity(sqlite3_context* call, int count, sqlite3_value** values) {
    const auto is_null = [](sqlite3_value* each) {  // `->` gives a JSON null as text
        const int type = sqlite3_value_type(each);
        if (type != SQLITE_TEXT) return type == SQLITE_NULL;
        return sqlite3_value_bytes(each) == 4 && value_of_sql(each) == Value("null");
    };
    if (std::any_of(values, values + count, is_null)) return sqlite3_result_null(call);
    const auto score = similarity_of_arguments(call, count, values);
    if (score) return sqlite3_result_double(call, *score);
    static_cast<SqlSession*>(sqlite3_user_data(call))->error = score.error();
    sqlite3_result_error_code(call, SQLITE_ERROR);
}

// SQLite turns a number into text before it compares it with a column. Four digits may be a year.
bool is_number_as_text(std::string_view text) {
    double number = 0;
    const char* last = text.data() + text.size();
    return text.size() > 4 && std::from_chars(text.data(), last, number).ptr == last;
}

// A collation cannot fail, so the statement looks for the error after each row.
int compare_instants(void* session, int size, const void* text, int other_size, const void* other) {
    std::optional<Error>& error = static_cast<SqlSession*>(session)->error;
    const auto comparable = [&](const void* first, int bytes) {
        const std::string_view operand(static_cast<const char*>(first),
                                       static_cast<std::size_t>(bytes));
        if (!error && is_number_as_text(operand)) error = sql_not_a_time(operand);
        return sql_comparable_time(operand);
    };
    return comparable(text, size).compare(comparable(other, other_size));
}

}  // namespace

Value value_of_sql(sqlite3_value* value) {
    const int type = sqlite3_value_type(value);
    if (type == SQLITE_NULL) return {};
    if (type == SQLITE_INTEGER) return std::int64_t{sqlite3_value_int64(value)};
    if (type == SQLITE_FLOAT) return sqlite3_value_double(value);
    const auto* first = static_cast<const std::uint8_t*>(sqlite3_value_blob(value));
    const auto* last = first == nullptr ? first : first + sqlite3_value_bytes(value);
    if (type == SQLITE_BLOB) return Value::Bytes(first, last);
    return std::string(first, last);
}

bool add_sql_tables(sqlite3* db, SqlSession& session) {
    static const sqlite3_module module = read_only_module();
    bool is_added = sqlite3_create_collation(db, "instant", SQLITE_UTF8, &session,
                                             compare_instants) == SQLITE_OK;
    for (const SqlTable& table : sql_tables()) {
        const std::string name(table.name);
        is_added &= sqlite3_create_module(db, name.c_str(), &module, &session) == SQLITE_OK;
    }
    for (const int count : {2, 3}) {
        is_added &=
            sqlite3_create_function(db, "similarity", count, SQLITE_UTF8 | SQLITE_DETERMINISTIC,
                                    &session, call_similarity, nullptr, nullptr) == SQLITE_OK;
    }
    return is_added;
}

}  // namespace starling::cli
