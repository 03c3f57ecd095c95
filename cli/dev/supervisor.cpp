#include "cli/dev/supervisor.hpp"

#include "cli/dev/selection.hpp"
#include "cli/local_nodes.hpp"
#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/http/client.hpp"
#include "server/local/door.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <thread>

namespace starling::cli {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t pause_max_ms = 3'600'000;

// A node that cannot start prints the error as the last line of its log.
std::string logged_cause(const std::string& log) {
    std::ifstream file(log);
    std::string last;
    for (std::string line; std::getline(file, line);) last = std::move(line);
    const auto error = json_value(last);
    if (!error || text_at(*error, "name").empty()) return {};
    return ": " + text_at(*error, "message");
}

// Returns "exit code 2" or "signal 9" once, and nothing while the node runs.
std::optional<std::string> reap_if_ended(Child& node) {
    if (!node.is_running() || !node.has_ended()) return std::nullopt;
    const ChildEnd end = node.reap();
    if (end.signal != 0) return fmt::format("signal {}", end.signal);
    return fmt::format("exit code {}", end.code);
}

}  // namespace

Supervisor::Supervisor(std::string name, DevFiles files, std::string sockets, Terminal& terminal)
    : name_(std::move(name)),
      files_(std::move(files)),
      sockets_(std::move(sockets)),
      terminal_(terminal) {
    for (const DevMember& member : files_.members) {
        members_.push_back({member, fmt::format("{}/{}.sock", sockets_, member.name),
                            fmt::format("{}/{}.log", files_.directory, member.name)});
    }
}

Supervisor::~Supervisor() {
    end_all();
    std::error_code ignored;
    for (const Member& member : members_) std::filesystem::remove(member.socket, ignored);
    forget_killed_nodes();
    std::filesystem::remove(sockets_ + "/dev.json", ignored);  // `dev stop` waits for this
    std::filesystem::remove(sockets_, ignored);                // when nobody else's socket is in it
}

Result<void> Supervisor::start(Member& member) {
    std::vector<std::string> words{"node",
                                   "--mesh",
                                   files_.mesh_file,
                                   "--dir",
                                   member.files.directory,
                                   "--bind",
                                   member.files.address,
                                   "--advertise",
                                   member.files.address,
                                   "--name",
                                   member.files.name,
                                   "--http",
                                   "unix:" + member.socket,
                                   "--trials",
                                   "--output",
                                   "jsonl"};
    auto child = start_starling(words, member.log);
    if (!child) return tl::unexpected(child.error());
    member.child = std::move(*child);
    return {};
}

Error Supervisor::not_ready(const Member& member, const std::string& why) const {
    return Error{ErrorCode::failed, "dev_failed", fmt::format("{} {}", member.files.name, why),
                 "tail " + member.log, Changed::no};
}

Result<void> Supervisor::wait_until_ready(Member& member, Clock::time_point deadline) {
    const HttpClient client(member.socket, 1s);
    while (Clock::now() < deadline) {
        const auto status = client.probe("/readyz");
        if (status && *status == 200) return {};
        if (const auto end = reap_if_ended(member.child)) {
            return tl::unexpected(
                not_ready(member, "exited with " + *end + logged_cause(member.log)));
        }
        std::this_thread::sleep_for(5ms);
    }
    return tl::unexpected(not_ready(member, "was not ready in time"));
}

Result<void> Supervisor::start(std::chrono::milliseconds timeout) {
    const auto deadline = Clock::now() + timeout;
    for (Member& member : members_) {
        const auto started = start(member);
        if (!started) return started;
    }
    for (Member& member : members_) {
        const auto ready = wait_until_ready(member, deadline);
        if (!ready) return ready;
    }
    finish_upgrade();
    return {};
}

// A node that is ready may not have met every member yet. The mesh also works at its old level, so
// a failure is only reported.
void Supervisor::finish_upgrade() {
    const HttpClient client(members_.front().socket, 3s);
    const auto deadline = Clock::now() + 3s;
    const Value::Map request{{"timeout_ms", std::int64_t{2000}}};
    auto finished = client.post("/v1/upgrade/finish", request);
    while (!finished && Clock::now() < deadline) {
        std::this_thread::sleep_for(50ms);
        finished = client.post("/v1/upgrade/finish", request);
    }
    if (finished) return;
    terminal_.note(fmt::format("the upgrade of this mesh is not finished: {}; see starling upgrade",
                               printable(finished.error().message)));
}

DevMesh Supervisor::mesh() const {
    DevMesh mesh{::getpid(), files_.directory, sockets_ + "/dev.sock", {}, name_};
    for (const Member& member : members_) {
        mesh.nodes.push_back({member.files.name, member.socket, member.files.address});
    }
    return mesh;
}

Value::Map Supervisor::document() const {
    Value::List items;
    for (const Member& member : members_) {
        items.emplace_back(Value::Map{{"name", member.files.name},
                                      {"id", member.files.id},
                                      {"pid", std::int64_t{member.child.pid()}},
                                      {"running", member.child.is_running()},
                                      {"restarts", member.restarts},
                                      {"address", member.files.address},
                                      {"socket", member.socket},
                                      {"directory", member.files.directory},
                                      {"log", member.log}});
    }
    return {{"items", std::move(items)},
            {"pid", std::int64_t{::getpid()}},
            {"directory", files_.directory}};
}

