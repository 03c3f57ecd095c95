// starling wait: ends when something happened, and costs nothing until then.
//
//   the node's streams ──mail, an event, a change of a key──> done ──> exit code 0
//   a timer ──looks at a task, or --for has passed──> done, or exit code 4
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "server/common/descriptor.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/events.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"
#include "server/http/server.hpp"
#include <starling/mail.hpp>

#include <fmt/format.h>
#include <poll.h>
#include <sys/timerfd.h>

#include <list>
#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds task_look{250};

class Timer {
public:
    explicit Timer(milliseconds after, bool repeats, std::function<void()> rang)
        : fd_(timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK)),
          polled_(fd_.get(), POLLIN, [this, rang = std::move(rang)] {
              std::uint64_t times = 0;
              if (::read(fd_.get(), &times, sizeof times) > 0) rang();
          }) {
        const timespec time{after.count() / 1000, after.count() % 1000 * 1'000'000};
        const itimerspec when{repeats ? time : timespec{}, time};
        timerfd_settime(fd_.get(), 0, &when, nullptr);
    }

    [[nodiscard]] Pollable* pollable() { return &polled_; }

private:
    Descriptor fd_;
    Polled polled_;
};

// Waits for several things; the first that happens ends it.
class Waiting {
public:
    Waiting(const HttpClient& client, milliseconds patience)
        : client_(client), patience_(patience) {}

    void for_mail(const std::string& agent) {
        const std::string unread = "/v1/mail" + query_of({{"agent", agent}, {"unread", "true"}});
        listen("/v1/events/stream" + query_of({{"type", mail_type(agent)}}),
               [this, unread](std::string_view, const Value&) {
                   const auto mail = client_.get(unread);
                   if (!mail) return;
                   const std::size_t count = list_at(*mail, "items").size();
                   if (count > 0) happened("mail", *mail, fmt::format("{} unread", count));
               });
    }

    void for_event(const std::string& type) {
        listen("/v1/events/stream" + query_of({{"type", type}}),
               [this](std::string_view name, const Value& event) {
                   if (name == "event") happened("event", event, event_text(event));
               });
    }

    // `since`: the version that the caller knows; nothing: what is there now.
    void for_key(const std::string& key, std::optional<std::string> since) {
        listen("/v1/watch" + query_of({{"prefix", key}}),
               [this, key, since = std::move(since), seen = false](std::string_view,
                                                                   const Value& change) mutable {
                   const std::string phase = text_at(change, "phase");
                   const Value& entry = at(change, "entry");
                   if (phase == "caught_up") {
                       if (!seen && !since.value_or("").empty()) changed(key, change);
                       if (!seen && !since) since = "";
                       seen = false;
                   }
                   if (text_at(entry, "key") != key) return;
                   const std::string version =
                       flag_at(change, "removed") ? "" : text_at(entry, "version");
                   seen = true;
                   if (!since && phase == "current") since = version;
                   if (since && *since != version) changed(key, change);
               });
    }

    void for_task(const std::string& id) {
        timers_.emplace_back(task_look, true, [this, id] {
            const auto task = client_.get("/v1/tasks/" + percent_encoded(id));
            if (!task && !passes(task.error())) error_ = task.error();
            const std::string state = task ? text_at(*task, "state") : "";
            const bool is_over = state == "done" || state == "dead" || state == "cancelled";
            if (is_over) happened("task", *task, id + "  " + state);
        });
    }

    void at_most(milliseconds time) {
        timers_.emplace_back(time, false, [this] {
            error_ = Error{ErrorCode::unknown, "timed_out", "nothing happened before the timeout",
                           "wait again, or pass a longer --for", Changed::no};
        });
    }

