// A service answers local programs, hears frames of other nodes and waits for time.  It is a class
// of its own, a line at the end of its source (service_type.hpp) and a name in
// node/core/services.hpp:
//
//   class SeenService final : public Service {
//   public:
//       using Asks = std::tuple<SeenAsk>;  // void on(CallId call, const SeenAsk& ask, const Turn&)
//       using Frames = std::tuple<Seen>;   // void on(const NodeId& from, const Seen& seen, ..)
//       explicit SeenService(const Cores& cores);
//       WakeOn wakes_on() const override { return WakeOn::store; }
//       void on_tick(const Turn& turn) override;  // whatever it needs of the functions below
//   };
//
// Invariants:
//   I1  A service gets a tick after what wakes_on() declares, and when its deadline is due. A tick
//       may come early, or for nothing.
//   I2  No service holds another one. A service uses a lower one through Cores::calls or a hook.
//       Requests that need several services have their handlers in node/core/serving.hpp.
//
// Not thread safe.
#pragma once

#include "base/invariants.hpp"
#include "base/records.hpp"
#include "gossip/gossip.hpp"
#include "node/kit/cause_log.hpp"
#include "node/kit/decision_metrics.hpp"
#include "node/kit/inputs.hpp"
#include "node/kit/service_calls.hpp"
#include "node/kit/turn.hpp"
#include <starling/status.hpp>

#include <cstdint>
#include <optional>
#include <span>
#include <tuple>

namespace starling::crdt {
class Store;
}

namespace starling::quorum {
class Quorum;
}

namespace starling::auction {
class Alarms;
class Announcer;
class Auctions;
class Custodian;
class Duties;
class Offers;
class Roster;
class Workers;
}  // namespace starling::auction

namespace starling::node {

class Blobs;
class DepartedFloors;
class Links;
class Marks;
class MeshLevel;
class Permits;
class Router;
class StandingRules;
class StepIds;
class VoterClock;
struct WriteHooks;

// The parts of a node that a service is built on.  All but `records` outlive it.
struct Cores {
    const Setup& setup;
    gossip::Gossip& gossip;
    Links& links;
    Router& router;
    crdt::Store& store;
    quorum::Quorum& quorum;
    auction::Auctions& auctions;
    StandingRules& rules;
    WriteHooks& hooks;
    ServiceCalls& calls;
    DecisionMetrics& decisions;
    CauseLog& causes;
    StepIds& step_ids;
    Blobs& blobs;
    Permits& permits;
    VoterClock& clock;
    MeshLevel& level;
    DepartedFloors& departed;
    Marks& marks;
    const DriverHealth& health;  // as of the start of the current turn
    const Verifier& verifier;
    const RecordSource& records;
    Moment now;
};

// The inputs after which a service ticks. Bare heartbeats and tables of members wake no service.
enum class WakeOn : std::uint8_t {
    // Every service gets these: its requests, frames, fetched records and change hooks, the end of
    // any call, calls between services, and a change of the members, links, voters, policy or level
    // or a step of the wall clock.
    own_input = 0,
    // The frames and deadlines of that core, and whatever may have called it.
    store = 1,
    quorum = 2,
    auctions = 4,
    cores = 7,
    // For a service that polls anything else, or that has periodic work without a deadline.
    any_input = 8,
    // The same, but only while next_deadline() has a value.
    any_input_before_deadline = 16,
};

[[nodiscard]] constexpr WakeOn operator|(WakeOn left, WakeOn right) {
    return static_cast<WakeOn>(static_cast<std::uint8_t>(left) | static_cast<std::uint8_t>(right));
}

[[nodiscard]] constexpr WakeOn any_input_if(bool is_polling) {
    return is_polling ? WakeOn::any_input : WakeOn::own_input;
}

// The defaults.
class Service {
public:
    using Asks = std::tuple<>;
    using Frames = std::tuple<>;  // each with a kind, a name and body_bytes

    Service() = default;
    virtual ~Service() = default;
    Service(const Service&) = delete;  // hooks and callbacks refer to a service
    Service& operator=(const Service&) = delete;

    // Another node came, went, or is doubted.
    virtual void on_member(const gossip::MemberChange& /*change*/, const Turn& /*turn*/) {}

    // The caller is gone: its streams and waits end without an answer.
    virtual void on_call_ended(CallId /*call*/) {}

    // Records that a service asked for; false: not this one.
    virtual bool on_fetched(std::uint64_t /*tag*/, std::span<const FetchedRecord> /*records*/,
                            const Turn& /*turn*/) {
        return false;
    }

    // It is read with next_deadline() after each tick. A missing source is a silent stall, so there
    // is no default, and the simulator audits it (node/core/part_ticks.hpp).
    [[nodiscard]] virtual WakeOn wakes_on() const = 0;

    virtual void on_tick(const Turn& /*turn*/) {}

    [[nodiscard]] virtual std::optional<BootTime> next_deadline() const { return std::nullopt; }

    // The node is about to stop: what was taken on is finished, and nothing new begins.
    virtual void drain() {}

    // Whether something that was taken on is still to be finished.
    [[nodiscard]] virtual bool is_busy() const { return false; }

    // Adds its numbers for monitoring.
    virtual void measure(Metrics& /*metrics*/) const {}

    // Compares its indexes, counters and stages. Only the simulator and tests call this.
    virtual void check(Invariants& /*found*/) const {}
};

}  // namespace starling::node
