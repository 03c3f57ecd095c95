// starling run --on: a program handles the events of a consumer group.
#include "cli/exec/run_events.hpp"

#include "cli/client/asking.hpp"
#include "cli/exec/event_runner.hpp"
#include "cli/exec/programs.hpp"
#include "cli/exec/runner.hpp"
#include "cli/signals.hpp"
#include "server/http/message.hpp"

#include <chrono>
#include <csignal>
#include <limits>
#include <string>
#include <utility>

namespace starling::cli {
namespace {

// The node waits this long for the report of a stopped program, which is killed much earlier.
constexpr std::chrono::milliseconds reported_after_stop = 5 * Programs::grace;

// The query value of a duration option; empty if it is not given.
Result<std::string> milliseconds_of(const Invocation& call, std::string_view option,
                                    bool may_be_zero) {
    return duration_option(call, option, may_be_zero).map([&](std::chrono::milliseconds duration) {
        return call.has(option) ? std::to_string(duration.count()) : std::string();
    });
}

Result<std::string> stream_target(const Invocation& call, const EventRunner::Setup& setup) {
    const auto backoff = milliseconds_of(call, "backoff", true);
    if (!backoff) return tl::unexpected(backoff.error());
    if (call.has("attempts")) {
        const auto attempts = call.number("attempts", 0, std::numeric_limits<std::uint32_t>::max());
        if (!attempts) return tl::unexpected(attempts.error());
    }
    if (setup.is_mail) {
        return setup.path + query_of({{"agent", call.text("as")},
                                      {"max_attempts", call.text("attempts")},
                                      {"backoff_ms", *backoff}});
    }
    const auto limit = milliseconds_of(call, "run-limit", false);
    if (!limit) return tl::unexpected(limit.error());
    return setup.path + "/serve" +
           query_of({{"type", call.text("on")},
                     {"out", call.text("out")},
                     {"agent", call.text("as")},
                     {"slots", call.text("slots")},
                     {"limit_ms", *limit},
                     {"max_attempts", call.text("attempts")},
                     {"backoff_ms", *backoff},
                     {"ordered", call.has("unordered") ? "false" : ""},
                     {"grace_ms", std::to_string(reported_after_stop.count())}});
}

Result<EventRunner::Setup> runner_setup(const Invocation& call) {
    const bool is_mail = call.has("on-mail");
    if (!call.has(is_mail ? "as" : "group")) {
        return failure(ErrorCode::invalid, "missing_argument",
                       is_mail ? "--as is missing: it names the agent whose messages are handled"
                               : "--group is missing",
                       "starling help run");
    }
    const auto slots = call.number("slots", 1, 256);
    if (!slots) return tl::unexpected(slots.error());
    const auto limit = duration_option(call, "run-limit");
    if (!limit) return tl::unexpected(limit.error());
    auto words = Programs::check(call.words);
    if (!words) return tl::unexpected(words.error());
    return EventRunner::Setup{
        .words = std::move(*words),
        .path = is_mail ? "/v1/inbox" : "/v1/groups/" + percent_encoded(call.text("group")),
        .is_mail = is_mail,
        .keep = call.has("keep"),
        .slots = is_mail ? 1 : *slots,
        .limit = *limit,
        .has_output = is_mail || call.has("out"),
        .is_ordered = !call.has("unordered"),
        .retries_exit_codes = call.has("attempts")};
}

}  // namespace

Result<Exit> run_events(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    auto setup = runner_setup(call);
    if (!setup) return tl::unexpected(setup.error());
    const auto target = stream_target(call, *setup);
    if (!target) return tl::unexpected(target.error());
    const auto grace = duration_option(call, "grace", true);
    if (!grace) return tl::unexpected(grace.error());
    const auto signals = Signals::block({SIGINT, SIGTERM});  // before the first thread
    if (!signals) return tl::unexpected(signals.error());
    const WorkStream work{*target, setup->is_mail ? "messages" : "events", *grace};
    EventRunner runner(*client, std::move(*setup), terminal);
    return serve_with(runner, *client, call, work, *signals);
}

}  // namespace starling::cli
