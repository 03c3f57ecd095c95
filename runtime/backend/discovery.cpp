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
#include <set>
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

constexpr std::string_view dev_folder_prefix = "mesh-";

std::string dev_subdirectory(std::string_view dev_name) {
    return dev_name == default_dev_name ? "" : fmt::format("/{}{}", dev_folder_prefix, dev_name);
}

// A login has an XDG_RUNTIME_DIR, but processes started by editors, cron and services have none, so
// each looks in the other's directory too. A directory that the user chose is used alone.
std::vector<std::string> runtime_dirs(std::string_view dev_name) {
    const auto chosen = variable_called("XDG_RUNTIME_DIR");
    std::vector<std::string> places{own_runtime_path()};
    if (!chosen) places.push_back(login_runtime_path() + "/starling");
    if (chosen == login_runtime_path()) places.push_back(temporary_runtime_path());
    const auto is_unusable = [](const std::string& each) { return !is_private_dir(each); };
    std::erase_if(places, is_unusable);
    for (std::string& place : places) place += dev_subdirectory(dev_name);
    std::erase_if(places, is_unusable);
    return places;
}

// ---- running nodes

struct FoundNode {
    std::string name;
    std::string id;  // may be empty for a node of dev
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

// The nodes that left an announcement, whether or not they still run.
FoundNodes nodes_in(const std::string& directory) {
    FoundNodes found;
    std::error_code ignored;
    for (const auto& entry : std::filesystem::directory_iterator(directory, ignored)) {
        const std::string stem = entry.path().stem();
        if (!stem.starts_with("node-") || entry.path().extension() != ".json") continue;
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

std::optional<DevMesh> running_dev_called(const std::string& name) {
    for (const std::string& directory : runtime_dirs(name)) {
        const Value told = announcement_in(directory + "/dev.json");
        DevMesh mesh{announced<std::int64_t>(told, "pid"),
                     announced(told, "directory"),
                     announced(told, "control"),
                     {},
                     name};
        for (const Value& node : announced<Value::List>(told, "nodes")) {
            mesh.nodes.push_back(
                {announced(node, "name"), announced(node, "socket"), announced(node, "address")});
        }
        // The socket tells the supervisor from a process that reused its id.
        if (is_live_process(mesh.pid) && io::dial_node(mesh.control)) return mesh;
    }
    return std::nullopt;
}

// The end of a hint for a user whose selected mesh is not running.
std::string other_devs_hint() {
    std::string names;
    for (const DevMesh& mesh : running_devs()) names += (names.empty() ? "" : ", ") + mesh.name;
    return names.empty() ? "" : "; or set STARLING_DEV to a running dev mesh: " + printable(names);
}

// The nodes of `starling dev` come first, in their order.
FoundNodes running_nodes(const std::string& dev_name) {
    FoundNodes nodes;
    const auto dev = running_dev_called(dev_name);
    for (const DevNode& node : dev ? dev->nodes : std::vector<DevNode>{}) {
        nodes.push_back({node.name, "", node.socket, true});
    }
    for (const std::string& place : runtime_dirs(dev_name)) {
        for (FoundNode& node : nodes_in(place)) {
            // The nodes of `starling dev` announce themselves before their mesh is ready.
            const bool is_of_dev = node.name.starts_with("dev-") &&
                                   node.socket == fmt::format("{}/{}.sock", place, node.name);
            if (dev || !is_of_dev) add_if_running(nodes, std::move(node));
        }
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

Result<std::string> socket_of_named(const std::string& wanted, const FoundNodes& nodes,
                                    const std::string& option) {
    const bool is_number = wanted.find_first_not_of("0123456789") == std::string::npos;
    const std::string name = is_number ? "dev-" + wanted : wanted;
    FoundNodes found;
    std::ranges::copy_if(nodes, std::back_inserter(found),
                         [&](const FoundNode& each) { return each.name == name; });
    if (!found.empty() && found.front().is_dev) return found.front().socket;
    // One or two digits are a node number even if an id starts with them.
    const bool may_be_id = !is_number || wanted.size() > 2;
    if (found.empty() && may_be_id) {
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
                       "run starling dev or starling node, or give the socket as unix:PATH" +
                           other_devs_hint());
    }
    return failure(ErrorCode::not_found, "node_not_found",
                   fmt::format("no node on this machine is called {}; there are {}", shown,
                               labels_of_nodes(nodes)),
                   option + " takes one of these; a client cannot use a node on another machine");
}

// The node of the system service. Its directory exists only while the service runs, and only root
// can create it. A runtime directory that the user chose is used alone.
std::optional<Result<std::string>> socket_of_service() {
    const std::string directory = "/run/starling";
    const auto chosen = variable_called("XDG_RUNTIME_DIR");
    if (chosen && *chosen != login_runtime_path()) return std::nullopt;
    if (::access(directory.c_str(), X_OK) == 0) return directory + "/node.sock";
    if (errno != EACCES) return std::nullopt;
    return failure(ErrorCode::failed, "no_node",
                   "the starling service is running, but you may not open " + directory,
                   "run sudo adduser $USER starling, and log in again");
}

// NODE@NAME, or @NAME for the first node.
Result<std::string> socket_in_named_dev(const std::string& wanted, const std::string& option) {
    const std::size_t at = wanted.rfind('@');
    const std::string name = wanted.substr(at + 1);
    if (auto valid = check_dev_name(name, option); !valid) return tl::unexpected(valid.error());
    if (!running_dev_called(name)) return tl::unexpected(dev_not_running(name));
    return socket_of_named(at == 0 ? "1" : wanted.substr(0, at), running_nodes(name), option);
}

}  // namespace

Result<void> check_dev_name(const std::string& name, const std::string& option) {
    constexpr std::size_t longest = 32;
    constexpr std::string_view allowed =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
    const bool is_plain = name.find_first_not_of(allowed) == std::string::npos;
    if (is_plain && !name.empty() && name.size() <= longest) return {};
    return failure(
        ErrorCode::invalid, "bad_option",
        fmt::format("{}: \"{}\" is not a valid name for a dev mesh", option, printable(name)),
        "use 1 to 32 letters, digits, - or _");
}

Result<std::string> selected_dev_name() {
    const std::string name =
        variable_called("STARLING_DEV").value_or(std::string(default_dev_name));
    const auto valid = check_dev_name(name, "STARLING_DEV");
    if (!valid) return tl::unexpected(valid.error());
    return name;
}

Result<std::string> runtime_dir() {
    auto name = selected_dev_name();
    if (!name) return name;
    auto directory = made_private_dir(own_runtime_path());
    // The system removes the directory of a login when its last session ends.
    if (!directory && variable_called("XDG_RUNTIME_DIR") == login_runtime_path()) {
        directory = made_private_dir(temporary_runtime_path());
    }
    if (!directory || *name == default_dev_name) return directory;
    return made_private_dir(*directory + dev_subdirectory(*name));
}

std::optional<DevMesh> running_dev() {
    const auto name = selected_dev_name();
    return name ? running_dev_called(*name) : std::nullopt;
}

std::vector<DevMesh> running_devs() {
    std::set<std::string> names{std::string(default_dev_name)};
    std::error_code ignored;
    for (const std::string& place : runtime_dirs(default_dev_name)) {
        for (const auto& entry : std::filesystem::directory_iterator(place, ignored)) {
            const std::string folder = entry.path().filename();
            if (!folder.starts_with(dev_folder_prefix)) continue;
            names.insert(folder.substr(dev_folder_prefix.size()));
        }
    }
    std::vector<DevMesh> meshes;
    for (const std::string& name : names) {
        if (auto mesh = running_dev_called(name)) meshes.push_back(std::move(*mesh));
    }
    return meshes;
}

Error dev_not_running(const std::string& name) {
    const bool is_default = name == default_dev_name;
    const std::string start = is_default ? "starling dev" : "starling dev --name " + name;
    const std::string others = other_devs_hint();
    return {ErrorCode::failed, "dev_not_running",
            is_default && others.empty() ? "no dev mesh is running"
                                         : fmt::format("no dev mesh called {} is running", name),
            start + others, Changed::no};
}

void forget_killed_nodes() {
    const auto name = selected_dev_name();
    if (!name) return;
    std::error_code ignored;
    for (const std::string& place : runtime_dirs(*name)) {
        for (const FoundNode& node : nodes_in(place)) {
            if (is_live_process(node.pid) || io::dial_node(node.socket)) continue;
            std::filesystem::remove(node.file, ignored);
        }
    }
}

Result<std::string> find_node(const std::string& wanted, const std::string& option) {
    if (wanted.starts_with("unix:")) return wanted.substr(5);
    if (wanted.starts_with("starling://")) {  // not quoted, because it holds a token
        return failure(ErrorCode::invalid, "address_unsupported",
                       option + " is a connection string, but a C++ client needs a local node",
                       "run a node on this machine, or embed one with Node::open");
    }
    if (wanted.find('/') != std::string::npos) return wanted;
    if (wanted.find(':') != std::string::npos) {
        return failure(ErrorCode::invalid, "address_unsupported",
                       fmt::format("{} {}: clients connect to a node through its Unix socket",
                                   option, printable(wanted)),
                       option + " unix:PATH, with the path that starling node printed");
    }
    auto name = selected_dev_name();
    if (!name) return name;
    const FoundNodes nodes = running_nodes(*name);
    const bool is_own_name = std::ranges::count(nodes, wanted, &FoundNode::name) > 0;
    if (wanted.find('@') != std::string::npos && !is_own_name) {
        return socket_in_named_dev(wanted, option);
    }
    if (nodes.empty() && *name != default_dev_name) return tl::unexpected(dev_not_running(*name));
    if (!wanted.empty()) return socket_of_named(wanted, nodes, option);
    if (nodes.empty()) {
        if (auto service = socket_of_service()) return std::move(*service);
        return failure(
            ErrorCode::failed, "no_node", "none of your nodes is running on this machine",
            "start a mesh with starling dev, or one node with starling node" + other_devs_hint());
    }
    if (nodes.size() == 1 || nodes.front().is_dev) return nodes.front().socket;
    return tl::unexpected(ambiguous_node("are running on this machine", nodes, option));
}

}  // namespace starling::detail
