#include "cli/task_steps/step_command.hpp"

#include "cli/client/asking.hpp"
#include "cli/client/values.hpp"
#include "cli/commands.hpp"
#include "cli/commands/tasks.hpp"
#include "cli/task_steps/step_client.hpp"
#include "cli/task_steps/step_process.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include <starling/task_wait.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t failed_output_bytes = 15 * 1024;  // it has to fit into a choice

Result<StepOptions> step_options_of(const Invocation& call) {
    using std::chrono::milliseconds;
    StepOptions options;
    if (call.has("attempts")) {
        const auto attempts = call.number("attempts", 1, StepOptions::attempts_max);
        if (!attempts) return tl::unexpected(attempts.error());
        options.attempts = static_cast<std::uint32_t>(*attempts);
    }
    if (call.has("repeatable") || call.has("not-repeatable"))
        options.repeatable = call.has("repeatable");
    Value::Map rests;
    const auto limit =
        add_backoff(call, rests).and_then([&] { return duration_of(call, "run-limit"); });
    if (!limit) return tl::unexpected(limit.error());
    if (const auto* ms = limit->as<std::int64_t>()) options.run_limit = milliseconds(*ms);
    if (const auto* ms = rests["backoff_min_ms"].as<std::int64_t>()) {
        options.backoff_min = milliseconds(*ms);
    }
    if (const auto* ms = rests["backoff_max_ms"].as<std::int64_t>()) {
        options.backoff_max = milliseconds(*ms);
    }
    return options.check(call.words[0]).map([&] { return options; });
}

Value exact_value(std::string output) {
    if (first_broken(output) == std::string::npos) return output;
    return Value::Bytes(output.begin(), output.end());
}

Value error_of_command(const StepEnd& end, const StepInput& input) {
    return Value::Map{{"type", end.is_late ? "TimeoutError" : "CommandFailed"},
                      {"message", end.is_late ? "the command exceeded its run limit"
                                              : fmt::format("exit code {}", end.code)},
                      {"exit_code", end.code},
                      {"read_input", input.was_read()},
                      {"output", exact_value(end.output.substr(0, failed_output_bytes))}};
}

// How one try has ended, in this run or an earlier one.
struct TriedStep {
    Value output{};
    Value failure{};  // the choice `failed`; null if the step is recorded
    bool has_run = false;
};

Result<TriedStep> try_step(const Invocation& call, const std::string& name,
                           const StepOptions& options, StepClient& client, StepInput& input) {
    const auto begun = client.begin_step(name, options);
    if (!begun) return tl::unexpected(begun.error());
    if (!begun->step.is_null()) return TriedStep{at(begun->step, "value")};
    if (!begun->failure.is_null()) {
        return TriedStep{at(at(begun->failure, "value"), "output"), begun->failure};
    }
    const StepProcess process{{call.words.begin() + 1, call.words.end()},
                              begun->variables,
                              std::chrono::ceil<std::chrono::milliseconds>(options.run_limit),
                              StepClient::is_signalled,
                              [&] { return client.has_lost_lock(); }};
    auto end = run_step_process(process, input);
    client.end_if_signalled();
    if (!end) return client.fail(name, end.error());
    if (end->code != 0) {
        Value failed = client.fail_step(name, error_of_command(*end, input), options.attempts > 0);
        return TriedStep{exact_value(std::move(end->output)), std::move(failed), true};
    }
    const auto step = client.record(name, exact_value(std::move(end->output)), input.was_read());
    if (!step) return tl::unexpected(step.error());
    return TriedStep{at(*step, "value"), {}, true};
}

Exit print_tried_step(const std::string& name, const TriedStep& tried, Terminal& terminal) {
    Value::Map document{{"name", name}, {"value", tried.output}, {"ran", tried.has_run}};
    if (tried.failure.is_null()) {
        print_value(std::move(document), tried.output, ValueForm::raw, terminal);
        return Exit::ok;
    }
    // A handler in another language stores neither an exit code nor an output.
    const Value& error = at(tried.failure, "value");
    const auto code = std::clamp<std::int64_t>(number_at(error, "exit_code"), 1, 255);
    document["exit_code"] = code;
    print_value(std::move(document), tried.output.is_null() ? "" : tried.output, ValueForm::raw,
                terminal);
    if (!tried.has_run || text_at(error, "type") == "TimeoutError") {
        terminal.note(fmt::format("the step {} failed{}: {}", printable(name),
                                  tried.has_run ? "" : " earlier",
                                  printable(text_at(error, "message"))));
    }
    return static_cast<Exit>(code);
}

}  // namespace

Result<Exit> run_task_step(const Invocation& call, Terminal& terminal) {
    if (call.own_words != 1) {
        return failure(
            ErrorCode::invalid, "missing_argument",
            "expected one name, then --, then the command; usage: " + usage_of(*call.command),
            "starling help task step");
    }
    const auto options = step_options_of(call);
    if (!options) return tl::unexpected(options.error());
    auto client = StepClient::open(terminal);
    if (!client) return tl::unexpected(client.error());
    const auto admitted = client->admit({{"name", call.words[0]}, {"kind", "step"}});
    if (!admitted) return tl::unexpected(admitted.error());
    const std::string& name = *admitted;
    StepInput input(options->attempts > 1);
    while (true) {
        const auto tried = try_step(call, name, *options, *client, input);
        if (!tried) return tl::unexpected(tried.error());
        if (tried->failure.is_null() || client->failed_tries(name) >= options->attempts) {
            const bool has_read = tried->failure.is_null()
                                      ? client->has_read_input(name)
                                      : flag_at(at(tried->failure, "value"), "read_input");
            if (has_read) StepInput::discard();
            return print_tried_step(call.words[0], *tried, terminal);
        }
        const auto number = static_cast<std::uint32_t>(number_at(tried->failure, "failures"));
        const TaskWait rest = options->backoff(name, client->failed_tries(name), number);
        const auto ms = rest.duration.value_or(options->backoff_min) / std::chrono::milliseconds(1);
        const auto slept =
            client->wait({{"name", rest.name}, {"kind", "sleep"}, {"duration_ms", ms}});
        if (!slept) return tl::unexpected(slept.error());
    }
}

}  // namespace starling::cli
