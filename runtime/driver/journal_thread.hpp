// The thread that waits for the disk, so that the driver need not.
//
//   driver ──hand(turn, n)──> waiting ──all that wait──> one commit ──> durable = n ──┐
//     │ ^                                                                             │
//     │ └─────────────────────────────── wake ────────────────────────────────────────┤
//     └─────fetch()──> event_tail.hpp or fold_thread.hpp, after earlier turns ────────┘
//
// Invariants:
//   I1  Turns are committed in the order of their numbers; durable() never falls.
//   I2  A turn handed over is not touched here once durable() reached its number.
//   I3  A fetch sees everything handed over before it.
//   I4  A turn for which nobody waits may wait `lingers` for others, so that they share a commit.
//   I5  After a failure of either thread no commit begins any more; the handler of failures is
//       called once, then the file is closed.
//   I6  Commits wait while folding is far behind, which bounds the commit log and the memory.
//
// Any thread may call copy_to() and read the numbers; one thread calls everything else.
#pragma once

#include "base/effects.hpp"
#include "base/moment.hpp"
#include "runtime/driver/event_tail.hpp"
#include "runtime/driver/fold_thread.hpp"
#include "runtime/os/descriptor.hpp"
#include <starling/error.hpp>

#include "journal/journal.hpp"

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace starling::io {

class JournalThread {
public:
    // Called on one of the journal's threads.
    using OnFailure = std::function<void(const Error&)>;

    JournalThread(std::unique_ptr<journal::Journal> journal, OnFailure on_failure);
    JournalThread(const JournalThread&) = delete;
    JournalThread& operator=(const JournalThread&) = delete;
    ~JournalThread();

    // `turn` stays unchanged until durable() >= number.  `is_awaited`: something leaves then.
    // REQUIRES: numbers ascend.
    void hand(const Effects& turn, std::uint64_t number, bool is_awaited = true);
    // Something waits for what was handed over.
    void hurry();
    void fetch(FetchOrder order);

    // See CommitLog::is_full().
    void set_tight(bool is_tight) { is_tight_.store(is_tight, std::memory_order_relaxed); }

    [[nodiscard]] bool has_value_files() const { return folding_.has_value_files(); }

    // Copies the journal while it is written; any thread may ask.  `done` hears once, on the
    // journal's thread.  `mark`, unless empty, is stored in the copy alone: see node::BackupMark.
    using OnCopied = FoldThread::OnCopied;

    void copy_to(std::string path, OnCopied done, journal::Backup::Mark mark = {}) {
        folding_.copy_to(std::move(path), std::move(done), std::move(mark));
    }

    // Readable after progress, until take_fetched() or quieten().
    [[nodiscard]] int fd() const { return wake_.fd(); }

    void quieten() { wake_.quiet(); }

    [[nodiscard]] std::vector<Fetched> take_fetched();

    // The last number that is durable.
    [[nodiscard]] std::uint64_t durable() const { return durable_.load(std::memory_order_acquire); }

    [[nodiscard]] std::uint64_t commits() const { return commits_.load(); }

    // How long there was something to do, from handing it over on, until all was done.
    [[nodiscard]] Duration busy() const { return Duration{busy_ns_.load()}; }

    [[nodiscard]] std::uint64_t file_bytes() const { return folding_.file_bytes(); }

    [[nodiscard]] std::uint64_t unused_bytes() const { return folding_.unused_bytes(); }

    // Makes durable what was handed over, then ends the thread and closes the file.
    void close();

private:
    struct Work {
        std::vector<const Effects*> turns{};
        std::uint64_t last = 0;  // number of the last turn
        std::vector<FetchOrder> fetches{};
        bool is_awaited = false;

        [[nodiscard]] bool empty() const { return turns.empty() && fetches.empty(); }
    };

    [[nodiscard]] FoldThread::Handlers fold_handlers();
    [[nodiscard]] bool may_linger() const;
    [[nodiscard]] std::optional<Work> await_work();
    void begin_work();
    void end_work();
    void run();
    [[nodiscard]] bool commit(const Work& work);
    void answer(std::vector<FetchOrder> fetches);
    void fail(const Error& why);

    std::unique_ptr<journal::Journal> journal_;
    OnFailure on_failure_;
    EventTail tail_;
    Wake wake_;
    std::atomic<std::uint64_t> durable_{0};
    std::atomic<std::uint64_t> commits_{0};
    std::atomic<std::int64_t> busy_ns_{0};
    std::atomic<bool> is_tight_{false};

    std::mutex mutex_;
    std::condition_variable changed_;
    Work waiting_;
    std::optional<BootTime> busy_since_;
    bool closing_ = false;
    bool failed_ = false;

    FoldThread folding_;
    std::thread thread_;  // last: it uses all of the above
};

}  // namespace starling::io
