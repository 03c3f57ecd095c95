// `starling acp`: one task for a coding agent, from standard input to standard output.
#include "cli/acp/turn.hpp"
#include "cli/commands.hpp"
#include "cli/exec/child.hpp"
#include "cli/exec/last_words.hpp"
#include "cli/exec/programs.hpp"
#include "cli/local_nodes.hpp"
#include "cli/terminal.hpp"
#include "server/common/descriptor.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/http/remote_mesh.hpp"
#include "server/http/traceparent.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <spawn.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <iostream>
#include <iterator>
#include <system_error>

namespace starling::cli {
namespace {

constexpr std::size_t line_max = 16 * 1024 * 1024;  // agents send whole files in their updates

// The agent's process.  It ends with this object.
class Agent {
public:
    [[nodiscard]] static Result<Agent> start(std::vector<std::string> words) {
        auto in = make_pipe();
        auto out = make_pipe();
        auto log = make_pipe();
        if (!in || !out || !log) return tl::unexpected(system_error("pipe", words.front(), errno));
        const auto arguments = pointers_to(words);
        posix_spawn_file_actions_t files{};
        posix_spawnattr_t attributes{};
        ::posix_spawn_file_actions_init(&files);
        ::posix_spawn_file_actions_adddup2(&files, in->out.get(), STDIN_FILENO);
        ::posix_spawn_file_actions_adddup2(&files, out->in.get(), STDOUT_FILENO);
        ::posix_spawn_file_actions_adddup2(&files, log->in.get(), STDERR_FILENO);
        ::posix_spawnattr_init(&attributes);
        sigset_t defaults{};
        ::sigemptyset(&defaults);
        ::sigaddset(&defaults, SIGPIPE);
        ::posix_spawnattr_setsigdefault(&attributes, &defaults);
        ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
        pid_t pid = 0;
        const int failed =
            ::posix_spawnp(&pid, arguments[0], &files, &attributes, arguments.data(), environ);
        ::posix_spawnattr_destroy(&attributes);
        ::posix_spawn_file_actions_destroy(&files);
        if (failed != 0) return tl::unexpected(system_error("start", words.front(), failed));
        return Agent(pid, std::move(in->in), std::move(out->out), std::move(log->out));
    }

    Agent(Agent&&) noexcept = default;
    Agent& operator=(Agent&&) = delete;

    ~Agent() {
        if (!child_.is_running()) return;
        log_.finish();
        child_.signal(SIGTERM);
        log_ = LastWords(Descriptor());  // or it could block on a full pipe and never exit
        child_.reap();
    }

    [[nodiscard]] bool tell(const std::string& text) const {
        for (std::size_t sent = 0; sent < text.size();) {
            const auto count = ::write(to_.get(), text.data() + sent, text.size() - sent);
            if (count < 0 && errno != EINTR) return false;
            if (count > 0) sent += static_cast<std::size_t>(count);
        }
        return true;
    }

    // The next line without its end, cut after line_max bytes; nothing when the output has ended.
    [[nodiscard]] std::optional<std::string> hear() {
        std::size_t looked = 0;
        while (true) {
            const auto end = read_.find('\n', looked);
            if (end != std::string::npos) {
                std::string line = read_.substr(0, end);
                read_.erase(0, end + 1);
                return line;
            }
            read_.resize(std::min(read_.size(), line_max));
            looked = read_.size();
            if (read_more()) continue;
            if (read_.empty()) return std::nullopt;
            return std::exchange(read_, {});
        }
    }

    // The last line that the agent wrote to its standard error.
    [[nodiscard]] const std::string& last_log_line() {
        log_.finish();
        return log_.line();
    }

private:
    Agent(pid_t pid, Descriptor to, Descriptor from, Descriptor log)
        : child_(pid), to_(std::move(to)), from_(std::move(from)), log_(std::move(log)) {}

    // Passes the agent's standard error on while it waits. Returns false at the end of the output.
    [[nodiscard]] bool read_more() {
        while (true) {
            std::array<pollfd, 2> polled{{{from_.get(), POLLIN, 0}, log_.awaited()}};
            if (::poll(polled.data(), polled.size(), -1) < 0 && errno != EINTR) return false;
            if (polled[1].revents != 0) log_.go_on();
            if (polled[0].revents == 0) continue;
            std::array<char, 16'384> buffer{};
            const auto count = ::read(from_.get(), buffer.data(), buffer.size());
            if (count < 0 && errno == EINTR) continue;
            if (count > 0) read_.append(buffer.data(), static_cast<std::size_t>(count));
            return count > 0;
        }
    }

