// Holds a lease, an act or a claim at a node while this process runs. A thread reads the stream of
// the lock, and opens it again after a restart of the node, or at the next remote node.
//
//   waiting ──granted──> held ──renewed──> held ──lost──> over
//      └── refused, or no node ──────────────────────────> over
//
// Invariants:
//   I1  held() is true only while the node that granted the lease may count on it, by the clock of
//       this machine: also when the node is gone, and when this process stood still.
//   I2  A fence is given out once: a node that comes back goes on with it, or the lease is over.
//
// Thread safe.
#pragma once

#include "server/common/descriptor.hpp"
#include "server/http/client.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

namespace starling::cli {

// The route that holds a lock (server/routes/deciding/lock_stream.hpp).
struct LeaseWish {
    std::string name;    // of the lease, for messages
    std::string target;  // a POST if there is a body, else a GET with a query
    Value::Map body{};
    std::optional<std::chrono::milliseconds> wait{};  // for the lock to be released
};

class LeaseKeeper {
public:
    LeaseKeeper(HttpClient client, LeaseWish wish);
    LeaseKeeper(const LeaseKeeper&) = delete;
    LeaseKeeper& operator=(const LeaseKeeper&) = delete;
    ~LeaseKeeper();  // the node releases the lock when it sees the stream end

    // Readable when something changed since the last look at it.
    [[nodiscard]] int fd() const { return news_.get(); }

    void take_news() const;

    [[nodiscard]] std::uint64_t fence() const;  // 0: not granted yet
    [[nodiscard]] Value grant() const;          // the first `held` event
    [[nodiscard]] bool held() const;

    // Unlike !held(), this first reads the renewals that arrived while this process was paused.
    [[nodiscard]] bool is_lost() const;
    [[nodiscard]] std::chrono::milliseconds remaining() const;

    // Why it is over: refused, or lost.
    [[nodiscard]] std::optional<Error> over() const;

private:
    using Clock = std::chrono::steady_clock;

    void keep();
    [[nodiscard]] Result<void> listen();
    [[nodiscard]] bool take(std::string_view event, const Value& document);
    [[nodiscard]] bool is_remote() const;
    [[nodiscard]] bool may_resume_after(std::string_view event, const Value& document) const;
    [[nodiscard]] bool goes_on(const Error& ended);
    void end(Error error);  // the lock is held
    [[nodiscard]] bool stopped_within(std::chrono::milliseconds time) const;

    const HttpClient client_;
    const LeaseWish wish_;
    const Clock::time_point began_ = Clock::now();
    Descriptor news_;
    Descriptor stop_;
    mutable std::mutex lock_;
    std::uint64_t fence_ = 0;
    Value grant_;
    std::chrono::milliseconds until_{};  // by CLOCK_BOOTTIME
    std::optional<Error> over_;
    // Only the thread uses these two.
    bool is_resuming_remotely_ = false;  // the stream has not confirmed the lock yet
    bool is_refused_for_now_ = false;    // it ended with a refusal that may pass
    std::thread thread_;
};

}  // namespace starling::cli
