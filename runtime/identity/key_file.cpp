#include "runtime/identity/key_file.hpp"

#include "base/bytes.hpp"
#include "base/characters.hpp"
#include "runtime/identity/identity.hpp"
#include "runtime/os/descriptor.hpp"

#include <fcntl.h>
#include <sodium.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <optional>

namespace starling::io {
namespace {

constexpr std::size_t key_file_bytes_max = 256;

std::string because(int error) {
    return std::string(std::strerror(error)) + " (errno " + std::to_string(error) + ")";
}

tl::unexpected<Error> unwritable(const std::string& path, int error) {
    return failure(ErrorCode::failed, "file_unwritable",
                   "cannot write " + path + ": " + because(error),
                   "check the directory's permissions and free space");
}

std::string directory_of(const std::string& path) {
    const auto parent = std::filesystem::path(path).parent_path();
    return parent.empty() ? "." : parent.string();
}

bool write_all(int fd, std::string_view text) {
    while (!text.empty()) {
        const ssize_t written = ::write(fd, text.data(), text.size());
        if (written < 0 && errno == EINTR) continue;
        if (written < 0) return false;
        text.remove_prefix(static_cast<std::size_t>(written));
    }
    return true;
}

bool sync_directory(const std::string& path) {
    const Descriptor directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    return directory.is_open() && ::fsync(directory.get()) == 0;
}

// Puts the finished temporary file in place; 0 or errno.
int move_into_place(const std::string& temporary, const std::string& path, Existing existing) {
    if (existing == Existing::refuse) {
        // link() fails when the name is taken, rename() would replace it.
        if (::link(temporary.c_str(), path.c_str()) != 0) return errno;
        ::unlink(temporary.c_str());
    } else if (::rename(temporary.c_str(), path.c_str()) != 0) {
        return errno;
    }
    return sync_directory(directory_of(path)) ? 0 : errno;
}

// For fsGroup, Kubernetes gives every file of a volume that group and g+rw at each mount, and every
// directory g+rwxs. This makes a data directory private again if it has exactly those marks and
// belongs to this user. Whatever it cannot change, the checks that follow refuse.
void undo_volume_group(const std::string& path) {
    const Descriptor directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));

    struct stat found {};

    if (!directory.is_open() || ::fstat(directory.get(), &found) != 0) return;
    if (found.st_uid != ::geteuid() || (found.st_mode & 07772U) != 02770U) return;
    if (found.st_gid != ::getegid() && ::group_member(found.st_gid) == 0) return;
    const auto is_marked = [&](const char* name) {
        struct stat file {};

        return ::fstatat(directory.get(), name, &file, AT_SYMLINK_NOFOLLOW) == 0 &&
               file.st_mode == (S_IFREG | 0660U) && file.st_uid == found.st_uid &&
               file.st_gid == found.st_gid;
    };
    std::error_code ignored;
    if (!is_marked("node.key") && !std::filesystem::is_empty(path, ignored)) return;
    // First, so that no other user can replace a file between its check and its change.
    if (::fchmod(directory.get(), 0700) != 0) return;
    for (const char* name : {"node.key", "curve.key", "root.key", "api.key", "http.token"}) {
        if (is_marked(name)) ::fchmodat(directory.get(), name, 0600, 0);
    }
}

constexpr const char* volume_group_advice =
    "; in Kubernetes with fsGroup, also set fsGroupChangePolicy: OnRootMismatch";

}  // namespace

bool file_exists(const std::string& path) {
    struct stat status {};

    return ::lstat(path.c_str(), &status) == 0;
}

int make_private_directories(const std::string& path) {
    std::filesystem::path partial;
    for (const auto& name : std::filesystem::path(path)) {
        partial /= name;
        if (::mkdir(partial.c_str(), 0700) == 0) continue;
        const int error = errno;
        std::error_code ignored;
        if (!std::filesystem::is_directory(partial, ignored))
            return error == EEXIST ? ENOTDIR : error;
    }
    return 0;
}

Result<void> write_file(const std::string& path, std::string_view text, Secrecy secrecy,
                        Existing existing) {
    std::string temporary = path + "." + std::string(6, 'X');
    const Descriptor file(::mkostemp(temporary.data(), O_CLOEXEC));  // mode 0600
    if (!file.is_open()) return unwritable(path, errno);
    const mode_t mode = secrecy == Secrecy::secret ? 0600 : 0644;
    int error = 0;
    if (!write_all(file.get(), text) || ::fchmod(file.get(), mode) != 0 ||
        ::fsync(file.get()) != 0) {
        error = errno;
    }
    if (error == 0) error = move_into_place(temporary, path, existing);
    if (error == 0) return {};
    ::unlink(temporary.c_str());
    if (error != EEXIST) return unwritable(path, error);
    return failure(ErrorCode::conflict, "file_exists", path + " already exists",
                   "move it away or choose another path; it is never overwritten");
}

