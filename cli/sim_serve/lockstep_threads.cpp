#include "cli/sim_serve/lockstep_threads.hpp"

#include "base/assert.hpp"

#include <utility>

namespace starling::cli {

LockstepThreads::~LockstepThreads() {
    while (!queries_.empty()) take_turns();
}

void LockstepThreads::start(std::function<void()> query) {
    std::list<Query> started(1);
    Query& self = started.front();
    self.thread = std::thread([this, &self, query = std::move(query)]() mutable {
        await_turn(&self);
        std::exchange(query, nullptr)();  // what it owns also ends within its turn
        self.has_ended = true;
        hand_to(nullptr);
    });
    queries_.splice(queries_.end(), started);
}

void LockstepThreads::yield() {
    const Query* self = running_;
    STARLING_ASSERT(self != nullptr);
    hand_to(nullptr);
    await_turn(self);
}

void LockstepThreads::take_turns() {
    for (Query& query : queries_) {
        hand_to(&query);
        await_turn(nullptr);
        if (query.has_ended) query.thread.join();
    }
    queries_.remove_if([](const Query& query) { return query.has_ended; });
}

void LockstepThreads::hand_to(const Query* next) {
    const std::scoped_lock held(lock_);
    running_ = next;
    handed_.notify_all();
}

void LockstepThreads::await_turn(const Query* self) {
    std::unique_lock held(lock_);
    handed_.wait(held, [&] { return running_ == self; });
}

}  // namespace starling::cli
