// The files of a journal as the file system sees them, before SQLite opens them.
//
// Thread safe: functions of the file system.
#pragma once

#include "base/descriptor.hpp"

#include <cstdint>
#include <string>
#include <system_error>
#include <vector>

namespace starling::journal {

// The target of a symbolic link, even if it does not exist; any other path as it is. A journal's
// logs are beside that file, and a replacement must be renamed to it.
[[nodiscard]] std::string link_target(const std::string& path);

// Whether the main file is missing or empty, so that SQLite would create a new database.
[[nodiscard]] bool is_absent(const std::string& path);

// `path` with this ending, and with a number if a journal or one of its logs has that name.
[[nodiscard]] std::string unused_path(const std::string& path, const char* ending);

// Renames the logs and the large values that exist beside `path` to those of `to`. It stops at the
// first error. A directory of values that is a mount point or a link stays: its files move into a
// subdirectory, to which that of `to` links.
[[nodiscard]] std::error_code move_logs(const std::string& path, const std::string& to);

// Copies the large values beside `path`, if it has any, to those of `to`, and syncs them.
[[nodiscard]] std::error_code copy_values(const std::string& path, const std::string& to);

// The paths in a directory, as far as it can be read.
[[nodiscard]] std::vector<std::string> files_in(const std::string& directory);

// Creates a directory with mode 0700 if there is none, and makes its name durable. A failure shows
// when a file is created in it.
void make_private_directory(const std::string& path);

// Open it before a name is created or changed: the process may have no descriptor left afterwards.
[[nodiscard]] Descriptor open_directory_of(const std::string& path);

// Makes the names in it durable. False: errno says why not.
[[nodiscard]] bool sync_directory(const Descriptor& directory);

enum class Medium : std::uint8_t { disk, memory, network };

// By the type of file system that statfs() reports. An unknown type counts as a disk.
[[nodiscard]] Medium medium_of_type(std::uint32_t type);
[[nodiscard]] Medium medium_at(const std::string& path);

}  // namespace starling::journal
