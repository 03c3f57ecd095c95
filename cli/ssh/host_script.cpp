#include "cli/ssh/host_script.hpp"

#include "server/common/json.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

namespace starling::cli {
namespace {

constexpr std::string_view host_report_mark = "\nstarling-cluster ";

constexpr std::string_view host_functions = R"sh(
report() { printf '\nstarling-cluster %s %s\n' "$1" "$2"; exit 0; }
runs() { [ -e "$dir/node.lock" ] && ! (flock -n 8) 8>>"$dir/node.lock"; }
is_late() { [ "$(date +%s)" -ge "$end" ]; }
number() { printf '%s\n' "$status" | sed -n "s/.*\"$1\":\([0-9]*\).*/\1/p"; }

last_words() {
    words=$(tail -n 1 "$dir/node.log")
    case $words in '  see: '*) words=$(grep '^error' "$dir/node.log" | tail -n 1) ;; esac
    words=${words:-no message yet}
    case $words in
    '{'*) printf '%s' "$words" ;;
    *) printf '%s (see %s)' "${words#* cluster.waiting message=waiting }" "$dir/node.log" ;;
    esac
}

halt() {
    runs || return 0
    pid=$(cat "$dir/node.pid") && kill "$pid"
    while runs; do
        is_late && report failed "the node (process $pid) did not stop within $seconds s"
        sleep 0.1
    done
}

start() {
    command -v -- "$program" >/dev/null && [ ! -d "$program" ] ||
        report failed "there is no program '$program' on this host; install it, or pass --program"
    runs && [ -e "$dir/mesh.json" ] && report running
    halt  # a node that has no mesh yet starts again, with the present secret and peers
    cause=$(umask 077; mkdir -p -- "$dir" 2>&1 && touch -- "$dir/node.lock" "$dir/node.log" 2>&1) ||
        report failed "$cause"
    [ -e "$dir/mesh.json" ] && age=member || age=new
    exec 9>>"$dir/node.lock"
    flock -n 9 || report running
    printf '%s\n' "$secret" | setsid "$program" node --dir "$dir" --secret-file /dev/stdin \
        -o jsonl "$@" >"$dir/node.json" 2>>"$dir/node.log" &
    echo "$!" >"$dir/node.pid"
    exec 9>&-
    sleep 0.3
    runs || report failed "$(last_words)"
    report started $age
}

ask() {
    id=$(sed -n 's/.*"id":"\([0-9a-f]*\)".*/\1/p' "$dir/node.json")
    [ -n "$id" ] && status=$("$program" status --node "$id" --timeout 2s -o jsonl 2>&1)
}

serves() {
    case $status in *'"ready":true'*) ;; *) return 1 ;; esac
    [ "$(number voters_available)" -ge "$(number voters_needed)" ]
}

inspect() {
    [ -e "$dir/node.log" ] || report stopped "no node was started in $dir"
    while runs; do
        status=
        ask && serves && [ "$(number alive)" -ge "$members" ] && report serving "$status"
        if is_late; then
            serves && report serving "$status"
            [ -n "$status" ] && report unready "$status"
            report waiting "$(last_words)"
        fi
        sleep 0.2
    done
    report stopped "$(last_words)"
}

stop() {
    [ -e "$dir/node.log" ] || report stopped "no node was started in $dir"
    runs || report stopped "it was not running"
    halt
    report stopped
}

main() {
    cd || exit
    for tool in flock setsid; do
        command -v $tool >/dev/null || report failed "$tool is missing; install util-linux"
    done
    dir=${parent:-${XDG_STATE_HOME:-$HOME/.local/state}/starling}/$name
    case $dir in /*) ;; *) dir=$PWD/$dir ;; esac
    end=$(($(date +%s) + seconds))
    "$action" "$@"
}
)sh";

// The script runs in the home directory.
std::string without_home(const std::string& path) {
    return path.starts_with("~/") ? "." + path.substr(1) : path;
}

std::string unready_cause(const Value& status) {
    if (!text_at(status, "message").empty()) return text_at(status, "message");
    if (status["needs_recovery"] == Value(true)) return "the quorum is lost: starling mesh recover";
    if (status["ready"] != Value(true)) return "the node has not yet received the mesh's state";
    return fmt::format("the node reaches {} of {} voters, but needs {}",
                       number_at(status, "voters_available"), number_at(status, "voters"),
                       number_at(status, "voters_needed"));
}

}  // namespace

std::string host_script(const HostTask& task, const SshHost& host) {
    std::string options;
    for (const std::string& option : task.node_options) options += ' ' + shell_word(option);
    // An inherited variable of the same name would export the secret to the environment.
    return fmt::format(
        "unset secret\naction={} program={} parent={} name={} seconds={} members={} secret={}\n"
        "{}main{} </dev/null\n",
        task.action, shell_word(without_home(task.program)), shell_word(without_home(task.parent)),
        shell_word(fmt::format("{}-{}", host.name, task.port)), task.seconds, task.members,
        shell_word(task.secret), host_functions, options);
}

HostReport host_report_in(const RemoteOutput& output) {
    const std::size_t mark = output.out.rfind(host_report_mark);
    if (mark == std::string::npos) return {"unreachable", output.cause};
    std::string line = output.out.substr(mark + host_report_mark.size());
    line.resize(std::min(line.size(), line.find('\n')));
    const std::size_t space = std::min(line.find(' '), line.size());
    HostReport report{line.substr(0, space), line.substr(std::min(space + 1, line.size()))};
    const auto status = json_value(report.detail);
    if (!status || status->as<Value::Map>() == nullptr) return report;
    report.detail = report.state == "serving" ? "" : unready_cause(*status);
    if (!text_at(*status, "mesh").empty()) report.status = *status;
    return report;
}

}  // namespace starling::cli
