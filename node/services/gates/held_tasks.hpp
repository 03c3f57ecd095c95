// The tasks of limited or paused skills that this node coordinates.
//
//   held by the auctions ──reserve──> queued at the gatekeeper ──granted──> auction ──> award
//
// A reservation keeps a held task away from the workers until it can start. The limits do not rest
// on it, because the worker's node asks for the permit itself (permits.hpp).
//
// Invariants:
//   I1  A task that no worker wants gives its reservation up, so it delays no other task. It keeps
//       looking for a worker, and is held again when it finds one.
//   I2  A task of a paused skill has no reservation.
//
// Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "node/kit/service.hpp"
#include "node/services/gates/permits.hpp"

#include <map>
#include <optional>
#include <string>

namespace starling::node {

class HeldTasks {
public:
    explicit HeldTasks(const Cores& cores)
        : auctions_(cores.auctions), rules_(cores.rules), permits_(cores.permits) {}

    // The skill's limits or its pause have changed.
    void on_skill_changed(const std::string& skill, const Turn& turn);

    void on_tick(const Turn& turn);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return checks_.next(); }

private:
    struct Ticket {
        PermitId permit = 0;
        std::string skill;
        Duration check_after{};
        std::optional<BootTime> running_since{};
    };

    void on_held(const TaskId& task, const Turn& turn);
    void on_verdict(const Permits::ReservationNews& news, const Turn& turn);
    void check(const TaskId& task, const Turn& turn);
    void release(const TaskId& task);

    auction::Auctions& auctions_;
    const StandingRules& rules_;
    Permits& permits_;
    std::map<TaskId, Ticket> tickets_;
    Timers<TaskId> checks_;  // of granted reservations
};

}  // namespace starling::node
