// The sketches of the vectors under one prefix, in numbered rows.
//
// The index is derived from the state and only proposes candidates. The vectors stay in the store.
//
// Invariants:
//   I1  A key keeps its row until it is erased. A later key reuses the row.
//   I2  With a graph, every row in use is linked with its current sketch, or is in unlinked().
//       An erased row stays in the graph as a waypoint.
//
// Not thread safe.
#pragma once

#include "features/search/service/sketch.hpp"
#include "features/search/service/sketch_graph.hpp"
#include "node/policy/vector_rule.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace starling::node {

class VectorIndex {
public:
    using Keys = std::map<std::string, std::uint32_t, std::less<>>;

    // An index with fewer rows has no graph, because a scan is as fast.
    static constexpr std::size_t graph_rows_min = 1024;

    explicit VectorIndex(VectorRule rule)
        : rule_(std::move(rule)), sketcher_{rule_.dimensions, rule_.metric} {}

    [[nodiscard]] const VectorRule& rule() const { return rule_; }

    [[nodiscard]] const Sketcher& sketcher() const { return sketcher_; }

    // Adopts the rule and returns true, unless it needs another index.
    [[nodiscard]] bool adopt(const VectorRule& rule);

    void put(const std::string& key, const Bytes& sketch);
    void erase(const std::string& key);

    [[nodiscard]] const Keys& keys() const { return keys_; }

    [[nodiscard]] std::size_t rows() const { return row_keys_.size(); }

    // Null: the row is free.
    [[nodiscard]] const std::string* key_at(std::uint32_t row) const { return row_keys_[row]; }

    [[nodiscard]] const std::uint8_t* sketch_at(std::uint32_t row) const {
        return chunks_[row / chunk_rows].data() + row % chunk_rows * stride_;
    }

    // Whether so many rows are free that a new index would return much memory.
    [[nodiscard]] bool is_sparse() const {
        return rows() > chunk_rows && keys_.size() < rows() / 4;
    }

    [[nodiscard]] const SketchGraph* graph() const { return graph_.get(); }

    [[nodiscard]] const std::set<std::uint32_t>& unlinked() const { return unlinked_; }

    // Links one row into the graph. REQUIRES: unlinked() is not empty.
    void link_next();

private:
    static constexpr std::size_t chunk_rows = 256;  // growing never copies more than one chunk

    [[nodiscard]] std::uint32_t free_row();

    VectorRule rule_;
    Sketcher sketcher_;
    std::size_t stride_ = sketcher_.sketch_bytes();
    Keys keys_;
    std::vector<const std::string*> row_keys_;  // into keys_
    std::vector<Bytes> chunks_;
    std::vector<std::uint32_t> free_rows_;
    std::unique_ptr<SketchGraph> graph_;
    std::set<std::uint32_t> unlinked_;
};

}  // namespace starling::node
