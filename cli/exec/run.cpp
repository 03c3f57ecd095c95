#include "base/limits.hpp"
#include "base/value_codec.hpp"
#include "cli/client/asking.hpp"
#include "cli/client/bid_options.hpp"
#include "cli/client/follow.hpp"
#include "cli/commands.hpp"
#include "cli/exec/bid_program.hpp"
#include "cli/exec/programs.hpp"
#include "cli/exec/run_events.hpp"
#include "cli/exec/runner.hpp"
#include "cli/exec/worker.hpp"
#include "cli/signals.hpp"
#include "cli/task_steps/run_log.hpp"
#include "cli/typed.hpp"
#include "features/consults/runner.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>
#include <sys/resource.h>

#include <algorithm>
#include <csignal>
#include <thread>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

constexpr std::size_t output_max = 6 * limits::long_result_value_bytes;  // JSON escapes take room

Report failed(std::string reason, bool retry) {
    return {"fail", {{"reason", reason}, {"retry", retry}}, reason};
}

// Of a text the contents count against the limit, not how they are written.
std::size_t size_of(const Value& value) {
    if (const auto* text = value.as<std::string>()) return text->size();
    if (const auto* raw = value.as<Value::Bytes>()) return raw->size();
    return value_bytes(value).size();
}

Report too_long(const std::string& size) {
    return failed(fmt::format("the result has {} bytes, at most {} are allowed", size,
                              limits::long_result_value_bytes),
                  false);
}

// An event with the program's own last line about it.
std::string reason_with(const std::string& what, const ProgramEnd& end) {
    return end.last_words.empty() ? what : what + ": " + printable(end.last_words);
}

// No failure: the task waits as long as the program printed, such as 30s, else as its offer says.
Report put_off(const ProgramEnd& end) {
    Report report = failed(reason_with("the program asked to retry later", end), true);
    const auto wait = parse_duration(without_newline(end.output));
    report.body["retry_after_ms"] = std::int64_t{wait ? wait->count() : 0};
    return report;
}

Report report_of(ProgramEnd end) {
    switch (end.how) {
        case ProgramEnd::How::exited:
            break;
        case ProgramEnd::How::signalled:
            return failed(
                reason_with(fmt::format("the program was killed by signal {}", end.number), end),
                true);
        case ProgramEnd::How::output_too_long:
            return too_long(fmt::format("over {}", output_max));
        case ProgramEnd::How::over_limit:
            return failed(reason_with("the program exceeded its timeout", end), true);
        case ProgramEnd::How::halted:
            return failed("the program was stopped", true);
        case ProgramEnd::How::not_started:
            return failed("the program could not be started", true);
    }
    if (end.number == exit_retry) return put_off(end);
    if (end.number == exit_declined) {
        return {"decline", {{"reason", printable(end.last_words)}}, reason_with("declined", end)};
    }
    if (end.number != 0) {
        return failed(reason_with(fmt::format("exit code {}", end.number), end), false);
    }
    auto [value, remark] = printed_value(std::move(end.output));
    const std::size_t size = size_of(value);
    if (size > limits::long_result_value_bytes) return too_long(std::to_string(size));
    return {"finish", {{"result", std::move(value)}}, remark.empty() ? "done" : "done, " + remark};
}

// Where the results of a mesh wait; files of tasks that have ended are removed.
Results results_of(const HttpClient& client, const std::string& mesh, const std::string& skills) {
    // Without a home they last until the machine starts anew.
    const auto home = state_dir("results");
    const auto place =
        home ? home : runtime_dir().map([](auto&& path) { return path + "/results"; });
    Results results(place.value_or("/tmp") + "/" + mesh.substr(0, 16));
    for (const std::string& task : results.tasks_of(split(skills, ','))) {
        const auto known = client.get("/v1/tasks/" + task);
        const std::string state = known ? text_at(*known, "state") : "";
        if (state == "done" || state == "cancelled") results.forget(task);
    }
    return results;
}

// The words that do a task: the program, or `starling acp`, which talks to it.
Result<std::vector<std::string>> words_of(const Invocation& call) {
    auto words = Programs::check(call.words);
    if (!words || !call.has("acp")) return words;
    std::vector<std::string> all{"/proc/self/exe", "acp"};
    if (call.has("allow-tools")) all.emplace_back("--allow-tools");
    if (call.has("as")) all.insert(all.end(), {"--as", call.text("as")});
    all.emplace_back("--");
    all.insert(all.end(), words->begin(), words->end());
    return all;
}

