// The commands with which a program of `starling run --skill` records steps and waits.
#include "cli/commands.hpp"

#include "base/limits.hpp"
#include "cli/client/asking.hpp"
#include "cli/client/values.hpp"
#include "cli/exec/programs.hpp"
#include "cli/inbox/asking.hpp"
#include "cli/task_steps/step_client.hpp"
#include "server/common/json.hpp"
#include "server/common/moments.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"

#include <fmt/format.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <utility>

namespace starling::cli {
namespace {

struct StepEnd {
    int code = 0;  // 128 and the signal that the command died of
    std::string output{};
};

// Runs between fork and exec, so it makes only async-signal-safe calls.
[[noreturn]] void become_step(char* const* words, int output) {
    constexpr int cannot_start = 127;
    ::prctl(PR_SET_PDEATHSIG, SIGTERM);
    ::signal(SIGPIPE, SIG_DFL);
    ::dup2(output, STDOUT_FILENO);
    ::execvp(words[0], words);
    ::_exit(cannot_start);
}

// The command stays in this process group, so the worker stops it with the rest of the program.
Result<StepEnd> run_step_command(std::vector<std::string> words) {
    const auto arguments = pointers_to(words);
    auto output = make_pipe();
    if (!output) return tl::unexpected(system_error("pipe", words[0], errno));
    const pid_t pid = ::fork();
    if (pid == 0) become_step(arguments.data(), output->in.get());
    if (pid < 0) return tl::unexpected(system_error("fork", words[0], errno));
    output->in = Descriptor();
    StepEnd end;
    std::array<char, 16 * 1024> buffer{};
    while (end.output.size() <= limits::large_value_bytes) {
        const auto count = ::read(output->out.get(), buffer.data(), buffer.size());
        if (count < 0 && errno == EINTR) continue;
        if (count <= 0) break;
        end.output.append(buffer.data(), static_cast<std::size_t>(count));
    }
    const bool is_too_long = end.output.size() > limits::large_value_bytes;
    if (is_too_long) ::kill(pid, SIGKILL);
    int status = 0;
    while (::waitpid(pid, &status, 0) < 0 && errno == EINTR) {
    }
    if (is_too_long) {
        return failure(
            ErrorCode::invalid, "value_too_long",
            fmt::format("{} printed more than 16 MiB, the limit for a step", printable(words[0])),
            "store the output elsewhere and print a reference to it");
    }
    end.code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    return end;
}

Value exact_value(std::string output) {
    if (first_broken(output) == std::string::npos) return output;
    return Value::Bytes(output.begin(), output.end());
}

Result<Exit> print_step(const Value& step, bool has_run, Terminal& terminal) {
    const Value& value = at(step, "value");
    print_value({{"name", at(step, "name")}, {"value", value}, {"ran", has_run}}, value,
                ValueForm::raw, terminal);
    return Exit::ok;
}

Result<Exit> task_step(const Invocation& call, Terminal& terminal) {
    if (call.own_words != 1) {
        return failure(
            ErrorCode::invalid, "missing_argument",
            "expected one name, then --, then the command; usage: " + usage_of(*call.command),
            "starling help task step");
    }
    auto client = StepClient::open(terminal);
    if (!client) return tl::unexpected(client.error());
    const std::string& name = call.words[0];
    const auto found = client->begin_step(name);
    if (!found) return tl::unexpected(found.error());
    if (const std::optional<Value>& step = *found) return print_step(*step, false, terminal);
    auto end =
        Programs::check({call.words.begin() + 1, call.words.end()}).and_then(run_step_command);
    if (!end) return tl::unexpected(end.error());
    if (end->code != 0) {
        const Value output = exact_value(std::move(end->output));
        print_value({{"name", name}, {"value", output}, {"ran", true}, {"exit_code", end->code}},
                    output, ValueForm::raw, terminal);
        return static_cast<Exit>(end->code);
    }
    const auto step = client->record(name, exact_value(std::move(end->output)));
    if (!step) return tl::unexpected(step.error());
    return print_step(*step, true, terminal);
}

Result<Exit> task_save(const Invocation& call, Terminal& terminal) {
    auto client = StepClient::open(terminal);
    if (!client) return tl::unexpected(client.error());
    const auto value = value_of_word(call, call.words[0]);
    if (!value) return tl::unexpected(value.error());
    if (const auto saved = client->save(*value); !saved) return tl::unexpected(saved.error());
    terminal.result({{"saved", true}}, [] { return std::string(); });
    return Exit::ok;
}

Result<Value> part_of_task(RunLog::Part part) {
    return RunLog::open().and_then([part](const RunLog& log) { return log.read(part); });
}

Result<Exit> task_saved(const Invocation& call, Terminal& terminal) {
    const auto saved = part_of_task(RunLog::Part::saved);
    if (!saved) return tl::unexpected(saved.error());
    const ValueForm form = value_form(call);
    if (saved->is_null() && call.format == Format::text && form != ValueForm::json) return Exit::ok;
    print_value({{"value", *saved}}, *saved, form, terminal);
    return Exit::ok;
}

Result<Exit> task_inputs(const Invocation& call, Terminal& terminal) {
    const auto part = part_of_task(RunLog::Part::inputs);
    if (!part) return tl::unexpected(part.error());
    const Value::Map inputs = map_of(*part);
    if (call.words.empty()) {
        print_value({{"value", inputs}}, inputs, value_form(call), terminal);
        return Exit::ok;
    }
    const auto found = inputs.find(call.words[0]);
    if (found == inputs.end()) {
        return failure(ErrorCode::not_found, "task_not_found",
                       printable(call.words[0]) + " is not a predecessor of this task that is done",
                       "starling task inputs lists them, under the names that --after used");
    }
    print_value({{"value", found->second}}, found->second, value_form(call), terminal);
    return Exit::ok;
}

Result<Exit> task_feedback(const Invocation& /*call*/, Terminal& terminal) {
    const auto part = part_of_task(RunLog::Part::feedback);
    if (!part) return tl::unexpected(part.error());
    const Value document = Value::Map{{"items", part->is_null() ? Value::List() : *part}};
    return print(document, terminal, [](const Value& feedback) {
        std::string text;
        for (const Value& reason : list_at(feedback, "items")) {
            const auto* line = reason.as<std::string>();
            text += (line == nullptr ? "" : printable(*line)) + '\n';
        }
        return text;
    });
}

Result<Value> wait_in_task(const Value::Map& fields, Terminal& terminal) {
    auto client = StepClient::open(terminal);
    if (!client) return tl::unexpected(client.error());
    return client->wait(fields);
}

Result<Exit> task_sleep(const Invocation& call, Terminal& terminal) {
    const auto duration = parse_duration(call.words[1]);
    if (!duration) {
        return failure(ErrorCode::invalid, "invalid",
                       fmt::format("{} is not a duration of up to a year, such as 30s, 5m or 7d",
                                   printable(call.words[1])),
                       "starling help task sleep");
    }
    const Value::Map wait{
        {"name", call.words[0]}, {"kind", "sleep"}, {"duration_ms", duration->count()}};
    return print(wait_in_task(wait, terminal), terminal,
                 [](const Value&) { return std::string(); });
}

Result<Exit> task_wait_event(const Invocation& call, Terminal& terminal) {
    const auto within = duration_of(call, "within");
    if (!within) return tl::unexpected(within.error());
    if (call.has("subject") && call.text("subject").empty()) {
        return failure(ErrorCode::invalid, "bad_option",
                       "--subject: must not be empty; leave it out to accept any subject",
                       "starling help task wait-event");
    }
    Value::Map wait{{"name", call.words[0]},
                    {"kind", "event"},
                    {"types", Value::List(call.words.begin() + 1, call.words.end())},
                    {"subject", call.text("subject")}};
    if (!within->is_null()) wait["duration_ms"] = *within;
    if (call.has("since")) {
        const auto now = std::chrono::system_clock::now().time_since_epoch();
        const auto since = parse_moment(
            call.text("since"), static_cast<std::uint64_t>(now / std::chrono::milliseconds(1)));
        if (!since) {
            return failure(ErrorCode::invalid, "bad_option",
                           fmt::format("--since: must be a time such as {}", moment_forms),
                           "starling help task wait-event");
        }
        wait["since_ms"] = number_value(*since);
    }
    const auto step = wait_in_task(wait, terminal);
    if (!step) return tl::unexpected(step.error());
    if (at(*step, "details").is_null()) {
        return failure(ErrorCode::unknown, "timed_out",
                       fmt::format("the wait {} ended without an event", printable(call.words[0])),
                       "handle exit code 4 in the program, or pass a longer --within");
    }
    print_value(map_of(*step), at(*step, "value"), value_form(call), terminal);
    return Exit::ok;
}

Result<Exit> task_ask_human(const Invocation& call, Terminal& terminal) {
    const auto question = question_body(call, call.words[1]);
    if (!question) return tl::unexpected(question.error());
    const auto step = wait_in_task(
        {{"name", call.words[0]}, {"kind", "human"}, {"question", *question}}, terminal);
    if (!step) return tl::unexpected(step.error());
    Value::Map ended = map_of(at(*step, "details"));
    ended["answer"] = at(*step, "value");
    return print_question_end(Value(std::move(ended)), terminal);
}

const std::vector<Command> step_table{
    {.name = "task step",
     .group = "work",
     .summary = "in a task: run a command once, and record its output",
     .usage = "NAME -- CMD ARGS...",
     .words_max = 1024,
     .examples = {"starling task step quote -- ./quote.sh"},
     .notes = "This is for a program of starling run --skill. Every run of a task starts the "
              "program from the top. If the step is already recorded, its output is printed and "
              "CMD does not run. Otherwise the output, at most 16 MiB, is printed unchanged once a "
              "quorum has stored it. If CMD fails, nothing is recorded and its exit code is passed "
              "on. CMD runs again if the worker dies before the step is recorded, so give other "
              "systems $STARLING_TASK_ID/NAME as an idempotency key. Exit code 5: this run has "
              "already used NAME.",
     .run = task_step},
    {.name = "task save",
     .group = "work",
     .summary = "in a task: replace the checkpoint that later runs get",
     .usage = "VALUE",
     .options = options_and({}),
     .examples = {"starling task save '{\"page\":7}'", "starling task save - --bytes < state.bin"},
     .notes = "VALUE is parsed like that of starling set, and has at most 16 MiB. The command "
              "returns when a quorum has stored it. Read it with starling task saved.",
     .run = task_save},
    {.name = "task saved",
     .group = "work",
     .summary = "in a task: print the latest checkpoint",
     .options = options_and({}, shown_value_options),
     .examples = {"starling task saved", "starling task saved --raw > state.bin"},
     .notes = "It prints nothing if no run of the task has used starling task save.",
     .run = task_saved},
    {.name = "task inputs",
     .group = "work",
     .summary = "in a task: print the results of its predecessors",
     .usage = "[ID]",
     .options = options_and({}, shown_value_options),
     .examples = {"starling task inputs", "starling task inputs compile-a --raw > a.o"},
     .notes = "Without ID it prints a JSON object with the results of the predecessors that are "
              "done, under the names that starling task offer --after used.",
     .run = task_inputs},
    {.name = "task feedback",
     .group = "work",
     .summary = "in a task: print why its check rejected earlier results",
     .examples = {"starling task feedback"},
     .notes = "It prints one reason on each line, oldest first. Steps survive a rejection, so put "
              "the number of lines into the names of the steps that must run again.",
     .run = task_feedback},
    {.name = "task sleep",
     .group = "work",
     .summary = "in a task: sleep, even through restarts",
     .usage = "NAME DURATION",
     .examples = {"starling task sleep cooling-off 10m"},
     .notes = "The first run sets the wake time. While the program only waits, its slot can run "
              "other tasks. After the --suspend-after of starling run, the task is suspended: its "
              "program is stopped, and any worker starts it again when the wait has ended. The "
              "command does not return in a program that is stopped, so a shell's trap for SIGTERM "
              "does not run. A program is not suspended while a step runs, or while it holds a "
              "lease, act or claim through starling lease run, act or claim.",
     .run = task_sleep},
    {.name = "task wait-event",
     .group = "work",
     .summary = "in a task: wait for an event, and print its data",
     .usage = "NAME TYPE [TYPE...]",
     .words_max = 17,
     .options = options_and({{.name = "subject",
                              .value = "SUBJECT",
                              .help = "only events with this subject",
                              .only_flag = true},
                             {.name = "within",
                              .value = "TIME",
                              .help = "give up after TIME (default never)",
                              .only_flag = true},
                             {.name = "since",
                              .value = "TIME",
                              .help = "ignore events from before this time; 5m means 5m ago",
                              .only_flag = true}},
                            shown_value_options),
     .examples = {"starling task wait-event payment order.paid --subject o-17 --within 1d"},
     .notes = "It takes the oldest stored event that the task has not taken yet, even one from "
              "before the wait. Later runs get the same event. The task is suspended as in "
              "starling task sleep. Exit code 4: no event came within --within.",
     .run = task_wait_event},
    {.name = "task ask-human",
     .group = "work",
     .summary = "in a task: ask a person once, and print the answer",
     .usage = "NAME QUESTION",
     .options = options_and({}, question_options),
     .examples = {"starling task ask-human approval 'ship o-17?' --options yes,no --default no"},
     .notes = "The question appears in starling inbox, and is withdrawn when the task ends. Later "
              "runs get the same answer. The task is suspended as in starling task sleep. Exit "
              "code 6: the question ended without an answer and without a default.",
     .run = task_ask_human},
};

}  // namespace

std::span<const Command> step_commands() {
    return step_table;
}

}  // namespace starling::cli
