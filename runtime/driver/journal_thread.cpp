#include "runtime/driver/journal_thread.hpp"

#include "base/assert.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/os/thread.hpp"

#include <utility>

namespace starling::io {
namespace {

constexpr std::chrono::milliseconds lingers{5};
constexpr std::size_t lingering_max = 64;  // turns

}  // namespace

JournalThread::JournalThread(std::unique_ptr<journal::Journal> journal, OnFailure on_failure)
    : journal_(std::move(journal)),
      on_failure_(std::move(on_failure)),
      folding_(*journal_, fold_handlers()),
      thread_(start_thread("starling-disk", [this] { run(); })) {}

FoldThread::Handlers JournalThread::fold_handlers() {
    return {.on_fetched = [this] { wake_.ring(); },
            .on_chore =
                [this] {
                    const std::scoped_lock lock(mutex_);
                    changed_.notify_one();
                },
            .on_failure = [this](const Error& why) { fail(why); }};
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
    return folding_.take_fetched();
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

// Everything that waits goes into one commit. Nothing: the thread ends.
std::optional<JournalThread::Work> JournalThread::await_work() {
    std::unique_lock lock(mutex_);
    if (waiting_.empty()) end_work();
    changed_.wait(lock, [this] { return closing_ || failed_ || !waiting_.empty(); });
    changed_.wait_for(lock, lingers, [this] { return !may_linger(); });
    changed_.wait(lock, [this] { return failed_ || !journal_->log().is_full(is_tight_); });  // I6
    if (failed_ || waiting_.empty()) return std::nullopt;
    return std::exchange(waiting_, {.last = waiting_.last});
}

void JournalThread::run() {
    journal_->use_value_files();
    while (std::optional<Work> work = await_work()) {
        if (!work->turns.empty() && !commit(*work)) break;
        answer(std::move(work->fetches));
    }
    folding_.close();
    journal_.reset();
}

bool JournalThread::commit(const Work& work) {
    auto commit = journal_->append(work.turns);
    if (!commit) {
        fail(commit.error());
        return false;
    }
    folding_.hand(std::move(*commit));  // first, so that a backup has all that was acknowledged
    for (const Effects* turn : work.turns) tail_.follow(*turn);
    ++commits_;
    durable_.store(work.last, std::memory_order_release);  // I2: the turns are not touched below
    wake_.ring();
    return true;
}

void JournalThread::answer(std::vector<FetchOrder> fetches) {
    for (FetchOrder& order : fetches) {
        if (auto fetched = tail_.fetch(order)) {
            folding_.add_fetched(std::move(*fetched));
        } else {
            folding_.hand(std::move(order));
        }
    }
}

// I5
void JournalThread::fail(const Error& why) {
    {
        const std::scoped_lock lock(mutex_);
        if (std::exchange(failed_, true)) return;
    }
    on_failure_(why);
    changed_.notify_one();
}

}  // namespace starling::io
