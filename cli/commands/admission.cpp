#include "cli/commands/admission.hpp"

#include "cli/local_nodes.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"

#include <fmt/format.h>

#include <vector>

namespace starling::cli {
namespace {

std::vector<std::string> usual_root_keys() {
    std::vector<std::string> paths;
    if (const auto mesh = running_dev()) paths.push_back(mesh->directory + "/mesh.root");
    paths.emplace_back("mesh.root");
    if (const auto own = state_dir("node")) paths.push_back(*own + "/root.key");
    return paths;
}

std::string key_hint(const Invocation& call) {
    return fmt::format(
        "starling {} --root-key FILE with the key that mesh init wrote, or "
        "--secret-file FILE with the cluster secret",
        call.command->name);
}

}  // namespace

std::string signing_file(const Invocation& call) {
    return call.text(call.has("root-key") ? "root-key" : "secret-file");
}

Result<std::string> running_mesh_file(const HttpClient& client) {
    const auto answer = client.get("/v1/mesh");
    if (!answer) return tl::unexpected(answer.error());
    return text_at(*answer, "mesh_file");
}

Result<Admission> admit_through(const HttpClient& client, const MeshMember& newcomer,
                                const std::string& root_key) {
    const auto known = running_mesh_file(client);
    if (!known) return tl::unexpected(known.error());
    auto admission = certify(*known, newcomer, root_key);
    if (!admission) return admission;
    Value::List addresses(newcomer.addresses.begin(), newcomer.addresses.end());
    const auto answer = client.post("/v1/admit", Value::Map{{"certificate", admission->certificate},
                                                            {"addresses", std::move(addresses)}});
    if (!answer) return tl::unexpected(answer.error());
    return admission;
}

Result<std::string> root_key_for(const Invocation& call, const std::string& mesh_file) {
    if (std::string given = signing_file(call); !given.empty()) {
        auto checked = check_root_key(mesh_file, given);
        if (checked) return given;
        if (checked.error().name == "key_missing") checked.error().hint = key_hint(call);
        return tl::unexpected(std::move(checked.error()));
    }
    std::string looked;
    for (const std::string& path : usual_root_keys()) {
        const auto checked = check_root_key(mesh_file, path);
        if (checked) return path;
        const std::string& name = checked.error().name;
        if (name != "key_missing" && name != "root_key_foreign") {
            return tl::unexpected(checked.error());
        }
        looked += (looked.empty() ? "" : ", ") + path;
    }
    return failure(ErrorCode::invalid, "missing_argument",
                   "--root-key is missing, and this mesh's root key is not among " + looked,
                   key_hint(call));
}

}  // namespace starling::cli
