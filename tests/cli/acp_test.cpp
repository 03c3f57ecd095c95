// A turn with a coding agent: what this side says to each thing that an agent may say.
#include "cli/acp/turn.hpp"
#include "server/common/json.hpp"

#include <catch2/catch.hpp>

namespace starling::cli::acp_test {
namespace {

AcpTurn turn(AcpTurn::Allow allow = AcpTurn::Allow::nothing) {
    return AcpTurn({.prompt = "mend it", .folder = "/work", .servers = {}, .allow = allow});
}

// The one line that is sent.
Value only(const AcpTurn::Lines& lines) {
    REQUIRE(lines.size() == 1);
    REQUIRE(lines[0].find('\n') == lines[0].size() - 1);
    return *json_value(lines[0]);
}

// Up to the prompt; gives its id.
std::string prompted(AcpTurn& turn) {
    CHECK(text_at(only(turn.begin()), "method") == "initialize");
    const Value session =
        only(turn.take(R"({"jsonrpc":"2.0","id":0,"result":{"protocolVersion":1}})"));
    CHECK(text_at(session, "method") == "session/new");
    CHECK(text_at(at(session, "params"), "cwd") == "/work");
    const Value prompt = only(turn.take(R"({"id":1,"result":{"sessionId":"s1"}})"));
    CHECK(text_at(at(prompt, "params"), "sessionId") == "s1");
    CHECK(json_text(at(at(prompt, "params"), "prompt")) == R"([{"text":"mend it","type":"text"}])");
    return std::to_string(number_at(prompt, "id"));
}

std::string said(const std::string& text) {
    return R"({"method":"session/update","params":{"update":{"sessionUpdate":)"
           R"("agent_message_chunk","content":{"type":"text","text":")" +
           text + R"("}}}})";
}

constexpr const char* tool_call =
    R"({"method":"session/update","params":{"update":{"sessionUpdate":"tool_call"}}})";

TEST_CASE("the answer of a coding agent is what it says after its last tool call", "[cli][acp]") {
    AcpTurn agent = turn();
    const std::string id = prompted(agent);
    CHECK(agent.take(said("let me look")).empty());
    CHECK(agent.take(tool_call).empty());
    CHECK(agent.take(said("it is ")).empty());
    CHECK(agent.take(said("mended")).empty());
    CHECK_FALSE(agent.end().has_value());
    CHECK(agent.take(R"({"id":)" + id + R"(,"result":{"stopReason":"end_turn"}})").empty());
    REQUIRE(agent.end().has_value());
    CHECK(**agent.end() == "it is mended");
    CHECK(agent.take(said("more")).empty());
    CHECK(**agent.end() == "it is mended");
}

TEST_CASE("a coding agent may use tools only where that is allowed", "[cli][acp]") {
    const std::string asks =
        R"({"id":"p","method":"session/request_permission","params":{"options":[)"
        R"({"optionId":"a","kind":"allow_always"},{"optionId":"b","kind":"allow_once"},)"
        R"({"optionId":"c","kind":"reject_once"}]}})";
    const auto chosen = [&](AcpTurn::Allow allow, const std::string& request) {
        AcpTurn agent = turn(allow);
        prompted(agent);
        const Value answer = only(agent.take(request));
        CHECK(text_at(answer, "id") == "p");
        return json_text(at(at(answer, "result"), "outcome"));
    };
    CHECK(chosen(AcpTurn::Allow::tools, asks) == R"({"optionId":"b","outcome":"selected"})");
    CHECK(chosen(AcpTurn::Allow::nothing, asks) == R"({"optionId":"c","outcome":"selected"})");
    CHECK(chosen(AcpTurn::Allow::tools, R"({"id":"p","method":"session/request_permission"})") ==
          R"({"outcome":"cancelled"})");
}

TEST_CASE("what this client does not offer is refused, and notes are passed over", "[cli][acp]") {
    AcpTurn agent = turn();
    prompted(agent);
    const Value refusal = only(agent.take(R"({"id":7,"method":"fs/read_text_file","params":{}})"));
    CHECK(number_at(refusal, "id") == 7);
    CHECK(number_at(at(refusal, "error"), "code") == -32601);
    CHECK(agent.take(R"({"method":"_vendor/note"})").empty());
    CHECK(agent.take(R"({"id":0,"result":{}})").empty());  // of an earlier step
    CHECK_FALSE(agent.end().has_value());
}

TEST_CASE("a turn that fails says why", "[cli][acp]") {
    const auto failure_of = [](const std::string& line, bool at_prompt) {
        AcpTurn agent = turn();
        if (at_prompt)
            prompted(agent);
        else
            static_cast<void>(agent.begin());
        CHECK(agent.take(line).empty());
        REQUIRE(agent.end().has_value());
        REQUIRE_FALSE(agent.end()->has_value());
        CHECK(agent.end()->error().name == "program_failed");
        return agent.end()->error().message;
    };
    using Catch::Contains;
    CHECK_THAT(failure_of(R"({"id":2,"result":{"stopReason":"refusal"}})", true),
               Contains("it refused"));
    CHECK_THAT(failure_of(R"({"id":2,"error":{"code":-32000,"message":"log in first"}})", true),
               Contains("log in first"));
    CHECK_THAT(failure_of(R"({"id":0,"result":{"protocolVersion":2}})", false),
               Contains("version 2"));
    CHECK_THAT(failure_of("Welcome to the agent!", false), Contains("Welcome"));
    CHECK_THAT(failure_of("[1]", false), Contains("no message"));
}

}  // namespace
}  // namespace starling::cli::acp_test
