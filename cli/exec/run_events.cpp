// starling run --on: a program handles the events of a consumer group.
#include "cli/exec/run_events.hpp"

#include "cli/client/asking.hpp"
#include "cli/exec/event_runner.hpp"
#include "cli/exec/programs.hpp"
#include "cli/signals.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"
#include "server/http/server.hpp"

#include <chrono>
#include <csignal>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

// The node must not redeliver an event while its program still runs, however long that takes.
// EventRunner enforces --limit, because only it can kill the program.
constexpr std::chrono::milliseconds no_node_limit = std::chrono::hours{24 * 365};

// Where events or messages come from, and where the program reports on them.
struct Handled {
    std::string stream;  // where they come from
    std::string report;  // where to say what became of them
    bool is_mail = false;
};

Result<Handled> handled_by(const Invocation& call) {
    if (call.has("on-mail")) {
        if (call.has("as")) {
            return Handled{"/v1/inbox" + query_of({{"agent", call.text("as")}}), "/v1/inbox/done",
                           true};
        }
        return failure(ErrorCode::invalid, "missing_argument", "--as is missing: whose mail is it?",
                       "starling help run");
    }
    if (!call.has("group")) {
        return failure(ErrorCode::invalid, "missing_argument", "--group is missing",
                       "starling help run");
    }
    const std::string path = "/v1/groups/" + percent_encoded(call.text("group"));
    return Handled{path + "/serve" +
                       query_of({{"type", call.text("on")},
                                 {"out", call.text("out")},
                                 {"agent", call.text("as")},
                                 {"slots", call.text("slots")},
                                 {"limit_ms", std::to_string(no_node_limit.count())}}),
                   path + "/report"};
}

Result<EventRunner::Setup> runner_setup(const Invocation& call, const Handled& handled) {
    const auto slots = call.number("slots", 1, 256);
    if (!slots) return tl::unexpected(slots.error());
    auto words = Programs::check(call.words);
    if (!words) return tl::unexpected(words.error());
    EventRunner::Setup setup{.words = std::move(*words),
                             .report_path = handled.report,
                             .is_mail = handled.is_mail,
                             .keep = call.has("keep"),
                             .slots = handled.is_mail ? 1 : *slots};
    if (!call.has("limit")) return setup;
    const auto limit = parse_duration(call.text("limit"));
    if (!limit || limit->count() == 0) {
        return failure(ErrorCode::invalid, "bad_option",
                       "--limit " + printable(call.text("limit")) +
                           ": expected a duration above zero, such as 30s or 5m",
                       "starling help run");
    }
    setup.limit = *limit;
    return setup;
}

}  // namespace

Result<Exit> run_events(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto handled = handled_by(call);
    if (!handled) return tl::unexpected(handled.error());
    auto setup = runner_setup(call, *handled);
    if (!setup) return tl::unexpected(setup.error());
    const auto signals = Signals::block({SIGINT, SIGTERM});  // before the first thread
    if (!signals) return tl::unexpected(signals.error());
    EventRunner runner(*client, std::move(*setup), terminal);
    std::optional<Error> error;
    bool is_over = false;
    LastingStream stream(
        client->path(), handled->stream, call.timeout,
        call.has("once") ? LastingStream::Lasts::once : LastingStream::Lasts::over_restarts,
        {.take =
             [&](std::string_view event, const Value& document) {
                 if (event == "work" || event == "mail") runner.submit(document);
                 if (event == "error") error = error_of_problem(json_text(document));
             },
         .ended = [&](const Error& why) { error = error.value_or(why); },
         .away =
             [&] {
                 runner.drop_waiting();
                 runner.note("lost the node at unix:" + client->path() + "; waiting for it");
             },
         .back = [&] { runner.note("the node is back"); }});
    Polled signalled(signals->fd(), POLLIN, [&] { is_over = signals->take().has_value(); });
    stream.open();
    while (!error && !is_over) poll_streams({&stream}, {&signalled});
    if (error) return tl::unexpected(*error);
    return Exit::interrupted;
}

}  // namespace starling::cli
