#include "runtime/driver/watchdog.hpp"

#include "runtime/os/memory.hpp"
#include "runtime/os/thread.hpp"

#include "journal/options.hpp"
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

namespace starling::io {
namespace {

// Overwritten data counts against the free space until the next sample.
constexpr std::uint64_t bytes_per_disk_sample = 1024 * 1024;

}  // namespace

Watchdog::Watchdog(WatchdogOptions options)
    : options_(std::move(options)),
      directory_(::open(options_.directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)),
      had_journal_(!lacks(options_.journal)) {
    look_at_disk();
    look_at_memory(0);
    thread_ = start_thread("starling-watch", [this] { run(); });
}

Watchdog::~Watchdog() {
    {
        const std::scoped_lock lock(mutex_);
        ended_ = true;
    }
    changed_.notify_one();
    thread_.join();
}

bool Watchdog::lacks(const std::string& name) const {
    return ::faccessat(directory_.get(), name.c_str(), F_OK, 0) != 0 && errno == ENOENT;
}

// It waits for a second round, because the whole data directory may be being deleted. It then looks
// again, because the journal creates the directory when it needs it.
bool Watchdog::are_values_deleted() const {
    return rounds_without_values_ > 1 && !is_journal_deleted_ &&
           lacks(options_.journal + journal::values_suffix);
}

void Watchdog::look_at_memory(std::uint64_t round) {
    constexpr std::uint64_t rounds_per_trim = 3;
    constexpr std::uint64_t rounds_per_limit = 30;  // a container can be resized while it runs
    age_free_memory();
    if (is_memory_low_ && round % rounds_per_trim == 0) return_free_memory();
    if (round % rounds_per_limit == 0) memory_allowed_ = io::memory_allowed();
    sample_memory();
}

void Watchdog::sample_memory() {
    memory_used_ = io::memory_used();
}

void Watchdog::on_traffic(std::size_t bytes) {
    constexpr std::size_t bytes_per_sample = 256 * 1024;
    if ((unsampled_bytes_ += bytes) < bytes_per_sample) return;
    unsampled_bytes_ = 0;
    sample_memory();
}

void Watchdog::look_at_disk() {
    const std::uint64_t durable = disk_sampled_at_ = durable_bytes_.load();
    const std::uint64_t free = journal::free_bytes_at(options_.directory);
    disk_full_at_ = free == journal::free_bytes_unknown ? free : durable + free;
}

// The driver must not wait for the mutex. A signal that is lost only delays a sample.
void Watchdog::on_durable(std::uint64_t bytes) {
    if (bytes == 0) return;
    if ((durable_bytes_ += bytes) >= disk_sampled_at_ + bytes_per_disk_sample)
        changed_.notify_one();
}

std::uint64_t Watchdog::free_bytes() const {
    const std::uint64_t full_at = disk_full_at_;
    if (full_at == journal::free_bytes_unknown) return full_at;
    return full_at - std::min(full_at, handed_bytes_);
}

// Returns false at the end.
bool Watchdog::await_round(std::unique_lock<std::mutex>& lock) {
    const auto end = std::chrono::steady_clock::now() + options_.round;
    const auto is_due = [&] {
        return ended_ || durable_bytes_ >= disk_sampled_at_ + bytes_per_disk_sample;
    };
    while (changed_.wait_until(lock, end, is_due) && !ended_) {
        if (std::chrono::steady_clock::now() >= end) break;
        look_at_disk();
    }
    return !ended_;
}

void Watchdog::run() {
    std::uint64_t round = 0;
    std::uint64_t seen = turns_.load();
    unsigned silent = 0;
    const std::string values = options_.journal + journal::values_suffix;
    bool had_values = had_journal_ && !lacks(values);
    std::unique_lock lock(mutex_);
    while (await_round(lock)) {
        look_at_disk();
        is_journal_deleted_ = had_journal_ && lacks(options_.journal);
        const bool has_values = had_journal_ && !lacks(values);
        rounds_without_values_ = had_values && !has_values ? rounds_without_values_ + 1 : 0;
        had_values = had_values || has_values;
        look_at_memory(++round);
        const std::uint64_t turns = turns_.load();
        silent = turns == seen ? silent + 1 : 0;  // I1
        seen = turns;
        if (options_.silent != nullptr) *options_.silent = silent;
        if (silent == options_.rounds_max) options_.on_hang();
    }
}

}  // namespace starling::io
