// Lets the simulator decide when the thread of a query runs. A real node does not use it.
//
// Not thread safe: the server's thread and those of its queries take turns.
#pragma once

#include <functional>
#include <utility>

namespace starling::cli {

class SqlThreads {
public:
    // The queries that this thread starts during the life of the scope use `threads`.
    class Scope {
    public:
        explicit Scope(SqlThreads& threads) : outer_(std::exchange(slot(), &threads)) {}

        Scope(const Scope&) = delete;
        Scope& operator=(const Scope&) = delete;

        ~Scope() { slot() = outer_; }

    private:
        SqlThreads* outer_;
    };

    SqlThreads() = default;
    SqlThreads(const SqlThreads&) = delete;
    SqlThreads& operator=(const SqlThreads&) = delete;
    virtual ~SqlThreads() = default;

    // Null outside a scope: the kernel schedules the threads.
    [[nodiscard]] static SqlThreads* current() { return slot(); }

    // Throws std::system_error if the process has no thread left.
    virtual void start(std::function<void()> query) = 0;

    // A query calls this instead of blocking. It returns at the query's next turn.
    virtual void yield() = 0;

private:
    static SqlThreads*& slot() {
        thread_local SqlThreads* threads = nullptr;
        return threads;
    }
};

}  // namespace starling::cli
