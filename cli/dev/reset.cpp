#include "cli/dev/reset.hpp"

#include "cli/dev/files.hpp"
#include "server/common/descriptor.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include <starling/mesh.hpp>

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <vector>

namespace starling::cli {
namespace {

constexpr const char* dev_values_name = "/journal.db-values";

// Returns the directories of the mesh's nodes. Error: journal_locked.
Result<std::vector<std::string>> dev_node_directories(const std::string& directory,
                                                      const MeshSummary& mesh) {
    std::vector<std::string> found;
    for (std::size_t number = 1; number <= mesh.members.size(); ++number) {
        const std::string path = fmt::format("{}/dev-{}", directory, number);
        const auto identity = read_identity(path);
        if (!identity && identity.error().name == "journal_locked") {
            return tl::unexpected(identity.error());
        }
        // A damaged journal hides the identity. The log then shows that `starling dev` ran it.
        const bool is_member =
            identity ? std::ranges::count(mesh.members, identity->id, &MeshSummary::Entry::id) > 0
                     : mark_of(path + ".log").has_value();
        if (is_member) found.push_back(path);
    }
    return found;
}

// I3: the keys and the mesh file, which identify the mesh, come after the journals.
std::vector<std::string> dev_data_files(const std::string& directory,
                                        const std::vector<std::string>& nodes) {
    std::vector<std::string> files;
    for (const std::string& node : nodes) {
        std::error_code ignored;
        const std::filesystem::directory_iterator values(node + dev_values_name, ignored);
        for (const auto& value : values) files.push_back(value.path().string());
        for (const char* name :
             {"/journal.db-wal", "/journal.db-shm", "/journal.db-journal", "/journal.db",
              "/journal.db-log0", "/journal.db-log1", "/mesh.json", "/peers.json", ".log"}) {
            files.push_back(node + name);
        }
    }
    files.push_back(directory + "/mesh.root");
    files.push_back(directory + "/mesh.json");
    for (const std::string& node : nodes) {
        for (const char* name : {"/node.key", "/curve.key"}) files.push_back(node + name);
    }
    return files;
}

Error not_a_dev_mesh(const std::string& mesh_file) {
    return {ErrorCode::invalid, "mesh_foreign",
            fmt::format("--reset deleted nothing: {} is not the mesh file of a dev mesh",
                        printable(mesh_file)),
            "choose another --dir, or delete the files yourself", Changed::no};
}

}  // namespace

Result<void> reset_dev(const std::string& directory) {
    const std::string mesh_file = directory + "/mesh.json";
    if (!mark_of(mesh_file)) return {};
    const auto text = read_text(mesh_file);
    if (!text) return tl::unexpected(text.error());
    const auto mesh = read_mesh(*text);
    if (!mesh || mesh->name != dev_mesh_name) return tl::unexpected(not_a_dev_mesh(mesh_file));
    const auto nodes = dev_node_directories(directory, *mesh);
    if (!nodes) return tl::unexpected(nodes.error());
    if (nodes->empty()) return tl::unexpected(not_a_dev_mesh(mesh_file));
    for (const std::string& file : dev_data_files(directory, *nodes)) {
        if (::unlink(file.c_str()) == 0 || errno == ENOENT) continue;
        Error error = system_error("unlink", file, errno);
        error.changed = Changed::unknown;
        return tl::unexpected(error);
    }
    for (const std::string& node : *nodes) {
        ::rmdir((node + dev_values_name).c_str());
        ::rmdir(node.c_str());  // unless it has other files
    }
    return {};
}

}  // namespace starling::cli
