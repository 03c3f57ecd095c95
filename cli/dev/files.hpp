// What a mesh of `dev` needs on disk before it starts: an identity for each node, free ports, a
// mesh file.
//
//   DIR/mesh.json  DIR/mesh.root  DIR/dev-1/ .. DIR/dev-N/   kept from start to start
//
// Not thread safe.
#pragma once

#include "cli/dev/reservations.hpp"
#include <starling/error.hpp>

#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {

// The name in the mesh file of every dev mesh, whatever its --name.
inline constexpr std::string_view dev_mesh_name = "dev";

struct DevMember {
    std::string name;  // dev-1
    std::string id;
    std::string directory;
    std::string address;  // 127.0.0.1:port
};

struct DevFiles {
    std::string directory;
    std::string mesh_file;  // path
    std::vector<DevMember> members;
    std::vector<ReservedPort> ports{};
};

// Makes what is missing.  mesh_malformed: the directory holds a mesh of another size.
[[nodiscard]] Result<DevFiles> prepare_dev(const std::string& directory, std::size_t count);

}  // namespace starling::cli
