#include "features/causes/service/step_store.hpp"

#include "base/bloom_filter.hpp"
#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "base/stored.hpp"

#include <algorithm>
#include <array>
#include <map>

namespace starling::node {
namespace {

constexpr std::size_t chunk_head_bytes = 16 + NodeId::size;
constexpr std::size_t step_row_overhead = 48;  // the key of a row, and what the journal adds
constexpr std::uint64_t segments_per_age = 32;
constexpr std::size_t filter_share = 16;  // of the size of a segment

// 1 MiB, unless that gives fewer than 16 or more than 4,096 segments.
std::uint64_t segment_bytes_for(std::uint64_t budget) {
    constexpr std::uint64_t usual = 1U << 20U;
    if (budget / 16 < usual) return std::max<std::uint64_t>(budget / 16, 4096);
    return std::clamp(budget / 4096, usual, 16 * usual);
}

// The key is part of it, so that a chunk in another place counts as damaged.
std::uint64_t checksum_of_chunk(ByteView key, ByteView value) {
    return short_hash(value.subspan(8), short_hash(key, 0));
}

}  // namespace

std::uint64_t filter_key_of(std::string_view subject) {
    return short_hash(view_of(subject), 0);
}

std::uint64_t filter_key_of(const TraceId& trace) {
    return trace.prefix() * 31 + load_u64(trace.view().subspan(8));
}

std::uint64_t checksum_of_filter(ByteView filter) {
    return short_hash(filter, 0);
}

Bytes step_chunk_key(std::uint64_t segment, std::uint64_t number) {
    Bytes key(16);
    store_u64(key, segment);
    store_u64(std::span(key).subspan(8), number);
    return key;
}

std::uint64_t number_in_chunk_key(ByteView key) {
    return key.size() < 16 ? 0 : load_u64(key.subspan(8));
}

std::optional<StepChunk> step_chunk_in(ByteView key, ByteView value) {
    if (value.size() < chunk_head_bytes) return std::nullopt;
    if (STARLING_MUTANT(381, load_u64(value) != checksum_of_chunk(key, value), false)) {
        return std::nullopt;
    }
    const auto node = NodeId::from_bytes(value.subspan(16, NodeId::size));
    return StepChunk{load_u64(value.subspan(8)), node.value_or(NodeId{}),
                     value.subspan(chunk_head_bytes)};
}

StepStore::StepStore(const RecordSource& records, std::uint64_t budget, Duration age)
    : budget_(budget),
      age_ms_(static_cast<std::uint64_t>(std::max<std::int64_t>(count_ms(age), 0))),
      segment_bytes_(segment_bytes_for(budget)) {
    Decoder decoder;
    std::map<std::uint64_t, StepSegment> sealed;
    records.scan(Table::cause_segments, [&](ByteView key, ByteView value) {
        if (key.size() != 8) return;
        if (load_u64(key) == 0 && value.size() == 8) oldest_ = load_u64(value);
        if (load_u64(key) == 0) return;
        sealed[load_u64(key)] =
            loaded_record<StepSegment>(decoder, Table::cause_segments, key, value);
    });
    segments_.emplace_back();
    load_open(records);
    while (sealed.contains(oldest_ - 1)) {
        segments_.push_front(sealed[--oldest_]);
        bytes_ += segments_.front().bytes;
    }
}

void StepStore::load_open(const RecordSource& records) {
    while (true) {
        const Bytes key = step_chunk_key(open(), segments_.back().chunks);
        const auto value = records.read(Table::cause_chunks, key);
        if (!value) return;
        const StepChunk damaged{segments_.back().last_ms, {}, {}};
        const StepChunk chunk = step_chunk_in(key, *value).value_or(damaged);
        index(STARLING_MUTANT(382, chunk, damaged), value->size());
    }
}

const StepSegment* StepStore::segment(std::uint64_t number) const {
    return number < oldest_ || number > open() ? nullptr : &segments_[number - oldest_];
}

std::size_t StepStore::filter_bytes() const {
    return segment_bytes_ / filter_share / 8 * 8;
}

void StepStore::index(const StepChunk& chunk, std::size_t stored_bytes) {
    StepSegment& segment = segments_.back();
    if (segment.chunks++ == 0) filter_.assign(filter_bytes(), 0);
    if (segment.first_ms == 0) segment.first_ms = chunk.stored_ms;
    segment.last_ms = std::max(segment.last_ms, chunk.stored_ms);
    segment.bytes += stored_bytes + step_row_overhead;
    bytes_ += stored_bytes + step_row_overhead;
    StepHead head;
    for (ByteView rest = chunk.steps; take_step(rest, head);) {
        add_to_filter(filter_, head.id);
        add_to_filter(filter_, filter_key_of(head.trace));
        if (head.continued != 0) add_to_filter(filter_, filter_key_of(sequels_of(head.continued)));
        for (const auto subject : head.subjects) add_to_filter(filter_, filter_key_of(subject));
    }
}

void StepStore::append(const NodeId& node, ByteView steps, WallTime now, Effects& out) {
    const StepChunk chunk{wall_us(now) / 1000, node, steps};
    const Bytes key = step_chunk_key(open(), segments_.back().chunks);
    Bytes value(chunk_head_bytes);
    store_u64(std::span(value).subspan(8), chunk.stored_ms);
    copy_into(std::span(value).subspan(16), node.view());
    starling::append(value, steps);
    store_u64(value, checksum_of_chunk(key, value));
    out.persist(Table::cause_chunks, key, ByteView(value));
    index(chunk, value.size());
    if (segments_.back().bytes >= segment_bytes_) seal(out);
    expire(now, out);
}

void StepStore::seal(Effects& out) {
    StepSegment& segment = segments_.back();
    const std::size_t added = filter_.size() + 3 * step_row_overhead;
    segment.bytes += added;
    bytes_ += added;
    segment.filter_checksum = checksum_of_filter(filter_);
    out.persist(Table::cause_filters, crdt::key_of(open()), ByteView(filter_));
    out.persist(Table::cause_segments, crdt::key_of(open()), segment);
    segments_.emplace_back();
    filter_.clear();
    const Bytes number = crdt::key_of(open());
    out.persist(Table::cause_segments, crdt::key_of(std::uint64_t{0}), ByteView(number));
}

void StepStore::drop_oldest(Effects& out) {
    out.trim(Table::cause_chunks, step_chunk_key(oldest_, 0), step_chunk_key(oldest_, UINT64_MAX));
    out.erase(Table::cause_filters, crdt::key_of(oldest_));
    out.erase(Table::cause_segments, crdt::key_of(oldest_));
    bytes_ -= segments_.front().bytes;
    segments_.pop_front();
    ++oldest_;
}

void StepStore::expire(WallTime now, Effects& out) {
    const std::uint64_t now_ms = wall_us(now) / 1000;
    const auto is_older = [&](std::uint64_t ms, std::uint64_t age) {
        return age_ms_ != 0 && now_ms > ms && now_ms - ms > age;
    };
    const StepSegment& newest = segments_.back();
    const bool is_due =
        newest.bytes > budget_ || is_older(newest.first_ms, age_ms_ / segments_per_age);
    if (newest.chunks > 0 && is_due) seal(out);
    while (segments_.size() > 1 && (STARLING_MUTANT(383, bytes_ > budget_, false) ||
                                    is_older(segments_.front().last_ms, age_ms_))) {
        drop_oldest(out);
    }
}

}  // namespace starling::node
