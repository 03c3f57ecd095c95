// An HNSW graph of sketches, for approximate search. Only its source file includes hnswlib.
//
// The same calls give the same graph: its levels come from a generator with a fixed seed.
// Rows with equal sketches share one point. As separate points they would fill each other's links,
// and cut other rows off from the graph.
//
// Not thread safe.
#pragma once

#include "features/search/service/sketch.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

namespace starling::node {

class SketchGraph {
public:
    explicit SketchGraph(const Sketcher& sketcher);
    ~SketchGraph();
    SketchGraph(const SketchGraph&) = delete;
    SketchGraph& operator=(const SketchGraph&) = delete;

    // Inserts a row, or moves it. The graph copies the sketch.
    void put(std::uint32_t row, const std::uint8_t* sketch);

    // The rows of at most `count` points that are probably the nearest, in no particular order.
    [[nodiscard]] std::vector<std::uint32_t> near(const std::uint8_t* sketch,
                                                  std::size_t count) const;

private:
    class Library;

    std::unique_ptr<Library> library_;
};

}  // namespace starling::node
