#include "cli/api_port.hpp"
#include "cli/commands.hpp"
#include "cli/local_nodes.hpp"
#include "cli/signals.hpp"
#include "cli/socket_group.hpp"
#include "cli/standard_error.hpp"
#include "cli/systemd_notifier.hpp"
#include "cli/terminal.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/console/page.hpp"
#include "server/documents/documents.hpp"
#include "server/http/server.hpp"
#include "server/local/door.hpp"
#include "server/routes/access/port.hpp"
#include "server/routes/access/remote_access.hpp"
#include "server/routes/routes.hpp"
#include <starling/cluster.hpp>
#include <starling/mesh.hpp>
#include <starling/node.hpp>

#include <fmt/format.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t history_min = 1024ULL * 1024;

// Below `warn`, a node without a handler logs to standard error itself, and in fewer writes. That
// suits only a file, because a full pipe would block it during a shutdown.
bool needs_log_handler(LogLevel level) {
    struct stat file {};

    return level >= LogLevel::warn || ::fstat(STDERR_FILENO, &file) != 0 || !S_ISREG(file.st_mode);
}

Result<LogLevel> log_level_of(const Invocation& call) {
    constexpr std::array levels{LogLevel::debug, LogLevel::info, LogLevel::warn, LogLevel::error,
                                LogLevel::off};
    for (const LogLevel level : levels) {
        if (name_of(level) == call.text("log")) return level;
    }
    return failure(ErrorCode::invalid, "bad_option",
                   "--log must be debug, info, warn, error or off", "starling help node");
}

// Jobs of Slurm often share a home directory, and each has its own mesh.
Result<std::string> default_node_directory(const Invocation& call) {
    const auto job = environment_value("SLURM_JOB_ID");
    const std::string peers = call.text("peers");
    const bool is_slurm = job && (peers == "slurm" || peers.starts_with("slurm:"));
    return state_dir(is_slurm ? "slurm-" + *job : "node");
}

std::vector<std::string> addresses_in_option(const Invocation& call, const char* option) {
    std::vector<std::string> addresses;
    for (const std::string& list : call.texts(option)) {
        for (const std::string& address : split(list, ',')) addresses.push_back(address);
    }
    return addresses;
}

Result<Options> node_options_of(const Invocation& call) {
    const auto level = log_level_of(call);
    if (!level) return tl::unexpected(level.error());
    Options options;
    auto directory = call.has("dir") ? call.text("dir") : default_node_directory(call);
    if (!directory) return tl::unexpected(directory.error());
    options.data_dir = std::move(*directory);
    options.mesh_file = call.text("mesh");
    // Beside a mesh file, these can only come from the environment or a configuration file.
    if (options.mesh_file.empty()) {
        options.secret_file = call.text("secret-file");
        options.peers = call.text("peers");
        options.lan = call.has("lan");
    }
    options.bind = call.text("bind");
    options.advertise = call.texts("advertise");
    options.name = call.text("name");
    options.join = addresses_in_option(call, "join");
    options.relay = call.text("relay");
    options.via = addresses_in_option(call, "via");
    options.voting = call.has("no-vote") ? Voting::decline : Voting::spare;
    options.log_level = *level;
    options.log_file = call.text("log-file");
    if (call.has("history-size")) {
        const auto bytes = parse_size(call.text("history-size"));
        if (!bytes || *bytes < history_min) {
            return failure(ErrorCode::invalid, "bad_option",
                           "--history-size " + printable(call.text("history-size")) +
                               ": not a size of at least 1M, such as 256M or 2G",
                           "starling help node");
        }
        options.history_bytes = *bytes;
        options.events_bytes = *bytes / 4;
    }
    if (call.has("causes-size")) {
        const auto bytes = parse_size(call.text("causes-size"));
        if (!bytes || (*bytes != 0 && *bytes < history_min)) {
            return failure(ErrorCode::invalid, "bad_option",
                           "--causes-size " + printable(call.text("causes-size")) +
                               ": neither 0 nor a size of at least 1M, such as 256M or 2G",
                           "starling help node");
        }
        options.causes_bytes = *bytes;
    }
    for (const auto& [option, age] :
         {std::pair{"history-age", &options.history_age},
          std::pair{"events-age", &options.events_age},
          std::pair{"causes-age", &options.causes_age}, std::pair{"ephemeral", &options.ephemeral},
          std::pair{"join-timeout", &options.join_timeout}}) {
        if (!call.has(option)) continue;
        const auto given = parse_duration(call.text(option));
        if (!given) {
            return failure(ErrorCode::invalid, "bad_option",
                           fmt::format("--{} {}: not a time such as 36h or 720h", option,
                                       printable(call.text(option))),
                           "starling help node");
        }
        *age = *given;
    }
    // In Options, zero stands for a node that is not ephemeral.
    if (call.has("ephemeral") && options.ephemeral.count() == 0) options.ephemeral = 1ns;
    return options;
}

