// The steps that a node keeps: its own, and copies of those of other nodes.
//
//   chunk (one flush) ──> open segment ──full──> sealed, with a filter ──budget spent──> dropped
//
//   cause_chunks    segment, number -> checksum 8, time 8, node 32, steps
//   cause_filters   segment -> a Bloom filter of its ids, traces and subjects
//   cause_segments  segment -> StepSegment; 0 -> the number of the open segment
//
// Invariants:
//   I1  After append() and expire(), bytes() is within the budget.
//   I2  Memory holds one StepSegment for each segment and the filter of the open one, and no steps.
//   I3  Segments have consecutive numbers, and no number is used twice.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/fields.hpp"
#include "base/records.hpp"
#include "node/kit/step_bytes.hpp"

#include <cstdint>
#include <deque>
#include <optional>
#include <string_view>

namespace starling::node {

struct StepSegment {
    std::uint64_t chunks = 0;
    std::uint64_t bytes = 0;
    std::uint64_t first_ms = 0;  // when its chunks were stored
    std::uint64_t last_ms = 0;
    std::uint64_t filter_checksum = 0;

    STARLING_FIELDS(chunks, bytes, first_ms, last_ms, filter_checksum)
};

struct StepChunk {
    std::uint64_t stored_ms = 0;
    NodeId node;
    ByteView steps;
};

// The keys of a filter.
[[nodiscard]] std::uint64_t filter_key_of(std::string_view subject);
[[nodiscard]] std::uint64_t filter_key_of(const TraceId& trace);
[[nodiscard]] std::uint64_t checksum_of_filter(ByteView filter);

[[nodiscard]] Bytes step_chunk_key(std::uint64_t segment, std::uint64_t number);
[[nodiscard]] std::uint64_t number_in_chunk_key(ByteView key);

// Nothing if the checksum is wrong.
[[nodiscard]] std::optional<StepChunk> step_chunk_in(ByteView key, ByteView value);

class StepStore {
public:
    // No chunk has more bytes of steps.
    static constexpr std::size_t chunk_bytes = 32U << 10U;

    StepStore(const RecordSource& records, std::uint64_t budget, Duration age);

    // REQUIRES: `steps` are whole steps, of at most chunk_bytes.
    void append(const NodeId& node, ByteView steps, WallTime now, Effects& out);
    void expire(WallTime now, Effects& out);

    [[nodiscard]] std::uint64_t oldest() const { return oldest_; }

    [[nodiscard]] std::uint64_t open() const { return oldest_ + segments_.size() - 1; }

    // Null if it was dropped.
    [[nodiscard]] const StepSegment* segment(std::uint64_t number) const;

    [[nodiscard]] ByteView open_filter() const { return filter_; }

    [[nodiscard]] std::size_t filter_bytes() const;

    [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

    [[nodiscard]] std::uint64_t since_ms() const { return segments_.front().first_ms; }

private:
    void load_open(const RecordSource& records);
    void index(const StepChunk& chunk, std::size_t stored_bytes);
    void seal(Effects& out);
    void drop_oldest(Effects& out);

    std::uint64_t budget_;
    std::uint64_t age_ms_;
    std::uint64_t segment_bytes_;
    std::uint64_t oldest_ = 1;
    std::deque<StepSegment> segments_;  // the last one is open
    Bytes filter_;                      // empty while the open segment is
    std::uint64_t bytes_ = 0;
};

}  // namespace starling::node
