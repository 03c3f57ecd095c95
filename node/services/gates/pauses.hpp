// The pauses of skills (starling/pause.hpp): a strict record for each paused skill.
//
// Invariants:
//   I1  This node obeys its replica, and ends a pause by its own wall clock.
//   I2  Each new pause deletes up to four records of pauses that ended an hour ago or earlier.
//
// Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "node/calls/pauses.hpp"
#include "node/kit/strict_records.hpp"

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace starling::node {

class Pauses {
public:
    explicit Pauses(const Cores& cores);

    void pause(CallId call, const SkillPauseAsk& ask, const Turn& turn);
    void resume(CallId call, const SkillResumeAsk& ask, const Turn& turn);
    void list(CallId call, const Turn& turn) const;

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // The skills that were paused or resumed. Permits::is_paused tells which.
    [[nodiscard]] std::set<std::string> take_changed() { return std::exchange(changed_, {}); }

private:
    void follow(const StrictRecord& replica, const Turn& turn);
    void review(const std::string& name, Moment now);
    void set_paused(const std::string& skill, bool is_paused);
    void delete_ended(const Turn& turn);

    const StandingRules& rules_;
    Permits& permits_;
    NodeId self_;
    StrictRecords records_;
    std::map<std::string, SkillPause> stored_;  // by the name of the record
    Timers<std::string> ends_;
    std::set<std::string> changed_;
};

}  // namespace starling::node
