// One prompt to a coding agent that speaks the Agent Client Protocol (version 1, JSON-RPC 2.0, a
// message a line).
//
//   initialize ──> session/new ──> session/prompt ──update..──> ended: the agent's last message
//                                        └── session/request_permission ──> as Wish::allow says
//
// Invariants:
//   I1  Every request of the agent is answered; what this client does not offer is refused.
//   I2  The answer is the agent's last message after its last tool call.
//   I3  After an end nothing is sent.
//   I4  A log line or an unreadable progress message does not end a turn that has begun.
//
// No processes and no clocks here: lines in, lines out.  Not thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/value.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {

class AcpTurn {
public:
    enum class Allow : std::uint8_t {
        nothing,  // that the agent asks for
        tools,    // once each
    };

    struct Wish {
        std::string prompt;
        std::string folder;        // absolute: where the agent works
        Value::List servers = {};  // MCP servers, as session/new takes them
        Allow allow{};
    };

    using Lines = std::vector<std::string>;

    explicit AcpTurn(Wish wish) : wish_(std::move(wish)) {}

    // The first lines for the agent.
    [[nodiscard]] Lines begin();

    // Takes a line of the agent; gives the lines that answer it.
    [[nodiscard]] Lines take(std::string_view line);

    // Nothing while the turn goes on.  Errors: program_failed with what it said.
    [[nodiscard]] const std::optional<Result<std::string>>& end() const { return end_; }

private:
    enum class Step : std::int64_t { initialize, session, prompt };

    [[nodiscard]] Lines ask(Step step, std::string_view method, Value::Map parameters);
    [[nodiscard]] Lines go_on(Step done, const Value& result);
    [[nodiscard]] Lines answer(const Value& request) const;
    [[nodiscard]] Value permission(const Value& options) const;
    void hear(const Value& update);
    void take_unreadable(std::string_view line);
    void fail(const std::string& what);

    Wish wish_;
    Step step_{};
    std::string said_;
    std::string message_id_;  // of said_, if the agent numbers its messages
    std::optional<Result<std::string>> end_;
};

}  // namespace starling::cli
