#include "runtime/driver/trace_log.hpp"

#include "runtime/identity/key_file.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/os/descriptor.hpp"
#include "runtime/os/thread.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <condition_variable>
#include <deque>
#include <filesystem>
#include <mutex>
#include <string_view>
#include <system_error>
#include <utility>
#include <variant>

namespace starling::io {
namespace {

constexpr std::size_t records_waiting_max = 8192;
constexpr std::size_t records_gathered_max = records_waiting_max / 8;
constexpr Duration ends_within = std::chrono::seconds{1};
constexpr std::chrono::seconds log_checked_every{2};

Descriptor open_log_file(const std::string& path) {
    return Descriptor(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
}

bool is_log_rotated(const Descriptor& file, const std::string& path) {
    struct stat opened {};

    struct stat named {};

    if (::fstat(file.get(), &opened) != 0 || !S_ISREG(opened.st_mode)) return false;
    return ::stat(path.c_str(), &named) != 0 || named.st_dev != opened.st_dev ||
           named.st_ino != opened.st_ino;
}

void put_text(int fd, std::string_view text) {
    while (!text.empty()) {
        const auto count = ::write(fd, text.data(), text.size());
        if (count < 0 && errno == EINTR) continue;
        if (count <= 0) return;  // nobody can be told
        text.remove_prefix(static_cast<std::size_t>(count));
    }
}

}  // namespace

class TraceLog::Desk {
public:
    Desk(const LogOptions& options, std::string path, Descriptor file, int fd)
        : handler_(options.handler),
          gather_for_(options.gather_for),
          path_(std::move(path)),
          file_(std::move(file)),
          fd_(fd) {}

    void put_record(std::variant<TraceRecord, LogRecord> record, Level level) {
        const std::scoped_lock lock(mutex_);
        if (ending_) return;
        if (waiting_.size() >= records_waiting_max) {  // I1
            waiting_.pop_front();
            ++lost_;
        }
        waiting_.push_back({std::move(record), read_clocks().wall});
        if (level >= Level::warn || waiting_.size() >= records_gathered_max) is_urgent_ = true;
        if (!is_pausing_ || is_urgent_) changed_.notify_all();
    }

    void put(std::function<void()> last) {
        const std::scoped_lock lock(mutex_);
        last_ = std::move(last);
        changed_.notify_all();
    }

    // Whether the thread is through.
    bool end(Duration within) {
        std::unique_lock lock(mutex_);
        ending_ = true;
        changed_.notify_all();
        changed_.wait_for(lock, within, [this] { return ended_; });
        silent_ = true;
        return ended_;
    }

    // From the desk's own thread: what runs now is the last.
    void end_after_this() {
        const std::scoped_lock lock(mutex_);
        ending_ = silent_ = true;
    }

    void run() {
        std::unique_lock lock(mutex_);
        while (!silent_) {
            await_work(lock);
            if (waiting_.empty() && !last_) break;
            const auto waiting = std::exchange(waiting_, {});
            is_urgent_ = false;
            const auto last = waiting.empty() ? std::exchange(last_, nullptr) : nullptr;
            for (const Waiting& each : waiting) {
                if (silent_) break;  // I2
                lock.unlock();
                tell(each.text(), &each == &waiting.back());
                lock.lock();
            }
            if (!waiting.empty()) pause(lock);
            if (!last || silent_) continue;
            lock.unlock();
            try {
                last();
            } catch (...) {  // the program's own: there is nobody to tell
            }
            lock.lock();
        }
        ended_ = true;
        changed_.notify_all();
    }

    [[nodiscard]] std::uint64_t lost() const { return lost_.load(); }

private:
    struct Waiting {
        std::variant<TraceRecord, LogRecord> record;
        WallTime time;

        [[nodiscard]] LogRecord text() const {
            if (const auto* traced = std::get_if<TraceRecord>(&record))
                return record_of(*traced, time);
            LogRecord dated = std::get<LogRecord>(record);
            dated.time_us =
                static_cast<std::uint64_t>(time.time_since_epoch() / std::chrono::microseconds{1});
            return dated;
        }
    };

    void await_work(std::unique_lock<std::mutex>& lock) {
        const auto has_work = [this] { return ending_ || !waiting_.empty() || last_; };
        if (!file_.is_open()) return changed_.wait(lock, has_work);
        do {
            lock.unlock();  // I1
            follow_rotation();
            lock.lock();
        } while (!changed_.wait_until(lock, check_at_, has_work));
    }

