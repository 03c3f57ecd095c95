#include "features/derived/service/feature_records.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"
#include "crdt/operation.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

Error feature_malformed(std::string message, std::string hint) {
    return {ErrorCode::invalid, "feature_malformed", std::move(message), std::move(hint),
            Changed::no};
}

std::optional<Error> fault_in_feature_text(const std::string& what, const std::string& text,
                                           std::size_t least, std::size_t most) {
    if (text.size() >= least && text.size() <= most) return std::nullopt;
    return feature_malformed(
        "invalid " + what + ": " + std::to_string(text.size()) + " bytes",
        "use " + std::to_string(least) + " to " + std::to_string(most) + " bytes");
}

std::optional<Error> fault_in_feature_time(const std::string& what, Duration time) {
    if (time >= Duration{}) return std::nullopt;
    return feature_malformed("invalid " + what + ": " + std::to_string(count_ms(time)) + " ms",
                             "use a duration of zero or more");
}

}  // namespace

std::string feature_topic(const std::string& name, const std::string& subject) {
    return name + '\n' + subject;  // a name has no control characters
}

std::string feature_value_range(std::uint64_t definition) {
    return std::to_string(definition) + '/';
}

std::string feature_value_name(std::uint64_t definition, const std::string& subject) {
    const Hash256 hash = Hasher("starling/v1/feature-subject").add(subject).finish();
    return feature_value_range(definition) + hash.hex().substr(0, 32);
}

std::optional<Error> fault_in_feature_name(const std::string& name) {
    if (auto fault = fault_in_feature_text("feature name", name, 1, feature_name_bytes)) {
        return fault;
    }
    if (crdt::is_key(name)) return std::nullopt;
    return feature_malformed("invalid feature name '" + name + "'",
                             "remove control characters, and leading, trailing or double slashes");
}

std::optional<Error> fault_in_feature_subject(const std::string& subject) {
    return fault_in_feature_text("subject", subject, 1, feature_subject_bytes);
}

std::optional<Error> fault_in_feature_server(const FeatureServer& server) {
    auto fault = fault_in_feature_name(server.name);
    if (!fault) {
        fault = fault_in_feature_text("fingerprint", server.fingerprint, 1, limits::name_bytes);
    }
    if (!fault) fault = fault_in_feature_text("agent name", server.agent, 0, limits::name_bytes);
    if (!fault) fault = fault_in_feature_text("session", server.session, 0, limits::name_bytes);
    if (!fault) fault = fault_in_feature_time("limit", server.limit);
    if (fault) return fault;
    if (server.version == 0) return feature_malformed("invalid version: 0", "start with version 1");
    if (server.slots >= 1 && server.slots <= feature_slots_max) return std::nullopt;
    return feature_malformed("invalid slots: " + std::to_string(server.slots), "use 1 to 256");
}

std::optional<Error> fault_in_feature_query(const FeatureQuery& query) {
    auto fault = fault_in_feature_name(query.name);
    if (!fault) fault = fault_in_feature_subject(query.subject);
    if (!fault) fault = fault_in_feature_time("max_age", query.max_age.value_or(Duration{}));
    if (!fault) fault = fault_in_feature_time("within", query.within);
    if (!fault) fault = fault_in_feature_text("parent", query.parent, 0, limits::name_bytes);
    if (!fault) fault = fault_in_feature_text("trace id", query.trace, 0, limits::name_bytes);
    return fault;
}

Error feature_missing(const std::string& name) {
    return {ErrorCode::not_found, "feature_missing",
            "the feature '" + name + "' is not defined, or has been removed",
            "starling feature ls lists the features", Changed::no};
}

std::optional<Error> conflict_with(const FeatureDefinition& definition,
                                   const FeatureServer& server) {
    const bool is_same = definition.fingerprint == server.fingerprint;
    if (server.version > definition.version || (server.version == definition.version && is_same)) {
        return std::nullopt;
    }
    const std::string what =
        "version " + std::to_string(server.version) + " of the feature '" + server.name + "'";
    const std::string agent = definition.agent.empty() ? "an agent" : definition.agent;
    const std::string next = std::to_string(std::uint64_t{definition.version} + 1);
    if (server.version < definition.version) {
        return Error{ErrorCode::conflict,
                     "feature_outdated",
                     what + " is outdated: " + agent + " has registered version " +
                         std::to_string(definition.version),
                     "update this agent, or register its code again as version " + next,
                     Changed::no,
                     definition.agent};
    }
    return Error{ErrorCode::conflict,
                 "feature_taken",
                 what + " has another definition: " + agent + " registered the fingerprint " +
                     definition.fingerprint + ", and this one is " + server.fingerprint,
                 "use version " + next +
                     ", or pass the registered fingerprint if both "
                     "definitions compute the same",
                 Changed::no,
                 definition.agent};
}

bool add_feature_node(FeatureDefinition& definition, const NodeId& node,
                      const std::function<bool(const NodeId&)>& is_present) {
    std::vector<NodeId>& nodes = definition.nodes;
    if (std::ranges::find(nodes, node) != nodes.end()) return true;
    if (nodes.size() >= feature_nodes_max) {
        std::erase_if(nodes, [&](const NodeId& each) { return !is_present(each); });
    }
    if (nodes.size() >= feature_nodes_max) return false;
    nodes.push_back(node);
    return true;
}

std::optional<NodeId> feature_node_for(const FeatureDefinition& definition,
                                       const std::string& topic,
                                       const std::function<bool(const NodeId&)>& is_usable) {
    std::optional<NodeId> best;
    std::uint64_t highest = 0;
    for (const NodeId& node : definition.nodes) {
        if (!is_usable(node)) continue;
        const std::uint64_t score =
            Hasher("starling/v1/feature-node").add(topic).add(node.view()).finish64();
        if (score < highest) continue;
        highest = score;
        best = node;
    }
    return best;
}

}  // namespace starling::node