// A restart of the same program would end in the same way.
bool is_shut_out(const Error& why) {
    return why.name == "node_removed" || why.name == "level_unsupported" ||
           why.name == "mesh_foreign";
}

// What the program says when its node closed by itself.
std::string last_words(const Error& why, const std::string& directory) {
    if (why.name == "node_stalled") {
        return fmt::format("starling: {}; this is a bug, and the process exits\n", why.message);
    }
    if (is_shut_out(why) || why.name == "node_superseded") {
        return fmt::format("starling: error {}: {}; {}\n", why.name, why.message, why.hint);
    }
    const auto identity = read_identity(directory);
    const std::string hint = why.hint.empty() ? "" : fmt::format("starling: {}\n", why.hint);
    return fmt::format(
        "starling: node {}: {}; the node exits because it cannot store writes safely\n"
        "{}",
        identity ? identity->id.substr(0, 8) : "", why.message, hint);
}

// Whoever watches the program starts it again.
[[noreturn]] void end_program(const Error& why, const std::string& directory) {
    begin_shutdown();
    write_standard_error(last_words(why, directory));
    if (why.name == "node_stalled") std::abort();
    std::_Exit(static_cast<int>(is_shut_out(why) ? Exit::not_permitted : Exit::failed));
}

// As many open files as the system lets it have.
void raise_descriptor_limit() {
    rlimit limit{};
    if (::getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= limit.rlim_max) return;
    limit.rlim_cur = limit.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &limit);
}

// The path of --http. Empty: the socket is named after the node.
Result<std::string> given_socket_path(const Invocation& call) {
    std::string path = call.text("http");
    if (path.empty()) return path;
    if (path.starts_with("unix:")) {
        path.erase(0, 5);
    } else if (path.find(':') != std::string::npos) {
        return failure(ErrorCode::invalid, "address_unsupported",
                       "--http " + printable(path) + ": the local interface is a Unix socket",
                       "--http unix:PATH");
    }
    return check_socket_path(path).map([&] { return path; });
}

// Where programs reach it.
struct Doors {
    std::string socket;
    Value url;  // of the port, if there is one
    Value api;  // the address for remote clients, if there is one
};

// What a starting node says about itself, once.
void introduce(const Invocation& call, const Status& status, const Doors& doors,
               Terminal& terminal) {
    Value::Map document = document_of(status);
    document["socket"] = doors.socket;
    document["url"] = doors.url;
    document["api"] = doors.api;
    const auto members = status.alive + status.suspect + status.dead + status.left + status.absent;
    const bool alone = members < 2 && !call.has("secret-file");
    terminal.result(std::move(document), [&] {
        const std::string id = status.id.substr(0, 8);
        const std::string name = printable(status.name);
        return fmt::format(
            "node {} of mesh {}{}\n"
            "listening on {}, for clients at unix:{}\n"
            "next: starling members --node {}\n",
            name.empty() ? id : fmt::format("{} ({})", name, id), status.mesh.substr(0, 8),
            alone ? ", a single-node mesh; add nodes with starling invite" : "", status.bound,
            doors.socket, name.empty() ? id : shell_word(name));
    });
}