// A program takes seven descriptors here, and the usual limit is 1,024. Programs inherit the limit,
// and a huge one slows some of them down.
void make_room_for_programs() {
    constexpr rlim_t wanted = 4096;
    rlimit limit{};
    if (::getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= wanted) return;
    limit.rlim_cur = std::min(wanted, limit.rlim_max);
    ::setrlimit(RLIMIT_NOFILE, &limit);
}

Error nothing_to_serve(const Invocation& call) {
    const std::string& word = call.words.back();
    const bool is_python = word.ends_with(".py") || word.find(':') != std::string::npos;
    return {ErrorCode::invalid, "missing_argument",
            "--skill, --on, --on-mail, --vote or --on-conflict is missing",
            is_python ? "for a Python agent: python -m starling run " + shell_word(printable(word))
                      : "starling help run",
            Changed::no};
}

Result<Exit> run(const Invocation& call, Terminal& terminal) {
    if (answers_consultations(call)) return run_consultations(call, terminal);
    if (call.has("on") || call.has("on-mail")) return run_events(call, terminal);
    if (!call.has("skill")) return tl::unexpected(nothing_to_serve(call));
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto slots = call.number("slots", 1, 256);
    if (!slots) return tl::unexpected(slots.error());
    const auto limit = duration_option(call, "run-limit");
    if (!limit) return tl::unexpected(limit.error());
    const auto grace = duration_option(call, "grace", true);
    if (!grace) return tl::unexpected(grace.error());
    const auto suspend_after = duration_option(call, "suspend-after", true);
    if (!suspend_after) return tl::unexpected(suspend_after.error());
    auto words = words_of(call);
    if (!words) return tl::unexpected(words.error());
    auto terms = worker_terms(call);
    if (!terms) return tl::unexpected(terms.error());
    auto bid_words = call.has("bid-with") ? Programs::check({call.text("bid-with")})
                                          : std::vector<std::string>();
    if (!bid_words) return tl::unexpected(bid_words.error());
    const auto build = ProgramBuild::of(call);
    if (!build) return tl::unexpected(build.error());
    make_room_for_programs();
    const auto signals = Signals::block({SIGINT, SIGTERM, run_log_signal});  // before any thread
    if (!signals) return tl::unexpected(signals.error());
    const auto status = client->get("/v1/status");
    if (!status) return tl::unexpected(status.error());
    const std::string session = random_name();
    terms->merge(build->fields());
    terms->insert({{"skill", call.text("skill")},
                   {"slots", static_cast<std::int64_t>(*slots)},
                   {"agent", call.text("as")},
                   {"session", session}});
    const Worker::Work work{.words = std::move(*words),
                            .slots = *slots,
                            .output_max = output_max,
                            .node = text_at(*status, "id"),
                            .report_of = report_of,
                            .session = session,
                            .limit = *limit,
                            .bid_words = std::move(*bid_words),
                            .suspend_after = *suspend_after,
                            .build = *build};
    Worker worker(*client, work, results_of(*client, text_at(*status, "mesh"), call.text("skill")),
                  terminal);
    const std::jthread warner([&] { build->warn_of_stranded_tasks(*client, call, worker); });
    return serve_with(worker, *client, call, {"/v1/serve", "tasks", *grace, *terms}, *signals);
}

