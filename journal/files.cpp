#include "journal/files.hpp"

#include "journal/options.hpp"
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>

namespace starling::journal {
namespace {

constexpr std::array side_suffixes{log_suffixes[0], log_suffixes[1], log_suffixes[2],
                                   values_suffix};

std::error_code sync_path(const std::string& path) {
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    const int code = fd < 0 || ::fsync(fd) != 0 ? errno : 0;
    if (fd >= 0) ::close(fd);
    return {code, std::generic_category()};
}

// Another volume may have no room for the values, so they stay on theirs.
std::error_code move_values(const std::string& from, const std::string& to) {
    namespace fs = std::filesystem;
    std::error_code error;
    if (!fs::exists(from, error)) return error;
    if (!fs::is_symlink(from, error)) {
        fs::rename(from, to, error);
        if (error != std::errc::device_or_resource_busy) return error;
    }
    std::vector<fs::path> files;
    for (fs::directory_iterator each(from, error), end; !error && each != end;
         each.increment(error)) {
        std::error_code ignored;
        if (each->is_regular_file(ignored)) files.push_back(each->path());
    }
    if (error || files.empty()) return error;
    const fs::path inner = fs::path(from) / fs::path(to).filename();
    make_private_directory(inner);
    fs::create_directory_symlink(fs::path(from).filename() / inner.filename(), to, error);
    for (const fs::path& file : files) {
        if (!error) fs::rename(file, inner / file.filename(), error);
    }
    if (!error) error = sync_path(inner);
    return error ? error : sync_path(from);
}

}  // namespace

std::string link_target(const std::string& path) {
    constexpr int links_max = 40;  // as in Linux, which then reports the loop
    std::filesystem::path target = path;
    for (int links = 0; links < links_max; ++links) {
        std::error_code error;
        const auto next = std::filesystem::read_symlink(target, error);
        if (error) break;
        target = target.parent_path() / next;
    }
    return target.string();
}

bool is_absent(const std::string& path) {
    std::error_code error;
    const auto size = std::filesystem::file_size(path, error);
    // SQLite takes a file of one byte for an empty one.
    return error ? error == std::errc::no_such_file_or_directory : size <= 1;
}

std::string unused_path(const std::string& path, const char* ending) {
    std::string unused = path + ending;
    const auto exists = [&](const char* suffix) {
        std::error_code ignored;
        return std::filesystem::exists(std::filesystem::symlink_status(unused + suffix, ignored));
    };
    for (int number = 2; exists("") || std::ranges::any_of(side_suffixes, exists); ++number) {
        unused = path + ending + '.' + std::to_string(number);
    }
    return unused;
}

std::error_code move_logs(const std::string& path, const std::string& to) {
    std::error_code error;
    for (const char* suffix : log_suffixes) {
        if (error || !std::filesystem::exists(path + suffix, error)) continue;
        std::filesystem::rename(path + suffix, to + suffix, error);
    }
    return error ? error : move_values(path + values_suffix, to + values_suffix);
}

std::error_code copy_values(const std::string& path, const std::string& to) {
    std::error_code error;
    if (!std::filesystem::exists(path + values_suffix, error)) return error;
    const std::string directory = to + values_suffix;
    make_private_directory(directory);
    std::filesystem::copy(path + values_suffix, directory, error);
    for (const std::string& file : files_in(directory)) {
        if (!error && std::filesystem::is_regular_file(file, error)) error = sync_path(file);
    }
    return error ? error : sync_path(directory);
}

std::vector<std::string> files_in(const std::string& directory) {
    std::vector<std::string> paths;
    std::error_code error;
    for (std::filesystem::directory_iterator each(directory, error), end; !error && each != end;
         each.increment(error)) {
        paths.push_back(each->path().string());
    }
    return paths;
}

void make_private_directory(const std::string& path) {
    const Descriptor parent = open_directory_of(path);
    if (!parent.is_open() || ::mkdir(path.c_str(), 0700) != 0) return;
    if (!sync_directory(parent)) ::rmdir(path.c_str());
}

Descriptor open_directory_of(const std::string& path) {
    const std::size_t slash = path.rfind('/');
    const std::string directory = slash == std::string::npos ? "." : path.substr(0, slash + 1);
    return Descriptor(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

// Some network file systems cannot sync a directory, and change names synchronously.
bool sync_directory(const Descriptor& directory) {
    return ::fsync(directory.get()) == 0 || errno == EINVAL;
}

Medium medium_of_type(std::uint32_t type) {
    switch (type) {
        case 0x01021994:  // tmpfs
        case 0x858458F6:  // ramfs
            return Medium::memory;
        case 0x00006969:  // NFS
        case 0x0000517B:  // SMB
        case 0xFE534D42:  // SMB2
        case 0xFF534D42:  // CIFS
        case 0x01021997:  // 9P
        case 0x00C36400:  // CephFS
        case 0x5346414F:  // OpenAFS
        case 0x6B414653:  // kAFS
        case 0x0BD00BD0:  // Lustre
        case 0x47504653:  // GPFS
        case 0x19830326:  // BeeGFS
        case 0x65735546:  // FUSE, such as sshfs, GlusterFS and mounted object stores
            return Medium::network;
        default:
            return Medium::disk;
    }
}

Medium medium_at(const std::string& path) {
    struct statfs status {};

    if (::statfs(path.c_str(), &status) != 0) return Medium::disk;
    return medium_of_type(static_cast<std::uint32_t>(status.f_type));
}

}  // namespace starling::journal
