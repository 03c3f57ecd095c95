// Puts large values back into the responses to local clients. Services respond with references,
// and such a response is held until its blobs are here and have been read.
//
// If no reachable node has a blob for limits::blob_patience:
//   - a single response becomes the error value_unavailable, but a listing omits the value;
//   - an item of a stream waits on while a key has that value and fewer than
//     limits::events_undelivered items wait behind it. Otherwise, or if the stream has lanes, it
//     is dropped.
//
// Invariants:
//   I1  The items of a stream stay in order. If it has lanes, only those of one lane do.
//   I2  Blobs of at most limits::response_bytes are being read at a time, the oldest first.
//   I3  A response above limits::frame_bytes leaves only if its cost fits into the memory
//       (base/memory_room.hpp). One with blobs waits its turn. If there is no room, it becomes the
//       error memory_low, which an item of a stream does too, unless the stream has lanes.
//
// Not thread safe.
#pragma once

#include "base/memory_room.hpp"
#include "node/blobs/blob_downloads.hpp"
#include <starling/error.hpp>

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class BlobAnswers {
public:
    // Both outlive this object.
    BlobAnswers(BlobStore& store, BlobDownloads& downloads)
        : store_(store), downloads_(downloads) {}

    // Divides a stream into lanes, so that an item waits only for earlier ones of its own lane.
    using LaneOf = std::string (*)(ByteView item);

    void use_lanes(CallId call, LaneOf lane_of) { lanes_[call] = lane_of; }

    // Discards the held items of a lane, and returns whether there were any.
    bool withdraw(CallId call, const std::string& lane);

    // The items that the last tick has dropped from streams.
    [[nodiscard]] std::vector<std::pair<CallId, Bytes>> take_dropped() {
        return std::exchange(dropped_, {});
    }

    // If the response to this call is a success, the client gets the error instead.
    void fail_success(CallId call, Error error) { failures_[call] = std::move(error); }

    // Returns a response without the values of these blobs.
    using Omit = Bytes (*)(ByteView response, const std::set<BlobRef>& lost);

    // The response that this turn gives to the call is a listing.
    void allow_omissions(CallId call, Omit omit) { listings_[call] = omit; }

    // Takes those responses out of a turn that must wait. Call it once, at the end of the turn.
    void hold(BootTime now, Effects& out);

    // A new measurement, which includes the responses that have left.
    void set_memory(MemoryUse memory) {
        memory_ = memory;
        sent_cost_ = 0;
    }

    [[nodiscard]] std::uint64_t promised_memory() const { return held_.empty() ? 0 : read_cost_; }

    [[nodiscard]] bool awaits_memory() const { return awaits_memory_ && !held_.empty(); }

    void on_call_ended(CallId call);
    void on_tick(const Turn& turn);

    [[nodiscard]] bool is_idle() const { return held_.empty(); }

    // The next tick has something to do at once.
    [[nodiscard]] bool is_due() const { return is_due_; }

private:
    // A field of a response that is a reference, with the header of the field.
    struct Gap {
        std::size_t offset = 0;
        std::size_t size = 0;
        BlobRef blob;
    };

    struct Held {
        Answer answer;
        Bytes body;
        std::vector<Gap> gaps{};
        std::uint64_t number = 0;
        BootTime since{};
        bool is_read = false;     // I2: it counts against the limit
        bool is_dropped = false;  // I3
        Omit omit = nullptr;
        std::size_t arrived = 0;               // of a listing: the gaps whose blobs are here
        std::uint64_t cost = 0;                // I3: the memory that it was promised
        std::optional<std::uint64_t> items{};  // of its blobs, once they are read
        std::optional<BootTime> awaits_memory_since{};

        [[nodiscard]] std::size_t blob_bytes() const;
        void fail(const Error& error);
    };

    static void find_gaps(Reader& fields, ByteView body, std::vector<Gap>& gaps);
    [[nodiscard]] bool holds(CallId call) const;
    [[nodiscard]] bool takes(const Answer& answer, ByteView body, BootTime now);
    // Returns whether the response has left or was dropped.
    [[nodiscard]] bool advance(Held& held, std::size_t queued, const Turn& turn);
    void omit_lost(Held& held, BootTime now);
    // Returns whether the response may go on. It may have become an error.
    [[nodiscard]] bool has_memory(Held& held, BootTime now);
    [[nodiscard]] std::optional<Error> refusal_of_size(ByteView body);
    [[nodiscard]] MemoryUse memory_use() const;
    [[nodiscard]] bool send(Held& held, const Turn& turn);

    BlobStore& store_;
    BlobDownloads& downloads_;
    std::vector<std::pair<CallId, Bytes>> dropped_;
    Decoder decoder_;
    std::map<std::pair<CallId, std::string>, std::deque<Held>> held_;  // by call and lane
    std::map<CallId, LaneOf> lanes_;
    std::map<CallId, Error> failures_;
    std::map<CallId, Omit> listings_;  // of this turn
    BootTime omits_at_once_until_{};
    std::uint64_t last_number_ = 0;
    std::size_t read_bytes_ = 0;
    std::size_t sent_bytes_ = 0;  // in this turn
    MemoryUse memory_;
    std::uint64_t read_cost_ = 0;  // of the held responses
    std::uint64_t sent_cost_ = 0;  // of those that have left since the measurement
    BootTime admitted_at_{};
    bool awaits_memory_ = false;
    bool is_due_ = false;
};

}  // namespace starling::node