Result<std::string> read_file(const std::string& path, std::size_t bytes_max) {
    const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!file.is_open()) {
        const int error = errno;
        const bool missing = error == ENOENT;
        return failure(missing ? ErrorCode::not_found : ErrorCode::failed,
                       missing ? "file_missing" : "file_unreadable",
                       "cannot read " + path + ": " + because(error),
                       missing ? "check the path" : "check its permissions");
    }
    std::string text(bytes_max + 1, '\0');
    std::size_t size = 0;
    while (size < text.size()) {
        const ssize_t count = ::read(file.get(), text.data() + size, text.size() - size);
        if (count < 0 && errno == EINTR) continue;
        if (count < 0) {
            return failure(ErrorCode::failed, "file_unreadable",
                           "cannot read " + path + ": " + because(errno), "check the path");
        }
        if (count == 0) break;
        size += static_cast<std::size_t>(count);
    }
    if (size > bytes_max) {
        return failure(ErrorCode::invalid, "file_too_large",
                       path + " is larger than " + std::to_string(bytes_max) + " bytes",
                       "check that this is the right file");
    }
    text.resize(size);
    return text;
}

Result<void> prepare_directory(const std::string& path) {
    std::error_code code;
    undo_volume_group(path);
    const bool existed = std::filesystem::is_directory(path, code);
    code.assign(make_private_directories(path), std::generic_category());

    struct stat status {};

    if (code || ::stat(path.c_str(), &status) != 0 || !S_ISDIR(status.st_mode)) {
        return failure(ErrorCode::failed, "directory_unusable",
                       "cannot create the data directory " + path + ": " +
                           (code ? code.message() : because(errno)),
                       "choose another one with --dir");
    }
    if (!existed) {
        if (::chmod(path.c_str(), 0700) != 0) return unwritable(path, errno);
        sync_directory(directory_of(path));
        return {};
    }
    if ((status.st_mode & 0022U) != 0) {
        return failure(ErrorCode::invalid, "directory_open",
                       "other users can write to the data directory " + path,
                       "run: chmod 700 " + path + ", or use a subdirectory, as in --dir " + path +
                           "/node" + volume_group_advice);
    }
    return {};
}

Result<SigningKey::Seed> make_key(const std::string& path) {
    SigningKey::Seed seed{};
    randombytes_buf(seed.data(), seed.size());
    std::string text = to_hex(seed) + "\n";
    auto written = write_file(path, text, Secrecy::secret, Existing::refuse);
    sodium_memzero(text.data(), text.size());
    if (written) return seed;
    Error error = written.error();
    error.name = error.code == ErrorCode::conflict ? "key_exists" : "key_unwritable";
    return tl::unexpected<Error>(std::move(error));
}

Result<SigningKey::Seed> read_key(const std::string& path) {
    undo_volume_group(directory_of(path));
    return key_in_file(path, read_file(path, key_file_bytes_max));
}

Result<SigningKey::Seed> key_in_file(const std::string& path, Result<std::string> text) {
    struct stat status {};

    if (::stat(path.c_str(), &status) != 0) {
        const bool missing = errno == ENOENT;
        return failure(missing ? ErrorCode::not_found : ErrorCode::failed,
                       missing ? "key_missing" : "key_unreadable",
                       "cannot read the key " + path + ": " + because(errno),
                       missing ? "create one with `starling id new`" : "check its permissions");
    }
    if ((status.st_mode & 0077U) != 0) {  // identity.hpp, I1
        return failure(
            ErrorCode::invalid, "key_open", "other users can read the key " + path,
            "run: chmod 600 " + path + ((status.st_mode & 0007U) == 0 ? volume_group_advice : ""));
    }
    if (!text) {
        Error error = text.error();
        error.name = error.name == "file_too_large" ? "key_damaged" : "key_unreadable";
        return tl::unexpected<Error>(std::move(error));
    }
    const auto digits = trimmed_text(*text);
    SigningKey::Seed seed{};
    const bool is_key = digits && read_hex(*digits, seed);
    sodium_memzero(text->data(), text->size());
    if (is_key) return seed;
    if (!digits) {
        return failure(ErrorCode::invalid, "key_damaged",
                       path + " is not a valid key file: " + digits.error().message,
                       "restore it from a backup, or " + digits.error().hint);
    }
    return failure(ErrorCode::invalid, "key_damaged",
                   path + " is not a valid key file: expected 64 hexadecimal digits",
                   "restore it from a backup; a new key creates a new node identity");
}

}  // namespace starling::io
