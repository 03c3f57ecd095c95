#include "cli/dev/files.hpp"

#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include <starling/mesh.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

namespace starling::cli {
namespace {

namespace fs = std::filesystem;

Result<Identity> identity_in(const std::string& directory) {
    auto identity = read_identity(directory);
    if (identity || identity.error().name != "identity_missing") return identity;
    return make_identity(directory);
}

// The mesh file of an earlier start, or a fresh one.
Result<std::string> mesh_text(const DevFiles& files, const std::vector<Identity>& identities) {
    if (fs::exists(files.mesh_file)) return read_text(files.mesh_file);
    NewMesh mesh{std::string(dev_mesh_name), {}, files.directory + "/mesh.root"};
    for (const Identity& identity : identities) mesh.members.push_back({identity.token, {}});
    return make_mesh(mesh);
}

// The port of the last start, when it is still free: members remember each other's addresses.
std::optional<ReservedPort> previous_port(const MeshSummary& mesh, const std::string& id) {
    const auto found = std::ranges::find(mesh.members, id, &MeshSummary::Entry::id);
    if (found == mesh.members.end() || found->addresses.empty()) return std::nullopt;
    const std::string& address = found->addresses.front();
    const auto port = parse_number(address.substr(std::min(address.find(':') + 1, address.size())));
    if (!port || *port > UINT16_MAX) return std::nullopt;
    return reserve_port(static_cast<std::uint16_t>(*port));
}

Result<void> choose_addresses(const MeshSummary& mesh, DevFiles& files) {
    const auto assign = [&files](DevMember& member, ReservedPort port) {
        member.address = fmt::format("127.0.0.1:{}", port.number);
        files.ports.push_back(std::move(port));
    };
    for (DevMember& member : files.members) {
        if (auto port = previous_port(mesh, member.id)) assign(member, std::move(*port));
    }
    for (DevMember& member : files.members) {
        if (!member.address.empty()) continue;
        auto port = reserve_any_port();
        if (!port) return tl::unexpected(port.error());
        assign(member, std::move(*port));
    }
    return {};
}

// The mesh file with the addresses of this start, which the members get too.
Result<std::string> addressed(std::string text, DevFiles& files) {
    const auto mesh = read_mesh(text);
    if (!mesh) return tl::unexpected(mesh.error());
    if (mesh->members.size() != files.members.size()) {
        return failure(
            ErrorCode::invalid, "mesh_malformed",
            fmt::format("{} holds a mesh of {} nodes", files.directory, mesh->members.size()),
            fmt::format("pass -n {}, another --dir, or --reset to delete that mesh",
                        mesh->members.size()));
    }
    const auto chosen = choose_addresses(*mesh, files);
    if (!chosen) return tl::unexpected(chosen.error());
    for (const DevMember& member : files.members) {
        auto changed = with_addresses(text, member.id, {member.address});
        if (!changed) return changed;
        text = std::move(*changed);
    }
    return text;
}

}  // namespace

Result<DevFiles> prepare_dev(const std::string& directory, std::size_t count) {
    if (auto made = make_private_directories(directory); !made) return tl::unexpected(made.error());
    DevFiles files{directory, directory + "/mesh.json", {}};
    std::vector<Identity> identities;
    for (std::size_t i = 0; i < count; ++i) {
        const std::string name = fmt::format("dev-{}", i + 1);
        auto identity = identity_in(directory + "/" + name);
        if (!identity) return tl::unexpected(identity.error());
        files.members.push_back({name, identity->id, identity->directory, {}});
        identities.push_back(std::move(*identity));
    }
    auto text = mesh_text(files, identities);
    if (text) text = addressed(std::move(*text), files);
    if (!text) return tl::unexpected(text.error());
    const auto written = write_text(files.mesh_file, *text);
    if (!written) return tl::unexpected(written.error());
    return files;
}

}  // namespace starling::cli
