// What waits for the program that embeds a node: handlers to run in poll(), events for
// next_event(), and the descriptor that shows there is something.
//
//   driver thread ──post, deliver──> queues ──poll(), next_event()──> the program's threads
//
// Invariants:
//   I1  Once fd() was called, the descriptor is readable exactly while a queue holds something.
//   I2  Nothing of the program runs while the lock is held.
//   I3  A task that throws ends run() with its exception; those behind it stay due.
//   I4  stop() ends one wait: that which is under way, or else the next one.
//   I5  In a child of fork() nothing is due, and no lock is touched.
//   I6  What waits may hold the inbox: discard() parts them when the node goes.
//
// Thread safe.
#pragma once

#include "runtime/os/birthplace.hpp"
#include "runtime/os/change_count.hpp"
#include "runtime/os/descriptor.hpp"
#include <starling/node.hpp>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>

namespace starling::detail {

class Inbox {
public:
    using Task = std::function<void()>;
    using Item =
        std::function<std::optional<NodeEvent>()>;  // an event, unless its watch ended meanwhile

    void post(Task task);
    void deliver(Item item);

    struct Ran {
        std::size_t tasks = 0;
        bool is_stopped = false;  // stop() ended the wait
    };

    // Runs what is due, waiting up to `timeout` for it.  Inside a handler nothing runs.
    Ran run(std::chrono::milliseconds timeout);

    [[nodiscard]] std::optional<NodeEvent> next(std::chrono::milliseconds timeout);

    void stop();  // a signal handler may call it

    // Whether stop() was called and ended no wait yet; it ends none any more.
    [[nodiscard]] bool take_stop();

    // Nothing new will come.  Ends a wait, as stop().
    void close();
    [[nodiscard]] bool is_closed() const;

    // Nobody will take anything any more: drops what waits, and what still comes.
    void discard();

    [[nodiscard]] bool is_in_child() const { return birthplace_.is_left(); }

    [[nodiscard]] int fd();

    // REQUIRES: no call has been made yet.
    void set_log(LogHandler log) { log_ = std::move(log); }

    [[nodiscard]] bool has_log() const { return log_ != nullptr; }

    // Logs a failure that the program does not handle. Returns false if there is no log.
    bool log_failure(const Error& error) const;

private:
    void show();  // keeps I1; the lock is held
    void put_back(std::deque<Task> due);
    // Waits until `is_due` or I4; the lock is held.  Whether it was stopped.
    template <class Due>
    bool wait(std::unique_lock<std::mutex>& held, std::chrono::milliseconds timeout,
              const Due& is_due);

    mutable std::mutex lock_;
    io::ChangeCount changed_;
    std::deque<Task> tasks_;
    std::deque<Item> items_;
    std::atomic<bool> stopping_{false};
    bool closed_ = false;
    bool discarded_ = false;
    io::Birthplace birthplace_;
    bool has_given_fd_ = false;
    io::Wake wake_;
    LogHandler log_;
};

// Whether this thread runs a handler now.
[[nodiscard]] bool inside_handler();

}  // namespace starling::detail
