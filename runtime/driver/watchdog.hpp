// Notices that the driver hangs: a node that hangs may still answer pings, and only a dead node is
// replaced.  It also looks at the free disk space, the journal's file and the memory, which may
// take time.
//
//   I1  It counts its own rounds in which the driver did not turn, not the clock: a process that
//       was stopped for a minute and goes on has not hung.
//
// Thread safe.
#pragma once

#include "base/descriptor.hpp"
#include "base/moment.hpp"

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <thread>

namespace starling::io {

struct WatchdogOptions {
    Duration round = std::chrono::seconds{1};
    unsigned rounds_max = 30;                 // without a turn
    std::function<void()> on_hang;            // on the watchdog's thread
    std::string directory;                    // whose free space is looked at
    std::atomic<unsigned>* silent = nullptr;  // gets the rounds since the last turn
    std::string journal{};                    // the name of a file in `directory`
};

class Watchdog {
public:
    explicit Watchdog(WatchdogOptions options);
    ~Watchdog();

    // The driver turned.  It must do so at least once in each round.
    void turned() { turns_.fetch_add(1, std::memory_order_relaxed); }

    // The journal got so many more bytes, or has made them durable. Only the driver calls these.
    void on_handed(std::uint64_t bytes) { handed_bytes_ += bytes; }

    void on_durable(std::uint64_t bytes);

    // The last sample, less all that the journal had not written by then. Only the driver calls it.
    [[nodiscard]] std::uint64_t free_bytes() const;

    [[nodiscard]] bool is_journal_deleted() const { return is_journal_deleted_.load(); }

    // The directory of the value files has gone, and the journal has not.
    [[nodiscard]] bool are_values_deleted() const;

    [[nodiscard]] std::uint64_t memory_used() const { return memory_used_.load(); }

    [[nodiscard]] std::uint64_t memory_allowed() const { return memory_allowed_.load(); }

    // Samples the memory again after enough requests and responses, because a burst can fill it
    // within one round. Only the driver calls it.
    void on_traffic(std::size_t bytes);

    void sample_memory();

    // While it is, the allocator must return what deletions have freed.
    void set_memory_low(bool is_low) { is_memory_low_.store(is_low, std::memory_order_relaxed); }

private:
    void run();
    [[nodiscard]] bool await_round(std::unique_lock<std::mutex>& lock);
    void look_at_disk();
    void look_at_memory(std::uint64_t round);
    [[nodiscard]] bool lacks(const std::string& name) const;

    WatchdogOptions options_;
    Descriptor directory_;  // it stays valid if the directory is renamed
    bool had_journal_;      // false if the journal is not on the file system
    std::atomic<bool> is_journal_deleted_{false};
    std::atomic<unsigned> rounds_without_values_{0};
    std::atomic<std::uint64_t> turns_{0};
    std::uint64_t handed_bytes_ = 0;
    std::atomic<std::uint64_t> durable_bytes_{0};
    std::atomic<std::uint64_t> disk_sampled_at_{0};  // the durable bytes then
    std::atomic<std::uint64_t> disk_full_at_{0};     // the durable bytes that would fill it
    std::atomic<std::uint64_t> memory_used_{0};
    std::atomic<std::uint64_t> memory_allowed_{0};
    std::atomic<bool> is_memory_low_{false};
    std::size_t unsampled_bytes_ = 0;
    std::mutex mutex_;
    std::condition_variable changed_;
    bool ended_ = false;
    std::thread thread_;
};

}  // namespace starling::io
