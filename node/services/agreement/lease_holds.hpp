// Leases that programs hold for as long as they listen.
//
//   begin ──> acquiring ──granted──> held ──renewed four times a term──> held
//                 │                   ├── not renewed in time, or another's: told as lost
//                 └── refused: told   └── its program ended ──> releasing ──> free
//
//   this node starts again: held for 5 s more, for the program to come back under its session
//   a program comes from another node, with its session: the lease moves here
//
// Invariants:
//   I1  A hold is on the disk before its program is told of the lease, and until the lease is free:
//       what a crash leaves behind is released.
//   I2  A program is told that its lease is lost when this node may no longer count on it: before
//       anybody else may get it (quorum/lease.hpp, I2).
//   I3  Releasing is one change that may be made again: it is repeated until a majority answers.
//   I4  A lease that has moved here is not released for a term, because its program may never have
//       heard of this hold, and rely on what another node told it.
//   I5  The term of an act, a claim or a task's lock grows with the round trip to a quorum. Its
//       program may rely on that term after a restart or a resumption, so it is not released then.
//
// Not thread safe.
#pragma once

#include "base/records.hpp"
#include "base/timers.hpp"
#include "node/calls/agreement.hpp"
#include "node/kit/service.hpp"
#include "node/kit/turn.hpp"
#include "quorum/quorum.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

namespace starling::node {

class Holds {
public:
    // Reads back what this node held.  `quorum` outlives it, `records` is not kept.
    explicit Holds(const Cores& cores);

    void begin(CallId program, const LeaseHoldAsk& ask, const Turn& turn);
    void on_call_ended(CallId program);

    // Takes the end of a call that this part made; false: it made no such call.
    [[nodiscard]] bool take(const quorum::CallEnded& ended, const Turn& turn);

    // The error for a grant that came too late to be of use, if the round trip explains that.
    [[nodiscard]] std::optional<Error> fault_in_grant(const std::string& name,
                                                      const quorum::CallEnded& ended,
                                                      BootTime needed_until) const;

    void on_tick(const Turn& turn);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return timers_.next(); }

private:
    using Key = std::pair<std::string, quorum::SessionId>;  // the lease's name, and who holds it
    enum class Stage : std::uint8_t { acquiring, held, releasing };

    struct Hold {
        Stage stage{};
        std::string agent{};
        Duration term{};
        Duration timeout{};               // of an acquisition, without its wait
        std::uint64_t fence = 0;          // 0: not known yet
        std::optional<CallId> program{};  // nothing: it ended, or did not come back yet
        std::optional<CallId> asked{};    // of the quorum
        BootTime until{};  // acquiring: gives up; held: may no longer count on it, or is given up
        bool is_confirmed = false;  // the quorum has applied a request since the program came
        bool is_moving = false;     // another node holds it under this session
        BootTime kept_until{};      // I4, I5
    };

    [[nodiscard]] Duration round_trip() const;
    [[nodiscard]] Duration grown_term(const Key& key, Duration term) const;
    void renew(const quorum::Caller& caller, const Key& key, const Hold& hold, const Turn& turn);
    void step(const Key& key, const Turn& turn);
    void on_acquired(const Key& key, Hold& hold, const quorum::CallEnded& ended, const Turn& turn);
    void on_renewed(const Key& key, Hold& hold, const quorum::CallEnded& ended, const Turn& turn);
    void go_on(const Key& key, Hold& hold, const quorum::CallEnded& ended, const Turn& turn);
    // Returns whether the refusal shows that another node holds it for this program.
    [[nodiscard]] bool begin_move(const Key& key, Hold& hold, const quorum::CallEnded& ended,
                                  BootTime now);
    void ask_no_more(Hold& hold);
    void release(const Key& key, Hold& hold, BootTime now);
    void drop(const Key& key, Effects& out);
    void tell(Hold& hold, const quorum::CallEnded& ended, const Turn& turn);
    void tell_last(Hold& hold, const quorum::CallEnded& ended, const Key& key, const Turn& turn);

    quorum::Quorum& quorum_;
    const gossip::Gossip& gossip_;
    ServiceCalls& calls_;
    NodeId self_;
    Boot boot_;
    std::map<Key, Hold> holds_;
    std::map<CallId, Key> asked_;
    Timers<Key> timers_;
};

}  // namespace starling::node
