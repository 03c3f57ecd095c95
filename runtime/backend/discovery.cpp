// Finds the nodes of this user on this machine: see include/starling/local_nodes.hpp.
#include "base/characters.hpp"
#include "runtime/backend/handshake.hpp"
#include <starling/local_nodes.hpp>
#include <starling/text_file.hpp>
#include <starling/value.hpp>

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <iterator>
#include <system_error>

namespace starling::detail {
namespace {

// ---- the runtime directory

std::optional<std::string> variable_called(const char* name) {
    const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): only read
    if (value == nullptr || *value == '\0') return std::nullopt;
    return std::string(value);
}

bool is_private_dir(const std::string& path) {
    struct stat found {};

    constexpr mode_t others = S_IRWXG | S_IRWXO;
    return ::lstat(path.c_str(), &found) == 0 && S_ISDIR(found.st_mode) &&
           found.st_uid == ::geteuid() && (found.st_mode & others) == 0;
}

Result<std::string> made_private_dir(const std::string& path) {
    // XDG_RUNTIME_DIR itself may be gone. If it cannot be created, the next call reports that.
    ::mkdir(std::filesystem::path(path).parent_path().c_str(), 0700);
    if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) {
        return failure(ErrorCode::failed, "system_failed",
                       fmt::format("mkdir {}: {}", path, std::system_category().message(errno)));
    }
    if (is_private_dir(path)) return path;
    return failure(ErrorCode::invalid, "runtime_dir_unsafe",
                   path + " must be a directory that you own, with mode 0700",
                   "set XDG_RUNTIME_DIR to a directory that you own");
}

std::string temporary_runtime_path() {
    return fmt::format("{}/starling-{}", variable_called("TMPDIR").value_or("/tmp"), ::geteuid());
}

std::string login_runtime_path() {
    return fmt::format("/run/user/{}", ::geteuid());
}

std::string own_runtime_path() {
    const auto base = variable_called("XDG_RUNTIME_DIR");
    return base ? *base + "/starling" : temporary_runtime_path();
}

// A login has an XDG_RUNTIME_DIR, but processes started by editors, cron and services have none, so
// each looks in the other's directory too. A directory that the user chose is used alone.
std::vector<std::string> runtime_dirs() {
    const auto chosen = variable_called("XDG_RUNTIME_DIR");
    std::vector<std::string> places{own_runtime_path()};
    if (!chosen) places.push_back(login_runtime_path() + "/starling");
    if (chosen == login_runtime_path()) places.push_back(temporary_runtime_path());
    std::erase_if(places, [](const std::string& each) { return !is_private_dir(each); });
    return places;
}

// ---- running nodes

struct FoundNode {
    std::string name;
    std::string id;  // eight digits for an older version; may be empty for a node of dev
    std::string socket;
    bool is_dev = false;
    std::filesystem::path file{};  // that announces it
    long pid = 0;
};

using FoundNodes = std::vector<FoundNode>;

bool is_live_process(long pid) {
    return pid > 0 && (::kill(static_cast<pid_t>(pid), 0) == 0 || errno == EPERM);
}

Value announcement_in(const std::string& path) {
    const auto text = read_text_file(path);
    return text ? Value::from_json(*text).value_or(Value()) : Value();
}

template <class T = std::string>
T announced(const Value& document, std::string_view key) {
    const T* found = document[key].as<T>();
    return found == nullptr ? T() : *found;
}

// The nodes that left a node-* file with this extension, whether or not they still run. Older
// versions leave only their socket, node-ID.sock.
FoundNodes nodes_in(const std::string& directory, std::string_view extension) {
    FoundNodes found;
    std::error_code ignored;
    for (const auto& entry : std::filesystem::directory_iterator(directory, ignored)) {
        const std::string stem = entry.path().stem();
        if (!stem.starts_with("node-") || entry.path().extension() != extension) continue;
        if (extension == ".sock") {
            found.push_back({"", stem.substr(stem.find('-') + 1), entry.path()});
            continue;
        }
        const Value told = announcement_in(entry.path());
        found.push_back({announced(told, "name"), announced(told, "id"), announced(told, "socket"),
                         false, entry.path(), announced<std::int64_t>(told, "pid")});
    }
    return found;
}

void add_if_running(FoundNodes& nodes, FoundNode node) {
    const auto known = std::ranges::find(nodes, node.socket, &FoundNode::socket);
    if (known == nodes.end()) {
        if (io::dial_node(node.socket)) nodes.push_back(std::move(node));
    } else if (known->id.empty()) {
        known->id = std::move(node.id);
    }
}

// The nodes of `starling dev` come first, in their order.
FoundNodes running_nodes() {
    FoundNodes nodes;
    const auto dev = running_dev();
    for (const DevNode& node : dev ? dev->nodes : std::vector<DevNode>{}) {
        nodes.push_back({node.name, "", node.socket, true});
    }
    const auto places = runtime_dirs();
    for (const std::string& place : places) {
        for (FoundNode& node : nodes_in(place, ".json")) {
            // The nodes of `starling dev` announce themselves before their mesh is ready.
            const bool is_of_dev = node.name.starts_with("dev-") &&
                                   node.socket == fmt::format("{}/{}.sock", place, node.name);
            if (dev || !is_of_dev) add_if_running(nodes, std::move(node));
        }
    }
    for (const std::string& place : places) {
        for (FoundNode& node : nodes_in(place, ".sock")) add_if_running(nodes, std::move(node));
    }
    return nodes;
}

