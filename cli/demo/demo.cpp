// `starling demo`: starts a dev mesh, runs the story's agents on it, and narrates.
#include "cli/commands.hpp"
#include "cli/demo/mesh_process.hpp"
#include "cli/demo/stage.hpp"
#include "cli/dev/selection.hpp"
#include "cli/signals.hpp"
#include "cli/terminal.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/console/page.hpp"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <memory>
#include <mutex>

namespace starling::cli {
namespace demo {
namespace {

using namespace std::chrono_literals;

struct DemoTimes {
    std::chrono::milliseconds pace{};
    std::chrono::milliseconds kill_every{};  // zero: never
};

Result<DemoTimes> demo_times(const Invocation& call) {
    const auto pace = parse_duration(call.text("order-every"));
    if (!pace || *pace < 200ms || *pace > 1min) {
        return failure(ErrorCode::invalid, "bad_option",
                       fmt::format("--order-every {}: expected a duration from 200ms to 1m",
                                   printable(call.text("order-every"))),
                       "starling help demo");
    }
    const auto kills = parse_duration(call.text("kill-every"));
    if (!kills || (*kills != 0s && *kills < 5s) || *kills > 24h) {
        return failure(ErrorCode::invalid, "bad_option",
                       fmt::format("--kill-every {}: expected 0s, or a duration from 5s to 24h",
                                   printable(call.text("kill-every"))),
                       "starling help demo");
    }
    return DemoTimes{*pace, *kills};
}

std::string demo_welcome(const DevMesh& mesh, const std::string& console) {
    std::string text = fmt::format(
        "A shop runs on {} nodes. Inventory, pricing, fulfilment and support agents handle\n"
        "its orders, and three carriers bid for each shipment.\n\n",
        mesh.nodes.size());
    if (!console.empty()) text += fmt::format("Open the console: {}\n\n", console);
    if (const auto missing = console_missing()) {
        text += fmt::format("Note: {}.\nTo get it, {}.\n\n", missing->message, missing->hint);
    }
    text += "Try these in another terminal:\n";
    if (mesh.name != detail::default_dev_name) {
        text += fmt::format("  export STARLING_DEV={}\n", mesh.name);
    }
    return text + fmt::format(
                      "  starling why shipment/o-{0}      the story of one order\n"
                      "  starling task bids ship-o-{0}    which carrier won it, and why\n"
                      "  starling inbox                    answer the agents' questions\n"
                      "  starling limit ls                 the budgets that they share\n"
                      "  starling map                      which agents affect which\n\n"
                      "Ctrl-C stops the demo and deletes its data.\n\n",
                      first_order);
}

bool is_demo_interrupted(const Signals& signals) {
    pollfd input{signals.fd(), POLLIN, 0};
    ::poll(&input, 1, 250);
    return signals.take().has_value();
}

void play_story(MeshProcess& process, const DevMesh& mesh, const DemoTimes& times,
                const Signals& signals, Terminal& terminal) {
    const auto began = std::chrono::steady_clock::now();
    const auto elapsed = [began] { return std::chrono::steady_clock::now() - began; };
    std::mutex printing;
    Stage stage(mesh, times.pace, [&](const std::string& line) {
        const std::int64_t seconds = elapsed() / 1s;
        const std::lock_guard lock(printing);
        terminal.note(fmt::format("{:3}:{:02}  {}", seconds / 60, seconds % 60, harmless(line)));
    });
    std::chrono::nanoseconds next_kill = times.kill_every;
    while (!is_demo_interrupted(signals) && process.is_running()) {
        process.trim_logs();
        if (times.kill_every == 0s || elapsed() < next_kill) continue;
        next_kill = elapsed() + times.kill_every;
        stage.kill_node(std::min<std::chrono::milliseconds>(times.kill_every / 3, 10s));
    }
}

// Unless the user chose the name, a demo beside another dev mesh takes demo-2, demo-3 and so on.
Result<DevMesh> start_demo_mesh(const Invocation& call, std::unique_ptr<MeshProcess>& process) {
    constexpr int last_number = 9;
    const bool is_named = call.has("name") || environment_value("STARLING_DEV").has_value();
    for (int number = 2;; ++number) {
        const auto name = select_dev(call);
        if (!name) return tl::unexpected(name.error());
        process = std::make_unique<MeshProcess>();
        auto mesh = process->start(*name, stage_nodes);
        if (mesh || is_named || mesh.error().name != "dev_running" || number > last_number) {
            return mesh;
        }
        const std::string next = fmt::format("demo-{}", number);
        ::setenv("STARLING_DEV", next.c_str(), 1);  // NOLINT(concurrency-mt-unsafe): one thread
    }
}

Result<Exit> run_demo(const Invocation& call, Terminal& terminal) {
    const auto times = demo_times(call);
    if (!times) return tl::unexpected(times.error());
    const auto signals = Signals::block({SIGINT, SIGTERM});
    if (!signals) return tl::unexpected(signals.error());
    std::unique_ptr<MeshProcess> process;
    const auto mesh = start_demo_mesh(call, process);
    if (!mesh) return tl::unexpected(mesh.error());
    const auto prepared = prepare_story(*mesh, times->pace);
    if (!prepared) return tl::unexpected(prepared.error());
    Value::Map document{{"name", mesh->name}, {"directory", mesh->directory}};
    if (!process->console().empty()) document["console"] = process->console();
    terminal.item(std::move(document), [&] { return demo_welcome(*mesh, process->console()); });
    play_story(*process, *mesh, *times, *signals, terminal);
    return Exit::ok;
}

const std::vector<Command> demo_table{
    {.name = "demo",
     .group = "run",
     .summary = "run an example shop with its agents and the console",
     .options = {{"order-every", "TIME", "the time between two orders", "2s"},
                 {"kill-every", "TIME", "how often a node is killed; 0s: never", "1m"},
                 dev_name_option},
     .examples = {"starling demo", "starling demo --name shop --kill-every 0s"},
     .notes = "It starts a dev mesh of five nodes, on which agents bid, share budgets, conflict, "
              "vote and ask you questions. The records of an order are kept for 15 minutes. To "
              "provoke a conflict, the demo sometimes slows all links for a second, which ends "
              "any dev cut. If the default dev mesh is already running, the demo takes the name "
              "demo-2, demo-3 and so on. Ctrl-C stops it and deletes its data.",
     .run = run_demo},
};

}  // namespace
}  // namespace demo

std::span<const Command> demo_commands() {
    return demo::demo_table;
}

}  // namespace starling::cli
