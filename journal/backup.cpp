#include "journal/backup.hpp"

#include <fcntl.h>
#include <sqlite3.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <system_error>
#include <utility>

namespace starling::journal {
namespace {

constexpr int pages_per_step = 256;

// The first page comes first: it says that all pages carry sums.  What a crash leaves is of no use
// anyway, so the copy needs no log of its own.
constexpr const char* prepare_sql =
    "PRAGMA journal_mode = OFF;"
    "PRAGMA synchronous = FULL;"
    "CREATE TABLE copy (number INTEGER);";

tl::unexpected<Error> unwritable(const std::string& path, const std::string& why) {
    return failure(ErrorCode::failed, "file_unwritable",
                   "cannot copy the journal to " + path + ": " + why,
                   "choose another path, on a disk with enough free space");
}

// The name of a file is durable once its directory is.
void sync_directory_of(const std::string& path) {
    const std::size_t slash = path.rfind('/');
    const std::string directory = slash == std::string::npos ? "." : path.substr(0, slash + 1);
    const int fd = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return;
    ::fsync(fd);
    ::close(fd);
}

}  // namespace

Backup::Backup(std::string path) : path_(std::move(path)), part_(path_ + ".part"), vfs_("") {}

Backup::~Backup() {
    close();
    if (!part_.empty()) ::unlink(part_.c_str());
}

Result<std::unique_ptr<Backup>> Backup::begin(sqlite3* source, std::string path) {
    if (::access(path.c_str(), F_OK) == 0) {  // I2
        return failure(ErrorCode::invalid, "file_exists", path + " already exists",
                       "choose another path: files are never overwritten");
    }
    std::unique_ptr<Backup> backup(new Backup(std::move(path)));
    if (auto done = backup->connect(source); !done) return tl::unexpected<Error>(done.error());
    return backup;
}

Result<void> Backup::connect(sqlite3* source) {
    constexpr int flags =
        SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE;
    // Only its owner may read what a node knows.
    ::unlink(part_.c_str());  // a leftover file would keep its mode
    const int made = ::open(part_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (made < 0) return unwritable(path_, std::generic_category().message(errno));
    ::close(made);
    if (sqlite3_open_v2(part_.c_str(), &copy_, flags, vfs_.name().c_str()) != SQLITE_OK) {
        return failed();
    }
    int reserved = CheckedVfs::reserved_bytes;  // I3
    sqlite3_file_control(copy_, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved);
    if (sqlite3_exec(copy_, prepare_sql, nullptr, nullptr, nullptr) != SQLITE_OK) return failed();
    running_ = sqlite3_backup_init(copy_, "main", source, "main");
    if (running_ == nullptr) return failed();
    return {};
}

Result<bool> Backup::step() {
    const int code = sqlite3_backup_step(running_, pages_per_step);
    if (code == SQLITE_OK || code == SQLITE_BUSY || code == SQLITE_LOCKED) return false;
    if (code == SQLITE_DONE) return finish();
    sqlite3_backup_finish(std::exchange(running_, nullptr));  // tells the copy what went wrong
    return failed();
}

Result<bool> Backup::finish() {
    if (sqlite3_backup_finish(std::exchange(running_, nullptr)) != SQLITE_OK) return failed();
    close();
    // A link refuses to take the place of a file, a rename does not.
    if (::link(part_.c_str(), path_.c_str()) != 0 &&
        (errno == EEXIST || std::rename(part_.c_str(), path_.c_str()) != 0)) {
        return unwritable(path_, std::generic_category().message(errno));
    }
    ::unlink(part_.c_str());
    sync_directory_of(path_);
    return true;
}

tl::unexpected<Error> Backup::failed() const {
    const int system = copy_ == nullptr ? 0 : sqlite3_system_errno(copy_);
    const char* why = copy_ == nullptr ? "out of memory" : sqlite3_errmsg(copy_);
    return unwritable(
        path_,
        system == 0 ? why : std::string(why) + ", " + std::generic_category().message(system));
}

void Backup::close() {
    if (running_ != nullptr) sqlite3_backup_finish(std::exchange(running_, nullptr));
    sqlite3_close_v2(std::exchange(copy_, nullptr));
}

}  // namespace starling::journal
