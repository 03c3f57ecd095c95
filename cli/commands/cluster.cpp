#include "cli/commands.hpp"
#include "cli/terminal.hpp"
#include "server/common/descriptor.hpp"
#include "server/common/words.hpp"
#include <starling/cluster.hpp>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

namespace starling::cli {
namespace {

constexpr mode_t cluster_secret_mode = 0600;

// The shell creates the target of a redirection with the umask's mode.
void protect_redirected_output() {
    struct stat status {};

    if (::fstat(STDOUT_FILENO, &status) == 0 && S_ISREG(status.st_mode)) {
        ::fchmod(STDOUT_FILENO, cluster_secret_mode);
    }
}

Result<void> write_cluster_secret(const std::string& path, const std::string& line) {
    const Descriptor file(
        ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, cluster_secret_mode));
    if (!file.is_open() && errno == EEXIST) {
        return failure(ErrorCode::conflict, "file_exists", printable(path) + " already exists",
                       "choose another path; a secret is never overwritten");
    }
    const auto size = static_cast<ssize_t>(line.size());
    if (file.is_open() && ::write(file.get(), line.data(), line.size()) == size &&
        ::fsync(file.get()) == 0) {
        return {};
    }
    const std::string cause = std::system_category().message(errno);
    if (file.is_open()) ::unlink(path.c_str());
    return failure(ErrorCode::failed, "file_unwritable",
                   fmt::format("cannot write {}: {}", printable(path), cause),
                   "choose another path");
}

Result<Exit> cluster_secret(const Invocation& call, Terminal& terminal) {
    const std::string secret = make_cluster_secret();
    if (!call.has("out")) {
        protect_redirected_output();
        terminal.result({{"secret", secret}}, [&] { return secret + "\n"; });
        return Exit::ok;
    }
    const std::string path = call.text("out");
    const auto written = write_cluster_secret(path, secret + "\n");
    if (!written) return tl::unexpected(written.error());
    terminal.result({{"secret_file", path}}, [&] {
        return fmt::format("wrote {}; copy it to every machine of the cluster", printable(path));
    });
    return Exit::ok;
}

const std::vector<Command> cluster_secret_table{
    {.name = "cluster secret",
     .group = "set up",
     .summary = "create the secret with which nodes start a mesh and join it",
     .options = {{"out", "FILE", "write the secret to this new file instead of printing it"}},
     .examples = {"starling cluster secret > cluster.secret",
                  "starling cluster secret --out cluster.secret"},
     .notes = "The file gets mode 0600. Give it to every node with starling node --secret-file.\n"
              "Whoever has the secret can add nodes to the mesh and sign its policy.",
     .run = cluster_secret},
};

}  // namespace

std::span<const Command> cluster_commands() {
    return cluster_secret_table;
}

}  // namespace starling::cli
