#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/commands/admission.hpp"
#include "cli/terminal.hpp"
#include "server/common/descriptor.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include <starling/cluster.hpp>
#include <starling/removal.hpp>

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

tl::unexpected<Error> secret_file_exists(const std::string& path) {
    return failure(ErrorCode::conflict, "file_exists", printable(path) + " already exists",
                   "choose another path; a secret is never overwritten");
}

Result<void> write_cluster_secret(const std::string& path, const std::string& line) {
    const Descriptor file(
        ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, cluster_secret_mode));
    if (!file.is_open() && errno == EEXIST) return secret_file_exists(path);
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

// The secret of a mesh must not be lost, so the mesh goes if the file cannot be written.
Result<Exit> found_with_secret(const Invocation& call, Terminal& terminal) {
    const std::string path = call.text("out");
    const std::string directory = call.text("found");
    if (::access(path.c_str(), F_OK) == 0) return secret_file_exists(path);
    const auto secret = found_cluster(directory);
    if (!secret) return tl::unexpected(secret.error());
    if (const auto written = write_cluster_secret(path, *secret + "\n"); !written) {
        ::unlink((directory + "/mesh.json").c_str());
        return tl::unexpected(written.error());
    }
    terminal.result({{"secret_file", path}, {"dir", directory}}, [&] {
        return fmt::format(
            "wrote {}, and created its mesh\nnext: starling node --secret-file {} --lan --dir {}",
            printable(path), shell_word(printable(path)), shell_word(printable(directory)));
    });
    return Exit::ok;
}

Result<Exit> cluster_secret(const Invocation& call, Terminal& terminal) {
    if (call.has("found") && call.has("out")) return found_with_secret(call, terminal);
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

Result<Value> rotate_to(const Invocation& call, const HttpClient& client, const Value& present) {
    const MeshAuthority authority{text_at(present, "mesh"), text_at(present, "key"),
                                  static_cast<std::uint32_t>(number_at(present, "rotations")),
                                  static_cast<std::uint32_t>(number_at(present, "members")),
                                  text_at(present, "members_hash")};
    const auto rotation = sign_rotation(authority, signing_file(call), call.text("out"));
    if (!rotation) return tl::unexpected(rotation.error());
    return client.post("/v1/mesh/authority",
                       Value::Map{{"rotation", *rotation}, {"timeout_ms", timeout_value(call)}});
}

// The new secret is on disk before the mesh learns of it, so the command can be repeated.
Result<Value> rotated_authority(const Invocation& call, const HttpClient& client) {
    const std::string path = call.text("out");
    const auto mesh_file = running_mesh_file(client);
    if (!mesh_file) return tl::unexpected(mesh_file.error());
    auto present = client.get("/v1/mesh/authority");
    if (!present) return present;
    const auto current = check_root_key(*mesh_file, signing_file(call));
    if (!current && check_root_key(*mesh_file, path)) return present;
    if (!current) return tl::unexpected(current.error());
    const auto written = write_cluster_secret(path, make_cluster_secret() + "\n");
    if (!written && written.error().name != "file_exists") return tl::unexpected(written.error());
    return rotate_to(call, client, *present);
}

Result<Exit> rotate_cluster_secret(const Invocation& call, Terminal& terminal) {
    if (signing_file(call).empty() || !call.has("out")) {
        return failure(ErrorCode::invalid, "missing_argument",
                       call.has("out") ? "--secret-file is missing" : "--out is missing",
                       "starling cluster rotate-secret --secret-file FILE --out NEW_FILE");
    }
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto rotated = rotated_authority(call, *client);
    if (!rotated) return tl::unexpected(rotated.error());
    Value::Map document = map_of(*rotated);
    document["secret_file"] = call.text("out");
    terminal.result(std::move(document), [&] {
        return fmt::format("the mesh's secret is the one in {}; its {} members stay",
                           printable(call.text("out")), number_at(*rotated, "members"));
    });
    terminal.note("the access tokens that the old secret signed are no longer valid");
    terminal.note("take a new backup: a mesh that is rebuilt from an older one has the old secret");
    return Exit::ok;
}

const std::vector<Command> cluster_secret_table{
    {.name = "cluster secret",
     .group = "set up",
     .summary = "create the secret with which nodes start a mesh and join it",
     .options = {{"out", "FILE", "write the secret to this new file instead of printing it"},
                 {"found", "DIR", "also create the mesh, with its first node in DIR, for --lan"}},
     .examples = {"starling cluster secret > cluster.secret",
                  "starling cluster secret --out cluster.secret",
                  "starling cluster secret --out cluster.secret --found /var/lib/starling"},
     .notes = "The file gets mode 0600. Give it to every node with starling node --secret-file.\n"
              "A holder of the secret can add nodes to the mesh and sign its policy.",
     .run = cluster_secret},
    {.name = "cluster rotate-secret",
     .group = "set up",
     .summary = "replace the cluster secret; the members stay",
     .options = {{"secret-file", "FILE", "the current secret"},
                 {"root-key", "FILE", "the current root key, instead of --secret-file"},
                 {"out", "FILE", "the new secret; the file is created unless it exists"}},
     .examples = {"starling cluster rotate-secret --secret-file cluster.secret --out new.secret"},
     .notes = "Afterwards the old secret cannot add or remove nodes, sign the policy or create "
              "tokens, and the tokens that it signed are invalid. Every node that starling members "
              "lists stays, so remove unknown ones first. Members need the new secret only to join "
              "again with an empty data directory. The command needs a quorum, and can be repeated "
              "with the same files.",
     .run = rotate_cluster_secret},
};

}  // namespace

std::span<const Command> cluster_commands() {
    return cluster_secret_table;
}

}  // namespace starling::cli
