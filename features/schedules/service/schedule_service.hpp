// Schedules (starling/schedule.hpp). Each is one strict record, which the voters advance.
//
//   timer ──> quorum read ──> is the previous task finished? ──> compare-and-set: pending
//                  └── a run is pending: was it offered? ──> offer its key ──> settle it
//
// The reachable voters are ranked for each schedule. The first, its home, acts at the due time, and
// each of the others a second after the one before it (schedule_steps.cpp).
//
// Invariants:
//   I1  A task is offered only after a quorum has shown it as pending, and it stays pending until
//       its offer has an outcome. Its key names the due time, so repeated offers make one task.
//   I2  Each time in a record comes from the VoterClock.
//   I3  Without schedules, the service sets no timer and sends nothing.
//
// Not thread safe.
#pragma once

#include "features/schedules/calls.hpp"
#include "features/schedules/service/schedule_record.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/kit/clock_steps.hpp"
#include "node/kit/service.hpp"
#include "node/kit/step_timers.hpp"
#include "node/kit/strict_records.hpp"
#include "node/kit/voter_clock.hpp"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

namespace starling::node {

class ScheduleService final : public Service {
public:
    using Asks = std::tuple<ScheduleSetAsk, ScheduleFindAsk, ScheduleListAsk, SchedulePauseAsk,
                            ScheduleRunAsk, ScheduleRemoveAsk>;
    using Frames = std::tuple<VoterTime>;

    explicit ScheduleService(const Cores& cores);

    void on(CallId call, const ScheduleSetAsk& ask, const Turn& turn);
    void on(CallId call, const ScheduleFindAsk& ask, const Turn& turn);
    void on(CallId call, const ScheduleListAsk& ask, const Turn& turn);
    void on(CallId call, const SchedulePauseAsk& ask, const Turn& turn);
    void on(CallId call, const ScheduleRunAsk& ask, const Turn& turn);
    void on(CallId call, const ScheduleRemoveAsk& ask, const Turn& turn);
    void on(const NodeId& from, const VoterTime& frame, const Turn& turn);

    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    // Adds the schedules that a clock has moved into the future, for `starling doctor`.
    void find_ahead(std::vector<Finding>& found, const Turn& turn) const;

    void drain() override { is_draining_ = true; }

    // It polls which voters respond, and runs the clock that other services read.
    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input; }

private:
    using Edit = std::function<std::optional<Error>(ScheduleRecord& record)>;
    using Then = std::function<void(const Result<ScheduleRecord>& record, const Turn& turn)>;
    using Offered = std::function<void(const Result<TaskInfo>& task, const Turn& turn)>;

    // The record and the time, as a quorum has them, and whether its last task blocks the next.
    struct Look {
        ScheduleRecord record;
        std::uint64_t now_ms = 0;
        bool overlaps = false;
    };

    using Looked = std::function<void(const Result<Look>& look, const Turn& turn)>;

    struct Upcoming {
        std::optional<std::uint64_t> next_ms;
        bool has_pending = false;
        std::uint64_t handled_ms = 0;
    };

    // Changes an existing schedule, or without `change` reads it. Error: schedule_missing.
    void edit(const std::string& name, Edit change, Then then, const Turn& turn);
    void store(CallId call, const ScheduleSpec& spec, std::uint64_t now_ms, const Turn& turn);
    // `id` is empty unless a task step asks for the run.
    void start_run(CallId call, const Look& look, const std::string& id, const Turn& turn);

    // schedule_steps.cpp
    void on_record(const StrictRecord& stored, const Turn& turn);
    void plan(const std::string& name, Moment now);
    void replan_after_changes(Moment now);
    void step(const std::string& name, const Turn& turn);
    void look_at(const std::string& name, const Looked& then, const Turn& turn);
    void look_for_overlap(const Look& look, const Looked& then, const Turn& turn);
    void advance(const Look& look, const Turn& turn);
    void recover(const Look& look);
    void offer(const ScheduleSpec& spec, const std::string& key, const Offered& then);
    void settle(const std::string& name, const std::string& key, const Result<TaskInfo>& task,
                const Offered& then, const Turn& turn);
    [[nodiscard]] Offered step_ender(const std::string& name);

    const gossip::Gossip& gossip_;
    const quorum::Quorum& quorum_;
    const StandingRules& rules_;
    ServiceCalls& calls_;
    StepIds& step_ids_;
    StrictRecords records_;
    VoterClock& clock_;
    StepTimers timers_;
    std::map<std::string, Upcoming> upcoming_;
    std::set<std::string> stepping_;
    std::size_t creating_ = 0;
    std::uint64_t last_run_ms_ = 0;
    // The timers were set for these two.
    std::vector<NodeId> voters_;
    ClockSteps clock_steps_;
    bool is_draining_ = false;
};

}  // namespace starling::node
