// The thread that owns the journal's tables, so that no commit waits for SQLite.
//
//   durable commits ──hand()──> applied in memory ──> folded into the tables, a chore at a time
//   fetches ──────────hand()──> answered between two chores
//   copy_to() ────────────────> a backup, a step at a time
//
// Invariants:
//   I1  A fetch or a copy sees every commit that was handed over before it. Fetches are answered
//       in order.
//   I2  After a failure the thread ends, and every copy is answered with an error.
//
// Thread safe, except that one thread calls close().
#pragma once

#include "base/bytes.hpp"
#include "base/tables.hpp"
#include "node/core/core.hpp"
#include <starling/error.hpp>

#include "journal/backup.hpp"
#include "journal/journal.hpp"
#include "journal/shrinking.hpp"

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <variant>
#include <vector>

namespace starling::io {

struct FetchOrder {
    std::uint64_t tag = 0;
    Table table{};
    Bytes first;
    Bytes last;
};

struct Fetched {
    std::uint64_t tag = 0;
    std::vector<node::FetchedRecord> records;
};

class FoldThread {
public:
    // They are called on this thread, or by add_fetched().
    struct Handlers {
        std::function<void()> on_fetched;
        std::function<void()> on_chore;  // the commit log may have room again
        std::function<void(const Error&)> on_failure;
    };

    using OnCopied = std::function<void(const Result<void>&)>;

    // Nobody else uses the journal until close(), apart from its commit log.
    FoldThread(journal::Journal& journal, Handlers handlers);
    FoldThread(const FoldThread&) = delete;
    FoldThread& operator=(const FoldThread&) = delete;

    ~FoldThread() { close(); }

    void hand(journal::Commit commit);
    void hand(FetchOrder order);

    // The answer to a fetch that needed no table. take_fetched() returns it in its turn.
    void add_fetched(Fetched fetched);

    // `done` is called once. `mark`, unless empty, is stored in the copy alone.
    void copy_to(std::string path, OnCopied done, journal::Backup::Mark mark);

    [[nodiscard]] std::vector<Fetched> take_fetched();

    // Of the main file and the value files.
    [[nodiscard]] std::uint64_t file_bytes() const { return file_bytes_ + value_file_bytes_; }

    [[nodiscard]] bool has_value_files() const { return value_file_bytes_ > 0; }

    // The part of the files that new records will use before they grow.
    [[nodiscard]] std::uint64_t unused_bytes() const { return unused_bytes_.load(); }

    // Applies what was handed over, then ends the thread.
    void close();

private:
    struct Work {
        std::vector<journal::Commit> commits;
        std::vector<std::variant<FetchOrder, Fetched>> fetches;
        std::size_t bytes = 0;
        bool is_urgent = false;
    };

    struct Copy {
        std::string path;
        OnCopied done;
        journal::Backup::Mark mark;
    };

    void run();
    [[nodiscard]] bool is_chore_due() const;
    void await_work(std::unique_lock<std::mutex>& lock);
    [[nodiscard]] Result<void> carry_out(Work& work);
    [[nodiscard]] Result<Fetched> read(const FetchOrder& order);
    void free_space_if_low();
    [[nodiscard]] Result<void> do_chore();
    [[nodiscard]] Result<void> shrink_some();
    void copy_some(const Copy& copy);
    void end_copy(const Result<void>& result);

    journal::Journal& journal_;
    Handlers handlers_;
    std::atomic<std::uint64_t> file_bytes_{0};
    std::atomic<std::uint64_t> value_file_bytes_{0};
    std::atomic<std::uint64_t> unused_bytes_{0};

    std::mutex mutex_;
    std::condition_variable changed_;
    Work waiting_;
    std::size_t unanswered_ = 0;  // fetches
    std::vector<Fetched> fetched_;
    std::deque<Copy> copies_;  // oldest first
    bool closing_ = false;

    std::unique_ptr<journal::Backup> copying_;  // the first of them
    journal::Shrinking shrinking_;
    std::chrono::steady_clock::time_point rests_until_;  // chores may be deferred until then
    std::chrono::steady_clock::time_point looks_at_disk_at_;
    bool is_measured_ = false;  // since the last chore, which alone frees space

    std::thread thread_;  // last: it uses all of the above
};

}  // namespace starling::io