// The port of --tcp, for the document of a start; null without one.
Result<Value> open_port(const Invocation& call, HttpServer& server, const std::string& directory,
                        Terminal& terminal) {
    if (!call.has("tcp")) return Value();
    const auto made = port_token(directory);
    if (!made) return tl::unexpected(made.error());
    auto address = server.also_listen(call.text("tcp"));
    if (!address) return tl::unexpected(address.error());
    terminal.note(fmt::format("serving clients with the token in {}/http.token at http://{}",
                              printable(directory), *address));
    return Value("http://" + *address);
}

// When the program stops serving: after a SIGTERM once the work in hand is done, or its time is
// over; after anything else at once.
class Stop {
public:
    Stop(Node& node, std::chrono::milliseconds drain_within, Terminal& terminal)
        : node_(node), drain_within_(drain_within), terminal_(terminal) {}

    void on_signal(int number) {
        if (number != SIGTERM || drain_within_ == 0ms || until_) return now();
        until_ = Clock::now() + drain_within_;
        node_.ask(calls::drain_to_stop(drain_within_)).then([this](const Result<Unit>&) { now(); });
    }

    void now() { is_now_ = true; }

    // Says what it waits for, once.
    void tell() {
        if (!until_ || is_now_ || std::exchange(is_told_, true)) return;
        terminal_.note("finishing the work in flight; Ctrl-C stops the node at once");
    }

    [[nodiscard]] bool has_begun() const { return is_now_ || until_.has_value(); }

    [[nodiscard]] bool is_due() const { return is_now_ || (until_ && Clock::now() >= *until_); }

private:
    using Clock = std::chrono::steady_clock;

    Node& node_;
    std::chrono::milliseconds drain_within_;
    Terminal& terminal_;
    std::optional<Clock::time_point> until_;
    bool is_now_ = false;
    bool is_told_ = false;
};

Result<std::chrono::milliseconds> drain_time_of(const Invocation& call) {
    const auto given = parse_duration(call.text("drain"));
    if (given) return *given;
    return failure(
        ErrorCode::invalid, "bad_option",
        fmt::format("--drain {}: not a time such as 30s or 5m", printable(call.text("drain"))),
        "starling help node");
}

// How the program serves its node.
struct ServeOptions {
    std::string socket;
    SocketGroup group;
    std::chrono::milliseconds drain_within{};
};

Result<ServeOptions> serve_options_of(const Invocation& call) {
    const auto path = given_socket_path(call);
    if (!path) return tl::unexpected(path.error());
    const auto group = SocketGroup::of(call);
    if (!group) return tl::unexpected(group.error());
    const auto drain_within = drain_time_of(call);
    if (!drain_within) return tl::unexpected(drain_within.error());
    if (call.has("tcp")) {  // the port stays closed until the node can respond on it
        const auto trial = listen_loopback(call.text("tcp"));
        if (!trial) return tl::unexpected(trial.error());
    }
    return ServeOptions{*path, *group, *drain_within};
}

// These exist before the node opens.
struct NodeSurroundings {
    const std::string& directory;
    const Signals& signals;
    ApiPort& api;
    const ServeOptions& options;
};