const std::vector<Command> run_table{
    {.name = "run",
     .group = "work",
     .summary = "run a program as a task worker or an event consumer",
     .usage = "-- CMD ARGS...",
     .words_max = 1024,
     .options =
         {{"skill", "S[,S]", "the skills whose tasks the program runs"},
          {.name = "description",
           .value = "TEXT",
           .help = "with --skill: what the skills do, for people and models",
           .only_flag = true},
          {.name = "label",
           .value = "NAME=VALUE",
           .help = "with --skill: a label that tasks can require; may be repeated",
           .repeats = true,
           .only_flag = true},
          {.name = "bid",
           .value = "TERMS",
           .help = "with --skill: a fixed bid, such as cost=2,seconds=5,confidence=0.9",
           .only_flag = true},
          {.name = "bid-with",
           .value = "PROGRAM",
           .help = "with --skill: a program that reads each payload and prints a bid as JSON",
           .only_flag = true},
          {"suspend-after", "TIME", "with --skill: suspend a task that has only waited for TIME",
           "10s"},
          {.name = "revision",
           .value = "TEXT",
           .help = "with --skill: continue the tasks of builds with this revision and --as",
           .only_flag = true},
          {.name = "changed",
           .value = "NAME=HOW",
           .help = "with --skill: declare a changed step or wait: add, repeat or reuse",
           .repeats = true,
           .only_flag = true},
          {.name = "repeatable",
           .value = "",
           .help = "with --skill: its steps may run again, so other agents can start a task afresh",
           .only_flag = true},
          {"on", "TYPE", "the event type to handle, or a pattern such as log.*"},
          {"group", "NAME", "with --on: the consumer group; its consumers divide the events"},
          {"out", "TYPE", "with --on: publish the program's output as an event of this type"},
          {"on-mail", "", "handle the messages sent to --as; the program's output is the reply"},
          {"vote", "", "vote as the elector --as; the program prints an option, or a vote as JSON"},
          {"on-conflict", "", "choose a value for each conflict that --as wrote or arbitrates"},
          {"keep", "",
           "with --on or --on-mail: keep the program running; one line in, one line out"},
          {.name = "run-limit",
           .value = "TIME",
           .help = "timeout: stop the program after TIME, as a failed attempt (default none)",
           .only_flag = true},
          {.name = "attempts",
           .value = "N",
           .help =
               "give up after N failed attempts (default 5; 8 with --on; 0, never, with --on-mail)",
           .only_flag = true},
          {.name = "retry-for",
           .value = "TIME",
           .help = "with --skill: retry a task until TIME after its first failed attempt",
           .only_flag = true},
          {.name = "backoff",
           .value = "TIME",
           .help =
               "the first retry delay, which doubles (default 200ms with --on, 5s with --on-mail)",
           .only_flag = true},
          {"unordered", "", "with --on: spread events without a subject over all consumers"},
          {"grace", "TIME", "how long SIGTERM waits for running programs", "30s"},
          {"slots", "N", "number of tasks or events to handle concurrently, 1 to 256", "1"},
          {"as", "AGENT", "the agent name to display"},
          {"acp", "", "CMD is a coding agent that speaks the Agent Client Protocol"},
          {"allow-tools", "", "with --acp: approve every tool request from the agent"},
          once_option},
     .examples = {"starling run --skill upper -- ./upper.sh",
                  "starling run --skill render --slots 4 -- python3 render.py --fast",
                  "starling run --skill ocr --label gpu=24 --bid-with ./price.sh -- ./ocr.sh",
                  "starling run --skill code --acp --allow-tools -- claude-code-acp",
                  "starling run --on log.raw --group parse --out log.parsed -- ./parse.py",
                  "starling run --on-mail --as reviewer -- ./review.sh",
                  "starling run --vote --as risk -- ./assess.sh"},
     .notes =
         "The program receives the payload as JSON on standard input and prints the result as JSON "
         "or text, at most 16 MiB. Exit code 0 completes the task. Exit code 75 retries it after "
         "the delay that the program prints, such as 30s, or else after the task's backoff. Exit "
         "code 69 declines a task, also in --bid-with: it goes to another worker. Any "
         "other code dead-letters it, with the last line of standard error as the reason; with "
         "--on and --attempts, and with --on-mail, it is a failed attempt instead. The retries of "
         "a "
         "task's offer, and then those of the policy, override the worker's. Death by a signal is "
         "a failed attempt. The "
         "environment has STARLING_TASK_ID, STARLING_SKILL, STARLING_NODE and STARLING_SOCKET, and "
         "STARLING_BEHIND=1 if the node is still missing state that the task depends on. While the "
         "program waits for a subtask (starling task offer --wait), its slot can run other tasks. "
         "To resume a task where it stopped, see starling help task step and task sleep. "
         "A task with steps belongs to its build, which is a hash of the command and of the files "
         "that it names; see starling help task accept. "
         "If its work is cancelled, reassigned or timed out, it receives SIGTERM, then SIGKILL 2 s "
         "later. On SIGTERM the worker takes no new work and waits for up to --grace; a second "
         "signal kills the programs at once. Neither costs an attempt. If the node restarts, the "
         "worker reconnects. A result that could not be submitted waits in a file. With --on the "
         "program receives the whole CloudEvent as one line of JSON, with the payload under "
         "`data`, and sees STARLING_EVENT_ID, STARLING_EVENT_SOURCE, TRACEPARENT and "
         "STARLING_NODE. With --keep only STARLING_NODE is set, and the program must print exactly "
         "one line for each line that it reads, before it reads the next. The line is accepted "
         "when the program reads again or exits with 0; a second line fails the event. "
         "Log to standard error. With --vote and --on-conflict the program receives "
         "the request as one line of JSON and prints its answer. After exit code 75 it is asked "
         "again while the request has time left. Any other code but 0 means that "
         "the agent has no answer. The program is stopped if the request is withdrawn.",
     .run = run},
};

}  // namespace

std::span<const Command> run_commands() {
    return run_table;
}

}  // namespace starling::cli
