#include "base/limits.hpp"
#include "base/value_codec.hpp"
#include "cli/client/asking.hpp"
#include "cli/client/follow.hpp"
#include "cli/commands.hpp"
#include "cli/exec/programs.hpp"
#include "cli/exec/run_events.hpp"
#include "cli/exec/worker.hpp"
#include "cli/signals.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"
#include "server/http/server.hpp"

#include <fmt/format.h>

#include <csignal>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

using std::chrono::milliseconds;

constexpr int retry_later = 75;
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
    Report report = failed(reason_with("the program asks to try again later", end), true);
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
                reason_with(fmt::format("the program died of signal {}", end.number), end), true);
        case ProgramEnd::How::output_too_long:
            return too_long(fmt::format("over {}", output_max));
        case ProgramEnd::How::over_limit:
            return failed(reason_with("the program ran over its limit", end), true);
        case ProgramEnd::How::halted:
            return failed("the program was stopped", true);
        case ProgramEnd::How::not_started:
            return failed("the program could not be started", true);
    }
    if (end.number == retry_later) return put_off(end);
    if (end.number != 0) {
        return failed(reason_with(fmt::format("exit code {}", end.number), end), false);
    }
    auto [value, remark] = printed_value(std::move(end.output));
    const std::size_t size = size_of(value);
    if (size > limits::long_result_value_bytes) return too_long(std::to_string(size));
    return {"finish", {{"result", std::move(value)}}, remark.empty() ? "done" : "done, " + remark};
}

// The streams of one worker, one for each slot, so that a worker that leaves can close those that
// have no task.
class Service {
public:
    Service(const HttpClient& client, const Invocation& call, const std::string& target,
            Worker& worker, Terminal& terminal)
        : client_(client), worker_(worker), terminal_(terminal), slots_(worker.slots()) {
        const auto lasts =
            call.has("once") ? LastingStream::Lasts::once : LastingStream::Lasts::over_restarts;
        for (Slot& slot : slots_) {
            slot.stream = std::make_unique<LastingStream>(
                client.path(), target, call.timeout, lasts,
                LastingStream::Listener{
                    .take = [&](std::string_view event,
                                const Value& document) { take(slot, event, document); },
                    .ended = [this](const Error& why) { error_ = error_.value_or(why); },
                    .away = [this] { on_away(); },
                    .back = [this] { on_back(); }});
        }
    }

    // Until the second signal, the end of the last task after SIGTERM (nothing), or a stream that
    // ended for good.
    std::optional<Error> serve(const Signals& signals) {
        Polled signalled(signals.fd(), POLLIN, [&] { on_signal(signals); });
        Polled task_ended(worker_.ended_fd(), POLLIN, [&] { worker_.hear_ended(); });
        std::vector<LastingStream*> streams;
        for (Slot& slot : slots_) {
            slot.stream->open();
            streams.push_back(slot.stream.get());
        }
        while (!error_ && !ended_) {
            poll_streams(streams, {&signalled, &task_ended});
            if (leaving_) close_idle();
        }
        return error_;
    }

private:
    struct Slot {
        std::unique_ptr<LastingStream> stream{};
        std::string task{};  // the last one it got
    };

    void take(Slot& slot, std::string_view event, const Value& document) {
        if (event == "task") {
            slot.task = text_at(document, "id");
            if (leaving_ && !worker_.has(slot.task)) return slot.stream->close();  // handed back
            worker_.begin(document);
        }
        if (event == "stop") worker_.end(document);
        if (event == "error") error_ = error_.value_or(error_of_problem(json_text(document)));
    }

    void on_signal(const Signals& signals) {
        while (const auto number = signals.take()) {
            ended_ = ended_ || leaving_ || *number != SIGTERM;
            if (std::exchange(leaving_, true)) continue;
            worker_.leave();
            const std::size_t running = worker_.running();
            if (ended_ || running == 0) continue;
            terminal_.note(fmt::format("takes no more tasks; ends after {} that still run{}",
                                       running, running == 1 ? "s" : ""));
        }
    }

    void close_idle() {
        for (Slot& slot : slots_) {
            if (!worker_.has(slot.task)) slot.stream->close();
        }
        ended_ = ended_ || worker_.running() == 0;
    }

    void on_away() {
        if (away_++ > 0) return;
        worker_.on_node_lost();
        terminal_.note("lost the node at unix:" + client_.path() + "; waiting for it");
    }

    void on_back() {
        if (--away_ == 0) terminal_.note("the node is back");
    }

    const HttpClient& client_;
    Worker& worker_;
    Terminal& terminal_;
    std::vector<Slot> slots_;
    std::optional<Error> error_;
    std::size_t away_ = 0;  // streams
    bool leaving_ = false;
    bool ended_ = false;
};