Result<Exit> serve(const Invocation& call, Node& node, const NodeSurroundings& around,
                   Terminal& terminal) {
    const std::string& directory = around.directory;
    const Signals& signals = around.signals;
    const SocketGroup& group = around.options.group;
    Result<std::string> path = around.options.socket;
    if (path->empty()) path = default_socket_of(node.id());
    if (!path) return tl::unexpected(path.error());
    Stop stop(node, around.options.drain_within, terminal);
    Served served{&node, [&] { stop.now(); }, call.has("trials")};
    served.tokens = make_token_holders();
    if (auto prepared = group.prepare(*path); !prepared) return tl::unexpected(prepared.error());
    const auto note = [&](const std::string& text) { terminal.note(text); };
    TokenFile file(token_path(directory), note);
    auto server =
        HttpServer::listen(*path, [&](const HttpRequest& request, const Exchange& exchange) {
            if (asks_for_page(request)) return exchange.reply(page_response(request));
            if (request.is_remote) return dispatch_remote(served, request, exchange);
            if (!request.is_from_port) return dispatch_on_socket(served, request, exchange);
            dispatch_on_port(served, file.token_for(request), request, exchange);
        });
    if (!server) return tl::unexpected(server.error());
    server->admit_web_pages();
    server->stay_within(memory_of(node));
    if (auto shared = group.share(*path); !shared) return tl::unexpected(shared.error());
    const auto port = open_port(call, *server, directory, terminal);
    if (!port) return tl::unexpected(port.error());
    const auto api = around.api.serve(*server, node, terminal);
    if (!api) return tl::unexpected(api.error());
    server->watch(node.event_fd(), [&] { node.poll(0ms); });
    server->watch(signals.fd(), [&] {
        while (const auto number = signals.take()) stop.on_signal(*number);
    });
    const auto status = node.status().wait(call.timeout);
    if (!status) return tl::unexpected(status.error());
    Door door(*server, {status->name, status->id, *path}, note, [&](HttpServer& lost) {
        return group.prepare(lost.path())
            .and_then([&] { return listen_again(lost); })
            .and_then([&] { return group.share(lost.path()); });
    });
    introduce(call, *status, {*path, *port, *api}, terminal);
    SystemdNotifier systemd;
    while (!stop.is_due()) {
        server->turn(100ms);
        if (stop.has_begun()) systemd.stopping();
        // The thread that writes the log is also the one that ends a failed node's process.
        if (stop.has_begun() || !node.healthy()) begin_shutdown();
        systemd.report(node);
        stop.tell();
        door.look();
        around.api.renew(node, terminal);
    }
    terminal.note("leaving the mesh");
    server->dismiss_remote_clients();  // leaving takes seconds, in which their locks could expire
    const auto closed = node.close();
    if (!closed) terminal.note(closed.error().message);
    return Exit::ok;
}

Result<Exit> run_node(const Invocation& call, Terminal& terminal) {
    auto options = node_options_of(call);
    if (!options) return tl::unexpected(options.error());
    if (auto fine = detail::check_options(*options); !fine) return tl::unexpected(fine.error());
    const auto serving = serve_options_of(call);
    if (!serving) return tl::unexpected(serving.error());
    const auto signals = Signals::block({SIGINT, SIGTERM});  // before the node's threads
    if (!signals) return tl::unexpected(signals.error());
    const auto own_directory = node_directory(*options);
    if (!own_directory) return tl::unexpected(own_directory.error());
    const std::string& directory = *own_directory;
    bool is_interrupted = false;
    SystemdNotifier systemd;
    options->on_waiting = [&](const std::string& waiting_for) {
        systemd.show(waiting_for);
        is_interrupted = signals->take().has_value();
        return !is_interrupted;
    };
    options->on_closed = [directory](const Error& why) { end_program(why, directory); };
    if (options->log_file.empty() && needs_log_handler(options->log_level)) {
        options->log = [](const LogRecord& record) { write_standard_error(record.line() + '\n'); };
    }
    raise_descriptor_limit();
    auto api = ApiPort::open(call, *options);
    if (!api) return tl::unexpected(api.error());
    auto node = Node::open(std::move(*options));
    if (!node && is_interrupted) return Exit::ok;
    if (!node) return tl::unexpected(node.error());
    auto served = serve(call, *node, {directory, *signals, *api, *serving}, terminal);
    if (served) return served;
    // A node that closes at once fails the first calls before on_closed has run.
    const auto closed = node->close();
    if (!closed && is_shut_out(closed.error())) end_program(closed.error(), directory);
    return served;
}

