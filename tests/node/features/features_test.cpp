// The pure parts of features. The simulator and python/tests/features/test_features.py cover the
// protocol.
#include "features/derived/service/feature_records.hpp"
#include "features/derived/service/feature_store.hpp"

#include <catch2/catch.hpp>

#include <chrono>
#include <set>
#include <string>
#include <vector>

namespace starling::node::features_test {
namespace {

using Names = std::vector<std::string>;

BootTime at_second(int second) {
    return BootTime(std::chrono::seconds{second});
}

NodeId numbered_node(std::size_t number) {
    NodeId node;
    node.bytes[0] = static_cast<std::uint8_t>(number + 1);
    return node;
}

bool is_any_node(const NodeId& /*node*/) {
    return true;
}

}  // namespace

TEST_CASE("the values that expire first are evicted when the budget is exceeded", "[features]") {
    FeatureIndex index(3 * (FeatureIndex::overhead_bytes + 100));
    CHECK(index.add("1/a", 100, at_second(1)).empty());
    CHECK(index.add("1/b", 100, at_second(2)).empty());
    CHECK(index.add("10/c", 100, at_second(3)).empty());
    CHECK(index.add("1/a", 100, at_second(4)).empty());
    CHECK(index.names_in(feature_value_range(1)) == Names{"1/a", "1/b"});
    CHECK(index.add("1/d", 101, at_second(5)) == Names{"1/b", "10/c"});
    index.erase("1/a");
    CHECK(index.add("1/e", 100, at_second(6)).empty());
}

TEST_CASE("a server needs the registered fingerprint or a higher version", "[features]") {
    const FeatureDefinition definition{1, 2, "sum", "ann"};
    const auto refusal = [&](std::uint32_t version, const char* fingerprint) {
        return conflict_with(definition, {"clv", version, fingerprint}).value_or(Error{}).name;
    };
    CHECK(refusal(2, "sum").empty());
    CHECK(refusal(3, "mean").empty());
    CHECK(refusal(2, "mean") == "feature_taken");
    CHECK(refusal(1, "sum") == "feature_outdated");
}

TEST_CASE("a full list of a feature's nodes makes room only for those that are gone",
          "[features]") {
    FeatureDefinition definition;
    for (std::size_t i = 0; i < feature_nodes_max; ++i) {
        REQUIRE(add_feature_node(definition, numbered_node(i), is_any_node));
    }
    const NodeId late = numbered_node(feature_nodes_max);
    CHECK(add_feature_node(definition, numbered_node(0), is_any_node));
    CHECK_FALSE(add_feature_node(definition, late, is_any_node));
    CHECK(
        add_feature_node(definition, late, [](const NodeId& n) { return n != numbered_node(3); }));
    CHECK(definition.nodes.size() == feature_nodes_max);
}

TEST_CASE("subjects spread over the nodes, and move only from a node that fails", "[features]") {
    const FeatureDefinition definition{
        .nodes = {numbered_node(0), numbered_node(1), numbered_node(2)}};
    const auto survives = [](const NodeId& node) { return node != numbered_node(0); };
    std::set<NodeId> used;
    for (int subject = 0; subject < 64; ++subject) {
        const std::string topic = feature_topic("clv", std::to_string(subject));
        const NodeId before = feature_node_for(definition, topic, is_any_node).value_or(NodeId{});
        const NodeId after = feature_node_for(definition, topic, survives).value_or(NodeId{});
        CHECK((after == before) == survives(before));
        used.insert(before);
    }
    CHECK(used.size() == 3);
}

}  // namespace starling::node::features_test
