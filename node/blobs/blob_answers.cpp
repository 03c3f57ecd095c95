#include "node/blobs/blob_answers.hpp"

#include "node/calls/call.hpp"

#include <algorithm>
#include <array>
#include <string>

namespace starling::node {
namespace {

constexpr std::size_t blob_bytes_sent_per_turn = 4 * 1024 * 1024;
constexpr Duration reads_stand_after = std::chrono::seconds{1};
constexpr Duration listed_blobs_retried_for = std::chrono::seconds{2};

// The headers of a msgpack string of bytes: that of a reference, and one with 32 bits of length.
constexpr std::size_t short_bin_header_bytes = 2;
using LongBinHeader = std::array<std::uint8_t, 5>;

LongBinHeader long_bin_header(std::uint64_t size) {
    const auto byte = [&](unsigned shift) { return static_cast<std::uint8_t>(size >> shift); };
    return {0xc6, byte(24), byte(16), byte(8), byte(0)};
}

Error large_value_unavailable(const BlobRef& blob) {
    return {ErrorCode::failed, "value_unavailable",
            "the response contains a large value of " + std::to_string(blob.bytes) +
                " bytes that this node could not fetch from any reachable node",
            "retry when the node that wrote it is reachable and this node has free disk space",
            Changed::unknown};
}

Error too_many_large_values(std::size_t bytes) {
    return {ErrorCode::invalid, "entry_too_large",
            "the large values of the response take " + std::to_string(bytes) +
                " bytes, but a response holds at most 64 MiB",
            "write the key again to replace its concurrent values", Changed::no};
}

// With those of the encoded values in its fields.
// NOLINTNEXTLINE(misc-no-recursion): the decoder bounds the depth
std::uint64_t items_of_response(Reader& fields) {
    std::uint64_t items = fields.remaining();
    while (fields.remaining() > 0) {
        if (fields.shape() == Shape::list) {
            Reader inner = fields.list(limits::codec_items);
            items += items_of_response(inner);
        } else if (fields.shape() == Shape::bytes) {
            items += count_items(fields.bytes());
        } else {
            fields.skip();
        }
    }
    return items;
}

}  // namespace

std::size_t BlobAnswers::Held::blob_bytes() const {
    std::size_t bytes = 0;
    for (const Gap& gap : gaps) bytes += gap.blob.bytes;
    return bytes;
}

void BlobAnswers::Held::fail(const Error& error) {
    body = encoded(Failed{error});
    gaps.clear();
    omit = nullptr;
}

// A Value is a field of bytes (base/fields.hpp), and lists do not store their size in bytes. So
// that field can be replaced without a change to the rest.
// NOLINTNEXTLINE(misc-no-recursion): the decoder bounds the depth
void BlobAnswers::find_gaps(Reader& fields, ByteView body, std::vector<Gap>& gaps) {
    while (fields.remaining() > 0) {
        if (fields.shape() == Shape::list) {
            Reader inner = fields.list(limits::codec_items);
            find_gaps(inner, body, gaps);
        } else if (fields.shape() != Shape::bytes) {
            fields.skip();
        } else if (const ByteView field = fields.bytes();
                   const auto blob = BlobRef::from_encoded(field)) {
            const auto offset = static_cast<std::size_t>(field.data() - body.data());
            gaps.push_back(
                {offset - short_bin_header_bytes, field.size() + short_bin_header_bytes, *blob});
        }
    }
}

bool BlobAnswers::holds(CallId call) const {
    const auto first = held_.lower_bound({call, ""});
    return first != held_.end() && first->first.first == call;
}

MemoryUse BlobAnswers::memory_use() const {
    return {memory_.limit, memory_.used + promised_memory() + sent_cost_};
}

// I3. A task's result or a large set is in memory already, so it would gain nothing by waiting.
std::optional<Error> BlobAnswers::refusal_of_size(ByteView body) {
    if (body.size() <= limits::frame_bytes || memory_.limit == 0) return std::nullopt;
    Reader fields = decoder_.parse(body);
    // The first copy of the body exists, and the server converts one response at a time.
    const std::uint64_t cost = transfer_cost(body.size(), items_of_response(fields)) - body.size();
    if (!fits_alone(memory_use(), cost)) return no_memory_for_response(memory_use(), cost);
    sent_cost_ += 2 * body.size();
    return std::nullopt;
}

bool BlobAnswers::takes(const Answer& answer, ByteView body, BootTime now) {
    if (answer.is_released) return false;
    if (answer.last && lanes_.contains(answer.call)) on_call_ended(answer.call);
    std::vector<Gap> gaps;
    if (has_blob_marker(body)) {
        Reader fields = decoder_.parse(body);
        find_gaps(fields, body, gaps);
    }
    const auto failure = failures_.extract(answer.call);
    const auto refusal = lanes_.contains(answer.call) ? std::nullopt : refusal_of_size(body);
    const bool is_ready = gaps.empty() && !failure && !refusal;
    if (is_ready && !holds(answer.call)) return false;
    const auto lanes = lanes_.find(answer.call);
    const std::pair lane(answer.call, lanes == lanes_.end() ? std::string() : lanes->second(body));
    if (is_ready && !held_.contains(lane)) return false;  // I1
    Held held{answer, refusal ? Bytes() : copy_of(body), std::move(gaps), ++last_number_, now};
    if (const auto listing = listings_.find(answer.call); listing != listings_.end())
        held.omit = listing->second;
    if (refusal) held.fail(*refusal);
    if (failure && decoder_.parse(body).boolean()) held.fail(failure.mapped());
    if (held.blob_bytes() + body.size() > limits::codec_bytes) {
        held.fail(too_many_large_values(held.blob_bytes()));
    }
    held_[lane].push_back(std::move(held));
    is_due_ = true;
    return true;
}

void BlobAnswers::hold(BootTime now, Effects& out) {
    sent_bytes_ = 0;
    out.withdraw_answers([&](const Answer& each) { return takes(each, out.view(each.body), now); });
    listings_.clear();
    // I1. An empty queue has stayed until now, because its last item follows this turn's new ones.
    std::erase_if(held_, [](const auto& each) { return each.second.empty(); });
}

void BlobAnswers::on_call_ended(CallId call) {
    failures_.erase(call);
    lanes_.erase(call);
    if (!holds(call)) return;
    while (holds(call)) held_.erase(held_.lower_bound({call, ""}));
    if (held_.empty()) store_.keep_reads({});
}

bool BlobAnswers::withdraw(CallId call, const std::string& lane) {
    const auto items = held_.find({call, lane});
    if (items == held_.end() || items->second.empty()) return false;
    held_.erase(items);
    if (held_.empty()) store_.keep_reads({});
    return true;
}

// I3. A response that has memory may ask for more out of turn, or the older ones would wait for it.
// So may any other if the queue is stalled, because its first response may never fit.
bool BlobAnswers::has_memory(Held& held, BootTime now) {
    const std::uint64_t cost = transfer_cost(held.blob_bytes(), held.items.value_or(0));
    const bool is_covered = cost <= held.cost + held.cost / 16;
    if (held.blob_bytes() <= limits::frame_bytes || memory_.limit == 0 || is_covered) return true;
    if (!held.awaits_memory_since) held.awaits_memory_since = now;
    const bool is_out_of_turn = awaits_memory_;
    if (is_out_of_turn && held.cost == 0 && now < admitted_at_ + reads_stand_after) return false;
    MemoryUse memory = memory_use();
    memory.used -= held.cost;
    const Headroom headroom =
        headroom_for(memory, cost, now - std::max(*held.awaits_memory_since, admitted_at_));
    if (headroom == Headroom::later) {
        awaits_memory_ = true;
        return false;
    }
    if (headroom == Headroom::none) {
        if (lanes_.contains(held.answer.call)) {
            dropped_.emplace_back(held.answer.call, std::move(held.body));
            held.is_dropped = true;
        }
        held.fail(no_memory_for_response(memory, cost));
        return true;
    }
    read_cost_ += cost - std::exchange(held.cost, cost);
    held.awaits_memory_since.reset();
    if (!is_out_of_turn) admitted_at_ = now;
    return true;
}

bool BlobAnswers::send(Held& held, const Turn& turn) {
    Effects& out = turn.out;
    std::vector<std::shared_ptr<const Bytes>> values;
    std::vector<LongBinHeader> headers;
    for (const Gap& gap : held.gaps) {
        values.push_back(store_.read(gap.blob, out));
        headers.push_back(long_bin_header(gap.blob.bytes));
    }
    if (std::ranges::any_of(values, [](const auto& value) { return !value; })) return false;
    if (!values.empty() && sent_bytes_ >= blob_bytes_sent_per_turn) {
        is_due_ = true;
        return false;
    }
    if (!held.items && held.cost > 0) {
        held.items = 0;
        for (const auto& value : values) *held.items += count_items(*value);
    }
    if (!has_memory(held, turn.now.boot_time)) return false;
    read_cost_ -= held.cost;
    if (held.is_dropped) return true;
    sent_cost_ += held.cost;
    std::vector<ByteView> parts;
    std::size_t from = 0;
    for (std::size_t i = 0; i < held.gaps.size(); ++i) {
        const Gap& gap = held.gaps[i];
        parts.push_back(ByteView(held.body).subspan(from, gap.offset - from));
        parts.emplace_back(headers[i]);
        parts.emplace_back(*values[i]);
        from = gap.offset + gap.size;
    }
    parts.push_back(ByteView(held.body).subspan(from));
    out.release_answer(held.answer, parts);
    sent_bytes_ += held.blob_bytes();
    return true;
}

// A page waits less than blob_patience, which would outlast the timeouts of most clients.
// While blobs of the page arrive, the others may only be waiting for their turn. Pages that follow
// an omission do not wait, so that a long listing waits only once.
void BlobAnswers::omit_lost(Held& held, BootTime now) {
    std::set<BlobRef> lost;
    std::size_t arrived = 0;
    for (const Gap& gap : held.gaps) {
        if (downloads_.await(gap.blob, now)) ++arrived;
        if (downloads_.is_failing(gap.blob)) lost.insert(gap.blob);
    }
    if (std::exchange(held.arrived, arrived) < arrived) held.since = now;
    const bool waits = now < held.since + listed_blobs_retried_for && now >= omits_at_once_until_;
    if (lost.empty() || waits) return;
    omits_at_once_until_ = now + listed_blobs_retried_for;
    held.body = held.omit(held.body, lost);
    held.gaps.clear();
    Reader fields = decoder_.parse(held.body);
    find_gaps(fields, held.body, held.gaps);
}

bool BlobAnswers::advance(Held& held, std::size_t queued, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (held.omit != nullptr) omit_lost(held, now);
    bool is_here = true;
    std::optional<BlobRef> lost;
    for (const Gap& gap : held.gaps) {
        if (downloads_.await(gap.blob, now) || store_.is_writing(gap.blob)) continue;
        is_here = false;
        const bool waits_on = !held.answer.last && !lanes_.contains(held.answer.call) &&
                              store_.is_value_of_key(gap.blob) &&
                              queued <= limits::events_undelivered;
        // An item that has waited behind others does not wait that long again.
        const bool is_overdue = !held.answer.last && now >= held.since + limits::blob_patience;
        const bool is_lost = (is_overdue && downloads_.is_absent(gap.blob)) ||
                             downloads_.is_unavailable(gap.blob, held.since, now);
        if (is_lost && !waits_on) lost = gap.blob;
    }
    if (lost && !held.answer.last) {
        dropped_.emplace_back(held.answer.call, std::move(held.body));
        return true;
    }
    if (lost) held.fail(large_value_unavailable(*lost));
    if (held.gaps.empty()) return send(held, turn);
    if (!is_here) return false;
    if (!held.is_read) {
        const bool fits = read_bytes_ + held.blob_bytes() <= limits::response_bytes;
        if ((read_bytes_ > 0 && !fits) || !has_memory(held, now)) return false;  // I2, I3
        held.is_read = true;
        read_bytes_ += held.blob_bytes();
    }
    if (!send(held, turn)) return false;
    is_due_ = true;  // there is room for another read
    return true;
}

void BlobAnswers::on_tick(const Turn& turn) {
    is_due_ = awaits_memory_ = false;
    read_cost_ = 0;
    if (held_.empty()) return;
    std::map<std::uint64_t, std::deque<Held>*> oldest_first;
    read_bytes_ = 0;
    for (auto& [lane, queue] : held_) {
        if (queue.empty()) continue;
        oldest_first[queue.front().number] = &queue;
        read_cost_ += queue.front().cost;
        if (queue.front().is_read) read_bytes_ += queue.front().blob_bytes();
    }
    std::set<BlobRef> wanted;
    for (const auto& [number, queue] : oldest_first) {
        while (!queue->empty() && advance(queue->front(), queue->size(), turn)) {
            queue->pop_front();
        }
        if (queue->empty() || !queue->front().is_read) continue;
        for (const Gap& gap : queue->front().gaps) wanted.insert(gap.blob);
    }
    store_.keep_reads(wanted);
}

}  // namespace starling::node