// Where the results of a mesh wait; files of tasks that have ended are removed.
Results results_of(const HttpClient& client, const std::string& mesh, const std::string& skills) {
    // Without a home they last until the machine starts anew.
    const auto state = state_dir("results");
    const auto place =
        state ? state : runtime_dir().map([](auto&& path) { return path + "/results"; });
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

Result<Exit> run(const Invocation& call, Terminal& terminal) {
    if (call.has("on") || call.has("on-mail")) return run_events(call, terminal);
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto slots = call.number("slots", 1, 256);
    if (!slots) return tl::unexpected(slots.error());
    if (!call.has("skill")) {
        return failure(ErrorCode::invalid, "missing_argument",
                       "--skill, --on or --on-mail is missing", "starling help run");
    }
    auto words = words_of(call);
    if (!words) return tl::unexpected(words.error());
    const auto signals = Signals::block({SIGINT, SIGTERM});  // before the first thread
    if (!signals) return tl::unexpected(signals.error());
    const auto status = client->get("/v1/status");
    if (!status) return tl::unexpected(status.error());
    const std::string target = "/v1/serve" + query_of({{"skill", call.text("skill")},
                                                       {"agent", call.text("as")},
                                                       {"session", random_name()}});
    terminal.note(
        fmt::format("serving {} at unix:{}", printable(call.text("skill")), client->path()));
    const Worker::Work work{std::move(*words), *slots, output_max, text_at(*status, "id"),
                            report_of};
    Worker worker(*client, work, results_of(*client, text_at(*status, "mesh"), call.text("skill")),
                  terminal);
    const auto error = Service(*client, call, target, worker, terminal).serve(*signals);
    if (!error) return Exit::interrupted;
    if (error->name != "connection_lost") return tl::unexpected(*error);
    return failure(ErrorCode::failed, "connection_lost", "the node ended the stream of tasks",
                   "starling status");
}

const std::vector<Command> run_table{
    {.name = "run",
     .group = "work",
     .summary = "run a program as a task worker or an event consumer",
     .usage = "-- CMD ARGS...",
     .words_max = 1024,
     .options =
         {{"skill", "S[,S]", "the skills whose tasks the program runs"},
          {"on", "TYPE", "the event type to handle, or a pattern such as log.*"},
          {"group", "NAME", "with --on: the consumer group; its consumers divide the events"},
          {"out", "TYPE", "with --on: publish the program's output as an event of this type"},
          {"on-mail", "", "handle the messages sent to --as; the program's output is the reply"},
          {"keep", "",
           "with --on or --on-mail: keep the program running; one line in, one line out"},
          {.name = "limit",
           .value = "TIME",
           .help = "with --on or --on-mail: kill the program after TIME and retry (default "
                   "no limit)",
           .only_flag = true},
          {"slots", "N", "number of tasks or events to handle concurrently, 1 to 256", "1"},
          {"as", "AGENT", "the agent name to display"},
          {"acp", "", "CMD is a coding agent that speaks the Agent Client Protocol"},
          {"allow-tools", "", "with --acp: approve every tool request from the agent"},
          once_option},
     .examples = {"starling run --skill upper -- ./upper.sh",
                  "starling run --skill render --slots 4 -- python3 render.py --fast",
                  "starling run --skill code --acp --allow-tools -- claude-code-acp",
                  "starling run --on log.raw --group parse --out log.parsed -- ./parse.py",
                  "starling run --on-mail --as reviewer -- ./review.sh"},
     .notes =
         "The program receives the payload as JSON on standard input and prints the result as JSON "
         "or text, at most 16 MiB. Exit code 0 completes the task. Exit code 75 retries it after "
         "the delay that the program prints, such as 30s, or else after the task's backoff. Any "
         "other code dead-letters it, with the last line of standard error as the reason. The "
         "environment has STARLING_TASK_ID, STARLING_SKILL, STARLING_NODE and STARLING_SOCKET, and "
         "STARLING_BEHIND=1 if the node is still missing state that the task depends on. The "
         "program is killed when the worker stops. While it waits for a subtask (starling task "
         "offer --wait), its slot can run other tasks. If its task is cancelled or reassigned, it "
         "receives SIGTERM, then SIGKILL 2 s later. On SIGTERM the worker finishes its tasks "
         "first; a second SIGTERM stops it immediately. If the node restarts, the worker "
         "reconnects. A result that could not be submitted waits in a file. With --on the program "
         "receives the whole CloudEvent as one line of JSON, with the payload under `data`, and "
         "sees STARLING_EVENT_ID, STARLING_EVENT_SOURCE, TRACEPARENT and STARLING_NODE. With "
         "--keep only STARLING_NODE is set, and the program must print exactly one line for each "
         "line that it reads: a stray line gives later events the wrong results until it is "
         "detected and the program is restarted. Log to standard error.",
     .run = run},
};

}  // namespace

std::span<const Command> run_commands() {
    return run_table;
}

}  // namespace starling::cli
