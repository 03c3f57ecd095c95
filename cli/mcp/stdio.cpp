#include "cli/mcp/presence.hpp"
#include "cli/mcp/protocol.hpp"
#include "cli/mcp/serve.hpp"
#include "server/common/json.hpp"
#include "server/http/channel.hpp"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace starling::cli {
namespace {

using namespace std::chrono_literals;
using Clock = NodeCalls::Clock;

constexpr std::size_t line_bytes = http_body_bytes;
constexpr auto last_answers_within = 1s;  // after the end of the input

// The lines of a descriptor, as they come.
class MessageLines {
public:
    enum class State : std::uint8_t { open, ended };

    // Hands every line to `take`; nothing in the place of one that is too long.
    template <class Take>
    State read(int fd, const Take& take) {
        std::array<char, http_read_bytes> buffer{};
        const auto count = ::read(fd, buffer.data(), buffer.size());
        if (count < 0 && (errno == EAGAIN || errno == EINTR)) return State::open;
        if (count <= 0) {
            hand_over(take);
            return State::ended;
        }
        std::string_view rest(buffer.data(), static_cast<std::size_t>(count));
        for (std::size_t end = rest.find('\n'); end != std::string_view::npos;
             end = rest.find('\n')) {
            add(rest.substr(0, end));
            hand_over(take);
            rest.remove_prefix(end + 1);
        }
        add(rest);
        return State::open;
    }

private:
    template <class Take>
    void hand_over(const Take& take) {
        const std::string line = std::exchange(line_, {});
        const bool too_long = std::exchange(too_long_, false);
        if (too_long) return take(std::nullopt);
        if (line.find_first_not_of(" \t\r") != std::string::npos) take(std::optional(line));
    }

    void add(std::string_view text) {
        too_long_ = too_long_ || line_.size() + text.size() > line_bytes;
        if (too_long_) {
            line_.clear();
        } else {
            line_ += text;
        }
    }

    std::string line_;
    bool too_long_ = false;
};

// An editor starts this server in its project, so the paths of a claim are relative to that.
McpMessage with_working_folder(McpMessage message) {
    const auto* arguments = at(message.params, "arguments").as<Value::Map>();
    if (arguments == nullptr || text_at(message.params, "name") != "claim_acquire") return message;
    Value::Map completed = *arguments;
    std::error_code error;
    Value& folder = completed["folder"];
    if (folder.is_null()) folder = std::filesystem::current_path(error).string();
    Value::Map params = *message.params.as<Value::Map>();
    params["arguments"] = std::move(completed);
    message.params = std::move(params);
    return message;
}

class StdioServer {
public:
    StdioServer(const McpOptions& options, Terminal& terminal)
        : terminal_(terminal),
          agent_(options.agent),
          allow_policy_(options.allow_policy),
          calls_(options.find, options.patience),
          presence_(options.find),
          server_(calls_, options.tools) {}

    void run() {
        Polled input(STDIN_FILENO, POLLIN, [this] {
            const auto state = lines_.read(STDIN_FILENO, [this](const auto& line) { take(line); });
            if (state == MessageLines::State::ended) until_ = Clock::now() + last_answers_within;
        });
        while (Clock::now() < until_ && !(is_over() && calls_.is_idle()) &&
               terminal_.has_reader()) {
            std::vector<Pollable*> polled;
            if (!is_over()) polled.push_back(&input);
            calls_.add_to(polled);
            presence_.add_to(polled);
            const auto due = std::min(calls_.until_due(), presence_.until_due());
            poll_once(polled, is_over() ? std::min(due, look_again) : due);
            calls_.turn();
            presence_.turn();
        }
    }

private:
    static constexpr std::chrono::milliseconds look_again = 20ms;

    [[nodiscard]] bool is_over() const { return until_ != Clock::time_point::max(); }

    void say(const Value::Map& response) { terminal_.verbatim(json_text(response) + "\n"); }

    void take(const std::optional<std::string>& line) {
        if (!line) {
            return say(rpc_error({}, RpcCode::invalid_request, "the message exceeds 1 MiB"));
        }
        const McpMessage message = with_working_folder(read_message(*line));
        if (message.kind == McpMessage::broken) return say(message.refusal);
        if (message.method == "notifications/cancelled") return cancel(message);
        if (message.kind != McpMessage::request) return;
        const std::string named = client_in(message);
        if (!named.empty()) client_ = named;
        const std::string& agent = agent_.empty() ? client_ : agent_;
        presence_.as(agent);
        const std::string id = json_text(message.id);
        const std::uint64_t call = server_.take(
            message, {agent, presence_.session(), allow_policy_, {}, presence_.locks()},
            [this, id](auto response) {
                under_way_.erase(id);
                say(response);
            });
        if (call != 0) under_way_[id] = call;
    }

    void cancel(const McpMessage& message) {
        const auto found = under_way_.find(json_text(at(message.params, "requestId")));
        if (found == under_way_.end()) return;
        calls_.drop(found->second);
        under_way_.erase(found);
    }

    Terminal& terminal_;
    std::string agent_;
    bool allow_policy_;
    std::string client_;  // what it calls itself
    NodeCalls calls_;
    Presence presence_;
    McpServer server_;
    MessageLines lines_;
    std::map<std::string, std::uint64_t> under_way_;      // calls of the node, by the request's id
    Clock::time_point until_ = Clock::time_point::max();  // the input is over
};

}  // namespace

Result<Exit> serve_stdio(const McpOptions& options, Terminal& terminal) {
    if (::isatty(STDIN_FILENO) == 1) {
        terminal.note(
            "this command serves an MCP client on standard input; starling mcp config prints the "
            "client's configuration. Ctrl-D exits");
    }
    StdioServer(options, terminal).run();
    return Exit::ok;
}

}  // namespace starling::cli
