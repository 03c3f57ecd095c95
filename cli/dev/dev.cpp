#include "cli/commands.hpp"
#include "cli/console/gateway.hpp"
#include "cli/dev/reset.hpp"
#include "cli/dev/selection.hpp"
#include "cli/dev/supervisor.hpp"
#include "cli/local_nodes.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/console/page.hpp"
#include "server/documents/fields.hpp"
#include "server/http/client.hpp"

#include <fmt/format.h>

#include <csignal>
#include <filesystem>
#include <thread>

namespace starling::cli {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

constexpr std::uint64_t nodes_max = 64;
constexpr auto ready_within = std::chrono::seconds(15);

Error already_running(const DevMesh& mesh) {
    return Error{ErrorCode::failed, "dev_running",
                 fmt::format("a dev mesh of {} nodes is already running (process {}, data in {})",
                             mesh.nodes.size(), mesh.pid, mesh.directory),
                 fmt::format("stop it with starling dev stop{}, or start another one with --name",
                             dev_name_flag(mesh.name)),
                 Changed::no};
}

Value::Map dev_document(const DevMesh& mesh, milliseconds took) {
    Value::List items;
    for (const DevNode& node : mesh.nodes) {
        items.emplace_back(
            Value::Map{{"name", node.name}, {"address", node.address}, {"socket", node.socket}});
    }
    return {{"items", std::move(items)},   {"name", mesh.name},
            {"directory", mesh.directory}, {"pid", std::int64_t{mesh.pid}},
            {"control", mesh.control},     {"ready_ms", std::int64_t{took.count()}}};
}

std::string summary_text(const DevMesh& mesh, milliseconds took) {
    const std::string first = mesh.name == detail::default_dev_name
                                  ? "starling members"
                                  : fmt::format("export STARLING_DEV={}", mesh.name);
    return fmt::format(
        "mesh \"{}\" up: {} nodes in {}.{:02} s    data {}\n"
        "next: {} · starling status --node dev-1 · starling members --watch "
        "· Ctrl-C stops all\n",
        mesh.name, mesh.nodes.size(), took.count() / 1000, took.count() % 1000 / 10, mesh.directory,
        first);
}

// The path is absolute, because commands in other directories read it.
Result<std::string> dev_data_directory(const Invocation& call, const std::string& name,
                                       std::uint64_t count) {
    if (call.has("dir")) {
        std::error_code cause;
        const std::string path = std::filesystem::absolute(call.text("dir"), cause);
        if (!cause) return path;
        return tl::unexpected(system_error("--dir", call.text("dir"), cause.value()));
    }
    if (name == detail::default_dev_name) return state_dir(fmt::format("dev-{}", count));
    return state_dir(fmt::format("dev-{}-{}", name, count));
}

std::vector<std::string> dev_sockets() {
    std::vector<std::string> sockets;
    const DevMesh mesh = running_dev().value_or(DevMesh{});
    sockets.reserve(mesh.nodes.size());
    for (const DevNode& node : mesh.nodes) sockets.push_back(node.socket);
    return sockets;
}

// Null if there is to be no console, or if it cannot open: the mesh is useful without it.
std::unique_ptr<ConsoleGateway> dev_console(const Invocation& call, const std::string& viewer,
                                            Terminal& terminal) {
    if (call.has("no-console") || console_missing()) return nullptr;
    auto gateway = ConsoleGateway::open({.agent = viewer, .nodes = dev_sockets});
    if (gateway) return std::move(*gateway);
    terminal.note(fmt::format("the console is not available: {}; try starling console --port N",
                              gateway.error().message));
    return nullptr;
}

void announce_dev(const DevMesh& mesh, milliseconds took, const std::string& link,
                  Terminal& terminal) {
    Value::Map document = dev_document(mesh, took);
    document["console"] = text_or_null(link);
    terminal.result(std::move(document), [&] {
        return summary_text(mesh, took) + (link.empty() ? "" : "console: " + link + "\n");
    });
}

Result<Exit> dev(const Invocation& call, Terminal& terminal) {
    const auto began = Clock::now();
    const auto count = call.number("nodes", 1, nodes_max);
    if (!count) return tl::unexpected(count.error());
    const auto viewer = console_viewer_name(call);
    if (!viewer) return tl::unexpected(viewer.error());
    const auto name = select_dev(call);
    if (!name) return tl::unexpected(name.error());
    if (const auto mesh = running_dev()) return tl::unexpected(already_running(*mesh));
    const auto signals = Signals::block({SIGINT, SIGTERM, SIGHUP, SIGCHLD});
    if (!signals) return tl::unexpected(signals.error());
    const auto sockets = runtime_dir();
    if (!sockets) return tl::unexpected(sockets.error());
    const auto directory = dev_data_directory(call, *name, *count);
    if (!directory) return tl::unexpected(directory.error());
    const auto name_lock = lock_dev_directory(*sockets);
    if (!name_lock) return tl::unexpected(name_lock.error());
    const auto data_lock = lock_dev_directory(*directory);
    if (!data_lock) return tl::unexpected(data_lock.error());
    const auto reset = call.has("reset") ? reset_dev(*directory) : Result<void>();
    if (!reset) return tl::unexpected(reset.error());
    auto files = prepare_dev(*directory, *count);
    if (!files) return tl::unexpected(files.error());
    Supervisor supervisor(*name, std::move(*files), *sockets, terminal);
    const auto started = supervisor.start(ready_within);
    if (!started) return tl::unexpected(started.error());
    std::unique_ptr<ConsoleGateway> console;
    return supervisor.run(*signals, [&](const DevMesh& mesh) {
        const auto took = std::chrono::duration_cast<milliseconds>(Clock::now() - began);
        console = dev_console(call, *viewer, terminal);
        announce_dev(mesh, took, console ? console->link() : "", terminal);
    });
}

Result<HttpClient> control_of(const Invocation& call) {
    const auto mesh = selected_running_dev(call);
    if (!mesh) return tl::unexpected(mesh.error());
    return HttpClient(mesh->control, call.timeout);
}

Value::Map dev_list_item(const DevMesh& mesh) {
    return {{"name", mesh.name},
            {"nodes", static_cast<std::int64_t>(mesh.nodes.size())},
            {"pid", std::int64_t{mesh.pid}},
            {"directory", mesh.directory}};
}

Result<Exit> dev_stop(const Invocation& call, Terminal& terminal) {
    const auto deadline = Clock::now() + call.timeout;
    const auto mesh = selected_running_dev(call);
    if (!mesh) return tl::unexpected(mesh.error());
    // The supervisor removes this file when its nodes have exited.
    const std::string pointer = std::filesystem::path(mesh->control).replace_filename("dev.json");
    const auto mark = mark_of(pointer);
    const auto answer = HttpClient(mesh->control, call.timeout).post("/v1/dev/stop", Value::Map{});
    if (!answer) return tl::unexpected(answer.error());
    while (mark && mark_of(pointer) == mark) {
        if (Clock::now() >= deadline) {
            return tl::unexpected(
                Error{ErrorCode::unknown, "timed_out",
                      fmt::format("the dev mesh (process {}) is still stopping", mesh->pid),
                      "wait for that process to exit, or raise --timeout", Changed::unknown});
        }
        std::this_thread::sleep_for(milliseconds(2));
    }
    terminal.result(dev_list_item(*mesh), [&] {
        return fmt::format("mesh \"{}\" stopped; its data remains in {}", mesh->name,
                           mesh->directory);
    });
    return Exit::ok;
}

Result<Exit> dev_list(const Invocation& /*call*/, Terminal& terminal) {
    Value::List items;
    std::vector<std::vector<std::string>> rows{{"NAME", "NODES", "PROCESS", "DATA"}};
    for (const DevMesh& mesh : detail::running_devs()) {
        items.emplace_back(dev_list_item(mesh));
        rows.push_back({mesh.name, std::to_string(mesh.nodes.size()), std::to_string(mesh.pid),
                        mesh.directory});
    }
    terminal.result({{"items", std::move(items)}}, [&] { return table_text(rows); });
    return Exit::ok;
}

std::string nodes_text(const Value::List& nodes) {
    std::vector<std::vector<std::string>> rows{{"NODE", "PROCESS", "ADDR", "RESTARTS", "SOCKET"}};
    for (const Value& node : nodes) {
        const auto pid = number_at(node, "pid");
        rows.push_back({text_at(node, "name"), pid == 0 ? "ended" : std::to_string(pid),
                        text_at(node, "address"), std::to_string(number_at(node, "restarts")),
                        text_at(node, "socket")});
    }
    return table_text(rows);
}

Result<Exit> dev_nodes(const Invocation& call, Terminal& terminal) {
    const auto control = control_of(call);
    if (!control) return tl::unexpected(control.error());
    const auto answer = control->get("/v1/dev/nodes");
    if (!answer) return tl::unexpected(answer.error());
    const auto& items = list_at(*answer, "items");
    terminal.result(
        {{"items", items}, {"pid", at(*answer, "pid")}, {"directory", at(*answer, "directory")}},
        [&] { return nodes_text(items); });
    return Exit::ok;
}

Result<Exit> dev_restart(const Invocation& call, Terminal& terminal) {
    const auto control = control_of(call);
    if (!control) return tl::unexpected(control.error());
    const auto after = parse_duration(call.text("after"));
    if (!after) {
        return failure(ErrorCode::invalid, "bad_option",
                       "--after must be a duration such as 0s or 1s", "starling help dev restart");
    }
    const std::string& word = call.words.front();
    const std::string named = word.starts_with('@') ? "1" : word.substr(0, word.rfind('@'));
    const std::string name = parse_number(named) ? "dev-" + named : named;
    const auto answer = control->post("/v1/dev/restart/" + percent_encoded(name),
                                      Value::Map{{"after_ms", std::int64_t{after->count()}}});
    if (!answer) return tl::unexpected(answer.error());
    terminal.result({{"name", name}, {"after_ms", std::int64_t{after->count()}}}, [&] {
        return fmt::format("{} killed; it restarts after {} ms", name, after->count());
    });
    return Exit::ok;
}

const std::vector<Command> dev_table{
    {.name = "dev",
     .group = "run",
     .summary = "run a local development mesh until it is stopped",
     .options = {{"nodes", "N", "number of nodes", "3", 'n'},
                 {"dir", "DIR",
                  "persistent data directory (default STATE/starling/dev-N, or dev-NAME-N)"},
                 dev_name_option,
                 {"as", "NAME", "the name under which you act in the console (default: $USER)"},
                 {"no-console", "", "open no port for the web console"},
                 {.name = "reset",
                  .value = "",
                  .help = "delete the data of this dev mesh first; other files are kept",
                  .only_flag = true}},
     .examples = {"starling dev", "starling dev -n 5 --dir /tmp/mesh",
                  "starling dev --name shop --reset"},
     .notes = "Other commands find a running dev mesh automatically. Select a node with --node "
              "dev-2 or --node 2. Meshes with different names run side by side: select one with "
              "STARLING_DEV=shop, or one of its nodes with --node 2@shop. The link to the console "
              "works once; starling console prints another.",
     .run = dev},
    {.name = "dev stop",
     .group = "run",
     .summary = "stop a dev mesh and keep its data",
     .options = {dev_name_option},
     .examples = {"starling dev stop", "starling dev stop --name shop"},
     .notes = "It returns when all nodes of the mesh have exited.",
     .run = dev_stop},
    {.name = "dev ls",
     .group = "run",
     .summary = "list your running dev meshes",
     .examples = {"starling dev ls"},
     .run = dev_list},
    {.name = "dev nodes",
     .group = "run",
     .summary = "list the processes of the running dev mesh",
     .options = {dev_name_option},
     .examples = {"starling dev nodes --json | jq -r '.items[].pid'"},
     .run = dev_nodes},
    {.name = "dev restart",
     .group = "run",
     .summary = "kill -9 a node of the dev mesh and restart it",
     .usage = "NODE",
     .options = {{"after", "TIME", "how long the node stays offline", "0s"}, dev_name_option},
     .examples = {"starling dev restart dev-2 --after 1s", "starling dev restart 2@shop"},
     .run = dev_restart},
};

}  // namespace

std::span<const Command> dev_commands() {
    return dev_table;
}

}  // namespace starling::cli
