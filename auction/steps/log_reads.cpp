#include "auction/steps/log_reads.hpp"

#include "base/fetch_tags.hpp"
#include "base/limits.hpp"
#include "base/rng.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

constexpr std::uint64_t log_read_tags = first_tag(Fetcher::step_logs);
constexpr std::size_t log_pages_given = 1024;
constexpr std::size_t log_bytes_asked = limits::link_queue_bytes / 8;
constexpr std::size_t log_page_bytes_min = 8 * 1024;  // bounds the number of frames
constexpr std::size_t log_refusal_rounds = 3;

}  // namespace

std::uint32_t LogReads::Read::next() const {
    return wish.first + static_cast<std::uint32_t>(segments.size());
}

std::size_t LogReads::Read::page_bytes() const {
    return std::clamp<std::size_t>(wish.bytes, log_page_bytes_min, limits::fetch_bytes);
}

LogReads::LogReads(const Members& members, const Timing& timing, std::uint64_t seed)
    : members_(members), timing_(timing), last_read_(draw(seed, 8, 0) >> 1U) {}

std::uint64_t LogReads::begin(const Wish& wish) {
    reads_.emplace(++last_read_, Read{wish});
    in_turn_.push_back(last_read_);
    return last_read_;
}

void LogReads::cancel(std::uint64_t read) {
    const auto found = reads_.extract(read);
    if (found && found.mapped().since) asked_bytes_ -= found.mapped().page_bytes();
    timers_.clear(read);
}

void LogReads::end(std::uint64_t number, bool is_complete) {
    Read& read = reads_.at(number);
    ended_.push_back({number, read.wish, std::nullopt});
    if (is_complete) ended_.back().segments = std::move(read.segments);
    cancel(number);
}

// A custodian asks the others, and any other reader asks its own node first.
std::vector<NodeId> LogReads::sources_of(const Wish& wish) const {
    std::vector<NodeId> nodes = members_.custodians_of_key(wish.task);
    const bool is_voter = std::erase(nodes, members_.self()) > 0;
    std::erase_if(nodes, [&](const NodeId& node) { return !members_.is_alive(node); });
    if (is_voter && wish.reader != LogReader::custodian) {
        nodes.insert(nodes.begin(), members_.self());
    }
    return nodes;
}

void LogReads::ask(std::uint64_t number, BootTime now, Effects& out) {
    const Read& read = reads_.at(number);
    const Wish& wish = read.wish;
    const std::vector<NodeId> sources = sources_of(wish);
    // A page for a custodian arrives only with its blobs.
    const bool stores = wish.reader == LogReader::custodian;
    const Duration patience =
        wish.reader == LogReader::program ? 3 * timing_.answer_within : 3 * timing_.pieces_within;
    if (read.refusals >= log_refusal_rounds * sources.size() || now >= *read.since + patience) {
        return end(number, false);
    }
    const std::uint32_t last = std::min(wish.last, read.next() + segments_per_page - 1);
    out.send(sources[read.source % sources.size()],
             LogWanted{number, wish.task, read.next(), last, stores});
    // One stalled peer stretches the timeout to 48 s. Asking sooner is safe: a late page counts.
    timers_.set(number, now + std::min(timing_.answer_within, timing_.resend_cap));
}

// The voters may be about to store the segment, so each round of them is followed by a rest.
void LogReads::on_refusal(std::uint64_t number, BootTime now) {
    Read& read = reads_.at(number);
    const std::size_t sources = std::max<std::size_t>(sources_of(read.wish).size(), 1);
    const bool rests = ++read.refusals % sources == 0;
    timers_.set(number, rests ? now + timing_.resend_base : now);
}

bool LogReads::extends(Read& read, const Bytes& segment) {
    Wish& wish = read.wish;
    Reader fields = decoder_.parse(segment);
    const std::uint64_t previous = fields.uint();
    const std::uint64_t hash = hash_of_segment(segment);
    if (!fields.ok() || (read.next() == wish.last && hash != wish.hash)) return false;
    if (read.segments.empty() && wish.follows.value_or(previous) != previous) {
        wish.first = 1;
        wish.follows.reset();
        return false;
    }
    // The segment before it may be one that was never confirmed.
    if (!read.segments.empty() && previous != read.hash) {
        read.segments.clear();
        return false;
    }
    read.segments.push_back(segment);
    read.hash = hash;
    return true;
}

Verdict LogReads::on_given(const LogGiven& message, BootTime now, Effects& out) {
    const std::uint64_t number = message.wanted.request;
    const auto found = reads_.find(number);
    if (found == reads_.end() || !found->second.since) return Verdict::too_late;
    Read& read = found->second;
    if (message.wanted.first != read.next()) return Verdict::repeated;
    bool is_refusal = message.segments.empty();
    for (const Bytes& segment : message.segments) {
        is_refusal = !extends(read, segment);
        if (is_refusal) break;
        if (read.next() <= read.wish.last) continue;
        end(number, true);
        return Verdict::done;
    }
    if (read.next() < message.wanted.first) {
        // The earlier pages were of another branch, and this voter may be the only one with the
        // right one. The attempt counts, for I3.
        ++read.refusals;
        ask(number, now, out);
    } else if (is_refusal) {
        on_refusal(number, now);
    } else {
        read.since = now;
        ask(number, now, out);
    }
    return Verdict::done;
}

Verdict LogReads::on_wanted(const NodeId& from, const LogWanted& message, Effects& out) {
    if (message.last < message.first || message.last - message.first >= segments_per_page) {
        return Verdict::malformed;
    }
    if (giving_.size() >= log_pages_given) return Verdict::crowded;
    const std::uint64_t tag = log_read_tags | ++last_tag_;
    giving_.try_emplace(tag, from, message);
    out.fetch(tag, Table::task_steps, segment_key(message.task, message.first),
              segment_key(message.task, message.last));
    return Verdict::done;
}

bool LogReads::on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Effects& out) {
    const auto asked = giving_.extract(tag);
    if (!asked) return false;
    LogGiven given{asked.mapped().second};
    for (const ByteView segment : stored) given.segments.push_back(copy_of(segment));
    out.send(asked.mapped().first, given);
    return true;
}

void LogReads::on_tick(BootTime now, Effects& out) {
    while (const auto number = timers_.take_due(now)) {
        ++reads_.at(*number).source;
        ask(*number, now, out);
    }
    while (!in_turn_.empty() && asked_bytes_ < log_bytes_asked) {
        const auto read = reads_.find(in_turn_.front());
        in_turn_.pop_front();
        if (read == reads_.end()) continue;
        read->second.since = now;
        asked_bytes_ += read->second.page_bytes();
        ask(read->first, now, out);
    }
}

std::optional<BootTime> LogReads::next_deadline() const {
    const bool can_start = !in_turn_.empty() && asked_bytes_ < log_bytes_asked;
    return can_start || !ended_.empty() ? BootTime{} : timers_.next();
}

}  // namespace starling::auction
