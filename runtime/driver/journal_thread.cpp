#include "runtime/driver/journal_thread.hpp"

#include "base/assert.hpp"
#include "base/limits.hpp"
#include "node/calls/recovery.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/os/thread.hpp"

#include <utility>

namespace starling::io {
namespace {

constexpr std::chrono::milliseconds lingers{5};
constexpr std::size_t lingering_max = 64;  // turns
constexpr std::chrono::seconds idle_before_pass{1};

tl::unexpected<Error> closed() {
    return failure(ErrorCode::failed, "node_closed",
                   "the node was closed before the backup finished",
                   "retry, or copy journal.db while the node is stopped");
}

}  // namespace

JournalThread::JournalThread(std::unique_ptr<journal::Journal> journal, OnFailure on_failure)
    : journal_(std::move(journal)), on_failure_(std::move(on_failure)) {
    file_bytes_ = journal_->file_bytes();
    journal::remove_partial_copies(*journal_);
    thread_ = start_thread("starling-disk", [this] { run(); });
}

JournalThread::~JournalThread() {
    close();
}

void JournalThread::hand(const Effects& turn, std::uint64_t number, bool is_awaited) {
    {
        const std::scoped_lock lock(mutex_);
        STARLING_ASSERT(number > waiting_.last);
        begin_work();
        waiting_.turns.push_back(&turn);
        waiting_.last = number;
        waiting_.is_awaited = waiting_.is_awaited || is_awaited;
    }
    changed_.notify_one();
}

void JournalThread::hurry() {
    {
        const std::scoped_lock lock(mutex_);
        if (waiting_.turns.empty()) return;  // they are on their way
        waiting_.is_awaited = true;
    }
    changed_.notify_one();
}

void JournalThread::fetch(FetchOrder order) {
    {
        const std::scoped_lock lock(mutex_);
        begin_work();
        waiting_.fetches.push_back(std::move(order));
    }
    changed_.notify_one();
}

std::vector<Fetched> JournalThread::take_fetched() {
    wake_.quiet();
    const std::scoped_lock lock(mutex_);
    return std::exchange(fetched_, {});
}

void JournalThread::close() {
    if (!thread_.joinable()) return;
    {
        const std::scoped_lock lock(mutex_);
        closing_ = true;
    }
    changed_.notify_one();
    thread_.join();
}

void JournalThread::copy_to(std::string path, OnCopied done, Bytes mark) {
    {
        const std::scoped_lock lock(mutex_);
        if (!closing_) {
            copies_.push_back({std::move(path), std::move(done), std::move(mark)});
            changed_.notify_one();
            return;
        }
    }
    done(closed());
}

// Both with the mutex held.
void JournalThread::begin_work() {
    if (!busy_since_) busy_since_ = read_clocks().boot_time;
}

void JournalThread::end_work() {
    if (busy_since_) busy_ns_ += (read_clocks().boot_time - *busy_since_).count();
    busy_since_.reset();
}

// I4; with the mutex held.
bool JournalThread::may_linger() const {
    const bool is_wanted = waiting_.is_awaited || !waiting_.fetches.empty();
    return !closing_ && !is_wanted && waiting_.turns.size() < lingering_max;
}

void JournalThread::await_work(std::unique_lock<std::mutex>& lock) {
    const auto has_work = [this] { return closing_ || !waiting_.empty() || !copies_.empty(); };
    const bool may_shrink =
        journal_->may_free_space() && file_bytes_ >= journal::Shrinking::waste_min;
    if (may_shrink && !changed_.wait_for(lock, idle_before_pass, has_work)) {
        return journal_->begin_pass();
    }
    changed_.wait(lock, has_work);
    if (!copies_.empty()) return;  // there is something to do meanwhile
    changed_.wait_for(lock, lingers, [this] { return !may_linger(); });
}

void JournalThread::run() {
    while (true) {
        Work work;
        {
            std::unique_lock lock(mutex_);
            if (waiting_.empty()) end_work();
            const bool has_own_work =
                journal_->has_chores() || !is_measured_ || shrinking_.is_due(*journal_);
            if (!has_own_work) await_work(lock);
            if (waiting_.empty() && closing_) break;
            // Everything that waits goes into one commit.
            std::swap(work, waiting_);
            waiting_.last = work.last;
        }
        if (const auto done = carry_out(work).and_then([this] { return shrink_some(); }); !done) {
            on_failure_(done.error());  // I5
            break;
        }
        copy_some();
    }
    copying_.reset();
    shrinking_.stop();
    std::size_t left = 0;
    {
        const std::scoped_lock lock(mutex_);
        closing_ = true;  // also after a failure: nobody is left to copy
        left = copies_.size();
    }
    for (; left > 0; --left) end_copy(closed());
    journal_.reset();
}

// Between two commits, so that nobody waits for long.
void JournalThread::copy_some() {
    Copy first;
    {
        const std::scoped_lock lock(mutex_);
        if (copies_.empty()) return;
        if (!copying_) first = copies_.front();
    }
    if (!copying_) {
        shrinking_.stop();
        auto begun = journal_->begin_backup(first.path);
        if (!begun) return end_copy(tl::unexpected<Error>(std::move(begun.error())));
        copying_ = std::move(*begun);
        if (!first.mark.empty()) copying_->add_mark(view_of(node::backup_mark_key), first.mark);
    }
    const auto done = copying_->step();
    if (done && !*done) return;
    copying_.reset();
    end_copy(done ? Result<void>() : tl::unexpected<Error>(done.error()));
}

Result<void> JournalThread::shrink_some() {
    if (!is_measured_ && !journal_->has_chores()) {
        if (auto measured = journal_->measure(); !measured) return measured;
        is_measured_ = true;
    }
    if (copying_ || !shrinking_.is_due(*journal_)) return {};
    auto done = shrinking_.step(journal_);
    if (done) file_bytes_ = journal_->file_bytes();
    return done;
}

void JournalThread::end_copy(const Result<void>& result) {
    std::unique_lock lock(mutex_);
    const Copy copy = std::move(copies_.front());
    copies_.pop_front();
    lock.unlock();
    copy.done(result);
}

Result<void> JournalThread::carry_out(Work& work) {
    if (journal_->has_chores()) is_measured_ = false;
    if (work.empty() && journal_->has_chores()) {
        if (auto done = journal_->do_chores(); !done) return done;
    }
    if (auto done = commit(work); !done) return done;
    for (const FetchOrder& order : work.fetches) {
        auto fetched = read(order);
        if (!fetched) return tl::unexpected<Error>(std::move(fetched.error()));
        const std::scoped_lock lock(mutex_);
        fetched_.push_back(std::move(*fetched));
    }
    if (!work.fetches.empty()) wake_.ring();
    auto done = journal_->checkpoint_if_due();
    file_bytes_ = journal_->file_bytes();
    return done;
}

Result<void> JournalThread::commit(const Work& work) {
    if (work.turns.empty()) return {};
    if (auto done = journal_->commit(work.turns); !done) return done;
    ++commits_;
    durable_.store(work.last, std::memory_order_release);  // I2: the turns are not touched below
    wake_.ring();
    return {};
}

Result<Fetched> JournalThread::read(const FetchOrder& order) const {
    auto entries = journal_->range(order.table, order.first, order.last, limits::fetch_bytes);
    if (!entries) return tl::unexpected<Error>(std::move(entries.error()));
    Fetched fetched{order.tag, {}};
    for (journal::Entry& entry : *entries) {
        fetched.records.push_back({std::move(entry.key), std::move(entry.value)});
    }
    return fetched;
}

}  // namespace starling::io
