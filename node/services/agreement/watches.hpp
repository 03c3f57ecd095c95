// Registers and leases that programs watch.
//
//   begin ──> read ──differs from what was told last──> told ──look_every──> read ..
//
// Invariants:
//   I1  A program is told what is there once, then whenever a read shows something else.
//   I2  While the voters cannot be read nothing is told; a name that can never be read ends it.
//
// Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "node/calls/agreement.hpp"
#include "node/kit/service_calls.hpp"
#include "node/kit/turn.hpp"
#include "quorum/quorum.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

namespace starling::node {

class Lookouts {
public:
    enum class Subject : std::uint8_t { plain, lease };
    using Place = std::pair<std::string, Subject>;

    // `quorum` and `calls` outlive it.
    Lookouts(quorum::Quorum& quorum, ServiceCalls& calls, const NodeId& self)
        : quorum_(quorum), calls_(calls), self_(self) {}

    void begin(CallId program, const Place& place, const Turn& turn);
    void on_call_ended(CallId program);

    // Takes the end of a call that this part made; false: it made no such call.
    [[nodiscard]] bool take(const quorum::CallEnded& ended, const Turn& turn);

    void on_tick(const Turn& turn);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return timers_.next(); }

private:
    // A register's version, and whether it holds something; a lease's fence, and whether somebody
    // holds it.
    using Seen = std::pair<std::uint64_t, bool>;

    struct Lookout {
        Place place;
        std::optional<Seen> told{};
    };

    void tell(CallId program, Lookout& lookout, const quorum::CallEnded& ended, const Turn& turn);

    quorum::Quorum& quorum_;
    ServiceCalls& calls_;
    NodeId self_;
    std::map<CallId, Lookout> lookouts_;  // by program
    std::map<CallId, CallId> asked_;      // the quorum, and for which program
    Timers<CallId> timers_;
};

}  // namespace starling::node
