#include "journal/log_file.hpp"

#include <algorithm>
#include <utility>

namespace starling::journal {

LogFile::LogFile(sqlite3* database, const Options& options, std::size_t index)
    : LogFile(options,
              std::string(sqlite3_db_filename(database, "main")) + log_suffixes.at(index)) {}

LogFile::LogFile(const Options& options, std::string path)
    : vfs_(sqlite3_vfs_find(options.vfs.empty() ? nullptr : options.vfs.c_str())),
      path_(std::move(path)),
      memory_(static_cast<std::size_t>(vfs_->szOsFile) / sizeof(std::max_align_t) + 1) {}

bool LogFile::is_missing() const {
    // SQLITE_ACCESS_EXISTS would take an empty file for a missing one.
    int is_there = 0;
    const int code = vfs_->xAccess(vfs_, path_.c_str(), SQLITE_ACCESS_READWRITE, &is_there);
    return code == SQLITE_OK && is_there == 0;
}

int LogFile::open(Mode mode) {
    int flags = mode == Mode::read ? SQLITE_OPEN_READONLY : SQLITE_OPEN_READWRITE;
    // A main journal takes its permissions from the main file, so it cannot be opened without that.
    flags |= mode == Mode::create ? SQLITE_OPEN_CREATE | SQLITE_OPEN_MAIN_JOURNAL
                                  : SQLITE_OPEN_SUPER_JOURNAL;
    int opened_as = 0;
    int code = vfs_->xOpen(vfs_, path_.c_str(), file(), flags, &opened_as);
    sqlite3_int64 size = 0;
    if (code == SQLITE_OK) code = file()->pMethods->xFileSize(file(), &size);
    size_ = static_cast<std::uint64_t>(size);
    return code;
}

int LogFile::read_all(Bytes& to) {
    to.resize(size_);
    return read(0, to);
}

int LogFile::read(std::uint64_t offset, std::span<std::uint8_t> to) {
    int code = SQLITE_OK;
    for (std::size_t at = 0; at < to.size() && code == SQLITE_OK; at += piece_bytes) {
        const auto count = static_cast<int>(std::min(piece_bytes, to.size() - at));
        code = file()->pMethods->xRead(file(), &to[at], count,
                                       static_cast<sqlite3_int64>(offset + at));
    }
    return code;
}

int LogFile::write(std::uint64_t offset, ByteView bytes) {
    while (!bytes.empty()) {
        const std::size_t count = std::min(piece_bytes, bytes.size());
        const int code = file()->pMethods->xWrite(file(), bytes.data(), static_cast<int>(count),
                                                  static_cast<sqlite3_int64>(offset));
        if (code != SQLITE_OK) return code;
        offset += count;
        size_ = std::max(size_, offset);
        bytes = bytes.subspan(count);
    }
    return SQLITE_OK;
}

int LogFile::truncate(std::uint64_t size) {
    size_ = size;
    return file()->pMethods->xTruncate(file(), static_cast<sqlite3_int64>(size));
}

int LogFile::sync() {
    return file()->pMethods->xSync(file(), SQLITE_SYNC_NORMAL | SQLITE_SYNC_DATAONLY);
}

void LogFile::remove() {
    close();
    vfs_->xDelete(vfs_, path_.c_str(), 0);
}

Cause LogFile::cause_of(int code) {
    int system = 0;
    if (file()->pMethods == nullptr) {
        system = vfs_->xGetLastError(vfs_, 0, nullptr);
    } else {
        file()->pMethods->xFileControl(file(), SQLITE_FCNTL_LAST_ERRNO, &system);
    }
    return {code, system, sqlite3_errstr(code)};
}

void LogFile::close() {
    if (file()->pMethods != nullptr) file()->pMethods->xClose(file());
    file()->pMethods = nullptr;
}

}  // namespace starling::journal
