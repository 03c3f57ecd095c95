// The stored records of features, their limits, and the rules for changing a definition.
//
//   starling/feature/NAME                     FeatureDefinition
//   starling/feature-value/DEFINITION/HASH    StoredFeature
//
// The key of a value contains the id of its definition, so a value of an earlier or a removed
// definition can never be read under the current one.
//
// Pure functions and values, thread safe.
#pragma once

#include "base/fields.hpp"
#include "base/ids.hpp"
#include "features/derived/calls.hpp"
#include "node/kit/reserved.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

inline constexpr std::string_view feature_prefix = "starling/feature/";

inline constexpr std::size_t feature_name_bytes = 200;
inline constexpr std::size_t feature_subject_bytes = 1024;
inline constexpr std::size_t feature_reason_bytes = 1024;
inline constexpr std::size_t feature_value_bytes = 60 * 1024;
inline constexpr std::size_t feature_nodes_max = 64;  // with a server of one feature
inline constexpr std::uint32_t feature_slots_max = 256;
inline constexpr std::uint32_t feature_depth_max = 32;   // of computations that wait for another
inline constexpr std::size_t features_in_flight = 4096;  // requests of a node, and its computations

struct FeatureDefinition {
    std::uint64_t id = 0;  // unique
    std::uint32_t version = 0;
    std::string fingerprint{};
    std::string agent{};
    std::vector<NodeId> nodes{};  // that have a server, or had one when they stopped

    STARLING_FIELDS(id, version, fingerprint, agent, nodes)
};

// When a computation ended, by the clocks of its node.
struct FeatureStamp {
    NodeId node{};
    Boot boot{};
    Duration at{};  // by the boot-time clock
    Duration wall{};

    STARLING_FIELDS(node, boot, at, wall)
};

struct StoredFeature {
    std::uint64_t id = 0;  // unique
    std::string name{};
    std::string subject{};
    std::string by{};
    FeatureStamp stamp{};
    bool behind = false;
    Bytes value{};

    STARLING_FIELDS(id, name, subject, by, stamp, behind, value)
};

// A feature and a subject as one string. All topics of a feature start with feature_topic(name).
[[nodiscard]] std::string feature_topic(const std::string& name, const std::string& subject = {});

// The name of a value's record, and the start of all such names of a definition.
[[nodiscard]] std::string feature_value_name(std::uint64_t definition, const std::string& subject);
[[nodiscard]] std::string feature_value_range(std::uint64_t definition);

// These return feature_malformed.
[[nodiscard]] std::optional<Error> fault_in_feature_name(const std::string& name);
[[nodiscard]] std::optional<Error> fault_in_feature_subject(const std::string& subject);
[[nodiscard]] std::optional<Error> fault_in_feature_server(const FeatureServer& server);
[[nodiscard]] std::optional<Error> fault_in_feature_query(const FeatureQuery& query);

[[nodiscard]] Error feature_missing(const std::string& name);

// feature_outdated or feature_taken; nothing if the server has this definition or a later version.
[[nodiscard]] std::optional<Error> conflict_with(const FeatureDefinition& definition,
                                                 const FeatureServer& server);

// Adds the node. If the list is full, nodes that are gone make room. False: there is no room.
bool add_feature_node(FeatureDefinition& definition, const NodeId& node,
                      const std::function<bool(const NodeId&)>& is_present);

// The usable node that computes this topic, by rendezvous hashing.
[[nodiscard]] std::optional<NodeId> feature_node_for(
    const FeatureDefinition& definition, const std::string& topic,
    const std::function<bool(const NodeId&)>& is_usable);

}  // namespace starling::node
