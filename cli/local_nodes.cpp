#include "cli/local_nodes.hpp"

#include "cli/client/remote.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"

#include <fmt/format.h>

#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view pointer_name = "dev.json";

Value mesh_document(const DevMesh& mesh) {
    Value::List nodes;
    for (const DevNode& node : mesh.nodes) {
        nodes.emplace_back(
            Value::Map{{"name", node.name}, {"socket", node.socket}, {"address", node.address}});
    }
    return Value::Map{{"pid", std::int64_t{mesh.pid}},
                      {"directory", mesh.directory},
                      {"control", mesh.control},
                      {"nodes", std::move(nodes)}};
}

}  // namespace

Result<std::string> write_pointer(const DevMesh& mesh) {
    auto directory = runtime_dir();
    if (!directory) return directory;
    const std::string path = fmt::format("{}/{}", *directory, pointer_name);
    const auto written = write_text(path, json_pages(mesh_document(mesh)) + "\n");
    if (!written) return tl::unexpected(written.error());
    return path;
}

Result<std::string> node_socket(const Invocation& call) {
    if (const std::string url = url_option(call); !url.empty()) return open_url(url);
    return detail::find_node(call.text("node"), "--node");
}

}  // namespace starling::cli
