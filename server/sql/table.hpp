// The interface of an SQL table: its columns, and a cursor that reads rows from the node.
//
// Invariant:
//   I1  A cursor returns at least the rows that meet its bounds. SQLite checks each row again, so a
//       cursor may ignore any bound except an argument.
//
// Not thread safe, except SqlReader::stop() and ask(): a query has one thread.
#pragma once

#include "server/sql/memory.hpp"
#include "server/sql/threads.hpp"
#include <starling/node.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

struct sqlite3;
struct sqlite3_context;
struct sqlite3_value;

namespace starling::cli {

[[nodiscard]] Error sql_invalid(std::string message, std::string hint);
[[nodiscard]] Error sql_limit(std::string message, std::string hint);
[[nodiscard]] Error sql_out_of_memory();

// The node, as a query's thread may use it.
class SqlReader {
public:
    SqlReader(Node& node, std::chrono::milliseconds timeout);

    // When this returns, the node is not used again.
    void stop();

    [[nodiscard]] bool must_stop() const;
    [[nodiscard]] Error timeout_error() const;
    [[nodiscard]] std::chrono::nanoseconds elapsed() const;

    // Null unless the node is simulated.
    [[nodiscard]] SqlThreads* threads() const { return threads_; }

    // Nothing: the query was stopped.
    template <class T>
    [[nodiscard]] std::optional<Pending<T>> ask(calls::Request<T> request) {
        const std::scoped_lock held(lock_);
        if (is_stopped_) return std::nullopt;
        return node_.ask(std::move(request));
    }

    template <class T>
    [[nodiscard]] Result<T> wait(std::optional<Pending<T>> pending) const {
        while (threads_ != nullptr && pending && !pending->ready() && !must_stop()) {
            threads_->yield();
        }
        while (pending && !must_stop()) {
            Result<T> answer = pending->wait(std::chrono::milliseconds(50));
            if (answer || answer.error().name != "timed_out") return answer;
            if (pending->ready()) return pending->wait();
        }
        return tl::unexpected(timeout_error());
    }

    template <class T>
    [[nodiscard]] Result<T> read(calls::Request<T> request) {
        return wait(ask(std::move(request)));
    }

    // Runs `then` in the thread that polls the node, unless the query was stopped.
    void post(std::function<void()> then);

private:
    Node& node_;
    SqlThreads* threads_ = SqlThreads::current();
    std::chrono::steady_clock::time_point began_;
    std::chrono::milliseconds timeout_;
    std::mutex lock_;
    std::atomic<bool> is_stopped_{false};
};

struct SqlPage {
    std::vector<Value::List> rows{};
    std::string last{};  // the cursor
    bool more = false;
};

struct SqlTable;

// The state that all cursors of one query share.
struct SqlSession {
    SqlReader& reader;
    SqlMemory& memory;
    std::optional<Error> error{};  // why a cursor has failed
    bool is_declaring = false;     // SQLite is parsing the CREATE TABLE of a virtual table
    bool may_collate = false;      // the query contains the word COLLATE
    bool partial = false;
    bool has_read_keys = false;
    std::uint64_t moment = 0;  // of its first scan of keys, which all later ones name
    std::optional<std::chrono::nanoseconds> as_of{};     // the stalest of all reads of keys
    std::map<std::string_view, SqlPage> kept{};          // of tables that are read once
    std::map<std::uintptr_t, const SqlTable*> tables{};  // by the address of the virtual table

    void note_as_of(std::optional<std::chrono::nanoseconds> age);
};

enum class SqlType : std::uint8_t { text, integer, real, json, time };

// Which conditions on a column reach the cursor.
enum class SqlUse : std::uint8_t {
    none,
    equal,
    ordered,   // equality, ranges and patterns
    required,  // equality, without which the table cannot be read
    argument,  // of a table function
};

struct SqlColumn {
    std::string_view name;
    SqlType type{};
    std::string_view description;
    SqlUse use = SqlUse::none;
};

// `above` and `below` include the value. The value of `like` and `glob` is the pattern.
enum class SqlOperator : std::uint8_t { equal, above, below, like, glob };

struct SqlBound {
    std::string_view column;
    SqlOperator op{};
    Value value;  // a text, unless the column is an argument

    // The text that every match begins with. For `like` it matches in any ASCII case.
    [[nodiscard]] std::string prefix() const;
};

struct SqlScan {
    std::vector<SqlBound> bounds;
    std::uint64_t columns = 0;  // bit n: the query uses column n

    [[nodiscard]] const Value& equal(std::string_view column) const;  // null if it has no value
    // The longest text that the column must begin with in exactly this case.
    [[nodiscard]] std::string prefix(std::string_view column) const;
};

class SqlCursor {
public:
    SqlCursor() = default;
    SqlCursor(const SqlCursor&) = delete;
    SqlCursor& operator=(const SqlCursor&) = delete;
    virtual ~SqlCursor() = default;

    // Moves to the next row, at first to the first. False: there is none, or SqlSession::error.
    [[nodiscard]] virtual bool next() = 0;
    virtual void column(std::size_t index, sqlite3_context* result) = 0;
};

struct SqlTable {
    using Fetch = Result<SqlPage> (*)(SqlSession& session, const SqlScan& scan,
                                      const std::string& after);

    std::string_view name;
    std::string_view description;
    std::string_view identity;  // the columns that tell rows apart
    std::vector<SqlColumn> columns;
    Fetch fetch = nullptr;  // null for `state`, which has a cursor of its own and is sorted by key
};

[[nodiscard]] std::span<const SqlTable> sql_tables();  // tables.cpp

// state_table.cpp
[[nodiscard]] SqlTable sql_state_table();
[[nodiscard]] std::unique_ptr<SqlCursor> open_state_cursor(SqlSession& session,
                                                           const SqlScan& scan);

// Makes the tables and similarity() available. `session` outlives `db` (virtual_tables.cpp).
[[nodiscard]] bool add_sql_tables(sqlite3* db, SqlSession& session);

[[nodiscard]] Value value_of_sql(sqlite3_value* value);  // virtual_tables.cpp

// A number becomes one of SQL, because as text 9 would be greater than 100. The rest stays text.
void set_sql_json(sqlite3_context* result, const std::string& json);

// A time is given in milliseconds since 1970, where 0 is NULL.
void set_sql_result(sqlite3_context* result, SqlType type, const Value& value);

// "2025-01-15 10:23:45.123", which sorts with the results of SQLite's datetime().
[[nodiscard]] std::string sql_time_text(std::uint64_t ms);

// A time of RFC 3339 in that form, and any other text as it is. Columns of times compare by this.
[[nodiscard]] std::string sql_comparable_time(std::string_view text);

// A vector as SQL passes it: a JSON array, or a blob of float32.
[[nodiscard]] Result<std::vector<float>> sql_vector_of(const Value& argument);

}  // namespace starling::cli
