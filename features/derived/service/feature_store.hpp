// The definitions and values of features in strict keys: reading, listing, removal and retention.
//
// Every node indexes all values and gives each a timer, so any node can delete one.
//
// Invariants:
//   I1  A value is deleted when its retention ends, when its definition is replaced or removed, or
//       when it is the oldest and all values exceed their budget.
//   I2  Only the value that was due is deleted, never one that has replaced it.
//   I3  A wrong wall clock ends no retention within ten minutes after this node first saw a value.
//   I4  The quorum requests in flight carry at most 256 KiB of values, and the others wait in
//       order. More would overflow the queues of the links, and then none would succeed.
//
// Not thread safe.
#pragma once

#include "features/derived/service/feature_ages.hpp"
#include "features/derived/service/feature_records.hpp"
#include "node/kit/step_timers.hpp"
#include "node/kit/strict_records.hpp"

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

// The stored values in the order in which they expire, within a budget of bytes.
class FeatureIndex {
public:
    static constexpr std::size_t overhead_bytes = 512;  // counted for each value

    explicit FeatureIndex(std::size_t budget) : budget_(budget) {}

    // Returns the values that no longer fit, which have left the index.
    [[nodiscard]] std::vector<std::string> add(const std::string& name, std::size_t bytes,
                                               BootTime expires);
    void erase(const std::string& name);
    [[nodiscard]] std::vector<std::string> names_in(const std::string& range) const;

private:
    struct Item {
        std::size_t bytes = 0;
        BootTime expires{};
    };

    std::size_t budget_;
    std::size_t bytes_ = 0;
    std::map<std::string, Item> items_;
    std::set<std::pair<BootTime, std::string>> order_;
};

class FeatureStore {
public:
    static constexpr std::size_t definitions_max = 4096;
    static constexpr std::size_t budget_bytes = 64 * 1024 * 1024;
    static constexpr Duration retention = std::chrono::hours{7 * 24};

    explicit FeatureStore(const Cores& cores);

    // These read the replica.
    [[nodiscard]] std::optional<FeatureDefinition> definition(const std::string& name,
                                                              const Turn& turn);
    [[nodiscard]] std::optional<StoredFeature> value(std::uint64_t definition,
                                                     const std::string& subject, const Turn& turn);

    [[nodiscard]] bool is_full() const { return definition_ids_.size() >= definitions_max; }

    // Never 0, and unique in the mesh.
    [[nodiscard]] std::uint64_t fresh_id();

    [[nodiscard]] StrictRecords& definitions() { return definitions_; }

    // As StrictRecords::change and latest, within I4. `bytes` is the size of the new value.
    void change_value(const std::string& name, std::size_t bytes, StrictRecords::Change change,
                      StrictRecords::Then then, const Turn& turn);
    void read_value(const std::string& name, StrictRecords::Then then, const Turn& turn);

    [[nodiscard]] FeatureAges& ages() { return ages_; }

    // The features whose definition changed, and the topics that got a value, since the last call.
    [[nodiscard]] std::set<std::string> take_redefined() { return std::exchange(redefined_, {}); }

    [[nodiscard]] std::set<std::string> take_stored() { return std::exchange(stored_, {}); }

    void list(CallId call, const FeatureListAsk& ask, const Turn& turn);
    void list(CallId call, const FeatureValuesAsk& ask, const Turn& turn);
    void remove(CallId call, const FeatureRemoveAsk& ask, const Turn& turn);

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct ValueChange {
        std::string name;
        std::size_t bytes = 0;
        StrictRecords::Change change;
        StrictRecords::Then then;
    };

    void start_changes(const Turn& turn);
    void on_definition(const StrictRecord& record, const Turn& turn);
    void on_value(const StrictRecord& record, bool is_live, const Turn& turn);
    void delete_due(const std::string& name, const Turn& turn);

    const Setup& setup_;
    const gossip::Gossip& gossip_;
    FeatureAges ages_;
    StrictRecords definitions_;
    StrictRecords values_;
    FeatureIndex index_{budget_bytes};
    StepTimers deletions_;
    std::deque<ValueChange> waiting_;
    std::size_t bytes_in_flight_ = 0;
    std::set<std::string> deleting_;
    std::uint64_t ids_made_ = 0;
    std::map<std::string, std::uint64_t> definition_ids_;
    std::map<std::string, std::uint64_t> value_ids_;  // of the values that have a timer
    std::set<std::string> redefined_;
    std::set<std::string> stored_;
};

[[nodiscard]] FeatureValue public_feature(const StoredFeature& stored, std::uint32_t version,
                                          const FeatureAge& age);

// The keys of a map that start with `start`.
template <class Item>
[[nodiscard]] std::vector<std::string> feature_keys_in(const std::map<std::string, Item>& items,
                                                       const std::string& start) {
    std::vector<std::string> keys;
    for (auto at = items.lower_bound(start); at != items.end(); ++at) {
        if (!at->first.starts_with(start)) break;
        keys.push_back(at->first);
    }
    return keys;
}

}  // namespace starling::node
