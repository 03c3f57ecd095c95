#include "runtime/api/inbox.hpp"

#include "runtime/os/clocks.hpp"
#include <starling/trace.hpp>

#include <algorithm>
#include <iterator>
#include <thread>
#include <utility>

namespace starling::detail {
namespace {

thread_local bool handling = false;

// While this thread runs handlers, whether they return or throw.
class Handling {
public:
    Handling() { handling = true; }

    Handling(const Handling&) = delete;
    Handling& operator=(const Handling&) = delete;

    ~Handling() { handling = false; }
};

}  // namespace

bool inside_handler() {
    return handling;
}

void Inbox::post(Task task) {
    if (is_in_child()) return;
    std::unique_lock held(lock_);
    if (discarded_) return;
    tasks_.push_back(std::move(task));
    if (tasks_.size() > 1) return;  // the first one has woken the program
    show();
    held.unlock();  // or the woken thread would wait for the lock
    changed_.notify_all();
}

void Inbox::deliver(Item item) {
    if (is_in_child()) return;
    const std::scoped_lock held(lock_);
    if (discarded_) return;
    items_.push_back(std::move(item));
    show();
    changed_.notify_all();
}

int Inbox::fd() {
    if (is_in_child()) return wake_.fd();
    const std::scoped_lock held(lock_);
    has_given_fd_ = true;
    show();
    return wake_.fd();
}

// The program learns otherwise that its node has closed.
bool Inbox::log_failure(const Error& error) const {
    if (error.name == "node_closed" || is_in_child()) return true;
    if (!log_) return false;
    log_({LogLevel::warn,
          0,
          "client.call_failed",
          {{"error", error.name}, {"message", Value(error.message).json()}}});
    return true;
}

void Inbox::show() {
    if (!has_given_fd_) return;
    if (tasks_.empty() && items_.empty()) {
        wake_.quiet();
    } else {
        wake_.ring();
    }
}

template <class Due>
bool Inbox::wait(std::unique_lock<std::mutex>& held, std::chrono::milliseconds timeout,
                 const Due& is_due) {
    const auto deadline = io::deadline_in(timeout);
    for (bool has_time = true; has_time;) {
        const std::uint32_t seen = changed_.read();
        if (stopping_ || is_due()) break;
        held.unlock();
        has_time = changed_.wait(seen, deadline);
        held.lock();
    }
    return stopping_.exchange(false);
}

Inbox::Ran Inbox::run(std::chrono::milliseconds timeout) {
    if (handling) return {};
    if (is_in_child()) {
        std::this_thread::sleep_until(io::deadline_in(timeout));
        return {};
    }
    std::deque<Task> due;
    bool is_stopped = false;
    {
        std::unique_lock held(lock_);
        is_stopped = wait(held, timeout, [&] { return !tasks_.empty(); });
        due.swap(tasks_);
        show();
    }
    const Handling now;
    const TraceScope untraced({});  // handlers do not inherit the context of the caller of poll()
    std::size_t ran = 0;
    for (; !due.empty(); ++ran) {
        const Task task = std::move(due.front());
        due.pop_front();
        try {
            task();  // I2
        } catch (...) {
            put_back(std::move(due));  // I3
            throw;
        }
    }
    return {ran, is_stopped};
}

void Inbox::put_back(std::deque<Task> due) {
    const std::scoped_lock held(lock_);
    if (discarded_) return;
    std::ranges::move(tasks_, std::back_inserter(due));
    tasks_ = std::move(due);
    show();
    changed_.notify_all();
}

std::optional<NodeEvent> Inbox::next(std::chrono::milliseconds timeout) {
    const auto deadline = io::deadline_in(timeout);
    while (!is_in_child()) {
        Item item;
        {
            std::unique_lock held(lock_);
            const auto left = std::chrono::ceil<std::chrono::milliseconds>(
                deadline - std::chrono::steady_clock::now());
            const bool stopped = wait(held, left, [&] { return !items_.empty(); });
            if (stopped || items_.empty()) return std::nullopt;
            item = std::move(items_.front());
            items_.pop_front();
            show();
        }
        if (auto event = item()) return event;  // I2
    }
    return std::nullopt;
}

void Inbox::stop() {
    if (is_in_child()) return;
    stopping_ = true;
    changed_.notify_all();
}

bool Inbox::take_stop() {
    if (is_in_child()) return true;
    return stopping_.exchange(false);
}

void Inbox::close() {
    if (is_in_child()) return;
    const std::scoped_lock held(lock_);
    closed_ = stopping_ = true;
    changed_.notify_all();
}

bool Inbox::is_closed() const {
    if (is_in_child()) return true;
    const std::scoped_lock held(lock_);
    return closed_;
}

void Inbox::discard() {
    if (is_in_child()) return;
    std::deque<Task> tasks;  // destroyed without the lock: I2
    std::deque<Item> items;
    const std::scoped_lock held(lock_);
    discarded_ = true;
    tasks.swap(tasks_);
    items.swap(items_);
    show();
}

}  // namespace starling::detail
