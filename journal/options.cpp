#include "journal/options.hpp"

#include <sqlite3.h>
#include <sys/statvfs.h>

#include <system_error>
#include <utility>

namespace starling::journal {
namespace {

std::string directory_of(const std::string& path) {
    const std::size_t slash = path.rfind('/');
    if (slash == std::string::npos) return ".";
    return slash == 0 ? "/" : path.substr(0, slash);
}

bool is_damage(int code) {
    return code == SQLITE_IOERR_DATA || (code & 0xFF) == SQLITE_NOTADB ||
           (code & 0xFF) == SQLITE_CORRUPT;
}

const char* name_for(int code) {
    if ((code & 0xFF) == SQLITE_BUSY) return "journal_locked";
    if (is_damage(code)) return "journal_damaged";
    return "journal_failed";
}

}  // namespace

std::string hint_for(int code, std::uint64_t free_bytes) {
    if ((code & 0xFF) == SQLITE_BUSY)
        return "another process uses this data directory: stop it, or choose another --dir";
    if ((code & 0xFF) == SQLITE_FULL || free_bytes == 0)
        return "free disk space, then start the node again";
    if (is_damage(code)) {
        return "if another program such as sqlite3 opened the file, run starling journal check; "
               "otherwise run starling restore, or, if the mesh has other members, move it and its "
               "-wal, -log and -values files away to start the node as a new voter";
    }
    return "check the disk and the directory's permissions, then start the node again";
}

std::uint64_t free_bytes_at(const std::string& path) {
    struct statvfs status {};

    if (statvfs(path.c_str(), &status) != 0 || status.f_blocks == 0) return free_bytes_unknown;
    return static_cast<std::uint64_t>(status.f_bavail) * status.f_frsize;
}

std::uint64_t free_bytes_beside(const Options& options) {
    return options.free_bytes(directory_of(options.path));
}

Cause cause_in(sqlite3* database) {
    const int code = sqlite3_extended_errcode(database);
    // What SQLite and the system say of a page that was refused is not what happened.
    if (code == SQLITE_IOERR_DATA) return {code, 0, "its data does not match its checksum"};
    return {code, sqlite3_system_errno(database), sqlite3_errmsg(database)};
}

tl::unexpected<Error> error_of(const Options& options, const char* doing, const Cause& cause) {
    const std::uint64_t free = free_bytes_beside(options);
    std::string text = "journal " + options.path + ": cannot " + doing + ": " + cause.text;
    text += " (SQLite " + std::to_string(cause.code);
    if (cause.system != 0) {
        text += ", errno " + std::to_string(cause.system) + " " +
                std::generic_category().message(cause.system);
    }
    text += free == free_bytes_unknown ? ")" : "), " + std::to_string(free) + " bytes free";
    return failure(ErrorCode::failed, name_for(cause.code), std::move(text),
                   hint_for(cause.code, free), Changed::unknown);
}

}  // namespace starling::journal
