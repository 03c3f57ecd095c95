// One search through the steps that this node stores, from the newest segment to the oldest.
//
//   filters of some segments ──may have a match──> the chunks of that segment ──> matching steps
//
// Invariants:
//   I1  At most one fetch is under way, and the memory of a search is bounded by a frame.
//   I2  If matches are left out, or the search ends early, the result is marked as truncated.
//
// Not thread safe.
#pragma once

#include "features/causes/service/step_frames.hpp"
#include "features/causes/service/step_store.hpp"
#include "node/kit/inputs.hpp"
#include "node/kit/turn.hpp"

#include <cstdint>
#include <deque>
#include <set>
#include <span>

namespace starling::node {

class StepSearch {
public:
    // `store` outlives the search.
    StepSearch(const StepStore& store, const NodeId& self, StepQuery query, BootTime until);

    // Takes the records of the last fetch, if there was one. Returns true if the search is over;
    // otherwise it has made another fetch with this tag.
    [[nodiscard]] bool advance(std::span<const FetchedRecord> records, std::uint64_t tag,
                               const Turn& turn);

    [[nodiscard]] StepsGiven result(std::uint64_t round) const;

private:
    // The newest matches that fit into `room`. A segment is read from its oldest chunk on.
    struct Matches {
        std::size_t room = 0;
        std::size_t bytes = 0;
        bool is_full = false;
        std::deque<StepsOfNode> of_segment{};
        std::vector<StepsOfNode> kept{};

        void add(const NodeId& node, ByteView step);
        void end_segment();
    };

    [[nodiscard]] bool wants(std::uint64_t segment, ByteView filter) const;
    [[nodiscard]] bool is_satisfied() const;
    void take_filters(std::span<const FetchedRecord> records);
    void take_chunks(std::span<const FetchedRecord> records);
    void match(const NodeId& node, const StepHead& head);

    const StepStore& store_;
    NodeId self_;
    StepQuery query_;  // without the parts that need no older steps
    std::set<StepId> ids_;
    std::set<TraceId> traces_;
    BootTime until_;
    std::uint64_t lowest_ = 0;              // no older segment is searched
    std::uint64_t examined_ = 0;            // the filters from this segment on were examined
    std::uint64_t filters_fetched_ = 0;     // how many before that one are being fetched
    std::deque<std::uint64_t> candidates_;  // the newest first
    std::optional<std::uint64_t> chunk_;    // of the first candidate, from which on a fetch reads
    Matches by_subject_;
    Matches by_id_;
    Matches by_trace_;  // and by time
    bool is_late_ = false;
};

}  // namespace starling::node