    Child child_;
    Descriptor to_;
    Descriptor from_;
    LastWords log_;
    std::string read_;
};

// The prompt in a task's payload: a text as it is, other JSON as its text.
std::string prompt_in(std::string input) {
    const auto payload = json_value(input);
    if (const auto* text = payload ? payload->as<std::string>() : nullptr) return *text;
    if (input.ends_with('\n')) input.pop_back();
    return input;
}

Result<std::string> converse(Agent& agent, AcpTurn turn) {
    AcpTurn::Lines next = turn.begin();
    while (true) {
        for (const std::string& line : next) {
            if (!agent.tell(line)) break;  // its output ends, too
        }
        if (turn.end()) return *turn.end();
        const auto line = agent.hear();
        if (!line) {
            const std::string& log = agent.last_log_line();
            return failure(
                ErrorCode::failed, "program_failed",
                "the coding agent exited before it finished" +
                    (log.empty() ? "" : ": " + printable(log)),
                "read the agent's standard error; if it needs a login, run it once by hand");
        }
        next = line->empty() ? AcpTurn::Lines{} : turn.take(*line);
    }
}

// The tools of the mesh, for a model: as session/new takes them.
Value::List mesh_tools(const Invocation& call) {
    const auto socket = node_socket(call);
    std::error_code unknown;
    const auto program = std::filesystem::read_symlink("/proc/self/exe", unknown);
    if (!socket || unknown) return {};
    Value::List arguments{"mcp", "--as", call.text("as")};
    Value::List variables;
    if (!process_traceparent().empty()) {
        variables.emplace_back(
            Value::Map{{"name", "TRACEPARENT"}, {"value", process_traceparent()}});
    }
    if (const RemoteMesh* remote = RemoteMesh::at_path(*socket)) {
        variables.emplace_back(
            Value::Map{{"name", "STARLING_NODE"}, {"value", remote->url().text()}});
    } else {
        arguments.insert(arguments.end(), {"--node", "unix:" + *socket});
    }
    return {Value::Map{{"name", "starling"},
                       {"command", program.string()},
                       {"args", arguments},
                       {"env", variables}}};
}

Result<Exit> ask_agent(const Invocation& call, Terminal& terminal) {
    auto words = Programs::check(call.words);
    if (!words) return tl::unexpected(words.error());
    std::error_code unknown;
    AcpTurn::Wish wish{
        .prompt = prompt_in({std::istreambuf_iterator<char>(std::cin), {}}),
        .folder = std::filesystem::current_path(unknown),
        .servers = mesh_tools(call),
        .allow = call.has("allow-tools") ? AcpTurn::Allow::tools : AcpTurn::Allow::nothing};
    auto agent = Agent::start(std::move(*words));
    if (!agent) return tl::unexpected(agent.error());
    auto answer = converse(*agent, AcpTurn(std::move(wish)));
    if (!answer) return tl::unexpected(answer.error());
    if (call.format == Format::text)
        terminal.value(*answer);
    else
        terminal.result({{"answer", *answer}}, [] { return std::string(); });
    return Exit::ok;
}

const std::vector<Command> acp_table{
    {.name = "acp",
     .group = "work",
     .summary = "send a prompt to an Agent Client Protocol coding agent",
     .usage = "-- CMD ARGS...",
     .words_max = 1024,
     .options = {{"allow-tools", "", "approve every tool request from the agent"},
                 {"as", "AGENT", "the agent's name in the mesh", "coder"}},
     .examples = {"starling acp --allow-tools -- claude-code-acp < prompt.txt"},
     .notes = "Reads the prompt from standard input and prints the agent's last message. The agent "
              "works in the current directory. Without --allow-tools, it can do only what needs no "
              "permission. If a node is running, the agent has the tools of starling mcp. Use "
              "starling run --acp to run it as a worker.",
     .run = ask_agent},
};

}  // namespace

std::span<const Command> acp_commands() {
    return acp_table;
}

}  // namespace starling::cli
