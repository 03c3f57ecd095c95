// Wakes suspended tasks on an operator's request, although none of their waits has ended.
//
//   each task is looked up ──it is suspended──> the voters are asked to wake it ──> looked up again
//
// The voters keep such a request only in memory, so this node repeats it until the task has moved.
//
// Invariants:
//   I1  A task is reported as woken only after a majority has stored the end of its suspension.
//   I2  One request wakes a task once, even if its next run is suspended at once.
//
// Errors: invalid, task_not_found, no_quorum. Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "base/timers.hpp"
#include "node/calls/steps.hpp"
#include "node/kit/service.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

namespace starling::node {

class WakeService final : public Service {
public:
    using Asks = std::tuple<TaskWakeAsk>;

    explicit WakeService(const Cores& cores)
        : duties_(cores.auctions.duties()), quorum_(cores.quorum), calls_(cores.calls) {}

    void on(CallId call, const TaskWakeAsk& ask, const Turn& turn);

    void on_call_ended(CallId call) override { pages_.erase(call); }

    void on_tick(const Turn& turn) override;

    [[nodiscard]] std::optional<BootTime> next_deadline() const override { return looks_.next(); }

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    struct Sleeper {
        std::optional<std::uint32_t> runs{};  // when it was found suspended
        std::size_t looks = 0;
    };

    struct Page {
        WokenTasks woken{};
        std::map<TaskId, Sleeper> left{};
        BootTime until{};
    };

    void begin(CallId call, const TaskPage& listed, const Turn& turn);
    void on_shown(CallId call, const TaskId& task, const Result<TaskInfo>& shown, const Turn& turn);
    // Returns whether the task needs no further look.
    [[nodiscard]] bool advance(Page& page, Sleeper& sleeper, const TaskInfo& task,
                               const Turn& turn);

    const auction::Duties& duties_;
    const quorum::Quorum& quorum_;
    ServiceCalls& calls_;
    std::map<CallId, Page> pages_;
    Timers<std::pair<CallId, TaskId>> looks_;
};

}  // namespace starling::node
