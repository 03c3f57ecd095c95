#include "runtime/driver/file_writer.hpp"

#include "runtime/identity/key_file.hpp"
#include "runtime/os/thread.hpp"

#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <mutex>
#include <system_error>
#include <utility>

namespace starling::io {

struct FileWriter::Shared {
    std::string path;
    std::mutex mutex;
    std::condition_variable changed;
    std::optional<std::string> wanted;
    bool is_due = false;
    bool has_thread = false;
    std::optional<std::string> written;  // only the thread uses it

    void run();
    void write(std::optional<std::string> content);
};

void FileWriter::Shared::run() {
    std::unique_lock lock(mutex);
    while (std::exchange(is_due, false)) {
        auto content = std::exchange(wanted, std::nullopt);
        lock.unlock();
        write(std::move(content));
        lock.lock();
    }
    has_thread = false;
    changed.notify_all();
}

void FileWriter::Shared::write(std::optional<std::string> content) {
    if (!content) {
        std::error_code ignored;
        std::filesystem::remove(path, ignored);
        written.reset();
    } else if (content != written &&
               write_file(path, *content, Secrecy::secret, Existing::replace)) {
        written = std::move(content);
    }
}

FileWriter::FileWriter(std::string path) : shared_(std::make_shared<Shared>()) {
    shared_->path = std::move(path);
}

FileWriter::~FileWriter() {
    if (!shared_) return;
    std::unique_lock lock(shared_->mutex);
    shared_->changed.wait_for(lock, std::chrono::seconds{1}, [&] { return !shared_->has_thread; });
}

void FileWriter::replace(std::optional<std::string> content) {
    const std::scoped_lock lock(shared_->mutex);
    shared_->wanted = std::move(content);
    shared_->is_due = true;
    if (shared_->has_thread) return;
    try {
        start_thread("starling-file", [shared = shared_] { shared->run(); }).detach();
        shared_->has_thread = true;
    } catch (const std::system_error&) {
        shared_->has_thread = false;  // the next change tries again
    }
}

}  // namespace starling::io
