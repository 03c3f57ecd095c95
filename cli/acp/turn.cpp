#include "cli/acp/turn.hpp"

#include "base/limits.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include <starling/version.hpp>

#include <utility>

namespace starling::cli {
namespace {

constexpr std::int64_t protocol_version = 1;
constexpr std::int64_t method_not_found = -32601;
constexpr std::size_t said_max = 8 * limits::value_bytes;

std::string message(Value::Map fields) {
    fields["jsonrpc"] = "2.0";
    return json_text(fields) + "\n";
}

// Why a turn ended without an answer.
std::string_view reason_of(std::string_view stop) {
    if (stop == "refusal") return "it refused";
    if (stop == "max_tokens") return "it ran out of tokens";
    if (stop == "max_turn_requests") return "it asked its model too often";
    if (stop == "cancelled") return "it was cancelled";
    return "it gave no reason";
}

}  // namespace

AcpTurn::Lines AcpTurn::ask(Step step, std::string_view method, Value::Map parameters) {
    step_ = step;
    return {message({{"id", static_cast<std::int64_t>(step)},
                     {"method", std::string(method)},
                     {"params", std::move(parameters)}})};
}

AcpTurn::Lines AcpTurn::begin() {
    const Value::Map files{{"readTextFile", false}, {"writeTextFile", false}};
    return ask(
        Step::initialize, "initialize",
        {{"protocolVersion", protocol_version},
         {"clientCapabilities", Value::Map{{"fs", files}, {"terminal", false}}},
         {"clientInfo", Value::Map{{"name", "starling"}, {"version", std::string(version())}}}});
}

void AcpTurn::fail(const std::string& what) {
    end_ = failure(ErrorCode::failed, "program_failed", "the coding agent: " + what,
                   "its standard error says more; run it by hand once, to log in");
}

AcpTurn::Lines AcpTurn::take(std::string_view line) {
    if (end_) return {};
    const auto said = json_value(line);
    if (!said || !said->as<Value::Map>()) {
        fail("no message of the Agent Client Protocol: " + printable(shortened(line, 100)));
        return {};
    }
    const std::string method = text_at(*said, "method");
    if (method == "session/update") hear(at(at(*said, "params"), "update"));
    if (!method.empty()) return at(*said, "id").is_null() ? Lines{} : answer(*said);
    const auto* id = at(*said, "id").as<std::int64_t>();
    if (id == nullptr || *id != static_cast<std::int64_t>(step_)) return {};
    const Value& error = at(*said, "error");
    if (error.is_null()) return go_on(step_, at(*said, "result"));
    fail(printable(text_at(error, "message")));
    return {};
}

AcpTurn::Lines AcpTurn::go_on(Step done, const Value& result) {
    if (done == Step::initialize) {
        if (number_at(result, "protocolVersion") != protocol_version) {
            fail("it speaks version " + std::to_string(number_at(result, "protocolVersion")) +
                 " of the protocol, this program speaks " + std::to_string(protocol_version));
            return {};
        }
        return ask(Step::session, "session/new",
                   {{"cwd", wish_.folder}, {"mcpServers", wish_.servers}});
    }
    if (done == Step::session) {
        const Value::Map text{{"type", "text"}, {"text", wish_.prompt}};
        return ask(Step::prompt, "session/prompt",
                   {{"sessionId", at(result, "sessionId")}, {"prompt", Value::List{text}}});
    }
    const std::string stop = text_at(result, "stopReason");
    if (stop == "end_turn") {
        end_ = std::move(said_);
    } else {
        fail(std::string(reason_of(stop)));
    }
    return {};
}

void AcpTurn::hear(const Value& update) {
    const std::string kind = text_at(update, "sessionUpdate");
    if (kind == "tool_call") said_.clear();  // I2
    if (kind != "agent_message_chunk") return;
    said_ += text_at(at(update, "content"), "text");
    if (said_.size() > said_max) fail("its answer is too long");
}

// I1
AcpTurn::Lines AcpTurn::answer(const Value& request) const {
    const Value& id = at(request, "id");
    if (text_at(request, "method") == "session/request_permission") {
        const Value& options = at(at(request, "params"), "options");
        return {message({{"id", id}, {"result", Value::Map{{"outcome", permission(options)}}}})};
    }
    return {message({{"id", id},
                     {"error", Value::Map{{"code", method_not_found},
                                          {"message", "this client does not offer that"}}}})};
}

Value AcpTurn::permission(const Value& options) const {
    const std::string_view wanted = wish_.allow == Allow::tools ? "allow_once" : "reject_once";
    const auto* list = options.as<Value::List>();
    for (const Value& option : list == nullptr ? Value::List{} : *list) {
        if (text_at(option, "kind") != wanted) continue;
        return Value::Map{{"outcome", "selected"}, {"optionId", at(option, "optionId")}};
    }
    return Value::Map{{"outcome", "cancelled"}};
}

}  // namespace starling::cli
