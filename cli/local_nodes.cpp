#include "cli/local_nodes.hpp"

#include "server/common/descriptor.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <iterator>
#include <system_error>
#include <utility>

namespace starling::cli {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view pointer_name = "dev.json";

bool lives(long pid) {
    return pid > 0 && (::kill(static_cast<pid_t>(pid), 0) == 0 || errno == EPERM);
}

Value document_in(const std::string& path) {
    const auto text = read_text(path);
    const auto document = text ? json_value(*text) : Result<Value>(Value());
    return document.value_or(Value());
}

// ---- meshes of dev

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

DevMesh mesh_of(const Value& document) {
    DevMesh mesh{number_at(document, "pid"),
                 text_at(document, "directory"),
                 text_at(document, "control"),
                 {}};
    for (const Value& node : list_at(document, "nodes")) {
        mesh.nodes.push_back(
            {text_at(node, "name"), text_at(node, "socket"), text_at(node, "address")});
    }
    return mesh;
}

// ---- nodes by themselves

struct LeftWord {
    fs::path file;
    long pid = 0;
    LocalNode node;
};

// What nodes left in this directory, whether they still run or not.
std::vector<LeftWord> announced_in(const std::string& directory) {
    std::vector<LeftWord> found;
    std::error_code ignored;
    for (const auto& entry : fs::directory_iterator(directory, ignored)) {
        const std::string name = entry.path().filename();
        if (!name.starts_with("node-") || entry.path().extension() != ".json") continue;
        const Value document = document_in(entry.path());
        found.push_back(
            {entry.path(),
             static_cast<long>(number_at(document, "pid")),
             {text_at(document, "name"), text_at(document, "id"), text_at(document, "socket")}});
    }
    return found;
}

// Sockets that earlier versions leave without a word about them: node-ID.sock.
std::vector<LocalNode> silent_in(const std::string& directory) {
    std::vector<LocalNode> found;
    std::error_code ignored;
    for (const auto& entry : fs::directory_iterator(directory, ignored)) {
        const std::string name = entry.path().stem();
        if (!name.starts_with("node-") || entry.path().extension() != ".sock") continue;
        found.push_back({"", name.substr(name.find('-') + 1), entry.path()});
    }
    return found;
}

// A node that is known already only adds what was not known of it.
void add_node(std::vector<LocalNode>& nodes, LocalNode node) {
    const auto known = std::ranges::find(nodes, node.socket, &LocalNode::socket);
    if (known == nodes.end()) {
        if (connect_unix(node.socket)) nodes.push_back(std::move(node));  // I1
    } else if (known->id.empty()) {
        known->id = std::move(node.id);
    }
}

// The nodes of `starling dev` announce themselves one by one, before their mesh is ready.
bool belongs_to_dev(const LocalNode& node, const std::string& place) {
    return node.name.starts_with("dev-") &&
           node.socket == fmt::format("{}/{}.sock", place, node.name);
}

// ---- --node

std::string label_of(const LocalNode& node) {
    std::string id = node.id.substr(0, 8);
    if (node.name.empty()) return id;
    return printable(node.name) + (id.empty() ? "" : " (" + id + ")");
}

std::string labels_of(const std::vector<LocalNode>& nodes) {
    std::string text;
    for (const LocalNode& node : nodes) text += (text.empty() ? "" : ", ") + label_of(node);
    return text;
}

// What tells this node from the others.
std::string word_for(const LocalNode& node, const std::vector<LocalNode>& nodes) {
    const bool is_alone = std::ranges::count(nodes, node.name, &LocalNode::name) == 1;
    if (is_alone && !node.name.empty()) return shell_word(printable(node.name));
    return node.id.empty() ? "unix:" + node.socket : node.id.substr(0, 8);
}

Error too_many_nodes(const std::string& what, const std::vector<LocalNode>& nodes) {
    return {ErrorCode::invalid, "several_nodes",
            fmt::format("{} nodes {}: {}", nodes.size(), what, labels_of(nodes)),
            fmt::format("say which: --node {}, or STARLING_NODE={}", word_for(nodes[0], nodes),
                        word_for(nodes[0], nodes)),
            Changed::no};
}

Error nobody_called(const std::string& wanted, const std::vector<LocalNode>& nodes) {
    const bool means_dev = parse_number(wanted) || wanted.starts_with("dev-");
    const bool has_dev = !nodes.empty() && nodes.front().is_dev;
    if (nodes.empty() || (means_dev && !has_dev)) {
        return {ErrorCode::failed, "dev_not_running",
                fmt::format("--node {} means a node of {} on this machine, but none runs",
                            printable(wanted), means_dev ? "starling dev" : "yours"),
                "starling dev, starling node, or --node unix:PATH", Changed::no};
    }
    return {
        ErrorCode::not_found, "node_not_found",
        fmt::format("no node here is called {}; there are {}", printable(wanted), labels_of(nodes)),
        "--node takes one of these; a node of another machine is asked there", Changed::no};
}

Result<std::string> socket_of(const std::string& wanted) {
    const std::string name = parse_number(wanted) ? "dev-" + wanted : wanted;
    const auto nodes = running_nodes();
    const auto those = [&](const auto& fits) {
        std::vector<LocalNode> found;
        std::ranges::copy_if(nodes, std::back_inserter(found), fits);
        return found;
    };
    auto found = those([&](const LocalNode& each) { return each.name == name; });
    const bool has_dev = !found.empty() && found.front().is_dev;
    if (found.empty()) {
        found = those([&](const LocalNode& each) { return each.id.starts_with(wanted); });
    }
    if (found.empty()) return tl::unexpected(nobody_called(wanted, nodes));
    if (found.size() == 1 || has_dev) return found.front().socket;
    return tl::unexpected(too_many_nodes("are called " + printable(wanted), found));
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

std::optional<DevMesh> running_dev() {
    for (const std::string& directory : runtime_dirs()) {
        DevMesh mesh = mesh_of(document_in(fmt::format("{}/{}", directory, pointer_name)));
        // The socket tells a process that took over an old number from the supervisor.
        if (lives(mesh.pid) && connect_unix(mesh.control)) return mesh;
    }
    return std::nullopt;
}

std::vector<LocalNode> running_nodes() {
    std::vector<LocalNode> nodes;
    const auto dev = running_dev();
    for (const DevNode& node : dev ? dev->nodes : std::vector<DevNode>{}) {
        nodes.push_back({node.name, "", node.socket, true});
    }
    const auto places = runtime_dirs();
    for (const std::string& place : places) {
        for (LeftWord& found : announced_in(place)) {
            if (dev || !belongs_to_dev(found.node, place)) add_node(nodes, std::move(found.node));
        }
    }
    for (const std::string& place : places) {
        for (LocalNode& node : silent_in(place)) add_node(nodes, std::move(node));
    }
    return nodes;
}

void forget_killed_nodes() {
    std::error_code ignored;
    for (const std::string& place : runtime_dirs()) {
        for (const LeftWord& found : announced_in(place)) {
            // A file belongs to one process: nobody else writes it while it is removed.
            if (!lives(found.pid) && !connect_unix(found.node.socket)) {
                fs::remove(found.file, ignored);
            }
        }
    }
}

Result<Announcement> Announcement::make(const LocalNode& node) {
    const auto directory = runtime_dir();
    if (!directory) return tl::unexpected(directory.error());
    forget_killed_nodes();
    const std::string path = fmt::format("{}/node-{}.json", *directory, ::getpid());
    std::error_code ignored;
    const Value document = Value::Map{{"pid", std::int64_t{::getpid()}},
                                      {"name", node.name},
                                      {"id", node.id},
                                      {"socket", fs::absolute(node.socket, ignored).string()}};
    const auto written = write_text(path, json_pages(document) + "\n");
    if (!written) return tl::unexpected(written.error());
    return Announcement(path);
}

Announcement::Announcement(Announcement&& other) noexcept : path_(std::exchange(other.path_, {})) {}

Announcement::~Announcement() {
    if (!path_.empty()) ::unlink(path_.c_str());
}

bool Announcement::is_lost() const {
    return !mark_of(path_);
}

Result<std::string> node_socket(const Invocation& call) {
    const std::string named = call.text("node");
    if (named.starts_with("unix:")) return named.substr(5);
    if (named.find('/') != std::string::npos) return named;
    if (named.find(':') != std::string::npos) {
        return failure(
            ErrorCode::invalid, "address_unsupported",
            "--node " + printable(named) + ": a node listens for programs on a Unix socket",
            "--node unix:PATH, with the path that starling node printed");
    }
    if (!named.empty()) return socket_of(named);
    const auto nodes = running_nodes();
    if (nodes.empty()) {
        return failure(ErrorCode::failed, "no_node", "no node of yours runs on this machine",
                       "starling dev starts a mesh of three, starling node one node");
    }
    if (nodes.size() == 1 || nodes.front().is_dev) return nodes.front().socket;
    return tl::unexpected(too_many_nodes("run here", nodes));
}

}  // namespace starling::cli
