// One search of an index, which advances in bounded steps.
//
//   sketches ──scan──> rows, highest bound first ──read, filter, score──> the best k
//
// It ends when the next bound is below the k-th score, so an exact search misses nothing. A scan
// keeps only a shortlist of the highest bounds, and is repeated in full if that is too short. An
// approximate search scans only the rows that the graph proposes and those that it still lacks.
// It starts again as an exact one if they give fewer than k hits, or if even the worst proposal
// might be a hit: then the sketches are too coarse to rank these vectors, and so is the graph.
//
// The index may change between steps. A key that does not change is found; one that does may be.
//
// Not thread safe.
#pragma once

#include "base/condition.hpp"
#include "features/search/service/vector_index.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

// Work is counted in units of about a nanosecond, so that no clock decides where a step ends.
struct SearchBudget {
    std::size_t left = 0;

    // False: nothing was left.
    bool spend(std::size_t cost) {
        if (left == 0) return false;
        left -= cost < left ? cost : left;
        return true;
    }
};

class NearestKeys {
public:
    struct Query {
        std::string prefix;
        std::vector<float> vector;
        std::size_t k = 0;
        std::optional<Condition> where{};
        bool exact = false;
    };

    struct Scored {
        double score = 0;
        std::string key;

        friend bool operator<(const Scored& a, const Scored& b) {  // the better one first
            return a.score != b.score ? a.score > b.score : a.key < b.key;
        }
    };

    // The stored value that readers see now; empty if there is none.
    using Read = std::function<Bytes(const std::string& key)>;

    // `index` outlives the search. REQUIRES: k > 0, and the index's dimensions.
    NearestKeys(const VectorIndex& index, Query query);

    // Returns the hits once the search is complete. All of them were read in this step.
    [[nodiscard]] std::optional<std::vector<Scored>> step(const Read& read, SearchBudget& budget);

    [[nodiscard]] bool is_exact() const { return query_.exact; }

private:
    void begin();
    double consider(std::uint32_t row);  // returns its bound; infinity if the row is free
    void shorten_candidates();
    [[nodiscard]] bool has_found_all() const;
    [[nodiscard]] bool scan(SearchBudget& budget);
    [[nodiscard]] bool score_candidates(const Read& read, SearchBudget& budget);
    [[nodiscard]] std::optional<double> score_of(const Bytes& stored) const;
    void add(Scored scored);
    [[nodiscard]] bool confirm_best(const Read& read);

    const VectorIndex& index_;
    Query query_;
    Bytes sketch_;
    double caution_ = 1;
    double worst_proposal_ = 0;  // the lowest bound among the rows that the graph proposed
    bool is_scanned_ = false;
    std::uint32_t next_row_ = 0;
    // Copied, because the graph may take these rows over between two steps.
    std::vector<std::uint32_t> unlinked_;
    std::string next_key_;  // if the prefix is longer than that of the index
    std::vector<std::pair<double, std::uint32_t>> candidates_;  // a heap of bound and row
    bool keeps_all_ = false;                                    // or only a shortlist
    double dropped_bound_ = 0;  // the highest bound among the rows that are not on the shortlist
    std::set<Scored> best_;     // at most k
    std::set<Scored> spare_;    // they move up if one of the best changes meanwhile
};

}  // namespace starling::node