// ---- selecting one

bool is_plain_word(std::string_view word) {
    constexpr std::string_view plain =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./,:=@%+";
    return !word.empty() && word.find_first_not_of(plain) == std::string_view::npos;
}

std::string labels_of_nodes(const FoundNodes& nodes) {
    std::string text;
    for (const FoundNode& node : nodes) {
        const std::string id = node.id.substr(0, 8);
        if (!text.empty()) text += ", ";
        text += node.name.empty() ? id : printable(node.name);
        if (!node.name.empty() && !id.empty()) text += " (" + id + ")";
    }
    return text;
}

Error ambiguous_node(const std::string& what, const FoundNodes& nodes, const std::string& option) {
    const FoundNode& first = nodes.front();
    const bool has_own_name =
        is_plain_word(first.name) && std::ranges::count(nodes, first.name, &FoundNode::name) == 1;
    const std::string word = has_own_name       ? first.name
                             : first.id.empty() ? "unix:" + first.socket
                                                : first.id.substr(0, 8);
    const std::string by_option =
        option == "STARLING_NODE" ? "" : fmt::format("{} {}, or ", option, word);
    return {ErrorCode::invalid, "several_nodes",
            fmt::format("{} nodes {}: {}", nodes.size(), what, labels_of_nodes(nodes)),
            fmt::format("select one with {}STARLING_NODE={}", by_option, word), Changed::no};
}

Result<std::string> socket_of_named(const std::string& wanted, const std::string& option) {
    const bool is_number = wanted.find_first_not_of("0123456789") == std::string::npos;
    const std::string name = is_number ? "dev-" + wanted : wanted;
    const FoundNodes nodes = running_nodes();
    FoundNodes found;
    std::ranges::copy_if(nodes, std::back_inserter(found),
                         [&](const FoundNode& each) { return each.name == name; });
    if (!found.empty() && found.front().is_dev) return found.front().socket;
    if (found.empty()) {
        std::ranges::copy_if(nodes, std::back_inserter(found),
                             [&](const FoundNode& each) { return each.id.starts_with(wanted); });
    }
    if (found.size() == 1) return found.front().socket;
    const std::string shown = printable(wanted);
    if (!found.empty()) return tl::unexpected(ambiguous_node("match " + shown, found, option));
    const bool means_dev = name.starts_with("dev-");
    if (nodes.empty() || (means_dev && !nodes.front().is_dev)) {
        return failure(ErrorCode::failed, "dev_not_running",
                       fmt::format("{} {} selects a node{}, but none is running on this machine",
                                   option, shown, means_dev ? " of starling dev" : ""),
                       "run starling dev or starling node, or give the socket as unix:PATH");
    }
    return failure(ErrorCode::not_found, "node_not_found",
                   fmt::format("no node on this machine is called {}; there are {}", shown,
                               labels_of_nodes(nodes)),
                   option + " takes one of these; a client cannot use a node on another machine");
}

}  // namespace

Result<std::string> runtime_dir() {
    auto directory = made_private_dir(own_runtime_path());
    // The system removes the directory of a login when its last session ends.
    if (directory || variable_called("XDG_RUNTIME_DIR") != login_runtime_path()) return directory;
    return made_private_dir(temporary_runtime_path());
}

std::optional<DevMesh> running_dev() {
    for (const std::string& directory : runtime_dirs()) {
        const Value told = announcement_in(directory + "/dev.json");
        DevMesh mesh{announced<std::int64_t>(told, "pid"),
                     announced(told, "directory"),
                     announced(told, "control"),
                     {}};
        for (const Value& node : announced<Value::List>(told, "nodes")) {
            mesh.nodes.push_back(
                {announced(node, "name"), announced(node, "socket"), announced(node, "address")});
        }
        // The socket tells the supervisor from a process that reused its id.
        if (is_live_process(mesh.pid) && io::dial_node(mesh.control)) return mesh;
    }
    return std::nullopt;
}

void forget_killed_nodes() {
    std::error_code ignored;
    for (const std::string& place : runtime_dirs()) {
        for (const FoundNode& node : nodes_in(place, ".json")) {
            if (is_live_process(node.pid) || io::dial_node(node.socket)) continue;
            std::filesystem::remove(node.file, ignored);
        }
    }
}

Result<std::string> find_node(const std::string& wanted, const std::string& option) {
    if (wanted.starts_with("unix:")) return wanted.substr(5);
    if (wanted.find('/') != std::string::npos) return wanted;
    if (wanted.find(':') != std::string::npos) {
        return failure(ErrorCode::invalid, "address_unsupported",
                       fmt::format("{} {}: clients connect to a node through its Unix socket",
                                   option, printable(wanted)),
                       option + " unix:PATH, with the path that starling node printed");
    }
    if (!wanted.empty()) return socket_of_named(wanted, option);
    const FoundNodes nodes = running_nodes();
    if (nodes.empty()) {
        return failure(ErrorCode::failed, "no_node",
                       "none of your nodes is running on this machine",
                       "start a mesh with starling dev, or one node with starling node");
    }
    if (nodes.size() == 1 || nodes.front().is_dev) return nodes.front().socket;
    return tl::unexpected(ambiguous_node("are running on this machine", nodes, option));
}

}  // namespace starling::detail
