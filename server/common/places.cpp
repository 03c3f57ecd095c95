#include "server/common/places.hpp"

#include "server/common/descriptor.hpp"
#include "server/common/words.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>

namespace starling::cli {
namespace {

namespace fs = std::filesystem;

// What is not there is looked for where it should be.
Error file_error(const std::string& name, const std::string& path, int number) {
    std::string look_at = path;
    if (number == ENOENT) look_at = fs::path(path).parent_path().string();
    if (look_at.empty()) look_at = ".";
    return Error{ErrorCode::failed, name,
                 fmt::format("{}: {}", path, std::system_category().message(number)),
                 "ls -l " + look_at, Changed::no};
}

}  // namespace

std::optional<std::string> environment_value(const std::string& name) {
    const char* value = std::getenv(name.c_str());  // NOLINT(concurrency-mt-unsafe): nobody sets it
    if (value == nullptr || *value == '\0') return std::nullopt;
    return std::string(value);
}

Result<std::string> state_dir(std::string_view name) {
    const auto base = environment_value("XDG_STATE_HOME");
    const auto home = environment_value("HOME");
    if (base) return fmt::format("{}/starling/{}", *base, name);
    if (home) return fmt::format("{}/.local/state/starling/{}", *home, name);
    return failure(ErrorCode::invalid, "home_missing",
                   "there is no default data directory: neither HOME nor XDG_STATE_HOME is set",
                   "pass --dir, or set one of these variables");
}

Result<std::string> read_text(const std::string& path, std::size_t most) {
    const Descriptor fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!fd.is_open()) return tl::unexpected(file_error("file_unreadable", path, errno));
    std::string text;
    std::array<char, 16 * 1024> buffer{};
    while (true) {
        const auto count = ::read(fd.get(), buffer.data(), buffer.size());
        if (count == 0) return text;
        if (count < 0 && errno == EINTR) continue;
        if (count < 0) return tl::unexpected(file_error("file_unreadable", path, errno));
        text.append(buffer.data(), static_cast<std::size_t>(count));
        if (text.size() > most) return tl::unexpected(file_error("file_unreadable", path, EFBIG));
    }
}

bool is_special(const std::string& path) {
    std::error_code error;
    const fs::file_status status = fs::status(path, error);
    return fs::exists(status) && !fs::is_regular_file(status) && !fs::is_directory(status);
}

Result<void> check_writable(const std::string& path) {
    const fs::path parent = fs::path(path).parent_path();
    if (fs::is_directory(path)) {
        return tl::unexpected(file_error("file_unwritable", path, EISDIR));
    }
    const std::string place = is_special(path) ? path : parent.empty() ? "." : parent.string();
    if (::access(place.c_str(), W_OK) == 0) return {};
    return tl::unexpected(file_error("file_unwritable", path, errno));
}

Result<void> write_new_text(const std::string& path, std::string_view text) {
    const auto text_of = [&path](int cause) {
        return fmt::format("{}: {}", printable(path), std::system_category().message(cause));
    };
    const auto unwritable = [&text_of](int cause) {
        return failure(ErrorCode::failed, "file_unwritable", text_of(cause), "choose another path");
    };
    constexpr mode_t anybody = 0666;  // but for the umask
    const Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, anybody));
    if (!file.is_open() && errno == EEXIST) {
        return failure(ErrorCode::conflict, "file_exists", text_of(EEXIST),
                       "choose another name; files are never overwritten");
    }
    if (!file.is_open()) return unwritable(errno);
    if (::write(file.get(), text.data(), text.size()) == static_cast<ssize_t>(text.size())) {
        return {};
    }
    const int cause = errno;
    ::unlink(path.c_str());
    return unwritable(cause);
}

Result<void> make_private_directories(const std::string& path) {
    fs::path partial;
    for (const fs::path& name : fs::path(path)) {
        partial /= name;
        if (::mkdir(partial.c_str(), 0700) == 0) continue;
        const int cause = errno;
        std::error_code ignored;
        if (!fs::is_directory(partial, ignored)) {
            return tl::unexpected(system_error("mkdir", partial, cause));
        }
    }
    return {};
}

void create_private_file(const std::string& path) {
    const Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
}

Result<void> write_text(const std::string& path, std::string_view text) {
    const bool special = is_special(path);
    const std::string fresh = special ? path : path + ".new";
    if (!special) ::unlink(fresh.c_str());  // a leftover file would keep its mode
    const int create = special ? 0 : O_CREAT | O_EXCL;
    const Descriptor fd(::open(fresh.c_str(), O_WRONLY | O_CLOEXEC | create, 0600));
    if (!fd.is_open()) return tl::unexpected(file_error("file_unwritable", path, errno));
    while (!text.empty()) {
        const auto count = ::write(fd.get(), text.data(), text.size());
        if (count < 0 && errno == EINTR) continue;
        if (count <= 0) {
            const int cause = errno;
            if (!special) ::unlink(fresh.c_str());
            return tl::unexpected(file_error("file_unwritable", path, cause));
        }
        text.remove_prefix(static_cast<std::size_t>(count));
    }
    if (special || ::rename(fresh.c_str(), path.c_str()) == 0) return {};
    const int cause = errno;
    ::unlink(fresh.c_str());
    return tl::unexpected(file_error("file_unwritable", path, cause));
}

}  // namespace starling::cli
