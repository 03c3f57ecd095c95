#include "server/sql/query.hpp"

#include "server/common/json.hpp"
#include "server/sql/statement.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <condition_variable>
#include <system_error>
#include <thread>
#include <utility>

namespace starling::cli {
namespace {

// I3
class SqlTurns {
public:
    // It is never destroyed, because a query's thread may outlive main().
    static SqlTurns& of_process() {
        static auto* const turns = new SqlTurns;
        return *turns;
    }

    [[nodiscard]] bool enter() {
        const std::scoped_lock held(lock_);
        if (started_ == sql_started_max) return false;
        ++started_;
        return true;
    }

    // False: the query must stop, and has not got a turn.
    [[nodiscard]] bool await_turn(const SqlReader& reader) {
        std::unique_lock held(lock_);
        // Simulated queries already run one at a time.
        while (running_ >= sql_running_max && reader.threads() == nullptr) {
            if (reader.must_stop()) return false;
            changed_.wait_for(held, std::chrono::milliseconds(50));
        }
        ++running_;
        return true;
    }

    void leave(bool had_turn) {
        const std::scoped_lock held(lock_);
        --started_;
        if (had_turn) --running_;
        changed_.notify_one();
    }

private:
    std::mutex lock_;
    std::condition_variable changed_;
    std::size_t started_ = 0;
    std::size_t running_ = 0;
};

Error too_many_queries(std::string message) {
    return {ErrorCode::overloaded, "overloaded", std::move(message),
            "retry when earlier queries have finished", Changed::no};
}

// The server's side of a query. Only the server's thread owns it.
template <class T>
struct SqlWaiter {
    std::shared_ptr<SqlReader> reader;
    std::function<void(Result<T>)> then;

    ~SqlWaiter() { reader->stop(); }  // I2

    void finish(Result<T> result) {
        reader->stop();
        if (then) std::exchange(then, nullptr)(std::move(result));
    }
};

// `complete` turns the document into a T, in the query's thread.
template <class T>
void run_sql_thread(const SqlQuery& query, SqlReader& reader, T (*complete)(Value::Map),
                    const std::weak_ptr<SqlWaiter<T>>& waiter) {
    // On Linux this lowers the priority of this thread only, in favour of the event loop.
    [[maybe_unused]] const int priority = nice(5);
    const bool has_turn = SqlTurns::of_process().await_turn(reader);
    const auto result = std::make_shared<Result<T>>(tl::unexpected(too_many_queries(
        fmt::format("the query timed out while {} others were running", sql_running_max))));
    if (has_turn) *result = run_sql_statement(query, reader).map(complete);
    SqlTurns::of_process().leave(has_turn);
    reader.post([waiter, result] {
        if (const auto waiting = waiter.lock()) waiting->finish(std::move(*result));
    });
}

template <class T>
void start_sql_thread(Node& node, SqlQuery query, const Exchange& exchange,
                      T (*complete)(Value::Map), std::function<void(Result<T>)> then) {
    constexpr std::chrono::milliseconds grace{250};
    if (!SqlTurns::of_process().enter()) {
        return then(tl::unexpected(
            too_many_queries(fmt::format("{} queries are running or waiting", sql_started_max))));
    }
    const auto waiter = std::make_shared<SqlWaiter<T>>();
    waiter->reader = std::make_shared<SqlReader>(node, query.timeout);
    waiter->then = std::move(then);
    // SQLite cannot be interrupted inside one function, so the deadline is also kept here.
    exchange.later(query.timeout + grace,
                   [waiter] { waiter->finish(tl::unexpected(waiter->reader->timeout_error())); });
    exchange.when_abandoned([waiter] {
        waiter->then = nullptr;
        waiter->reader->stop();
    });
    try {
        auto run = [query = std::move(query), reader = waiter->reader, complete,
                    weak = std::weak_ptr(waiter)] {
            run_sql_thread(query, *reader, complete, weak);
        };
        if (SqlThreads* threads = waiter->reader->threads()) return threads->start(std::move(run));
        std::thread(std::move(run)).detach();
    } catch (const std::system_error& error) {
        SqlTurns::of_process().leave(false);
        waiter->finish(tl::unexpected(
            too_many_queries(fmt::format("the query could not get a thread: {}", error.what()))));
    }
}

}  // namespace

void start_sql(Node& node, SqlQuery query, const Exchange& exchange,
               std::function<void(Result<Value::Map>)> then) {
    start_sql_thread<Value::Map>(
        node, std::move(query), exchange, [](Value::Map document) { return document; },
        std::move(then));
}

void answer_sql(Node& node, SqlQuery query, const Exchange& exchange) {
    start_sql_thread<std::string>(
        node, std::move(query), exchange,
        [](Value::Map document) { return json_text(std::move(document)); },
        [exchange](Result<std::string> json) {
            if (!json) return exchange.fail(json.error());
            exchange.reply(HttpResponse{200, "application/json", std::move(*json), {}});
        });
}

}  // namespace starling::cli
