#include "cli/socket_group.hpp"

#include "server/common/descriptor.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <limits>
#include <system_error>
#include <vector>

namespace starling::cli {

Result<SocketGroup> SocketGroup::of(const Invocation& call) {
    if (!call.has("socket-group")) return SocketGroup();
    const std::string name = call.text("socket-group");
    group entry{};
    group* found = nullptr;
    std::vector<char> buffer(1024 * 1024);  // it holds the names of all members
    ::getgrnam_r(name.c_str(), &entry, buffer.data(), buffer.size(), &found);
    if (found != nullptr) return SocketGroup(name, found->gr_gid);
    const auto number = parse_number(name);
    if (number && *number < std::numeric_limits<gid_t>::max()) {
        return SocketGroup(name, static_cast<gid_t>(*number));
    }
    return failure(ErrorCode::invalid, "bad_option",
                   fmt::format("--socket-group {}: there is no such group", printable(name)),
                   "create it with groupadd, or give its number");
}

Result<void> SocketGroup::give(const std::string& path, mode_t mode) const {
    if (::lchown(path.c_str(), static_cast<uid_t>(-1), id_) == 0 &&
        ::chmod(path.c_str(), mode) == 0) {
        return {};
    }
    return failure(
        ErrorCode::invalid, "bad_option",
        fmt::format("--socket-group {}: cannot give {} to the group: {}", printable(name_),
                    printable(path), std::system_category().message(errno)),
        "add the node's user to the group");
}

Result<void> SocketGroup::prepare(const std::string& socket) const {
    if (name_.empty()) return {};
    std::error_code ignored;
    const auto directory = std::filesystem::absolute(socket, ignored).parent_path();
    std::filesystem::path above;
    for (const auto& part : std::filesystem::weakly_canonical(directory, ignored)) {
        above /= part;

        struct stat found {};

        if (::stat(above.c_str(), &found) != 0) continue;
        if ((found.st_mode & (found.st_gid == id_ ? S_IXGRP : S_IXOTH)) != 0) continue;
        return failure(ErrorCode::invalid, "bad_option",
                       fmt::format("--socket-group {}: the group may not enter {}",
                                   printable(name_), printable(above.string())),
                       "put the socket in a directory that the group can reach, such as --http "
                       "unix:/run/starling/node.sock");
    }
    if (::mkdir(directory.c_str(), 0700) == 0) return give(directory, 0750);
    if (errno == EEXIST) return {};
    return tl::unexpected(system_error("mkdir", directory, errno));
}

Result<void> SocketGroup::share(const std::string& socket) const {
    return name_.empty() ? Result<void>() : give(socket, 0660);
}

}  // namespace starling::cli
