#include "cli/exec/runner.hpp"

#include "cli/task_steps/run_log.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"
#include "server/http/server.hpp"

#include <fmt/format.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

#include <csignal>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::chrono::milliseconds drain_answered_within{1000};  // the node may be paused

class RunLoop {
public:
    RunLoop(Runner& runner, const HttpClient& client, const Invocation& call,
            const WorkStream& work)
        : runner_(runner),
          impatient_(client.path(), drain_answered_within),
          work_(work),
          unannounced_skills_(call.has("skill") ? call.text("skill") : std::string()),
          timer_(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)),
          stream_(
              client.path(), work.target, call.timeout,
              call.has("once") ? LastingStream::Lasts::once : LastingStream::Lasts::over_restarts,
              {.take = [this](std::string_view event, const Value& item) { take(event, item); },
               .ended = [this](const Error& why) { error_ = error_.value_or(why); },
               .away = [this] { on_away(); },
               .back = [this] { on_back(); }}) {
        if (!work.body.is_null()) stream_.set_body(json_text(work.body));
    }

    std::optional<Error> run(const Signals& signals) {
        Polled signalled(signals.fd(), POLLIN, [&] { on_signal(signals); });
        Polled timed(timer_.get(), POLLIN, [this] { on_grace_over(); });
        Polled ended(runner_.ended_fd(), POLLIN, [this] {
            ::eventfd_t rung = 0;
            static_cast<void>(::eventfd_read(runner_.ended_fd(), &rung));
        });
        stream_.open();
        while (!error_ && !is_over_ && !(is_draining_ && runner_.running() == 0)) {
            poll_streams({&stream_}, {&signalled, &timed, &ended});
            // Only a stream that is open has nothing due.
            if (!error_ && stream_.due() == LastingStream::Clock::time_point::max()) announce();
        }
        runner_.kill();  // before the stream ends and other workers get the work
        return error_;
    }

private:
    // Says once that the node has accepted the worker.
    void announce() {
        if (unannounced_skills_.empty()) return;
        runner_.note(fmt::format("serving {} at {}", printable(unannounced_skills_),
                                 node_text(impatient_.path())));
        unannounced_skills_.clear();
    }

    void take(std::string_view event, const Value& document) {
        if (event == "error") {
            error_ = error_.value_or(error_of_problem(json_text(document)));
            return;
        }
        announce();
        runner_.take(event, document);
    }

    void on_signal(const Signals& signals) {
        while (const auto number = signals.take()) {
            if (*number == run_log_signal) {
                runner_.on_run_log();
                continue;
            }
            is_over_ = is_over_ || is_draining_ || *number != SIGTERM;
            if (std::exchange(is_draining_, true)) continue;
            runner_.drain(impatient_);
            const std::size_t running = runner_.running();
            if (is_over_ || running == 0) continue;
            runner_.note(fmt::format(
                "the worker takes no more {}, and waits up to {:g} s for {} "
                "in flight; a second signal stops it at once",
                work_.noun, std::chrono::duration<double>(work_.grace).count(), running));
            // A zero would disarm the timer.
            set_timer(std::chrono::nanoseconds(work_.grace) + std::chrono::nanoseconds(1));
        }
    }

    void set_timer(std::chrono::nanoseconds after) {
        const auto whole = std::chrono::duration_cast<std::chrono::seconds>(after);
        const itimerspec once{{}, {whole.count(), (after - whole).count()}};
        ::timerfd_settime(timer_.get(), 0, &once, nullptr);
    }

    void on_grace_over() {
        set_timer({});
        runner_.note("the grace period is over; stopping the programs that still run");
        runner_.halt();
    }

    void on_away() {
        runner_.on_node_lost();
        if (error_) return;  // the node has said why it ended the stream
        runner_.note("lost the connection to the node at " + node_text(impatient_.path()) +
                     "; reconnecting");
    }

    void on_back() {
        runner_.note("reconnected to the node");
        if (is_draining_) runner_.drain(impatient_);
    }

    Runner& runner_;
    const HttpClient impatient_;
    const WorkStream& work_;
    std::string unannounced_skills_;
    Descriptor timer_;
    std::optional<Error> error_;
    bool is_draining_ = false;
    bool is_over_ = false;
    LastingStream stream_;
};

}  // namespace

Runner::Runner(const HttpClient& client, std::vector<std::string> words, std::size_t output_max,
               Terminal& terminal)
    : client_(client),
      programs_(std::move(words), output_max),
      terminal_(terminal),
      bell_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

void Runner::kill() {
    is_killed_ = true;
    halt();
    programs_.stop();
}

void Runner::note(std::string_view text) {
    const std::scoped_lock held(lock_);
    terminal_.note(text);
}

void Runner::ring() const {
    static_cast<void>(::eventfd_write(bell_.get(), 1));
}

Result<std::chrono::milliseconds> duration_option(const Invocation& call, std::string_view name,
                                                  bool may_be_zero) {
    if (!call.has(name)) return std::chrono::milliseconds{};
    const auto duration = parse_duration(call.text(name));
    if (duration && (may_be_zero || duration->count() > 0)) return *duration;
    return failure(ErrorCode::invalid, "bad_option",
                   fmt::format("--{} {}: expected a duration{}, such as 30s or 5m", name,
                               printable(call.text(name)), may_be_zero ? "" : " above zero"),
                   "starling help run");
}

Result<Exit> serve_with(Runner& runner, const HttpClient& client, const Invocation& call,
                        const WorkStream& work, const Signals& signals) {
    const auto error = RunLoop(runner, client, call, work).run(signals);
    if (!error) return Exit::interrupted;
    if (error->name != "connection_lost") return tl::unexpected(*error);
    return failure(ErrorCode::unknown, "connection_lost",
                   fmt::format("the node ended the stream of {}", work.noun), "starling status");
}

}  // namespace starling::cli
