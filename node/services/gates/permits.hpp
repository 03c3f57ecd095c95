// The permits that this node holds or waits for, and the skills that are paused. GateService
// exchanges the frames, and the services of tasks and workers ask here before a handler may run.
//
// Invariants:
//   I1  A handler starts only after the gatekeeper has granted its own request.
//   I2  A running handler's permit expires permit_lifetime after the last request that got a
//       reply. That is final, but the node renews the permit until the handler has really ended.
//   I3  A permit ignores a gatekeeper once a later one has replied.
//
// Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "node/services/gates/permit_frames.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

using PermitId = std::uint64_t;

class Permits {
public:
    struct Subject {
        std::string skill;
        TaskId task{};
        std::uint64_t lane = 0;
        std::int64_t order = 0;
    };

    struct ReservationNews {
        PermitId id = 0;
        TaskId task{};
        PermitVerdict verdict{};
    };

    struct RunNews {
        PermitId id = 0;
        bool may_start = false;  // otherwise the handler must stop, or must not start
    };

    // ---- coordinator
    [[nodiscard]] PermitId reserve(Subject subject);

    [[nodiscard]] std::vector<ReservationNews> take_reservation_news() {
        return std::exchange(reservation_news_, {});
    }

    // ---- worker. Without `max_running`, a permit ends as soon as its handler has started.
    [[nodiscard]] PermitId start(Subject subject, bool has_max_running, BootTime now);
    // A handler that may start has to be started in this turn.
    [[nodiscard]] std::vector<RunNews> take_run_news(BootTime now);

    // The handler of this task does not count until all of its waits have ended.
    void lend(CallId wait, const TaskId& task);
    // Whether the wait may end now. If not, ask again after the next input.
    [[nodiscard]] bool reclaim(CallId wait);
    // The handler continues, with or without room.
    void end_loan(CallId wait);

    // While the handler of this task yields, returning handlers may use its permit.
    void set_yielding(const TaskId& task, bool yields);
    // Whether the handler waits for room to continue. If so, ask again after the next input.
    [[nodiscard]] bool is_rejoining(const TaskId& task) const;

    // Does nothing if the permit has ended.
    void release(PermitId id);

    // ---- pauses
    void set_paused(const std::string& skill, bool is_paused);

    [[nodiscard]] bool is_paused(const std::string& skill) const { return paused_.contains(skill); }

    // ---- frames
    void on_given(const PermitsGiven& given, BootTime now);
    // The requests that have to be sent now, by skill.
    [[nodiscard]] std::map<std::string, std::vector<PermitRequest>> take_due(BootTime now);
    // The skill has another gatekeeper.
    void resend(const std::string& skill);
    // The skill has no limits any more.
    void drop(const std::string& skill);

    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Permit {
        Subject subject;
        PermitWish wish{};
        std::uint64_t revision = 0;
        std::uint64_t term = 0;
        std::size_t unanswered = 0;  // requests
        bool has_max_running = false;
        std::optional<BootTime> expires{};  // empty: it is not a handler's, or has expired
        BootTime granted{};                 // when the granted `start` was sent
        std::set<CallId> waits{};
        bool yields = false;
    };

    void want(PermitId id, PermitWish wish);
    void on_reply(Permit& permit, const PermitReply& reply, BootTime now);
    void expire_at(PermitId id, BootTime time);
    void end_run(PermitId id);
    void erase(PermitId id);

    PermitId last_id_ = 0;
    std::map<PermitId, Permit> permits_;
    std::map<TaskId, PermitId> running_;
    std::map<CallId, PermitId> loans_;
    std::set<PermitId> startable_;
    Timers<PermitId> sends_;
    Timers<PermitId> expiries_;
    std::vector<ReservationNews> reservation_news_;
    std::set<std::string> paused_;
};

}  // namespace starling::node
