// Leases as local programs ask for them: acquires, waits for its turn, renews, releases, shows.
//
//   acquire ──> change ──free, or its own──> granted: fence, and how long it counts
//                 ^ └────held──────────────> waits in a line (lease_lines.hpp)
//                 └── free, or its term has passed ──┘
//
// An acquire whose wait is over reads the lease once more.
//
// Invariants:
//   I1  What a holder is told to rely on began before its request was first sent (lease.hpp, I2).
//   I2  Every call ends once, at the latest at its deadline.
//
// Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "quorum/asked.hpp"
#include "quorum/lease_lines.hpp"
#include "quorum/registers.hpp"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::quorum {

class LeaseCalls {
public:
    explicit LeaseCalls(const Place& place) : place_(place), lines_(place.registers) {}

    void acquire(const Caller& caller, const AcquireRequest& request, Moment now, Effects& out);
    void renew(const Caller& caller, std::uint64_t fence, std::optional<Duration> term, Moment now,
               Effects& out);
    void release(const Caller& caller, std::uint64_t fence, Moment now, Effects& out);
    // The same for whatever the session holds under this name.
    void renew(const Caller& caller, const SessionId& session, Moment now, Effects& out);
    void release(const Caller& caller, const SessionId& session, Moment now, Effects& out);
    // The same for a lease that any node holds (lease.hpp, I4).
    void take_over(const Caller& caller, std::uint64_t fence, std::optional<Duration> term,
                   Moment now, Effects& out);
    void release_anywhere(const Caller& caller, std::uint64_t fence, Moment now, Effects& out);
    void show(const Caller& caller, Moment now, Effects& out);
    void on_call_ended(CallId call);

    // One of this part's tickets ended.
    void on_finished(const Finished& finished, Moment now, Effects& out);

    void on_queue(const NodeId& from, const LeaseQueue& message, Moment now);
    // Another node proposes for this register, so acquires that can wait get into line.
    void on_rival(const std::string& register_name, Moment now);

    void on_tick(Moment now, Effects& out);

    [[nodiscard]] std::optional<BootTime> next_deadline() const {
        return earlier(timers_.next(), lines_.next_deadline());
    }

private:
    enum class Step : std::uint8_t { change, look, in_line };  // only an acquire waits

    struct Flow {
        Question question{};
        Caller caller;
        AcquireRequest request;
        Step step = Step::change;
        BootTime asked{};     // when the change was handed over
        BootTime patience{};  // an acquire waits until then
    };

    struct Held {
        std::uint64_t fence = 0;
        BootTime until{};
    };

    void start(Flow flow, Change change, Moment now, Effects& out);
    void refuse(const Flow& flow, Reason reason);
    void try_acquire(Ticket ticket, Flow& flow, Moment now, Effects& out);
    [[nodiscard]] static bool may_join_line(const Flow& flow, BootTime now);
    void join_line(Ticket ticket, Flow& flow, Moment now);
    void look(Ticket ticket, Flow& flow, Moment now, Effects& out);
    void on_held(Ticket ticket, const Finished& finished, Moment now, Effects& out);
    void on_looked(Ticket ticket, const Finished& finished, Moment now, Effects& out);
    void end(Ticket ticket, const Finished& finished, Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> note_result(const Flow& flow, const Finished& finished,
                                                      Moment now, Effects& out);
    void hold(const std::string& name, const Held& held, Moment now);
    [[nodiscard]] SessionId new_session();

    Place place_;
    std::map<Ticket, Flow> flows_;
    std::map<std::string, Held> held_;
    Timers<Ticket> timers_;
    LeaseLines lines_;
};

}  // namespace starling::quorum
