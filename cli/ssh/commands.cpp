// `starling cluster up`, `status` and `down`: one node on each of several hosts, through ssh.
#include "cli/commands.hpp"

#include "cli/exec/programs.hpp"
#include "cli/ssh/host_list.hpp"
#include "cli/ssh/host_script.hpp"
#include "cli/ssh/remote_shell.hpp"
#include "cli/terminal.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include <starling/cluster.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <iterator>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::chrono::seconds cluster_patience{30};  // unless --timeout is given
constexpr std::chrono::seconds ssh_login_time{20};
constexpr std::int64_t seconds_after_host_failure = 5;  // the others may wait for that host
constexpr std::size_t cluster_secret_bytes_max = 4096;

// The hosts of a command, and how to reach their nodes.
struct SshCluster {
    std::vector<std::string> ssh;
    SshHosts hosts;
    HostTask task;

    [[nodiscard]] std::vector<HostReport> run(const SshHosts& chosen) const {
        const auto script = [this](const SshHost& host) { return host_script(task, host); };
        const auto limit = std::chrono::seconds(task.seconds) + ssh_login_time;
        std::vector<HostReport> reports;
        std::ranges::transform(run_on_hosts(ssh, chosen, script, limit),
                               std::back_inserter(reports), host_report_in);
        return reports;
    }
};

