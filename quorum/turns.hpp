// Turns for the writers that read one register, compute a value and write it conditionally.
//
// If all who lost were refused at once, all would retry at once, and all but one would lose again.
// So a proposer holds back the refusals of edits that will be retried. After each round it releases
// the one that has waited longest, and later edits wait for that retry.
//
// Invariants:
//   I1  A refusal is held for at most `held_max`, and for at most half of the time to its deadline.
//   I2  A turn ends with the next round, or after its writer's waiting time, or after `turn_max`.
//   I3  Turns decide when a refusal is reported and when a round begins, never an outcome.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "quorum/desk.hpp"

#include <chrono>
#include <map>
#include <optional>
#include <vector>

namespace starling::quorum {

// How long the writer of this edit has been retrying. Zero if it takes no turns.
[[nodiscard]] Duration waited_of(const Operation& operation);

class Turns {
public:
    static constexpr Duration held_max = std::chrono::milliseconds{500};
    static constexpr Duration turn_max = std::chrono::milliseconds{250};

    void hold(Finished refusal, Duration waited, BootTime deadline, BootTime now);

    // A round has chosen `latest`. A released refusal shows it, so that the retry starts from it.
    void on_round(const Snapshot& latest, BootTime now, std::vector<Finished>& finished);

    void on_tick(BootTime now, std::vector<Finished>& finished);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // Until when an edit whose writer has waited this long must wait for the current turn.
    [[nodiscard]] BootTime yields_until(Duration waited) const {
        return waited < turn_of_ ? turn_until_ : BootTime{};
    }

    [[nodiscard]] std::size_t held() const { return held_.size(); }

private:
    struct Held {
        Finished refusal;
        Duration waited{};
        BootTime until{};
    };

    void release(Held& held, std::vector<Finished>& finished) const;

    std::multimap<BootTime, Held> held_;  // by the time of the writer's first try
    Snapshot latest_;                     // while a refusal is held
    Duration turn_of_{};                  // the retry has waited at least this long
    BootTime turn_until_{};
};

}  // namespace starling::quorum
