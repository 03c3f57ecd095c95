// The clients of this node that serve features: their registration, and their slots.
//
//   registering ──a quorum accepts the definition──> serving ──> draining
//        └───────────────────┴── another definition, or none, is stored ──> ended with an error
//
// Invariants:
//   I1  A server gets work only while this node's replica has its version and fingerprint.
//   I2  A definition eventually lists this node exactly if a server here takes new work.
//   I3  A computation occupies its slot until it is reported, except while it waits for a feature.
//
// Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "features/derived/service/feature_store.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::node {

class FeatureServers {
public:
    struct Computation {
        CallId server;
        std::string name;
        std::string topic;
        std::string agent;
        Duration limit{};
        std::size_t waits = 0;  // its requests for other features
    };

    FeatureServers(const Cores& cores, FeatureStore& store)
        : gossip_(cores.gossip), rules_(cores.rules), store_(store) {}

    void serve(CallId call, const FeatureServer& options, const Turn& turn);
    void drain(const std::string& name, const std::string& session);
    void drain_all();
    void on_call_ended(CallId call);

    // Whether a server takes new work for the definition.
    [[nodiscard]] bool serves(const std::string& name, const FeatureDefinition& definition) const;

    // Sends the work to the least busy server, and returns its id; nothing if no slot is free.
    [[nodiscard]] std::optional<std::string> start(const std::string& name,
                                                   const FeatureDefinition& definition,
                                                   FeatureWork work, const Turn& turn);
    void cancel(const std::string& id, const Turn& turn) const;
    void end(const std::string& id);

    // Null if it was reported, or if its server is gone.
    [[nodiscard]] const Computation* find(const std::string& id) const;

    // A computation begins or ends a wait for another feature. Unknown ids are ignored.
    void lend(const std::string& id);
    void take_back(const std::string& id);

    // Ends the servers of other definitions, and corrects the list of nodes (I1, I2).
    void on_redefined(const std::string& name, const Turn& turn);

    // The features whose servers changed, and those that got a free slot, since the last call.
    [[nodiscard]] std::set<std::string> take_changed() { return std::exchange(changed_, {}); }

    [[nodiscard]] std::set<std::string> take_freed() { return std::exchange(freed_, {}); }

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Server {
        FeatureServer options;
        bool is_accepted = false;
        bool is_draining = false;
        std::size_t busy = 0;  // slots

        [[nodiscard]] bool takes_work(const FeatureDefinition& definition) const;
    };

    [[nodiscard]] std::vector<CallId> servers_of(const std::string& name) const;
    void register_server(CallId call, const Turn& turn);
    [[nodiscard]] Result<Value> registered(const Value& current, const FeatureServer& options,
                                           std::uint64_t id) const;
    void on_registered(CallId call, const Result<Value>& result, const Turn& turn);
    void refuse(CallId call, Error error, const Turn& turn);
    void correct_listing(const std::string& name, const Turn& turn);
    [[nodiscard]] bool add_own_node(FeatureDefinition& definition) const;

    const gossip::Gossip& gossip_;
    const StandingRules& rules_;
    FeatureStore& store_;
    bool is_draining_ = false;
    std::map<CallId, Server> servers_;
    std::set<std::pair<std::string, CallId>> by_name_;
    std::map<std::string, Computation> computations_;
    Timers<CallId> registrations_;
    Timers<std::string> listings_;
    std::set<std::string> changed_;
    std::set<std::string> freed_;
};

}  // namespace starling::node
