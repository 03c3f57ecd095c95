#include "journal/permissions.hpp"

#include <fcntl.h>
#include <sqlite3.h>
#include <sys/stat.h>
#include <unistd.h>

namespace starling::journal {

// Never opens an existing file: closing it would drop this process's locks on it.
void create_private(const std::string& path) {
    const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd >= 0) ::close(fd);
}

void restrict_to_owner(sqlite3* database) {
    const char* name = sqlite3_db_filename(database, "main");  // with symbolic links resolved
    if (name == nullptr || *name == '\0') return;
    for (const char* suffix : {"", "-log0", "-log1", "-wal", "-shm", "-journal", "-values"}) {
        const std::string path = std::string(name) + suffix;

        struct stat status {};

        if (::stat(path.c_str(), &status) != 0) continue;
        if (!S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode)) continue;
        if ((status.st_mode & 0077U) != 0) ::chmod(path.c_str(), status.st_mode & 0700U);
    }
}

}  // namespace starling::journal
