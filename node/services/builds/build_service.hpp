// Accepts builds, counts the tasks that lack an acceptance, and admits the held calls of runs
// (starling/task_build.hpp). Each skill has a strict record of its acceptances.
//
//   accept ──> survey of builds ──> the record ──each node's replica──> its quotes and assignments
//
// Invariants:
//   I1  A node whose replica is stale refuses a task, or lets a run stop. Both end by themselves
//       when the record arrives.
//
// Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "node/calls/builds.hpp"
#include "node/kit/service.hpp"
#include "node/kit/strict_records.hpp"
#include "node/services/builds/acceptance_rules.hpp"

#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

namespace starling::node {

class BuildService final : public Service {
public:
    using Asks = std::tuple<TasksAcceptAsk, StrandedTasksAsk, CallsAdmitAsk>;

    explicit BuildService(const Cores& cores);

    void on(CallId call, const TasksAcceptAsk& ask, const Turn& turn);
    void on(CallId call, const StrandedTasksAsk& ask, const Turn& turn);
    void on(CallId call, const CallsAdmitAsk& ask, const Turn& turn);

    void on_call_ended(CallId call) override { open_.erase(call); }

    void on_tick(const Turn& turn) override;

    [[nodiscard]] std::optional<BootTime> next_deadline() const override {
        return arrived_.empty() ? records_.next_deadline() : BootTime{};
    }

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    struct Accepting {
        CallId call;
        Acceptance acceptance;
        std::optional<WorkerCode> owner{};  // of a single task
        SpentEntries spent{};
        std::size_t lookups = 0;
        std::optional<auction::RecordSet> afresh{};
    };

    using AcceptingPtr = std::shared_ptr<Accepting>;

    void find_spent(const AcceptingPtr& accepting, const Turn& turn);
    void survey(const AcceptingPtr& accepting, const Turn& turn);
    void store(const AcceptingPtr& accepting, const BuildSurvey& survey, const Turn& turn);
    void refuse(CallId call, const Error& error, const Turn& turn);

    auction::Auctions& auctions_;
    ServiceCalls& calls_;
    const gossip::Gossip& gossip_;
    std::vector<auction::Acceptances> arrived_;  // the auctions get these at the next tick
    StrictRecords records_;
    std::set<CallId> open_;
};

}  // namespace starling::node
