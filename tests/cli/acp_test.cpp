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
    CHECK_THAT(failure_of("[1]", false), Contains("invalid Agent Client Protocol message"));
    CHECK_THAT(failure_of(R"({"id":2,"result":{"stopR)", true), Contains("stopR"));
    CHECK_THAT(
        failure_of(R"({"id":2,"error":{"message":"Internal","data":{"why":"quota"}}})", true),
        Contains(R"(Internal: {"why":"quota"})"));
    CHECK_THAT(failure_of(R"({"id":2,"error":"overloaded"})", true), Contains("overloaded"));
    CHECK_THAT(failure_of(R"({"jsonrpc":"2.0","id":null,"error":{"message":"Parse"}})", true),
               Contains("Parse"));
}

constexpr const char* end_turn = R"({"id":2,"result":{"stopReason":"end_turn"}})";

TEST_CASE("a tool call with odd output does not end the turn", "[cli][acp]") {
    const std::string output = GENERATE(
        as<std::string>{}, R"("a\ud83d")", R"("\ude00\ud83d")", "\"\xff\xe2\x82\"", "\"\x1b[0m\"",
        "9223372036854775808", "1e999", "NaN", R"({"a":1,"a":2})", R"({"$base64":"?"})",
        std::string(100, '[') + std::string(100, ']'), R"("cut off)");
    INFO(output);
    AcpTurn agent = turn();
    prompted(agent);
    const std::string odd = R"({"method":"session/update","params":{"update":)"
                            R"({"sessionUpdate":"tool_call","rawOutput":)" +
                            output + "}}}";
    for (const std::string& line : {said("let me look"), odd, std::string("[info] a log line"),
                                    said("done"), std::string(end_turn)}) {
        CHECK(agent.take(line).empty());
    }
    REQUIRE(agent.end().has_value());
    CHECK(agent.end()->value_or("it failed") == "done");
}

TEST_CASE("odd values in an answer or a permission request are repaired", "[cli][acp]") {
    AcpTurn agent = turn(AcpTurn::Allow::tools);
    prompted(agent);
    const Value answer = only(agent.take(
        R"({"id":5,"method":"session/request_permission","params":{"toolCall":{"rawInput":)"
        R"([[["}"]],18446744073709551615]},"options":[{"optionId":"b","kind":"allow_once"}]}})"));
    CHECK(text_at(at(at(answer, "result"), "outcome"), "optionId") == "b");
    CHECK(agent.take(said(R"(\ud83d\ude00 \\ud83d \"\ud83d)")).empty());
    CHECK(agent.take(end_turn).empty());
    REQUIRE(agent.end().has_value());
    CHECK(agent.end()->value_or("it failed") == "\xf0\x9f\x98\x80 \\ud83d \"\xef\xbf\xbd");
}

TEST_CASE("a new message id starts the answer again, and a refusal quotes it", "[cli][acp]") {
    AcpTurn agent = turn();
    prompted(agent);
    for (const char* chunk : {R"(first","content":{"text":"Hm.)", R"(last","content":{"text":"No )",
                              R"(last","content":{"text":"way.)"}) {
        CHECK(agent
                  .take(R"({"method":"session/update","params":{"update":{"sessionUpdate":)"
                        R"("agent_message_chunk","messageId":")" +
                        std::string(chunk) + R"("}}}})")
                  .empty());
    }
    CHECK(agent.take(R"({"id":2,"result":{"stopReason":"refusal"}})").empty());
    REQUIRE(agent.end().has_value());
    REQUIRE_FALSE(agent.end()->has_value());
    CHECK_THAT(agent.end()->error().message, Catch::EndsWith("it refused: No way."));
}

}  // namespace
}  // namespace starling::cli::acp_test