    Result<Exit> run(Terminal& terminal) {
        std::vector<LastingStream*> streams;
        for (const auto& stream : streams_) streams.push_back(stream.get());
        for (LastingStream* stream : streams) stream->open();
        std::vector<Pollable*> timers;
        for (Timer& timer : timers_) timers.push_back(timer.pollable());
        while (!error_ && !what_) poll_streams(streams, timers);
        if (!what_) return tl::unexpected(*error_);
        terminal.result(*what_, [&] { return text_; });
        return Exit::ok;
    }

private:
    void listen(std::string target, EventStream::Take take) {
        streams_.push_back(std::make_unique<LastingStream>(
            client_.path(), std::move(target), patience_, LastingStream::Lasts::over_restarts,
            LastingStream::Listener{
                .take =
                    [this, take = std::move(take)](std::string_view name, const Value& document) {
                        if (name == "error")
                            error_ = error_of_problem(json_text(document));
                        else if (!what_)
                            take(name, document);
                    },
                .ended = [this](const Error& why) { error_ = error_.value_or(why); }}));
    }

    void happened(const std::string& kind, const Value& document, std::string text) {
        what_ = Value::Map{{"kind", kind}, {kind, document}};
        text_ = std::move(text);
    }

    void changed(const std::string& key, const Value& change) {
        happened("key", change, printable(key) + " changed");
    }

    const HttpClient& client_;
    const milliseconds patience_;
    std::vector<std::unique_ptr<LastingStream>> streams_;
    std::list<Timer> timers_;
    std::optional<Value::Map> what_;
    std::string text_;
    std::optional<Error> error_;
};

Result<Exit> wait(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    if (call.has("mail") && !call.has("as")) {
        return failure(ErrorCode::invalid, "missing_argument",
                       "--mail needs --as: name the agent whose mailbox to watch",
                       "starling help wait");
    }
    // Scripts pass their name to every wait, so this is not an error.
    if (call.has("as") && !call.has("mail")) {
        terminal.note("--as has no effect without --mail: add --mail to also wait for a message");
    }
    Waiting waiting(*client, call.timeout);
    bool has_any = call.has("mail");
    if (has_any) waiting.for_mail(call.text("as"));
    const auto each = [&](std::string_view option, const auto& begin) {
        for (const std::string& word : call.texts(option)) begin(word);
        has_any = has_any || call.has(option);
    };
    each("event", [&](const std::string& type) { waiting.for_event(type); });
    each("key", [&](const std::string& key) {
        waiting.for_key(key, call.has("since") ? std::optional(call.text("since")) : std::nullopt);
    });
    each("task", [&](const std::string& id) { waiting.for_task(id); });
    if (!has_any) {
        return failure(ErrorCode::invalid, "missing_argument", "no condition to wait for was given",
                       "pass --mail, --event TYPE, --key KEY or --task ID");
    }
    if (call.has("for")) {
        const auto time = duration_of(call, "for");
        if (!time) return tl::unexpected(time.error());
        waiting.at_most(milliseconds(*time->as<std::int64_t>()));
    }
    return waiting.run(terminal);
}

const std::vector<Command> wait_table{
    {.name = "wait",
     .group = "events",
     .summary = "wait for a message, an event, a key change or the end of a task",
     .options =
         {{"mail", "", "wait for an unacknowledged message to --as; return at once if one exists"},
          {.name = "event",
           .value = "TYPE",
           .help = "wait for an event of this type, or of a pattern such as log.*",
           .repeats = true},
          {.name = "key",
           .value = "KEY",
           .help = "wait for the value of this key to change",
           .repeats = true},
          {"since", "VERSION",
           "with --key: the last version you saw, so that no change is missed between waits"},
          {.name = "task", .value = "ID", .help = "wait for this task to end", .repeats = true},
          {"as", "AGENT", "with --mail: the agent whose mailbox to watch"},
          {"for", "TIME", "exit with code 4 after TIME"}},
     .examples = {"starling wait --mail --as reviewer",
                  "starling wait --event 'order.*' --key plan/sku-42 --for 10m"},
     .notes = "Waiting consumes nothing. With several conditions, the command exits when the first "
              "is met. It keeps waiting if the node restarts.",
     .run = wait},
};

}  // namespace

std::span<const Command> wait_commands() {
    return wait_table;
}

}  // namespace starling::cli
