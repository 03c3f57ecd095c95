// Runs the coroutines of one agent (starling/co.hpp) as handlers of its place.
//
// Invariants:
//   I1  A coroutine continues only in a handler of its own, and never inside another strand.
//   I2  A running strand uses the variables of its ancestors, so none of them is destroyed before
//       it waits.
//   I3  A strand that is over never touches its scheduler, so a Job may outlive its agent.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"
#include <starling/co_async.hpp>

#include <coroutine>
#include <cstdint>
#include <exception>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::detail {

struct Strand : std::enable_shared_from_this<Strand> {
    struct Limit {
        Duration until{};
        TimerId timer = 0;
        Error why;
    };

    Ctx* ctx = nullptr;
    std::uint64_t number = 0;
    std::shared_ptr<Strand> parent;    // that spawned it; null once it is detached or destroyed
    std::optional<Nested<void>> root;  // empty once it is destroyed
    std::optional<Limit> limit;
    std::list<Wake> joiners;
    std::optional<Result<void>> end;  // it never continues once it has one
    std::exception_ptr thrown;
    std::string task;  // the id of the task whose handler it attends, if any
};

class Scheduler {
public:
    explicit Scheduler(AgentPlace& place) : place_(place) {}

    [[nodiscard]] static Scheduler& of(Ctx& c);

    [[nodiscard]] std::shared_ptr<Strand> start(Ctx& c, co::Async<> root);
    [[nodiscard]] std::shared_ptr<void> suspend(Strand& strand, std::coroutine_handle<> frame,
                                                const BeginWait& begin);
    void end(Strand& strand, Result<void> how);

    // Cancels every strand, and those that start later. A place calls this before its agent ends.
    void close();

    [[nodiscard]] const Strand* running() const { return running_; }

    // REQUIRES: running().
    void name_task(std::string id) { running_->task = std::move(id); }

    // It expires when the scheduler has closed.
    [[nodiscard]] std::weak_ptr<AgentPlace> place() const { return open_place_; }

private:
    void resume(Strand& strand, std::coroutine_handle<> frame, const CallContext& context);
    [[nodiscard]] bool may_continue(Strand& strand);
    [[nodiscard]] bool is_in_use(const Strand& strand) const;
    void finish(Strand& strand);

    AgentPlace& place_;
    std::shared_ptr<AgentPlace> open_place_{&place_, [](AgentPlace*) {}};
    std::map<std::uint64_t, std::shared_ptr<Strand>> strands_;
    std::uint64_t started_ = 0;
    Strand* running_ = nullptr;
    std::vector<std::shared_ptr<Strand>> ended_in_use_;  // I2
};

}  // namespace starling::detail
