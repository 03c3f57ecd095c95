// Fetches the large values that a backup would lack: the pieces of salvaged results, and the blobs
// of steps, payloads, keys and events that this node has not downloaded yet. Values that arrive
// while the journal is copied follow by fetch() (runtime/driver/backup_check.hpp).
//
// Invariants:
//   I1  It ends under any load, because it waits only for what was missing at its start.
//   I2  It waits for few values at a time, so that it does not crowd out those of clients.
//
// Not thread safe.
#pragma once

#include "auction/results/long_results.hpp"
#include "node/blobs/blob_walk.hpp"
#include "node/calls/recovery.hpp"
#include "node/kit/service.hpp"

#include <deque>
#include <map>
#include <optional>
#include <vector>

namespace starling::node {

class BackupValues {
public:
    explicit BackupValues(const Cores& cores);

    // `piece_lists` are those of the salvage. Without `is_complete`, the backup lacks other data.
    void begin(const std::map<TaskId, Bytes>& piece_lists, bool is_complete, BootTime now);

    void stop() { began_.reset(); }

    [[nodiscard]] bool is_running() const { return began_.has_value(); }

    // Returns nothing until the end, and then whether the backup is complete.
    [[nodiscard]] std::optional<bool> advance(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline(BootTime ticked) const;

    void fetch(CallId call, const BackupFetchAsk& ask, BootTime now);
    void advance_fetches(const Turn& turn);

    void on_call_ended(CallId call) { fetches_.erase(call); }

private:
    struct LongResult {
        TaskId task;
        Bytes list;
        bool is_requested = false;
    };

    // These return false once the value is here, or turns out to be unavailable.
    [[nodiscard]] bool awaits(LongResult& result, const Turn& turn);
    [[nodiscard]] bool awaits(const BlobRef& blob, const Turn& turn);

    const gossip::Gossip& gossip_;
    const quorum::Quorum& quorum_;
    const DriverHealth& health_;
    auction::LongResults& long_results_;
    Blobs& blobs_;
    std::deque<LongResult> wanted_results_;
    BlobWalk wanted_blobs_;
    std::map<CallId, BackupFetchAsk> fetches_;  // with the values that are still awaited
    std::optional<BootTime> began_;
    bool has_listed_blobs_ = false;
    bool is_complete_ = false;
};

}  // namespace starling::node
