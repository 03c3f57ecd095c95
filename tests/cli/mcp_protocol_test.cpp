#include "cli/mcp/protocol.hpp"
#include "server/common/json.hpp"
#include "server/documents/fields.hpp"
#include "server/http/server.hpp"
#include "tests/cli/command_run.hpp"
#include "tests/server/test_place.hpp"

#include <poll.h>

#include <optional>

namespace starling::cli::mcp_protocol_test {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view stateless =
    R"("_meta":{"io.modelcontextprotocol/protocolVersion":"2026-07-28",)"
    R"("io.modelcontextprotocol/clientCapabilities":{}})";

// What a client without any node gets.
Value answer_to(const std::string& text) {
    const McpMessage message = read_message(text);
    if (message.kind == McpMessage::broken) return message.refusal;
    REQUIRE(message.kind == McpMessage::request);
    NodeCalls calls(
        [] { return failure(ErrorCode::failed, "no_node", "no node runs", "starling dev"); }, 0ms);
    std::optional<Value> answer;
    McpServer server(calls);
    CHECK(server.take(message, {"ann"},
                      [&](Value::Map response) { answer = std::move(response); }) == 0);
    REQUIRE(answer);
    return *answer;
}

std::string request(std::string_view method, std::string_view params) {
    return R"({"jsonrpc":"2.0","id":7,"method":")" + std::string(method) + R"(","params":{)" +
           std::string(params) + "}}";
}

std::int64_t code_of(const std::string& text) {
    return number_at(at(answer_to(text), "error"), "code");
}

TEST_CASE("a handshake agrees on a version that both speak", "[cli][mcp]") {
    const auto version = [](const std::string& wished) {
        const Value answer =
            answer_to(request("initialize", R"("protocolVersion":")" + wished + '"'));
        CHECK(at(answer, "id") == Value(7));
        CHECK(at(at(at(answer, "result"), "capabilities"), "tools") == Value(Value::Map{}));
        return text_at(at(answer, "result"), "protocolVersion");
    };
    CHECK(version("2025-06-18") == "2025-06-18");
    CHECK(version("2024-11-05") == "2024-11-05");
    CHECK(version("1999-01-01") == mcp_latest_handshake);
}

TEST_CASE("a client without a handshake says its version with each request", "[cli][mcp]") {
    const Value found = at(answer_to(request("server/discover", stateless)), "result");
    CHECK(list_at(found, "supportedVersions").front() == Value(std::string(mcp_latest)));
    CHECK(text_at(found, "resultType") == "complete");
    CHECK(text_at(found, "cacheScope") == "public");
    CHECK(code_of(request("ping", stateless)) == -32601);
    const std::string newer = R"("_meta":{"io.modelcontextprotocol/protocolVersion":"2099-01-01"})";
    const Value refusal = at(answer_to(request("tools/list", newer)), "error");
    CHECK(number_at(refusal, "code") == -32022);
    CHECK(text_at(at(refusal, "data"), "requested") == "2099-01-01");
    CHECK(code_of(request("tools/list",
                          R"("_meta":{"io.modelcontextprotocol/protocolVersion":"2026-07-28"})")) ==
          -32602);
}

TEST_CASE("what breaks the protocol is a protocol error", "[cli][mcp]") {
    CHECK(code_of("{\"jsonrpc\":") == -32700);
    CHECK(code_of("[]") == -32600);
    CHECK(code_of(R"({"id":1,"method":"ping"})") == -32600);
    CHECK(code_of(R"({"jsonrpc":"2.0","id":null,"method":"ping"})") == -32600);
    CHECK(code_of(R"({"jsonrpc":"2.0","id":1,"method":"ping","params":[]})") == -32602);
    CHECK(code_of(request("resources/list", "")) == -32601);
    CHECK(code_of(request("tools/call", "")) == -32602);
    CHECK(at(answer_to(request("ping", "")), "result") == Value(Value::Map{}));
}

TEST_CASE("notifications and responses are no requests", "[cli][mcp]") {
    CHECK(read_message(R"({"jsonrpc":"2.0","method":"notifications/initialized"})").kind ==
          McpMessage::notification);
    CHECK(read_message(R"({"jsonrpc":"2.0","id":1,"result":{}})").kind == McpMessage::response);
}

TEST_CASE("without a node the tools are listed, and a call says how to start one", "[cli][mcp]") {
    const Value list = at(answer_to(request("tools/list", "")), "result");
    CHECK(list_at(list, "tools").size() > 10);
    const Value called =
        at(answer_to(request("tools/call", R"("name":"mesh_status","arguments":{})")), "result");
    CHECK(flag_at(called, "isError"));
    const std::string text = text_at(list_at(called, "content").at(0), "text");
    CHECK(text.find("no_node") != std::string::npos);
    CHECK(text.find("starling dev") != std::string::npos);
}

TEST_CASE("a number that no value holds is an answer to the model", "[cli][mcp]") {
    const Value answer = answer_to(request(
        "tools/call",
        R"("name":"state_set","arguments":{"key":"k","value":123456789012345678901234567890})"));
    CHECK(at(answer, "id") == Value(7));
    CHECK(flag_at(at(answer, "result"), "isError"));
    CHECK(code_of(request("ping", R"("x":123456789012345678901234567890)")) == -32602);
}

TEST_CASE("a call waits for a node that restarts", "[cli][mcp]") {
    const TestPlace place;
    NodeCalls calls([&] { return Result<std::string>(place / "s"); }, 10s);
    std::optional<Result<Value>> answer;
    CHECK(calls.post("/x", Value(), [&](const Result<Value>& document) { answer = document; }) !=
          0);
    CHECK_FALSE(answer);
    auto server = HttpServer::listen(place / "s", [](const HttpRequest&, const Exchange& exchange) {
        exchange.reply(Value("there"));
    });
    REQUIRE(server);
    while (!answer) {
        std::vector<Pollable*> polled;
        calls.add_to(polled);
        server->turn(std::min(calls.until_due(), 10ms), polled);
        calls.turn();
    }
    REQUIRE(*answer);
    CHECK(**answer == Value("there"));
    CHECK(calls.is_idle());
}

TEST_CASE("each editor gets the entry that it reads", "[cli][mcp]") {
    const auto entry = [](const std::string& editor, std::string_view list) {
        const Run printed = run({"mcp", "config", editor, "--as", "ann", "--node", "dev-2"});
        const auto config = json_value(printed.out);
        REQUIRE(config);
        return at(at(*config, list), "starling");
    };
    for (const auto& [editor, list] :
         {std::pair{"claude", "mcpServers"}, {"vscode", "servers"}, {"cursor", "mcpServers"}}) {
        const Value found = entry(editor, list);
        CHECK(text_at(found, "command").starts_with('/'));
        CHECK(list_at(found, "args") == Value::List{"mcp", "--as", "ann", "--node", "dev-2"});
    }
    CHECK(text_at(entry("vscode", "servers"), "type") == "stdio");
    CHECK(run({"mcp", "config", "emacs"}).exit == Exit::usage);
}

}  // namespace
}  // namespace starling::cli::mcp_protocol_test
