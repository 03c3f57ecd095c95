// Runs one rung of a conflict: consults the writers or the arbiter, or asks in the human inbox.
//
// Invariants:
//   I1  A run ends with one call of `on_end`, never inside start(), unless it is stopped.
//   I2  A verdict with a value matches the key's contract and fits the record.
//
// Not thread safe.
#pragma once

#include "features/consults/calls.hpp"
#include "features/ladder/service/escalation.hpp"
#include "node/kit/service.hpp"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::node {

// The verdict that chooses this value. Errors: broken_contract, value_too_long, invalid (null).
[[nodiscard]] Result<RungVerdict> choosing_verdict(RungVerdict verdict, const Value& value,
                                                   const Contest& contest,
                                                   const StandingRules& rules);

class RungRunner {
public:
    struct Listener {
        // The question is in the inbox, so the run needs no more work.
        std::function<void(const std::string& name)> on_asked;
        // Without a verdict the rung could not run, and should be tried again.
        std::function<void(const std::string& name, std::optional<RungVerdict> verdict,
                           const Turn& turn)>
            on_end;
    };

    RungRunner(const Cores& cores, Listener listener)
        : calls_(cores.calls), rules_(cores.rules), listener_(std::move(listener)) {}

    // Returns the verdict at once if the rung has nobody to ask.
    [[nodiscard]] std::optional<RungVerdict> start(const LadderRecord& record, Contest contest,
                                                   const ConflictRule& rule, const Cause& cause);
    void stop(const std::string& name);

    [[nodiscard]] bool is_running(const std::string& name) const { return runs_.contains(name); }

private:
    struct Run {
        ConflictRung rung{};
        Contest contest;
        Cause cause{};  // the step that found the conflict
        std::vector<CallId> calls{};
        std::size_t awaited = 0;     // proposals
        Value proposal{};            // the first one
        std::set<std::string> by{};  // the agents that made it
    };

    void negotiate(const Escalation& escalation, const std::set<std::string>& agents,
                   Duration within);
    void consult(const Escalation& escalation, const std::string& agent, const std::string& node,
                 Duration within);
    void on_proposal(const std::string& name, const std::string& agent, const Consulted& proposal,
                     const Turn& turn);
    void ask_human(const LadderRecord& record);
    void on_human(const Escalation& escalation, const Result<HumanQuestion>& question,
                  const Turn& turn);
    void choose(const std::string& name, const Value& value, RungVerdict verdict, const Turn& turn);
    void pass(const std::string& name, std::string reason, const Turn& turn);

    ServiceCalls& calls_;
    const StandingRules& rules_;
    Listener listener_;
    std::map<std::string, Run> runs_;  // by the name of the record
};

}  // namespace starling::node
