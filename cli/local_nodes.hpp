// Announces nodes, so that clients find them (include/starling/local_nodes.hpp).
//
// Thread safe while the environment does not change.
#pragma once

#include "cli/command.hpp"
#include <starling/error.hpp>
#include <starling/local_nodes.hpp>

#include <string>

namespace starling::cli {

using detail::DevMesh;
using detail::DevNode;
using detail::forget_killed_nodes;
using detail::running_dev;

[[nodiscard]] Result<std::string> write_pointer(const DevMesh& mesh);  // its path

struct LocalNode {
    std::string name;  // for people; may be empty
    std::string id;
    std::string socket;
};

// Lets others find a node for as long as this lives.
class Announcement {
public:
    [[nodiscard]] static Result<Announcement> make(const LocalNode& node);

    Announcement(Announcement&& other) noexcept;
    Announcement& operator=(Announcement&&) = delete;
    ~Announcement();

    // Somebody removed it.
    [[nodiscard]] bool is_lost() const;

private:
    explicit Announcement(std::string path) : path_(std::move(path)) {}

    std::string path_;
};

// The socket that --node or STARLING_NODE names: unix:PATH, a path, a name, the number of a node of
// dev, or the beginning of an id.  Without any: the first node of dev, else the one that runs.
// With a connection string, the path of a RemoteMesh.
[[nodiscard]] Result<std::string> node_socket(const Invocation& call);

}  // namespace starling::cli
