// Verifies that the copy of a journal holds every large value that its records refer to.
//
// A record arrives before its value, so under writes a journal always lacks some.
//
//   search the frozen copy ──> the node fetches the lacking values ──> copy and verify them
//
// Invariants:
//   I1  The verdict comes from the copy alone.
//   I2  It ends under any load, because later records do not enter the copy.
//
// Not thread safe.
#pragma once

#include "node/calls/recovery.hpp"

#include "journal/backup.hpp"

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

namespace starling::io {

class BackupCheck {
public:
    // Sends the request to the node, and calls `ended` on any thread when the call is over.
    using Fetch = std::function<void(const node::BackupFetchAsk& ask, std::function<void()> ended)>;

    explicit BackupCheck(Fetch fetch) : fetch_(std::move(fetch)) {}

    // Does a few milliseconds of work. Returns nothing until the end, and then the verdict.
    [[nodiscard]] std::optional<bool> step(journal::Backup& copy);

private:
    enum class Stage : std::uint8_t { blobs, results, fetching, waiting, copying };

    void search(journal::Backup& copy);
    void fetch();

    Fetch fetch_;
    Stage stage_ = Stage::blobs;
    Bytes next_;  // the key at which the search continues
    node::BackupFetchAsk lacking_;
    std::shared_ptr<std::atomic<int>> open_calls_ = std::make_shared<std::atomic<int>>(0);
    bool is_complete_ = true;
};

}  // namespace starling::io
