#include "cli/acp/turn.hpp"

#include "base/limits.hpp"
#include "cli/acp/lenient_json.hpp"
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

constexpr std::size_t quoted_max = 1000;

std::string quoted_text(std::string_view text) {
    return printable(shortened(text, quoted_max));
}

// Why a turn ended without an answer.
std::string reason_of(const std::string& stop) {
    if (stop == "refusal") return "it refused";
    if (stop == "max_tokens") return "it ran out of tokens";
    if (stop == "max_turn_requests") return "it made too many model requests";
    if (stop == "cancelled") return "it was cancelled";
    return stop.empty() ? "it stopped without a reason" : "it stopped with " + quoted_text(stop);
}

// Agents often send "Internal error" as the message, and the cause in `data`.
std::string rpc_error_text(const Value& error) {
    const auto shown = [](const Value& value) {
        const auto* text = value.as<std::string>();
        return quoted_text(text != nullptr ? *text : json_text(value));
    };
    if (text_at(error, "message").empty()) return shown(error);
    const Value& data = at(error, "data");
    return shown(at(error, "message")) + (data.is_null() ? "" : ": " + shown(data));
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
    end_ = failure(ErrorCode::failed, "program_failed", "the coding agent failed: " + what,
                   "read the agent's standard error; if it needs a login, run it once by hand");
}

AcpTurn::Lines AcpTurn::take(std::string_view line) {
    if (end_) return {};
    const auto said = lenient_json(line);
    if (!said || !said->as<Value::Map>()) {
        take_unreadable(line);
        return {};
    }
    const std::string method = text_at(*said, "method");
    if (method == "session/update") hear(at(at(*said, "params"), "update"));
    if (!method.empty()) return at(*said, "id").is_null() ? Lines{} : answer(*said);
    const auto* id = at(*said, "id").as<std::int64_t>();
    const bool is_awaited = id != nullptr && *id == static_cast<std::int64_t>(step_);
    const Value& error = at(*said, "error");
    if (error.is_null()) return is_awaited ? go_on(step_, at(*said, "result")) : Lines{};
    // An agent that cannot parse a request responds with the id null.
    const bool is_parse_error = at(*said, "id").is_null() && !at(*said, "jsonrpc").is_null();
    if (is_awaited || is_parse_error) fail(rpc_error_text(error));
    return {};
}

// I4. Skipping any other message could leave the turn waiting forever, or its answer incomplete.
void AcpTurn::take_unreadable(std::string_view line) {
    const auto has = [&](std::string_view part) { return line.find(part) != line.npos; };
    const bool is_progress = has("\"session/update\"") && !has("\"agent_message_chunk\"");
    if (step_ == Step::initialize || (line.starts_with("{\"") && !is_progress)) {
        fail("invalid Agent Client Protocol message: " + printable(shortened(line, 100)));
    } else if (is_progress && has("\"tool_call\"")) {
        said_.clear();  // I2
    }
}

AcpTurn::Lines AcpTurn::go_on(Step done, const Value& result) {
    if (done == Step::initialize) {
        if (number_at(result, "protocolVersion") != protocol_version) {
            fail("it uses version " + std::to_string(number_at(result, "protocolVersion")) +
                 " of the protocol, expected " + std::to_string(protocol_version));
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
        fail(reason_of(stop) + (said_.empty() ? "" : ": " + quoted_text(said_)));
    }
    return {};
}

void AcpTurn::hear(const Value& update) {
    const std::string kind = text_at(update, "sessionUpdate");
    if (kind == "tool_call") said_.clear();  // I2
    if (kind != "agent_message_chunk") return;
    if (const std::string id = text_at(update, "messageId"); !id.empty() && id != message_id_) {
        said_.clear();  // I2
        message_id_ = id;
    }
    said_ += text_at(at(update, "content"), "text");
    if (said_.size() > said_max) fail("its answer exceeds " + std::to_string(said_max) + " bytes");
}

// I1
AcpTurn::Lines AcpTurn::answer(const Value& request) const {
    const Value& id = at(request, "id");
    if (text_at(request, "method") == "session/request_permission") {
        const Value& options = at(at(request, "params"), "options");
        return {message({{"id", id}, {"result", Value::Map{{"outcome", permission(options)}}}})};
    }
    return {
        message({{"id", id},
                 {"error", Value::Map{{"code", method_not_found},
                                      {"message", "this client does not support the method"}}}})};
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