Result<SshCluster> ssh_cluster_of(const Invocation& call, std::string action) {
    const auto hosts = call.has("hostfile") && !call.has("hosts")
                           ? hosts_in_file(call.text("hostfile"))
                           : hosts_in_lists(call.texts("hosts"));
    if (!hosts) return tl::unexpected(hosts.error());
    if (hosts->empty()) {
        return failure(ErrorCode::invalid, "missing_argument",
                       "no hosts were given: pass --hosts, or a --hostfile that lists some",
                       fmt::format("starling {} --hosts a,b,c", call.command->name));
    }
    const auto port = call.number("port", 1, 65'535);
    if (!port) return tl::unexpected(port.error());
    const std::vector<std::string> words = split(call.text("ssh"), ' ');
    const auto ssh = Programs::check(words.empty() ? std::vector<std::string>{"ssh"} : words);
    if (!ssh) return tl::unexpected(ssh.error());
    const std::chrono::seconds patience =
        call.timeout_given ? std::chrono::ceil<std::chrono::seconds>(call.timeout)
                           : cluster_patience;
    return SshCluster{*ssh, *hosts,
                      HostTask{std::move(action), call.text("program"), call.text("dir"), *port,
                               patience.count()}};
}

// The text of --secret-file, or of the default file, which is created on first use.
Result<std::string> secret_for_hosts(const Invocation& call, Terminal& terminal) {
    const bool is_given = call.has("secret-file");
    const auto path = is_given ? call.text("secret-file") : state_dir("cluster.secret");
    if (!path) return path;
    std::error_code ignored;
    if (!is_given && !std::filesystem::exists(*path, ignored)) {
        auto made = make_private_directories(std::filesystem::path(*path).parent_path());
        if (made) made = write_text(*path, make_cluster_secret() + '\n');
        if (!made) return tl::unexpected(made.error());
        terminal.note(fmt::format("created the cluster secret {}; keep it to add or remove nodes",
                                  printable(*path)));
    }
    auto secret =
        read_text(*path, cluster_secret_bytes_max).and_then([&](const std::string& bytes) {
            return written_text(bytes, *path);
        });
    if (!secret || secret->find("sls1_") != std::string::npos) return secret;
    return failure(ErrorCode::invalid, "bad_option",
                   printable(*path) + " does not contain a cluster secret",
                   "create one with starling cluster secret --out FILE");
}

Result<std::vector<std::string>> options_for_nodes(const Invocation& call,
                                                   const SshCluster& cluster) {
    for (const std::string& word : call.words) {
        const std::string name = word.substr(0, word.find('='));
        if (name == "--dir" || name == "--peers" || name == "--secret-file" || name == "--mesh") {
            return failure(ErrorCode::invalid, "bad_option",
                           name + " cannot be passed to the nodes: starling cluster up sets it",
                           "starling help cluster up");
        }
    }
    std::string peers;
    for (const SshHost& host : cluster.hosts) {
        peers += fmt::format("{}{}:{}", peers.empty() ? "" : ",", host.name, cluster.task.port);
    }
    std::vector<std::string> options{"--peers", peers};
    options.insert(options.end(), call.words.begin(), call.words.end());
    return options;
}

// Data directories of different clusters can each hold a mesh that serves.
void mark_foreign_meshes(const SshHosts& hosts, std::vector<HostReport>& reports) {
    const auto first = std::ranges::find(reports, "serving", &HostReport::state);
    if (first == reports.end()) return;
    const std::string mesh = text_at(first->status, "mesh");
    const std::string& name = hosts[static_cast<std::size_t>(first - reports.begin())].name;
    for (HostReport& report : reports) {
        const std::string own = text_at(report.status, "mesh");
        if (own.empty() || own == mesh) continue;
        report.state = "failed";
        report.detail = fmt::format(
            "its node belongs to mesh {}, but that of {} to {}; stop the node of the "
            "unwanted mesh, and move its data directory away",
            own.substr(0, 8), name, mesh.substr(0, 8));
    }
}

// Prints a row for each host. The error names the hosts that are not in the wanted state.
Result<Exit> print_hosts(const SshHosts& hosts, std::vector<HostReport> reports,
                         std::string_view wanted, Changed changed, Terminal& terminal) {
    mark_foreign_meshes(hosts, reports);
    Value::List items;
    std::vector<std::vector<std::string>> rows{{"HOST", "STATE", "NODE", "MEMBERS", "DETAIL"}};
    std::vector<std::string> failures;
    for (std::size_t place = 0; place < hosts.size(); ++place) {
        const auto& [state, detail, status] = reports[place];
        const std::string& name = hosts[place].name;
        items.emplace_back(
            Value::Map{{"name", name}, {"state", state}, {"detail", detail}, {"status", status}});
        const bool is_known = !status.is_null();
        rows.push_back({name, printable(state),
                        is_known ? printable(text_at(status, "id").substr(0, 8)) : "-",
                        is_known ? std::to_string(number_at(status, "alive")) : "-",
                        detail.empty() ? "-" : printable(detail)});
        if (state != wanted) failures.push_back(name);
    }
    terminal.result({{"items", std::move(items)}}, [&] { return table_text(rows); });
    if (failures.empty()) return Exit::ok;
    return tl::unexpected(
        Error{ErrorCode::failed, "failed",
              fmt::format("{} of {} hosts are not {}: {}", failures.size(), hosts.size(), wanted,
                          shortened(fmt::format("{}", fmt::join(failures, ", ")), 200)),
              "fix the cause that the list gives for each host, then repeat the command", changed});
}

Result<Exit> cluster_up(const Invocation& call, Terminal& terminal) {
    auto cluster = ssh_cluster_of(call, "start");
    if (!cluster) return tl::unexpected(cluster.error());
    const auto options = options_for_nodes(call, *cluster);
    if (!options) return tl::unexpected(options.error());
    const auto secret = secret_for_hosts(call, terminal);
    if (!secret) return tl::unexpected(secret.error());
    HostTask& task = cluster->task;
    task.node_options = *options;
    task.secret = *secret;
    std::vector<HostReport> reports = cluster->run(cluster->hosts);
    const bool has_started = std::ranges::count(reports, "started", &HostReport::state) > 0;
    const bool are_all_new =
        std::ranges::all_of(reports, [](const HostReport& each) { return each.detail == "new"; });
    std::vector<std::size_t> places;
    SshHosts running;
    for (std::size_t place = 0; place < reports.size(); ++place) {
        if (reports[place].state != "started" && reports[place].state != "running") continue;
        places.push_back(place);
        running.push_back(cluster->hosts[place]);
    }
    const std::int64_t seconds = running.size() == reports.size() || call.timeout_given
                                     ? task.seconds
                                     : seconds_after_host_failure;
    task = {"inspect", task.program, task.parent, task.port, seconds, running.size()};
    std::vector<HostReport> later = cluster->run(running);
    for (std::size_t each = 0; each < places.size(); ++each) {
        HostReport& report = reports[places[each]];
        if (later[each].state == "serving" && report.state == "running") {
            later[each].detail = "it was already running";
            if (!call.words.empty()) later[each].detail += ", so the options were not applied";
        }
        report = std::move(later[each]);
    }
    if (are_all_new && reports.front().state == "serving") {
        terminal.note("these hosts founded a new mesh; to add a host to it, pass the whole list");
    }
    return print_hosts(cluster->hosts, std::move(reports), "serving",
                       has_started ? Changed::yes : Changed::no, terminal);
}

Result<Exit> cluster_status(const Invocation& call, Terminal& terminal) {
    auto cluster = ssh_cluster_of(call, "inspect");
    if (!cluster) return tl::unexpected(cluster.error());
    if (!call.timeout_given) cluster->task.seconds = 0;
    return print_hosts(cluster->hosts, cluster->run(cluster->hosts), "serving", Changed::no,
                       terminal);
}

Result<Exit> cluster_down(const Invocation& call, Terminal& terminal) {
    const auto cluster = ssh_cluster_of(call, "stop");
    if (!cluster) return tl::unexpected(cluster.error());
    return print_hosts(cluster->hosts, cluster->run(cluster->hosts), "stopped", Changed::unknown,
                       terminal);
}

std::vector<Option> host_options_and(const std::vector<Option>& more) {
    std::vector<Option> options{
        {"hosts", "A,B,..", "the hosts, such as a,ann@b,gpu[01-04]", "", 0, true},
        {"hostfile", "FILE", "read the hosts from a file, as MPI and Slurm write it"},
        {"port", "PORT", "the TCP and UDP port of the nodes", "7847", 0, false, true},
        {"dir", "DIR", "on each host, the data is in DIR/HOST-PORT (default STATE/starling)", "", 0,
         false, true},
        {"ssh", "COMMAND", "the ssh program and its options, separated by spaces", "ssh"}};
    options.insert(options.end(), more.begin(), more.end());
    return options;
}

constexpr Option host_program_option{
    "program", "PATH", "the starling program on the hosts", "starling", 0, false, true};

const std::vector<Command> ssh_cluster_table{
    {.name = "cluster up",
     .group = "set up",
     .summary = "start a node on each host through ssh, and wait until the mesh serves",
     .usage = "[NODE-OPTION...]",
     .words_max = 1024,
     .options = host_options_and(
         {host_program_option,
          {"secret-file", "FILE",
           "the local cluster secret (default STATE/starling/cluster.secret, created if absent)"}}),
     .examples = {"starling cluster up --hosts a,b,c,d,e",
                  "starling cluster up --hostfile hosts.txt -- --api 0.0.0.0:7900"},
     .notes = "The first three hosts found the mesh, so keep their order. Each host needs the "
              "program, a login without a prompt, and a name that the others resolve. Arguments "
              "after -- go to starling node. The secret travels on standard input and is not "
              "stored on the hosts. Repeat the command to add hosts or restart stopped nodes; it "
              "leaves running members as they are. It waits for 30 s, or for --timeout.",
     .run = cluster_up},
    {.name = "cluster status",
     .group = "set up",
     .summary = "show the state of the node on each host through ssh",
     .options = host_options_and({host_program_option}),
     .examples = {"starling cluster status --hosts a,b,c,d,e",
                  "starling cluster status --hostfile hosts.txt --json"},
     .notes = "A node serves if it is ready and reaches a quorum of voters. The exit code is 1 "
              "unless every node serves. With --timeout, the command waits for that.",
     .run = cluster_status},
    {.name = "cluster down",
     .group = "set up",
     .summary = "stop the node on each host through ssh, and keep its data",
     .options = host_options_and({}),
     .examples = {"starling cluster down --hosts a,b,c,d,e", "starling cluster down --hosts e"},
     .notes = "Each node gets SIGTERM, and waits for its work in flight as long as its --drain "
              "says. The command waits until they have exited, for 30 s or --timeout. starling "
              "cluster up starts them again.",
     .run = cluster_down},
};

}  // namespace

std::span<const Command> ssh_cluster_commands() {
    return ssh_cluster_table;
}

}  // namespace starling::cli
