#include "cli/commands.hpp"
#include "cli/dev/supervisor.hpp"
#include "cli/local_nodes.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/http/client.hpp"

#include <fmt/format.h>

#include <csignal>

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
                 "starling members", Changed::no};
}

Value::Map dev_document(const DevMesh& mesh, milliseconds took) {
    Value::List items;
    for (const DevNode& node : mesh.nodes) {
        items.emplace_back(
            Value::Map{{"name", node.name}, {"address", node.address}, {"socket", node.socket}});
    }
    return {{"items", std::move(items)},
            {"directory", mesh.directory},
            {"pid", std::int64_t{mesh.pid}},
            {"control", mesh.control},
            {"ready_ms", std::int64_t{took.count()}}};
}

std::string summary_text(const DevMesh& mesh, milliseconds took) {
    return fmt::format(
        "mesh \"dev\" up: {} nodes in {}.{:02} s    data {}\n"
        "next: starling members · starling status --node dev-1 · starling members --watch "
        "· Ctrl-C stops all\n",
        mesh.nodes.size(), took.count() / 1000, took.count() % 1000 / 10, mesh.directory);
}

Result<Exit> dev(const Invocation& call, Terminal& terminal) {
    const auto began = Clock::now();
    const auto count = call.number("nodes", 1, nodes_max);
    if (!count) return tl::unexpected(count.error());
    if (const auto mesh = running_dev()) return tl::unexpected(already_running(*mesh));
    const auto signals = Signals::block({SIGINT, SIGTERM, SIGHUP, SIGCHLD});
    if (!signals) return tl::unexpected(signals.error());
    const auto sockets = runtime_dir();
    if (!sockets) return tl::unexpected(sockets.error());
    const auto directory =
        call.has("dir") ? call.text("dir") : state_dir(fmt::format("dev-{}", *count));
    if (!directory) return tl::unexpected(directory.error());
    auto files = prepare_dev(*directory, *count);
    if (!files) return tl::unexpected(files.error());
    Supervisor supervisor(std::move(*files), *sockets, terminal);
    const auto started = supervisor.start(ready_within);
    if (!started) return tl::unexpected(started.error());
    return supervisor.run(*signals, [&](const DevMesh& mesh) {
        const auto took = std::chrono::duration_cast<milliseconds>(Clock::now() - began);
        terminal.result(dev_document(mesh, took), [&] { return summary_text(mesh, took); });
    });
}

Result<HttpClient> control_of(const Invocation& call) {
    const auto mesh = running_dev();
    if (mesh) return HttpClient(mesh->control, call.timeout);
    return failure(ErrorCode::failed, "dev_not_running", "no dev mesh is running", "starling dev");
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
    const std::string& named = call.words.front();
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
     .summary = "run a local development mesh until Ctrl-C",
     .options = {{"nodes", "N", "number of nodes", "3", 'n'},
                 {"dir", "DIR", "persistent data directory (default STATE/starling/dev-N)"}},
     .examples = {"starling dev", "starling dev -n 5 --dir /tmp/mesh"},
     .notes = "Other commands find a running dev mesh automatically. Select a node with --node "
              "dev-2 or --node 2.",
     .run = dev},
    {.name = "dev nodes",
     .group = "run",
     .summary = "list the processes of the running dev mesh",
     .examples = {"starling dev nodes --json | jq -r '.items[].pid'"},
     .run = dev_nodes},
    {.name = "dev restart",
     .group = "run",
     .summary = "kill -9 a node of the dev mesh and restart it",
     .usage = "NODE",
     .options = {{"after", "TIME", "how long the node stays offline", "0s"}},
     .examples = {"starling dev restart dev-2 --after 1s"},
     .run = dev_restart},
};

}  // namespace

std::span<const Command> dev_commands() {
    return dev_table;
}

}  // namespace starling::cli
