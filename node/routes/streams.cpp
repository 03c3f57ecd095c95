#include "node/routes/streams.hpp"

#include "base/limits.hpp"

#include <algorithm>

namespace starling::node::routes {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t size_bytes = 3;  // before each frame
constexpr std::size_t short_bytes = 1024;
constexpr std::size_t segment_bytes_max = 32 * 1024;
constexpr Duration queue_tolerated = 100ms;
constexpr Duration confirmation_delay = 20ms;  // a response may take the confirmation along

}  // namespace

void SendStream::push(ByteView header, ByteView body, bool is_awaited) {
    const std::size_t size = header.size() + body.size();
    if (size > short_bytes) {
        if (is_waiting(header, body)) return;  // I4
        long_frames_.emplace_back(end_ + size_bytes, size);
    }
    for (const unsigned shift : {16U, 8U, 0U}) {
        buffer_.push_back(static_cast<std::uint8_t>(size >> shift));
    }
    append(buffer_, header);
    append(buffer_, body);
    end_ += size_bytes + size;
    if (is_awaited || bytes() > short_bytes) awaited_ = end_;
}

void SendStream::push_front(ByteView header, ByteView body) {
    const Bytes others = std::exchange(buffer_, {});
    long_frames_.clear();
    end_ = 0;
    push(header, body, true);
    append(buffer_, others);
    awaited_ = end_ = buffer_.size();
}

bool SendStream::is_waiting(ByteView header, ByteView body) {
    return std::ranges::any_of(long_frames_, [&](const auto& each) {
        const auto [offset, size] = each;
        if (size != header.size() + body.size()) return false;
        const ByteView frame = view(offset, size);
        return frame[1] == header[1] && equal(frame.subspan(header.size()), body);
    });
}

ByteView SendStream::view(std::uint64_t from, std::size_t size) const {
    return ByteView(buffer_).last(end_ - from).first(size);
}

void SendStream::await_all(BootTime now) {
    if (std::exchange(awaited_, end_) == end_ || bytes() == 0) return;
    must_ask_ = sent_ == end_;
    ask_at_ = now + patience();
}

void SendStream::on_path(Duration round_trip, BootTime now) {
    round_trip_ = round_trip;
    // A full hop delays confirmations, so the router probes and sets the same path again. The next
    // sample includes this stream's own queue, and as the least one it would enlarge the window.
    if (least_) least_ = std::max(*least_, round_trip);
    timed_.reset();
    timeouts_ = 0;
    if (!ask_at_) return;
    must_ask_ = true;
    ask_at_ = now + patience();
}

bool SendStream::on_confirmation(const Confirmation& confirmation, BootTime now) {
    if (confirmation.received < confirmed_ || confirmation.received > end_) return false;
    const bool has_moved = confirmation.received > confirmed_;
    confirmed_ = confirmation.received;
    const bool has_gap = confirmation.gap_round == round_ && confirmed_ < sent_;
    if (!has_moved && !has_gap) return false;
    if (timed_ && confirmed_ >= timed_->end) on_sample(now - std::exchange(timed_, {})->sent);
    sent_ = has_gap ? confirmed_ : std::max(sent_, confirmed_);
    if (has_gap) {
        ++round_;
        awaited_ = end_;
        timed_.reset();
        window_ = std::max(window_min, window_ / 2);
    }
    timeouts_ = 0;
    ask_at_ = awaited_ > confirmed_ ? std::optional(now + patience()) : std::nullopt;
    std::erase_if(long_frames_,
                  [&](const auto& each) { return each.first + each.second <= confirmed_; });
    // I4 needs all of a long frame until its end has arrived.
    const std::uint64_t kept =
        long_frames_.empty() ? confirmed_ : std::min(confirmed_, long_frames_.front().first);
    if (end_ - kept <= buffer_.size() / 2) buffer_ = copy_of(view(kept, end_ - kept));
    return has_moved;
}

void SendStream::on_sample(Duration sample) {  // I2
    least_ = std::min(least_.value_or(sample), sample);
    round_trip_ += (sample - round_trip_) / 4;
    if (sample > 2 * *least_ + queue_tolerated) {
        window_ = std::max(window_min, window_ / 2);
    } else if (was_full_) {
        window_ = std::min(window_max, 2 * window_);
    }
    was_full_ = false;
}

Duration SendStream::patience() const {
    const Duration first = 2 * round_trip_ + 500ms;
    return doubled(first, timeouts_, std::max<Duration>(first, 2s));
}

bool SendStream::has_room() const {
    return sent_ < end_ && sent_ - confirmed_ < window_;
}

std::optional<Segment> SendStream::next(BootTime now) {
    if (ask_at_ && now >= *ask_at_) {
        ++timeouts_;
        must_ask_ = true;
        ask_at_ = now + patience();
    }
    if (!has_room() && !must_ask_) {
        was_full_ = was_full_ || sent_ < end_;
        return std::nullopt;
    }
    const std::size_t most = std::clamp(window_ / 8, short_bytes, segment_bytes_max);
    const std::size_t size = has_room() ? std::min<std::size_t>(most, end_ - sent_) : 0;
    const bool is_awaited = std::exchange(must_ask_, false) || awaited_ > sent_;
    Segment segment{{}, 0, round_, sent_, is_awaited, copy_of(view(sent_, size))};
    sent_ += size;
    if (is_awaited && sent_ > ever_sent_ && !timed_) timed_ = {sent_, now};  // I5
    ever_sent_ = std::max(ever_sent_, sent_);
    if (!ask_at_ && awaited_ > confirmed_) ask_at_ = now + patience();
    return segment;
}

std::optional<BootTime> SendStream::next_deadline() const {
    return has_room() || must_ask_ ? std::optional(BootTime{}) : ask_at_;
}

std::optional<Duration> ReceiveStream::on_segment(const Segment& segment) {
    has_news_ = true;
    if (segment.offset > received_) {
        gap_round_ = segment.round;
        return Duration{};
    }
    const std::uint64_t known = received_ - segment.offset;
    const bool is_full = buffer_.size() - taken_ > size_bytes + limits::frame_bytes;
    if (known < segment.bytes.size() && !is_full) {
        buffer_.erase(buffer_.begin(), buffer_.begin() + static_cast<std::ptrdiff_t>(taken_));
        taken_ = 0;
        append(buffer_, ByteView(segment.bytes).subspan(known));
        received_ = segment.offset + segment.bytes.size();
        gap_round_ = 0;
    }
    if (!segment.is_awaited) return std::nullopt;  // I3
    const bool is_urgent = segment.bytes.empty() || received_ - told_ >= short_bytes;
    return is_urgent ? Duration{} : confirmation_delay;
}

std::optional<Bytes> ReceiveStream::take_frame() {
    const ByteView rest = ByteView(buffer_).subspan(taken_);
    if (rest.size() < size_bytes) return std::nullopt;
    const std::size_t size = std::size_t{rest[0]} << 16U | std::size_t{rest[1]} << 8U | rest[2];
    const bool is_valid = size >= limits::frame_header_bytes && size <= limits::frame_bytes;
    if (!is_valid || rest.size() < size_bytes + size) return std::nullopt;
    Bytes frame = copy_of(rest.subspan(size_bytes, size));
    taken_ += size_bytes + size;
    if (taken_ == buffer_.size()) {
        buffer_ = Bytes();
        taken_ = 0;
    }
    return frame;
}

std::optional<Confirmation> ReceiveStream::take_confirmation() {
    if (!std::exchange(has_news_, false)) return std::nullopt;
    told_ = received_;
    return Confirmation{{}, 0, received_, gap_round_};
}

}  // namespace starling::node::routes
