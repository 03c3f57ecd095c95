// Runs the SQL queries of a simulated node one at a time, so that a run can be repeated.
//
// Invariants:
//   I1  A query runs only while the server's thread waits for it in take_turns().
//   I2  Queries take their turns in the order in which they started.
//
// Not thread safe, apart from I1.
#pragma once

#include "server/sql/threads.hpp"

#include <condition_variable>
#include <functional>
#include <list>
#include <mutex>
#include <thread>

namespace starling::cli {

class LockstepThreads final : public SqlThreads {
public:
    // REQUIRES: every query has been told to stop.
    ~LockstepThreads() override;

    void start(std::function<void()> query) override;
    void yield() override;

    // Runs each query until it waits for the node, or ends.
    void take_turns();

private:
    struct Query {
        std::thread thread;
        bool has_ended = false;
    };

    void hand_to(const Query* next);
    void await_turn(const Query* self);

    std::list<Query> queries_;
    std::mutex lock_;
    std::condition_variable handed_;
    const Query* running_ = nullptr;  // null: the server's thread
};

}  // namespace starling::cli
