#include "features/search/service/sketch_graph.hpp"

#include "base/hash.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>

// hnswlib's own SIMD code defines global functions that are not inline, and its prefetches read
// beyond their arrays. The other namespace keeps this copy apart from one in the embedding program.
#define NO_MANUAL_VECTORIZATION
#define hnswlib starling_hnswlib  // NOLINT(readability-identifier-naming)
#include <hnswlib/hnswlib.h>
#undef hnswlib
#undef NO_MANUAL_VECTORIZATION

namespace starling::node {
namespace {

constexpr std::size_t hnsw_first_capacity = 1024;
constexpr std::size_t hnsw_links = 16;
constexpr std::size_t hnsw_build_ef = 128;
constexpr std::size_t hnsw_equal_rows_max = 2000;  // twice the most hits of a search
constexpr std::size_t hnsw_seed = 1;

double hnsw_distance(const void* a, const void* b, const void* sketcher) {
    return static_cast<const Sketcher*>(sketcher)->distance(static_cast<const std::uint8_t*>(a),
                                                            static_cast<const std::uint8_t*>(b));
}

}  // namespace

class SketchGraph::Library final : public starling_hnswlib::SpaceInterface<double> {
public:
    explicit Library(const Sketcher& of) : sketcher(of) {
        graph.metric_hops = 0;  // hnswlib counts up from what it leaves uninitialized
        graph.metric_distance_computations = 0;
    }

    std::size_t get_data_size() override { return sketcher.sketch_bytes(); }

    starling_hnswlib::DISTFUNC<double> get_dist_func() override { return hnsw_distance; }

    void* get_dist_func_param() override { return &sketcher; }

    // A point without rows stays in the graph as a waypoint, until another sketch takes its place.
    std::uint32_t point_for(const std::uint8_t* sketch) {
        const std::uint64_t hash = short_hash({sketch, sketcher.sketch_bytes()}, hnsw_seed);
        if (const auto found = points.find(hash); found != points.end()) return found->second;
        if (unused.empty()) {
            unused.insert(static_cast<std::uint32_t>(hashes.size()));
            hashes.push_back(hash);
            rows.emplace_back();
        }
        const std::uint32_t point = *unused.begin();
        points.erase(std::exchange(hashes[point], hash));
        points[hash] = point;
        if (graph.cur_element_count == graph.max_elements_) {
            graph.resizeIndex(graph.max_elements_ + graph.max_elements_ / 2);
        }
        graph.addPoint(sketch, point);
        return point;
    }

    std::map<std::uint64_t, std::uint32_t> points;  // by the hash of their sketch
    std::vector<std::uint64_t> hashes;              // by point
    std::vector<std::set<std::uint32_t>> rows;      // by point
    std::set<std::uint32_t> unused;                 // points without rows
    std::map<std::uint32_t, std::uint32_t> point_of_row;
    Sketcher sketcher;
    starling_hnswlib::HierarchicalNSW<double> graph{this, hnsw_first_capacity, hnsw_links,
                                                    hnsw_build_ef, hnsw_seed};
};

SketchGraph::SketchGraph(const Sketcher& sketcher)
    : library_(std::make_unique<Library>(sketcher)) {}

SketchGraph::~SketchGraph() = default;

void SketchGraph::put(std::uint32_t row, const std::uint8_t* sketch) {
    Library& library = *library_;
    if (const auto old = library.point_of_row.extract(row)) {
        library.rows[old.mapped()].erase(row);
        if (library.rows[old.mapped()].empty()) library.unused.insert(old.mapped());
    }
    const std::uint32_t point = library.point_for(sketch);
    library.unused.erase(point);
    library.rows[point].insert(row);
    library.point_of_row[row] = point;
}

std::vector<std::uint32_t> SketchGraph::near(const std::uint8_t* sketch, std::size_t count) const {
    std::vector<std::uint32_t> rows;
    for (auto found = library_->graph.searchKnn(sketch, count); !found.empty(); found.pop()) {
        const std::set<std::uint32_t>& equal = library_->rows[found.top().second];
        std::copy_n(equal.begin(), std::min(equal.size(), hnsw_equal_rows_max),
                    std::back_inserter(rows));
    }
    return rows;
}

}  // namespace starling::node
