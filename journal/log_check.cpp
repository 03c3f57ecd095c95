#include "journal/log_check.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

namespace starling::journal {
namespace {

using LogHeader = std::array<std::uint8_t, log_header_bytes>;
using FrameHeader = std::array<std::uint8_t, log_frame_header_bytes>;

// The last bit of the header's first word: in which order its sums take the bytes of words.
constexpr std::uint32_t magic_of_little_words = 0x377F0682;
constexpr std::size_t summed_header_bytes = 24;
constexpr std::size_t summed_frame_bytes = 8;  // of a frame's header

std::uint32_t word(ByteView bytes, std::size_t at, std::endian order = std::endian::big) {
    std::uint32_t value = 0;
    std::memcpy(&value, bytes.subspan(at, sizeof value).data(), sizeof value);
    return order == std::endian::native ? value : __builtin_bswap32(value);
}

// The sum of everything in the log so far.
struct LogSum {
    std::uint32_t one = 0;
    std::uint32_t two = 0;

    void add(ByteView bytes, std::endian order) {
        for (std::size_t at = 0; at < bytes.size(); at += 8) {
            one += word(bytes, at, order) + two;
            two += word(bytes, at + 4, order) + one;
        }
    }

    friend bool operator==(const LogSum&, const LogSum&) = default;
};

LogSum sum_at(ByteView bytes, std::size_t at) {
    return {word(bytes, at), word(bytes, at + 4)};
}

std::endian order_of(const LogHeader& header) {
    return (word(header, 0) & 1U) != 0 ? std::endian::big : std::endian::little;
}

LogSum sum_of(const LogHeader& header) {
    LogSum sum;
    sum.add(ByteView(header).first(summed_header_bytes), order_of(header));
    return sum;
}

bool is_whole(const LogHeader& header) {
    if ((word(header, 0) & ~1U) != magic_of_little_words || word(header, 8) != page_bytes) {
        return false;
    }
    return sum_of(header) == sum_at(header, summed_header_bytes);
}

ByteView salts_of(ByteView frame) {
    return frame.subspan(8, 8);
}

LogSum sum_of(ByteView frame, LogSum before, std::endian order) {
    before.add(frame.first(summed_frame_bytes), order);
    before.add(frame.subspan(log_frame_header_bytes), order);
    return before;
}

// What the next frame may go on from.  Where a bit of a frame rotted, one of the two is right.
struct Before {
    LogSum written;
    LogSum computed;

    // Goes on to the frame; true when that is as it was written.
    bool pass(ByteView frame, std::endian order) {
        const Before last = *this;
        written = sum_at(frame, 16);
        computed = sum_of(frame, last.written, order);
        if (computed == written || last.computed == last.written) return computed == written;
        const LogSum other = sum_of(frame, last.computed, order);
        if (other == written) computed = other;
        return other == written;
    }
};

bool is_commit(ByteView frame) {
    return word(frame, 4) != 0;
}

}  // namespace

bool is_log_damaged(const ReadAt& read, std::uint64_t log_bytes) {
    LogHeader header;
    FrameHeader first;
    if (!read(0, header) || !read(log_header_bytes, first)) return false;  // nothing was committed
    if (first.front() == struck_out) return false;                         // I3
    bool whole = is_whole(header);
    const std::endian order = whole ? order_of(header) : std::endian::native;
    const ByteView salts = whole ? ByteView(header).subspan(16, 8) : salts_of(first);
    Before before{sum_at(header, summed_header_bytes), sum_of(header)};
    // The frame before: of this log, not of an earlier one; going on from the one before it.
    bool ours = true;
    bool proven = true;
    bool committed = false;
    Bytes frame(log_frame_bytes);
    for (std::uint64_t at = log_header_bytes; at + log_frame_bytes <= log_bytes;
         at += log_frame_bytes) {
        if (!read(at, frame)) return false;
        const bool goes_on = before.pass(frame, order) && ours;
        const bool salted = std::ranges::equal(salts_of(frame), salts);
        ours = salted || (goes_on && proven);
        proven = goes_on;
        whole = whole && goes_on && salted;
        if (whole || !ours) continue;
        if (committed) return true;  // I1
        committed = goes_on && is_commit(frame);
    }
    return false;
}

bool is_page_whole(const ReadAt& read, ByteView page, std::uint64_t offset) {
    const std::uint64_t begin = offset - log_frame_header_bytes;
    const std::uint64_t sum_before =
        begin == log_header_bytes ? summed_header_bytes : begin - log_frame_bytes + 16;
    // One long read is cheaper than a short one for each of its two ends.
    std::array<std::uint8_t, log_frame_bytes + log_frame_header_bytes> room;
    const auto before = std::span(room).first(offset - sum_before);
    if (!read(sum_before, before)) return false;
    const ByteView frame = before.last(log_frame_header_bytes);
    const auto fits = [&](std::endian order) {
        LogSum sum = sum_at(before, 0);
        sum.add(frame.first(summed_frame_bytes), order);
        sum.add(page, order);
        return sum == sum_at(frame, 16);
    };
    LogHeader header;
    return fits(std::endian::native) || (read(0, header) && fits(order_of(header)));
}

}  // namespace starling::journal