const std::vector<Command> node_table{
    {.name = "node",
     .group = "run",
     .summary = "run one node until it is interrupted",
     .options =
         {{"config", "FILE",
           "read options from a file of KEY = VALUE lines; flags take precedence"},
          {"secret-file", "FILE", "the secret that starling cluster secret created"},
          {"peers", "LIST",
           "HOST:PORT,.., slurm[:PORT], statefulset:SERVICE:PORT[:REPLICAS] or dns:NAME:PORT"},
          {"lan", "", "find the mesh of --secret-file on the local network, by multicast"},
          {"join-timeout", "TIME", "how long the first start waits for a mesh (default no limit)"},
          {"mesh", "FILE",
           "the mesh file; without it or --peers, the node creates a single-node mesh"},
          {"dir", "DIR", "directory for the node's keys and journal (default STATE/starling/node)"},
          {"bind", "HOST:PORT",
           "the address to listen on for other nodes (default from --peers or the mesh file)"},
          {"advertise", "HOST:PORT",
           "the address that other nodes connect to (default the bind address)", "", 0, true},
          {"join", "HOST:PORT,..",
           "addresses of members that have moved since the mesh file was written", "", 0, true},
          {"relay", "HOST:PORT", "relay connections to members that run with --via"},
          {"via", "HOST:PORT,..",
           "relays through which other nodes reach this one; implies --no-vote", "", 0, true},
          {"name", "NAME", "a display name for the node"},
          {"http", "unix:PATH", "the socket for clients (default RUNTIME/starling/node-ID.sock)"},
          {"socket-group", "NAME", "let the members of this Unix group use the socket"},
          {"tcp", "HOST:PORT",
           "also serve clients on a local TCP port; requires the token in DIR/http.token"},
          {"api", "HOST:PORT", "serve clients on other machines over TLS; they need a token"},
          {"api-advertise", "HOST:PORT",
           "the address that those clients connect to (default that of --api)"},
          {"tls-cert", "FILE",
           "the certificate chain for --api (default DIR/api.crt, self-signed)"},
          {"tls-key", "FILE", "the private key of that certificate (default DIR/api.key)"},
          {"trials", "", "allow clients to inject network faults, as starling dev cut does"},
          {"no-vote", "", "do not become a voter; if the node is one, a spare replaces it"},
          {"ephemeral", "TIME",
           "never vote, and let the mesh remove this node once it has been gone for TIME"},
          {"history-size", "SIZE",
           "size limit of the change log, used for history and for catching up offline nodes "
           "(default 256M); if it is set, events have a quarter of it"},
          {"history-age", "TIME", "maximum age of change log entries (default no limit)"},
          {"events-age", "TIME", "event retention (default 24h)"},
          {"causes-size", "SIZE", "size limit of the steps behind starling why; 0 records none",
           "1G"},
          {"causes-age", "TIME", "retention of those steps (default 720h)"},
          {"drain", "TIME", "how long SIGTERM waits for work and for other voters; 0s: not at all",
           "8s"},
          {"log", "LEVEL", "debug, info, warn, error or off", "info"},
          {"log-file", "FILE", "the file to log to (default standard error)"}},
     .examples = {"starling node --secret-file cluster.secret --peers a:7847,b:7847,c:7847",
                  "starling node --secret-file cluster.secret --lan",
                  "starling node --mesh mesh.json",
                  "starling node --mesh mesh.json --dir /var/lib/starling --bind 0.0.0.0:7847"},
     .notes = "The first three --peers create the mesh once all three run, and every other holder "
              "of the secret joins it. Their port must be open for TCP and UDP. "
              "On Ctrl-C or SIGHUP, the node leaves the mesh and exits within 2 s. On SIGTERM, it "
              "first stops accepting tasks and events and lets those in flight finish. A --config "
              "file has lines such as bind = 0.0.0.0:7847; a # at the start of a word begins a "
              "comment.",
     .run = run_node},
};

}  // namespace

std::span<const Command> node_commands() {
    return node_table;
}

}  // namespace starling::cli
