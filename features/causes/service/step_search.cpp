#include "features/causes/service/step_search.hpp"

#include "base/bloom_filter.hpp"

#include <algorithm>
#include <map>
#include <utility>

namespace starling::node {
namespace {

// Together they fit into a frame, with the ids of `found_nodes_max` nodes.
constexpr std::size_t room_by_subject = step_bytes_max;
constexpr std::size_t room_for_search = 200U << 10U;
constexpr std::size_t found_nodes_max = 256;
constexpr std::size_t steps_by_subject = 16;

}  // namespace

void StepSearch::Matches::add(const NodeId& node, ByteView step) {
    of_segment.push_back({node, copy_of(step)});
    bytes += step.size();
    while (bytes > room) {
        bytes -= of_segment.front().steps.size();
        of_segment.pop_front();
        is_full = true;
    }
}

void StepSearch::Matches::end_segment() {
    for (; !of_segment.empty(); of_segment.pop_back()) kept.push_back(std::move(of_segment.back()));
}

StepSearch::StepSearch(const StepStore& store, const NodeId& self, StepQuery query, BootTime until)
    : store_(store),
      self_(self),
      query_(std::move(query)),
      ids_(query_.ids.begin(), query_.ids.end()),
      traces_(query_.traces.begin(), query_.traces.end()),
      until_(until),
      examined_(store.open()) {
    if (query_.segments != 0 && query_.segments <= examined_) {
        lowest_ = examined_ + 1 - query_.segments;
    }
    const bool wants_many = !traces_.empty() || query_.since_us != 0;
    by_subject_.room = room_by_subject;
    by_id_.room = ids_.empty() ? 0 : room_for_search / (wants_many ? 4 : 1);
    by_trace_.room = room_for_search - by_id_.room;
    if (wants(examined_, store.open_filter())) candidates_.push_back(examined_);
}

bool StepSearch::wants(std::uint64_t segment, ByteView filter) const {
    const StepSegment* stored = store_.segment(segment);
    if (stored == nullptr || stored->chunks == 0) return false;
    if (query_.since_us != 0 && stored->last_ms >= query_.since_us / 1000) return true;
    const auto has_id = [&](StepId id) { return filter_may_have(filter, id); };
    const auto has_trace = [&](const TraceId& id) { return has_id(filter_key_of(id)); };
    return (!query_.subject.empty() && has_id(filter_key_of(query_.subject))) ||
           std::ranges::any_of(ids_, has_id) || std::ranges::any_of(traces_, has_trace);
}

bool StepSearch::is_satisfied() const {
    const StepSegment* next = store_.segment(candidates_.empty() ? examined_ - 1 : candidates_[0]);
    const bool is_in_window = next != nullptr && next->last_ms >= query_.since_us / 1000;
    return query_.subject.empty() && ids_.empty() && traces_.empty() &&
           (query_.since_us == 0 || !is_in_window);
}

bool StepSearch::advance(std::span<const FetchedRecord> records, std::uint64_t tag,
                         const Turn& turn) {
    if (filters_fetched_ != 0) {
        take_filters(records);
    } else if (chunk_) {
        take_chunks(records);
    }
    const std::uint64_t lowest = std::max(lowest_, store_.oldest());
    std::erase_if(candidates_, [&](std::uint64_t segment) { return segment < lowest; });
    if ((candidates_.empty() && examined_ <= lowest) || (!chunk_ && is_satisfied())) return true;
    is_late_ = turn.now.boot_time >= until_;
    if (is_late_) return true;
    if (candidates_.empty()) {
        const std::uint64_t fitting = limits::fetch_bytes / (store_.filter_bytes() + 64);
        filters_fetched_ = std::clamp<std::uint64_t>(fitting, 1, examined_ - lowest);
        turn.out.fetch(tag, Table::cause_filters, crdt::key_of(examined_ - filters_fetched_),
                       crdt::key_of(examined_ - 1));
        return false;
    }
    const std::uint64_t first = chunk_.value_or(0);
    chunk_ = first;
    turn.out.fetch(tag, Table::cause_chunks, step_chunk_key(candidates_.front(), first),
                   step_chunk_key(candidates_.front(), UINT64_MAX));
    return false;
}

// A segment whose filter did not fit into the fetch is read without it.
void StepSearch::take_filters(std::span<const FetchedRecord> records) {
    for (; filters_fetched_ > 0; --filters_fetched_) {
        const auto found =
            std::ranges::find(records, crdt::key_of(--examined_), &FetchedRecord::key);
        const ByteView filter = found == records.end() ? ByteView() : ByteView(found->value);
        if (wants(examined_, filter)) candidates_.push_back(examined_);
    }
}

void StepSearch::take_chunks(std::span<const FetchedRecord> records) {
    StepHead head;
    for (const FetchedRecord& record : records) {
        const auto chunk = step_chunk_in(record.key, record.value);
        if (!chunk) continue;
        for (ByteView rest = chunk->steps; take_step(rest, head);) match(chunk->node, head);
    }
    const StepSegment* segment = store_.segment(candidates_.front());
    if (segment != nullptr && !records.empty()) {
        const std::uint64_t next = number_in_chunk_key(records.back().key) + 1;
        chunk_ = next;
        if (next < segment->chunks) return;
    }
    chunk_.reset();
    candidates_.pop_front();
    for (Matches* each : {&by_subject_, &by_id_, &by_trace_}) each->end_segment();
    if (!by_subject_.kept.empty()) query_.subject.clear();
    if (by_id_.is_full) ids_.clear();
    if (by_trace_.is_full) {
        traces_.clear();
        query_.since_us = 0;
    }
}

void StepSearch::match(const NodeId& node, const StepHead& head) {
    if (ids_.erase(head.id) != 0) return by_id_.add(node, head.bytes);
    const std::string_view subject = query_.subject;
    if (!subject.empty() && std::ranges::find(head.subjects, subject) != head.subjects.end()) {
        by_subject_.add(node, head.bytes);
        if (by_subject_.of_segment.size() > steps_by_subject) {
            by_subject_.bytes -= by_subject_.of_segment.front().steps.size();
            by_subject_.of_segment.pop_front();
        }
    }
    const bool is_in_window =
        query_.since_us != 0 && head.at_us >= query_.since_us &&
        (node == self_ || std::ranges::find(query_.absent, node) != query_.absent.end());
    const bool is_sequel = head.continued != 0 && traces_.contains(sequels_of(head.continued));
    if (is_in_window || is_sequel || traces_.contains(head.trace)) by_trace_.add(node, head.bytes);
}

StepsGiven StepSearch::result(std::uint64_t round) const {
    StepsGiven given{round, store_.since_ms(), is_late_ || by_id_.is_full || by_trace_.is_full};
    const StepSegment* unread = query_.since_us == 0 ? nullptr : store_.segment(lowest_ - 1);
    if (unread != nullptr && unread->last_ms >= query_.since_us / 1000) given.truncated = true;
    std::map<NodeId, Bytes> found;
    for (const Matches* matches : {&by_subject_, &by_id_, &by_trace_}) {
        for (const StepsOfNode& step : matches->kept) append(found[step.node], step.steps);
        for (const StepsOfNode& step : matches->of_segment) append(found[step.node], step.steps);
    }
    given.truncated = given.truncated || found.size() > found_nodes_max;
    for (auto& [node, steps] : found) {
        if (given.found.size() < found_nodes_max) given.found.push_back({node, std::move(steps)});
    }
    return given;
}

}  // namespace starling::node
