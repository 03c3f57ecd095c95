#include "runtime/driver/fold_thread.hpp"

#include "base/limits.hpp"
#include "node/calls/recovery.hpp"
#include "runtime/os/thread.hpp"

#include <chrono>
#include <utility>

namespace starling::io {
namespace {

// Commits that nobody reads are collected, so that this thread seldom wakes.
constexpr std::chrono::milliseconds collects_commits{200};
constexpr std::size_t collected_bytes_max = 64 * 1024;
constexpr std::chrono::seconds idle_before_pass{1};
constexpr std::chrono::seconds rest_after_pass{1};
constexpr std::chrono::milliseconds descriptor_awaited{20};
constexpr std::chrono::milliseconds copy_rests{10};

tl::unexpected<Error> closed_before_backup() {
    return failure(ErrorCode::failed, "node_closed",
                   "the node was closed before the backup finished",
                   "retry, or copy the data directory while the node is stopped");
}

}  // namespace

FoldThread::FoldThread(journal::Journal& journal, Handlers handlers)
    : journal_(journal),
      handlers_(std::move(handlers)),
      file_bytes_(journal.file_bytes()),
      value_file_bytes_(journal.value_file_bytes()) {
    journal::remove_partial_copies(journal_);
    thread_ = start_thread("starling-fold", [this] { run(); });
}

void FoldThread::hand(journal::Commit commit) {
    {
        const std::scoped_lock lock(mutex_);
        waiting_.bytes += commit.row.size();
        waiting_.is_urgent = waiting_.is_urgent || waiting_.bytes >= collected_bytes_max;
        waiting_.commits.push_back(std::move(commit));
        if (!waiting_.is_urgent && waiting_.commits.size() > 1) return;
    }
    changed_.notify_one();
}

void FoldThread::hand(FetchOrder order) {
    {
        const std::scoped_lock lock(mutex_);
        waiting_.fetches.emplace_back(std::move(order));
        waiting_.is_urgent = true;
        ++unanswered_;
    }
    changed_.notify_one();
}

void FoldThread::add_fetched(Fetched fetched) {
    std::unique_lock lock(mutex_);
    if (unanswered_ > 0) {
        waiting_.fetches.emplace_back(std::move(fetched));
        waiting_.is_urgent = true;
        ++unanswered_;
        return;
    }
    fetched_.push_back(std::move(fetched));
    lock.unlock();
    handlers_.on_fetched();
}

void FoldThread::copy_to(std::string path, OnCopied done, journal::Backup::Mark mark) {
    {
        const std::scoped_lock lock(mutex_);
        if (!closing_) {
            copies_.push_back({std::move(path), std::move(done), std::move(mark)});
            changed_.notify_one();
            return;
        }
    }
    done(closed_before_backup());
}

std::vector<Fetched> FoldThread::take_fetched() {
    const std::scoped_lock lock(mutex_);
    return std::exchange(fetched_, {});
}

void FoldThread::close() {
    if (!thread_.joinable()) return;
    {
        const std::scoped_lock lock(mutex_);
        closing_ = true;
    }
    changed_.notify_one();
    thread_.join();
}

bool FoldThread::is_chore_due() const {
    if (!journal_.has_chores()) return false;
    return !journal_.may_defer_chores() || std::chrono::steady_clock::now() >= rests_until_;
}

void FoldThread::await_work(std::unique_lock<std::mutex>& lock) {
    if (copying_ && copying_->is_resting()) {
        changed_.wait_for(lock, copy_rests, [this] { return closing_ || waiting_.is_urgent; });
        return;
    }
    const auto is_urgent = [this] { return closing_ || waiting_.is_urgent || !copies_.empty(); };
    const auto has_work = [&] { return is_urgent() || !waiting_.commits.empty(); };
    if (journal_.has_chores()) {
        changed_.wait_until(lock, rests_until_, is_urgent);
        return;
    }
    if (journal_.has_recent() && !changed_.wait_for(lock, idle_before_pass, has_work)) {
        const bool may_shrink =
            journal_.may_free_space() && file_bytes_ >= journal::Shrinking::waste_min;
        if (may_shrink) journal_.begin_pass();
        return;  // run() looks at the disk
    }
    changed_.wait(lock, has_work);
    changed_.wait_for(lock, collects_commits, is_urgent);
}

void FoldThread::run() {
    for (bool is_last = false; !is_last;) {
        std::unique_lock lock(mutex_);
        const bool may_measure = !is_measured_ && !journal_.has_chores();
        const bool has_own_work = is_chore_due() || may_measure || shrinking_.is_due(journal_);
        if (!has_own_work) await_work(lock);
        Work work = std::exchange(waiting_, {});
        const Copy* copy = copies_.empty() ? nullptr : &copies_.front();
        is_last = closing_;
        lock.unlock();
        auto done = carry_out(work);
        if (done && !is_last) free_space_if_low();
        if (done && !is_last) done = do_chore().and_then([this] { return shrink_some(); });
        if (!done) {
            handlers_.on_failure(done.error());
            break;
        }
        if (copy != nullptr) copy_some(*copy);
    }
    copying_.reset();
    shrinking_.stop();
    std::unique_lock lock(mutex_);
    closing_ = true;  // I2
    const std::deque<Copy> left = std::exchange(copies_, {});
    lock.unlock();
    for (const Copy& copy : left) copy.done(closed_before_backup());
}

Result<void> FoldThread::carry_out(Work& work) {
    for (journal::Commit& commit : work.commits) journal_.apply(std::move(commit));
    value_file_bytes_ = journal_.value_file_bytes();
    for (auto& fetch : work.fetches) {
        const auto* order = std::get_if<FetchOrder>(&fetch);
        Result<Fetched> fetched =
            order != nullptr ? read(*order) : Result<Fetched>(std::get<Fetched>(std::move(fetch)));
        if (!fetched) return tl::unexpected<Error>(std::move(fetched.error()));
        const std::scoped_lock lock(mutex_);
        fetched_.push_back(std::move(*fetched));
        --unanswered_;
    }
    if (!work.fetches.empty()) handlers_.on_fetched();
    return {};
}

Result<Fetched> FoldThread::read(const FetchOrder& order) {
    const auto read_range = [&] {
        return journal_.range(order.table, order.first, order.last, limits::fetch_bytes);
    };
    auto entries = read_range();
    // A value file needs a descriptor. A burst of connections must not stop the node.
    while (!entries && entries.error().code == ErrorCode::overloaded) {
        std::unique_lock lock(mutex_);
        if (changed_.wait_for(lock, descriptor_awaited, [this] { return closing_; })) break;
        lock.unlock();
        entries = read_range();
    }
    if (!entries) return tl::unexpected<Error>(std::move(entries.error()));
    Fetched fetched{order.tag, {}};
    for (journal::Entry& entry : *entries) {
        fetched.records.push_back({std::move(entry.key), std::move(entry.value)});
    }
    return fetched;
}

// A node with a low disk refuses the writes that would cause the next pass, so that the space of
// deleted and expired records would never be freed. Below the floor, a pass could fill the disk.
void FoldThread::free_space_if_low() {
    const auto now = std::chrono::steady_clock::now();
    if (now < looks_at_disk_at_ || !journal_.has_recent()) return;
    looks_at_disk_at_ = now + idle_before_pass;
    const std::uint64_t free = journal_.free_bytes();
    if (free >= limits::disk_floor_bytes && free < limits::disk_low_bytes) journal_.begin_pass();
}

Result<void> FoldThread::do_chore() {
    if (!is_chore_due()) return {};
    is_measured_ = false;
    auto done = journal_.do_chores().map(handlers_.on_chore).and_then([this] {
        return journal_.checkpoint_if_due();
    });
    if (journal_.has_pass()) rests_until_ = std::chrono::steady_clock::now() + rest_after_pass;
    file_bytes_ = journal_.file_bytes();
    return done;
}

Result<void> FoldThread::shrink_some() {
    if (!is_measured_ && !journal_.has_chores()) {
        if (auto measured = journal_.measure(); !measured) return measured;
        is_measured_ = true;
    }
    unused_bytes_ = journal_.reusable_bytes();
    if (copying_ || !shrinking_.is_due(journal_)) return {};
    auto done = shrinking_.step(journal_);
    if (done) file_bytes_ = journal_.file_bytes();
    unused_bytes_ = journal_.reusable_bytes();
    return done;
}

void FoldThread::copy_some(const Copy& copy) {
    if (!copying_) {
        shrinking_.stop();
        auto begun = journal_.begin_backup(copy.path);
        if (!begun) return end_copy(tl::unexpected<Error>(std::move(begun.error())));
        copying_ = std::move(*begun);
        if (copy.mark) copying_->add_mark(view_of(node::backup_mark_key), copy.mark);
    }
    const auto done = copying_->step();
    if (done && !*done) return;
    copying_.reset();
    end_copy(done ? Result<void>() : tl::unexpected<Error>(done.error()));
}

void FoldThread::end_copy(const Result<void>& result) {
    std::unique_lock lock(mutex_);
    const Copy copy = std::move(copies_.front());
    copies_.pop_front();
    lock.unlock();
    copy.done(result);
}

}  // namespace starling::io