void Supervisor::restart(Member& member, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const auto after = static_cast<std::int64_t>(in.number("after_ms", 0, {0, pause_max_ms}));
    if (const auto error = in.error()) return exchange.fail(*error);
    member.pause = std::chrono::milliseconds(after);
    if (member.child.is_running())
        member.child.signal(SIGKILL);
    else
        member.start_at = Clock::now() + *std::exchange(member.pause, std::nullopt);
    exchange.reply(Value(Value::Map{{"name", member.files.name}, {"after_ms", after}}));
}

void Supervisor::restart(const HttpRequest& request, const Exchange& exchange) {
    const std::string name = path_rest(request, "/v1/dev/restart/");
    for (Member& member : members_) {
        if (member.files.name == name) return restart(member, request, exchange);
    }
    exchange.fail({ErrorCode::not_found, "node_not_found",
                   "the dev mesh has no node " + printable(name), "starling dev nodes",
                   Changed::no});
}

std::vector<Route> Supervisor::routes() {
    return {
        {"GET",
         "/healthz",
         local_route,
         "string",
         "200 while the mesh runs",
         [](const Served&, const HttpRequest&, const Exchange& to) {
             to.reply({200, "text/plain", "ok\n", {}});
         },
         {},
         Answer::text},
        {"GET", "/v1/dev/nodes", local_route, "object", "names, processes, sockets",
         [this](const Served&, const HttpRequest&, const Exchange& to) {
             to.reply(Value(document()));
         }},
        {"POST",
         "/v1/dev/restart/{node}",
         local_route,
         "object",
         "kills a node with SIGKILL and restarts it",
         [this](const Served&, const HttpRequest& request, const Exchange& to) {
             restart(request, to);
         },
         {{"after_ms", "how long the node stays offline", Field::duration}}},
        {"POST", "/v1/dev/stop", local_route, "object", "stops all nodes and this process",
         [this](const Served&, const HttpRequest&, const Exchange& to) {
             is_stopping_ = true;
             to.reply(Value(Value::Map{}));
         }},
    };
}

void Supervisor::reap() {
    for (Member& member : members_) {
        const pid_t pid = member.child.pid();
        const auto end = reap_if_ended(member.child);
        if (!end) continue;
        terminal_.note(fmt::format("{} (process {}) exited: {}", member.files.name, pid, *end));
        if (member.pause)
            member.start_at = Clock::now() + *std::exchange(member.pause, std::nullopt);
        else
            terminal_.note(fmt::format("  start it again: starling dev restart {}{}",
                                       member.files.name, dev_name_flag(name_)));  // I2
    }
}

void Supervisor::start_due() {
    for (Member& member : members_) {
        if (!member.start_at || Clock::now() < *member.start_at || member.child.is_running())
            continue;
        member.start_at.reset();
        ++member.restarts;
        const auto started = start(member);
        if (started)
            terminal_.note(
                fmt::format("{} restarted: process {}", member.files.name, member.child.pid()));
        else
            terminal_.error(started.error());
    }
}

Result<Exit> Supervisor::run(const Signals& signals, const Up& up) {
    const std::vector<Route> rows = routes();
    auto server = HttpServer::listen(
        sockets_ + "/dev.sock",
        [&](const HttpRequest& request, const Exchange& to) { dispatch(rows, {}, request, to); });
    if (!server) return tl::unexpected(server.error());
    const auto pointer = write_pointer(mesh());
    if (!pointer) return tl::unexpected(pointer.error());
    up(mesh());
    server->watch(signals.fd(), [&] {
        while (const auto number = signals.take())
            is_stopping_ = is_stopping_ || *number != SIGCHLD;
    });
    while (!is_stopping_) {
        reap();
        start_due();
        keep_sockets(*server);
        const bool due = std::ranges::any_of(
            members_, [](const Member& each) { return each.start_at.has_value(); });
        server->turn(due ? 10ms : 1000ms);
    }
    server->turn(0ms);  // sends the response to a request to stop
    return Exit::ok;
}

// The nodes make theirs anew by the same rule.
void Supervisor::keep_sockets(HttpServer& server) {
    if (!server.is_lost() || !listen_again(server)) return;
    sockets_ = std::filesystem::path(server.path()).parent_path();
    for (Member& member : members_) {
        member.socket = fmt::format("{}/{}.sock", sockets_, member.files.name);
    }
    const auto pointer = write_pointer(mesh());
    if (!pointer) terminal_.error(pointer.error());
}

// I1.  Killed, not asked: a dev mesh that stops as a whole has nobody to say goodbye to, and what
// it acknowledged is durable.  Nodes that left would not look for each other at the next start.
void Supervisor::end_all() {
    for (const Member& member : members_) member.child.signal(SIGKILL);
    for (Member& member : members_) member.child.reap();
}

}  // namespace starling::cli