    // I3
    void pause(std::unique_lock<std::mutex>& lock) {
        is_pausing_ = true;
        changed_.wait_for(lock, gather_for_, [this] { return is_urgent_ || ending_ || last_; });
        is_pausing_ = false;
    }

    // Until a new file can be opened, records go to the renamed one.
    void follow_rotation() {
        const auto now = std::chrono::steady_clock::now();
        if (now < check_at_) return;
        check_at_ = now + log_checked_every;
        if (!is_log_rotated(file_, path_)) return;
        Descriptor fresh = open_log_file(path_);
        if (!fresh.is_open()) return;
        file_ = std::move(fresh);
        fd_ = file_.get();
    }

    // Lines share a write up to PIPE_BUF bytes, which a pipe does not mix with those of others.
    void tell(const LogRecord& record, bool is_last) {
        if (fd_ >= 0) {
            const std::string line = record.line() + '\n';
            if (unwritten_.size() + line.size() > PIPE_BUF) write_lines();
            unwritten_ += line;
            if (is_last || handler_) write_lines();
        }
        if (!handler_) return;
        try {
            handler_(record);
        } catch (...) {  // as above
        }
    }

    void write_lines() {
        put_text(fd_, unwritten_);
        unwritten_.clear();
    }

    const LogHandler handler_;
    const Duration gather_for_;
    const std::string path_;  // absolute, because the program may change its directory
    Descriptor file_;
    int fd_;  // of the file, or standard error; -1: neither
    std::chrono::steady_clock::time_point check_at_{};
    std::string unwritten_;

    std::mutex mutex_;
    std::condition_variable changed_;
    std::deque<Waiting> waiting_;
    std::function<void()> last_;
    bool is_pausing_ = false;
    bool is_urgent_ = false;
    bool ending_ = false;
    bool silent_ = false;  // nothing begins any more
    bool ended_ = false;
    std::atomic<std::uint64_t> lost_{0};
};

TraceLog::TraceLog() : counts_(all_events().size()) {}

TraceLog::~TraceLog() {
    end(ends_within);
}

Result<std::unique_ptr<TraceLog>> TraceLog::open(const LogOptions& options) {
    std::unique_ptr<TraceLog> log(new TraceLog);
    log->level_ = options.level;
    log->on_ = options.on;
    if (!options.on && !options.may_tell) return log;
    Descriptor file;
    int fd = options.on && !options.handler ? STDERR_FILENO : -1;
    if (options.on && !options.file.empty()) {
        // If the directory cannot be created, opening the file reports it.
        make_private_directories(std::filesystem::path(options.file).parent_path());
        file = open_log_file(options.file);
        fd = file.get();
        if (!file.is_open()) {
            return failure(ErrorCode::failed, "log_unwritable",
                           "cannot write the log " + options.file + ": " +
                               std::system_category().message(errno),
                           "choose another file with --log-file, or free space there");
        }
    }
    std::error_code ignored;
    const std::string path = std::filesystem::absolute(options.file, ignored);
    log->desk_ = std::make_shared<Desk>(options, path, std::move(file), fd);
    log->thread_ = start_thread("starling-log", [desk = log->desk_] { desk->run(); });
    return log;
}

void TraceLog::write(std::span<const TraceRecord> records) {
    for (const TraceRecord& record : records) {
        counts_[static_cast<std::size_t>(record.event)].fetch_add(1, std::memory_order_relaxed);
        const Level level = info_of(record.event).level;
        if (on_ && level >= level_) desk_->put_record(record, level);
    }
}

LogHandler TraceLog::writer() const {
    if (!on_) return {};
    return
        [desk = std::weak_ptr(desk_), is_wanted = level_ <= Level::warn](const LogRecord& record) {
            const auto open = desk.lock();
            if (open && is_wanted) open->put_record(record, Level::warn);
        };
}

void TraceLog::tell(std::function<void()> last) {
    if (desk_) desk_->put(std::move(last));
}

void TraceLog::end(Duration within) {
    if (!thread_.joinable()) return;
    if (thread_.get_id() == std::this_thread::get_id()) {  // the program closes the node there
        desk_->end_after_this();
        thread_.detach();
        return;
    }
    desk_->end(within) ? thread_.join() : thread_.detach();
}

std::vector<std::uint64_t> TraceLog::counts() const {
    std::vector<std::uint64_t> counts;
    counts.reserve(counts_.size());
    for (const auto& count : counts_) counts.push_back(count.load(std::memory_order_relaxed));
    return counts;
}

std::uint64_t TraceLog::lost() const {
    return desk_ ? desk_->lost() : 0;
}

}  // namespace starling::io
