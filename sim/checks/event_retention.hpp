// Whether retention may have removed events or messages in this run, so that their absence is not
// a violation.
//
// Events are excused only if the plan gives a node a reason to drop them (a small event log, or a
// clock step of half their retention) and a node really dropped some.
//
// Not thread safe.
#pragma once

#include "sim/checks/check.hpp"

#include <cstdint>
#include <optional>

namespace starling::sim {

struct Plan;

class EventRetention final : public Check {
public:
    explicit EventRetention(const Plan& plan);

    void on_traced(std::uint32_t host, const TraceRecord& record, Duration now) override;

    void on_started(std::uint32_t /*host*/, Boot /*boot*/, Duration /*now*/) override {}

    void on_fault(const Fault& /*fault*/, Phase /*phase*/, Duration /*now*/) override {}

    [[nodiscard]] std::optional<Duration> next_time() const override { return std::nullopt; }

    void on_time(Duration /*now*/) override {}

    [[nodiscard]] bool has_dropped() const { return may_drop_ && has_dropped_; }

    // Clocks differ so much that a reader can take a new message for an expired one.
    [[nodiscard]] bool may_expire_mail() const { return may_expire_mail_; }

private:
    bool may_drop_;
    bool may_expire_mail_;
    bool has_dropped_ = false;
};

}  // namespace starling::sim
