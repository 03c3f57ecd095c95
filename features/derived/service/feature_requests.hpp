// The requesting side of features. All requests of this node for one subject share a demand.
//
//   the replica is young enough ──> respond
//        └── no: a round ──FeatureWanted──> a node with a server ──stored──> look again
//                   └── that node refuses or falls silent: the next one; none: wait for `within`
//
// Invariants:
//   I1  A response is the value in this node's replica, under the definition in its replica.
//   I2  A value that is not stale was computed at most max_age before the request, or after it.
//   I3  A round asks to replace one value. The next round begins only after that one has ended, so
//       an imprecise age cannot cause a second computation.
//
// Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "features/derived/service/feature_frames.hpp"
#include "features/derived/service/feature_jobs.hpp"
#include "features/derived/service/feature_servers.hpp"
#include "features/derived/service/feature_store.hpp"
#include "node/kit/position.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace starling::node {

class FeatureRequests {
public:
    FeatureRequests(const Cores& cores, FeatureStore& store, FeatureServers& servers,
                    const FeatureJobs& jobs)
        : gossip_(cores.gossip),
          position_(cores.store),
          store_(store),
          servers_(servers),
          jobs_(jobs) {}

    void get(CallId call, const FeatureQuery& query, const Turn& turn);
    void on_call_ended(CallId call);
    void on_told(const NodeId& from, const FeatureTold& told, const Turn& turn);

    // Has the next tick look at these demands again.
    void wake(const std::string& topic);
    void wake_feature(const std::string& name);
    void wake_all();

    [[nodiscard]] std::uint64_t requests() const { return requests_; }

    void on_tick(const Turn& turn);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return timers_.next(); }

private:
    struct Wait {
        FeatureQuery query;
        BootTime since{};
    };

    struct Round {
        FeatureWanted wanted{};  // its `round` is 0 before it begins
        std::optional<NodeId> target{};
        std::set<NodeId> tried{};
        BootTime next_frame{};
        BootTime paused_until{};  // after every node was tried
        unsigned unanswered = 0;
        bool is_served = false;  // the target has a job for it
    };

    struct Demand {
        std::string name;
        std::string subject;
        std::map<CallId, Wait> waits{};
        Round round{};
        bool has_new_wait = false;
        bool is_reading = false;
        BootTime served_at{};  // when it last had a server
        unsigned losses = 0;
        std::string why{};  // it has no server
        // A value that is valid for the requests up to a time, whatever its age.
        std::uint64_t fresh_id = 0;
        BootTime fresh_until{};
    };

    // The definition and the value in the replica.
    struct Known {
        std::optional<FeatureDefinition> definition;
        std::optional<StoredFeature> stored{};
        FeatureAge age{};
    };

    using Outcome = std::optional<Result<FeatureValue>>;  // nothing: it waits on

    [[nodiscard]] std::optional<BootTime> step(Demand& demand, const Turn& turn);
    void answer(Demand& demand, const std::function<Outcome(const Wait&)>& outcome,
                const Turn& turn);
    [[nodiscard]] Outcome look_at(const Demand& demand, const Wait& wait, const Known& known,
                                  BootTime now) const;
    [[nodiscard]] std::uint32_t depth_of(const Wait& wait) const;
    void begin_round(Demand& demand, const Known& known, const Turn& turn);
    void choose_target(Demand& demand, const Known& known, BootTime now) const;
    [[nodiscard]] BootTime send(Demand& demand, const NodeId& target, const Turn& turn) const;
    [[nodiscard]] BootTime wait_for_server(Demand& demand, const Known& known, const Turn& turn);
    void on_stored(Demand& demand, const FeatureTold& told, const Turn& turn);
    void fail(Demand& demand, const std::string& reason, BootTime until, const Turn& turn);
    static void drop_target(Demand& demand, std::string why, BootTime now);

    const gossip::Gossip& gossip_;
    Position position_;
    FeatureStore& store_;
    FeatureServers& servers_;
    const FeatureJobs& jobs_;
    std::map<std::string, Demand> demands_;  // by topic
    std::map<CallId, std::string> topics_;   // of the waits
    Timers<std::string> timers_;
    std::uint64_t requests_ = 0;
};

}  // namespace starling::node
